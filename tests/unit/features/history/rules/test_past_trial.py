"""Which boots belong to a trial, and the sentence on it."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.incident import incident
from tests.unit.features.history.rules.stories import STORIES, played
from tests.unit.report.states import observed
from trialboot.core.basic_host_facts import BootId
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.execution.observe_mode import OutcomeIfArmed
from trialboot.core.verdict import Verdict
from trialboot.features.history.rules.boots import BootResult, PastBoot
from trialboot.features.history.rules.past_trial import (
    PastTrial,
    find_trial_for_boot_index,
    format_reason_for_boot_outcome,
    format_trial_headline,
    index_of_last_failure_or_trial,
)


def past(end: BootResult, name: str = "a", **other: object) -> PastBoot:
    made = PastBoot(boot=BootId(name), at="2026-01-01T00:00:00Z", release=f"6.1-{name}", end=end)
    return replace(made, **other)


def failed(name: str = "b", **other: object) -> PastBoot:
    return past(BootResult.CONDEMNED, name, **{"trial": True, "condemned_at": "x", **other})


WENT_BACK = (
    "The trial of 6.1-new on n failed, and the node rolled back by itself to 6.1-good, "
    "which has passed its checks."
)
ROLLS_BACK = "The trial of 6.1-new on n failed, and the node rolls back to 6.1-good."
SENTENCES = {
    "a trial is told from its start": "6.1-new is on trial on n, and has no verdict yet.",
    "a sound candidate is blessed": ("6.1-new was tried on n, passed and became the known-good."),
    "a sound candidate has no room": (
        "6.1-new passed on n, but could not be kept as the known-good."
    ),
    "observe mode ends a trial": "The trial of 6.1-new on n was cut short, without a decision.",
    "a verdict is unsure": "It is not known if 6.1-new keeps the network of n.",
    "a candidate is worse": ROLLS_BACK,
    "the known-good is proven after a rollback": WENT_BACK,
    "the known-good is not proven yet": ROLLS_BACK.replace("rolls", "rolled"),
    "the known-good fails too": (
        "The trial of 6.1-new on n decided nothing: 6.1-good had the same fault; "
        "the node needs a human."
    ),
    "a candidate never comes up": WENT_BACK,
    "the next boot is armed": "The network of n is as it should be on 6.1-good; no trial was on.",
}


@pytest.mark.parametrize(("story", "sentence"), SENTENCES.items(), ids=SENTENCES)
def test_headline_describes_each_trial_outcome(story: str, sentence: str) -> None:
    steps, _ = STORIES[story]
    history = played(*steps).history
    assert (
        format_trial_headline(
            find_trial_for_boot_index(history, index_of_last_failure_or_trial(history)), "n"
        )
        == sentence
    )


@pytest.mark.parametrize(
    ("boot", "sentence"),
    [
        (past(BootResult.WORSE), "The network of n is worse on 6.1-a; no trial was on."),
        (past(BootResult.RECOVERED), "6.1-a passed its checks on n after a rollback."),
        (
            past(BootResult.STRANDED),
            "n needs a human: 6.1-a runs, and no working fallback is left.",
        ),
        (
            failed(boot="", release="6.1-b"),
            "The trial of 6.1-b on n failed, and the node rolled back to the known-good.",
        ),
        (
            failed(trial=False),
            "6.1-b was given up on n, and the node rolls back to the known-good.",
        ),
    ],
    ids=lambda part: str(part.end) if isinstance(part, PastBoot) else "",
)
def test_headline_describes_history_of_a_single_boot(boot: PastBoot, sentence: str) -> None:
    assert format_trial_headline(find_trial_for_boot_index((boot,), 0), "n") == sentence


def test_trial_lookup_prefers_failed_trial_then_any_trial_then_last_boot() -> None:
    sound, blessed = past(BootResult.SOUND), past(BootResult.BLESSED, trial=True)
    assert index_of_last_failure_or_trial((sound, failed(), blessed, sound)) == 1
    assert index_of_last_failure_or_trial((sound, blessed, sound)) == 1
    assert index_of_last_failure_or_trial((sound, sound)) == 1


def test_rollback_boot_is_grouped_with_the_failed_trial() -> None:
    history = incident().history
    told = find_trial_for_boot_index(history, 1)
    assert told == find_trial_for_boot_index(history, 2)
    assert told.boots == history
    assert [moment.text.partition(" ")[0] for moment in told.story] == [
        "armed:",
        "trial:",
        "failed:",
        "back",
        "recovered:",
    ]


def test_boots_after_failed_trial_are_grouped_until_recovery_or_next_trial() -> None:
    unsure, lost, back = (
        past(BootResult.UNSURE),
        past(BootResult.STRANDED),
        past(BootResult.RECOVERED),
    )
    first = failed()
    assert find_trial_for_boot_index((first, unsure, lost, back, back), 0).after == (
        unsure,
        lost,
        back,
    )
    assert find_trial_for_boot_index((first, unsure, failed()), 0).after == (unsure,)
    assert find_trial_for_boot_index((past(BootResult.BLESSED, trial=True), back), 0) == PastTrial(
        boot=past(BootResult.BLESSED, trial=True)
    )


def test_reason_for_boot_outcome_prefers_a_failure_to_a_sound_verdict() -> None:
    sound, worse = (
        Judgement(boot=BootId("a"), at="", verdict=Verdict(outcome=outcome, reasons=reasons))
        for outcome, reasons in ((Outcome.SOUND, ("all passed",)), (Outcome.WORSE, ("a", "b")))
    )
    assert format_reason_for_boot_outcome(past(BootResult.SOUND)) == ""
    assert (
        format_reason_for_boot_outcome(past(BootResult.SOUND, verdicts=(sound,))) == "all passed"
    )
    assert (
        format_reason_for_boot_outcome(past(BootResult.SOUND, verdicts=(worse, sound)))
        == "a (and 1 more)"
    )
    assert (
        format_reason_for_boot_outcome(
            past(BootResult.CONDEMNED, why="by hand", verdicts=(sound,))
        )
        == "by hand"
    )


def test_rollback_by_hand_is_not_said_to_have_happened_by_itself() -> None:
    boot = failed(why="rolled back by the operator: packet loss", by_operator=True)
    assert format_trial_headline(
        PastTrial(boot=boot, after=(past(BootResult.RECOVERED),)), "n1"
    ) == (
        "The operator rolled back 6.1-b on n1, and the node rolled back to 6.1-a, which has "
        "passed its checks."
    )


@pytest.mark.parametrize(
    ("first", "index"), [(OutcomeIfArmed.ROLL_BACK, 0), (OutcomeIfArmed.KEEP, 1)]
)
def test_observed_boots_are_chosen_like_trials(first: OutcomeIfArmed, index: int) -> None:
    history = tuple(past(BootResult.SOUND, name) for name in "abc")
    changed = (observed(first, boot="a"), observed(OutcomeIfArmed.KEEP, boot="b"))
    assert index_of_last_failure_or_trial(history, changed) == index


def test_boot_without_recorded_changes_differs_by_its_kernel() -> None:
    boot = PastBoot(
        boot=BootId("b"), at="1", release="6.12", end=BootResult.BLESSED, known_good="6.1"
    )
    (change,) = PastTrial(boot=boot).differences.changes
    assert (change.before, change.after) == ("6.1", "6.12")
