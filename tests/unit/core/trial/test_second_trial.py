"""Proof is final, an inconclusive failure gets one more trial, and two are conclusive."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial.faults import CUT_OFF, NO_CARD
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import (
    AT,
    BLIND,
    DEFAULTS,
    GOOD,
    HERE,
    IN_DOUBT,
    INCONCLUSIVE,
    LATER,
    NEW,
    OTHER,
    PAUSED,
    PIN_AND_TRY,
    RECOVERED,
    REFUSED,
    RETRY,
    SOUND,
    STEADY,
    STRANDED,
    TRYING,
    UNSURE,
    WAITING,
    WORSE,
    booted,
    condemned,
    end_of,
    judged,
    last_line,
    outcome,
    seen,
)
from trialboot.config import parse_config
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import KnownGoodComparison, Phase, ProtectionLevel
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.events import (
    FALLBACK,
    Blessed,
    Booted,
    Event,
    RolledBack,
    SnapshotTaken,
)
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.core.trial.next_boot_summary import make_booted_event
from trialboot.core.trial.queries.next_reboot import why_change_held_back
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.second_trial import (
    first_inconclusive_failure,
    open_inconclusive_failures,
    second_trial_at,
)
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Hold, KnownGoodComparisonState

HOUR, DAY = 3600, 86400
SECOND = replace(TRYING, forgiven=(INCONCLUSIVE,))
NO_SECOND = parse_config('mode = "armed"\nboot.second_trial = false').policy
PANIC, ORDERLY, RESET = (
    end_of(NEW, how) for how in (BootEndKind.PANIC, BootEndKind.ORDERLY, BootEndKind.UNKNOWN)
)


def after(trial: Trial, *events: Event) -> Trial:
    for event in events:
        trial = step(trial, event, DEFAULTS).trial
    return trial


def back(*ends: BootEnd, silent: float = 0) -> Booted:
    return replace(booted(GOOD), ends=ends, silent_seconds=silent)


def seen_after(seconds: float, wanted: Any = NEW) -> SnapshotTaken:
    return SnapshotTaken(at=add_seconds(AT, seconds), wanted=wanted)


INCONCLUSIVE_TRIALS = {
    "timeout": (TRYING, [judged(IN_DOUBT)]),
    "unsure": (TRYING, [judged(UNSURE)]),
    "fault elsewhere": (TRYING, [judged(CUT_OFF)]),
    "shared fault": (TRYING, [judged(NO_CARD), back(), judged(NO_CARD, LATER)]),
    "power cut": (TRYING, [back(RESET, silent=1799)]),
    "switched off for a day": (TRYING, [back(ORDERLY, silent=DAY)]),
    "no trace of its start": (WAITING, [back()]),
    "another kernel's panic": (WAITING, [back(end_of(GOOD, BootEndKind.PANIC))]),
    "an old panic": (WAITING, [back(replace(PANIC, found_in=HERE))]),
}
FINAL = {
    "proof": (TRYING, [judged(WORSE), back(), judged(SOUND, LATER)]),
    "panic": (TRYING, [back(PANIC)]),
    "early panic": (WAITING, [back(replace(PANIC, release=""))]),
    "watchdog": (TRYING, [back(end_of(NEW, BootEndKind.WATCHDOG))]),
    "not loaded": (WAITING, [booted(GOOD, instead=FALLBACK)]),
    "hang": (TRYING, [back(replace(ORDERLY, found_in=HERE), RESET, silent=1800)]),
    "early hang": (WAITING, [back(end_of(GOOD, BootEndKind.ORDERLY), silent=1800)]),
    "roll-back": (TRYING, [RolledBack(at=AT, boot=HERE, why="slow")]),
}


@pytest.mark.parametrize(
    ("trial", "events"), INCONCLUSIVE_TRIALS.values(), ids=INCONCLUSIVE_TRIALS
)
def test_first_inconclusive_failure_is_repeated_and_second_is_final(
    trial: Trial, events: list[Event]
) -> None:
    rest = (*events, back(), judged(SOUND, LATER))
    assert outcome(after(trial, *rest), seen_after(HOUR), DEFAULTS) == f"armed: {PIN_AND_TRY}"
    twice = after(replace(trial, forgiven=(INCONCLUSIVE,)), *rest)
    assert step(twice, seen_after(DAY), DEFAULTS) == Decision(trial=twice)
    assert (
        first_inconclusive_failure(twice, INCONCLUSIVE.fingerprint),
        open_inconclusive_failures(twice),
    ) == (INCONCLUSIVE, ())


@pytest.mark.parametrize(("trial", "events"), FINAL.values(), ids=FINAL)
def test_final_failure_is_not_repeated(trial: Trial, events: list[Event]) -> None:
    trial = after(trial, *events, back(), judged(SOUND, LATER))
    assert outcome(trial, seen_after(DAY), DEFAULTS) == "recovered"
    assert second_trial_at(trial, trial.condemned[0], DEFAULTS) == ""
    assert not any(each.in_doubt for each in (*trial.condemned, *trial.forgiven))


@pytest.mark.parametrize(
    ("event", "cause"),
    [
        (back(RESET), ""),
        (back(replace(PANIC, lines=("BUG", "Kernel panic"))), ": Kernel panic"),
        (back(silent=HOUR), ": it probably hung, for the host was away for 60 minutes"),
    ],
)
def test_failure_names_its_evidence(event: Booted, cause: str) -> None:
    assert after(TRYING, event).condemned[0].why == f"6.1-new went down before its verdict{cause}"


@pytest.mark.parametrize(
    ("protection", "seconds"),
    [
        (Protection(level=ProtectionLevel.FULL), 0),
        (Protection(level=ProtectionLevel.PANIC_ONLY), DAY),
        (BLIND, DAY),
    ],
)
def test_silence_under_a_watchdog_is_no_hang(protection: Any, seconds: float) -> None:
    next_boot = replace(NEXT_BOOT, protection=protection, silent_seconds=DAY)
    assert make_booted_event(next_boot).silent_seconds == seconds


@pytest.mark.parametrize(
    ("verdict", "pause"), [(SOUND, HOUR), (CUT_OFF, DAY), (UNSURE, DAY), (None, DAY)]
)
def test_pause_is_longer_while_the_node_is_not_sound(verdict: Any, pause: float) -> None:
    trial = replace(PAUSED, judged=verdict)
    assert second_trial_at(trial, INCONCLUSIVE, DEFAULTS) == add_seconds(AT, pause)
    assert step(trial, seen_after(pause - 1), DEFAULTS) == Decision(trial=trial)
    assert outcome(trial, seen_after(pause), DEFAULTS) == f"armed: {PIN_AND_TRY}"


@pytest.mark.parametrize(
    ("verdict", "passed", "phase"),
    [
        (CUT_OFF, (), Phase.RECOVERED),
        (None, (), Phase.RECOVERED),
        (CUT_OFF, ("*",), Phase.ARMED),
        (UNSURE, (), Phase.ARMED),
    ],
)
def test_second_trial_waits_while_the_known_good_has_the_same_fault(
    verdict: Any, passed: tuple[str, ...], phase: Phase
) -> None:
    shared = replace(
        INCONCLUSIVE, comparison=KnownGoodComparisonState(result=KnownGoodComparison.ELSEWHERE)
    )
    trial = replace(PAUSED, condemned=(shared,), judged=verdict, passed=passed)
    assert step(trial, seen_after(9 * DAY), DEFAULTS).trial.phase is phase


def test_second_trial_keeps_other_failures_and_inconclusive_ones() -> None:
    failed, other = condemned(OTHER), replace(condemned(GOOD), in_doubt=True)
    trial = replace(PAUSED, condemned=(failed, INCONCLUSIVE), forgiven=(other,))
    decision = step(trial, seen_after(HOUR), DEFAULTS)
    armed = decision.trial
    assert (armed.condemned, armed.forgiven) == ((failed,), (other, INCONCLUSIVE))
    assert (
        open_inconclusive_failures(trial)
        == open_inconclusive_failures(armed)
        == (other, INCONCLUSIVE)
    )
    assert last_line(decision).endswith("for a second trial; the first was inconclusive: bad")
    assert step(armed, seen_after(DAY), DEFAULTS) == Decision(trial=armed)


def test_second_trial_replaces_another_armed_candidate() -> None:
    armed = after(flat_replace(PAUSED, phase=Phase.ARMED, candidate=OTHER), seen_after(HOUR))
    assert (armed.candidate, armed.replaced) == (NEW, OTHER)


def test_pause_ends_if_the_clock_was_ahead_in_the_trial() -> None:
    assert outcome(PAUSED, seen_after(-DAY), DEFAULTS) == f"armed: {PIN_AND_TRY}"


@pytest.mark.parametrize(
    ("change", "wanted"),
    [({"phase": Phase.STRANDED}, NEW), ({"running": None}, NEW), ({}, BLIND), ({}, OTHER)],
)
def test_pause_ends_only_at_rest_for_the_wanted_boot_set(change: Any, wanted: Any) -> None:
    assert after(flat_replace(PAUSED, **change), seen_after(DAY, wanted)).condemned == (
        INCONCLUSIVE,
    )


def test_hold_delays_the_second_trial() -> None:
    held = replace(PAUSED, hold=Hold(at=AT, why="freeze"))
    assert outcome(held, seen_after(HOUR), DEFAULTS) == "steady"


def test_without_second_trial_each_failure_is_final_and_unsure_stays() -> None:
    assert open_inconclusive_failures(step(TRYING, back(), NO_SECOND).trial) == ()
    assert step(PAUSED, seen_after(DAY), NO_SECOND).trial == replace(RECOVERED, judged=SOUND)
    assert outcome(TRYING, judged(UNSURE), NO_SECOND) == "trial: cordon"


@pytest.mark.parametrize(
    ("trial", "event"),
    [
        (SECOND, judged(SOUND)),
        (
            flat_replace(TRYING, candidate=OTHER, running=OTHER, condemned=(INCONCLUSIVE,)),
            judged(SOUND),
        ),
        (replace(PAUSED, running=OTHER), Blessed(at=AT, boot=HERE, why="fine")),
        (PAUSED, RETRY),
        (replace(WAITING, forgiven=(INCONCLUSIVE,)), RETRY),
    ],
)
def test_blessing_and_retry_drop_all_inconclusive_failures(trial: Trial, event: Event) -> None:
    trial = after(trial, event)
    assert (trial.condemned, trial.forgiven) == ((), ())


def test_failure_before_a_retry_is_no_first_inconclusive_failure() -> None:
    trial = after(replace(TRYING, forgiven=(condemned(NEW),)), back())
    assert open_inconclusive_failures(trial) == trial.condemned != ()


def test_reboot_in_the_pause_would_not_try_the_change() -> None:
    why = "6.1-new gets a second trial after a pause"
    assert why_change_held_back(PAUSED, NEXT_BOOT) == why


def test_stranded_node_is_uncordoned_once_its_own_fault_is_over() -> None:
    elsewhere = judged(replace(WORSE, elsewhere=True))
    assert outcome(STRANDED, elsewhere) == "recovered: uncordon"
    assert after(STRANDED, elsewhere).condemned == STRANDED.condemned


def test_host_that_lost_one_shots_tries_the_next_update() -> None:
    trial = flat_replace(STEADY, loses_once="it loses one-shots", refused=REFUSED)
    assert after(trial, seen(BLIND), seen(NEW)).loses_once == trial.loses_once
    assert outcome(trial, seen(OTHER)) == "armed: PinKnownGood good, Keep other, BootOnce other"


def test_failure_leads_with_the_kernels_refusal() -> None:
    verdict = replace(WORSE, evidence=("the kernel refused cil_lxc",))
    assert (
        after(TRYING, judged(verdict)).condemned[0].why
        == "verdict worse: the kernel refused cil_lxc"
    )
