"""A candidate that the reboot starts by kexec: BIOS and an old RAID1, where nothing else forgets.

GRUB can write nowhere on this host, so each reset, whatever caused it, ends on the known-good.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.hosts import HOSTS
from tests.vm.node import CONFIG, CONFIGURATION, Node

pytestmark = pytest.mark.vm

HOST = HOSTS["mdraid-end"]
ALLOWED = f"{CONFIG}\n[boot]\nby_kexec = true\n"


@pytest.fixture
def node(fresh: Node, package: Path) -> Node:
    """The known-good runs, and the operator has allowed it."""
    node = fresh
    node.set_up(package)
    assert node.state()["next"]["protection"]["level"] == "none"
    node.write(CONFIGURATION, ALLOWED)
    node.exec("systemctl restart trialbootd.service")
    state = node.wait_state(
        "the host is protected",
        lambda s: s["next"] and s["next"]["protection"]["level"] == "panic-only",
    )
    node.say(f"allowed: {state['next']['protection']['notes']}")
    return node


def arm(node: Node) -> None:
    """Install the candidate; what is to be started is in a block that GRUB does not read."""
    stories.upgrade(node)
    (block,) = loaderfiles.pending(node)
    assert block == "/boot/grub/trialboot/trial.env"


def test_good_upgrade_by_kexec_is_blessed_and_panic_is_rolled_back(node: Node) -> None:
    """A power cycle tries nothing; a reboot does; after a panic GRUB boots the blessed one."""
    stories.repair_cni(node)
    arm(node)
    node.exec("sync")
    node.kill()
    node.boot()
    assert node.release() == node.good
    assert node.wait_judged()["phase"] == "armed"
    assert loaderfiles.pending(node)
    node.say("a power cycle: the known-good, and the candidate waits")
    node.reboot_into(node.newer)
    assert "trialboot.kexec=" in node.command_line()
    assert int(node.read("/proc/sys/kernel/bootloader_type")) >> 4 == 0xD
    assert not loaderfiles.pending(node)
    node.say("the reboot started the candidate by kexec")
    node.wait_phase("trial")
    node.wait_cluster("a cordon during the trial", node.ownership)
    stories.wait_blessed(node)
    loaderfiles.assert_default_is_whole(node, node.newer)
    node.wait_uncordoned()
    stories.survive_panicking_argument(node)


def test_candidate_without_network_is_rolled_back(node: Node) -> None:
    """S14: the incident, on a host that could not try anything."""
    arm(node)
    trial = stories.reboot_into_trial(node)
    stories.fall_back(node, trial)
    stories.recover(node)
    stories.assert_left_once(node)
    node.reboot_into(node.good)
    node.say("and a reboot boots the known-good again")
