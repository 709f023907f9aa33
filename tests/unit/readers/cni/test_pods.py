"""How often a container was restarted in this boot."""

import os
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host
from tests.unit.readers.cni.nodes import BEGAN, CILIUM, NOW, Node
from trialboot.core.basic_host_facts import Unknown
from trialboot.readers.cni import pods

BOOT = pods.BootTimeSpan(began=BEGAN, now=NOW.timestamp())


def log(attempt: int, *, this_boot: bool = True) -> pods.ContainerLog:
    return pods.ContainerLog(attempt=attempt, this_boot=this_boot, path="")


def before(attempt: int) -> pods.ContainerLog:
    return log(attempt, this_boot=False)


@pytest.mark.parametrize(
    ("case", "logs", "starts", "restarts"),
    [
        ("nothing at all", [], None, None),
        ("nothing of this boot", [before(4)], None, None),
        ("no start in this boot", [before(4)], 0, None),
        ("starts alone", [], 4, 3),
        ("one start alone", [], 1, 0),
        ("one run", [log(0)], 1, 0),
        ("one run after a reboot", [before(4), log(5)], 1, 0),
        ("logs alone tell the least", [log(7), log(8)], None, 1),
        ("the last of the boot before is there", [before(4), log(5), log(8)], 9, 3),
        ("the pod is of this boot", [log(0), log(1), log(2)], 9, 2),
        ("logs are gone, starts are there", [log(7), log(8)], 5, 4),
        ("logs are gone, old ones were left behind", [before(2), log(7), log(8)], 5, 4),
        ("fewer starts than logs", [log(7), log(9)], 1, 2),
        ("more starts than runs ever", [log(1), log(2)], 40, 2),
    ],
)
def test_restart_count_is_derived_from_log_files_and_container_starts(
    case: str, logs: list[pods.ContainerLog], starts: int | None, restarts: int | None
) -> None:
    assert pods.count_restarts(logs, starts) == restarts, case


def test_log_mtime_decides_whether_log_belongs_to_current_boot(tmp_path: Path) -> None:
    node = Node(tmp_path)
    pod = f"kube-system_cilium-1_{CILIUM}"
    node.log(pod, "agent", 10, at=BEGAN + 5)
    node.log(pod, "agent", 9, at=BEGAN - 5)
    node.log(pod, "agent", 11, at=NOW.timestamp() + 300)
    for name in ("x.log", "9.log.20240501-095500.gz", "10.log.20240501-095600"):
        node.write(f"/var/log/pods/{pod}/agent/{name}", "", BEGAN + 60)
    found = pods.list_container_logs(pods.read_pods_with_logs(node.host)[CILIUM], "agent", BOOT)
    assert [(log.attempt, log.this_boot) for log in found] == [
        (9, False),
        (10, True),
        (11, False),
    ]


def test_pods_are_keyed_by_uid_suffix_of_log_folder(tmp_path: Path) -> None:
    node = Node(tmp_path)
    static = "0123456789abcdef" * 2
    node.log(f"kube-system_kube-proxy-node.example_{static}", "kube-proxy", 0)
    (tmp_path / "var/log/pods/kube-system_file_abc").write_bytes(b"")
    assert pods.read_pods_with_logs(node.host) == {
        static: pods.PodWithLogs(
            namespace="kube-system",
            uid=static,
            folder=f"{tmp_path}/var/log/pods/kube-system_kube-proxy-node.example_{static}",
            kubelet_folders=pods.list_pod_folders(node.host),
        )
    }


def test_missing_pod_log_folder_yields_no_pods(tmp_path: Path) -> None:
    assert pods.read_pods_with_logs(Node(tmp_path).host) == {}


@pytest.mark.parametrize(
    "root",
    [
        "/var/lib/kubelet",
        "/var/lib/k0s/kubelet",
        "/var/snap/microk8s/common/var/lib/kubelet",
        "/mnt",
    ],
)
def test_container_start_count_is_read_from_any_known_kubelet_directory(
    tmp_path: Path, root: str
) -> None:
    node = Node(tmp_path)
    for number, at in enumerate((BEGAN - 50, BEGAN + 50, BEGAN + 90)):
        node.start(CILIUM, "agent", number, at, root)
    node.write("/etc/rancher/k3s/config.yaml", "kubelet-arg: [root-dir=/mnt]")
    node.log(f"kube-system_cilium_{CILIUM}", "agent", 0)
    pod = pods.read_pods_with_logs(node.host)[CILIUM]
    assert pods.count_pods_on_pod_network(node.host) == 1
    assert pods.count_container_starts(node.host, pod, "agent", BOOT) == 2
    assert pods.count_container_starts(node.host, pod, "other", BOOT) is None


def test_start_count_is_unknown_for_folder_with_too_many_files(tmp_path: Path) -> None:
    folder = tmp_path / f"var/lib/kubelet/pods/{CILIUM}/containers/agent"
    folder.mkdir(parents=True)
    for number in range(10_000):
        os.mknod(folder / str(number))
    roots = ("/var/lib/kubelet/pods",)
    pod = pods.PodWithLogs(namespace="kube-system", uid=CILIUM, folder="", kubelet_folders=roots)
    assert pods.count_container_starts(Node(tmp_path).host, pod, "agent", BOOT) is None


def test_time_span_of_current_boot_is_from_kernel_start_until_now(tmp_path: Path) -> None:
    assert pods.read_time_range_since_boot(Node(tmp_path).host) == BOOT
    assert [BOOT.includes(BEGAN + at) for at in (-1, 0, 600, 629, 700)] == [
        False,
        True,
        True,
        True,
        False,
    ]


# --- pods that are bound here -------------------------------------------------------------------

IN_HOST = "# Kubernetes-managed hosts file (host network).\n127.0.0.1 localhost\n"
IN_POD_NETWORK = "# Kubernetes-managed hosts file.\n127.0.0.1 localhost\n"
ELSEWHERE = Unknown("the kubelet's folders of pods were not found")
OTHER = CILIUM.replace(CILIUM[:8], "00000000")


@pytest.mark.parametrize(
    ("hosts", "logs", "bound"),
    [
        ({CILIUM: IN_HOST}, [CILIUM], 0),
        ({CILIUM: IN_HOST, OTHER: IN_POD_NETWORK}, [CILIUM], 1),
        ({CILIUM: IN_HOST, OTHER: None}, [CILIUM], 1),  # it has not started yet
        ({}, [], 0),
        ({}, [CILIUM], ELSEWHERE),
        (None, [], ELSEWHERE),
    ],
)
@pytest.mark.parametrize("root", ["var/lib/kubelet", "var/lib/k0s/kubelet"])
def test_only_pods_without_host_networking_are_counted(
    tmp_path: Path,
    root: str,
    hosts: dict[str, str | None] | None,
    logs: list[str],
    bound: int | Unknown,
) -> None:
    for uid in logs:
        (tmp_path / f"var/log/pods/kube-system_x_{uid}").mkdir(parents=True)
    if hosts is not None:
        (tmp_path / root / "pods").mkdir(parents=True)
    for uid, text in (hosts or {}).items():
        folder = tmp_path / root / "pods" / uid
        folder.mkdir()
        if text is not None:
            (folder / "etc-hosts").write_text(text)
    assert pods.count_pods_on_pod_network(folder_host(tmp_path)) == bound
