"""The one-shot in the boot sectors of a RAID member, on a folder that looks like such a host."""

import os
import subprocess
from contextlib import suppress

import pytest

from tests.unit.answers import known, why_not
from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.host_folder import (
    OLD,
    SIMPLE,
    failing_once,
    pinned,
    reached,
)
from tests.unit.loaders.raid_member_host import DISK, SERIALS, SUPERBLOCK, raid_node
from trialboot.core.errors import LoaderError
from trialboot.core.formats.small_fat_image import (
    SIZE,
    SmallFatContent,
    build_small_fat_image,
    parse_small_fat_image,
)
from trialboot.core.menus.grub import format_environment, parse_environment
from trialboot.core.menus.menu import (
    KNOWN_GOOD,
    RAID_MEMBER,
    OneShotCarrier,
    resolve_next_boot_entry,
)
from trialboot.core.status_enums import ProtectionLevel
from trialboot.host.boot.raid import ArrayMember, list_underlying_raid_members, write_boot_sectors
from trialboot.loaders.one_shots.raid_member import list_raid_member_carriers


def on_raid(root):
    node = raid_node(root)
    return node, pinned(node)


def held(root, name="sda1"):
    ours = parse_small_fat_image((root / "dev" / name).read_bytes()[:SIZE])
    assert ours is not None
    assert ours.serial == SERIALS[name]
    return known(parse_environment(ours.content))


def member(node, number=0):
    return list_raid_member_carriers(node.host)[number]


def test_candidate_is_booted_once_through_raid_member_boot_sectors(tmp_path):
    node, grub = on_raid(tmp_path)
    assert protection_of(grub).level is not ProtectionLevel.NONE
    assert protection_of(grub).carrier == "the boot sectors of /dev/sda1, a member of md0"
    for _ in range(2):
        grub.boot_once(SIMPLE)
    assert grub.state().carrier == OneShotCarrier(RAID_MEMBER, SERIALS["sda1"])
    assert held(tmp_path) == {"trialboot_once": SIMPLE}
    assert reached(node) == SIMPLE
    taken = SmallFatContent(SERIALS["sda1"], format_environment({"trialboot_once": ""}))
    (tmp_path / "dev/sda1").write_bytes(build_small_fat_image(taken) + SUPERBLOCK)
    assert reached(node) == KNOWN_GOOD


def test_raid_members_are_found_below_lvm(tmp_path):
    node = raid_node(tmp_path)
    node.write("/sys/devices/dm-0/dm/uuid", "LVM-x\n")
    (tmp_path / "sys/devices/dm-0/slaves").mkdir()
    (tmp_path / "sys/devices/dm-0/slaves/md0").symlink_to(tmp_path / "sys/devices/md0")
    (tmp_path / "sys/dev/block/253:0").symlink_to(tmp_path / "sys/devices/dm-0")
    assert [found.device for found in list_underlying_raid_members(node.host, "253:0")] == [
        "/dev/sda1",
        "/dev/sdb1",
    ]
    assert list_underlying_raid_members(node.host, "8:1") == ()


def test_other_member_becomes_carrier_after_disk_failure(tmp_path):
    node, grub = on_raid(tmp_path)
    grub.boot_once(OLD)
    grub.clear_one_shot()
    node.write("/sys/devices/md0/md/dev-sda1/state", "faulty\n")
    assert against(grub, SIMPLE) == ()
    grub.boot_once(SIMPLE)
    assert held(tmp_path, "sdb1") == {"trialboot_once": SIMPLE}
    assert grub.state().carrier == OneShotCarrier(RAID_MEMBER, SERIALS["sdb1"])
    assert reached(node) == SIMPLE


def test_one_shot_on_removed_member_is_unknown_until_next_boot(tmp_path):
    """GRUB may still read the disk, and boot the candidate."""
    node, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    (tmp_path / "sys/devices/md0/md/dev-sda1/block").unlink()
    assert "a disk that has left its RAID" in why_not(resolve_next_boot_entry(grub.state()))
    with pytest.raises(LoaderError, match="a disk that has left its RAID"):
        grub.clear_one_shot()
    (tmp_path / "run/trialboot/one-shot-set").unlink()  # another boot
    assert reached(node) == KNOWN_GOOD
    grub.clear_one_shot()
    grub.make_default(KNOWN_GOOD)


def test_clearing_one_shot_fails_if_its_raid_member_was_removed(tmp_path):
    node, grub = on_raid(tmp_path)
    grub.boot_once(OLD)
    node.write("/sys/devices/md0/md/dev-sda1/state", "faulty\n")
    grub.boot_once(SIMPLE)
    (tmp_path / "sys/devices/md0/md/dev-sdb1/block").unlink()
    for _ in range(2):
        with pytest.raises(LoaderError, match="a disk that has left its RAID"):
            grub.clear_one_shot()


def test_faulty_member_without_device_node_is_skipped(tmp_path):
    """It stays a member, `faulty`, until somebody removes it."""
    node, grub = on_raid(tmp_path)
    node.write("/sys/devices/md0/md/dev-sda1/state", "faulty\n")
    (tmp_path / "dev/sda1").unlink()
    assert reached(node) == KNOWN_GOOD
    grub.boot_once(SIMPLE)
    assert reached(node) == SIMPLE
    assert held(tmp_path, "sdb1") == {"trialboot_once": SIMPLE}
    grub.clear_one_shot()
    grub.make_default(KNOWN_GOOD)
    grub.remove()
    assert (tmp_path / "dev/sdb1").read_bytes() == DISK


def test_one_shot_is_cleared_on_member_without_udev_data(tmp_path):
    """GRUB finds the block without udev, and would boot the candidate."""
    node, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    (tmp_path / "run/udev/data/b8:1").unlink()
    grub.clear_one_shot()
    assert held(tmp_path) == {"trialboot_once": ""}
    assert reached(node) == KNOWN_GOOD


def test_one_shot_is_set_on_remaining_member_after_first_is_removed(tmp_path):
    node, grub = on_raid(tmp_path)
    (tmp_path / "sys/devices/md0/md/dev-sda1/block").unlink()
    grub.boot_once(SIMPLE)
    assert reached(node) == SIMPLE
    assert held(tmp_path, "sdb1") == {"trialboot_once": SIMPLE}


def occupied(node):
    (node.root / "dev/sda1").write_bytes(b"GRUB".ljust(SIZE, b"\0") + SUPERBLOCK)


@pytest.mark.parametrize(
    ("harm", "why"),
    [
        (lambda n: n.write("/sys/devices/md0/md/metadata_version", "1.0\n"), "metadata 1.0: only"),
        (lambda n: (n.root / "sys/devices/sda/sda1/partition").unlink(), "is a whole disk"),
        (lambda n: n.write("/sys/devices/md0/md/dev-sda1/state", "spare\n"), "is not in sync"),
        (lambda n: n.write("/sys/devices/sda/queue/logical_block_size", "4096\n"), "4096 bytes"),
        (lambda n: n.write("/run/udev/data/b8:1", "E:X=y\n"), "udev reports no UUID of /dev/sda1"),
        (lambda n: (n.root / "run/udev/data/b8:1").unlink(), "No such file"),
        (lambda n: (n.root / "dev/sda1").unlink(), "/dev/sda1: No such file"),
        (occupied, "in the boot sectors of /dev/sda1: «Old bytes in a RAID member» in platfor"),
    ],
)
def test_unusable_member_gives_reason_and_refuses_one_shot(tmp_path, harm, why):
    node = raid_node(tmp_path)
    harm(node)
    carrier = member(node)
    assert why in carrier.why_unusable()[0]
    with pytest.raises(LoaderError, match="no one-shot through"):
        carrier.set(OLD)


def test_member_becomes_usable_after_its_boot_sectors_are_zeroed(tmp_path):
    node = raid_node(tmp_path)
    occupied(node)
    assert member(node).why_unusable()
    # As platforms.md says. A file would be cut where a device is not.
    zeros = f"if=/dev/zero of={tmp_path}/dev/sda1 bs=4096 count=1 conv=fsync,notrunc"
    subprocess.run(["dd", *zeros.split()], check=True, capture_output=True)
    assert (tmp_path / "dev/sda1").read_bytes() == DISK
    assert member(node).why_unusable() == ()


def test_missing_device_node_raises_loader_error(tmp_path):
    node = raid_node(tmp_path)
    carrier = member(node)
    carrier.set(OLD)
    (tmp_path / "dev/sda1").unlink()
    for act in (carrier.clear_one_shot, carrier.remove):
        with pytest.raises(LoaderError, match=r"No such file"):
            act()


def test_raid_read_error_is_not_mistaken_for_cleared_one_shot(tmp_path):
    node, grub = on_raid(tmp_path)
    seen = set()
    for _ in range(8):
        grub.boot_once(SIMPLE)
        is_deleted = False
        with failing_once(tmp_path, seen, at="/md/level"), suppress(LoaderError):
            grub.clear_one_shot()
            is_deleted = True
        assert reached(node) == (KNOWN_GOOD if is_deleted else SIMPLE)


def test_silently_dropped_write_raises_loader_error(tmp_path, monkeypatch):
    node = raid_node(tmp_path)
    monkeypatch.setattr(os, "pwrite", lambda _descriptor, piece, _offset: len(piece))
    with pytest.raises(LoaderError, match="what was written is not there"):
        member(node).set(OLD)


def test_write_reaching_into_raid_metadata_is_rejected(tmp_path):
    node = raid_node(tmp_path)
    found: ArrayMember = list_underlying_raid_members(node.host, "9:0")[0]
    with pytest.raises(ValueError, match="4097 bytes for 4096"):
        write_boot_sectors(node.host, found, bytes(4097))
    assert (tmp_path / "dev/sda1").read_bytes() == DISK
