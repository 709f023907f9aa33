"""upgrade.yml drains and watches applications, with a real API server and the real kubectl."""

import json
import re
import shlex
import subprocess
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.system.kubeserver import KubeServer, kube_server
from tests.system.play_nodes import (
    BAD,
    BAD_TWICE,
    BAD_WITHOUT_TRIAL,
    COMES_BACK,
    FINE,
    GIVES_UP,
    KUBECTL,
    PACKAGES,
    SERVER,
    UNCHANGED,
    Folders,
    result_of,
    served_urls,
)

pytestmark = pytest.mark.long

NODES_PATH = "/api/v1/nodes"
HAS_PACKAGES = UNCHANGED | PACKAGES


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[KubeServer]:
    with kube_server(tmp_path_factory.mktemp("server"), with_board=False) as made:
        yield made


@pytest.fixture
def drained(tmp_path: Path, server: KubeServer) -> Iterator[Folders]:
    """Nodes that are played without variables. Those named a, b and c are the cluster's."""
    folders = Folders(tmp_path)
    folders.write_program(
        "bin/kubectl", KUBECTL.replace("REAL", shlex.join(server.kubectl_words()))
    )
    del folders.variables["drain"]
    for name in "abc":
        metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
        node = {"metadata": metadata, "status": {"nodeInfo": {"bootID": f"boot-{name}"}}}
        assert server.ask("POST", NODES_PATH, node)[0] == 201
    yield folders
    server.kubectl("delete", "nodes,pods,poddisruptionbudgets", "--all", "--force")
    server.kubectl("delete", "pods", "--all", "--force", "--namespace=kube-system")


def cordoned(server: KubeServer) -> list[str]:
    nodes = server.ask("GET", NODES_PATH)[1]["items"]
    return [node["metadata"]["name"] for node in nodes if node["spec"].get("unschedulable")]


def deeds(folders: Folders, name: str) -> str:
    return " ".join(line.split()[1] for line in folders.log() if line.startswith(f"{name} "))


@pytest.mark.parametrize(
    ("node", "expected"),
    [
        (HAS_PACKAGES, "asks drain asks installs done drain reserves reboots uncordon"),
        (UNCHANGED, ""),
        (FINE, "drain reserves reboots uncordon"),
        (UNCHANGED | {"reboot-required": ""}, "drain reserves reboots uncordon"),
        (HAS_PACKAGES | {"now": "6"}, "asks drain asks installs done uncordon"),
        (
            HAS_PACKAGES | {"now": "3\n0"},
            "asks drain asks installs done drain reserves reboots uncordon",
        ),
        (
            HAS_PACKAGES | {"now": "3\n3\n3\n3\n0"},
            "asks drain asks installs done uncordon drain reserves reboots uncordon",
        ),
        (HAS_PACKAGES | {"now": "3\n3\n3\n3\nrebooted"}, "asks drain asks installs done uncordon"),
    ],
    ids=[
        *("packages", "nothing to do", "a kernel from before", "a libc from before"),
        *("a hold", "a short wait", "a long wait", "another's reboot during the wait"),
    ],
)
def test_node_is_drained_only_for_its_work(drained, server, node, expected):
    drained.add(a=node)
    drained.play(0)
    assert (deeds(drained, "a"), cordoned(server)) == (expected, [])


@pytest.mark.parametrize(
    ("node", "stays_out"),
    [
        ({"upgraded": "0 steady worse"}, True),
        ({"trial": BAD_WITHOUT_TRIAL}, True),
        ({"trial": BAD_TWICE}, True),
        ({"trial": BAD}, False),
        ({"upgrade": "0\n3 true"}, False),
    ],
    ids=["harmed", "broken by its boot", "stranded", "rolled back", "stopped during its drain"],
)
def test_only_a_sound_node_returns_to_service_after_a_stop(drained, server, node, stays_out):
    drained.add(a=HAS_PACKAGES | node, b=HAS_PACKAGES)
    said = drained.play(2)
    assert ("The node stays cordoned" in said, cordoned(server)) == (stays_out, ["a"] * stays_out)
    assert deeds(drained, "b") == ""


@pytest.mark.parametrize("life", ["0 steady sound", "0 steady worse"])
def test_blocked_drain_installs_nothing_and_returns_the_node(drained, server, life):
    server.kubectl("create", "poddisruptionbudget", "db", "--selector=run=db", "--min-available=1")
    server.kubectl(
        "run", "db", "--image=db", "--restart=Never", '--overrides={"spec": {"nodeName": "a"}}'
    )
    running = {"phase": "Running", "conditions": [{"type": "Ready", "status": "True"}]}
    patch = json.dumps({"status": running})
    server.kubectl("patch", "pod", "db", "--subresource=status", f"--patch={patch}")
    drained.add(a=HAS_PACKAGES | {"life": life}, b=HAS_PACKAGES)
    said = drained.play(2, drain_timeout="2s", drain_options="--force")
    assert "disruption budget" in said
    assert (drained.log(), cordoned(server)) == (["a asks", "a drain", "a done", "a uncordon"], [])


def test_cordon_of_somebody_else_stays(drained, server):
    server.kubectl("cordon", "a")
    drained.add(a=HAS_PACKAGES, b=HAS_PACKAGES)
    assert "stays under somebody else's cordon" in drained.play(0)
    assert (drained.who("reboots"), cordoned(server)) == (["a", "b"], ["a"])


def test_play_stops_if_the_cluster_does_not_record_whose_cordon_it_is(drained, server):
    server.kubectl("patch", "node", "a", "--type=merge", '-p={"metadata":{"managedFields":[{}]}}')
    drained.add(a=FINE, b=FINE)
    assert "stays cordoned, because that cordon is not" in drained.play(2)
    assert cordoned(server) == ["a"]


def test_node_of_another_cluster_is_not_drained(drained, server):
    other = {"status": {"nodeInfo": {"bootID": "elsewhere"}}}
    server.kubectl("patch", "node", "a", "--subresource=status", f"--patch={json.dumps(other)}")
    drained.add(a=HAS_PACKAGES)
    assert "kubectl finds no Node" in drained.play(2).rpartition("has stopped at a")[2]
    assert (drained.log(), cordoned(server)) == ([], [])


@pytest.mark.parametrize("is_taken_over", [False, True])
def test_second_run_goes_on_after_an_interruption(drained, server, tmp_path, is_taken_over):
    drained.add(a=HAS_PACKAGES)
    write(tmp_path, "interrupt", "drain\n")
    drained.play(99)
    assert cordoned(server) == ["a"]
    if is_taken_over:
        server.kubectl("uncordon", "a")
        server.kubectl("cordon", "a")
    drained.play(0)
    assert (drained.who("reboots"), cordoned(server)) == (["a"], ["a"] * is_taken_over)


def test_stop_reports_no_cordon_that_the_play_has_removed_for_a_wait(drained, server, tmp_path):
    drained.add(a={})
    write(tmp_path, "interrupt", "drain\n")
    drained.play(99)
    write(tmp_path, "a/now", "3\n")
    write(tmp_path, "a/away-after", "a uncordon\n")
    assert "The node is not cordoned" in drained.play(2).partition("has stopped at a")[2]
    assert cordoned(server) == []


@pytest.mark.parametrize("role", [FINE, SERVER], ids=["workers", "servers"])
def test_second_run_begins_with_the_drained_node(drained, server, tmp_path, role):
    drained.add(a=role | UNCHANGED, b=role | HAS_PACKAGES)
    write(tmp_path, "interrupt", "drain\n")
    drained.play(99)
    write(tmp_path, "a/packages", "sed\n")
    drained.play(0)
    assert (drained.who("installs"), cordoned(server)) == (["b", "a"], [])


def test_second_run_reboots_a_node_that_has_only_installed(drained, server, tmp_path):
    drained.add(a=HAS_PACKAGES | {"now": "1"})
    drained.play(2)
    write(tmp_path, "a/now", "0\n")
    drained.play(0)
    assert (drained.who("reboots"), cordoned(server)) == (["a"], [])


def test_dead_url_stops_each_run_until_it_answers(drained, server, tmp_path):
    drained.add(a={"url-dies": ""}, b={})
    with served_urls(tmp_path) as url:
        for _ in range(2):
            drained.play(2, url=url)
            assert (deeds(drained, "b"), cordoned(server)) == ("", ["a"])
        (tmp_path / "a/url-is-dead").unlink()
        drained.play(0, url=url)
    assert (drained.who("reboots"), cordoned(server)) == (["b"], [])


def test_node_whose_known_good_has_never_booted_gets_its_packages_and_no_reboot(drained, server):
    drained.add(a=HAS_PACKAGES | {"now": "2", "next": "2", "more": '"pinned": true,'}, b=FINE)
    said = drained.play(0)
    assert (result_of(said, "a"), drained.who("reboots")) == ("upgraded, not rebooted", ["b"])
    assert ("The play has not rebooted a: the known-good" in said, cordoned(server)) == (True, [])


def test_node_without_any_known_good_stops_the_play(drained):
    drained.add(a=HAS_PACKAGES | {"now": "2"})
    assert "A reboot would not be safe: no way back" in drained.play(2)


# --- applications -------------------------------------------------------------------------------


class Pods:
    """Returns the lines of shell with which a test plays the controllers and the kubelets."""

    def __init__(self, server: KubeServer) -> None:
        self._kubectl = shlex.join(server.kubectl_words())

    def start(self, name, node, *, works=True, namespace="default", owned=True, **more) -> str:
        """The application's name is that of the pod, up to the dash."""
        owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": name.partition("-")[0]}
        owners = [owner | {"uid": "1", "controller": True}] * owned
        spec = {"nodeName": node, "containers": [{"name": "c", "image": "c"}], **more}
        pod = {
            "apiVersion": "v1",
            "kind": "Pod",
            "metadata": {"name": name, "namespace": namespace, "ownerReferences": owners},
            "spec": spec | {"terminationGracePeriodSeconds": 0},
        }
        create = f"echo {shlex.quote(json.dumps(pod))} | {self._kubectl} create --filename=-"
        return f"{create} && {self.report(name, works=works, namespace=namespace)}"

    def report(self, name, *, works, namespace="default") -> str:
        status = {"phase": "Running", "conditions": [{"type": "Ready", "status": str(works)}]}
        patch = shlex.quote(json.dumps({"status": status}))
        return f"{self._kubectl} patch pod {name} -n {namespace} --subresource=status -p {patch}"


def now(*lines: str) -> None:
    subprocess.run(("sh", "-ec", "\n".join(lines)), check=True, capture_output=True)


@pytest.fixture
def pods(server: KubeServer) -> Pods:
    return Pods(server)


EMPTY_DIR = {"volumes": [{"name": "data", "emptyDir": {}}]}
INSTALLS_FIRST = "asks asks installs done drain reserves reboots uncordon"
IS_DRAINED_FIRST = "asks drain asks installs done drain reserves reboots uncordon"


@pytest.mark.parametrize(
    ("second", "expected"), [("sed\nrunc", IS_DRAINED_FIRST), ("sed\nnvidia", INSTALLS_FIRST)]
)
def test_only_the_first_node_with_a_version_installs_under_its_pods(
    drained, pods, second, expected
):
    now(pods.start("shop-1", "a"), pods.start("shop-2", "b"))
    drained.add(a=HAS_PACKAGES, b=UNCHANGED | {"packages": second})
    assert "a: is watched" in drained.play(0)
    assert (deeds(drained, "a"), deeds(drained, "b")) == (INSTALLS_FIRST, expected)


def test_node_without_applications_leaves_the_watch_to_the_next(drained, pods):
    now(pods.start("shop-1", "b"))
    drained.add(a=HAS_PACKAGES, b=HAS_PACKAGES)
    drained.play(0)
    assert (deeds(drained, "a"), deeds(drained, "b")) == (IS_DRAINED_FIRST, INSTALLS_FIRST)


def test_application_that_fails_under_a_package_stops_each_run_until_it_works(drained, pods):
    now(pods.start("shop-1", "a"), pods.start("shop-2", "b"))
    breaks = {"after-install": pods.report("shop-1", works=False)}
    drained.add(a=HAS_PACKAGES | breaks, b=HAS_PACKAGES)
    for _ in range(2):
        said = drained.play(2)
        assert "stopped at a. Applications fail that worked before: default/shop on a" in said
        assert ("the story of a" in said, result_of(said, "b")) == (True, "not begun")
        assert (drained.who("drain"), deeds(drained, "b")) == ([], "")
    now(pods.report("shop-1", works=True))
    drained.play(0)
    assert drained.who("reboots") == ["a", "b"]
    assert [*drained.folder.glob("*/applications-note")] == []


def test_newer_version_may_repair_the_application_that_has_stopped_a_run(drained, pods, tmp_path):
    now(pods.start("shop-1", "a"), pods.start("blog-1", "a"))
    drained.add(a=HAS_PACKAGES | {"after-install": pods.report("shop-1", works=False)})
    drained.play(2)
    write(tmp_path, "a/packages", "runc\n")
    write(tmp_path, "a/after-install", pods.report("shop-1", works=True))
    drained.play(0)
    assert deeds(drained, "a") == INSTALLS_FIRST


def test_pod_that_fails_after_its_move_marks_its_new_node_and_spares_the_drained(
    drained, server, pods
):
    now(pods.start("blog-1", "a"), pods.start("shop-1", "b"), pods.start("shop-2", "c"))
    moves = {"after-drain": pods.start("shop-3", "a", works=False)}
    drained.add(a=HAS_PACKAGES, b=HAS_PACKAGES | moves, c=HAS_PACKAGES)
    said = drained.play(2)
    assert (deeds(drained, "b"), deeds(drained, "c")) == ("asks drain done uncordon", "")
    assert [result_of(said, x) for x in "abc"] == [
        *("FAILED: upgraded, rebooted", "not begun", "not begun")
    ]
    assert ("the story of a" in said, "the story of b" in said) == (True, False)
    assert "Stopped at a." in drained.play(2)
    assert (drained.who("drain"), drained.who("installs"), cordoned(server)) == ([], [], [])


def test_drain_that_a_failing_pod_blocks_marks_the_node_of_that_pod(drained, server, pods):
    now(pods.start("db-1", "a"), pods.start("db-2", "b"))
    server.kubectl("label", "pod", "db-2", "run=db")
    server.kubectl("create", "poddisruptionbudget", "db", "--selector=run=db", "--min-available=1")
    fails = f'[ "$1" != drain ] || {pods.report("db-1", works=False)}\n'
    kubectl = drained.folder / "bin/kubectl"
    kubectl.write_text(kubectl.read_text().replace("\n", f"\n{fails}", 1))
    drained.add(a=UNCHANGED, b=FINE)
    assert result_of(drained.play(2, drain_timeout="2s"), "a") == "FAILED: nothing to do"


def test_applications_that_failed_before_or_are_exempt_stop_nothing(drained, pods):
    now(pods.start("old-1", "b", works=False), pods.start("vault-1", "a"))
    sealed = {"after-drain": pods.start("vault-2", "b", works=False)}
    drained.add(a=sealed | {"contract": '{"ignore": ["application: default/va*"]}'}, b=FINE)
    drained.play(0)
    assert drained.who("reboots") == ["a", "b"]


@pytest.mark.parametrize("comes_back", [True, False])
def test_pod_without_a_node_may_wait_only_for_the_drained_one(drained, pods, comes_back):
    now(pods.start("db-1", "a"))
    waits = {"after-drain": pods.start("db-2", "", works=False)}
    starts = {"after-reboot": pods.start("db-3", "a")} if comes_back else {}
    drained.add(a=waits | starts, b=FINE)
    said = drained.play(0 if comes_back else 2)
    assert drained.who("reboots") == ["a", "b"][: 1 + comes_back]
    assert ("default/db (no node takes its pod)" in said) != comes_back


def test_rollback_is_drained_although_applications_fail(drained, server, pods):
    now(pods.start("shop-1", "a", works=False))
    drained.add(a=GIVES_UP | COMES_BACK | {"applications-note": '{"default/shop": 1}'})
    drained.play(2)
    assert (deeds(drained, "a"), cordoned(server)) == ("drain reserves reboots uncordon", [])


def test_empty_dir_of_a_system_pod_is_deleted(drained, server, pods):
    now(pods.start("metrics-1", "a", namespace="kube-system", **EMPTY_DIR))
    drained.add(a=FINE)
    drained.play(0)
    assert "metrics-1" not in server.kubectl("get", "pods", "--all-namespaces")


@pytest.mark.parametrize(
    ("pod", "option"), [(EMPTY_DIR, "--delete-emptydir-data"), ({"owned": False}, "--force")]
)
def test_what_a_drain_would_lose_is_named_before_any_node_is_changed(drained, pods, pod, option):
    now(pods.start("notes-1", "b", **pod))
    drained.add(a=HAS_PACKAGES, b=HAS_PACKAGES)
    said = drained.play(2)
    assert ("default/notes-1" in said, drained.log()) == (True, [])
    advice = re.findall(r'If you can spare that, add ([^"\n]*)', said)[0]
    assert option in advice
    drained.play(0, *shlex.split(advice))
    assert drained.who("reboots") == ["a", "b"]


def test_empty_dir_that_arrives_during_the_run_is_kept(drained, server, pods):
    drained.add(a={"after-reboot": pods.start("notes-1", "b", **EMPTY_DIR)}, b=FINE)
    assert "default/notes-1" in drained.play(2).partition("has stopped at b")[2]
    assert ("notes-1" in server.kubectl("get", "pods"), cordoned(server)) == (True, [])
