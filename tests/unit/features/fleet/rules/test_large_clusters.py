"""Whose polls are spaced, and whose entries are removed."""

from dataclasses import replace
from statistics import mean

import pytest

from tests.unit.features.fleet.rules.nodes import NOT_SURE, RECALLED, this_node, waiting_node
from tests.unit.features.fleet.rules.samples import at, board, says
from trialboot.core.rollout.board import BoardSettings, Gate, NodeObjectFacts
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.rules.board.evidence_on_update import DAY
from trialboot.features.fleet.rules.entries.deleted_node_entries import find_obsolete_entries
from trialboot.features.fleet.rules.polls.poll_spacing import CLUSTER_RATE, decide_poll_spacing

PASSED = says("me", BoardReportKind.SOUND)


@pytest.mark.parametrize("nodes", [200, 2000])
def test_nodes_together_read_at_the_same_rate_and_at_different_times(nodes):
    pauses = [
        decide_poll_spacing(board(PASSED), waiting_node(), at(n), nodes=nodes, received=50_000)
        for n in range(300)
    ]
    assert nodes * 50_000 / mean(pauses) == pytest.approx(CLUSTER_RATE, rel=0.1)
    assert min(pauses) < mean(pauses) / 10


@pytest.mark.parametrize(("nodes", "received", "pause"), [(20, 10_000, 0), (5000, 10**9, DAY)])
def test_spacing_spares_small_clusters_and_ends_within_a_day(nodes, received, pause):
    assert (
        decide_poll_spacing(board(), waiting_node(), at(0), nodes=nodes, received=received)
        == pause
    )


@pytest.mark.parametrize(
    ("found", "this"),
    [
        (board(says("me", BoardReportKind.NEXT)), waiting_node()),
        (board(replace(PASSED, idle=True)), waiting_node()),
        (board(replace(PASSED, days=1, is_unhealthy=True)), waiting_node()),
        (board(rules=BoardSettings(first=("me",))), waiting_node()),
        (board(rules=BoardSettings(gate=Gate.OPEN)), waiting_node()),
        (board(), waiting_node(is_control_plane=True)),
        (board(), this_node(RECALLED)),
        (board(), this_node(NOT_SURE)),
    ],
)
def test_node_that_somebody_waits_for_is_not_spaced(found, this):
    assert decide_poll_spacing(found, this, at(0), nodes=2000, received=50_000) == 0


@pytest.mark.parametrize(
    ("entry", "is_obsolete"),
    [
        (replace(PASSED, days=1), True),
        (PASSED, False),
        (says("me", BoardReportKind.NEXT), True),
        (says("me", BoardReportKind.SOUND, 0, "return to 1"), True),
        (says("living", BoardReportKind.SOUND), False),
        (replace(says("me", BoardReportKind.SOUND, 1), days=1), False),
        (says("me", BoardReportKind.TRYING), False),
        (replace(PASSED, days=1, is_unhealthy=True), False),
        (replace(PASSED, days=1, inconclusive_at=at(0)), False),
        (replace(PASSED, days=1, earlier=(says("me", BoardReportKind.WORSE),)), False),
    ],
)
def test_only_old_harmless_entries_of_deleted_nodes_are_obsolete(entry, is_obsolete):
    found = replace(board(entry), nodes=NodeObjectFacts(gone=frozenset({"me"})))
    assert find_obsolete_entries(found, "2026-01-03T00:00:00Z") == ["me"] * is_obsolete
