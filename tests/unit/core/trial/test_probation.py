"""Crashes and power cuts after a blessing, and the rollback from them."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.probations import (
    AT,
    BLESSED,
    DISPLACED,
    EARLIER,
    GUARDED,
    NEW,
    NEXT,
    OLD,
    PANIC,
    POLICY,
    RESET,
    UNKEPT,
    after,
    ended,
    old_panic,
    seen,
)
from tests.unit.core.trial.samples import todo_of
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import Timestamp, add_seconds
from trialboot.core.trial import events
from trialboot.core.trial.actions import UpdateNode
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.queries.next_reboot import is_arming_due, why_change_held_back
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout
from trialboot.core.trial.state_machine.transitions import step


def test_first_panic_is_recorded_and_sends_event_without_cordon() -> None:
    decision = ended(GUARDED, BootEndKind.PANIC)
    words = f"{NEW.boot_set.release} has crashed once on probation: {PANIC}"
    assert why_crashes_pause_rollout(decision.trial) == words
    (tell,) = decision.todo
    assert isinstance(tell, UpdateNode)
    assert (tell.desired.cordoned, tell.desired.notices[0].reason) == (False, "Crashed")
    assert not why_crashes_pause_rollout(step(decision.trial, events.Retried(at=AT), POLICY).trial)


def test_second_crash_rolls_back_exactly_once() -> None:
    decision = ended(after(GUARDED, BootEndKind.PANIC, lines=()), BootEndKind.WATCHDOG)
    assert todo_of(decision) == "cordon, SecureRollback old, Reboot b++"
    (failed,) = decision.trial.condemned
    assert failed.why.endswith("has crashed twice on probation: the watchdog reset the machine")
    assert "Reboot" not in todo_of(ended(decision.trial, BootEndKind.PANIC))


def test_probation_tolerates_two_power_cuts_and_fails_on_third() -> None:
    trial = after(GUARDED, BootEndKind.ORDERLY, BootEndKind.UNKNOWN, BootEndKind.UNKNOWN)
    assert (trial.phase, why_crashes_pause_rollout(trial), trial.wants_reboot) == (
        Phase.STEADY,
        "",
        "",
    )
    assert "ended without a shutdown 3 times" in after(trial, BootEndKind.UNKNOWN).condemned[0].why


def resets(trial: Trial, hours: list[float], *past: BootEnd) -> Trial:
    """Return the trial after resets without a trace, so many hours after the blessing."""
    for hour in hours:
        boot, at = BootId(f"{trial.boot}+"), add_seconds(AT, hour * 3600)
        past = (*past, replace(RESET, boot=trial.boot, found_in=boot, at=at))
        event = events.Booted(at=at, boot=boot, running=NEW, once_pending=False, ends=past)
        trial = step(trial, event, POLICY).trial
    return trial


@pytest.mark.parametrize("hours", [[1, 4, 7], [1, 1.2, 1.4, 9, 20], [1, 2, 3, 4, 5, 6]])
def test_third_incident_or_sixth_reset_fails_the_probation(hours: list[float]) -> None:
    assert resets(GUARDED, hours[:-1]).known_good == NEW.boot_set
    assert resets(GUARDED, hours).known_good == OLD.boot_set


@pytest.mark.parametrize(
    "change",
    [
        {"how": BootEndKind.ORDERLY},
        {"how": BootEndKind.PANIC},
        {"release": "other"},
        {"at": add_seconds(AT, 60)},
    ],
)
def test_only_a_counted_reset_begins_an_incident(change: dict[str, Any]) -> None:
    retried = replace(GUARDED, forgiven_at=add_seconds(AT, 60))
    assert resets(retried, [1, 4, 7], replace(RESET, **change)).known_good == OLD.boot_set


def test_resets_before_the_blessing_raise_the_limit() -> None:
    past = replace(RESET, at=EARLIER)
    assert resets(GUARDED, [1, 4, 7, 10], past).known_good == NEW.boot_set
    assert resets(GUARDED, [1, 4, 7, 10, 13], past).known_good == OLD.boot_set


def test_crash_after_the_blessing_is_not_usual() -> None:
    trial = after(GUARDED, BootEndKind.PANIC, past=(old_panic(add_seconds(AT, 1)),))
    assert trial.probation == replace(GUARDED.probation, crashes=1, abrupt_ends=1, cause=PANIC)


def test_change_that_ended_the_guard_is_held_back_until_it_is_armed() -> None:
    next_boot = replace(NEXT_BOOT, running=NEW, wanted=NEXT, next_entry=NEW.entry)
    assert why_change_held_back(BLESSED, next_boot, is_current=True) == "it is not armed yet"
    assert is_arming_due(BLESSED, next_boot)
    assert not is_arming_due(BLESSED, replace(next_boot, changes=()))
    assert not is_arming_due(BLESSED, replace(next_boot, wanted=Unknown("no menu")))


def test_crashes_from_before_the_change_increase_number_of_tolerated_crashes() -> None:
    trial = after(GUARDED, BootEndKind.PANIC, BootEndKind.PANIC, past=(old_panic(),))
    assert (trial.phase, why_crashes_pause_rollout(trial)) == (Phase.STEADY, "")
    assert why_crashes_pause_rollout(after(trial, BootEndKind.PANIC))
    assert after(trial, BootEndKind.PANIC, BootEndKind.PANIC).phase is Phase.CONDEMNED


def test_old_crashes_and_crashes_of_failed_kernels_do_not_raise_threshold() -> None:
    failed = after(GUARDED, BootEndKind.PANIC, BootEndKind.PANIC).condemned[0]
    trial = replace(GUARDED, forgiven=(replace(failed, release="bad"),))
    past = (old_panic(Timestamp("2025-01-01T00:00:00Z")), old_panic(release="bad"))
    assert why_crashes_pause_rollout(after(trial, BootEndKind.PANIC, past=past))


def test_crash_of_another_boot_set_is_not_counted() -> None:
    assert after(replace(GUARDED, running=NEXT), BootEndKind.PANIC).probation == GUARDED.probation


def test_crash_before_daemon_start_is_attributed_by_kernel_release() -> None:
    trial = after(GUARDED, BootEndKind.PANIC, runs=OLD, ended_boot=BootId(""))
    assert why_crashes_pause_rollout(trial)
    assert trial.wants_reboot


def test_change_is_marked_failed_without_reboot_after_three_failed_boot_attempts() -> None:
    trial = after(GUARDED, BootEndKind.ORDERLY, BootEndKind.ORDERLY, runs=OLD)
    assert trial.wants_reboot == f"{NEW.boot_set.release} has not booted"
    decision = ended(trial, BootEndKind.ORDERLY, OLD)
    assert (todo_of(decision), decision.trial.wants_reboot) == ("ForgetOnce spent, cordon", "")
    assert (decision.trial.phase, decision.trial.known_good) == (Phase.CONDEMNED, OLD.boot_set)


def test_probation_failure_causes_no_reboot_if_previous_known_good_is_running() -> None:
    decision = ended(after(BLESSED, BootEndKind.PANIC), BootEndKind.PANIC, OLD)
    assert todo_of(decision) == "PinKnownGood old, cordon"


@pytest.mark.parametrize(
    ("how", "more", "asks"),
    [
        (BootEndKind.ORDERLY, {"instead": events.PICKED}, False),
        (BootEndKind.ORDERLY, {"needed_by": "an offline update"}, True),
        (BootEndKind.UNKNOWN, {"once_pending": True}, True),
    ],
)
def test_booting_previous_known_good_for_harmless_reason_is_not_counted_as_failure(
    how: BootEndKind, more: dict[str, Any], *, asks: bool
) -> None:
    trial = after(DISPLACED, how, runs=OLD, **more)
    assert (trial.probation, trial.once_lost) == (GUARDED.probation, False)
    assert bool(trial.wants_reboot) is asks


def test_two_lost_one_shots_restore_previous_known_good_without_failing_change() -> None:
    trial = after(GUARDED, BootEndKind.ORDERLY, runs=OLD, unproven="the variable is gone")
    assert trial.wants_reboot
    assert not after(trial, BootEndKind.ORDERLY).once_lost
    trial = after(trial, BootEndKind.ORDERLY, runs=OLD, once_pending=True)
    assert (trial.known_good, trial.condemned, trial.wants_reboot) == (OLD.boot_set, (), "")
    assert "loses one-shots" in trial.loses_once


def test_no_rollback_if_previous_known_good_is_missing_or_another_boot_set_runs() -> None:
    once = after(BLESSED, BootEndKind.PANIC)
    armed = flat_replace(once, phase=Phase.ARMED, candidate=NEXT)
    for trial, runs in ((flat_replace(once, previous=None), NEW), (once, NEXT), (armed, NEXT)):
        decision = ended(trial, BootEndKind.PANIC, runs)
        assert "Reboot" not in todo_of(decision)
        assert "twice" in why_crashes_pause_rollout(decision.trial)


def test_failed_probation_without_guard_changes_default_before_rebooting() -> None:
    decision = ended(after(BLESSED, BootEndKind.PANIC), BootEndKind.PANIC)
    assert todo_of(decision) == "PinKnownGood old, cordon, SecureRollback old, Reboot b++"


def test_failed_probation_is_reported_even_if_running_previous_known_good_is_damaged() -> None:
    failed = ended(after(BLESSED, BootEndKind.PANIC), BootEndKind.PANIC, OLD)
    assert todo_of(failed) == "PinKnownGood old, cordon"
    refused = step(failed.trial, replace(UNKEPT, boot=failed.trial.boot), POLICY)
    assert refused.todo == failed.todo[1:]


def test_rollback_waits_until_running_boot_set_is_known() -> None:
    trial = after(after(GUARDED, BootEndKind.PANIC), BootEndKind.PANIC, runs=Unknown("unread"))
    assert step(trial, seen(once=None), POLICY).todo == ()
    known = events.Booted(at=AT, boot=trial.boot, running=NEW, once_pending=False)
    assert todo_of(step(trial, known, POLICY)) == "cordon, SecureRollback old, Reboot b++"


@pytest.mark.parametrize(("seconds", "begins_again"), [(7 * 86400 - 1, False), (7 * 86400, True)])
def test_probation_that_runs_out_while_the_host_hangs_begins_again(seconds, begins_again):
    found = add_seconds(AT, seconds)
    trial = step(after(GUARDED, BootEndKind.UNKNOWN, at=found), seen(at=found), POLICY).trial
    assert (trial.probation.since, trial.probation.abrupt_ends) == (
        found if begins_again else AT,
        1,
    )
