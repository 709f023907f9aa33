"""What BootNext reports and writes after the firmware or another program has interfered."""

import os
import shutil

import pytest

from tests.unit.loaders.boot_next_host import FOLDER, OURS, SECOND, grub_takes, mirrored
from tests.unit.loaders.disk import Disk, make_unreadable
from tests.unit.loaders.efi_host import MOUNTS, boot_next_node, uefi_node
from tests.unit.loaders.host_folder import OLD
from trialboot.core.errors import LoaderError
from trialboot.core.menus.efi import (
    LoadOption,
    encode_boot_number,
    encode_boot_order,
    encode_load_option,
)
from trialboot.core.menus.menu import NOT_STARTED
from trialboot.loaders.one_shots.uefi_boot_next import BootNext

ON_ANOTHER_DISK = LoadOption(description=OURS.description, partition=SECOND, file=OURS.file)


def armed(make, root):
    node, firmware = make(root)
    carrier = BootNext(node.host, "/boot/efi")
    carrier.set(OLD)
    return node, firmware, carrier


def our_name(firmware):
    (name,) = (name for name, option in firmware.entries().items() if option == OURS)
    return name


def test_carrier_description_lists_all_partitions_of_a_mirrored_esp(tmp_path):
    carrier = BootNext(mirrored(tmp_path)[0].host, "/boot/efi")
    assert carrier.description.endswith("reads from /dev/sda1 or /dev/sdb1")


def test_unreadable_variable_makes_boot_next_unusable(tmp_path):
    node, firmware = uefi_node(tmp_path)
    make_unreadable(firmware.file("BootOrder"))
    assert BootNext(node.host, "/boot/efi").why_unusable() == ("UEFI's BootNext: Is a directory",)


def test_unknown_mounts_make_boot_next_unusable(tmp_path):
    carrier = BootNext(uefi_node(tmp_path)[0].host, "/boot/efi")
    (tmp_path / "proc/self/mountinfo").unlink()
    assert carrier.why_unusable() == ("no ESP is mounted on /boot/efi",)


@pytest.mark.parametrize(
    ("value", "named"),
    [
        (encode_boot_number(1), "«Windows Boot Manager» .Boot0001."),
        (encode_boot_number(9), "starts Boot0009 next"),
        (b"odd", "something that is not understood"),
    ],
)
def test_foreign_boot_next_is_neither_replaced_nor_deleted(tmp_path, value, named):
    node, firmware = uefi_node(tmp_path)
    firmware.put("BootNext", value)
    carrier = BootNext(node.host, "/boot/efi")
    with pytest.raises(LoaderError, match=named):
        carrier.set(OLD)
    carrier.remove()
    assert firmware.get("BootNext") == value


def test_setting_one_shot_again_removes_trial_entry_from_boot_order(tmp_path):
    _, firmware, carrier = armed(uefi_node, tmp_path)
    firmware.put("BootOrder", encode_boot_order([int(our_name(firmware)[4:], 16), 0]))
    carrier.set(OLD)
    assert firmware.order() == (0,)


@pytest.mark.parametrize("order", [b"odd", None])
def test_damaged_or_missing_boot_order_is_left_alone(tmp_path, order):
    _, firmware, carrier = armed(uefi_node, tmp_path)
    firmware.file("BootOrder").unlink()
    if order:
        firmware.put("BootOrder", order)
    carrier.clear_one_shot()
    assert (firmware.get("BootNext"), firmware.get("BootOrder")) == (None, order)


def test_up_to_date_grub_copy_is_not_rewritten(tmp_path, monkeypatch):
    disk = Disk(monkeypatch)
    _, _, carrier = armed(uefi_node, tmp_path)
    disk.synced_files.clear()
    carrier.set(OLD)
    assert disk.synced_files == {(tmp_path / FOLDER / "trial.env").stat().st_ino}


def test_only_obsolete_efi_files_are_deleted_from_grub_copy(tmp_path):
    node, _, carrier = armed(uefi_node, tmp_path)
    program, other = (node.write(f"{FOLDER}/{name}", "") for name in ("old.efi", "notes"))
    carrier.set(OLD)
    assert (program.exists(), other.exists()) == (False, True)


def delete_copies(node, _carrier):
    for copy in (node.root / FOLDER).glob("*.efi"):
        copy.unlink()


def forget_source(node, carrier):
    shutil.copytree(node.root / "boot/efi/EFI/debian", node.root / "boot/efi", dirs_exist_ok=True)
    carrier.write({"trialboot_once": OLD})


@pytest.mark.parametrize(
    "harm",
    [
        delete_copies,
        forget_source,
        lambda node, _: (node.root / "boot/efi/EFI/debian/grubx64.efi").unlink(),
        lambda node, _: node.write("/boot/efi/EFI/debian/grubx64.efi", "grubx64 2"),
    ],
)
def test_one_shot_is_not_pending_if_grub_copy_differs_from_source(tmp_path, harm):
    node, _, carrier = armed(uefi_node, tmp_path)
    harm(node, carrier)
    assert carrier.read_one_shot_entry_or_raise() == ""


@pytest.mark.parametrize(("make", "pending"), [(uefi_node, OLD), (boot_next_node, "")])
def test_efi_entry_on_other_partition_voids_one_shot_only_if_esp_has_a_clone(
    tmp_path, make, pending
):
    _, firmware, carrier = armed(make, tmp_path)
    firmware.put(our_name(firmware), encode_load_option(ON_ANOTHER_DISK))
    assert carrier.read_one_shot_entry_or_raise() == pending


def test_one_shot_stays_pending_if_mounted_esp_cannot_be_identified(tmp_path):
    node, _, carrier = armed(boot_next_node, tmp_path)
    node.write("/run/udev/data/b8:1", "E:ID_FS_UUID=7B07-0071\n")
    assert carrier.read_one_shot_entry_or_raise() == OLD


def test_one_shot_is_lost_if_bootnext_is_gone_but_environment_block_is_still_set(tmp_path):
    _, firmware, carrier = armed(uefi_node, tmp_path)
    assert not carrier.has_lost_one_shot()
    firmware.start()
    assert carrier.has_lost_one_shot()
    assert carrier.why_one_shot_uncertain() == NOT_STARTED


def test_unreadable_bootnext_is_not_reported_as_lost_one_shot(tmp_path):
    node, firmware, carrier = armed(uefi_node, tmp_path)
    make_unreadable(firmware.file("BootNext"))
    assert carrier.has_lost_one_shot() is False
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/efi", "/mnt"))
    assert "not mounted" in carrier.why_one_shot_uncertain()


def test_consumed_one_shot_is_not_reported_as_lost_if_efi_entry_is_deleted(tmp_path):
    node, firmware, carrier = armed(uefi_node, tmp_path)
    firmware.start()
    grub_takes(node)
    firmware.file(our_name(firmware)).unlink()
    assert carrier.why_one_shot_may_be_lost() == ""


def test_one_shot_on_mirrored_esp_is_lost_only_if_boot_entry_is_missing(tmp_path):
    _, firmware, carrier = armed(mirrored, tmp_path)
    firmware.start()
    assert (carrier.has_lost_one_shot(), carrier.why_one_shot_uncertain()) == (False, "")
    entry = firmware.file(our_name(firmware))
    aside = entry.rename(tmp_path / "aside")
    assert carrier.has_lost_one_shot()
    assert "has lost the entry" in carrier.why_one_shot_may_be_lost()
    (tmp_path / FOLDER / "trial.env").unlink()
    assert not carrier.has_lost_one_shot()
    aside.rename(entry)
    assert carrier.why_one_shot_may_be_lost() == ""


def test_free_space_is_required_only_for_grub_files_not_yet_copied(tmp_path, monkeypatch):
    node, _, carrier = armed(uefi_node, tmp_path)
    spare = os.statvfs_result((4096, 1, 1 << 30, 1 << 20, 1 << 20, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: spare)
    assert carrier.why_unusable() == ()
    delete_copies(node, carrier)
    assert "has no room" in carrier.why_unusable()[0]


def test_oversized_efi_file_invalidates_pending_one_shot(tmp_path):
    _, _, carrier = armed(uefi_node, tmp_path)
    for folder in (FOLDER, "boot/efi/EFI/debian"):
        os.truncate(tmp_path / folder / "grubx64.efi", 64 << 20)
    assert carrier.read_one_shot_entry_or_raise() == ""
