"""The Helm chart on a real API server, with Helm 3 and Helm 4."""

import re
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, Final, TypeAlias

import pytest
import yaml

from tests.system import helm as helms
from tests.system.helm import CHART
from tests.system.kubeserver import MANIFEST, KubeServer, kube_server
from trialboot import __version__

ROOT: Final = CHART.parents[3]
BOARD: Final = "/api/v1/namespaces/trialboot-system/configmaps/trialboot-fleet"
STATE: Final = {"node.n1": '{"is":"worse"}', "gate": "closed", "recall": "kernel 6.1.2"}
"""What nodes and people have written on the board."""
LIMITS: Final = {"budget": "10%", "servers_wait": "1d"}
"""What the chart and a manifest of 0.11.0 have written on a new board."""
POD: Final = CHART / "files/trialboot-pod.yaml"
INSTALL: Final = ("upgrade", "--install", "trialboot", CHART, "--create-namespace")
OPERATOR: Final = (
    "--api-versions=monitoring.coreos.com/v1/PrometheusRule",
    "--api-versions=monitoring.coreos.com/v1alpha1/ScrapeConfig",
)

Helm: TypeAlias = Callable[..., subprocess.CompletedProcess[str]]


def run(major: int, home: Path, *words: str | Path) -> subprocess.CompletedProcess[str]:
    argv = (helms.program(major), "--namespace=trialboot-system", *words)
    environment = {"HOME": str(home)}
    return subprocess.run(
        argv, env=environment, capture_output=True, text=True, check=False, timeout=120
    )


def succeed(done: subprocess.CompletedProcess[str]) -> str:
    assert done.returncode == 0, done.stderr
    return done.stdout


def rendered(home: Path, *options: str) -> dict[tuple[str, str], Any]:
    """Return the chart's objects by kind and name."""
    text = succeed(run(4, home, "template", CHART, *options))
    return {(one["kind"], one["metadata"]["name"]): one for one in yaml.safe_load_all(text)}


# --- what is rendered ---------------------------------------------------------------------------


def test_chart_passes_lint_and_matches_package_version(tmp_path: Path) -> None:
    succeed(run(4, tmp_path, "lint", "--strict", CHART))
    chart = yaml.safe_load((CHART / "Chart.yaml").read_text())
    assert chart["version"] == chart["appVersion"] == __version__


def test_chart_renders_same_objects_as_plain_manifest(tmp_path: Path) -> None:
    found = rendered(tmp_path)
    namespace, *others = yaml.safe_load_all(MANIFEST.read_text())
    assert namespace["kind"] == "Namespace"
    for wanted in others:
        one = found[wanted["kind"], wanted["metadata"]["name"]]
        if not wanted["kind"].startswith("ClusterRole"):
            wanted["metadata"].setdefault("annotations", {})["helm.sh/resource-policy"] = "keep"
        assert one == wanted
    dashboard = found["ConfigMap", "trialboot-dashboard"]["data"]["trialboot.json"]
    assert dashboard == (ROOT / "packaging/cluster/grafana/trialboot.json").read_text()


def test_chart_that_is_only_rendered_gets_its_budget_from_the_values(tmp_path: Path) -> None:
    key = ("ConfigMap", "trialboot-fleet")
    assert rendered(tmp_path, "--set=board.budget=0")[key]["data"] == {"budget": "0"}


@pytest.mark.parametrize(
    ("value", "name"),
    [
        ("readNodes", "trialboot-fleet"),
        ("readDisruptionBudgets", "trialboot-disruption-budgets"),
        ("readLonghorn", "trialboot-longhorn"),
    ],
)
def test_each_optional_right_can_be_left_out(tmp_path: Path, value: str, name: str) -> None:
    gone = rendered(tmp_path).keys() - rendered(tmp_path, f"--set={value}=false").keys()
    assert gone == {("ClusterRole", name), ("ClusterRoleBinding", name)}


def test_chart_has_the_test_pod_unless_it_is_switched_off(tmp_path: Path) -> None:
    found = rendered(tmp_path)
    daemon_set = found.pop(("DaemonSet", "trialboot-pod"))
    assert found == rendered(tmp_path, "--set=testPod=false")
    assert daemon_set == yaml.safe_load(POD.read_text())
    spec = daemon_set["spec"]["template"]["spec"]
    assert (spec.get("hostNetwork"), spec["tolerations"]) == (None, [{"operator": "Exists"}])
    assert spec["nodeSelector"] == {"kubernetes.io/os": "linux"}


def test_image_of_the_test_pod_can_come_from_a_mirror(tmp_path: Path) -> None:
    image = "mirror.example.org/busybox:1"
    daemon_set = rendered(tmp_path, f"--set=testPodImage={image}")["DaemonSet", "trialboot-pod"]
    assert [one["image"] for one in daemon_set["spec"]["template"]["spec"]["containers"]] == [
        image
    ]


def test_prometheus_operator_objects_match_plain_prometheus_config(tmp_path: Path) -> None:
    files = rendered(tmp_path)["ConfigMap", "trialboot-prometheus"]["data"]
    plain = yaml.safe_load(files["prometheus.yml"])
    groups = [one for name in plain["rule_files"] for one in yaml.safe_load(files[name])["groups"]]
    (job,) = plain["scrape_configs"]
    (manual,) = re.findall(
        r"(?s)```yaml\n(.*?)```", (ROOT / "docs/operations/metrics.md").read_text()
    )
    assert [job] == [
        {**one, "scrape_interval": "30s"} for one in yaml.safe_load(manual)["scrape_configs"]
    ]

    found = rendered(tmp_path, *OPERATOR, "--set=monitoring.labels.release=mine")
    rules, scrape = found["PrometheusRule", "trialboot"], found["ScrapeConfig", "trialboot"]
    assert ("ConfigMap", "trialboot-prometheus") not in found
    assert rules["metadata"]["labels"] == scrape["metadata"]["labels"] == {"release": "mine"}
    assert rules["spec"]["groups"] == groups
    assert [
        {key.replace("Label", "_label"): value for key, value in step.items()}
        for step in scrape["spec"]["relabelings"]
    ] == [*job["relabel_configs"], {"replacement": "trialboot", "target_label": "job"}]


@pytest.mark.parametrize("base", ["", "https://wiki.example.org/trialboot/alerts.html"])
def test_each_alert_links_to_its_heading_at_the_base_url(tmp_path: Path, base: str) -> None:
    options = ("--set=monitoring.oneKernel=true", f"--set=monitoring.runbookBaseUrl={base}")
    files = rendered(tmp_path, *options)["ConfigMap", "trialboot-prometheus"]["data"]
    names = yaml.safe_load(files["prometheus.yml"])["rule_files"]
    groups = [one for name in names for one in yaml.safe_load(files[name])["groups"]]
    links = {
        rule["alert"]: rule["annotations"]["runbook_url"]
        for group in groups
        for rule in group["rules"]
        if rule.get("alert", "").startswith("Trialboot")
    }
    page = base or "file:///usr/share/doc/trialboot/alerts.md"
    assert {"TrialbootRecovered", "TrialbootRebootsPaused", "TrialbootOneKernel"} <= links.keys()
    assert links == {alert: f"{page}#{alert.lower()}" for alert in links}
    found = rendered(tmp_path, *OPERATOR, *options)
    assert found["PrometheusRule", "trialboot"]["spec"]["groups"] == groups


@pytest.mark.parametrize(
    ("option", "said"),
    [
        ("--namespace=default", "trialboot-system"),
        ("--set=board.gate=closed", "gate"),
        ("--set=board.soak=30", "soak"),
        ("--set=board.soak=soon", "soak"),
        ("--set=board.failures=0", "failures"),
        ("--set=testPod=no", "testPod"),
        ("--set=monitoring.runbookBaseUrl=wiki.example.org", "runbookBaseUrl"),
        ("--set=monitoring.runbookBaseUrl=https://example.org/alerts#top", "runbookBaseUrl"),
    ],
)
def test_invalid_chart_value_is_rejected(tmp_path: Path, option: str, said: str) -> None:
    done = run(4, tmp_path, "template", CHART, option)
    assert done.returncode == 1
    assert said in done.stderr.partition("Error")[2]


# --- what becomes of the board ------------------------------------------------------------------


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KubeServer]:
    with kube_server(tmp_path_factory.mktemp("kube"), with_board=False) as made:
        yield made


@pytest.fixture(params=[pytest.param(3, marks=pytest.mark.long), 4], ids="helm{}".format)
def major(request: pytest.FixtureRequest) -> int:
    return int(request.param)


@pytest.fixture
def helm(major: int, server: KubeServer, tmp_path: Path) -> Iterator[Helm]:
    """Helm on a cluster that has neither the release nor a board."""

    def on_server(*words: str | Path) -> subprocess.CompletedProcess[str]:
        return run(major, tmp_path, f"--kubeconfig={server.admin_config}", *words)

    yield on_server
    on_server("uninstall", "trialboot")
    kinds = "configmap,role,rolebinding,validatingadmissionpolicy,validatingadmissionpolicybinding"
    server.kubectl("-n", "trialboot-system", "delete", kinds, "trialboot-fleet")
    server.kubectl("delete", "--ignore-not-found", "--filename", POD)


def write(server: KubeServer, data: dict[str, str]) -> None:
    merge = {"Content-Type": "application/merge-patch+json"}
    status, answer = server.ask("PATCH", BOARD, {"data": data}, merge)
    assert status == 200, answer


def board(server: KubeServer) -> dict[str, str]:
    return dict(server.ask("GET", BOARD)[1].get("data", {}))


def read_pod_image(server: KubeServer) -> str:
    """Return the image of the test pod; empty without its DaemonSet."""
    image = "--output=jsonpath={.spec.template.spec.containers[0].image}"
    return server.kubectl("get", "--ignore-not-found", "--filename", POD, image)


def wait_for_guard(server: KubeServer) -> None:
    """Wait until the chart's policy is in force: the server loads it a moment after it is made."""
    end = time.monotonic() + 60
    emptied = {**server.ask("GET", BOARD)[1], "data": {}}
    while server.ask("PUT", f"{BOARD}?fieldManager=helm&dryRun=All", emptied)[0] == 200:
        assert time.monotonic() < end
        time.sleep(0.2)


def test_helm_upgrade_rollback_and_uninstall_preserve_board_state(
    helm: Helm, major: int, server: KubeServer
) -> None:
    succeed(helm(*INSTALL, "--set=board.soak=1h,board.failures=3,board.first={n1,canary-*}"))
    write(server, STATE)
    settings = {"soak": "1h", "failures": "3", "first": "n1, canary-*"}
    assert board(server) == STATE | settings
    succeed(helm(*INSTALL, "--reset-values"))
    assert board(server) == STATE
    succeed(helm("rollback", "trialboot"))
    assert board(server) == STATE | settings

    wait_for_guard(server)
    replace = ("--force",) if major == 3 else ("--force-replace", "--server-side=false")
    assert "Helm would empty the rollout board" in helm(*INSTALL, *replace).stderr
    succeed(helm("uninstall", "trialboot"))
    assert board(server) == STATE | settings
    rights = ("auth", "can-i", "patch", "configmap/trialboot-fleet", "-n", "trialboot-system")
    assert server.kubectl(*rights, "--as=system:node:n1", "--as-group=system:nodes") == "yes\n"
    succeed(helm(*INSTALL))
    assert board(server).items() >= STATE.items()


def test_upgrade_that_reuses_values_adds_what_the_old_chart_lacked(
    helm: Helm, server: KubeServer, tmp_path: Path
) -> None:
    old = shutil.copytree(CHART, tmp_path / "old")
    values = yaml.safe_load((old / "values.yaml").read_text())
    del values["readDisruptionBudgets"], values["readLonghorn"]
    del values["testPod"], values["testPodImage"]
    (old / "templates/test-pod.yaml").unlink()
    (old / "values.yaml").write_text(yaml.safe_dump(values))
    objects = MANIFEST.read_text().split("\n---\n")
    kept = [one for one in objects if not re.search("trialboot-(longhorn|disruption)", one)]
    (old / "files/fleet.yaml").write_text("\n---\n".join(kept))

    def list_roles() -> list[str]:
        return re.findall(r"/trialboot-(\S+)", server.kubectl("get", "clusterrole", "-o", "name"))

    succeed(helm("install", "trialboot", old, "--create-namespace", "--set=readNodes=false"))
    assert list_roles() == []
    succeed(helm(*INSTALL, "--reuse-values"))
    assert list_roles() == ["disruption-budgets", "longhorn"]
    assert read_pod_image(server) == "busybox:1.37.0"
    succeed(helm(*INSTALL, "--reuse-values", "--set=readLonghorn=false"))
    assert list_roles() == ["disruption-budgets"]


def test_upgrade_keeps_the_limits_on_the_board_even_a_budget_of_0(
    helm: Helm, server: KubeServer
) -> None:
    succeed(helm(*INSTALL, "--set=board.budget=10%,board.servers_wait=1d"))
    write(server, STATE | {"budget": "0"})
    succeed(helm(*INSTALL, "--reset-values"))
    assert board(server) == STATE | LIMITS | {"budget": "0"}


def test_chart_keeps_its_own_pod_until_that_is_switched_off(
    helm: Helm, server: KubeServer
) -> None:
    succeed(helm(*INSTALL))
    succeed(helm(*INSTALL, "--set=testPodImage=mine:1"))
    assert read_pod_image(server) == "mine:1"
    succeed(helm(*INSTALL, "--set=testPod=false"))
    assert read_pod_image(server) == ""


def test_chart_leaves_a_pod_that_was_applied_by_hand(helm: Helm, server: KubeServer) -> None:
    server.kubectl("apply", "--filename", POD)
    server.kubectl("set", "image", "--filename", POD, "wait=mine:1")
    for words in (INSTALL, (*INSTALL, "--take-ownership"), ("uninstall", "trialboot")):
        succeed(helm(*words))
        assert read_pod_image(server) == "mine:1"


def test_pod_is_admitted_where_pod_security_is_restricted(server: KubeServer) -> None:
    server.kubectl("create", "namespace", "strict")
    server.kubectl("label", "namespace", "strict", "pod-security.kubernetes.io/enforce=restricted")
    server.kubectl("create", "serviceaccount", "default", "--namespace=strict")
    spec = yaml.safe_load(POD.read_text())["spec"]["template"]["spec"]

    def create(spec: dict[str, Any]) -> int:
        pod = {"metadata": {"name": "test"}, "spec": spec}
        return server.ask("POST", "/api/v1/namespaces/strict/pods?dryRun=All", pod)[0]

    assert (create(spec), create(spec | {"securityContext": {}})) == (201, 403)


def test_manifest_keeps_the_state_of_a_board_that_a_file_with_limits_has_made(
    helm: Helm, major: int, server: KubeServer, tmp_path: Path
) -> None:
    """Flux applies on the server's side, as Helm 4 does; kubectl and Argo CD on the client's."""
    apply = ("apply", f"--server-side={major == 4}", "--filename")
    objects = yaml.safe_load_all(MANIFEST.read_text())
    with_limits = tmp_path / "with-limits.yaml"
    with_limits.write_text(
        yaml.safe_dump_all(
            x | {"data": LIMITS} if x["kind"] == "ConfigMap" else x for x in objects
        )
    )
    server.kubectl(*apply, with_limits)
    write(server, STATE)
    server.kubectl(*apply, MANIFEST)
    assert board(server) == STATE
    write(server, {"budget": "0"})
    server.kubectl(*apply, MANIFEST)
    succeed(helm(*INSTALL, "--take-ownership"))
    assert board(server) == STATE | {"budget": "0"}


def test_migration_from_manifest_to_chart_preserves_board_state(
    helm: Helm, server: KubeServer
) -> None:
    server.kubectl("apply", "--filename", MANIFEST)
    write(server, STATE | {"soak": "24h"})
    succeed(helm(*INSTALL, "--take-ownership"))
    succeed(helm(*INSTALL, "--set=board.failures=2"))
    assert board(server) == STATE | {"soak": "24h", "failures": "2"}
