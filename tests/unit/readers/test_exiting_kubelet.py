"""The error of a kubelet that systemd or RKE2 keeps restarting."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from tests.unit.core.checks.nodes import agent, cni
from tests.unit.readers.cni.nodes import BEGAN, Node
from trialboot.core.sample.network_facts import CniAgent
from trialboot.readers.systemd_units import add_kubelet_restart_error, parse_last_error

FAILED = 'E0101 12:00:00.1   7 run.go:72] "command failed" err="swap is on"'
NOISE = 'E0101 12:00:09.1   8 reflector.go:1] "Failed to watch"'


@pytest.mark.parametrize(
    ("log", "error"),
    [
        (f"{FAILED}\n{NOISE}", '"command failed" err="swap is on"'),
        ("Error: old\nF0101 12:00:00.1   7 a.go:1] no MARK\ngoroutine 1", "no MARK"),
        ("panic: nil map\n\ngoroutine 1", "panic: nil map"),
        (f"{NOISE}\nstarting", '"Failed to watch"'),
        ("starting\nIllegal instruction\n\n", "Illegal instruction"),
        (
            (
                'level=error msg="Shutdown request received: flannel exited: not supported"\n'
                'level=error msg="Sending HTTP/1.1 503 response"'
            ),
            '"flannel exited: not supported"',
        ),
        ("", ""),
    ],
)
def test_newest_of_the_worst_lines_is_quoted(log: str, error: str) -> None:
    assert parse_last_error(log) == error


@pytest.mark.parametrize(
    ("expected", "restarts", "found"), [("kubelet", 3, 1), ("kubelet", 2, 0), ("flanneld", 3, 0)]
)
def test_only_a_promised_kubelet_is_looked_for(
    tmp_path: Path, expected: str, restarts: int, found: int
) -> None:
    host = folder_host(tmp_path, call=lambda *_: restarts)
    down = agent("kubelet", age=0.0, restarts=3, unit="kubelet.service")
    assert add_kubelet_restart_error(host, cni("a"), [expected]) == cni("a", *[down] * found)


def under_rke2(node: Node, exits: int, *running: CniAgent) -> tuple[CniAgent, ...]:
    """Read the kubelet of a node whose rke2-agent stays up, and has logged so many exits."""

    def call(_name: str, path: str, _interface: str, member: str, *words: Any) -> Any:
        if member == "LoadUnit":
            return words[0]
        state = "activating" if path == "rke2-agent.service" else "inactive"
        return state if words[-1] == "ActiveState" else 0

    def run(command: list[str]) -> str:
        assert "_SYSTEMD_UNIT=rke2-agent.service" in command
        return 'level=error msg="Kubelet exited: exit status 1"\nlevel=info msg="a"\n' * exits

    host = replace(node.host, call=call, run=run)
    agents = add_kubelet_restart_error(host, cni("a", *running), ["kubelet"]).agents
    assert isinstance(agents, tuple)
    return agents


@pytest.mark.parametrize("running", [(), (agent("kubelet", age=1.0),)])
@pytest.mark.parametrize(
    ("written", "error"),
    [
        (BEGAN + 60, '"command failed" err="swap is on"'),
        (BEGAN - 60, '"Kubelet exited: exit status 1"'),
    ],
)
def test_kubelet_that_rke2_keeps_restarting_is_quoted_from_its_log_of_this_boot(
    tmp_path: Path, running: tuple[CniAgent, ...], written: float, error: str
) -> None:
    node = Node(tmp_path)
    node.write("/var/lib/rancher/rke2/agent/logs/kubelet.log", f"{FAILED}\n{NOISE}\n", written)
    (found,) = under_rke2(node, 3, *running)
    assert (found.unit, found.restarts, found.error) == ("rke2-agent.service", 3, error)
    assert found.is_restarted_inside


def test_log_of_rke2s_kubelet_is_read_in_a_moved_folder(tmp_path: Path) -> None:
    usual, moved = Node(tmp_path / "usual"), Node(tmp_path / "moved")
    usual.write("/var/lib/rancher/rke2/agent/logs/kubelet.log", f"{FAILED}\n")
    moved.write("/mnt/agent/logs/kubelet.log", f"{FAILED}\n")
    moved.write("/etc/rancher/rke2/config.yaml", "data-dir: /mnt")
    assert under_rke2(moved, 3) == under_rke2(usual, 3) != under_rke2(Node(tmp_path / "none"), 3)


@pytest.mark.parametrize(("exits", "age"), [(2, 1.0), (9, 120.0)])
def test_kubelet_of_rke2_may_exit_twice_or_recover(tmp_path: Path, exits: int, age: float) -> None:
    kubelet = agent("kubelet", age=age)
    assert under_rke2(Node(tmp_path), exits, kubelet) == (kubelet,)
