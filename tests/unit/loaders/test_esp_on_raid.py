"""The one-shot through BootNext where the ESP is on a RAID1, and GRUB clears nothing."""

import pytest

from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.boot_next_host import OURS, SECOND, block, mirrored
from tests.unit.loaders.efi_host import DEBIAN, arm, uefi_node
from tests.unit.loaders.host_folder import OLD, SIMPLE, reached
from trialboot.core.errors import LoaderError
from trialboot.core.menus.efi import (
    LoadOption,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
)
from trialboot.core.menus.menu import BOOT_NEXT, KNOWN_GOOD, OneShotCarrier
from trialboot.core.status_enums import ProtectionLevel
from trialboot.loaders.one_shots.carriers import choose_carrier
from trialboot.loaders.one_shots.raid_member import RaidMemberCarrier
from trialboot.loaders.one_shots.uefi_boot_next import BootNext

ON_SECOND = LoadOption(
    description=OURS.description, partition=SECOND, file="/EFI/trialboot/shimx64.efi"
)


def armed(root):
    node, firmware = mirrored(root)
    return node, firmware, arm(node)


def fail(node, name):
    node.write(f"/sys/devices/md1/md/dev-{name}/state", "faulty\n")


def test_candidate_is_booted_once_through_one_raid_member(tmp_path):
    node, firmware, grub = armed(tmp_path)
    assert grub.state().carrier == OneShotCarrier(BOOT_NEXT, "/boot/efi")
    assert firmware.next_entry() == OURS
    assert block(node) == {"trialboot_once": SIMPLE, "trialboot_source": "EFI/debian"}
    assert reached(node) == SIMPLE
    firmware.start()
    assert block(node) == {"trialboot_once": SIMPLE, "trialboot_source": "EFI/debian"}
    assert reached(node) == KNOWN_GOOD, "GRUB clears nothing: the firmware has"


def test_carrier_on_raid_esp_is_marked_read_only_for_grub(tmp_path):
    armed(tmp_path)
    script = (tmp_path / "boot/trialboot/known-good.sh").read_text()
    assert "CARRIER=boot-next:/boot/efi\nCARRIER_READ_ONLY=yes\n" in script


def test_carrier_on_plain_esp_is_not_marked_read_only(tmp_path):
    node, _ = uefi_node(tmp_path)
    assert BootNext(node.host, "/boot/efi").menu_script_variables() == {
        "CARRIER": "boot-next:/boot/efi"
    }


def test_bootnext_uses_raid_member_that_firmware_booted_from(tmp_path):
    node, firmware = mirrored(tmp_path)
    firmware.put("BootCurrent", encode_boot_number(2))
    BootNext(node.host, "/boot/efi").set(OLD)
    assert firmware.next_entry() == ON_SECOND


def test_bootnext_locates_grub_even_if_boot_order_lists_only_other_raid_member(tmp_path):
    """In the trial itself, BootCurrent is ours, and BootOrder has an entry for one disk only."""
    node, firmware = mirrored(tmp_path)
    firmware.put("Boot0000", encode_load_option(ON_SECOND))
    firmware.put("Boot0001", encode_load_option(DEBIAN))
    firmware.put("BootOrder", encode_boot_order([1]))
    BootNext(node.host, "/boot/efi").set(OLD)
    assert firmware.next_entry() == ON_SECOND
    assert block(node) == {"trialboot_once": OLD, "trialboot_source": "EFI/debian"}


def take_out(node, name):
    (node.root / f"sys/devices/md1/md/dev-{name}/block").unlink()


@pytest.mark.parametrize("leave", [fail, take_out])
def test_one_shot_on_failed_raid_member_is_ignored_and_can_be_set_on_another(tmp_path, leave):
    node, firmware, grub = armed(tmp_path)
    leave(node, "sda1")
    assert reached(node) == KNOWN_GOOD
    assert protection_of(grub).carrier.endswith("which the firmware reads from /dev/sdb1")
    assert against(grub, SIMPLE) == ()
    grub.boot_once(SIMPLE)
    assert firmware.next_entry() == ON_SECOND
    assert reached(node) == SIMPLE
    assert list(firmware.entries().values()).count(OURS) == 0


def test_no_candidate_is_tried_if_no_raid_member_is_in_sync(tmp_path):
    node, firmware, grub = armed(tmp_path)
    for name in ("sda1", "sdb1"):
        fail(node, name)
    assert reached(node) == KNOWN_GOOD
    found = protection_of(grub)
    assert found.level is ProtectionLevel.NONE
    assert "/boot/efi is on md1: no partition of it is in sync" in " ".join(found.reasons)
    grub.clear_one_shot()
    assert firmware.get("BootNext") is None


def whole_disks(node):
    for name in ("sda", "sdb"):
        (node.root / f"sys/devices/{name}/{name}1/partition").unlink()


def partition_of_an_array(node):
    node.write("/sys/devices/md1/md1p1/partition", "1\n")
    place = node.root / "sys/dev/block/9:1"
    place.unlink()
    place.symlink_to(node.root / "sys/devices/md1/md1p1")


def read_only(node):
    mounts = (node.root / "proc/self/mountinfo").read_text()
    node.write("/proc/self/mountinfo", mounts.replace("vfat md1 rw", "vfat md1 ro"))


def untold(node):
    for number in ("8:1", "8:17"):
        node.write(f"/run/udev/data/b{number}", "E:X=y\n")


@pytest.mark.parametrize(
    ("harm", "why"),
    [
        (lambda n: n.write("/sys/devices/md1/md/metadata_version", "1.2\n"), "has metadata 1.2"),
        (lambda n: n.write("/sys/devices/md1/md/level", "raid5\n"), "md1 is raid5"),
        (whole_disks, "no partition of it is in sync"),
        (partition_of_an_array, "nor a whole array"),
        (read_only, "/boot/efi is mounted read-only"),
        (untold, "udev does not report"),
    ],
)
def test_unusable_raid_esp_gives_reason_and_sets_no_bootnext(tmp_path, harm, why):
    node, firmware = mirrored(tmp_path)
    carrier = BootNext(node.host, "/boot/efi")
    assert carrier.why_unusable() == ()
    harm(node)
    assert why in carrier.why_unusable()[0]
    with pytest.raises(LoaderError, match="no one-shot through"):
        carrier.set(OLD)
    assert firmware.get("BootNext") is None


def rented(root, metadata):
    """All is on RAID1: the first partitions hold the ESP, the second ones the rest."""
    node, _ = mirrored(root)
    mounts = (root / "proc/self/mountinfo").read_text()
    mounts = mounts.replace("0:25 /@rootfs / rw - btrfs /dev/sda2", "9:0 / / rw - ext4 /dev/md0")
    node.write("/proc/self/mountinfo", mounts)
    node.partition("sda2", "8:2", "E:ID_FS_UUID_SUB=0b7a4f6e-1111-2222-3333-444455556666\n")
    node.array("md0", "9:0", metadata, ("sda2",))
    (root / "dev").mkdir()
    (root / "dev/sda2").write_bytes(bytes(8192))
    return node


def test_raid_member_is_carrier_when_boot_array_has_metadata_1_2(tmp_path):
    """GRUB clears a one-shot there, whatever the firmware does."""
    assert isinstance(choose_carrier(rented(tmp_path, "1.2").host), RaidMemberCarrier)


def test_bootnext_is_carrier_when_boot_array_has_metadata_1_0(tmp_path):
    assert isinstance(choose_carrier(rented(tmp_path, "1.0").host), BootNext)


def test_bootnext_is_carrier_on_disks_with_4k_sectors(tmp_path):
    node = rented(tmp_path, "1.2")
    node.write("/sys/devices/sda/queue/logical_block_size", "4096\n")
    assert isinstance(choose_carrier(node.host), BootNext)
