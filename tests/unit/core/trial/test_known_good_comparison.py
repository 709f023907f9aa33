"""The known-good's boot after a rollback decides whether the change is to blame."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.faults import (
    BLAMED,
    BROKEN_ON_BOTH,
    CUT_OFF,
    CUT_OFF_ON_BOTH,
    GOOD,
    NEW,
    NO_CARD,
    ON_TRIAL,
    SOUND,
    UNSURE,
    Step,
    play,
    worse_by,
)
from tests.unit.core.trial.incident import NEXT_BOOT
from trialboot.core.record_codec import to_json_value
from trialboot.core.status_enums import KnownGoodComparison, Outcome, Phase
from trialboot.core.trial.actions import BootOnce, Reboot
from trialboot.core.trial.events import Blessed, Retried, SnapshotTaken
from trialboot.core.trial.queries.next_reboot import why_change_held_back
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict
from trialboot.features.history.rules.boots import last_sound_boot_start_time
from trialboot.features.history.rules.past_trial import (
    find_trial_for_boot_index,
    format_reason_for_boot_outcome,
    format_trial_headline,
)

NO_DNS = worse_by("no DNS", elsewhere=True)
NO_CARD_AND_DNS = worse_by("no card", "no DNS")
NO_VLAN = replace(NO_CARD, is_bearable=True)
STRICT = TrialSettings(armed=True, cordon_at_rest=True)
SAME = "the known-good had the same fault"


@pytest.mark.parametrize(
    ("candidate", "known_good", "phase", "control", "reason", "message"),
    [
        (CUT_OFF, SOUND, Phase.RECOVERED, None, "Recovered", "back on 6.1-good: trial of"),
        (CUT_OFF, CUT_OFF, Phase.RECOVERED, KnownGoodComparison.ELSEWHERE, "FaultElsewhere", SAME),
        (
            NO_CARD,
            NO_CARD,
            Phase.STRANDED,
            KnownGoodComparison.NODE,
            "Stranded",
            f"{SAME}: no card",
        ),
        (
            NO_VLAN,
            NO_VLAN,
            Phase.RECOVERED,
            KnownGoodComparison.NODE,
            "NetworkWorse",
            "nothing shows that the node cannot work",
        ),
        (NO_DNS, NO_CARD_AND_DNS, Phase.STRANDED, KnownGoodComparison.NODE, "Stranded", SAME),
        (CUT_OFF, NO_CARD, Phase.STRANDED, None, "Stranded", "fails too, in another way"),
        (NO_CARD, CUT_OFF, Phase.RECOVERED, None, "FaultElsewhere", "in another way"),
        (NO_CARD_AND_DNS, NO_CARD, Phase.STRANDED, None, "Stranded", "only a part"),
        (NO_CARD_AND_DNS, NO_DNS, Phase.RECOVERED, None, "FaultElsewhere", "only a part"),
        (NO_CARD, UNSURE, Phase.RECOVERED, None, "RecoveredUnsure", "no fault found: unread"),
    ],
)
def test_verdicts_on_candidate_and_known_good_determine_phase_and_cordon(
    candidate: Verdict,
    known_good: Verdict,
    *,
    phase: Phase,
    control: KnownGoodComparison | None,
    reason: str,
    message: str,
) -> None:
    node = play(*ON_TRIAL, candidate, GOOD, known_good)
    assert (node.trial.phase, node.trial.condemned[-1].control) == (phase, control)
    assert node.trial.cordon is (phase is not Phase.RECOVERED)
    assert node.desired.reason == reason
    assert message in node.desired.message
    assert node.trial.known_good == GOOD.boot_set


@pytest.mark.parametrize(
    ("verdict", "control"),
    [(CUT_OFF, KnownGoodComparison.DOUBTED), (NO_CARD, KnownGoodComparison.PENDING)],
)
def test_comparison_is_open_until_the_known_good_is_judged(
    verdict: Verdict, control: KnownGoodComparison
) -> None:
    trial = play(*ON_TRIAL, verdict, GOOD).trial
    assert (trial.phase, trial.condemned[-1].control) == (Phase.CONDEMNED, control)


def test_faults_are_compared_by_subject_not_by_message_text() -> None:
    reworded = replace(NO_CARD, reasons=("no card for 9 minutes",))
    assert play(*ON_TRIAL, NO_CARD, GOOD, reworded).trial.condemned[-1].is_shared


def test_verdicts_without_checks_are_compared_by_their_reasons() -> None:
    one, other = (Verdict(outcome=Outcome.WORSE, reasons=(why,)) for why in ("one", "other"))
    assert play(*ON_TRIAL, one, GOOD, one).trial.condemned[-1].is_shared
    assert not play(*ON_TRIAL, one, GOOD, other).trial.condemned[-1].is_shared


@pytest.mark.parametrize(
    "failure",
    [(GOOD,), (TrialSettings(armed=True, unsure_rolls_back=True), UNSURE, GOOD)],
    ids=["it went down", "it was unsure"],
)
def test_crash_or_unsure_verdict_is_not_treated_as_shared_fault(failure: tuple[Step, ...]) -> None:
    node = play(*ON_TRIAL, *failure, replace(UNSURE, outcome=Outcome.WORSE))
    assert node.trial.condemned[-1].control is None
    assert node.desired.message == "trial of 6.1-new: the known-good fails too: unread"


@pytest.mark.parametrize(
    ("story", "control"),
    [(CUT_OFF_ON_BOTH, KnownGoodComparison.OVER), (BROKEN_ON_BOTH, KnownGoodComparison.NODE)],
)
def test_sound_verdict_after_shared_fault_recovers_without_blaming_change(
    story: tuple[Step, ...], control: KnownGoodComparison
) -> None:
    node = play(*story, SOUND)
    assert (node.trial.phase, node.trial.cordon) == (Phase.RECOVERED, False)
    assert node.trial.condemned[-1].control is control


def test_change_is_reported_as_unproven_once_shared_fault_is_fixed() -> None:
    message = play(*BROKEN_ON_BOTH, SOUND).desired.message
    assert (
        message == f"back on 6.1-good; the update is not blamed: trial of 6.1-new: {SAME}: no card"
    )


@pytest.mark.parametrize("story", [CUT_OFF_ON_BOTH, BROKEN_ON_BOTH])
def test_shared_fault_causes_one_reboot_and_no_new_trial_until_retry(
    story: tuple[Step, ...],
) -> None:
    wants = SnapshotTaken(at="", wanted=NEW)
    later = (*story, CUT_OFF, wants, SOUND, wants, GOOD, SOUND, wants)
    kinds = [type(action) for action in play(*later).actions]
    assert (kinds.count(Reboot), kinds.count(BootOnce)) == (1, 1)
    assert play(*later, Retried(at=""), wants).trial.phase is Phase.ARMED


@pytest.mark.parametrize(
    "end",
    [(NEW,), (GOOD, Blessed(at="", boot="", why="fine")), (TrialSettings(), GOOD)],
    ids=["the rollback does not stick", "the operator blesses", "observe mode"],
)
def test_change_is_blamed_when_comparison_with_known_good_is_abandoned(
    end: tuple[Step, ...],
) -> None:
    assert play(*ON_TRIAL, CUT_OFF, *end).trial.condemned[-1].comparison is None


def test_change_with_shared_fault_is_held_back_as_unproven_instead_of_failed() -> None:
    next_boot = replace(NEXT_BOOT, wanted=NEW)
    for story in ((*ON_TRIAL, CUT_OFF), CUT_OFF_ON_BOTH):
        assert why_change_held_back(play(*story).trial, next_boot).startswith(
            "6.1-new did not pass here"
        )
    assert why_change_held_back(play(*BLAMED).trial, next_boot).startswith(
        "6.1-new has failed here"
    )


def test_comparison_with_known_good_is_not_stored_once_change_is_blamed() -> None:
    assert to_json_value(play(*BLAMED).trial.condemned[-1])["comparison"] is None


@pytest.mark.parametrize("story", [CUT_OFF_ON_BOTH, BROKEN_ON_BOTH, (*ON_TRIAL, CUT_OFF)])
def test_retry_removes_known_good_comparison_from_record(story: tuple[Step, ...]) -> None:
    assert "Comparison" not in str(to_json_value(play(*story, Retried(at="")).trial))


def test_retry_after_shared_fault_does_not_record_change_as_previously_failed() -> None:
    assert play(*CUT_OFF_ON_BOTH, Retried(at="")).trial.forgiven == ()


def test_possibly_external_fault_does_not_cordon_node_at_rest() -> None:
    assert play(STRICT, GOOD, SOUND, NO_CARD).trial.cordon
    assert not play(STRICT, GOOD, SOUND, NO_DNS).trial.cordon
    assert not play(STRICT, *CUT_OFF_ON_BOTH, CUT_OFF).trial.cordon


# --- history and notifications ------------------------------------------------------------------


@pytest.mark.parametrize(
    ("story", "end"), [(CUT_OFF_ON_BOTH, "."), (BROKEN_ON_BOTH, "; the node needs a human.")]
)
def test_history_does_not_blame_change_for_shared_fault(story: tuple[Step, ...], end: str) -> None:
    past = find_trial_for_boot_index(play(*story).history, 1)
    assert format_reason_for_boot_outcome(past.boot).startswith(SAME)
    said = f"The trial of 6.1-new on n1 decided nothing: 6.1-good had the same fault{end}"
    assert format_trial_headline(past, "n1") == said


def test_history_blames_change_if_known_good_fails_differently() -> None:
    past = find_trial_for_boot_index(play(*ON_TRIAL, CUT_OFF, GOOD, NO_CARD).history, 1)
    assert "6.1-new on n1 failed, and 6.1-good fails too" in format_trial_headline(past, "n1")


def test_last_sound_boot_time_ignores_boots_after_the_failure() -> None:
    node = play(*BROKEN_ON_BOTH, SOUND)
    assert (
        last_sound_boot_start_time(node.history, node.trial.condemned[-1].at) == node.history[0].at
    )
    assert last_sound_boot_start_time(node.history[1:], node.trial.condemned[-1].at) == ""


def test_notifications_do_not_blame_change_for_external_fault() -> None:
    sent = play(*CUT_OFF_ON_BOTH, SOUND).sent[2:]
    assert [each.event for each in sent] == [
        "trial-failed",
        "recovered",
        "network-worse",
        "resolved",
    ]
    assert sent[0].text.startswith("the trial of 6.1-new found a fault that may lie elsewhere")
    assert "6.1-new is neither kept nor to blame" in sent[1].text
