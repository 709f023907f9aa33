"""Which carrier is chosen, and how a host changes from one to another."""

import errno

import pytest

from tests.unit.answers import known
from tests.unit.loaders.efi_host import MOUNTS, arm, boot_next_node, uefi_node
from tests.unit.loaders.host_folder import SIMPLE, kept, reached, refused_below
from tests.unit.loaders.machines import tree
from trialboot.core.menus.grub import format_environment
from trialboot.core.menus.menu import BOOT_NEXT, KNOWN_GOOD, OWN_BLOCK, RAID_MEMBER, OneShotCarrier
from trialboot.loaders.one_shots.carriers import choose_carrier, why_one_shot_may_be_lost
from trialboot.loaders.one_shots.failed_carriers import LOST_BY
from trialboot.loaders.one_shots.trial_env_file import SET_IN_THIS_BOOT
from trialboot.writers.boot_store import boot_sets

ON_ESP, BY_FIRMWARE = (
    OneShotCarrier(OWN_BLOCK, "/boot/efi"),
    OneShotCarrier(BOOT_NEXT, "/boot/efi"),
)
ESP_BLOCK = "boot/efi/trialboot/trial.env"


def add_partition(node):
    node.partition("sda3", "8:3", "E:ID_FS_UUID=0b7a4f6e-1111-2222-3333-444455556666\n")
    mounts = node.host.read_text("/proc/self/mountinfo")
    node.write("/proc/self/mountinfo", f"{mounts}25 22 8:3 / /boot/one-shot rw - ext2 x rw\n")


def put_on_raid(node):
    node.write(
        "/proc/self/mountinfo", MOUNTS.replace("0:25 /@rootfs / rw - btrfs", "9:0 / / rw - ext4")
    )
    node.partition("sda2", "8:2", "E:ID_FS_UUID_SUB=0b7a4f6e-1111\n")
    node.array("md0", "9:0", members=("sda2",))
    node.write("/dev/sda2", "\0" * 8192)


def reboot_past_the_one_shot(node, firmware):
    """Start the host so that no GRUB takes the one-shot."""
    firmware.start()
    node.host.path(SET_IN_THIS_BOOT).unlink(missing_ok=True)


def armed_by_boot_next(root):
    """Make a host as releases up to 0.3.0 armed it: by BootNext, although its ESP is unique."""
    node, firmware = boot_next_node(root)
    before = tree(root)
    grub = arm(node)
    node.write("/run/udev/data/b8:17", "E:ID_FS_UUID=0000-0001\n")
    assert grub.state().carrier == BY_FIRMWARE
    return node, firmware, grub, before


def test_carrier_preference_is_plain_partition_then_raid_member_then_esp(tmp_path):
    node, _ = uefi_node(tmp_path)
    assert known(choose_carrier(node.host)).carrier == ON_ESP
    put_on_raid(node)
    assert known(choose_carrier(node.host)).carrier.kind == RAID_MEMBER
    add_partition(node)
    assert known(choose_carrier(node.host)).carrier == OneShotCarrier(OWN_BLOCK, "/boot/one-shot")


@pytest.mark.parametrize("is_forgotten", [False, True])
def test_after_a_lost_one_shot_the_next_carrier_is_used(tmp_path, is_forgotten):
    node, firmware = uefi_node(tmp_path)
    grub = arm(node)
    used = [grub.state().carrier]
    for _ in range(2):
        reboot_past_the_one_shot(node, firmware)
        if is_forgotten:
            grub.clear_one_shot()
        grub.boot_once(SIMPLE)
        assert reached(node) == SIMPLE
        used.append(grub.state().carrier)
    assert used == [ON_ESP, BY_FIRMWARE, ON_ESP]


def test_carrier_that_lost_a_one_shot_is_reused_if_there_is_no_other(tmp_path):
    node, firmware = boot_next_node(tmp_path)
    grub = arm(node)
    reboot_past_the_one_shot(node, firmware)
    grub.boot_once(SIMPLE)
    assert (grub.state().carrier, reached(node)) == (BY_FIRMWARE, SIMPLE)
    grub.remove()
    assert not node.host.exists(LOST_BY)


def test_consumed_or_withdrawn_one_shot_is_not_recorded_as_lost(tmp_path):
    node, firmware = uefi_node(tmp_path)
    grub = arm(node)
    grub.clear_one_shot()
    grub.boot_once(SIMPLE)
    (tmp_path / ESP_BLOCK).write_bytes(format_environment({"trialboot_once": ""}))
    reboot_past_the_one_shot(node, firmware)
    assert why_one_shot_may_be_lost(node.host, grub.state(), SIMPLE) == ""
    grub.boot_once(SIMPLE)
    assert grub.state().carrier == ON_ESP
    assert not node.host.exists(LOST_BY)


def test_lost_one_shot_is_cleared_even_if_loss_cannot_be_recorded(tmp_path):
    node, firmware = uefi_node(tmp_path)
    grub = arm(node)
    reboot_past_the_one_shot(node, firmware)
    with refused_below(tmp_path / "boot/trialboot", errno.ENOSPC):
        grub.clear_one_shot()
    assert reached(node) == KNOWN_GOOD


def test_one_shot_may_be_lost_if_its_environment_block_is_missing(tmp_path):
    node, _ = uefi_node(tmp_path)
    grub = arm(node)
    (tmp_path / ESP_BLOCK).unlink()
    assert "nothing is left of its one-shot" in why_one_shot_may_be_lost(
        node.host, grub.state(), SIMPLE
    )


def test_one_shot_may_be_lost_if_its_disk_has_left_the_raid(tmp_path):
    node, firmware = uefi_node(tmp_path)
    put_on_raid(node)
    grub = arm(node)
    reboot_past_the_one_shot(node, firmware)
    (tmp_path / "sys/devices/md0/md/dev-sda2").rename(tmp_path / "gone")
    assert "has left its RAID" in why_one_shot_may_be_lost(node.host, grub.state(), SIMPLE)


def test_bootnext_from_older_trialboot_is_kept_until_new_one_shot_is_set(tmp_path):
    node, firmware, grub, _ = armed_by_boot_next(tmp_path)
    assert reached(node) == SIMPLE
    grub.boot_once(SIMPLE)
    assert (grub.state().carrier, reached(node)) == (ON_ESP, SIMPLE)
    assert firmware.get("BootNext") is None
    assert "Boot0003" not in firmware.entries()
    assert not (tmp_path / "boot/efi/EFI/trialboot").exists()


def test_installing_known_good_replaces_carrier_set_up_by_older_trialboot(tmp_path):
    node, firmware, grub, _ = armed_by_boot_next(tmp_path)
    grub.install(kept(node))
    assert (grub.state().carrier, reached(node)) == (ON_ESP, KNOWN_GOOD)
    assert firmware.get("BootNext") is None
    assert why_one_shot_may_be_lost(node.host, grub.state(), SIMPLE)


@pytest.mark.parametrize("is_taken_over", [False, True])
def test_removal_fully_restores_host_armed_by_older_trialboot(tmp_path, is_taken_over):
    node, _, grub, before = armed_by_boot_next(tmp_path)
    if is_taken_over:
        grub.boot_once(SIMPLE)
    grub.remove()
    boot_sets.delete_boot_set(node.host, node.boot_set().fingerprint)
    assert tree(tmp_path) == before
