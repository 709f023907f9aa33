"""A shutdown with an unreadable loader, the firmware's one-shot, or a pending `Unpin`."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import SIMPLE, refused_below
from tests.unit.workers.firmware_option import set_boot_next
from tests.unit.workers.fleet_host import GO, armed_node
from trialboot.core.basic_host_facts import BootId, EntryId
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.rollout.board import BoardMembership
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.actions import Unpin
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Probation
from trialboot.loaders.grub import Grub
from trialboot.loaders.one_shots.environment_block import EnvironmentBlock
from trialboot.records import fleet_records, trial_records
from trialboot.records.expected_boot_records import FORETOLD
from trialboot.snapshot.boot_marker_files import MARKS, read_predicted_boot_entry
from trialboot.workers import take_turn


@pytest.fixture
def node(tmp_path):
    return armed_node(tmp_path)


def predicted(node):
    return read_predicted_boot_entry(node.host, BootId("next")).entry


def test_default_is_not_reset_while_unpin_is_pending(node):
    trial = node.arm(seen=False)
    Grub(node.host).clear_one_shot()
    Grub(node.host).make_default(EntryId(SIMPLE))
    steady = flat_trial(known_good=trial.known_good, pinned=True)
    trial_records.save_decision(node.host, Decision(trial=steady, todo=(Unpin(),)))
    take_turn.work(node.host)
    assert node.boots() == SIMPLE


def test_one_shot_set_at_shutdown_is_recorded_as_predicted_next_boot(node):
    node.arm(seen=True)
    node.is_told(GO)
    take_turn.work(node.host)
    assert predicted(node) == SIMPLE


def test_prediction_is_deleted_if_the_next_entry_is_unknown(node):
    node.arm(seen=False)
    take_turn.work(node.host)
    assert node.host.exists(FORETOLD)
    block = EnvironmentBlock(node.host)
    block.write({**block.read_variables(), "next_entry": "1st"})
    take_turn.work(node.host)
    assert not node.host.exists(FORETOLD)


def test_shutdown_predicts_default_entry_if_probation_entry_has_changed(node, capsys):
    armed = node.arm(seen=False)
    new = armed.candidate
    probation = Probation(blessed=new, since=NEVER, guard=new.entry)
    trial = flat_trial(
        known_good=new.boot_set, previous=armed.known_good, pinned=True, probation=probation
    )
    trial_records.save_decision(node.host, Decision(trial=trial))
    node.node.write("/boot/initrd.img-6.12.117-amd64", "another one")
    take_turn.work(node.host)
    assert predicted(node) == KNOWN_GOOD
    assert f"«{SIMPLE}» has changed and is not armed yet" in capsys.readouterr().out


def test_uefi_boot_next_postpones_trial(node, capsys):
    node.arm(seen=False)
    set_boot_next(node.node.root)
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert "«U», which the firmware starts first, needs this boot" in capsys.readouterr().out


def test_one_shot_stays_set_if_uefi_boot_next_is_unreadable(node):
    node.arm(seen=False)
    set_boot_next(node.node.root, exists=False)
    take_turn.work(node.host)
    assert node.boots() == SIMPLE


def test_offline_update_does_not_mark_possibly_running_candidate_as_waiting(node):
    """The candidate may be running, and must not wait again."""
    trial = node.arm(seen=False)
    Grub(node.host).clear_one_shot()
    trial_records.save_decision(node.host, Decision(trial=replace(trial, boot=BootId("before"))))
    (node.node.root / "system-update").symlink_to("/var/lib/system-update")
    take_turn.work(node.host)
    assert node.waiting() is None


def test_failure_to_clear_one_shot_raises_error(node):
    node.arm(seen=False)
    fleet_records.MEMBERSHIP.save(node.host, BoardMembership(seen=True))
    with (
        refused_below(node.node.root / "boot", 30),
        pytest.raises(HostError, match="may boot without permission"),
    ):
        take_turn.work(node.host)


def test_granted_permission_deletes_marks_of_earlier_boots(node):
    node.arm(seen=True)
    mark = node.node.write(f"{MARKS}/earlier.mark", "end\n")
    node.is_told(GO)
    take_turn.work(node.host)
    assert not mark.exists()


def test_known_good_boots_if_permission_record_is_corrupt(node, capsys):
    node.arm(seen=True)
    node.is_told(GO)
    node.host.path(fleet_records.PERMISSION).write_text("{")
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    assert "nobody has given permission" in capsys.readouterr().out
