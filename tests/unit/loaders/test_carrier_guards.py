"""What the carriers of one-shots do with unreadable, foreign or missing state."""

import json
from contextlib import suppress

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.answers import why_not
from tests.unit.boot_hosts import block, fedora
from tests.unit.loaders import raid_member_host
from tests.unit.loaders.disk import Disk, make_unreadable
from tests.unit.loaders.host_folder import OLD, failing_once, make_node, pinned
from tests.unit.loaders.kexec_host import BLOCK, allowed
from tests.unit.loaders.own_block_host import MOUNTS, PLAIN, raid_node
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import BOOT_NEXT, OWN_BLOCK, RAID_MEMBER, Menu, OneShotCarrier
from trialboot.core.update.running_kernel import Kernel
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.one_shots import carriers, second_env_block
from trialboot.loaders.one_shots.efi_variable import set_systemd_boot_variable
from trialboot.loaders.one_shots.env_block_on_partition import PartitionCarrier
from trialboot.loaders.one_shots.environment_block import (
    BEFORE,
    EnvironmentBlock,
    find_env_block_obstacles,
)
from trialboot.loaders.one_shots.failed_carriers import read_failed_carriers, record_failed_carrier
from trialboot.loaders.one_shots.kexec import KexecCarrier, why_kexec_tools_conflict
from trialboot.loaders.one_shots.raid_member import list_raid_member_carriers
from trialboot.loaders.one_shots.trial_env_file import SET_IN_THIS_BOOT
from trialboot.loaders.one_shots.uefi_boot_next import BootNext

ON_RAID = OneShotCarrier(RAID_MEMBER, raid_member_host.SERIALS["sda1"])


def menu_of(carrier):
    return Menu(entries=(), default_spec="saved", carrier=carrier)


def test_alternative_carriers_are_detected_from_menu_and_leftover_files(tmp_path):
    folders = (PLAIN, "/efi", "/srv")
    lines = (f"2{n} 1 8:1 / {folder} rw - ext2 /dev/sda1 rw\n" for n, folder in enumerate(folders))
    node = raid_node(tmp_path, "".join(lines))
    for folder in folders:
        node.write(f"{folder}/trialboot/trial.env", "")
    assert carriers.find_installed_alternative_carriers(
        node.host, menu_of(OneShotCarrier(BOOT_NEXT, "/boot/efi"))
    ) == [
        PartitionCarrier(node.host, PLAIN),
        PartitionCarrier(node.host, "/efi"),
        BootNext(node.host, "/boot/efi"),
    ]


def test_carrier_on_removed_raid_member_raises_loader_error(tmp_path):
    with pytest.raises(LoaderError, match="has left its RAID"):
        carriers.carrier_used_by_menu(make_node(tmp_path).host, menu_of(ON_RAID))


def test_one_shot_in_grubenv_is_never_reported_as_lost(tmp_path):
    assert carriers.why_one_shot_may_be_lost(folder_host(tmp_path), menu_of(None), OLD) == ""


def test_carrier_moves_to_end_of_failed_list_when_it_fails_again(tmp_path):
    host, first, second = folder_host(tmp_path), ON_RAID, OneShotCarrier(OWN_BLOCK, PLAIN)
    (tmp_path / "boot/trialboot").mkdir(parents=True)
    for carrier in (first, second, first):
        record_failed_carrier(host, carrier)
    assert read_failed_carriers(host) == (second, first)


def test_unencodable_efi_variable_value_raises_loader_error(tmp_path):
    with pytest.raises(LoaderError, match="it is not text"):
        set_systemd_boot_variable(folder_host(tmp_path), "LoaderEntryOneShot", "\udcff.conf")


# --- GRUB's own block ---------------------------------------------------------------------------


def test_unknown_grubenv_path_is_an_obstacle(tmp_path):
    reasons = find_env_block_obstacles(make_node(tmp_path).host, Unknown("a loop"))
    assert reasons[0].endswith(": a loop")


def test_unreadable_grubenv_gives_no_obstacles_for_second_env_block():
    assert second_env_block.find_second_env_block_obstacles(Unknown("I/O error")) == ()


@pytest.mark.parametrize("harm", [make_unreadable, lambda path: path.write_text("half")])
def test_pinned_default_is_removed_even_without_usable_grubenv_backup(tmp_path, harm):
    node = make_node(tmp_path)
    pinned(node)
    harm(node.host.path(BEFORE))
    environment = EnvironmentBlock(node.host)
    with suppress(LoaderError):  # a folder in the copy's place cannot be deleted
        environment.restore_host_block()
    assert environment.read_variables() == {}


@pytest.mark.parametrize("boot", ["", "boot-1"])
def test_grubenv_backup_records_boot_id_if_available(tmp_path, boot):
    node = make_node(tmp_path)
    if boot:
        node.write("/proc/sys/kernel/random/boot_id", boot)
    pinned(node)
    assert json.loads(node.host.read_text(BEFORE))["boot"] == boot


# --- GRUB's second block ------------------------------------------------------------------------


def with_second_block(root, **values):
    made = fedora(root, env_block="1+2")
    made.write("/proc/self/mountinfo", "29 1 0:25 /@ / rw - btrfs /dev/vda2 rw\n")
    return made.host, made.write("/dev/vda2", bytes(512) + block(**values).encode())


def forget_second(host):
    second_env_block.clear_one_shot_in_second_env_block(
        host, "/boot/grub2/grub.cfg", {"env_block": "1+2"}
    )


def test_clearing_second_env_block_writes_nothing_if_it_has_no_one_shot(tmp_path):
    host, device = with_second_block(tmp_path, other="a")
    before = device.read_bytes()
    forget_second(host)
    assert device.read_bytes() == before


def test_silently_dropped_write_to_second_env_block_raises_loader_error(tmp_path, monkeypatch):
    host, device = with_second_block(tmp_path, next_entry="a")
    before = device.read_bytes()
    Disk(monkeypatch).after_sync = lambda: device.write_bytes(before)
    with pytest.raises(LoaderError, match="does not hold what was written"):
        forget_second(host)


def test_second_env_block_needs_mountinfo_and_is_unaffected_by_unrelated_btrfs(tmp_path):
    host, _ = with_second_block(tmp_path)
    for disk in ("sdb", "sdc"):
        write(tmp_path, f"/sys/fs/btrfs/other/devices/{disk}")
    assert isinstance(read_menu(host), Menu)
    (tmp_path / "proc/self/mountinfo").unlink()
    assert "second environment block" in why_not(read_menu(host))


# --- a block of our own -------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ((PLAIN, "/boot"), "no partition is mounted"),
        (("8:1", "8:9"), "is not known"),
        (("/dev/sda1 rw", "/dev/sda1 ro"), "mounted read-only"),
    ],
)
def test_partition_carrier_requires_mounted_writable_partition(tmp_path, change, reason):
    node = raid_node(tmp_path, MOUNTS.replace(*change))
    assert reason in PartitionCarrier(node.host, PLAIN).why_unusable()[0]


def test_symlinked_trial_env_is_neither_followed_nor_replaced(tmp_path):
    carrier = PartitionCarrier(raid_node(tmp_path).host, PLAIN)
    link = carrier.host.path(carrier.place)
    link.parent.mkdir()
    link.symlink_to("elsewhere")
    assert not carrier.has_one_shot_entry()
    with pytest.raises(LoaderError, match="is a link"):
        carrier.set(OLD)
    assert link.is_symlink()


def test_unconsumed_one_shot_is_reported_as_lost_only_after_reboot(tmp_path):
    carrier = PartitionCarrier(raid_node(tmp_path).host, PLAIN)
    carrier.set(OLD)
    assert not carrier.has_lost_one_shot()
    carrier.host.path(SET_IN_THIS_BOOT).unlink()
    assert carrier.has_lost_one_shot()


# --- RAID members -------------------------------------------------------------------------------


def test_foreign_boot_sectors_are_not_erased(tmp_path):
    node, foreign = raid_member_host.raid_node(tmp_path), b"\xeb" + raid_member_host.DISK[1:]
    device = write(tmp_path, "/dev/sda1", foreign)
    member = list_raid_member_carriers(node.host)[0]
    assert not member.has_files()
    member.remove()
    assert device.read_bytes() == foreign


def test_unreadable_boot_sectors_are_not_erased(tmp_path):
    node, foreign = raid_member_host.raid_node(tmp_path), b"\xeb" + raid_member_host.DISK[1:]
    device = write(tmp_path, "/dev/sda1", foreign)
    member = list_raid_member_carriers(node.host)[0]
    with failing_once(tmp_path, set(), at="dev/sda1"), pytest.raises(LoaderError, match="sda1"):
        member.remove()
    assert device.read_bytes() == foreign


def test_unreadable_raid_member_stays_a_carrier_until_marked_faulty(tmp_path):
    node = raid_member_host.raid_node(tmp_path)
    make_unreadable(tmp_path / "dev/sda1")
    assert list_raid_member_carriers(node.host)[0].has_files()
    assert "cannot be read" in carriers.why_one_shot_may_be_lost(node.host, menu_of(ON_RAID), OLD)
    node.write("/sys/devices/md0/md/dev-sda1/state", "faulty\n")
    assert [each.member.name for each in list_raid_member_carriers(node.host)] == ["sdb1"]


# --- kexec --------------------------------------------------------------------------------------


def test_kexec_carrier_neither_creates_nor_deletes_marker_file_in_run(tmp_path):
    kexec = KexecCarrier(allowed(tmp_path).host)
    kexec.set(OLD)
    assert not kexec.host.exists(SET_IN_THIS_BOOT)
    assert not kexec.has_lost_one_shot()
    marker = write(tmp_path, SET_IN_THIS_BOOT)
    kexec.clear_one_shot()
    assert marker.exists()


def test_boot_without_kexec_token_is_not_a_trial_even_if_trial_env_is_unreadable(tmp_path):
    make_unreadable(tmp_path / BLOCK)
    kernel = Kernel(release="6.12", version="", command_line="ro", boot="b", by_kexec=True)
    assert KexecCarrier(folder_host(tmp_path)).was_kernel_started_by_our_kexec(kernel) is False


def test_last_setting_of_load_kexec_decides_whether_kexec_tools_conflict(tmp_path):
    host = folder_host(tmp_path)
    write(tmp_path, "/etc/default/kexec", "LOAD_KEXEC=true\n")
    assert why_kexec_tools_conflict(host) == ""
    write(tmp_path, "/sbin/kexec")
    write(tmp_path, "/etc/default/kexec.d/empty")
    write(tmp_path, "/etc/default/kexec.d/off.dpkg-old", "LOAD_KEXEC=false\n")
    assert why_kexec_tools_conflict(host) == "LOAD_KEXEC is on in /etc/default/kexec"
    write(tmp_path, "/etc/default/kexec.d/off", "LOAD_KEXEC=false\n")
    assert why_kexec_tools_conflict(host) == ""
