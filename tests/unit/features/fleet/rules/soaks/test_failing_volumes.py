"""Volumes that fail without a kernel do not count against it, and no node is drained for it."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import pulling, view
from tests.unit.core.trial.samples import WAITING
from tests.unit.features.fleet.rules.applications import apps
from tests.unit.features.fleet.rules.nodes import BLESSED, this_node
from tests.unit.features.fleet.rules.package_polls import HEALTHY, PROOF, failed, poll
from tests.unit.features.fleet.rules.samples import NEW, at
from tests.unit.features.fleet.rules.soaking_node import DB, WORKED, Node, fresh
from trialboot.core.rollout.board import ENOUGH
from trialboot.core.rollout.board_entries import Failed, Proven, RebootRequested
from trialboot.core.timestamp import add_seconds
from trialboot.features.fleet.rules.application_comparison import compare_with_nodes_without_update
from trialboot.features.fleet.rules.soaks.soak_checks import (
    SoakBaseline,
    check_workloads_during_soak,
)
from trialboot.package_rollout.failures.package_results import PackageFacts

STUCK = tuple(map(pulling, apps("d", has_volumes=True, bound_at=at(60))))
TOLD = replace(PROOF, node="a", proven=(), unmounted=(DB,), unmounted_at=at(60))
NEXT_DAY = add_seconds(at(60), 86400)
HOLD = replace(failed("a"), is_unhealthy=True, applications=True, failing=(DB,))


def list_unmounted(node):
    return [x for each in node.board.reports_by("x") for x in getattr(each, "unmounted", ())]


def test_node_tells_of_volumes_that_do_not_attach_and_is_not_drained_itself():
    node = Node(turn=None, trial=WAITING)
    node.poll(70, STUCK)
    assert list_unmounted(node) == [DB]
    assert node.asked.permission.why.startswith("pods with volumes do not start on x")
    node.poll(80)
    assert (list_unmounted(node), node.asked.permission.is_granted) == ([], True)


@pytest.mark.parametrize(
    ("trial", "entries"),
    [
        (replace(HEALTHY, forgiven_at=at(65)), []),
        (HEALTHY, [Failed(node="x", at=at(1), update=NEW, blamed=(DB,))]),
        (HEALTHY, [replace(TOLD, node=f"n{number}") for number in range(ENOUGH)]),
    ],
    ids=["after retry", "its kernel is to blame", "enough others tell"],
)
def test_when_a_node_does_not_tell_of_them(trial, entries):
    node = Node(turn=None, trial=trial)
    node.board = fresh(*entries)
    node.poll(70, STUCK)
    assert list_unmounted(node) == []


@pytest.mark.parametrize(
    ("on", "now", "waits"),
    [
        (fresh(TOLD), at(70), True),
        (fresh(TOLD, down=frozenset("a")), at(70), False),
        (fresh(TOLD), NEXT_DAY, False),
        (fresh(TOLD, replace(TOLD, node="b")), NEXT_DAY, False),
        (fresh(TOLD, replace(TOLD, node="b", unmounted=("other",))), NEXT_DAY, True),
        (fresh(replace(HOLD, earlier=(TOLD,))), NEXT_DAY, True),
        (fresh(replace(HOLD, failing=("other",), earlier=(TOLD,))), NEXT_DAY, False),
    ],
)
def test_one_application_holds_trials_for_a_day_unless_a_package_is_suspect(on, now, waits):
    found = poll(on, PackageFacts(), WAITING, now=now, renews=False)
    assert found.asked.permission.is_granted is not waits


@pytest.mark.parametrize(
    ("entry", "is_blamed"),
    [
        (TOLD, False),
        (RebootRequested(node="a", at=at(1), update=NEW, earlier=(TOLD,)), False),
        (Failed(node="a", at=at(1), update=NEW, earlier=(TOLD,)), False),
        (Failed(node="a", at=at(1), update=NEW, is_unhealthy=True, earlier=(TOLD,)), True),
        (Proven(node="a", at=at(1), update=NEW, earlier=(TOLD,)), True),
        (replace(TOLD, node=this_node(BLESSED).node), True),
    ],
)
def test_kernel_is_blamed_for_volumes_only_if_they_work_without_it(entry, is_blamed):
    seen = check_workloads_during_soak(
        view(*STUCK), SoakBaseline(), usual=WORKED, ignored=(), soak=1800, now=at(70)
    )
    found = compare_with_nodes_without_update(fresh(entry), this_node(BLESSED), NEW, seen)
    assert (found.holding, bool(found.blamed)) == ((DB,), is_blamed)
