"""What an event must keep of a trial's state, and what it must forget."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    BACK,
    BLESSED,
    BLIND,
    DEFAULTS,
    FRESH,
    GOOD,
    HELD,
    HERE,
    INCONCLUSIVE,
    LACKING,
    LATER,
    LEAVING,
    NEW,
    OBSERVE,
    OTHER,
    PAUSED,
    RECOVERED,
    REFUSED,
    RETRY,
    SOUND,
    STEADY,
    TOO_LONG,
    TRYING,
    UNSURE,
    WAITING,
    WORSE,
    booted,
    condemned,
    judged,
    outcome,
    seen,
    target,
)
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.status_enums import KnownGoodComparison, Phase
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.events import FALLBACK, Blessed, GoesAlone, RolledBack
from trialboot.core.trial.next_boot_summary import make_booted_event
from trialboot.core.trial.state import (
    Decision,
    Trial,
    is_last_failure_a_shared_fault,
    last_failure_reason,
    with_boot_loader_given_back,
)
from trialboot.core.trial.state_machine.second_trial import second_trial_at
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import (
    ArmedStage,
    Hold,
    KnownGoodComparisonState,
    LostOneShots,
    Pinned,
    Probation,
    StartedStage,
    SteadyStage,
    Unpinned,
)
from trialboot.core.trial.timeline_tags import TimelineTag

OLD_FAILURE = replace(condemned(OTHER), why="long ago")
EXEMPT = replace(WAITING, stage=ArmedStage(NEW, alone=True))
ELSEWHERE = replace(WORSE, elsewhere=True, evidence=("a line of the log",))


def after(trial, *events, policy=DEFAULTS):
    for event in events:
        trial = step(trial, event, policy).trial
    return trial


def test_comparison_with_known_good_concerns_only_the_last_failure():
    back = after(replace(TRYING, condemned=(OLD_FAILURE,)), judged(ELSEWHERE), booted(GOOD))
    assert back.condemned[-1].reasons == ("because worse", "a line of the log")
    trial = after(back, judged(replace(ELSEWHERE, evidence=("a later line",)), LATER))
    why = f"{TimelineTag.SAME_FAULT}: because worse"
    shared = replace(
        INCONCLUSIVE,
        why=why,
        reasons=("because worse", "a later line"),
        comparison=KnownGoodComparisonState(result=KnownGoodComparison.ELSEWHERE),
    )
    assert trial.condemned == (OLD_FAILURE, shared)
    assert (last_failure_reason(trial), is_last_failure_a_shared_fault(trial)) == (why, True)
    assert after(trial, judged(UNSURE, LATER)).condemned == trial.condemned


def test_exemption_from_the_fleet_lasts_while_its_boot_set_waits():
    assert after(EXEMPT, booted(GOOD, pending=True)).stage == EXEMPT.stage
    renamed = target("new", "renamed")
    assert after(EXEMPT, seen(renamed)).stage == ArmedStage(renamed, NEW, alone=True, since=AT)


def test_go_alone_does_not_arm_a_failed_candidate():
    assert after(RECOVERED, GoesAlone(at=AT, why="urgent")) == RECOVERED


def test_first_lost_one_shot_is_remembered_until_one_works():
    lost = LostOneShots()
    assert after(replace(STEADY, lost=lost, refused=REFUSED), seen(OTHER)).lost == lost
    assert after(replace(WAITING, lost=lost), booted(GOOD, instead=FALLBACK)).lost is None


def test_unknown_next_boot_is_remembered_only_while_armed_and_unknown():
    assert after(STEADY, seen(BLIND)) == HELD
    assert after(HELD, seen(GOOD)) == STEADY
    assert after(FRESH, seen(BLIND), policy=OBSERVE) == FRESH
    assert outcome(HELD, TOO_LONG, OBSERVE) == "steady"
    assert outcome(with_boot_loader_given_back(HELD), TOO_LONG) == "steady"


def test_unpinned_host_remembers_its_kept_boot_sets():
    assert with_boot_loader_given_back(BLESSED).pin == Unpinned(NEW.boot_set, GOOD.boot_set)


def test_hold_does_not_expire_by_a_wrong_clock():
    held = replace(STEADY, hold=Hold(at=AT, why="migration", until=add_seconds(AT, 60)))
    later = replace(seen(NEW), at=add_seconds(AT, 120))
    assert after(held, replace(later, clock_is_right=False)) == held
    assert after(held, later).stage == ArmedStage(NEW, since=later.at)


def test_refusal_keeps_its_first_time():
    refused = replace(STEADY, refused=REFUSED)
    assert after(refused, replace(seen(LACKING), at=add_seconds(AT, 60))) == refused


@pytest.mark.parametrize("running", [GOOD, BLIND])
def test_boot_forgets_the_verdict_and_the_menu_of_the_last_one(running):
    trial = after(replace(STEADY, judged=SOUND, misled="another menu"), booted(running))
    assert (trial.judged, trial.misled) == (None, "")


def test_failed_boot_set_gets_no_trial_through_the_entry_of_the_candidate():
    waiting = replace(WAITING, condemned=(OLD_FAILURE,))
    assert after(waiting, booted(target("other", "new"))).stage == SteadyStage()


def test_one_shot_for_failed_boot_set_is_deleted_before_it_is_known_what_runs():
    assert outcome(replace(BACK, running=None), seen(NEW, NEW)) == "condemned: ForgetOnce"


def test_boot_in_observe_mode_ends_a_trial_but_keeps_its_result():
    assert after(TRYING, booted(GOOD, pending=True), policy=OBSERVE).stage == SteadyStage()
    assert after(RECOVERED, booted(GOOD), policy=OBSERVE).stage == RECOVERED.stage


def test_retry_ends_report_only_and_keeps_what_it_forgave_before():
    trial = after(replace(STEADY, report_only="a lost record", forgiven=(OLD_FAILURE,)), RETRY)
    assert (trial.report_only, trial.forgiven) == ("", (OLD_FAILURE,))


def test_long_pause_is_not_shortened_on_a_node_that_is_unwell():
    policy = replace(DEFAULTS, pause_seconds=3 * 86400)
    assert second_trial_at(replace(PAUSED, judged=WORSE), INCONCLUSIVE, policy) == add_seconds(
        AT, 3 * 86400
    )


@pytest.mark.parametrize(
    "trial",
    [
        replace(BLESSED, running=OTHER),
        with_boot_loader_given_back(BLESSED),
        flat_replace(BLESSED, phase=Phase.STRANDED),
    ],
)
def test_refused_roll_back_changes_nothing(trial):
    assert step(trial, RolledBack(at=AT, boot=HERE, why="slow"), ARMED) == Decision(trial=trial)


@pytest.mark.parametrize(
    ("trial", "probation"), [(TRYING, Probation(blessed=NEW, since=AT)), (LEAVING, None)]
)
def test_operator_blesses_what_runs_and_only_a_trial_gets_a_probation(trial, probation):
    trial = after(trial, Blessed(at=AT, boot=HERE, why="fine"))
    assert (trial.stage, trial.pin, trial.condemned) == (
        SteadyStage(),
        Pinned(NEW.boot_set, GOOD.boot_set, probation),
        (),
    )


@pytest.mark.parametrize(
    "trial",
    [
        replace(WAITING, stage=ArmedStage(NEW, OTHER, alone=True, since=AT), lost=LostOneShots()),
        replace(with_boot_loader_given_back(BLESSED), lost=LostOneShots("twice")),
        flat_replace(BLESSED, probation=Probation(blessed=NEW, since=AT), wants_reboot="recalled"),
    ],
)
def test_stored_trial_is_read_back_whole(trial):
    assert parse_record(Trial, to_json_value(trial)) == trial


def test_boot_learns_of_a_one_shot_that_somebody_has_set():
    event = make_booted_event(replace(NEXT_BOOT, once_pending=True, once=OTHER))
    assert after(WAITING, event).stage == StartedStage(Phase.CONDEMNED, NEW)
