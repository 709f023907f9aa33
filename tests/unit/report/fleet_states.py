"""What a node knows of its fleet after a candidate has failed elsewhere."""

from dataclasses import replace

from tests.unit.features.fleet.rules.samples import NEW, at, says
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, BoardReportKind

FAILED = replace(says("worker-9", BoardReportKind.WORSE, 3), why="no network")
LAST_ANSWER = LastBoardAnswer(
    at=at(7),
    permission=Permission(answer=BoardAnswer.FAILED, why="it failed on worker-9: no network"),
    fingerprint="f" * 64,
    update=NEW,
    entries=(
        says("worker-1", BoardReportKind.SOUND),
        says("worker-2", BoardReportKind.TRYING),
        FAILED,
    ),
)
