"""Decides which reports stop a change: proof, two doubts, or doubts on node after node."""

from collections.abc import Iterable
from typing import Final

from trialboot.core.candidate import Candidate
from trialboot.core.gate.board import Board
from trialboot.core.gate.entries import Entry, Failed, Passed, Rejected, Trying, Undecided
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.features.fleet.rules.budget import budget_size
from trialboot.features.fleet.rules.evidence import (
    DAY,
    ChangeEvidence,
    count_distinct_nodes,
    count_doubts,
    is_same_cohort,
)

PAUSE: Final = 3600.0
"""Seconds from a doubt to another node's second trial. Doubts closer in time are one incident."""
RETRY_LASTS: Final = 8 * DAY
"""Seconds for which a second trial is left to the same node: it may be rebooted once a week."""


def find_doubts(board: Board, evidence: ChangeEvidence, now: Timestamp) -> list[Entry]:
    """Return the trials that ended without proof, and that no second trial has passed.

    Autoscalers delete healthy nodes. So once a living node has proven the change, the first doubt
    of a deleted one lapses.
    """
    lapsing = board.nodes.gone if evidence.loaded else ()
    return [
        each
        for each in evidence.against
        if isinstance(each, Undecided)
        or count_doubts(each) > (each.node in lapsing and seconds_between(each.at, now) >= DAY)
    ]


def will_retry(doubt: Entry, now: Timestamp) -> bool:
    """Return whether the second trial after a doubt is that of the same node."""
    retries = isinstance(doubt, Failed) and doubt.retries
    return doubt.is_under_way or (retries and seconds_between(doubt.at, now) < RETRY_LASTS)


def find_failures(
    board: Board, evidence: ChangeEvidence, candidate: Candidate, now: Timestamp
) -> list[Entry]:
    """Return the reports that stop a candidate.

    Another cohort's local doubts count as one. Once the change has worked under load anywhere, a
    node's own second trial is awaited: drains pass one broken pod on from node to node.
    """
    doubts = find_doubts(board, evidence, now)
    local = (each for each in doubts if isinstance(each, Failed) and each.local)
    foreign = [each for each in local if not is_same_cohort(each, candidate)]
    kinds = Failed if evidence.proven else Rejected
    failures: list[Entry] = [
        each
        for each in evidence.against
        if isinstance(each, kinds) and count_doubts(each) != 1 and each not in foreign
    ]
    sources = {
        each.candidate.like if each in foreign else each.node: each
        for each in doubts
        if each not in failures and not _is_repeated_after_shared_fault(each)
    }
    single = [*sources.values()]
    final = [each for each in single if not (evidence.works_somewhere and will_retry(each, now))]
    is_batch = evidence.loaded or all(will_retry(each, now) for each in final)
    passed = [e for e in evidence.against if isinstance(e, Passed) and e.doubted]
    count = 0 if is_batch else len(final)
    if not evidence.loaded:  # a second trial without load has shown little
        final += (
            e for e in passed if is_same_cohort(e, candidate) or not evidence.works_somewhere
        )
    if max(count, _count_incidents(final)) > 1:
        return [*failures, *final]
    clean = count_distinct_nodes(each for each in evidence.successes if not each.doubted)
    is_series = _count_incidents([*single, *passed]) > max(2, min(clean, budget_size(board)))
    return [*failures, *passed, *single] if is_series else failures


def _is_repeated_after_shared_fault(doubt: Entry) -> bool:
    """Return whether a trial met a fault that the known-good had too, and will be repeated.

    A bad package strands one node after the other. That says nothing about the kernel beside it.
    """
    return isinstance(doubt, Failed) and doubt.shared and doubt.retries


def _count_incidents(doubts: Iterable[Entry]) -> int:
    """Count the doubts that lie `PAUSE` apart: one accident can hit all nodes that are at risk."""
    times = ((isinstance(e, Trying | Passed) and e.doubted) or e.at for e in doubts)
    starts: list[Timestamp] = []
    for at in sorted(times):
        if not starts or not starts[-1] or seconds_between(starts[-1], at) >= PAUSE:
            starts.append(at)
    return len(starts)
