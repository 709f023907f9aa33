"""What a shutdown and a removal do to a boot loader that guards a probation."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import SIMPLE
from tests.unit.workers.fleet_host import armed_node
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.actions import ForgetOnce, PinKnownGood
from trialboot.core.trial.state import Decision, LoaderState, desired_loader_state, with_probation
from trialboot.core.trial.state_types import Probation
from trialboot.loaders.menu_files import read_menu
from trialboot.records import trial_records
from trialboot.records.expected_boot_records import FORETOLD
from trialboot.workers import take_turn, uninstall


@pytest.fixture
def node(tmp_path: Path) -> Any:
    """A node whose default is the previous known-good, with a one-shot for the new one."""
    made = armed_node(tmp_path)
    armed = made.arm(seen=False)
    new = armed.candidate
    trial = flat_trial(
        known_good=new.boot_set,
        previous=armed.known_good,
        pinned=True,
        boot=made.host.boot_id(),
        running=new,
        probation=Probation(blessed=new, since=NEVER, guard=new.entry),
    )
    trial_records.save_decision(made.host, Decision(trial=trial))
    return made


def test_shutdown_preserves_one_shot_of_probation_guard(
    node: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    take_turn.work(node.host)
    assert (node.boots(), capsys.readouterr().out) == (SIMPLE, "")


def shut_down_with_new_initrd(node: Any) -> Any:
    """Return the kept boot set that boots next."""
    node.node.host.path("/boot/initrd.img-6.12.117-amd64").unlink()
    node.node.write("/boot/initrd.img-6.12.117-amd64", "another one")
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD
    return read_menu(node.host).known_good


def test_present_known_good_boots_if_the_files_of_its_one_shot_have_changed(
    node: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    good = trial_records.read_trial(node.host).known_good
    assert shut_down_with_new_initrd(node) == good.fingerprint
    assert f"the known-good {good.release} is the default now" in capsys.readouterr().out
    assert desired_loader_state(trial_records.read_trial(node.host)) == LoaderState(good)


def test_previous_known_good_stays_the_default_if_it_runs(node: Any) -> None:
    trial = trial_records.read_trial(node.host)
    back = replace(trial, running=replace(trial.running, boot_set=trial.previous))
    trial_records.save_decision(node.host, Decision(trial=back))
    assert shut_down_with_new_initrd(node) == trial.previous.fingerprint


def test_damaged_known_good_does_not_become_the_default(
    node: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    trial = trial_records.read_trial(node.host)
    node.node.host.path(f"/boot/trialboot/{trial.known_good.fingerprint}/vmlinuz").unlink()
    assert shut_down_with_new_initrd(node) == trial.previous.fingerprint
    assert "the previous known-good may boot" in capsys.readouterr().out


def test_shutdown_finishes_the_end_of_a_guard_that_the_daemon_has_decided(node: Any) -> None:
    trial = trial_records.read_trial(node.host)
    ended = with_probation(trial, replace(trial.probation, guard=None))
    todo = (ForgetOnce(), PinKnownGood(trial.known_good))
    trial_records.save_decision(node.host, Decision(trial=ended, todo=todo))
    assert shut_down_with_new_initrd(node) == trial.known_good.fingerprint


def test_next_boot_is_expected_without_the_one_shot_of_an_ended_guard(node: Any) -> None:
    trial = trial_records.read_trial(node.host)
    ended = with_probation(trial, replace(trial.probation, guard=None))
    back = replace(ended, running=replace(trial.running, boot_set=trial.previous))
    trial_records.save_decision(node.host, Decision(trial=back, todo=(ForgetOnce(),)))
    take_turn.work(node.host)
    assert (node.boots(), FORETOLD.load(node.host).entry) == (KNOWN_GOOD, KNOWN_GOOD)


def test_uninstall_deletes_one_shot_of_probation_guard(node: Any) -> None:
    assert read_menu(node.host).once == SIMPLE
    uninstall.work(node.host)
    assert not read_menu(node.host).once
