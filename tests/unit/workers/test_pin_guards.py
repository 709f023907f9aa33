"""The pin worker's refusals, and its bookkeeping around the writes."""

import shutil
from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.boot_hosts import controlled_systemd_boot
from tests.unit.core.trial.flat import flat_trial
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.loaders.host_folder import OLD, SIMPLE, reached, refused_below
from tests.unit.workers.fleet_host import armed_node
from tests.unit.workers.lost_partition import lose_boot_partition
from tests.unit.workers.standing import older_and_own
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.errors import BootStoreError, HostError, LoaderError, NotGivenBackError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.trial.actions import (
    BootOnce,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Repair,
    SecureRollback,
    Unpin,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.loaders.grub import Grub
from trialboot.records import next_and_past_boot_records, trial_records
from trialboot.snapshot.boot_marker_files import MARKS, list_boot_ids_with_marker
from trialboot.workers import pin
from trialboot.writers.boot_store import kept_parts


def run(host, trial, *todo):
    trial_records.save_decision(host, Decision(trial=trial, todo=todo))
    pin.work(host)


def start_dpkg(node):
    node.write("/proc/77/comm", "dpkg\n")
    node.write("/proc/77/status", "Name:\tdpkg\nState:\tR (running)\nNSpid:\t77\n")


@pytest.fixture
def armed(tmp_path):
    """A node without a fleet whose candidate has its one-shot, and its trial."""
    node = armed_node(tmp_path)
    return node, node.arm(seen=False)


@pytest.mark.parametrize(
    ("action", "error"), [(ForgetOnce(), LoaderError), (Unpin(), NotGivenBackError)]
)
def test_missing_boot_loader_raises_distinct_error_type_for_unpin(node, action, error):
    (node.root / "boot/grub/grub.cfg").unlink()
    with pytest.raises(error) as raised:
        run(node.host, Trial(), action)
    assert raised.type is error


def test_one_shot_is_not_changed_if_menu_is_unparsable(armed):
    node, trial = armed
    custom = node.node.write("/boot/grub/custom.cfg", "for x in 1 2; do break; done\n")
    with pytest.raises(LoaderError):
        run(node.host, trial, ForgetOnce())
    custom.unlink()
    assert node.boots() == SIMPLE


@pytest.mark.parametrize("gives_back", [True, False])
def test_unpin_and_rollback_fail_if_boot_menu_is_empty(tmp_path, gives_back):
    """systemd-boot is detected by its variables, even if its partition is not mounted."""
    host = controlled_systemd_boot(tmp_path).host
    older, _ = older_and_own(host)
    good = older.boot_set
    run(host, flat_trial(known_good=good), Keep(good, older.entry), PinKnownGood(good))
    shutil.rmtree(tmp_path / "boot/efi")
    (tmp_path / "boot/efi").mkdir()
    with pytest.raises(LoaderError, match="the boot menu has no entry") as raised:
        run(host, flat_trial(known_good=good), Unpin() if gives_back else SecureRollback(good))
    assert raised.type is (NotGivenBackError if gives_back else LoaderError)


def test_rollback_is_refused_while_package_manager_is_running(armed):
    node, trial = armed
    start_dpkg(node.node)
    with pytest.raises(HostError, match=r"\(dpkg\) must not be cut off"):
        run(node.host, trial, SecureRollback(trial.known_good))
    assert node.boots() == SIMPLE


def test_one_shot_cleanup_without_boot_partition_succeeds_while_dpkg_runs(node, capsys):
    good = node.boot_set()
    lose_boot_partition(node, good)
    start_dpkg(node)
    run(node.host, flat_trial(known_good=good), ForgetOnce(spent=True))
    assert "a restart ends on the known-good" in capsys.readouterr().err


def test_failed_write_before_a_rollback_is_reported(armed, capsys):
    node, trial = armed
    with refused_below(node.node.root / "boot", 30), pytest.raises(LoaderError, match=SIMPLE):
        pin.perform_action(node.host, Grub(node.host), SecureRollback(trial.known_good), {})
    assert "before the rollback: " in capsys.readouterr().err


@pytest.mark.parametrize("foreign", [False, True])
def test_setting_one_shot_deletes_marks_of_earlier_boots(armed, foreign):
    """An old mark would count as evidence that the candidate has come up."""
    node, trial = armed
    write(node.node.root, f"{MARKS}/earlier.mark", "end\n")
    if foreign:
        next_and_past_boot_records.NEXT_BOOT.save(node.host, replace(NEXT_BOOT, once=None))
        Grub(node.host).boot_once(EntryId(OLD))
    run(node.host, trial, BootOnce(EntryId(SIMPLE)))
    assert (list_boot_ids_with_marker(node.host), node.boots()) == (
        set(),
        OLD if foreign else SIMPLE,
    )


def test_unpin_deletes_boot_marks_folder(armed):
    node, trial = armed
    assert node.host.exists(MARKS)
    run(node.host, trial, ForgetOnce(), Unpin())
    assert not node.host.exists(MARKS)


def test_repair_leaves_record_of_waiting_candidate_unchanged(tmp_path):
    node = armed_node(tmp_path)
    trial = node.arm(seen=True)
    waiting = node.waiting()
    run(node.host, trial, Repair(trial.known_good))
    assert node.waiting() == waiting is not None


def test_temp_files_of_interrupted_run_are_deleted(armed):
    node, trial = armed
    draft = node.node.write("/boot/trialboot/.0123.draft/vmlinuz", "half").parent
    run(node.host, trial)
    assert not draft.exists()


def test_unchanged_hash_cache_is_not_written_again(armed):
    node, trial = armed
    cache = node.host.path(f"{daemon_paths.STATE}/content-cache.json")
    cache.unlink()
    run(node.host, trial, ForgetOnce())
    assert not cache.exists()


def test_repair_logs_restored_boot_set(armed, capsys):
    node, trial = armed
    node.host.path(kept_parts.boot_files(node.host, trial.known_good.fingerprint).kernel).unlink()
    run(node.host, trial, Repair(trial.known_good))
    assert f"{trial.known_good.fingerprint[:12]} is kept again" in capsys.readouterr().err


def test_repair_replaces_hard_linked_initrd_with_copy_on_dracut_host(armed):
    node, trial = armed
    kept = node.host.path(
        kept_parts.boot_files(node.host, trial.known_good.fingerprint).initrds[0]
    )
    own = node.node.root / "boot/initrd.img-6.1.0-56-amd64"
    assert kept.samefile(own)
    node.node.write("/usr/bin/dracut", "")
    pin.perform_action(node.host, Grub(node.host), Repair(trial.known_good), {})
    assert not kept.samefile(own)


def test_failed_pin_leaves_known_good_as_default(node):
    good = node.boot_set()
    trial = flat_trial(known_good=good, pinned=True)
    run(node.host, trial, Keep(good, EntryId(OLD)), PinKnownGood(good))
    node.host.path(kept_parts.boot_files(node.host, good.fingerprint).kernel).unlink()
    with pytest.raises(BootStoreError):
        run(node.host, trial, PinKnownGood(good))
    assert reached(node) == KNOWN_GOOD


def test_repair_recovers_firmware_tree_left_under_temp_name_by_power_cut(armed):
    """It may hold the only copy of the known-good's firmware."""
    node, trial = armed
    tree = kept_parts.kept_firmware_and_modules_folder(node.host, trial.known_good.fingerprint)
    tree.rename(tree.with_name(f".{tree.name}.damaged.draft"))
    (node.node.root / "lib/firmware/nic/fw.bin").unlink()
    run(node.host, trial, Repair(trial.known_good))
    assert (tree / "firmware/nic/fw.bin").read_text() == "old firmware"
