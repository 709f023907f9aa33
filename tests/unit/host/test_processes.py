"""Running processes by name, in folders that look like /proc."""

from pathlib import Path

import psutil
import pytest

from tests.unit.readers.cni.nodes import Node
from trialboot.core.errors import HostError
from trialboot.host.processes import (
    RunningProcess,
    find_live_processes_by_name,
    find_pids_by_name,
    list_pids,
)

GROUP = "0::/\n"


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def test_processes_are_matched_by_truncated_comm_name(node: Node) -> None:
    node.process(7, "kube-controller", GROUP, age=1.5)
    node.process(8, "bird", GROUP, age=20.0)
    node.process(9, "bird", GROUP, age=30.0)
    node.process(10, "birdie", GROUP)
    assert find_live_processes_by_name(node.host, ("kube-controller-manager", "bird")) == (
        RunningProcess(pid=7, name="kube-controller", age=1.5),
        RunningProcess(pid=8, name="bird", age=20.0),
        RunningProcess(pid=9, name="bird", age=30.0),
    )


def test_zombie_is_not_listed_as_running(node: Node) -> None:
    node.process(7, "bird", GROUP, state="Z")
    assert find_live_processes_by_name(node.host, ("bird",)) == ()


def test_process_that_exits_during_scan_is_skipped(node: Node) -> None:
    node.process(7, "bird", GROUP)
    node.process(8, "bird", GROUP)
    (node.root / "proc/7/stat").unlink()
    (node.root / "proc/8/comm").unlink()
    assert find_live_processes_by_name(node.host, ("bird",)) == ()


def test_non_utf8_process_name_is_tolerated(node: Node) -> None:
    node.process(7, "bird", GROUP)
    node.write("/proc/7/comm", b"\xff\xfe\x1b[2J\n")
    assert find_live_processes_by_name(node.host, ("bird",)) == ()


def test_start_time_in_future_gives_age_zero(node: Node) -> None:
    node.process(7, "bird", GROUP, age=-5.0)
    assert find_live_processes_by_name(node.host, ("bird",)) == (
        RunningProcess(pid=7, name="bird", age=0.0),
    )


def test_empty_name_list_returns_no_processes(tmp_path: Path) -> None:
    (tmp_path / "proc").write_bytes(b"")
    assert find_live_processes_by_name(Node(tmp_path / "other").host, ()) == ()


@pytest.mark.parametrize("uptime", ["", "soon"])
def test_unparsable_uptime_raises_error(node: Node, uptime: str) -> None:
    node.write("/proc/uptime", uptime)
    with pytest.raises(HostError, match="/proc/uptime"):
        find_live_processes_by_name(node.host, ("systemd",))


def test_proc_without_processes_raises_error(node: Node) -> None:
    (node.root / "proc/1").rename(node.root / "proc/self")
    with pytest.raises(HostError, match="/proc shows no processes"):
        find_live_processes_by_name(node.host, ("systemd",))


def test_pids_are_listed_in_ascending_order(node: Node) -> None:
    node.process(10, "bird", GROUP)
    node.process(9, "dpkg", GROUP)
    assert list_pids(node.host) == [1, 9, 10]
    assert find_pids_by_name(node.host, ("dpkg",)) == {9: "dpkg"}


def test_list_pids_is_empty_for_empty_proc_and_raises_for_missing_proc(node: Node) -> None:
    (node.root / "proc/1").rename(node.root / "proc/self")
    assert list_pids(node.host) == []
    (node.root / "proc").rename(node.root / "elsewhere")
    with pytest.raises(HostError, match="/proc: No such file or directory"):
        list_pids(node.host)


def test_psutil_procfs_path_is_restored_after_scan(node: Node) -> None:
    node.process(7, "bird", GROUP)
    find_live_processes_by_name(node.host, ("bird",))
    assert psutil.Process().is_running()
