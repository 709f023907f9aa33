"""The fleet's answers to a node that asks to try its candidate."""

from dataclasses import replace

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer

GO = LastBoardAnswer(
    at=at(1),
    permission=Permission(answer=BoardAnswer.GO, why="this node tries it first"),
    fingerprint=trials.NEW.boot_set.fingerprint,
)
NO = replace(GO, permission=Permission(answer=BoardAnswer.WAIT, why="worker-1 tries it first"))
