"""A failing application that has worked is reported, holds the update, and may be blamed on it."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import view
from tests.unit.features.fleet.rules.applications import BASELINE, FALL, apps, broken
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, WAITING, this_node, waiting_node
from tests.unit.features.fleet.rules.own_entries import SOUND
from tests.unit.features.fleet.rules.samples import FIRMWARE, NEW, at, board
from trialboot.core.checks.application_health import learn_usual_application_health
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.rollout.board_entries import (
    PACKAGES_FAILED,
    Failed,
    PackagesFailed,
    Proven,
    Soaking,
    Stalled,
    Trying,
)
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.events import Recalled
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.features.fleet.rules.application_comparison import (
    build_comparison_report,
)
from trialboot.features.fleet.rules.board.board_format import (
    boot_id_on_board,
    entry_key,
    parse_board,
    serialize_entry,
)
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.own_node_facts import find_watched_update
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    decide_poll,
    decide_shutdown,
    find_own_soak_trouble,
    has_soaked,
    is_soak_new,
    must_read_pods_for_soak,
)
from trialboot.features.fleet.rules.soaks.soak_checks import check_workloads_during_soak
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.at_risk import AtRiskReason
from trialboot.features.fleet.rules.turns.budget import find_nodes_at_risk
from trialboot.package_rollout.failures.package_results import MAX_FAILING

NOW = at(100)
WORKED, BROKEN = (
    learn_usual_application_health(view(*pods), NOW) for pods in (apps("d"), broken("d"))
)
PASSED = replace(SOUND, boot=boot_id_on_board(BLESSED))
SOAKING = PASSED.as_kind(Soaking, at=at(90))
NEXT = replace(NEW, parts=("kernel 3",))


def shipped(*entries):
    return parse_board({entry_key(e.node): serialize_entry(e) for e in entries}, "1")


def poll(this, *entries, now=NOW):
    found = shipped(*entries)
    return decide_poll(found, this, None, renews=False, boot="b", clock=now, now=now).entry


def canary_with(failing="d", past=None, **more):
    """Return a node with the update, on which some applications fail."""
    pods = view(*broken(failing), *apps("xyz"), gpus=2)
    seen = check_workloads_during_soak(pods, BASELINE, usual=past, ignored=(), soak=1800, now=NOW)
    return this_node(BLESSED, observed=seen, **more)


def canary(*entries, failing="d", past=None, now=NOW):
    return poll(canary_with(failing, past), *entries, now=now)


def result_of(this, *entries):
    return decide_poll(shipped(*entries), this, None, renews=False, boot="b", clock=NOW, now=NOW)


def answer_of(this, *entries):
    return result_of(this, *entries).asked


def is_held(*entries):
    proofs = (replace(PASSED, node=name) for name in "pq")
    return not decide_permission(shipped(*entries, *proofs), "x", NEW, now=NOW).is_granted


def control(name, usual, *entries):
    return poll(waiting_node(name, work=KnownWorkloads(usual=usual)), *entries)


ASKING = canary(PASSED)
YES, NO = control("a", WORKED, ASKING), control("b", BROKEN, ASKING)


def test_healthy_cluster_writes_nothing():
    assert (canary(PASSED, failing=""), control("a", WORKED, PASSED, YES)) == (PASSED, None)


def test_revision_that_has_worked_nowhere_does_not_count():
    assert canary(ASKING, NO) == replace(PASSED, failing=(WORKED.applications[0].digest,))


def test_one_application_that_works_elsewhere_stalls_even_an_old_success():
    found = canary(replace(ASKING, days=6), YES)
    assert (type(found), found.why, found.relapsed) == (Stalled, f"{FALL}d", False)
    assert find_nodes_at_risk(shipped(found), NEW, NOW) == {"me": AtRiskReason.UNHEALTHY}
    assert canary(found) == found, "the answer may leave the board"


def test_blamed_application_holds_the_update_and_the_next_one_before_the_soak_ends():
    found = shipped(canary(SOAKING, YES), *(replace(PASSED, node=name) for name in "pq"))
    assert not decide_permission(found, "x", NEW, now=NOW).is_granted
    answers = [decide_permission(found, "me", NEXT, now=at(minute)) for minute in (179, 180)]
    assert [each.is_granted for each in answers] == [False, True]


def test_answer_is_given_once_and_only_for_its_update():
    assert control("c", WORKED, ASKING, YES) is None
    assert control("a", WORKED, ASKING, replace(YES, at=at(1))) == replace(YES, at=at(1))
    assert not canary(ASKING, control("a", WORKED, replace(ASKING, update=NEXT))).blamed


def test_answer_stays_through_a_reboot_and_hides_no_trial_from_without_summaries():
    _, entry = decide_shutdown(shipped(ASKING, YES), waiting_node("a"), replace(CLAIM, at=NOW))
    assert (entry.is_under_way, entry.earlier) == (True, (YES,))


def test_blamed_application_survives_truncation_of_failure_list():
    found = canary(PASSED, failing=[*map(str, range(100)), "d"], past=WORKED)
    assert (len(found.failing), found.blamed) == (MAX_FAILING, ASKING.failing)
    assert found.blamed[0] in found.failing


WORK = KnownWorkloads(fingerprint=CLAIM.fingerprint, usual=BROKEN, earlier=WORKED)
ONLY_FIRMWARE = replace(NEW, parts=(FIRMWARE,))
WITNESSES = {
    "it has the update, and its past speaks": (this_node(BLESSED), NEW.parts[0], (1, 0)),
    "it never had that kernel": (this_node(BLESSED), "kernel 3", (0, 1)),
    "it runs that kernel": (this_node(BLESSED), f"kernel {BLESSED.known_good.release} #1", None),
    "it ran it before": (this_node(BLESSED), f"kernel {BLESSED.previous.release} #1", None),
    "it may have that firmware": (this_node(BLESSED), FIRMWARE, None),
    "it waits for it": (this_node(WAITING, wanted=ONLY_FIRMWARE), FIRMWARE, (0, 1)),
}


@pytest.mark.parametrize(("this", "part", "counts"), WITNESSES.values(), ids=WITNESSES)
def test_only_what_ran_without_the_update_is_a_control(this, part, counts):
    asking = replace(ASKING, node="a", update=replace(NEW, parts=(part,)))
    found = build_comparison_report(board(asking), replace(this, work=WORK), NOW)
    assert (len(found.worked), len(found.broken)) == (counts or (0, 0))


@pytest.mark.parametrize("own", [SOAKING, SOAKING.as_kind(Failed, is_unhealthy=True)])
def test_two_kernels_with_one_bug_do_not_excuse_each_other(own):
    found = board(replace(own, blamed=ASKING.failing), replace(ASKING, node="a", update=NEXT))
    assert not build_comparison_report(found, this_node(BLESSED, work=WORK), NOW).broken


(DB,) = ASKING.failing
PREVIOUS = replace(NEW, parts=(f"kernel {BLESSED.previous.release} #1",))
FAILED = SOAKING.as_kind(Failed, node="a", blamed=(DB,), boot_set="other")


@pytest.mark.parametrize(
    ("kernel", "excuses"),
    [(BLESSED.known_good.release, False), (BLESSED.previous.release, False), ("other", True)],
)
def test_failure_under_a_kernel_that_another_node_blames_for_it_excuses_nothing(kernel, excuses):
    blaming = replace(FAILED, node="b", update=replace(NEW, parts=(f"kernel {kernel} #1",)))
    found = board(blaming, replace(ASKING, node="a", update=NEXT))
    answers = build_comparison_report(found, this_node(BLESSED, work=WORK), NOW)
    assert bool(answers.broken) == excuses


def test_failure_before_an_update_excuses_it_although_another_node_blames_it():
    update = replace(NEW, parts=(f"kernel {BLESSED.known_good.release} #1",))
    work = KnownWorkloads(fingerprint=CLAIM.fingerprint, usual=BROKEN, earlier=BROKEN)
    this = this_node(BLESSED, last_turn=replace(CLAIM, update=update), work=work)
    found = board(replace(ASKING, node="a", update=update, blamed=(DB,)))
    assert build_comparison_report(found, this, NOW).broken


LATER = replace(CLAIM, fingerprint="given up", update=NEXT, at=at(70))


def returned(*entries, failing="d", trial=BLESSED, now=NOW):
    """Return the entry of a node that is back on its earlier update."""
    pods = view(*broken(failing), gpus=2)
    seen = check_workloads_during_soak(
        pods, BASELINE, usual=WORKED, ignored=(), soak=1800, now=NOW
    )
    return poll(this_node(trial, last_turn=LATER, observed=seen), *entries, now=now)


def test_node_watches_the_update_that_it_has_returned_to():
    this = this_node(BLESSED, last_turn=LATER)
    assert find_watched_update(shipped(PASSED), this).fingerprint == CLAIM.fingerprint
    assert must_read_pods_for_soak(shipped(PASSED), this, NOW)
    found = returned(PASSED)
    assert (type(found), found.is_unhealthy, found.failing, found.blamed) == (
        Proven,
        True,
        (DB,),
        (),
    )
    assert find_own_soak_trouble(shipped(found), this) == f"{FALL}d"
    assert poll(this, found) == found
    assert returned(found, YES) == replace(found, blamed=(DB,))
    assert returned(found, failing="") == PASSED


@pytest.mark.parametrize(
    "change",
    [
        {"trial": replace(BLESSED, forgiven_at=at(80))},
        {"trial": replace(BLESSED, judged=None)},
    ],
)
def test_that_watch_ends_with_retry_and_needs_a_verdict(change):
    assert not returned(returned(PASSED), **change).is_unhealthy


@pytest.mark.parametrize(
    ("failing", "passed", "days", "holds"),
    [("d", "d", 1, True), ("d", "d", 2, False), ("de", "de", 2, True), ("d", "", 2, True)],
)
def test_lone_application_that_had_passed_holds_for_two_days(failing, passed, days, holds):
    past, had = (learn_usual_application_health(view(*apps(x)), NOW) for x in (failing, passed))
    baseline = replace(BASELINE, passed=tuple(one.digest for one in had.applications))
    pods, now = view(*broken(failing), *apps("xyz"), gpus=2), add_seconds(CLAIM.at, days * DAY)
    seen = check_workloads_during_soak(pods, baseline, usual=past, ignored=(), soak=1800, now=now)
    this, found = this_node(BLESSED, observed=seen), shipped(PASSED)
    result = decide_poll(found, this, None, renews=False, boot="b", clock=now, now=now)
    assert (result.entry.is_unhealthy, result.asked.failing_applications) == (holds, (*failing,))


def test_applications_pass_only_after_the_time_of_this_updates_soak():
    reports = (PASSED, SOAKING, replace(PASSED, boot=""), replace(PASSED, update=NEXT))
    found = [has_soaked(board(each), this_node(BLESSED), NOW) for each in reports]
    assert found == [True, False, False, False]


def test_soak_is_new_until_the_node_has_reported_its_trial_as_passed():
    reports = (PASSED, SOAKING, SOAKING.as_kind(Trying), replace(PASSED, update=NEXT))
    assert [is_soak_new(board(each), "me", CLAIM) for each in reports] == [
        False,
        False,
        True,
        True,
    ]


def test_days_after_a_rollout_only_a_node_without_the_update_can_get_it_blamed():
    later, updated = "2026-01-03T00:10:00Z", this_node(BLESSED, node="a", work=WORK)
    assert not build_comparison_report(board(ASKING), updated, later).worked
    assert build_comparison_report(board(ASKING), replace(updated, trial=WAITING), later).worked
    alone = canary(ASKING, past=WORKED, now=later)
    assert (alone.is_unhealthy, alone.blamed) == (True, ())
    assert canary(ASKING, YES, now=later).blamed
    assert canary(SOAKING, past=WORKED, now=later).blamed, "a first soak may be late, or long"


def test_answers_of_a_control_are_not_displaced_by_the_others():
    usual = learn_usual_application_health(view(*apps([*map(str, range(200))])), NOW)
    asking = replace(ASKING, failing=(DB, *(one.digest for one in usual.applications)))
    this = this_node(BLESSED, node="a", work=replace(WORK, usual=usual, worked=asking.failing))
    assert YES.worked[0] in build_comparison_report(board(asking), this, NOW).worked


@pytest.mark.parametrize("before", [replace(ASKING, days=6), canary(ASKING, YES)])
def test_failure_without_the_update_releases_the_hold_and_is_still_reported(before):
    found, asked = canary(before, YES, NO), answer_of(canary_with(), before, YES, NO)
    assert (type(found), found.is_unhealthy, found.blamed, is_held(found)) == (
        Proven,
        False,
        (),
        False,
    )
    assert (asked.soak_trouble, asked.failing_applications) == ("", ("d",))


EMPTY = learn_usual_application_health(view(), NOW)


@pytest.mark.parametrize(("minute", "excuses"), [(90, True), (30, False)])
def test_application_that_has_just_left_a_control_while_it_failed_is_excused(minute, excuses):
    usual = replace(EMPTY, left_failing=((DB, at(minute)),))
    answers = build_comparison_report(
        board(ASKING), waiting_node("b", work=KnownWorkloads(usual=usual)), NOW
    )
    assert bool(answers.broken) == excuses


@pytest.mark.parametrize(
    ("usual", "asking", "excuses"),
    [(EMPTY, ASKING, True), (WORKED, ASKING, False), (EMPTY, PASSED, False)],
    ids=["its pod has left", "it works there again", "nobody asks any more"],
)
def test_control_stands_by_a_failure_whose_pod_has_left(usual, asking, excuses):
    this = waiting_node("b", work=KnownWorkloads(usual=usual, earlier=WORKED))
    assert bool(build_comparison_report(board(asking, NO), this, NOW).broken) == excuses


@pytest.mark.parametrize("lasts", [True, False])
def test_blame_on_packages_keeps_a_node_from_being_a_control_only_while_it_lasts(lasts):
    own = PackagesFailed(
        node="b", at=at(1), update=PACKAGES_FAILED, blamed=(DB,), is_unhealthy=lasts
    )
    this = waiting_node("b", work=KnownWorkloads(usual=BROKEN))
    assert bool(build_comparison_report(board(ASKING, own), this, NOW).broken) != lasts


def test_application_that_failed_on_this_node_before_is_only_reported():
    this = canary_with(past=BROKEN)
    assert poll(this, ASKING, YES) == ASKING
    assert answer_of(this, ASKING, YES).failing_applications == ("d",)


def test_application_that_has_worked_nowhere_is_not_reported():
    assert answer_of(canary_with(), ASKING).failing_applications == ()


@pytest.mark.parametrize("own", [ASKING, SOAKING])
def test_application_that_has_worked_on_any_node_holds_the_update_without_a_rollback(own):
    updated = this_node(BLESSED, node="a", work=KnownWorkloads(worked=(DB,)))
    answer = build_comparison_report(board(ASKING), updated, NOW)
    found, polled = canary(own, answer), result_of(canary_with(), own, answer)
    assert (type(found), found.blamed, is_held(found)) == (type(own), (), True)
    assert (polled.asked.soak_trouble, polled.orders.recall) == (f"{FALL}d", None)
    assert not is_held(canary(found, failing=""))


def test_application_that_has_only_worked_here_holds_the_update_too():
    assert is_held(poll(canary_with(work=KnownWorkloads(worked=(DB,))), PASSED))


def test_hold_names_the_application_and_spares_other_updates_and_unhealthy_nodes():
    held = replace(PASSED, node="a", is_unhealthy=True, why=f"{FALL}d")
    found = shipped(held)
    why = decide_permission(found, "x", NEW, now=NOW).why
    assert why == f"a has got it, and is unhealthy: {FALL}d"
    assert decide_permission(found, "x", NEXT, now=NOW).is_granted
    own = replace(held, node="x", update=PREVIOUS)
    assert decide_permission(shipped(held, own), "x", NEW, now=NOW).is_granted


def test_failure_that_the_node_blames_on_its_earlier_update_releases_nothing():
    earlier = replace(FAILED, node="me", update=PREVIOUS)
    found = canary(replace(ASKING, earlier=(earlier,)), YES, past=BROKEN)
    report = next(each for each in found.all_reports if each.update == NEW)
    assert (report.is_unhealthy, report.blamed) == (True, ())


def test_report_of_a_failed_soak_keeps_the_blamed_applications():
    doubt = Recalled(
        at=at(60), fingerprint=CLAIM.fingerprint, why="x", in_soak=True, in_doubt=True
    )
    trial = step(BLESSED, doubt, TrialSettings(armed=True, second_trial=True)).trial
    failed = poll(this_node(trial), replace(SOAKING, blamed=(DB,)))
    assert poll(this_node(trial, last_turn=None), failed).blamed == failed.blamed == (DB,)


def test_watch_has_no_end():
    assert returned(PASSED, now="2026-03-01T00:00:00Z").is_unhealthy


def test_retry_ends_a_hold_for_good_and_the_application_is_still_reported():
    this = canary_with(work=KnownWorkloads(worked=(DB,)))
    entry, this = poll(this, PASSED), replace(this, trial=replace(BLESSED, forgiven_at=at(99)))
    for _ in range(3):
        entry = poll(this, entry)
        assert not is_held(entry)
    assert answer_of(this, entry).failing_applications == ("d",)


def test_hold_applies_in_a_node_group_in_which_the_update_works():
    held = poll(canary_with(work=KnownWorkloads(worked=(DB,))), PASSED)
    assert is_held(replace(held, update=replace(NEW, node_group="other")))
