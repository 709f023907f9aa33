"""Whether a restart boots an intact known-good, where that cannot be confirmed."""

import os
from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import SIMPLE
from tests.unit.workers.firmware_option import set_boot_next
from tests.unit.workers.fleet_host import armed_node
from tests.unit.workers.lost_partition import lose_boot_partition
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.trial.state import Trial
from trialboot.loaders.grub import Grub
from trialboot.snapshot import rollback_safety
from trialboot.writers.boot_store import boot_sets, kept_parts


@pytest.mark.parametrize("trial", [None, Unknown("not JSON"), Trial()])
def test_missing_known_good_is_reported_as_damage(node, trial):
    assert rollback_safety.why_known_good_damaged(node.host, trial) == "there is no known-good"


@pytest.mark.parametrize("damaged", ["known_good", "previous"])
def test_known_good_is_not_reported_as_damaged_if_only_previous_boot_set_is(node, damaged):
    kept = {"known_good": node.boot_set("6.12.117-amd64"), "previous": node.boot_set()}
    for boot_set in kept.values():
        boot_sets.keep_boot_set(node.host, boot_set, node.sources(boot_set.release))
    node.write(kept_parts.boot_files(node.host, kept[damaged].fingerprint).kernel, "damaged")
    why = rollback_safety.why_known_good_damaged(node.host, flat_trial(**kept))
    assert bool(why) is (damaged == "known_good")


@pytest.mark.parametrize(
    ("exists", "why"),
    [
        (True, "Boot0007 «U» is to be booted once"),
        (False, "BootNext names Boot0007, which the firmware does not have"),
    ],
)
def test_rollback_without_boot_partition_is_unsafe_if_uefi_boot_next_is_set(node, exists, why):
    lose_boot_partition(node, node.boot_set())
    assert rollback_safety.why_rollback_unsafe_without_menu(node.host, node.boot_set()) == ""
    set_boot_next(node.root, exists=exists)
    assert rollback_safety.why_rollback_unsafe_without_menu(node.host, node.boot_set()) == why


def test_fallback_counts_as_intact_only_if_known_good_is_in_boot_store_and_is_default(tmp_path):
    node = armed_node(tmp_path)
    good = node.arm(seen=False).known_good
    menu = Grub(node.host).state()
    assert (
        rollback_safety.fallback_fingerprint_if_intact(node.host, menu, good) == good.fingerprint
    )
    assert rollback_safety.fallback_fingerprint_if_intact(node.host, menu, None) is None
    assert (
        rollback_safety.fallback_fingerprint_if_intact(
            node.host, replace(menu, saved=EntryId(SIMPLE)), good
        )
        is None
    )
    (kept_parts.kept_boot_files_folder(node.host, good.fingerprint) / "manifest.json").unlink()
    assert rollback_safety.fallback_fingerprint_if_intact(node.host, menu, good) is None


def test_boot_partition_list_is_empty_if_mounts_are_unreadable(node):
    node.write("/proc/self/mountinfo", "")
    assert rollback_safety.list_boot_partition_mount_points(node.host) == ()


def test_automount_is_triggered_before_partition_is_reported_as_unmounted(node, monkeypatch):
    lose_boot_partition(node, node.boot_set())
    assert rollback_safety.find_unmounted_boot_partition(node.host) == "/boot"
    mounts, scandir = node.host.read_text("/proc/self/mountinfo"), os.scandir

    def mount_and_list(path):
        if path == node.root / "boot":
            node.write("/proc/self/mountinfo", f"{mounts}2 1 8:3 / /boot rw - vfat /dev/sda3 rw\n")
        return scandir(path)

    monkeypatch.setattr(os, "scandir", mount_and_list)
    assert rollback_safety.find_unmounted_boot_partition(node.host) == ""
