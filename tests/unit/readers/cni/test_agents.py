"""Agents of a CNI are read from the processes and logs of a node."""

import json
import os
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.unit.readers.cni.nodes import (
    BEGAN,
    CILIUM,
    CONTAINERD,
    CRIO,
    K3S,
    Node,
    identity,
    slice_of,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.kernel_refusals import find_repeated_kernel_refusals
from trialboot.core.sample.network_facts import CniAgent
from trialboot.readers.cni.agents import read_agents
from trialboot.readers.cni.inventory import read_cni_inventory

POD = f"kube-system_cilium-x7k2p_{CILIUM}"
IMAGE = "quay.io/cilium/cilium:v1.17.2@sha256:" + "ab" * 32
REFUSED = '2024-05-01T09:58:00.1Z stderr F level=fatal msg="attaching: BPF program is too large"\n'


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def agents(node: Node) -> tuple[CniAgent, ...]:
    found = read_agents(node.host)
    assert not isinstance(found, Unknown)
    return found


def only(node: Node) -> CniAgent:
    (agent,) = agents(node)
    return agent


def cilium(node: Node, *, age: float = 500.0) -> None:
    """Add a cilium-agent that runs under containerd, as kubeadm sets it up."""
    node.process(4711, "cilium-agent", slice_of(CILIUM, identity("a")), age=age)
    node.bundle(
        CONTAINERD,
        identity("a"),
        {
            "io.kubernetes.cri.container-name": "cilium-agent",
            "io.kubernetes.cri.image-name": IMAGE,
        },
    )


def test_age_and_image_of_agent_under_containerd_are_read(node: Node) -> None:
    cilium(node)
    node.log(POD, "cilium-agent", 0)
    assert only(node) == CniAgent(
        name="cilium-agent", age=500.0, restarts=0, image=IMAGE, pod=CILIUM
    )


def test_agent_with_generic_process_name_is_identified_by_container_name(node: Node) -> None:
    """Calico 3.33 has one program for all its parts: felix and kube-controllers are `calico`."""
    controllers = "6f1a2b3c-0000-4111-8222-0123456789ac"
    for pid, uid, letter, container in (
        (50, CILIUM, "a", "calico-node"),
        (51, controllers, "b", "calico-kube-controllers"),
    ):
        node.process(pid, "calico", slice_of(uid, identity(letter)), age=400.0 + pid)
        said = {"io.kubernetes.cri.container-name": container}
        node.bundle(CONTAINERD, identity(letter), said | {"io.kubernetes.cri.image-name": IMAGE})
        node.log(f"kube-system_{container}-x_{uid}", container, 0)
    node.process(52, "runsv", slice_of(CILIUM, identity("a")), age=12.0)
    assert only(node) == CniAgent(
        name="calico-node", age=450.0, restarts=0, image=IMAGE, pod=CILIUM
    )


def test_no_agents_are_found_on_empty_node(node: Node) -> None:
    assert agents(node) == ()


def test_k3s_server_process_is_reported_as_agent(node: Node) -> None:
    node.process(800, "k3s-server", "0::/system.slice/k3s.service\n")
    assert [agent.name for agent in agents(node)] == ["k3s-server"]


def test_an_agent_in_a_pod_of_k3s_is_found(node: Node) -> None:
    uid = "0b" * 16
    node.process(90, "kube-proxy", f"0::/kubepods/besteffort/pod{uid}/{identity('b')}\n")
    node.bundle(K3S, identity("b"), {"io.kubernetes.cri.image-name": "rancher/proxy:v1"})
    node.log(f"kube-system_kube-proxy-node1_{uid}", "kube-proxy", 3)
    assert only(node) == CniAgent(
        name="kube-proxy", age=500.0, restarts=0, image="rancher/proxy:v1", pod=uid
    )


def test_agent_image_under_crio_is_reported_by_digest(node: Node) -> None:
    node.process(5, "ovnkube", slice_of(CILIUM, identity("c"), "crio"))
    node.bundle(
        CRIO,
        identity("c"),
        {
            "io.kubernetes.container.name": "ovnkube-controller",
            "io.kubernetes.cri-o.ImageName": "quay.io/ovn:4.15",
            "io.kubernetes.cri-o.ImageRef": "quay.io/ovn@sha256:1",
        },
    )
    pod = f"openshift-ovn-kubernetes_ovnkube-node-1_{CILIUM}"
    node.log(pod, "ovnkube-controller", 7, REFUSED)
    node.log(pod, "ovnkube-controller", 8)
    agent = only(node)
    assert (agent.image, agent.restarts) == ("quay.io/ovn@sha256:1", 1)
    assert agent.refusals == ("BPF program is too large",)


def test_crash_loop_is_detected_from_logs_while_no_process_runs(node: Node) -> None:
    node.log(POD, "cilium-agent", 4, at=BEGAN - 90)  # of the boot before
    for number in range(4):
        node.log(POD, "cilium-agent", 5 + number, REFUSED)
    agent = only(node)
    assert (agent.name, agent.age, agent.restarts) == ("cilium-agent", 0.0, 3)
    assert agent.pod == CILIUM
    assert agent.refusals == ("BPF program is too large",)


def test_restarts_are_counted_from_kubelet_files_when_logs_were_removed(node: Node) -> None:
    """It keeps two logs, and a file for each start."""
    for number, at in enumerate((-500, -400, -300, -200, -100, 60, 160, 260, 360)):
        node.start(CILIUM, "cilium-agent", number, at=BEGAN + at)
    node.log(POD, "cilium-agent", 7)
    node.log(POD, "cilium-agent", 8)
    assert only(node).restarts == 3


def test_restarts_and_refusals_of_previous_boot_are_not_counted(node: Node) -> None:
    cilium(node)
    for number in range(6):
        node.log(POD, "cilium-agent", number, REFUSED, at=BEGAN - 600 + 60 * number)
        node.start(CILIUM, "cilium-agent", number, at=BEGAN - 600 + 60 * number)
    node.log(POD, "cilium-agent", 6)
    node.start(CILIUM, "cilium-agent", 6, at=BEGAN + 40)
    agent = only(node)
    assert (agent.restarts, agent.refusals) == (0, ())


def test_logs_of_previous_boot_alone_yield_no_agent(node: Node) -> None:
    node.log(POD, "cilium-agent", 3, REFUSED, at=BEGAN - 10)
    assert agents(node) == ()


def test_restart_count_is_unknown_without_logs_or_kubelet_files(node: Node) -> None:
    cilium(node)
    agent = only(node)
    assert (agent.restarts, agent.pod) == (None, CILIUM)


def test_docker_logs_are_read_through_kubelet_symlinks(node: Node) -> None:
    node.process(70, "kube-proxy", slice_of(CILIUM, identity("d"), "docker"))
    target = f"/var/lib/docker/containers/{identity('d')}/{identity('d')}-json.log"
    line = {"log": "Extension MARK revision 0 not supported, missing kernel module?\n"}
    node.write(target, json.dumps({**line, "stream": "stderr", "time": "2024-05-01T09:59:00Z"}))
    node.write(
        f"/var/lib/docker/containers/{identity('d')}/config.v2.json",
        json.dumps(
            {
                "Image": "sha256:01",
                "Config": {
                    "Image": "k8s.gcr.io/kube-proxy@sha256:02",
                    "Labels": {"io.kubernetes.container.name": "kube-proxy"},
                },
            }
        ),
    )
    folder = node.root / f"var/log/pods/kube-system_kube-proxy-1_{CILIUM}/kube-proxy"
    folder.mkdir(parents=True)
    for number, at in ((0, BEGAN - 60), (1, BEGAN + 60), (2, BEGAN + 90)):
        (folder / f"{number}.log").symlink_to(target)
        os.utime(folder / f"{number}.log", (at, at), follow_symlinks=False)
    quote = "Extension MARK revision 0 not supported, missing kernel module?"
    assert only(node) == CniAgent(
        name="kube-proxy",
        age=500.0,
        restarts=1,
        image="k8s.gcr.io/kube-proxy@sha256:02",
        refusals=(quote,),
        streaks=find_repeated_kernel_refusals([(60.0, quote)]),
        pod=CILIUM,
    )


def test_younger_process_in_same_container_does_not_lower_age_of_agent(node: Node) -> None:
    cilium(node, age=450.0)
    node.process(9000, "cilium-agent", slice_of(CILIUM, identity("a")), age=1.0)
    node.log(POD, "cilium-agent", 0)
    assert only(node).age == 450.0


def test_restart_count_comes_from_systemd_if_agent_runs_as_a_service(node: Node) -> None:
    node.process(33, "ovs-vswitchd", "0::/system.slice/ovs-vswitchd.service\n")
    node.units = {"ovs-vswitchd.service": 4}
    assert only(node) == CniAgent(name="ovs-vswitchd", age=500.0, restarts=4, image="")


def test_restart_count_is_unknown_if_systemd_does_not_know_unit(node: Node) -> None:
    node.process(33, "kube-router", "0::/system.slice/odd.service\n")
    assert only(node).restarts is None


def test_old_and_new_pods_during_rolling_update_are_separate_agents(node: Node) -> None:
    """The pod of before may still have logs: until it has ended there are two agents."""
    cilium(node)
    other = CILIUM.replace("6f", "7f")
    node.process(4800, "cilium-agent", slice_of(other, identity("f")), age=20.0)
    node.log(POD, "cilium-agent", 0)
    node.log(f"kube-system_cilium-p2mq4_{other}", "cilium-agent", 0)
    assert [(agent.pod, agent.age) for agent in agents(node)] == [(CILIUM, 500.0), (other, 20.0)]


def test_pod_in_tenant_namespace_is_not_treated_as_agent(node: Node) -> None:
    """Otherwise a user who may make pods could have a healthy node condemned."""
    for number in range(5):
        node.log(f"shop_evil_{CILIUM}", "cilium-agent", number, REFUSED)
    node.process(66, "cilium-agent", slice_of(CILIUM, identity("e")))
    assert agents(node) == ()


def test_agents_are_unknown_without_proc_uptime(tmp_path: Path) -> None:
    node = Node(tmp_path)
    (tmp_path / "proc/uptime").unlink()
    assert read_agents(node.host).why.startswith("/proc/uptime: ")


def test_read_cni_returns_configuration_and_agents(node: Node) -> None:
    cilium(node)
    cni = read_cni_inventory(node.host)
    assert cni.configuration is None
    assert [agent.name for agent in cni.agents] == ["cilium-agent"]


# --- what others may put there ------------------------------------------------------------------


SECRET = "/var/lib/secret/containers/{0}/{0}-json.log".format(identity("a"))
AROUND = SECRET.replace("/lib/", "/lib/docker/containers/../../")


def pipe(place: Path, _root: Path) -> None:
    os.mkfifo(place)


def link(place: Path, root: Path) -> None:
    place.symlink_to(root / "etc/shadow")


def link_around(place: Path, _root: Path) -> None:
    place.symlink_to(AROUND)


def link_to_a_link(place: Path, root: Path) -> None:
    target = f"/var/lib/docker/containers/{identity('b')}/{identity('b')}-json.log"
    (root / target.lstrip("/")).parent.mkdir()
    (root / target.lstrip("/")).symlink_to(root / "etc/shadow")
    place.symlink_to(target)


def loop(place: Path, _root: Path) -> None:
    place.symlink_to(place.name)


def folder(place: Path, _root: Path) -> None:
    place.mkdir()


@pytest.mark.parametrize("make", [pipe, link, link_around, link_to_a_link, loop, folder])
def test_log_is_not_read_if_it_is_a_fifo_directory_or_unsafe_symlink(
    node: Node, make: Callable[[Path, Path], None]
) -> None:
    for path in ("/etc/shadow", SECRET, "/var/lib/docker/containers/x"):
        node.write(path, REFUSED)
    place = node.root / f"var/log/pods/{POD}/cilium-agent/0.log"
    place.parent.mkdir(parents=True)
    make(place, node.root)
    os.utime(place, (BEGAN + 60, BEGAN + 60), follow_symlinks=False)
    assert only(node).refusals == ()


def test_only_tail_of_huge_log_is_read(node: Node) -> None:
    log = node.log(POD, "cilium-agent", 0, REFUSED)
    with log.open("ab") as file:
        file.truncate(1 << 40)
        file.seek(0, os.SEEK_END)
        file.write(b"\n2024-05-01T09:59:00Z stderr F failed to probe\x1b[2J " + b"x" * 70_000)
    os.utime(log, (BEGAN + 60, BEGAN + 60))
    (line,) = only(node).refusals
    assert line.startswith("failed to probe [2J xxx")
    assert len(line) == 300


def test_streak_of_refusals_spans_two_logs_and_ignores_lines_from_other_boots(
    node: Node,
) -> None:
    line = "2024-05-01T{}Z stderr F Verifier error\n".format
    node.log(POD, "cilium-agent", 0, line("09:59:00") + line("11:00:00") + "Verifier error\n")
    node.log(POD, "cilium-agent", 1, line("09:59:50"))
    assert [(one.ago, one.lasted) for one in only(node).streaks] == [(10, 50)]


def test_refusals_are_limited_to_three_lines_from_newest_two_logs(node: Node) -> None:
    for number in range(3):
        lines = [f"2024-05-01T09:59:0{n}Z stderr F Verifier error {number}.{n}" for n in range(2)]
        node.log(POD, "cilium-agent", number, "\n".join(lines))
    assert only(node).refusals == (
        "Verifier error 2.1",
        "Verifier error 2.0",
        "Verifier error 1.1",
    )


@pytest.mark.parametrize(
    "name",
    [
        b"kube-system_a",
        b"kube-system_a_" + b"\xff" * 36,
        b"kube-system__" + CILIUM.encode(),
        b"x" * 200,
        b"kube-system_\n_" + CILIUM.encode(),
    ],
)
def test_malformed_pod_log_folder_names_are_ignored(node: Node, name: bytes) -> None:
    folder = os.fsencode(node.root) + b"/var/log/pods/" + name + b"/cilium-agent"
    Path(os.fsdecode(folder)).mkdir(parents=True)
    assert agents(node) == ()


@pytest.mark.parametrize(
    "specification",
    [b"", b"[" * 100_000, b"null", b"[1]", b'{"annotations": 7, "Config": []}', b"\xff" * 99],
)
def test_invalid_container_spec_yields_empty_image_name(node: Node, specification: bytes) -> None:
    cilium(node)
    node.write(CONTAINERD.format(identity("a")), specification)
    node.log(POD, "cilium-agent", 0)
    assert only(node) == CniAgent(name="cilium-agent", age=500.0, restarts=0, image="", pod=CILIUM)


def test_path_traversal_in_container_name_is_ignored(node: Node) -> None:
    cilium(node)
    node.bundle(CONTAINERD, identity("a"), {"io.kubernetes.cri.container-name": "../../../evil"})
    node.log(POD, "cilium-agent", 0)
    assert only(node).restarts == 0


def test_fifo_in_place_of_container_spec_does_not_block(node: Node) -> None:
    cilium(node)
    place = node.root / CONTAINERD.format(identity("a")).lstrip("/")
    place.unlink()
    os.mkfifo(place)
    assert only(node).image == ""


@pytest.mark.parametrize(("age", "error"), [(0, "second"), (5, "first"), (500, "")])
def test_error_of_the_last_ended_run_is_read(node: Node, age: int, error: str) -> None:
    if age:
        cilium(node, age=age)
    for attempt, text in enumerate(("first", "second")):
        node.log(POD, "cilium-agent", attempt, f"2024-05-01T09:58:00.1Z stderr F {text}\n")
    assert only(node).error == error


# --- felix, which runit restarts inside its container -------------------------------------------


def felix_exit(
    pid: int, at: str, words: str = "felix/a.go 1: no maps", level: str = "PANIC"
) -> str:
    return f"2024-05-01T09:{at}Z stdout F 2024-05-01 09:{at} [{level}][{pid}] {words}\n"


def calico(node: Node, log: str) -> CniAgent:
    node.process(50, "runsvdir", slice_of(CILIUM, identity("a")))
    node.bundle(CONTAINERD, identity("a"), {"io.kubernetes.cri.container-name": "calico-node"})
    node.log(f"calico-system_calico-node-x_{CILIUM}", "calico-node", 0, log)
    return only(node)


@pytest.mark.parametrize(("last", "age"), [("59:55", 0), ("59:50", 10), ("55:00", 300)])
def test_each_felix_that_has_died_is_a_restart(node: Node, last: str, age: int) -> None:
    follows = felix_exit(62, last, "felix/daemon.go 2: Exiting", "FATAL")
    agent = calico(node, felix_exit(61, "54:00") + felix_exit(62, last) + follows)
    assert (agent.age, agent.restarts, agent.error) == (age, 2, "felix/a.go 1: no maps")
    assert agent.is_restarted_inside


def test_exits_of_felix_are_counted_across_its_long_starts(node: Node) -> None:
    start = "2024-05-01T09:59:00Z stdout F [INFO][1] felix/a.go 1: starting\n" * 5000
    assert calico(node, "".join(start + felix_exit(n, "59:58") for n in range(4))).restarts == 4


@pytest.mark.parametrize(
    "line",
    [
        felix_exit(61, "59:58", level="ERROR"),
        felix_exit(61, "59:58", "tunnel-ip-allocator/a.go 1: no pool", "FATAL"),
        felix_exit(61, "59:58", "felix/daemon.go 1: Failed to connect to Typha", "FATAL"),
        felix_exit(61, "40:00"),
    ],
)
def test_other_errors_in_the_container_of_felix_are_no_restart(node: Node, line: str) -> None:
    agent = calico(node, line)
    assert (agent.age, agent.restarts, agent.error) == (500, 0, "")


def go_panic(at: str, program: str, words: str = "runtime error: index out of range") -> str:
    frames = (f"github.com/projectcalico/calico/{program}/{name}()" for name in ("a.B", "c.D"))
    lines = (f"panic: {words}", "", "goroutine 1 [running]:", *frames)
    return "".join(f"2024-05-01T09:{at}Z stderr F {line}\n" for line in lines)


def test_plain_go_panics_of_felix_count_as_exits(node) -> None:
    logged = felix_exit(61, "59:10") + go_panic("59:10", "felix", "(*logrus.Entry) 0xc0004")
    others = go_panic("59:20", "confd") + felix_exit(62, "59:21", "felix/a.go 1: panic: x", "INFO")
    agent = calico(node, others + logged + go_panic("59:30", "felix") + go_panic("59:58", "felix"))
    assert (agent.restarts, agent.error) == (3, "panic: runtime error: index out of range")
