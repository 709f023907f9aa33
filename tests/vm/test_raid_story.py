"""The incident where everything is on RAID1, as on rented machines: with a BIOS and with UEFI.

The one-shot lies in the boot sectors of a member. When that disk is lost, the other one has it.
"""

from __future__ import annotations

from uuid import UUID

import pytest

from tests.vm import loaderfiles, stories
from tests.vm.hosts import HOSTS, Host
from tests.vm.node import Node

pytestmark = pytest.mark.vm


def lose(node: Node, member: str) -> None:
    """Take a member out of its array for good; its boot sectors keep what they hold."""
    node.exec(f"mdadm /dev/md0 --fail {member} --remove {member}")
    node.exec(f"mdadm --zero-superblock {member}")
    node.say(f"{member} has left the array")


def mismatches(node: Node) -> int:
    """Compare the members of the array with one another."""
    node.exec("echo check > /sys/block/md0/md/sync_action")
    node.exec("while ! grep -q idle /sys/block/md0/md/sync_action; do sleep 1; done")
    return int(node.read("/sys/block/md0/md/mismatch_cnt"))


def holds_nothing(node: Node, device: str) -> bool:
    """Tell whether the 4 KiB before the metadata are zeros."""
    return node.exec(f"head -c 4096 {device} | tr -d '\\0' | wc -c").stdout.strip() == "0"


@pytest.mark.parametrize("host", [HOSTS["mdraid"], HOSTS["mdraid-uefi"]], ids=lambda h: h.name)
def test_raid1_rollback_works_and_one_shot_moves_to_surviving_disk(node: Node, host: Host) -> None:
    stories.boot_known_good(node)
    assert node.state()["next"]["protection"]["level"] == host.level
    order = loaderfiles.boot_order(node)
    stories.upgrade(node)
    (member,) = loaderfiles.pending(node)
    node.say(f"the one-shot lies in the boot sectors of {member}")
    assert mismatches(node) == 0
    trial = stories.reboot_into_trial(node)
    assert loaderfiles.pending(node) == {}, "GRUB has cleared it"
    stories.fall_back(node, trial)
    stories.recover(node)
    loaderfiles.assert_default_is_whole(node, node.good)
    assert loaderfiles.boot_order(node) == order, "the firmware's boot order is as before"
    lose(node, member)
    node.trialboot("retry")
    node.wait_armed()
    (other,) = loaderfiles.pending(node)
    assert other != member
    node.say(f"tried again, with the one-shot on {other}")
    stories.disarm(node)
    assert holds_nothing(node, other)
    node.say("disarmed: the boot sectors are empty again")


def started_from(node: Node) -> str:
    """The partition that BootNext's entry starts GRUB from: the entry has its GUID (10.3.5.1)."""
    entry = loaderfiles.next_entry(node)
    lines = node.exec("lsblk -n -r -o PATH,PARTUUID | sort -u").stdout.splitlines()
    known = [words.split() for words in lines if len(words.split()) == 2]
    (found,) = [path for path, guid in known if UUID(guid).bytes_le in entry]
    return found


def given_back(node: Node) -> str:
    """The ESP's files and the firmware's entries, by their hashes."""
    files = "find /boot/efi /sys/firmware/efi/efivars/Boot* -type f"
    return node.exec(f"{files} | sort | xargs -d '\\n' sha256sum").stdout


@pytest.mark.long
@pytest.mark.parametrize("host", [HOSTS["mdraid-uefi-end"]], ids=lambda host: host.name)
def test_bootnext_moves_to_surviving_disk_when_raid_member_fails(node: Node) -> None:
    stories.boot_known_good(node)
    before = given_back(node)
    stories.upgrade(node)
    pending = loaderfiles.pending(node)
    first = started_from(node)
    node.say(f"BootNext starts GRUB from {first}")
    node.exec(f"mdadm /dev/md1 --fail {first} --remove {first}")
    node.exec("systemctl restart trialbootd.service")
    node.wait_state(
        "the one-shot is set again",
        lambda s: s["phase"] == "armed" and started_from(node) != first,
    )
    node.say(f"{first} has left the array: BootNext starts GRUB from {started_from(node)}")
    assert loaderfiles.pending(node) == pending
    stories.disarm(node)
    assert given_back(node) == before
    node.say("disarmed: the ESP and the firmware's entries are as before")
