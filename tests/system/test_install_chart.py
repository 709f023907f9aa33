"""What install.yml does to a cluster, with a real API server, kubectl and Helm."""

import json
import os
import shlex
import subprocess
from collections.abc import Iterator
from dataclasses import replace
from pathlib import Path
from typing import Any, Final

import pytest
from ansible_collections.trialboot.nodes.plugins.plugin_utils.cluster_set_up import ClusterSetUp
from ansible_collections.trialboot.nodes.plugins.plugin_utils.errors import StopError
from ansible_collections.trialboot.nodes.plugins.plugin_utils.kubectl import Kubectl

from tests.fakes.folder import write
from tests.system import helm
from tests.system.kubeserver import MANIFEST, KubeServer, kube_server

pytestmark = pytest.mark.long

BOOTS: Final = {"host-1": "boot-1"}
BOARD: Final = "/api/v1/namespaces/trialboot-system/configmaps/trialboot-fleet"
MERGE: Final = {"Content-Type": "application/merge-patch+json"}
OPERATOR: Final = {
    "Prometheus": ("prometheuses", "v1"),
    "PrometheusRule": ("prometheusrules", "v1"),
    "ScrapeConfig": ("scrapeconfigs", "v1alpha1"),
}


class Operator:
    """A person with a cluster of one Node, and a folder with a release's chart."""

    def __init__(self, server: KubeServer, folder: Path) -> None:
        self.server, self.folder = server, folder
        node = {"metadata": {"name": "n1"}, "status": {"nodeInfo": {"bootID": "boot-1"}}}
        self.create("/api/v1/nodes", node)
        self.download("1.0.0")

    def create(self, path: str, body: object) -> None:
        status, answer = self.server.ask("POST", path, body)
        assert status == 201, answer

    def steps(self, kubectl: str = "") -> ClusterSetUp:
        command = kubectl or shlex.join(self.server.kubectl_words())
        kubectl_there = Kubectl(command, str(self.folder), patience=0, pause=0)
        return ClusterSetUp(kubectl_there, self.folder, 0, is_dry=False)

    def helm(self, *words: str | Path) -> str:
        own = (f"--kubeconfig={self.server.admin_config}", "--namespace=trialboot-system")
        argv = ("helm", *own, *words)
        return subprocess.run(argv, capture_output=True, text=True, check=True).stdout

    def download(self, version: str) -> None:
        for old in self.folder.glob("*.tgz"):
            old.unlink()
        self.helm("package", helm.CHART, f"--version={version}", f"--destination={self.folder}")

    def charts(self) -> list[str]:
        """Return the chart of each revision."""
        history = json.loads(self.helm("history", "trialboot", "--output=json"))
        return [each["chart"].removeprefix("trialboot-") for each in history]

    def board(self) -> dict[str, Any] | None:
        status, answer = self.server.ask("GET", BOARD)
        return answer if status == 200 else None

    def refusal(self, kubectl: str = "", boots: dict[str, str] = BOOTS) -> str:
        with pytest.raises(StopError, match="No node was changed") as caught:
            self.steps(kubectl).create(boots)
        assert self.board() is None
        return str(caught.value)

    def add_prometheus(self, spec: dict[str, Any]) -> None:
        schema = {"type": "object", "x-kubernetes-preserve-unknown-fields": True}
        for kind, (plural, version) in OPERATOR.items():
            served = {"name": version, "served": True, "storage": True}
            definition = {
                "group": "monitoring.coreos.com",
                "scope": "Namespaced",
                "names": {"kind": kind, "plural": plural},
                "versions": [served | {"schema": {"openAPIV3Schema": schema}}],
            }
            self.create(
                "/apis/apiextensions.k8s.io/v1/customresourcedefinitions",
                {"metadata": {"name": f"{plural}.monitoring.coreos.com"}, "spec": definition},
            )
        self.server.kubectl("wait", "--for=condition=Established", "crd", "--all")
        kind = {"apiVersion": "monitoring.coreos.com/v1", "kind": "Prometheus"}
        self.create(
            "/apis/monitoring.coreos.com/v1/namespaces/default/prometheuses",
            kind | {"metadata": {"name": "main"}, "spec": spec},
        )


@pytest.fixture
def operator(
    request: pytest.FixtureRequest, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> Iterator[Operator]:
    """His own settings name no cluster, so Helm can learn of it only from kubectl's options."""
    programs = helm.program(getattr(request, "param", 4)).parent
    with kube_server(tmp_path, with_board=False) as server:
        monkeypatch.setenv("PATH", f"{programs}:{os.environ['PATH']}")
        monkeypatch.setenv("HOME", str(tmp_path))
        monkeypatch.setenv("KUBECONFIG", str(tmp_path / "none"))
        yield Operator(server, tmp_path)


@pytest.mark.parametrize("operator", [3, 4], indirect=True)
def test_own_chart_follows_the_releases_and_keeps_the_board(operator: Operator) -> None:
    steps = operator.steps()
    assert replace(steps, is_dry=True).create(BOOTS)
    assert operator.board() is None
    assert steps.create(BOOTS)
    written = {"budget": "0", "soak": "2h", "gate": "closed", "node.n1": '{"is":"worse"}'}
    operator.server.ask("PATCH", BOARD, {"data": written}, MERGE)
    assert not steps.create(BOOTS)
    assert not steps.update(is_limited=False).is_changed

    operator.download("1.1.0")
    assert not steps.update(is_limited=True).is_changed
    assert steps.update(is_limited=False).is_changed
    operator.download("1.0.0")
    assert steps.update(is_limited=False).notes == ("The cluster keeps the Helm chart 1.1.0.",)
    assert operator.charts() == ["1.0.0", "1.1.0"]
    assert operator.board()["data"] == written

    operator.helm("upgrade", "trialboot", helm.CHART, "--reuse-values", "--set=testPod=false")
    operator.download("2.0.0")
    assert "left alone" in steps.update(is_limited=False).notes[0]
    assert len(operator.charts()) == 3


@pytest.mark.parametrize("maker", ["kubectl", "helm", "argocd-controller"])
def test_board_of_somebody_else_is_left_alone_and_needs_no_helm(
    operator: Operator, maker: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    if maker == "kubectl":
        operator.server.kubectl("apply", "--filename", MANIFEST)
    elif maker == "helm":
        operator.helm("install", "trialboot", helm.CHART, "--create-namespace")
    else:  # it takes over what the play has made
        operator.steps().create(BOOTS)
        change = {"metadata": {"labels": {"app.kubernetes.io/instance": "trialboot"}}}
        operator.server.ask("PATCH", f"{BOARD}?fieldManager={maker}", change, MERGE)
    before = operator.board()
    operator.download("2.0.0")
    monkeypatch.setenv("PATH", "")
    assert not operator.steps().create(BOOTS)
    assert "left alone" in operator.steps().update(is_limited=False).notes[0]
    assert operator.board() == before


def test_each_refusal_changes_nothing_and_names_the_way_on(
    operator: Operator, monkeypatch: pytest.MonkeyPatch
) -> None:
    said = operator.refusal(boots=BOOTS | {"n1": "boot of another cluster's n1"})
    assert "has no Node for n1.\n" in said
    assert "set_up_cluster=false" in said

    real = shlex.join(operator.server.kubectl_words())
    answer = """'{"gitVersion": "v1.29.15+k3s1"}'"""
    script = f'[ "$2" != --raw=/version ] || exec echo {answer}; exec {real} "$@"'
    said = operator.refusal(f"sh {write(operator.folder, 'old-kubectl', script)}")
    assert "needs Kubernetes 1.30, and the cluster has v1.29.15+k3s1" in said
    assert "apply fleet.yaml" in said

    monkeypatch.setenv("PATH", str(operator.folder))
    assert "Your machine has no helm" in operator.refusal()
    write(operator.folder, "helm", "#!/bin/sh\necho v3.12.3+g3a31588\n").chmod(0o755)
    assert "Your Helm is v3.12.3" in operator.refusal()
    next(operator.folder.glob("*.tgz")).unlink()
    assert "beside this play" in operator.refusal()


def test_board_that_was_switched_off_stays_off(operator: Operator) -> None:
    operator.steps().create(BOOTS)
    operator.server.ask("DELETE", BOARD)
    command = operator.refusal().partition("run: kubectl ")[2].partition("\n")[0]
    operator.server.kubectl(*command.split())
    assert not operator.steps().create(BOOTS)


def test_helm_never_goes_to_another_cluster_than_kubectl(
    operator: Operator, tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch
) -> None:
    with kube_server(tmp_path_factory.mktemp("other"), with_board=False) as other:
        keys = operator.server.keys
        certificate, key = keys.pair("admin")
        options = (
            *(f"--server={operator.server.url}", f"--certificate-authority={keys.ca}"),
            *(f"--client-certificate={certificate}", f"--client-key={key}"),
        )
        said = operator.refusal(shlex.join((*other.kubectl_words(), *options)))
        assert "Helm would reach another cluster" in said
        monkeypatch.setenv("KUBECONFIG", str(other.admin_config))
        monkeypatch.setenv("HELM_KUBEAPISERVER", other.url)
        assert operator.steps().create(BOOTS)
        assert operator.board()
        assert other.ask("GET", BOARD)[0] == 404


def test_installation_that_has_failed_halfway_is_finished(operator: Operator) -> None:
    selector = {"matchLabels": {}}
    operator.add_prometheus({"ruleSelector": selector, "scrapeConfigSelector": selector})
    definition = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/scrapeconfigs"
    path = "/spec/versions/0/schema/openAPIV3Schema/required"

    def require(key: str) -> None:
        patch = [{"op": "add", "path": path, "value": [key]}]
        kind = {"Content-Type": "application/json-patch+json"}
        operator.server.ask("PATCH", f"{definition}.monitoring.coreos.com", patch, kind)

    require("something")
    with pytest.raises(StopError, match="'helm upgrade' has failed"):
        operator.steps().create(BOOTS)
    assert operator.board()
    assert not operator.steps().create(BOOTS), "the alerts must not keep the nodes unprotected"
    assert "may not be up to date" in operator.steps().update(is_limited=False).notes[0]
    operator.server.kubectl("delete", "--namespace=trialboot-system", "role/trialboot-fleet")
    with pytest.raises(StopError, match="'helm upgrade' has failed"):
        operator.steps().create(BOOTS)
    require("spec")
    assert operator.steps().update(is_limited=False).is_changed
    assert "STATUS: deployed" in operator.helm("status", "trialboot")


def test_prometheus_that_comes_later_gets_objects_that_it_selects(operator: Operator) -> None:
    steps = operator.steps()
    steps.create(BOOTS)
    assert "ConfigMap trialboot-prometheus" in steps.update(is_limited=False).notes[0]
    selector = {"matchLabels": {"release": "true"}}
    operator.add_prometheus({"ruleSelector": selector, "scrapeConfigSelector": selector})
    assert "the Prometheus default/main" in steps.update(is_limited=False).notes[-1]
    kinds = "prometheusrules,scrapeconfigs"
    found = operator.server.kubectl("get", kinds, "--selector=release=true", "--output=name")
    assert len(found.split()) == 2
