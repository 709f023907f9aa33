"""Sorts the board's reports into the evidence for and against one candidate.

Proof against a change is a failure. So are two doubts. A node that was deleted while others
waited for its word is a doubt.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.gate.board import Board, Candidate, Entry, Rules
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.words import Said

PAUSE: Final = 3600.0
"""Seconds from a doubt to another node's second trial. Doubts closer in time are one incident."""
RETRY_LASTS: Final = 8 * 86400.0
"""Seconds for which a second trial is left to the same node: it may be rebooted once a week."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ChangeEvidence:
    """The reports that bear on a node's candidate."""

    others: tuple[Entry, ...]
    """Those of other nodes on any of its parts."""
    successes: tuple[Entry, ...]
    """The confirmed ones that cover all its parts."""
    proven: tuple[Entry, ...]
    """The successes in its cohort that are old enough for this node."""
    against: tuple[Entry, ...]
    """Those whose trouble, if they have any, counts against it; with the node's own doubt."""

    @property
    def loaded(self) -> int:
        """The number of nodes in its cohort that have proven it under load."""
        return count_distinct_nodes(each for each in self.proven if not each.idle)

    @property
    def doubts(self) -> list[Entry]:
        """The trials that ended without proof. `trying, shared` is one that is never repeated."""
        return [e for e in self.against if e.doubts or (e.said is Said.TRYING and e.shared)]


def gather_evidence(
    board: Board, node: str, candidate: Candidate, now: Timestamp, late: float = 0.0
) -> ChangeEvidence:
    """Return the evidence. A success in the node's cohort outweighs trouble in others."""
    reports = reports_for_change_parts(board, candidate.parts)
    others = tuple(each for each in reports if each.node != node)
    covering = (each for each in others if {*candidate.parts} <= {*each.candidate.parts})
    successes = tuple(each for each in covering if is_confirmed_success(each, board.rules, now))
    alike = (each for each in successes if each.candidate.like == candidate.like)
    proven = tuple(each for each in alike if seconds_between(each.at, now) >= late)
    against = tuple(
        each
        for each in reports
        if (each.node != node or each.doubts)
        and (not proven or is_same_cohort(each, candidate))
        and _applies_to(each, candidate, is_gone=each.node in board.nodes.gone)
    )
    return ChangeEvidence(others=others, successes=successes, proven=proven, against=against)


def _applies_to(report: Entry, candidate: Candidate, *, is_gone: bool) -> bool:
    """Return whether trouble with a report's change is evidence against one that shares a part.

    It is not if the candidate replaces that change's kernel. Whether an added kernel deserves a
    trial is left to the reporting node (`Entry.unless`), as long as there is one.
    """
    if report.unless and {*report.unless} <= {*candidate.parts}:
        return False
    tried, wanted = find_kernel_part(report.candidate), find_kernel_part(candidate)
    return not wanted or tried == wanted or not (tried or (is_gone and report.candidate.parts))


def find_kernel_part(candidate: Candidate) -> str:
    """Return the part that names a change's kernel; empty if it keeps the kernel."""
    return next((part for part in candidate.parts if part.startswith("kernel ")), "")


def find_failures(evidence: ChangeEvidence, candidate: Candidate, now: Timestamp) -> list[Entry]:
    """Return the reports that stop a candidate: proof, or two doubts.

    Another cohort's local doubts count as one. Once the change has worked under load, nodes try it
    side by side and one accident can hit several; each node's own second trial then decides.
    """
    foreign = [e for e in evidence.doubts if e.local and not is_same_cohort(e, candidate)]
    kinds = {Said.WORSE} if evidence.proven else {Said.WORSE, Said.REFUSED}
    failures = [
        each
        for each in evidence.against
        if each.said in kinds and (not each.doubts or (each.doubts > 1 and each not in foreign))
    ]
    doubts = [each for each in evidence.doubts if each not in failures]
    if evidence.loaded:
        doubts = [each for each in doubts if each.at and not will_retry(each, now)]
        times = sorted(each.at for each in doubts)
        if not times or seconds_between(times[0], times[-1]) < PAUSE:
            return failures
    sources = {e.candidate.like if e in foreign else e.node for e in doubts}
    return [*failures, *doubts] if len(sources) > 1 else failures


def will_retry(doubt: Entry, now: Timestamp) -> bool:
    """Return whether the second trial after a doubt is that of the same node."""
    return doubt.is_under_way or (doubt.retries and seconds_between(doubt.at, now) < RETRY_LASTS)


def reports_for_change_parts(board: Board, parts: Sequence[str]) -> tuple[Entry, ...]:
    """Return the reports of all nodes on these parts; a deleted node's turn as a doubt."""
    return tuple(
        _report_of_deleted_node(board, said) if said.node in board.nodes.gone else said
        for said in _reports_on(board, parts)
    )


def _reports_on(board: Board, parts: Sequence[str]) -> Iterator[Entry]:
    """Yield the reports on these parts. Most are about older changes, and are not copied."""
    wanted = frozenset(parts)
    for entry in board.entries:
        for said in (entry, *entry.earlier):
            if not said.candidate.parts or not wanted.isdisjoint(said.candidate.parts):
                yield replace(said, earlier=()) if said.earlier else said


def _report_of_deleted_node(board: Board, report: Entry) -> Entry:
    if not owes_result(board, report):
        return replace(report, retries=False)
    why = "its Node was deleted before it had a result"
    return Entry(
        node=report.node,
        said=Said.WORSE,
        at=report.at,
        candidate=report.candidate,
        why=why,
        doubts=report.doubts + 1,
    )


def owes_result(board: Board, report: Entry) -> bool:
    """Return whether a report's node has yet to say how its trial or its soak went."""
    return report.is_under_way or report.soaking or find_soak_to_recheck(board, report) is not None


def find_soak_to_recheck(board: Board, report: Entry) -> Entry | None:
    """Return the next node's soak, whose drain may have brought load to an idle success."""
    if not report.idle or report.rechecked:
        return None
    later = (
        each
        for each in _reports_on(board, report.candidate.parts)
        if each.node != report.node and each.said is Said.SOUND and each.at > report.at
    )
    return min(later, key=lambda each: each.at, default=None)


def is_confirmed_success(entry: Entry, rules: Rules, now: Timestamp) -> bool:
    """Return whether an entry is a confirmed success that has outlasted the soak.

    Releases up to 0.3.0 confirm nothing: their successes count by age alone.
    """
    is_confirmed = entry.said is Said.SOUND and not entry.soaking
    return is_confirmed and seconds_between(entry.at, now) >= rules.soak


def shares_part(entry: Entry, parts: Sequence[str]) -> bool:
    """Return whether an entry is about one of these parts; one without parts is about any."""
    own = entry.candidate.parts
    return not own or not {*own}.isdisjoint(parts)


def is_same_cohort(entry: Entry, candidate: Candidate) -> bool:
    """Return whether an entry is from the candidate's cohort, or either names no cohort."""
    return not candidate.like or entry.candidate.like in {"", candidate.like}


def count_distinct_nodes(entries: Iterable[Entry]) -> int:
    """Return the number of distinct nodes: one may have tried the same part more than once."""
    return len({entry.node for entry in entries})
