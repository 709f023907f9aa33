"""The one-shot in a block of our own, on a folder that looks like a host with all on RAID."""

import errno
import shutil

import pytest

from tests.unit.loaders.asked import against, protection_of
from tests.unit.loaders.host_folder import OLD, SIMPLE, pinned, reached, refused_below
from tests.unit.loaders.own_block_host import MOUNTS, PLAIN, on_raid, raid_node
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.grub import format_environment, parse_environment
from trialboot.core.menus.menu import (
    KNOWN_GOOD,
    OWN_BLOCK,
    OneShotCarrier,
    resolve_next_boot_entry,
)
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.trial.actions import SecureRollback
from trialboot.loaders.grub import Grub
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.one_shots.carriers import choose_carrier
from trialboot.loaders.one_shots.env_block_on_partition import PartitionCarrier
from trialboot.workers import pin
from trialboot.writers.boot_store import kept_parts

TRIAL = "boot/plain/trialboot/trial.env"


def test_candidate_is_booted_once_through_partition_carrier(tmp_path):
    node, grub = on_raid(tmp_path)
    for _ in range(2):
        grub.boot_once(SIMPLE)
    assert grub.state().carrier == OneShotCarrier(OWN_BLOCK, PLAIN)
    assert parse_environment((tmp_path / TRIAL).read_bytes()) == {"trialboot_once": SIMPLE}
    assert reached(node) == SIMPLE
    (tmp_path / TRIAL).write_bytes(format_environment({"trialboot_once": ""}))
    assert reached(node) == KNOWN_GOOD


def test_known_good_file_records_carrier_and_its_uuid(tmp_path):
    on_raid(tmp_path)
    script = (tmp_path / "boot/trialboot/known-good.sh").read_text()
    assert "CARRIER=own-block:/boot/plain\n" in script
    assert "CARRIER_UUID=0b7a4f6e-1111-4222-8333-944455556666\n" in script


def test_removal_keeps_foreign_files_in_carrier_directory(tmp_path):
    node, grub = on_raid(tmp_path)
    grub.boot_once(OLD)
    node.write("/boot/plain/trialboot/of-the-operator", "x")
    grub.remove()
    assert [path.name for path in (tmp_path / TRIAL).parent.iterdir()] == ["of-the-operator"]


def test_partition_carrier_is_abandoned_once_grub_can_write_grubenv(tmp_path):
    node, grub = on_raid(tmp_path)
    node.write("/proc/self/mountinfo", MOUNTS.replace("9:0", "8:1"))
    node.write("/run/udev/data/b8:1", "E:ID_FS_UUID=5f0c6b3e-1111-2222-3333-444455556666\n")
    boot_set = node.boot_set()
    grub.install(kept_parts.boot_files(node.host, boot_set.fingerprint))
    assert grub.state().carrier is None
    grub.boot_once(SIMPLE)
    assert reached(node) == SIMPLE
    assert not (tmp_path / TRIAL).exists()


def test_partition_mounted_after_pinning_becomes_carrier_of_next_one_shot(tmp_path):
    node = raid_node(tmp_path, MOUNTS.replace("/boot/plain", "/srv"))
    grub = pinned(node)
    assert grub.state().carrier is None
    before = (tmp_path / "boot/grub/grubenv").read_bytes()
    with pytest.raises(LoaderError, match="cannot write its environment block through md"):
        grub.boot_once(SIMPLE)
    assert (tmp_path / "boot/grub/grubenv").read_bytes() == before
    node.write("/proc/self/mountinfo", MOUNTS)
    grub.boot_once(SIMPLE)
    assert grub.state().carrier == OneShotCarrier(OWN_BLOCK, PLAIN)
    assert grub.state().known_good == node.boot_set().fingerprint
    assert reached(node) == SIMPLE


def test_protection_is_none_if_raid_host_has_no_plain_partition_for_one_shot(tmp_path):
    node, grub = on_raid(tmp_path)
    assert protection_of(grub).level is not ProtectionLevel.NONE
    assert against(grub, SIMPLE) == ()
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/plain", "/srv"))
    found = protection_of(grub)
    assert found.level is ProtectionLevel.NONE
    assert found.reasons[0] == "GRUB cannot write its environment block through md"
    assert "A plain partition of 1 MiB or more" in found.reasons[1]
    assert against(grub, SIMPLE) == found.reasons[:2]


def test_read_only_boot_filesystem_has_no_carrier(tmp_path):
    node = raid_node(tmp_path, MOUNTS.replace("/dev/md0 rw", "/dev/md0 ro,errors=remount-ro"))
    found = choose_carrier(node.host)
    assert isinstance(found, Unknown)
    assert "/ is mounted read-only" in found.why
    assert found.why in protection_of(Grub(node.host)).reasons


def without_uuid(node):
    node.write("/run/udev/data/b8:1", "E:ID_FS_UUID=$(reboot)\n")


@pytest.mark.parametrize(
    ("harm", "why"),
    [
        (lambda n: n.write("/proc/self/mountinfo", ""), "no partition is mounted on /boot/plain"),
        (lambda n: n.write("/proc/self/mountinfo", MOUNTS.replace("ext2", "xfs")), "xfs"),
        (lambda n: n.write("/proc/self/mountinfo", MOUNTS.replace("8:1", "9:0")), "md"),
        (without_uuid, "udev reports no UUID"),
    ],
)
def test_unusable_partition_gives_reason_and_refuses_one_shot(tmp_path, harm, why):
    node = raid_node(tmp_path)
    carrier = PartitionCarrier(node.host, PLAIN)
    harm(node)
    assert why in carrier.why_unusable()[0]
    with pytest.raises(LoaderError, match="no one-shot through"):
        carrier.set(OLD)
    assert not (tmp_path / TRIAL).exists()


def test_carrier_without_valid_uuid_raises_loader_error(tmp_path):
    node = raid_node(tmp_path)
    without_uuid(node)
    with pytest.raises(LoaderError, match="udev reports no UUID"):
        PartitionCarrier(node.host, PLAIN).menu_script_variables()


@pytest.mark.parametrize("spoil", [lambda p: p.mkdir(), lambda p: p.symlink_to("x")])
def test_directory_or_symlink_as_trial_env_is_refused(tmp_path, spoil):
    node, grub = on_raid(tmp_path)
    (tmp_path / TRIAL).parent.mkdir()
    spoil(tmp_path / TRIAL)
    with pytest.raises(LoaderError, match="not a file of 1024 bytes"):
        grub.boot_once(OLD)
    assert isinstance(read_menu(node.host), Unknown)


def test_failure_to_create_carrier_directory_raises_loader_error(tmp_path):
    _, grub = on_raid(tmp_path)
    (tmp_path / "boot/plain/trialboot").write_text("a file")
    with pytest.raises(LoaderError, match="File exists"):
        grub.boot_once(OLD)


def test_failure_to_remove_carrier_directory_raises_loader_error(tmp_path):
    _, grub = on_raid(tmp_path)
    (tmp_path / TRIAL).mkdir(parents=True)
    with pytest.raises(LoaderError, match="/boot/plain/trialboot"):
        PartitionCarrier(grub.host, PLAIN).remove()


def test_one_shot_is_refused_while_carrier_is_unmounted(tmp_path):
    node, grub = on_raid(tmp_path)
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/plain", "/srv"))
    with pytest.raises(LoaderError, match="takes one-shots from /boot/plain"):
        grub.boot_once(OLD)


def test_one_shot_on_unmounted_carrier_is_unknown_and_cannot_be_cleared(tmp_path):
    """GRUB finds the partition by its UUID, whether or not Linux has it mounted."""
    node, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/plain", "/srv"))
    menu = grub.state()
    told = resolve_next_boot_entry(menu)
    assert isinstance(told, Unknown)
    assert told.why == menu.once_uncertainty
    assert "/boot/plain, which is not mounted: mount it" in told.why
    with pytest.raises(LoaderError, match="which is not mounted: mount it"):
        grub.clear_one_shot()
    node.write("/proc/self/mountinfo", MOUNTS)
    grub.clear_one_shot()
    assert reached(node) == KNOWN_GOOD


def grub_takes(grub):
    (grub.host.root / TRIAL).write_bytes(format_environment({"trialboot_once": ""}))
    shutil.rmtree(grub.host.root / "run/trialboot")  # another boot


@pytest.mark.parametrize("clear", [grub_takes, Grub.clear_one_shot])
def test_unmounted_carrier_causes_no_error_once_one_shot_is_consumed_or_cleared(tmp_path, clear):
    """A candidate that lacks the driver of the partition is judged, and left, like any other."""
    node, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    clear(grub)
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/plain", "/srv"))
    assert reached(node) == KNOWN_GOOD
    grub.clear_one_shot()


def test_one_shot_is_not_set_if_marker_file_in_run_cannot_be_written(tmp_path):
    node, grub = on_raid(tmp_path)
    shutil.rmtree(tmp_path / "run/trialboot")
    node.write("/run/trialboot", "a file")
    with pytest.raises(LoaderError, match="one-shot-set: File exists"):
        grub.boot_once(SIMPLE)
    assert reached(node) == KNOWN_GOOD


def test_removal_succeeds_while_carrier_is_unmounted(tmp_path):
    node, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    node.write("/proc/self/mountinfo", MOUNTS.replace("/boot/plain", "/srv"))
    grub.remove()
    assert (grub.state().carrier, grub.state().known_good) == (None, "")


@pytest.mark.parametrize("code", [errno.EROFS, errno.ENOSPC, errno.EIO])
def test_unwritable_disk_does_not_block_rollback(tmp_path, code):
    node, grub = on_raid(tmp_path)
    grub.boot_once(SIMPLE)
    grub_takes(grub)
    if code == errno.EROFS:
        node.write("/proc/self/mountinfo", MOUNTS.replace("/dev/md0 rw", "/dev/md0 ro"))
    with refused_below(tmp_path / "boot", code, elsewhere="plain"):
        pin.perform_action(node.host, grub, SecureRollback(node.boot_set()), {})
    assert reached(node) == KNOWN_GOOD
