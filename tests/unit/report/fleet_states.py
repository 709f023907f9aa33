"""What a node knows of its fleet after a candidate has failed elsewhere."""

from dataclasses import replace

from tests.unit.features.fleet.rules.samples import NEW, at, says
from trialboot.core.gate.board import Asked, Permission
from trialboot.core.words import Answer, Said

FAILED = replace(says("worker-9", Said.WORSE, 3), why="no network")
ASKED = Asked(
    at=at(7),
    permission=Permission(answer=Answer.FAILED, why="it failed on worker-9: no network"),
    fingerprint="f" * 64,
    candidate=NEW,
    entries=(says("worker-1", Said.SOUND), says("worker-2", Said.TRYING), FAILED),
)
