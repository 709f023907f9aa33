"""The first two nodes with a vital version reboot, so that pods start after it."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import TRYING, WAITING
from tests.unit.features.fleet.rules.applications import app, apps, broken
from tests.unit.features.fleet.rules.package_polls import HEALTHY, PLAN, PROOF, TWO, poll, this
from tests.unit.features.fleet.rules.samples import NEW, at
from tests.unit.features.fleet.rules.soaking_node import (
    FAILING,
    RESULTS,
    TURN,
    UNUSED,
    VERIFYING,
    VITAL,
    WATCH,
    Node,
    fresh,
)
from trialboot.core.rollout.board import BoardMembership, Gate
from trialboot.core.rollout.board_entries import Rebooting, Trying, list_reports
from trialboot.core.rollout.may_reboot import is_reboot_due_for_new_pods
from trialboot.core.trial.state_types import Hold
from trialboot.features.fleet.rules.packages.package_soak import (
    list_new_versions,
    must_read_pods_for_packages,
)
from trialboot.features.fleet.rules.polls.poll_times import (
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.package_rollout.failures.package_results import PackageFacts

SOAKS = PackageFacts(results=replace(RESULTS, watch=VITAL), turn=TURN)
EMPTY = replace(PROOF, idle=True)


def ask(on, facts=SOAKS, trial=HEALTHY):
    return poll(on, facts, trial, now=at(57), renews=False).asked


@pytest.mark.parametrize(
    ("on", "results", "turn", "asks"),
    [
        (fresh(), {}, TURN, True),
        (fresh(EMPTY), {}, TURN, True),
        (fresh(*(replace(EMPTY, node=x, all_fail=True) for x in "ab")), {}, TURN, False),
        (fresh(), {"watch": WATCH}, TURN, False),
        (fresh(), {"unbooted": ()}, TURN, False),
        (fresh(), {}, UNUSED, False),
        (fresh(), {}, replace(TURN, new=("tzdata@2",)), False),
        (fresh(), {}, None, False),
        (fresh(rules=replace(TWO, soak=0)), {}, VERIFYING, False),
        (fresh(replace(EMPTY, unmounted=("a",), unmounted_at=at(1))), {}, TURN, False),
    ],
)
def test_only_the_first_two_nodes_ask_for_one_reboot_with_a_vital_version(on, results, turn, asks):
    facts = PackageFacts(results=replace(SOAKS.results, **results), turn=turn)
    assert ask(on, facts).tests_new_pods is asks


def test_reboot_is_due_only_while_nothing_holds_it():
    asked = ask(fresh())
    assert is_reboot_due_for_new_pods(HEALTHY, asked)
    unjudged = replace(SOAKS, turn=VERIFYING)
    held = (
        (HEALTHY, ask(fresh(), unjudged)),
        (HEALTHY, ask(fresh(rules=replace(TWO, gate=Gate.CLOSED)))),
        (HEALTHY, None),
        (TRYING, asked),
        (replace(HEALTHY, hold=Hold(at=at(1), why="")), asked),
    )
    assert not any(is_reboot_due_for_new_pods(*each) for each in held)


@pytest.mark.parametrize(("watch", "goes"), [(VITAL, True), (WATCH, False)])
def test_that_reboot_does_not_wait_for_the_turn_of_a_kernel(watch, goes):
    facts = replace(SOAKS, results=replace(RESULTS, watch=watch))
    found = poll(fresh(Trying(node="a", at=at(56), update=NEW)), facts, WAITING, now=at(57))
    assert not found.asked.permission.is_granted
    assert bool(found.asked.reserved_at) is goes
    assert any(isinstance(each, Rebooting) for each in list_reports(found.entry)) is goes


NEW_POD, NEW_VOLUME = app("n", minute=53), app("v", volumes=True, minute=53)


@pytest.mark.parametrize(
    ("had_volumes", "pods", "is_loaded"),
    [
        (False, (), False),
        (False, (NEW_POD,), True),
        (False, (app("d", minute=53),), True),
        (False, broken("d", bound_at=at(53)), False),
        (True, (NEW_POD,), False),
        (True, (NEW_VOLUME,), True),
    ],
)
def test_only_applications_that_have_come_since_the_run_are_load(had_volumes, pods, is_loaded):
    had = tuple(replace(x, has_volumes=had_volumes) for x in VITAL.before.applications)
    node = Node(watch=replace(VITAL, before=replace(VITAL.before, applications=had)))
    for minute in (52, 82):
        node.poll(minute, (*apps("d", has_volumes=had_volumes), *pods))
    assert (node.facts.turn, node.has_proof) == (None, is_loaded)


def test_pods_that_a_reboot_has_started_again_are_load():
    node = Node(watch=replace(VITAL, booted=PLAN), unbooted=())
    node.poll(52)
    node.poll(82)
    assert node.has_proof


def test_version_goes_on_after_two_soaks_in_which_nobody_has_rebooted():
    node = Node(watch=VITAL)
    node.board = fresh(EMPTY)
    node.poll(52)
    node.poll(82)
    assert (node.has_proof, node.asked.tests_new_pods) == (True, False)


def test_soak_in_which_all_applications_fail_proves_nothing():
    node = Node(watch=replace(WATCH, before=FAILING))
    node.board = fresh(EMPTY)
    for minute in (52, 82):
        node.poll(minute, broken("d"))
    assert (node.facts.turn, set(list_new_versions(node.board, PLAN))) == (None, set(PLAN))


def test_reboot_has_a_whole_soak_after_the_verdict():
    node = Node(VERIFYING, watch=VITAL)
    node.poll(52)
    node.passes_verdicts()
    for minute in (58, 87):
        node.poll(minute)
    assert is_reboot_due_for_new_pods(HEALTHY, node.asked)


def test_poll_before_the_versions_of_a_run_are_known_does_not_shorten_that_soak():
    node = Node(
        VERIFYING, watch=replace(WATCH, versions=()), unbooted=(), recent=(), first_verdict=""
    )
    node.poll(52)
    known = replace(node.facts.results, watch=VITAL, unbooted=RESULTS.unbooted, recent=PLAN)
    node.facts = replace(node.facts, results=known)
    node.poll(54)
    node.facts = replace(node.facts, results=known)
    node.passes_verdicts()
    for minute in (58, 87):
        node.poll(minute)
    assert is_reboot_due_for_new_pods(HEALTHY, node.asked)


OWN = replace(EMPTY, node="x")


@pytest.mark.parametrize(
    ("entries", "watch", "minute", "is_awaited"),
    [
        ([OWN], VITAL, 60, True),
        ([OWN], WATCH, 60, False),
        ([OWN], VITAL, 400, False),
        ([OWN, EMPTY], VITAL, 60, False),
        ([replace(OWN, idle=False)], VITAL, 60, False),
        ([EMPTY], VITAL, 60, False),
    ],
)
def test_first_node_watches_its_pods_closely_until_the_second_has_soaked(
    entries, watch, minute, is_awaited
):
    on, now = fresh(*entries), at(minute)
    facts = PackageFacts(results=replace(RESULTS, watch=watch))
    assert must_read_pods_for_packages(on, this(facts), now) is is_awaited
    found = poll(on, facts, now=now, renews=False)
    known = LocalFleetState(
        trial=HEALTHY,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=now),
        asked=found.asked,
        last=found.poll_state,
        share=0.9,
        packages=facts,
    )
    assert (seconds_until_next_poll(known, now=now) == 300) is is_awaited
