"""A node reads from its own report that its soak is failing."""

import pytest

from tests.unit.features.fleet.rules.nodes import BLESSED, this_node
from tests.unit.features.fleet.rules.samples import altered, board, says
from trialboot.core.status_enums import BoardReportKind
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import find_own_soak_trouble
from trialboot.features.fleet.rules.soaks.soak import SoakObservation

STALLED = altered(says("me", BoardReportKind.SOUND), soaking=True, boot="b", why="db fails")


@pytest.mark.parametrize(
    ("report", "trouble"),
    [
        (STALLED, "db fails"),
        (altered(STALLED, soaking=False, is_unhealthy=True), "db fails"),
        (altered(STALLED, boot="", why="it is cordoned"), ""),
        (altered(STALLED, node="other"), ""),
        (
            altered(STALLED, update=says("me", BoardReportKind.SOUND, 0, "kernel 1").update),
            "",
        ),
    ],
)
def test_only_failing_work_on_the_last_update_is_trouble(report, trouble):
    assert find_own_soak_trouble(board(report), this_node(BLESSED)) == trouble


def test_blamed_application_is_named_before_the_soak_ends():
    seen = SoakObservation(risk="applications fail: a/db")
    found = board(altered(STALLED, why="", blamed=("1",)))
    assert find_own_soak_trouble(found, this_node(BLESSED, observed=seen)).endswith("a/db")
