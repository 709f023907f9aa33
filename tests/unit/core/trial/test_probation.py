"""Crashes, power cuts and recalls after a blessing, and the guard of the boot loader."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.outlooks import OUTLOOK
from tests.unit.core.trial.probations import (
    AT,
    BLESSED,
    BOOT,
    EARLIER,
    GUARDED,
    LATER,
    NEW,
    NEXT,
    OLD,
    POLICY,
)
from tests.unit.core.trial.samples import todo_of
from trialboot.core.facts import BootId, Unknown
from trialboot.core.timestamp import Timestamp, add_seconds
from trialboot.core.trial import events, loader_release
from trialboot.core.trial.actions import BootOnce, ForgetOnce, PinKnownGood, Repair, UpdateNode
from trialboot.core.trial.boot_end import BootEnd, Ending
from trialboot.core.trial.guard import updated_snapshot_if_guard_ended
from trialboot.core.trial.machine import step
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.probation import why_cannot_recall_now, why_crashes_block_fleet
from trialboot.core.trial.reboot import why_change_held_back, will_next_boot_set_differ
from trialboot.core.trial.state import Decision, Trial, desired_loader, one_shot_for_probation
from trialboot.core.trial.values import Choice, Drill, Failure, Policy
from trialboot.core.verify.verdict import Verdict
from trialboot.core.words import Outcome, Phase

PANIC = "Kernel panic - not syncing: Fatal exception"
DISPLACED = replace(GUARDED, running=OLD)
RECALL = events.Recalled(at=AT, fingerprint=NEW.boot_set.fingerprint, why="it loses data")
UNKEPT = events.KeepFailed(at=AT, boot=BOOT, why="damaged")
RESET = BootEnd(
    boot=BOOT,
    found_in=BOOT,
    at=add_seconds(AT, 120),
    release=NEW.boot_set.release,
    how=Ending.UNKNOWN,
)
DRILL = Drill(failure=Failure.PANIC, at=AT, boot=BOOT)


def seen(
    wanted: Choice | Unknown = NEW, once: Choice | None = NEW, **more: Any
) -> events.SnapshotTaken:
    return replace(events.SnapshotTaken(at=AT, wanted=wanted, once=once), **more)


def ended(trial: Trial, how: Ending, runs: Choice | Unknown = NEW, **more: Any) -> Decision:
    """End the running boot in this way, and return the decision on the next one."""
    assert trial.running
    boot = BootId(f"{trial.boot}+")
    end = BootEnd(
        boot=more.pop("ended_boot", trial.boot),
        found_in=boot,
        at=AT,
        release=trial.running.boot_set.release,
        how=how,
        lines=more.pop("lines", ("BUG: null pointer", PANIC)),
    )
    ends = (*more.pop("past", ()), end)
    event = events.Booted(at=AT, boot=boot, running=runs, once_pending=False, ends=ends)
    return step(trial, replace(event, **more), POLICY)


def after(trial: Trial, *hows: Ending, **more: Any) -> Trial:
    for how in hows:
        trial = ended(trial, how, **more).trial
    return trial


def old_panic(at: Timestamp = EARLIER, release: str = OLD.boot_set.release) -> BootEnd:
    return BootEnd(
        boot=BootId("x"), found_in=BootId("y"), at=at, release=release, how=Ending.PANIC
    )


# --- the guard


def test_blessing_starts_probation_unless_probation_is_disabled() -> None:
    trial = flat_trial(phase=Phase.TRIAL, boot=BOOT, running=NEW, candidate=NEW, pinned=True)
    sound = events.Judgement(
        boot=BOOT, at=AT, verdict=Verdict(outcome=Outcome.SOUND, reasons=("fine",))
    )
    assert step(trial, sound, POLICY).trial.probation == BLESSED.probation
    assert step(trial, sound, Policy(armed=True)).trial.probation is None


def test_guard_sets_one_shot_before_changing_default() -> None:
    todo = (BootOnce(NEW.entry), PinKnownGood(OLD.boot_set))
    assert step(BLESSED, seen(once=None), POLICY) == Decision(trial=GUARDED, todo=todo)
    assert (desired_loader(BLESSED).default, desired_loader(GUARDED).default) == (
        NEW.boot_set,
        OLD.boot_set,
    )


def test_guard_one_shot_is_set_again_only_after_it_was_consumed() -> None:
    assert step(GUARDED, seen(once=None), POLICY).todo == (BootOnce(NEW.entry),)
    assert step(GUARDED, seen(), POLICY) == Decision(trial=GUARDED)
    assert updated_snapshot_if_guard_ended(GUARDED, GUARDED, seen()) is None


@pytest.mark.parametrize(
    "event",
    [
        seen(NEXT),
        seen(Unknown("unread")),
        seen(crowded=True),
        seen(replace(NEW, obstacles=("no one-shot",))),
    ],
)
def test_guard_ends_when_no_one_shot_can_boot_the_known_good(event: events.SnapshotTaken) -> None:
    todo = (ForgetOnce(), PinKnownGood(NEW.boot_set))
    decision = step(GUARDED, event, POLICY)
    assert (decision.trial.probation, decision.todo) == (BLESSED.probation, todo)
    assert updated_snapshot_if_guard_ended(GUARDED, BLESSED, event) == replace(event, once=None)
    assert one_shot_for_probation(step(BLESSED, replace(event, once=None), POLICY).trial) is None


def test_foreign_one_shot_is_kept_and_ends_guard() -> None:
    event = seen(once=NEXT)
    assert step(GUARDED, event, POLICY).todo == (PinKnownGood(NEW.boot_set),)
    assert updated_snapshot_if_guard_ended(GUARDED, BLESSED, event) == event


def test_drill_ends_the_guard_and_its_panic_is_not_counted() -> None:
    trial = step(flat_replace(GUARDED, drill=DRILL), seen(), POLICY).trial
    assert one_shot_for_probation(trial) is None
    assert after(trial, Ending.PANIC).probation == BLESSED.probation
    assert step(trial, UNKEPT, POLICY).trial.known_good == OLD.boot_set


def test_previous_known_good_stays_default_if_guarded_boot_set_does_not_boot() -> None:
    decision = step(DISPLACED, seen(NEXT), POLICY)
    assert (decision.trial.known_good, decision.trial.condemned) == (OLD.boot_set, ())
    assert decision.todo == (ForgetOnce(),)
    assert step(DISPLACED, seen(at=LATER), POLICY).trial == DISPLACED


def test_probation_ends_only_if_disabled_or_expired_on_trusted_clock() -> None:
    assert step(GUARDED, seen(at=LATER, clock_is_right=False), POLICY).trial == GUARDED
    for over in (step(GUARDED, seen(at=LATER), POLICY), step(GUARDED, seen(), Policy(armed=True))):
        assert (over.trial.probation, todo_of(over)) == (None, "ForgetOnce, PinKnownGood new")


def test_previous_known_good_is_repaired_and_never_deleted_while_guard_is_active() -> None:
    damaged = events.Damaged(at=AT, why=("apt has removed its modules",))
    assert step(GUARDED, damaged, POLICY).todo == (Repair(OLD.boot_set),)
    full = events.BootPartitionFull(at=AT, fingerprint=OLD.boot_set.fingerprint, why="full")
    assert (todo_of(step(GUARDED, full, POLICY)), todo_of(step(BLESSED, full, POLICY))) == (
        "",
        "Discard old",
    )


def test_damaged_previous_known_good_is_dropped_not_made_default() -> None:
    decision = step(GUARDED, UNKEPT, POLICY)
    assert (desired_loader(decision.trial).default, decision.trial.previous) == (
        NEW.boot_set,
        None,
    )
    assert decision.todo == (ForgetOnce(),)


def test_disarming_deletes_the_one_shot_and_ends_the_probation() -> None:
    decision = step(GUARDED, seen(NEXT), Policy())
    assert todo_of(decision) == "ForgetOnce, Unpin, uncordon"
    assert loader_release.without_completed_actions(decision, 2).trial.probation is None


def test_blessing_previous_known_good_ends_probation_and_clears_one_shot() -> None:
    decision = step(DISPLACED, events.Blessed(at=AT, boot=BOOT, why="stay"), POLICY)
    assert (decision.trial.previous, decision.trial.probation) == (None, None)
    assert ForgetOnce() in decision.todo


# --- crashes


def test_first_panic_is_recorded_and_sends_event_without_cordon() -> None:
    decision = ended(GUARDED, Ending.PANIC)
    words = f"{NEW.boot_set.release} has crashed once on probation: {PANIC}"
    assert why_crashes_block_fleet(decision.trial) == words
    (tell,) = decision.todo
    assert isinstance(tell, UpdateNode)
    assert (tell.desired.cordoned, tell.desired.notices[0].reason) == (False, "Crashed")
    assert not why_crashes_block_fleet(step(decision.trial, events.Retried(at=AT), POLICY).trial)


def test_second_crash_rolls_back_exactly_once() -> None:
    decision = ended(after(GUARDED, Ending.PANIC, lines=()), Ending.WATCHDOG)
    assert todo_of(decision) == "cordon, SecureRollback old, Reboot b++"
    (failed,) = decision.trial.condemned
    assert failed.why.endswith("has crashed twice on probation: the watchdog reset the machine")
    assert "Reboot" not in todo_of(ended(decision.trial, Ending.PANIC))


def test_probation_tolerates_two_power_cuts_and_fails_on_third() -> None:
    trial = after(GUARDED, Ending.ORDERLY, Ending.UNKNOWN, Ending.UNKNOWN)
    assert (trial.phase, why_crashes_block_fleet(trial), trial.wants_reboot) == (
        Phase.STEADY,
        "",
        "",
    )
    assert "ended without a shutdown 3 times" in after(trial, Ending.UNKNOWN).condemned[0].why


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
        {"how": Ending.ORDERLY},
        {"how": Ending.PANIC},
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
    trial = after(GUARDED, Ending.PANIC, past=(old_panic(add_seconds(AT, 1)),))
    assert trial.probation == replace(GUARDED.probation, crashes=1, abrupt_ends=1, cause=PANIC)


def test_change_that_ended_the_guard_is_held_back_until_it_is_armed() -> None:
    outlook = replace(OUTLOOK, running=NEW, wanted=NEXT, next_entry=NEW.entry)
    assert why_change_held_back(BLESSED, outlook, is_current=True) == "it is not armed yet"


def test_crashes_from_before_the_change_increase_number_of_tolerated_crashes() -> None:
    trial = after(GUARDED, Ending.PANIC, Ending.PANIC, past=(old_panic(),))
    assert (trial.phase, why_crashes_block_fleet(trial)) == (Phase.STEADY, "")
    assert why_crashes_block_fleet(after(trial, Ending.PANIC))
    assert after(trial, Ending.PANIC, Ending.PANIC).phase is Phase.CONDEMNED


def test_old_crashes_and_crashes_of_failed_kernels_do_not_raise_threshold() -> None:
    failed = after(GUARDED, Ending.PANIC, Ending.PANIC).condemned[0]
    trial = replace(GUARDED, forgiven=(replace(failed, release="bad"),))
    past = (old_panic(Timestamp("2025-01-01T00:00:00Z")), old_panic(release="bad"))
    assert why_crashes_block_fleet(after(trial, Ending.PANIC, past=past))


def test_crash_of_another_boot_set_is_not_counted() -> None:
    assert after(replace(GUARDED, running=NEXT), Ending.PANIC).probation == GUARDED.probation


def test_crash_before_daemon_start_is_attributed_by_kernel_release() -> None:
    trial = after(GUARDED, Ending.PANIC, runs=OLD, ended_boot=BootId(""))
    assert why_crashes_block_fleet(trial)
    assert trial.wants_reboot


def test_change_is_marked_failed_without_reboot_after_three_failed_boot_attempts() -> None:
    trial = after(GUARDED, Ending.ORDERLY, Ending.ORDERLY, runs=OLD)
    assert trial.wants_reboot == f"{NEW.boot_set.release} has not booted"
    decision = ended(trial, Ending.ORDERLY, OLD)
    assert (todo_of(decision), decision.trial.wants_reboot) == ("ForgetOnce spent, cordon", "")
    assert (decision.trial.phase, decision.trial.known_good) == (Phase.CONDEMNED, OLD.boot_set)


def test_probation_failure_causes_no_reboot_if_previous_known_good_is_running() -> None:
    decision = ended(after(BLESSED, Ending.PANIC), Ending.PANIC, OLD)
    assert todo_of(decision) == "PinKnownGood old, cordon"


@pytest.mark.parametrize(
    ("how", "more", "asks"),
    [
        (Ending.ORDERLY, {"instead": events.PICKED}, False),
        (Ending.ORDERLY, {"needed_by": "an offline update"}, True),
        (Ending.UNKNOWN, {"once_pending": True}, True),
    ],
)
def test_booting_previous_known_good_for_harmless_reason_is_not_counted_as_failure(
    how: Ending, more: dict[str, Any], *, asks: bool
) -> None:
    trial = after(DISPLACED, how, runs=OLD, **more)
    assert (trial.probation, trial.once_lost) == (GUARDED.probation, False)
    assert bool(trial.wants_reboot) is asks


def test_two_lost_one_shots_restore_previous_known_good_without_failing_change() -> None:
    trial = after(GUARDED, Ending.ORDERLY, runs=OLD, unproven="the variable is gone")
    assert trial.wants_reboot
    assert not after(trial, Ending.ORDERLY).once_lost
    trial = after(trial, Ending.ORDERLY, runs=OLD, once_pending=True)
    assert (trial.known_good, trial.condemned, trial.wants_reboot) == (OLD.boot_set, (), "")
    assert "loses one-shots" in trial.loses_once


def test_no_rollback_if_previous_known_good_is_missing_or_another_boot_set_runs() -> None:
    once = after(BLESSED, Ending.PANIC)
    armed = flat_replace(once, phase=Phase.ARMED, candidate=NEXT)
    for trial, runs in ((flat_replace(once, previous=None), NEW), (once, NEXT), (armed, NEXT)):
        decision = ended(trial, Ending.PANIC, runs)
        assert "Reboot" not in todo_of(decision)
        assert "twice" in why_crashes_block_fleet(decision.trial)


def test_failed_probation_without_guard_changes_default_before_rebooting() -> None:
    decision = ended(after(BLESSED, Ending.PANIC), Ending.PANIC)
    assert todo_of(decision) == "PinKnownGood old, cordon, SecureRollback old, Reboot b++"


def test_failed_probation_is_reported_even_if_running_previous_known_good_is_damaged() -> None:
    failed = ended(after(BLESSED, Ending.PANIC), Ending.PANIC, OLD)
    assert todo_of(failed) == "PinKnownGood old, cordon"
    refused = step(failed.trial, replace(UNKEPT, boot=failed.trial.boot), POLICY)
    assert refused.todo == failed.todo[1:]


def test_rollback_waits_until_running_boot_set_is_known() -> None:
    trial = after(after(GUARDED, Ending.PANIC), Ending.PANIC, runs=Unknown("unread"))
    assert step(trial, seen(once=None), POLICY).todo == ()
    known = events.Booted(at=AT, boot=trial.boot, running=NEW, once_pending=False)
    assert todo_of(step(trial, known, POLICY)) == "cordon, SecureRollback old, Reboot b++"


# --- a recall


@pytest.mark.parametrize(
    ("trial", "todo"),
    [
        (GUARDED, "ForgetOnce, uncordon"),
        (flat_replace(BLESSED, probation=None), "PinKnownGood old, uncordon"),
        (
            flat_replace(BLESSED, phase=Phase.ARMED, candidate=NEXT),
            "ForgetOnce, PinKnownGood old, uncordon",
        ),
    ],
)
def test_recall_restores_previous_default_and_requests_one_reboot(trial: Trial, todo: str) -> None:
    decision = step(trial, RECALL, POLICY)
    trial = decision.trial
    assert (todo_of(decision), desired_loader(trial).default, trial.cordon) == (
        todo,
        OLD.boot_set,
        False,
    )
    assert trial.condemned[0].recalled
    assert "it loses data" in trial.wants_reboot
    assert step(trial, RECALL, POLICY) == Decision(trial=trial)
    assert not after(trial, Ending.ORDERLY).wants_reboot


def test_reboot_after_a_recall_is_not_held_back() -> None:
    trial = step(GUARDED, RECALL, POLICY).trial
    unread = Unknown("unread")
    outlook = Outlook(
        taken_at=AT,
        boot=BOOT,
        running=NEW,
        wanted=NEW,
        next_entry=unread,
        once_pending=False,
        changes=unread,
        sentence="",
        protection=unread,
    )
    assert (why_change_held_back(trial, outlook), will_next_boot_set_differ(trial, outlook)) == (
        "",
        True,
    )
    assert "is recalled" in why_change_held_back(after(trial, Ending.ORDERLY, runs=OLD), outlook)


@pytest.mark.parametrize("change", [{"previous": None}, {"phase": Phase.TRIAL}, {"pinned": False}])
def test_recall_is_ignored_if_host_is_on_trial_unpinned_or_lacks_previous_known_good(
    change: dict[str, Any],
) -> None:
    trial = flat_replace(BLESSED, probation=None, **change)
    assert why_cannot_recall_now(trial, RECALL.fingerprint)
    assert step(trial, RECALL, POLICY) == Decision(trial=trial)


def test_recall_is_undone_if_the_previous_known_good_is_damaged() -> None:
    trial = step(step(BLESSED, RECALL, POLICY).trial, UNKEPT, POLICY).trial
    assert (trial.known_good, trial.condemned, trial.wants_reboot) == (NEW.boot_set, (), "")


def test_earlier_power_cut_does_not_excuse_a_panic_to_the_fleet() -> None:
    power_cut = replace(old_panic(), how=Ending.UNKNOWN)
    assert why_crashes_block_fleet(after(GUARDED, Ending.PANIC, past=(power_cut,)))


def test_crash_of_same_kernel_with_other_firmware_does_not_count() -> None:
    other = replace(NEW, boot_set=replace(NEW.boot_set, firmware="other"))
    assert after(replace(BLESSED, running=other), Ending.PANIC).probation == BLESSED.probation


def test_no_guard_is_set_while_the_loader_reads_another_menu() -> None:
    misled = replace(BLESSED, misled="another menu")
    snapshot = events.SnapshotTaken(at=AT, wanted=NEW, once=None)
    assert step(misled, snapshot, POLICY) == Decision(trial=misled)
