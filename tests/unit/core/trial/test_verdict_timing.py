"""Tests which verifications count for a trial, and when the next one is due."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import (
    AT,
    BACK,
    BLIND,
    HERE,
    LATER,
    RECOVERED,
    SOUND,
    STEADY,
    TRYING,
    UNSURE,
    WAITING,
    WORSE,
    judged,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.execution.verdict_timing import (
    SHORTEST_PAUSE,
    can_next_verification_wait,
    is_repeated_sound_verdict,
    is_running_boot_set_known,
    is_verdict_valid_during_shutdown,
    make_judgement_for_worker_failure,
    may_retry_after_worker_failure,
    needs_recheck_when_api_returns,
    seconds_to_next_verification,
    verification_began_too_early,
)
from trialboot.core.trial.state_types import Drill, DrillFault

CUT_OFF = flat_replace(
    STEADY, drill=Drill(failure=DrillFault.NETWORK, at=AT, boot=LATER, cut_off=HERE)
)


@pytest.mark.parametrize(
    ("trial", "boot", "expected"),
    [(STEADY, HERE, True), (STEADY, LATER, False), (replace(STEADY, running=None), HERE, False)],
)
def test_running_boot_set_is_known_only_if_recorded_in_current_boot(trial, boot, expected) -> None:
    assert is_running_boot_set_known(trial, boot) is expected


@pytest.mark.parametrize(
    ("trial", "boot", "expected"),
    [
        (replace(STEADY, judged=WORSE), HERE, True),
        (replace(STEADY, judged=SOUND), LATER, False),
        (STEADY, HERE, False),
        (replace(TRYING, judged=UNSURE), HERE, False),
    ],
)
def test_only_repeated_verification_at_rest_may_be_postponed(trial, boot, expected) -> None:
    assert can_next_verification_wait(trial, boot) is expected


def test_only_sound_verdict_is_accepted_during_shutdown() -> None:
    results = (judged(SOUND), judged(WORSE), judged(UNSURE), None)
    assert [is_verdict_valid_during_shutdown(each) for each in results] == [
        True,
        False,
        False,
        False,
    ]


@pytest.mark.parametrize(
    ("trial", "began_unknown", "expected"),
    [
        (TRYING, True, True),
        (BACK, True, True),
        (CUT_OFF, True, True),
        (TRYING, False, False),
        (replace(TRYING, running=None), True, False),
        (STEADY, True, False),
    ],
)
def test_verification_is_too_early_if_started_before_trial_was_detected(
    trial, began_unknown, expected
) -> None:
    assert verification_began_too_early(trial, HERE, began_unknown=began_unknown) is expected


@pytest.mark.parametrize(
    ("trial", "cancellations", "seconds_left", "expected"),
    [
        (TRYING, 0, 0.1, True),
        (TRYING, 0, 0.0, False),
        (TRYING, 0, -1.0, False),
        (CUT_OFF, 0, 100.0, True),
        (WAITING, 0, 100.0, False),
        (RECOVERED, 0, 100.0, False),
        (STEADY, 1, -1.0, True),
        (TRYING, 2, 100.0, False),
    ],
)
def test_verification_is_retried_if_cancelled_once_or_failed_before_trial_deadline(
    trial, cancellations, seconds_left, expected
) -> None:
    excused = may_retry_after_worker_failure(
        trial, cancellations=cancellations, seconds_left=seconds_left
    )
    assert excused is expected


def test_failed_verify_worker_gives_unsure_verdict_with_reason() -> None:
    found = make_judgement_for_worker_failure(HERE, AT, "it was killed")
    assert (found.boot, found.at, found.verdict.outcome) == (HERE, AT, Outcome.UNSURE)
    assert found.verdict.reasons == ("this boot was not judged: it was killed",)


def test_only_an_unsound_verdict_is_rechecked_when_the_api_server_returns() -> None:
    trials = [replace(TRYING, judged=each) for each in (None, SOUND, WORSE, UNSURE)]
    assert [needs_recheck_when_api_returns(each) for each in trials] == [False, False, True, True]


@pytest.mark.parametrize(
    ("unlearned", "seconds"),
    [
        (None, 600),
        (BLIND, 600),
        (NoBaselineReason(why="an agent restarts"), 600),
        (NoBaselineReason(why="young", seconds=200), 200),
        (NoBaselineReason(why="young", seconds=1), SHORTEST_PAUSE),
        (NoBaselineReason(why="young", seconds=900), 600),
    ],
)
def test_next_verification_is_sooner_if_baseline_learning_is_due(unlearned, seconds) -> None:
    assert seconds_to_next_verification(600, unlearned) == seconds


@pytest.mark.parametrize(("repeat", "seconds"), [(600, 120), (30, 30)])
def test_broken_node_is_verified_more_often(repeat, seconds) -> None:
    assert seconds_to_next_verification(repeat, None, is_broken=True) == seconds


def test_nothing_is_new_only_between_sound_verdicts_without_an_update() -> None:
    sound, same = replace(STEADY, judged=SOUND), replace(NEXT_BOOT, changes=())
    armed = replace(WAITING, judged=SOUND)
    assert is_repeated_sound_verdict(
        sound, replace(sound, judged=replace(SOUND, notes=("n",))), same
    )
    assert not is_repeated_sound_verdict(replace(sound, judged=None), sound, same)
    assert not is_repeated_sound_verdict(sound, replace(sound, judged=WORSE), same)
    assert not is_repeated_sound_verdict(sound, replace(sound, boot=LATER), same)
    assert not is_repeated_sound_verdict(armed, armed, same)
    assert not is_repeated_sound_verdict(sound, sound, None)
    assert not is_repeated_sound_verdict(sound, sound, replace(same, changes=Unknown("why")))
    assert is_repeated_sound_verdict(sound, sound, replace(same, provisional="why"))
    assert not is_repeated_sound_verdict(sound, sound, replace(same, baseline_wait="why"))
