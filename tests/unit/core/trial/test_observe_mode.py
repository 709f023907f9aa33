"""Observe mode records what an armed node would have done."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial.faults import CUT_OFF
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    AT,
    BLESSED,
    BLIND,
    DEFAULTS,
    FRESH,
    GOOD,
    HERE,
    IN_DOUBT,
    LACKING,
    LATER,
    NEW,
    OTHER,
    SOUND,
    TRYING,
    UNSURE,
    WORSE,
    booted,
    end_of,
    judged,
    seen,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.events import Booted, Event, Judgement
from trialboot.core.trial.execution.observe_mode import (
    MAX_BOOTS,
    ObservedBoot,
    ObservedBoots,
    OutcomeIfArmed,
    observe_boot,
    observe_verdict,
    treat_observed_boot_as_trial,
)
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.transitions import step

POLICY = replace(DEFAULTS, armed=False)
START = ObservedBoots(good=GOOD.boot_set)
CHANGED = booted(NEW, HERE)
BOOT = ObservedBoot(boot=HERE, at=AT, target=NEW, good=GOOD.boot_set)
PENDING = replace(START, unproven=HERE, boots=(BOOT,))
KEPT = replace(BOOT, result=OutcomeIfArmed.KEEP)
PANICKED = replace(booted(GOOD), ends=(end_of(NEW, BootEndKind.PANIC),))


def observe(*events: Event, start: ObservedBoots = START, wanted: Any = NEW) -> ObservedBoots:
    trial, observed = Trial(), start
    for event in events:
        decision = step(trial, event, POLICY)
        assert decision.todo == ()
        trial = decision.trial
        if isinstance(event, Booted):
            observed = observe_boot(observed, trial, event, wanted, POLICY)
        elif isinstance(event, Judgement):
            observed = observe_verdict(observed, trial, event, POLICY)
    return observed


def test_first_sound_boot_is_the_baseline() -> None:
    assert observe(booted(GOOD, HERE), judged(SOUND), booted(GOOD), start=ObservedBoots()) == START


def test_changed_boot_is_on_trial_until_its_own_verdict() -> None:
    assert observe(CHANGED, CHANGED, judged(SOUND, LATER)) == PENDING
    assert treat_observed_boot_as_trial(PENDING, FRESH) == flat_replace(
        FRESH, phase=Phase.TRIAL, candidate=FRESH.running
    )
    assert treat_observed_boot_as_trial(PENDING, Trial()) == Trial()
    assert treat_observed_boot_as_trial(ObservedBoots(boots=(KEPT,)), FRESH) == FRESH


def test_unknown_boot_is_not_recorded() -> None:
    assert observe(booted(BLIND, HERE), judged(SOUND)) == START


def test_sound_boot_would_have_been_kept() -> None:
    observed = observe(CHANGED, judged(SOUND), CHANGED, judged(WORSE))
    assert observed == ObservedBoots(good=NEW.boot_set, boots=(KEPT,))


@pytest.mark.parametrize(
    "event", [*map(judged, (WORSE, IN_DOUBT, UNSURE, CUT_OFF)), booted(GOOD), PANICKED]
)
def test_failure_is_that_of_an_armed_node(event: Event) -> None:
    (failed,) = step(TRYING, event, DEFAULTS).trial.condemned
    boot = replace(
        BOOT,
        result=OutcomeIfArmed.ROLL_BACK,
        why=failed.why,
        reasons=failed.reasons,
        in_doubt=failed.in_doubt,
    )
    unproven = HERE if isinstance(event, Judgement) else ""
    assert observe(CHANGED, event) == replace(START, unproven=unproven, boots=(boot,))


def test_failed_change_counts_once_and_is_unproven_until_it_is_sound() -> None:
    events = (CHANGED, judged(WORSE), booted(NEW), judged(SOUND, LATER))
    failed = observe(*events[:2])
    assert observe(*events[:3]) == replace(failed, unproven=LATER)
    assert observe(*events) == ObservedBoots(good=NEW.boot_set, boots=failed.boots)


def test_inconclusive_failure_would_have_had_one_second_trial() -> None:
    boots = observe(CHANGED, booted(NEW), booted(NEW, "third"), booted(OTHER, "next")).boots
    assert [(boot.boot, boot.result, boot.in_doubt) for boot in boots] == [
        (HERE, OutcomeIfArmed.ROLL_BACK, True),
        (LATER, OutcomeIfArmed.ROLL_BACK, False),
        ("next", OutcomeIfArmed.PENDING, False),
    ]


def test_refused_change_would_not_have_been_tried() -> None:
    boot = replace(
        BOOT, result=OutcomeIfArmed.NOT_TRY, why="ice is missing", reasons=LACKING.objections
    )
    assert observe(seen(LACKING), CHANGED, judged(WORSE)) == replace(PENDING, boots=(boot,))
    assert observe(seen(replace(OTHER, objections=("no",))), CHANGED) == PENDING


def test_panic_before_the_daemon_counts_once() -> None:
    why = "6.1-new went down before its verdict: a panic"
    boot = replace(BOOT, boot="", result=OutcomeIfArmed.ROLL_BACK, why=why)
    assert observe(PANICKED, PANICKED) == replace(START, boots=(boot,))


@pytest.mark.parametrize(
    ("wanted", "release"), [(BLIND, "6.1-new"), (GOOD, "6.1-good"), (NEW, "6.1-good"), (NEW, "")]
)
def test_panic_that_may_be_the_old_kernels_blames_no_change(wanted: Any, release: str) -> None:
    event = replace(PANICKED, ends=(replace(PANICKED.ends[0], release=release),))
    assert observe(event, wanted=wanted) == START


def test_armed_node_only_follows_its_known_good() -> None:
    before = replace(PENDING, boots=(KEPT, BOOT))
    after = ObservedBoots(good=NEW.boot_set, boots=(KEPT,))
    assert observe_boot(before, BLESSED, CHANGED, NEW, DEFAULTS) == after
    assert observe_verdict(before, BLESSED, judged(WORSE), DEFAULTS) == after
    assert observe_boot(START, FRESH, CHANGED, NEW, DEFAULTS) == START


def test_arming_does_not_excuse_a_failed_change() -> None:
    failed = observe(CHANGED, judged(WORSE))
    assert observe_boot(failed, FRESH, booted(NEW), NEW, DEFAULTS) == replace(
        failed, unproven=LATER
    )


def test_only_the_newest_boots_are_kept() -> None:
    full = replace(START, boots=(KEPT,) * MAX_BOOTS)
    assert observe(CHANGED, start=full).boots == (*full.boots[1:], BOOT)


def test_differences_count_from_the_boot_of_the_last_good_change() -> None:
    first, second = observe(CHANGED, judged(SOUND), booted(OTHER, LATER)).boots
    assert (first.differences.since, second.differences.since) == ("", first.at)
