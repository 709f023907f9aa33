"""An application that fails its first test of a package run holds the run, and not the kernel."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import view
from tests.unit.features.fleet.rules.applications import BASELINE, apps, broken
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, this_node
from tests.unit.features.fleet.rules.own_entries import SOUND
from tests.unit.features.fleet.rules.package_polls import PLAN, fleet
from tests.unit.features.fleet.rules.samples import FIRMWARE, at
from tests.unit.features.fleet.rules.soaking_node import DB, RESULTS, WORKED
from trialboot.core.checks.application_health import update_known_workloads
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.core.rollout.board import BoardMembership
from trialboot.core.rollout.board_entries import PackagesFailed, Passed, list_reports
from trialboot.features.fleet.rules.application_comparison import build_comparison_report
from trialboot.features.fleet.rules.board.board_format import boot_id_on_board
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import decide_poll
from trialboot.features.fleet.rules.polls.poll_times import (
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.soaks.soak_checks import check_workloads_during_soak
from trialboot.package_rollout.failures.follow_polls import with_finding
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageFailure,
    PackageResults,
    list_past_runs,
)

NOW, CAME = at(200), at(180)
PASSED = replace(SOUND, boot=boot_id_on_board(BLESSED))


def learn(known, boot_set, pods, minute):
    return update_known_workloads(known, view(*pods), boot_set, (), at(minute))


UNDER_OLD_KERNEL = learn(KnownWorkloads(), "old", apps("d"), 30)
EMPTY_SINCE = learn(UNDER_OLD_KERNEL, CLAIM.fingerprint, (), 45)
UNDER_KERNEL = learn(
    learn(EMPTY_SINCE, CLAIM.fingerprint, apps("d"), 46), CLAIM.fingerprint, (), 47
)
SINCE_THE_RUN = learn(UNDER_KERNEL, CLAIM.fingerprint, apps("d", bound_at=at(60)), 70)


def poll(work, *entries, pods=None, results=RESULTS, **more):
    pods = view(*(pods or broken("d", bound_at=CAME)), *apps("xyz"), gpus=2)
    seen = check_workloads_during_soak(
        pods, BASELINE, usual=WORKED, ignored=(), soak=1800, now=NOW
    )
    facts = PackageFacts(results=results)
    this = this_node(BLESSED, observed=seen, upgraded=seen, work=work, packages=facts, **more)
    on = fleet(*(entries or (PASSED,)))
    return decide_poll(on, this, None, renews=False, boot="b", clock=NOW, now=NOW)


def list_held(found):
    """Return the suspects of a node's entry."""
    reports = list_reports(found.entry)
    versions = {x for each in reports if isinstance(each, PackagesFailed) for x in each.suspects}
    return versions | {"kernel" for x in reports if isinstance(x, Passed) and x.is_unhealthy}


@pytest.mark.parametrize(
    ("work", "held"),
    [(UNDER_KERNEL, {*PLAN}), (EMPTY_SINCE, {"kernel", *PLAN}), (SINCE_THE_RUN, {"kernel"})],
)
def test_kernel_is_free_if_the_application_has_worked_under_it_and_not_since_the_run(work, held):
    found = poll(work)
    assert list_held(found) == held
    assert found.asked.is_trouble_of_packages == ("kernel" not in held)
    assert found.asked.failing_applications == ("d",)


@pytest.mark.parametrize("minute", [0, 900])
@pytest.mark.parametrize(
    ("before", "held"), [(PackageResults(), PLAN), (RESULTS, ("kernel", *PLAN))]
)
def test_turn_knows_which_runs_came_before_it_whatever_the_clock_said(minute, before, held):
    turn = replace(CLAIM, at=at(minute), follows=list_past_runs(before))
    assert list_held(poll(UNDER_KERNEL, last_turn=turn)) == {*held}


def test_run_that_came_with_the_kernel_does_not_free_it():
    found = poll(UNDER_KERNEL, last_turn=replace(CLAIM, at=at(52)))
    assert list_held(found) == {"kernel", *PLAN}


@pytest.mark.parametrize(
    ("work", "turn", "is_free"),
    [
        (UNDER_KERNEL, CLAIM, True),
        (EMPTY_SINCE, CLAIM, False),
        (UNDER_OLD_KERNEL, CLAIM, False),
        (UNDER_KERNEL, replace(CLAIM, update=replace(CLAIM.update, parts=(FIRMWARE,))), False),
    ],
)
def test_another_node_can_say_that_it_has_worked_under_the_kernel(work, turn, is_free):
    asking = poll(EMPTY_SINCE).entry
    other = this_node(BLESSED, node="b", work=work, last_turn=turn)
    answer = build_comparison_report(fleet(asking), other, NOW)
    assert ("kernel" not in list_held(poll(EMPTY_SINCE, asking, answer))) == is_free


def test_kernel_stays_free_after_the_next_run_but_no_run_frees_it_from_an_older_failure():
    watch = replace(RESULTS.watch, since=at(190), released=(DB,))
    for work, is_free in ((UNDER_KERNEL, True), (SINCE_THE_RUN, False)):
        results = with_finding(RESULTS, poll(work).orders.finding)
        found = poll(work, results=replace(results, watch=watch, last_run=watch.since))
        assert ("kernel" not in list_held(found)) == is_free


def test_pod_without_its_image_holds_no_package():
    (pod,) = broken("d", bound_at=CAME)
    lacking = tuple(replace(each, trouble="ImagePullBackOff") for each in pod.containers)
    assert list_held(poll(UNDER_KERNEL, pods=[replace(pod, containers=lacking)])) == {"kernel"}


def test_failure_that_an_older_release_has_left_unexplained_holds_no_package():
    results = replace(RESULTS, watch=replace(RESULTS.watch, unexplained=(DB,)))
    assert list_held(poll(KnownWorkloads(), results=results)) == {"kernel"}


def test_pod_that_a_boot_has_just_started_has_not_worked_yet():
    booted = update_known_workloads(
        UNDER_OLD_KERNEL, view(*apps("d")), "new", (), at(44), booted=at(40)
    )
    lasted = update_known_workloads(booted, view(*apps("d")), "new", (), at(45), booted=at(40))
    assert (booted.worked_under_boot_set, booted.good_starts) == ((), ((DB, at(20)),))
    assert (lasted.worked_under_boot_set, lasted.good_starts) == ((DB,), ((DB, at(40)),))


def test_pod_that_has_failed_since_the_boot_has_no_good_start():
    pods = broken("d", bound_at=at(20))
    known = update_known_workloads(UNDER_OLD_KERNEL, view(*pods), "new", (), at(50), booted=at(40))
    assert (known.worked_under_boot_set, known.good_starts) == ((), ((DB, at(20)),))


@pytest.mark.parametrize(
    ("put_back", "minute", "pause"), [(PLAN, 52, 30), (PLAN, 72, 192), ((), 52, 72)]
)
def test_node_polls_often_while_applications_may_recover_from_a_downgrade(put_back, minute, pause):
    failure = PackageFailure(
        at=at(40), why="w", suspects=PLAN, put_back=put_back, losses=(DB,), is_of_applications=True
    )
    facts = PackageFacts(results=replace(RESULTS, failures=(failure,)))
    node = this_node(BLESSED, packages=facts, last_turn=None)
    found = decide_poll(fleet(), node, None, renews=False, boot=BLESSED.boot, clock=NOW, now=NOW)
    known = LocalFleetState(
        trial=BLESSED,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=at(minute)),
        asked=found.asked,
        last=found.poll_state,
        share=0.5,
        packages=facts,
    )
    assert seconds_until_next_poll(known, now=at(minute)) == pause
