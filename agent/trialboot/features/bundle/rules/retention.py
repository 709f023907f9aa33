"""Decides which verdicts a node keeps. Later ones at rest never displace a failed trial."""

import re
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import Verdict, names_of_broken_items

TRIAL: Final = "trial"
"""The verdict that failed a trial, or a changed boot in observe mode."""
FAULT: Final = "fault"
"""Any other verdict that is not sound."""
SOUND: Final = "sound"
_MOST: Final = {TRIAL: 4, FAULT: 2, SOUND: 2}
_NAME: Final = re.compile(rf"([1-9]\d*)-({'|'.join(_MOST)})-(.+)\.json\.gz", re.ASCII)


class KeptVerdict(NamedTuple):
    """A file with a verdict. Files are numbered, because a clock may jump."""

    number: int
    kind: str
    boot: str

    @property
    def name(self) -> str:
        """The name of the file."""
        return f"{self.number}-{self.kind}-{self.boot}.json.gz"


def parse_file_names(names: Iterable[str]) -> list[KeptVerdict]:
    """Return the verdicts in a folder, the oldest first."""
    found = filter(None, map(_NAME.fullmatch, names))
    return sorted(KeptVerdict(int(name[1]), name[2], name[3]) for name in found)


def choose_file_for_verdict(
    kept: Sequence[KeptVerdict],
    boot: str,
    verdict: Verdict,
    before: Verdict | None,
    *,
    is_candidate: bool,
) -> KeptVerdict | None:
    """Return the file for a verdict; None if it only repeats the one `before` it in this boot."""
    if before and _gist(before) == _gist(verdict) and any(one.boot == boot for one in kept):
        return None
    decides = is_candidate and not (before and before.outcome is Outcome.WORSE)
    kind = SOUND if verdict.outcome is Outcome.SOUND else TRIAL if decides else FAULT
    return KeptVerdict(kept[-1].number + 1 if kept else 1, kind, boot)


def _gist(verdict: Verdict) -> tuple[Outcome, set[str]]:
    return verdict.outcome, names_of_broken_items(verdict.checks)


def list_replaced_bundles(kept: Sequence[KeptVerdict], new: KeptVerdict) -> list[KeptVerdict]:
    """Return the files of its kind that a new one replaces: its boot's, and the oldest."""
    same = [one for one in kept if one.kind == new.kind]
    staying = [one for one in same if one.boot != new.boot][1 - _MOST[new.kind] :]
    return [one for one in same if one not in staying]


def choose_for_report(kept: Sequence[KeptVerdict]) -> KeptVerdict:
    """Return the last failed trial, or else the last fault, or else the last verdict."""
    return max(kept, key=lambda one: (one.kind == TRIAL, one.kind == FAULT, one.number))
