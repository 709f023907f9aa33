"""What is remembered of each boot: whole stories, played by the machine that decides."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.incident import (
    BACK_BOOT,
    BAD_BOOT,
    GOOD_BOOT,
    NEXT_BOOT,
    TRIAL,
    Node,
    incident,
    worse,
)
from tests.unit.core.trial.samples import GOOD, NEW, SOUND, UNSURE, WORSE
from tests.unit.features.history.rules.stories import (
    ARMED,
    NEVER_CAME_UP,
    ON_TRIAL,
    STORIES,
    A,
    B,
    C,
    at,
    played,
)
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.events import Booted, Event
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import (
    NO_BOOT,
    DrillFault,
    DrillResult,
    Failure,
    TimelineEntry,
)
from trialboot.core.verdict import Check, CheckAnswer, Verdict
from trialboot.features.history.rules.boots import (
    MAX_BOOTS,
    MAX_CHANGES,
    MAX_VERDICTS,
    BootResult,
    PastBoot,
    RunningBoot,
    merge_histories,
    update_history,
)


def ends(node: Node) -> str:
    return ", ".join(f"{past.boot[-1:] or '-'} {past.end}" for past in node.history)


@pytest.mark.parametrize(("steps", "expected"), STORIES.values(), ids=STORIES)
def test_each_boot_is_recorded_with_expected_outcome(
    steps: tuple[Event, ...], expected: str
) -> None:
    assert ends(played(*steps)) == expected


def test_verdict_on_later_unidentified_boot_is_not_credited_to_the_trial() -> None:
    node = played(*ON_TRIAL)
    node.boot, node.started = C, at(6)
    node.tell(Booted(at=at(6), boot=C, running=Unknown("no permission"), once_pending=False))
    node.judge(SOUND, at(7))
    assert ends(node) == "a sound, b on trial, c sound"


def test_failed_trial_is_recorded_with_changes_verdict_and_events() -> None:
    before, trial, after = incident().history
    assert [past.boot for past in (before, trial, after)] == [GOOD_BOOT, BAD_BOOT, BACK_BOOT]
    assert (trial.trial, trial.seconds, trial.release[:1]) == (True, 111.7, "7")
    assert trial.known_good == before.release == after.release
    assert trial.summary == NEXT_BOOT.sentence
    assert trial.changes == NEXT_BOOT.changes
    told = worse()
    (judged,) = trial.verdicts
    assert judged.verdict.reasons == told.reasons
    assert judged.verdict.evidence == told.evidence
    assert [check.name for check in judged.verdict.checks] == [
        check.name for check in told.checks if check.answer is CheckAnswer.FAIL
    ]
    assert [moment.text.partition(":")[0] for moment in trial.story] == [
        "armed",
        "trial",
        "failed",
    ]
    assert [moment.boot for moment in after.story] == [BACK_BOOT, BACK_BOOT]
    assert after.seconds == 73.0


def test_empty_history_is_backfilled_from_trial_record() -> None:
    node = Node()
    node.trial, node.boot, node.next_boot = TRIAL, TRIAL.boot, NEXT_BOOT
    node.remember("2026-12-21T05:00:00Z")
    trial, after = node.history
    assert (trial.boot, trial.end, after.end) == (
        BAD_BOOT,
        BootResult.CONDEMNED,
        BootResult.RECOVERED,
    )
    assert trial.verdicts[0].verdict.reasons == TRIAL.condemned[0].reasons
    assert trial.at == "2026-12-21T03:57:13Z"
    assert trial.changes == NEXT_BOOT.changes


def test_failure_missing_from_timeline_gets_minimal_history_entry() -> None:
    node = Node()
    node.trial = replace(TRIAL, story=())
    node.remember("2026-12-21T05:00:00Z")
    failed, _ = node.history
    assert (failed.boot, failed.at) == (NO_BOOT, TRIAL.condemned[0].at)
    assert (failed.story, failed.known_good, failed.summary) == ((), "", "")


def test_manual_rollback_is_recorded_as_a_failure_but_not_as_a_trial() -> None:
    node = played(*ARMED)
    failed = Failure(
        fingerprint=GOOD.boot_set.fingerprint, release="6.1-good", why="by hand", at=at(5)
    )
    node.trial = flat_replace(
        node.trial, phase=Phase.CONDEMNED, condemned=(failed,), known_good=None
    )
    node.remember(at(5))
    (past,) = node.history
    assert (past.end, past.why, past.trial) == (BootResult.CONDEMNED, "by hand", False)


def test_history_is_capped_and_evicted_failure_is_not_added_again() -> None:
    node = played(*NEVER_CAME_UP)
    for number in range(MAX_BOOTS):
        node.start(BootId(f"later-{number}"), GOOD, f"2026-02-01T00:{number:02}:00Z")
        node.judge(SOUND, f"2026-02-01T00:{number:02}:30Z")
    assert len(node.history) == MAX_BOOTS
    assert {past.end for past in node.history} == {BootResult.SOUND}


def test_repeated_verdicts_are_merged_into_most_detailed_one_and_list_is_capped() -> None:
    node = played(*ARMED)
    full = Verdict(outcome=Outcome.WORSE, reasons=("a", "b"))
    for verdict in (WORSE, full, WORSE, SOUND):
        node.judge(verdict, at(5))
    outcomes = [judged.verdict.outcome for judged in node.history[0].verdicts]
    assert outcomes == [Outcome.SOUND, Outcome.WORSE, Outcome.SOUND]
    assert node.history[0].verdicts[1].verdict == full
    for _ in range(MAX_VERDICTS):
        node.judge(UNSURE, at(6))
        node.judge(WORSE, at(7))
    kept = node.history[0].verdicts
    assert len(kept) == MAX_VERDICTS
    assert (kept[0].at, kept[-1].at) == (at(2), at(7))


def test_stored_check_keeps_reasons_but_drops_notes_and_state() -> None:
    node = played(*ARMED)
    check = Check(name="links", answer=CheckAnswer.FAIL, reasons=("r",), notes=("n",), state="s")
    node.judge(Verdict(outcome=Outcome.WORSE, reasons=("r",), checks=(check,)), at(5))
    (kept,) = node.history[0].verdicts[-1].verdict.checks
    assert kept == Check(name="links", answer=CheckAnswer.FAIL, reasons=("r",))


@pytest.mark.parametrize(
    "next_boot",
    [
        None,
        replace(NEXT_BOOT, wanted=Unknown("no permission")),
        replace(NEXT_BOOT, wanted=GOOD),
        replace(NEXT_BOOT, wanted=NEW, changes=Unknown("no permission")),
    ],
    ids=["nobody looked", "not known", "another one", "changes not known"],
)
def test_no_changes_are_recorded_unless_next_boot_describes_candidate(
    next_boot: NextBoot | None,
) -> None:
    node = played(*ON_TRIAL)
    node.next_boot = next_boot
    node.remember(at(5))
    assert node.history[-1].changes == ()


def test_changes_beyond_limit_are_only_counted() -> None:
    node = played(*ON_TRIAL)
    assert isinstance(NEXT_BOOT.changes, tuple)
    node.next_boot = replace(
        NEXT_BOOT, wanted=NEW, changes=NEXT_BOOT.changes[:1] * (MAX_CHANGES + 3)
    )
    node.remember(at(5))
    assert (len(node.history[-1].changes), node.history[-1].more_changes) == (MAX_CHANGES, 3)


NOW = RunningBoot(
    at=at(3), started=at(1), release="6.1-good", seconds=1.0, version="1", next_boot=None
)


def test_recorded_outcome_is_kept_if_history_is_updated_without_a_verdict() -> None:
    past = PastBoot(boot=A, at=at(1), release="6.1-good", end=BootResult.SOUND)
    trial = Trial(boot=A, running=GOOD, story=(TimelineEntry(at=at(2), boot=A, text="seen"),))
    (kept,) = update_history((past,), trial, NOW)
    assert (kept.end, kept.seconds, kept.story) == (BootResult.SOUND, None, trial.story)


def test_drill_result_is_recorded_on_the_boot_after_the_drill() -> None:
    drilled = DrillResult(
        failure=DrillFault.PANIC, at=at(2), boot=A, survived=True, text="it survives"
    )
    trial = Trial(boot=A, running=GOOD, judged=SOUND, drilled=drilled)
    history = update_history((), trial, NOW)
    history = update_history(history, replace(trial, boot=B), NOW)
    assert [past.drill for past in history] == ["it survives", ""]
    later = replace(drilled, boot=B, text="it does not")
    history = update_history(history, replace(trial, boot=B, drilled=later), NOW)
    assert [past.drill for past in history] == ["it survives", "it does not"]


def test_merge_appends_only_boots_missing_from_restored_history() -> None:
    sound = PastBoot(boot=A, at=at(1), release="6.1", end=BootResult.SOUND)
    failed = replace(sound, boot=B, end=BootResult.CONDEMNED, fingerprint="f", condemned_at=at(2))
    never_up = replace(failed, boot=NO_BOOT, condemned_at=at(3))
    older = (replace(sound, end=BootResult.BLESSED), failed, never_up)
    new = (replace(never_up, condemned_at=at(4)), replace(sound, boot=C))
    assert merge_histories(older, (sound, replace(failed, boot=NO_BOOT), *new)) == (*older, *new)


def test_merged_history_keeps_its_newest_boots() -> None:
    boots = tuple(
        PastBoot(boot=BootId(f"boot-{number}"), at=at(0), release="6.1", end=BootResult.SOUND)
        for number in range(MAX_BOOTS + 1)
    )
    assert merge_histories(boots[:-1], boots[-1:]) == boots[1:]


@pytest.mark.parametrize(
    ("has_story", "end"), [(True, BootResult.BLESSED), (False, BootResult.CUT_SHORT)]
)
def test_blessing_that_a_downgrade_cut_short_is_restored(has_story: bool, end: BootResult) -> None:
    blessed = played(*ON_TRIAL, SOUND).history[-1]
    lost = replace(blessed, end=BootResult.CUT_SHORT, story=blessed.story if has_story else ())
    now = RunningBoot(
        at=lost.at, started=lost.at, release="", seconds=0, version="", next_boot=None
    )
    later = flat_trial(known_good=NEW.boot_set, boot=C)
    assert update_history((lost,), later, now) == (replace(lost, end=end),)
