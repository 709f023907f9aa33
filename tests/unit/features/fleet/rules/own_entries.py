"""What one node writes on the board in each phase of its trial."""

from dataclasses import replace

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.samples import NEW, altered, at, says
from trialboot.core.rollout.board import ENOUGH, LastTakenTurn
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind, short_fingerprint

CLAIM = LastTakenTurn(fingerprint=trials.NEW.boot_set.fingerprint, update=NEW, at=at(10))


def mine(said: BoardReportKind, minute: int = 0, *parts: str) -> Entry:
    """Give what this node says of the candidate that had permission."""
    return replace(says("me", said, minute, *parts), boot_set=short_fingerprint(CLAIM.fingerprint))


def soaking(minute: int) -> Entry:
    return altered(mine(BoardReportKind.SOUND, minute), soaking=True)


TRYING, SOUND = mine(BoardReportKind.TRYING, 10), mine(BoardReportKind.SOUND, 20)
BLESSED = replace(trials.BLESSED, judged=trials.SOUND)
BROKEN = replace(trials.BLESSED, judged=trials.WORSE)


def others(said: BoardReportKind, count: int = ENOUGH) -> list[Entry]:
    return [says(f"{n}", said) for n in range(count)]
