"""What one node writes on the board in each phase of its trial."""

from dataclasses import replace

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.samples import NEW, altered, at, says
from trialboot.core.gate.board import ENOUGH, Claim
from trialboot.core.gate.entries import Entry
from trialboot.core.words import Said, short_fingerprint

CLAIM = Claim(fingerprint=trials.NEW.boot_set.fingerprint, candidate=NEW, at=at(10))


def mine(said: Said, minute: int = 0, *parts: str) -> Entry:
    """Give what this node says of the candidate that had permission."""
    return replace(says("me", said, minute, *parts), boot_set=short_fingerprint(CLAIM.fingerprint))


def soaking(minute: int) -> Entry:
    return altered(mine(Said.SOUND, minute), soaking=True)


TRYING, SOUND = mine(Said.TRYING, 10), mine(Said.SOUND, 20)
BLESSED = replace(trials.BLESSED, judged=trials.SOUND)
BROKEN = replace(trials.BLESSED, judged=trials.WORSE)


def others(said: Said, count: int = ENOUGH) -> list[Entry]:
    return [says(f"{n}", said) for n in range(count)]
