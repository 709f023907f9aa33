"""The metrics socket serves the host, its cluster or everybody, and the operator's files stay."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.kubelet import KUBECONFIG
from tests.unit.features.doctor.machines import METRICS, Machine
from trialboot.core.errors import HostError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.rollout.board import BoardMembership
from trialboot.records.cluster_network_records import CLUSTER_NETWORKS
from trialboot.records.fleet_records import MEMBERSHIP
from trialboot.workers import protect
from trialboot.writers.doctor_setting_files import DROP_INS

CLUSTER = DROP_INS[DoctorSetting.CLUSTER_METRICS].path
UNIT = "/etc/systemd/system/trialboot-metrics.socket"


class Node(Machine):
    """An armed node whose systemd has the metrics socket."""

    state = "active"
    is_port_taken = False
    is_scraped = False
    starts = 0

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        (root / "run/systemd/system").mkdir(parents=True, exist_ok=True)
        self.write(KUBECONFIG, "")
        self.configure('mode = "armed"\n')

    def protect(self) -> set[str]:
        """Run the worker, and return our files for the socket."""
        protect.work(self.host)
        return set(filter(self.has, (METRICS, CLUSTER)))

    def _call(self, *words: Any, **options: Any) -> Any:
        if words[-1] == "trialboot-metrics.socket":
            return "/socket"
        if words[1] == "/socket":
            return {"ActiveState": self.state, "Listen": []}.get(words[-1], "")
        return super()._call(*words, **options)

    def _run(self, argv: Sequence[str], **options: object) -> str:
        if argv[-1] == "trialboot-metrics.socket":
            self.state = "inactive"
            if self.is_scraped and "trialboot-metrics.service" in argv:
                raise HostError("Job for trialboot-metrics.service canceled.")
            if argv[1] == "start":
                if self.is_port_taken and self.has(CLUSTER):
                    raise HostError("Address already in use")
                self.state, self.starts = "active", self.starts + 1
        return super()._run(argv, **options)


@pytest.fixture
def node(tmp_path: Path) -> Node:
    return Node(tmp_path)


def test_socket_is_restarted_only_for_a_new_public_address(node: Node) -> None:
    assert (node.protect(), node.starts) == ({CLUSTER}, 1)
    CLUSTER_NETWORKS.save(node.host, ("10.0.0.3/32",))
    assert (node.protect(), node.starts) == ({CLUSTER}, 1)
    CLUSTER_NETWORKS.save(node.host, ("10.0.0.3/32", "198.51.100.2/32"))
    assert (node.protect(), node.starts) == ({CLUSTER}, 2)
    assert node.host.read_text(CLUSTER).endswith("fc00::/7\nIPAddressAllow=198.51.100.2/32\n")


def test_host_without_a_cluster_opens_nothing(node: Node) -> None:
    node.configure('mode = "armed"\nnode.enabled = false\n')
    assert not node.protect()
    node.configure('mode = "armed"\n')
    node.host.path(KUBECONFIG).unlink()
    assert not node.protect()


def test_observing_node_gets_only_this_setting_and_only_with_a_board(node: Node) -> None:
    node.configure('mode = "observe"\n')
    assert not node.protect()
    MEMBERSHIP.save(node.host, BoardMembership(seen=True))
    assert node.protect() == {CLUSTER}
    assert [x.path for x in DROP_INS.values() if node.has(x.path)] == [CLUSTER]


@pytest.mark.parametrize(
    ("path", "line"),
    [
        (f"{UNIT}.d/allow.conf", "IPAddressAllow=10.0.0.0/24"),
        (f"{UNIT}.d/override.conf", " ListenStream = 192.0.2.7:9477"),
        (f"{UNIT}.d/10-loopback.conf", "ListenStream=127.0.0.1:9477"),
        (f"{UNIT.replace('system/', 'system.control/')}.d/50-a.conf", "IPAddressDeny=any"),
        (UNIT, "ListenStream=9100"),
    ],
)
def test_setting_gives_way_to_the_operator_and_returns(node: Node, path: str, line: str) -> None:
    node.protect()
    node.write(path, f"[Socket]\n{line}\n")
    assert (node.protect(), node.starts) == (set(), 2)
    assert node.cli("--set", "cluster-metrics") == 74
    assert path in node.err
    node.host.path(path).unlink()
    assert node.protect() == {CLUSTER}


def test_files_that_choose_no_clients_do_not_count(node: Node) -> None:
    node.write(UNIT, (Path(__file__).parents[4] / "systemd" / Path(UNIT).name).read_text())
    node.write(f"{UNIT}.d/override.conf", "[Socket]\n#ListenStream=1\nBacklog=8\n")
    assert node.protect() == {CLUSTER}


def test_each_of_the_two_settings_replaces_the_other(node: Node) -> None:
    node.protect()
    assert (node.cli("--set", "metrics"), node.has(CLUSTER)) == (0, False)
    assert node.protect() == {METRICS}
    assert (node.cli("--set", "cluster-metrics"), node.protect()) == (0, {CLUSTER})
    assert node.cli("--set", "cluster-metrics") == 0
    assert "nothing to do" in node.err


@pytest.mark.parametrize("name", ["metrics", "cluster-metrics"])
def test_unset_leaves_only_loopback_for_good(node: Node, name: str) -> None:
    node.protect()
    assert node.cli("--unset", name) == 0
    assert "doctor --set cluster-metrics" in " ".join(node.err.split())
    assert (node.protect(), node.starts) == (set(), 2)


def test_stopped_socket_stays_stopped(node: Node) -> None:
    node.state = "inactive"
    assert (node.protect(), node.state) == ({CLUSTER}, "inactive")


def test_socket_that_cannot_listen_returns_to_what_it_was(node: Node) -> None:
    node.is_port_taken = True
    assert (node.protect(), node.state) == (set(), "active")
    node.cli("--set", "metrics")
    assert node.cli("--set", "cluster-metrics") == 74
    assert (node.protect(), node.state) == ({METRICS}, "active")


def test_scrape_during_a_restart_does_not_leave_the_socket_closed(node: Node) -> None:
    node.is_scraped = True
    assert (node.protect(), node.state) == ({CLUSTER}, "active")
