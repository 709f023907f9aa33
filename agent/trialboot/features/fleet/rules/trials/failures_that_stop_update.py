"""Decides which reports stop an update: a conclusive failure, or repeated inconclusive ones.

- One conclusive failure stops an update. After `ENOUGH` successes in a node group, it takes as
  many failed nodes as the board's `failures` says.
- After one inconclusive failure the others wait for that node's second trial, or until a node that
  was already under way succeeds. If the node cannot try again, one other node does an hour later.
- Two inconclusive failures stop it, on one node or on two. But if it has succeeded under load
  anywhere, two nodes that have each failed once both get their second trial.
- A node cannot try again while its known-good shares the fault, as after a bad package, so another
  node tries. Once the node is repaired, its failure stops nothing, and it gets its second trial.
- A failure of a DaemonSet or a GPU in one node group leaves the other groups a trial of their own.
- Too many nodes that need a second trial stop it, even if those trials pass. Two are allowed. A
  large rollout meets more accidents, so the limit rises to the number of nodes that have succeeded
  at their first try, but not above the budget.
"""

from collections.abc import Iterable
from typing import Final

from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import Entry, Failed, Passed, Rejected, Trying, Undecided
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.evidence_on_update import (
    DAY,
    ReportsOnUpdate,
    count_distinct_nodes,
    count_inconclusive_failures,
    is_same_node_group,
)
from trialboot.features.fleet.rules.turns.budget import budget_size

SECOND_TRIAL_PAUSE: Final = 3600.0
"""Seconds from an inconclusive failure to another node's second trial.

Inconclusive failures that are closer in time are one incident.
"""
RETRY_LASTS: Final = 8 * DAY
"""Seconds for which a second trial is left to the same node: it may be rebooted once a week."""


def find_inconclusive_failures(
    board: Board, evidence: ReportsOnUpdate, now: Timestamp
) -> list[Entry]:
    """Return the trials that ended without proof, and that no second trial has passed.

    Autoscalers delete healthy nodes. So once a living node has proven the update, the first
    inconclusive failure of a deleted one lapses.
    """
    lapsing = board.nodes.gone if evidence.loaded else ()
    return [
        each
        for each in evidence.against
        if isinstance(each, Undecided)
        or count_inconclusive_failures(each)
        > (each.node in lapsing and seconds_between(each.at, now) >= DAY)
    ]


def will_same_node_retry(inconclusive: Entry, now: Timestamp) -> bool:
    """Return whether the second trial after an inconclusive failure is that of the same node."""
    retries = isinstance(inconclusive, Failed) and inconclusive.retries
    is_awaited = retries and seconds_between(inconclusive.at, now) < RETRY_LASTS
    return inconclusive.is_under_way or is_awaited


def find_reports_that_stop_update(
    board: Board, evidence: ReportsOnUpdate, update: BoardUpdate, now: Timestamp
) -> list[Entry]:
    """Return the reports that stop an update.

    Another node group's local inconclusive failures count as one. Once the update has worked under
    load anywhere, a node's own second trial is awaited: drains pass one broken pod on from node to
    node.
    """
    inconclusive_ones = find_inconclusive_failures(board, evidence, now)
    local = (each for each in inconclusive_ones if isinstance(each, Failed) and each.local)
    foreign = {each for each in local if not is_same_node_group(each, update)}
    kinds = Failed if evidence.proven else Rejected
    failures: list[Entry] = [
        each
        for each in evidence.against
        if isinstance(each, kinds)
        and count_inconclusive_failures(each) != 1
        and each not in foreign
    ]
    conclusive = {*failures}
    sources = {
        each.update.node_group if each in foreign else each.node: each
        for each in inconclusive_ones
        if each not in conclusive and not _is_repeated_after_shared_fault(each)
    }
    single = [*sources.values()]
    final = [e for e in single if not (evidence.works_somewhere and will_same_node_retry(e, now))]
    is_batch = evidence.loaded or all(will_same_node_retry(each, now) for each in final)
    passed = [e for e in evidence.against if isinstance(e, Passed) and e.inconclusive_at]
    count = 0 if is_batch else len(final)
    if not evidence.loaded:  # a second trial without load has shown little
        final += (
            e for e in passed if is_same_node_group(e, update) or not evidence.works_somewhere
        )
    if max(count, _count_incidents(final)) > 1:
        return [*failures, *final]
    clean = count_distinct_nodes(each for each in evidence.successes if not each.inconclusive_at)
    is_series = _count_incidents([*single, *passed]) > max(2, min(clean, budget_size(board)))
    return [*failures, *passed, *single] if is_series else failures


def _is_repeated_after_shared_fault(inconclusive: Entry) -> bool:
    """Return whether a trial met a fault that the known-good had too, and will be repeated.

    A bad package strands one node after the other. That says nothing about the kernel beside it.
    """
    return isinstance(inconclusive, Failed) and inconclusive.shared and inconclusive.retries


def _count_incidents(inconclusive_ones: Iterable[Entry]) -> int:
    """Count the failures that lie an hour apart: one accident can hit all nodes at risk."""
    times = (
        (isinstance(e, Trying | Passed) and e.inconclusive_at) or e.at for e in inconclusive_ones
    )
    starts: list[Timestamp] = []
    for at in sorted(times):
        if not starts or not starts[-1] or seconds_between(starts[-1], at) >= SECOND_TRIAL_PAUSE:
            starts.append(at)
    return len(starts)
