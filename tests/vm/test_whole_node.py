"""One whole node: real GRUB, Debian's kernels, kubelet, containerd and kube-proxy in one guest.

It is a node of the real cluster, shuts down gracefully, and has trialboot's default settings.
A pod on it tells what works: a Service, the DNS, a pod of the other node, and the way out.
"""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import pytest

from tests.system import roots
from tests.vm import stories
from tests.vm.errors import AgentGone
from tests.vm.node import Say
from tests.vm.whole_node.cluster import whole_node
from tests.vm.whole_node.node import WholeNode

pytestmark = [pytest.mark.vm, pytest.mark.long]

ARGUMENT = "initcall_blacklist=statistic_mt_init"
"""Turns off the match with which kube-proxy picks an endpoint. Its module is still installed."""
NO_SERVICES = {"service", "dns"}
"""What the pod then finds broken. It still reaches the other node's pod by its address."""


@pytest.fixture
def node(package: Path, tmp_path: Path, say: Say) -> Iterator[WholeNode]:
    """An armed node whose pods work, and whose running kernel is the known-good."""
    roots.require()
    roots.make_mounts_private()
    with whole_node(package, tmp_path, say) as made:
        _wait_in_service(made, made.good)
        yield made


def test_upgrade_is_kept_and_bad_argument_is_rolled_back(node: WholeNode) -> None:
    _keep_upgrade(node)
    _roll_back_argument(node)
    assert (node.starts_of(node.good), node.starts_of(node.newer)) == (1, 3)


def _keep_upgrade(node: WholeNode) -> None:
    stories.upgrade(node)
    _wait_for_permission(node)
    pods = node.pod_ids()
    _reboot_into_trial(node)
    _wait_in_service(node, node.newer)
    assert node.starts_of(node.newer) == 1
    assert node.condition("BootProven") == "True"
    assert not node.state()["condemned"]
    assert pods.isdisjoint(node.pod_ids()), "a graceful shutdown ends all pods"


def _roll_back_argument(node: WholeNode) -> None:
    known_good = node.trial()["known_good"]
    node.add_argument(ARGUMENT)
    _wait_for_permission(node)
    trial = _reboot_into_trial(node)
    assert ARGUMENT in node.command_line()

    answers = _ask_pod_during_trial(node, trial)

    node.wait_release(node.newer, trial)
    assert ARGUMENT not in node.command_line()
    node.say("the node has rebooted by itself, without the argument")
    _wait_until_uncordoned(node, "recovered")
    assert ARGUMENT in node.show("why")
    assert node.trial()["known_good"] == known_good
    assert NO_SERVICES in answers
    assert all(broken >= NO_SERVICES for broken in answers)
    assert node.condition("BootProven") == "True"


def _wait_for_permission(node: WholeNode) -> None:
    node.exec("trialboot may-reboot --wait 10m", timeout=660)
    node.say("it may reboot")


def _reboot_into_trial(node: WholeNode) -> str:
    """Reboot, check that the node was cordoned on its way down, and return the boot's id."""
    boot = stories.reboot_into_trial(node)
    assert node.is_cordoned()
    return boot


def _ask_pod_during_trial(node: WholeNode, trial: str) -> list[set[str]]:
    """Return what the pod found broken each time, until the node leaves this boot.

    Only answers count that it gave while kube-proxy ran: before that no boot has Services.
    """
    answers = []

    def has_left() -> bool:
        with suppress(AgentGone):
            if node.exec("pgrep -x kube-proxy", check=False).code == 0:
                broken = node.broken_for_pods()
                if node.boot_id() == trial and "pod" not in broken:
                    node.say(f"broken for the pod: {sorted(broken)}")
                    answers.append(broken)
        return node.boot_id() != trial

    node.wait("the trial has ended", has_left, 1500)
    return answers


def _wait_in_service(node: WholeNode, release: str) -> None:
    stories.wait_accepted(node, release)
    _wait_until_uncordoned(node, "steady")


def _wait_until_uncordoned(node: WholeNode, phase: str) -> None:
    node.wait_phase(phase)
    node.wait("the node is uncordoned", lambda: not node.is_cordoned())
    node.wait("everything works for the pod", lambda: not node.broken_for_pods())
    assert node.condition("Ready") == "True"
