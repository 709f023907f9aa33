"""Each kind of report is stored in the one flat form that releases read, and comes back."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.rollout.board_entries import (
    COMPARISON,
    QUORUM,
    ApplicationComparisonReport,
    ControlPlaneTurn,
    Entry,
    Failed,
    Proven,
    RebootRequested,
    RehearsalFailed,
    RollbackFinished,
    RollbackRequested,
    Soaking,
    Stalled,
    Trying,
    Undecided,
)

ABOUT = {"node": "a", "at": at(0), "update": NEW}
BACK = ABOUT | {"update": replace(NEW, parts=("return to 6.1",))}
REPORTS = (
    *(
        kind(**ABOUT)
        for kind in (RebootRequested, Trying, Undecided, Soaking, Proven, RehearsalFailed)
    ),
    Stalled(**ABOUT, boot="b", why="w"),
    Failed(
        **ABOUT,
        inconclusive_count=1,
        earlier=(RollbackRequested(**BACK), RollbackFinished(**BACK)),
    ),
    ControlPlaneTurn(**ABOUT | {"update": QUORUM}),
    ApplicationComparisonReport(**ABOUT | {"update": COMPARISON}, worked=("a",), broken=("b",)),
)


@pytest.mark.parametrize("report", REPORTS)
def test_report_keeps_its_kind_on_disk(report):
    stored = to_json_value(report)
    assert stored["is"] == "Entry"
    assert parse_record(Entry, stored) == report
