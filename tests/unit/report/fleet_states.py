"""What a node knows of its fleet after a candidate has failed elsewhere."""

from dataclasses import replace

from tests.unit.features.fleet.rules.samples import NEW, at, says
from trialboot.core.rollout.board import LastAnswer, Permission
from trialboot.core.shared_terms import Answer, ReportKind

FAILED = replace(says("worker-9", ReportKind.WORSE, 3), why="no network")
LAST_ANSWER = LastAnswer(
    at=at(7),
    permission=Permission(answer=Answer.FAILED, why="it failed on worker-9: no network"),
    fingerprint="f" * 64,
    candidate=NEW,
    entries=(says("worker-1", ReportKind.SOUND), says("worker-2", ReportKind.TRYING), FAILED),
)
