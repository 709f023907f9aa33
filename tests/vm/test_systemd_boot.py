"""systemd-boot as Debian comes to it: each new kernel's entry copies the command line that runs.

The known-good runs when a kernel is installed, so the new entry has the known-good's own words.
"""

from __future__ import annotations

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.hosts import HOSTS
from tests.vm.node import Node

pytestmark = [pytest.mark.vm, pytest.mark.long]

HOST = HOSTS["systemd-boot"]


def try_next(node: Node) -> str:
    """Install 7.x as an administrator does, and reboot into its trial. Gives the boot id."""
    assert not node.exists("/etc/kernel/cmdline"), "nobody has written it"
    stories.upgrade(node)
    # The command line of the host's own entry.
    line = f"sed -n 's/^options *//p' /boot/efi/loader/entries/*-{node.newer}*.conf"
    node.say(f"the entry of {node.newer}: {node.exec(line).stdout.strip()}")
    boot = node.reboot_into(node.newer)
    state = node.wait_state("the daemon knows this boot", lambda s: s["boot"] == boot)
    node.say(f"{node.newer} is up, in phase {state['phase']}: {node.command_line()}")
    assert state["phase"] == "trial"
    return boot


def test_good_kernel_is_blessed(node: Node) -> None:
    """S16: from 6.12 to 7.x, which then boots from the known-good's entry, with its own words."""
    stories.boot_known_good(node)
    stories.repair_cni(node)
    try_next(node)
    stories.wait_blessed(node)
    loaderfiles.assert_default_is_whole(node, node.newer)
    blessed = node.state()["known_good"]["fingerprint"]
    node.reboot_into(node.newer)
    line, word = node.command_line(), "trialboot.boot="
    assert line.count(word) == line.count(f"{word}{blessed}") == 1, line
    assert "trialboot: firmware: " in node.exec("dmesg").stdout
    node.say("and the blessed one boots, from the known-good entry")


def test_rollback_is_automatic_if_kernel_breaks_cni(node: Node) -> None:
    """S17: 7.x refuses the CNI's programs; the node goes back, and does not try 7.x again."""
    stories.boot_known_good(node)
    trial = try_next(node)
    stories.fall_back(node, trial)
    stories.recover(node)
    assert [c["release"] for c in node.state()["condemned"]] == [node.newer]
    stories.assert_reasons(node)
    node.reboot_into(node.good)
    stories.assert_left_once(node)
    node.say("a reboot boots the known-good again")
