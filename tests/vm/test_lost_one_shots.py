"""A firmware that loses variables: what would boot once is gone at the next start.

Clouds forget what a guest has written, and some server makers' firmware writes over it. The
machine reboots in order, and finds the variables of its last shutdown.
"""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.hosts import HOSTS
from tests.vm.image import Image
from tests.vm.node import Node, Say, steady_disk

pytestmark = [pytest.mark.vm, pytest.mark.long]


HOST = HOSTS["systemd-boot"]


def arm_a_good_one(node: Node) -> bytes:
    """Boot the known-good and arm a good 7.x. Gives the variables from before that."""
    before = node.variables.read_bytes()
    stories.boot_known_good(node)
    if node.exists("/boot/grub"):  # it uses BootNext only after the block on its ESP has failed
        node.write("/boot/trialboot/carriers.lost", "own-block:/boot/efi\n")
    stories.repair_cni(node)
    stories.upgrade(node)
    return before


def reboot_and_forget(node: Node, before: bytes) -> None:
    """Reboot in order; the firmware has lost what was written since."""
    assert loaderfiles.pending(node)
    node.qmp("set-action", reboot="shutdown")
    node.begin_reboot()
    node.wait_off()
    node.variables.write_bytes(before)
    node.boot()
    node.assert_runs(node.good)
    node.say(f"rebooted, the one-shot was lost: {node.good} is up")


def assert_tried_at_next_reboot(node: Node) -> None:
    """Check that nothing is held against a candidate that was not started."""
    assert node.wait_judged("armed")["condemned"] == []
    assert loaderfiles.pending(node)
    node.say("nothing is condemned, and the candidate is armed again")
    node.reboot_into(node.newer)
    node.wait_phase("trial")


def test_lost_one_shot_of_systemd_boot_is_set_again(
    image: Image, package: Path, tmp_path: Path, say: Say
) -> None:
    disk = stories.armed_disk(image, package, say, HOST)
    with Node(image, tmp_path / "node", say, disk, HOST.hardware()) as node:
        shutil.copy(steady_disk(image, package, say, HOST) / node.variables.name, node.variables)
        node.boot()
        node.assert_runs(node.good)
        assert_tried_at_next_reboot(node)


@pytest.mark.parametrize("host", [HOSTS["lvm"]], ids=lambda host: host.name)
def test_lost_bootnext_is_set_again(node: Node) -> None:
    reboot_and_forget(node, arm_a_good_one(node))
    assert_tried_at_next_reboot(node)


def test_host_stops_arming_and_reports_why_after_two_lost_one_shots(node: Node) -> None:
    """S19: the host stays on the known-good, and says why it tries nothing."""
    before = arm_a_good_one(node)
    reboot_and_forget(node, before)
    assert node.wait_judged("armed")["condemned"] == []
    reboot_and_forget(node, before)
    assert node.wait_judged()["condemned"] == []
    assert "this host loses one-shots" in node.show("next")
    assert not loaderfiles.pending(node)
    loaderfiles.assert_default_is_whole(node, node.good)
    assert node.starts_of(node.newer) == 0
