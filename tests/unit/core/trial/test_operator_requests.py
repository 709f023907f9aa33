"""What the operator's own words make of a trial, and why they are sometimes refused."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    BACK,
    BLESSED,
    FRESH,
    GOOD,
    HERE,
    LATER,
    LEAVING,
    NEW,
    OBSERVE,
    OTHER,
    STEADY,
    STRANDED,
    TRYING,
    WAITING,
    condemned,
    outcome,
    seen,
    todo_of,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import (
    Blessed,
    Booted,
    Event,
    GoesAlone,
    Held,
    KeepFailed,
    Released,
    RolledBack,
)
from trialboot.core.trial.state import Trial, is_exempt_from_permission
from trialboot.core.trial.state_machine.operator_requests import why_request_refused
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import BootSetWithEntry, Hold

HOLD = Held(at=AT, why="freeze until Monday")
BACK_NOW = RolledBack(at=AT, boot=HERE, why="DNS is slow")
BLESS = Blessed(at=AT, boot=HERE, why="I looked")
ALONE = GoesAlone(at=AT, why="a fix in a hurry")
HELD = replace(STEADY, hold=Hold(at=AT, why="freeze"))
PICKED_OTHER = replace(STEADY, running=OTHER)


def done(trial: Trial, event: Event) -> tuple[str, str]:
    """Return what comes of an event, and the last line of the story."""
    story = step(trial, event, ARMED).trial.story
    return outcome(trial, event), story[-1].text if story else ""


# --- hold and release ---------------------------------------------------------------------------


def test_hold_withdraws_candidate_at_next_snapshot_and_release_rearms() -> None:
    held = step(WAITING, HOLD, ARMED).trial
    assert held.story[-1].text == "held by the operator: freeze until Monday"
    withdrawn = ("steady: ForgetOnce", "no longer armed: the operator holds updates")
    assert done(held, seen(NEW)) == withdrawn
    rest = step(held, seen(NEW), ARMED).trial
    assert outcome(rest, seen(NEW)) == "steady"
    free = step(rest, Released(at=AT), ARMED).trial
    assert step(free, seen(NEW), ARMED).trial.phase is Phase.ARMED


def test_hold_keeps_foreign_one_shot() -> None:
    held = replace(WAITING, hold=HELD.hold)
    assert outcome(held, seen(NEW, once=OTHER)) == "steady"


def test_timed_hold_expires_automatically() -> None:
    held = step(STEADY, replace(HOLD, until="2026-01-02T00:00:00Z"), ARMED).trial
    assert held.story[-1].text == (
        "held by the operator until 2026-01-02T00:00:00Z: freeze until Monday"
    )
    assert step(held, seen(NEW), ARMED).trial.phase is Phase.STEADY
    later = replace(seen(NEW), at="2026-01-02T00:00:00Z")
    after = step(held, later, ARMED).trial
    assert (after.phase, after.hold) == (Phase.ARMED, None)


def test_hold_does_not_interrupt_running_trial() -> None:
    assert outcome(TRYING, HOLD) == "trial"


def test_observe_mode_ends_a_hold() -> None:
    assert step(HELD, seen(NEW), OBSERVE).trial.hold is None


# --- go-alone -----------------------------------------------------------------------------------


def test_go_alone_command_exempts_armed_change_from_fleet_permission() -> None:
    assert not is_exempt_from_permission(WAITING)
    end, told = done(WAITING, ALONE)
    assert end == "armed"
    assert told.endswith("is tried here without waiting for its turn: a fix in a hurry")
    assert is_exempt_from_permission(step(WAITING, ALONE, ARMED).trial)


def test_go_alone_exemption_applies_to_only_one_boot_set_and_one_trial() -> None:
    alone = step(WAITING, ALONE, ARMED).trial
    same = step(alone, seen(NEW), ARMED).trial
    assert is_exempt_from_permission(same), "until it is tried"
    assert step(alone, seen(OTHER), ARMED).trial.alone is None
    assert step(alone, HOLD, ARMED).trial.alone, "the next snapshot withdraws it"
    booted = Booted(at=AT, boot=LATER, running=NEW, once_pending=False)
    tried = step(alone, booted, ARMED).trial
    assert (tried.phase, tried.alone) == (Phase.TRIAL, None)


# --- roll-back ----------------------------------------------------------------------------------


def test_roll_back_command_marks_running_trial_failed_and_reboots() -> None:
    assert done(TRYING, BACK_NOW) == (
        f"condemned: cordon, SecureRollback good, Reboot {HERE}",
        "failed: rolled back by the operator: DNS is slow",
    )


@pytest.mark.parametrize("phase", [Phase.STEADY, Phase.ARMED, Phase.RECOVERED])
def test_roll_back_after_blessing_returns_to_previous_known_good(phase: Phase) -> None:
    decision = step(flat_replace(BLESSED, phase=phase), BACK_NOW, ARMED)
    after = decision.trial
    assert todo_of(decision) == f"PinKnownGood good, cordon, SecureRollback good, Reboot {HERE}"
    assert (after.phase, after.known_good, after.previous) == (
        Phase.CONDEMNED,
        GOOD.boot_set,
        None,
    )
    assert [failed.release for failed in after.condemned] == [NEW.boot_set.release]


# --- bless --------------------------------------------------------------------------------------


def test_bless_command_makes_candidate_the_known_good() -> None:
    assert done(TRYING, BLESS) == (
        "steady: Keep new, PinKnownGood new, ForgetOnce spent, uncordon",
        "blessed by hand: 6.1-new is the known-good by the operator's decision: I looked",
    )


def test_bless_makes_manually_booted_boot_set_the_known_good() -> None:
    marked = replace(PICKED_OTHER, condemned=(condemned(OTHER), condemned(NEW)))
    decision = step(marked, BLESS, ARMED)
    after = decision.trial
    assert todo_of(decision) == "Keep other, PinKnownGood other, uncordon"
    assert (after.known_good, after.previous) == (OTHER.boot_set, GOOD.boot_set)
    assert [failed.release for failed in after.condemned] == [NEW.boot_set.release]


def test_bless_after_rollback_recovers_failed_or_stranded_node() -> None:
    for trial in (BACK, STRANDED):
        end, story = done(trial, BLESS)
        assert end == "recovered: uncordon"
        assert story.startswith("recovered: 6.1-good is the known-good by the operator's decision")


def test_bless_can_create_first_known_good() -> None:
    decision = step(FRESH, BLESS, ARMED)
    assert todo_of(decision) == "Keep good, PinKnownGood good, uncordon"
    assert decision.trial.previous is None


@pytest.mark.parametrize("running", [GOOD, NEW])
def test_failed_bless_after_observe_mode_leaves_nothing_pinned(running: BootSetWithEntry) -> None:
    unpinned = flat_replace(STEADY, pinned=False, previous=OTHER.boot_set, running=running)
    blessed = step(unpinned, BLESS, ARMED).trial
    after = step(blessed, KeepFailed(at=AT, boot=HERE, why="no room"), ARMED).trial
    assert (blessed.pinned, after.pinned, after.known_good) == (True, False, None)


# --- what cannot be done ------------------------------------------------------------------------

NOT_ARMED = "this host is not armed: its boot loader is its own (trialboot arm)"
NOT_KNOWN = "what runs is not known yet: try again in a moment"
NONE_BEFORE = "no previous known-good is kept: there is nothing to roll back to"
LEFT_ALREADY = "a rollback was made already (phase condemned): see «trialboot why»"
LEADS_BACK = "what runs is not the known-good: a reboot leads back to that"
UNPROVEN = replace(BLESSED, condemned=(condemned(GOOD),))
REFUSALS = {
    "go-alone: nothing armed": (STEADY, ALONE, "no update waits for a reboot here"),
    "release: nothing held": (STEADY, Released(at=AT), "nothing is held"),
    "roll-back: the first known-good": (STEADY, BACK_NOW, NONE_BEFORE),
    "roll-back: the one before is condemned": (UNPROVEN, BACK_NOW, NONE_BEFORE),
    "roll-back: under way": (LEAVING, BACK_NOW, LEFT_ALREADY),
    "roll-back: another one was booted by hand": (PICKED_OTHER, BACK_NOW, LEADS_BACK),
    "roll-back: another boot": (TRYING, replace(BACK_NOW, boot=LATER), NOT_KNOWN),
    "bless: not known what runs": (replace(STEADY, running=None), BLESS, NOT_KNOWN),
    "bless: another one is armed": (
        flat_replace(PICKED_OTHER, phase=Phase.ARMED, candidate=NEW),
        BLESS,
        "another update is armed: «trialboot hold» withdraws it, then bless",
    ),
    "bless: it is already": (STEADY, BLESS, "6.1-good is the known-good already"),
}


@pytest.mark.parametrize("name", REFUSALS)
def test_refused_command_gives_reason_and_changes_nothing(name: str) -> None:
    trial, event, why = REFUSALS[name]
    assert why_request_refused(trial, event, ARMED) == why
    decision = step(trial, event, ARMED)
    assert (decision.trial, decision.todo) == (trial, ())


@pytest.mark.parametrize("event", [HOLD, BACK_NOW, BLESS])
def test_observe_mode_refuses_the_commands_hold_rollback_and_bless(event: Event) -> None:
    assert why_request_refused(TRYING, event, OBSERVE) == NOT_ARMED
    assert step(TRYING, event, OBSERVE).trial == TRYING


@pytest.mark.parametrize(
    ("trial", "event"),
    [
        (WAITING, HOLD),
        (WAITING, ALONE),
        (HELD, Released(at=AT)),
        (TRYING, BACK_NOW),
        (TRYING, BLESS),
    ],
)
def test_applicable_command_is_not_refused(trial: Trial, event: Event) -> None:
    assert why_request_refused(trial, event, ARMED) == ""
