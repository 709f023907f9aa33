"""Decides whether a node may try its candidate now.

The rule applies to each part that a candidate changes: one node may try it at a time, and more as
nodes prove it under load. Once `ENOUGH` nodes of the same cohort have, all may. A failure stops
the other nodes. After a doubt they wait for one more trial.
"""

from collections.abc import Iterable, Iterator, Sequence
from fnmatch import fnmatchcase
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.gate.board import (
    ENOUGH,
    Board,
    Candidate,
    Entry,
    Gate,
    Permission,
    Rules,
    is_soak_confirmation_overdue,
)
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.words import Answer, Said
from trialboot.features.fleet.rules.evidence import (
    PAUSE,
    ChangeEvidence,
    count_distinct_nodes,
    find_failures,
    find_soak_to_recheck,
    gather_evidence,
    is_confirmed_success,
    is_same_cohort,
    shares_part,
    will_retry,
)
from trialboot.features.fleet.rules.quorum import why_quorum_waits
from trialboot.features.fleet.rules.settings import matches_recall
from trialboot.features.fleet.rules.soak import MAX_DAYS
from trialboot.features.fleet.rules.waits import FleetWait

NEXT_LASTS: Final = 48 * 3600.0
"""Seconds after which the fleet stops waiting for a node that has requested its reboot."""
GROWTH: Final = 3
"""The factor by which each day under load multiplies the nodes that a success lets go."""
_FIRST: Final = "this node tries it first"


def decide_permission(
    board: Board,
    node: str,
    candidate: Candidate,
    *,
    now: Timestamp,
    late: float = 0.0,
    since: Timestamp = NEVER,
    calls: bool = False,
    control_plane: bool = False,
    reserved: bool = False,
) -> Permission:
    """Answer whether a node may try its candidate, with the reason.

    - `late`: the node follows others with this delay, in seconds. If no success is old enough when
      that time has passed after `since`, it stops waiting for one.
    - `since`: when the candidate was armed on this node.
    - `calls`: the node asks whether to request a reboot, and yields to nodes that did so earlier.
    - `control_plane`: the node lets a worker of its cohort go first, and waits for its peers.
    - `reserved`: the node has its turn already. Only a failure or the operator can end that.
    """
    evidence = gather_evidence(board, node, candidate, now, late)
    has_doubt = any(doubt.node == node for doubt in evidence.doubts)
    is_enough = evidence.loaded >= ENOUGH

    def refusals() -> Iterator[Permission]:
        yield from _stop_for_trouble(board, node, candidate, evidence, now)
        if reserved:
            return
        yield from _wait_for_second_trial(node, evidence, now)
        if is_enough:
            return
        ages = (seconds_between(at, now) for at in (since, *(e.at for e in evidence.successes)))
        if late and max(ages) < late:
            yield FleetWait.LATE.answer()
        rivals = (
            e
            for e in evidence.others
            if control_plane or not (e.control_plane and e.said is Said.NEXT)
        )
        busy = [e for e in rivals if _holds_turn(e, board, now, calls=calls and not has_doubt)]
        yield from _wait_for_turn(board, candidate, evidence, busy, now)
        if not has_doubt:
            yield from _wait_for_first_nodes(
                board.rules, node, candidate, evidence, now, control_plane=control_plane
            )

    permission = _answer_forced_by_board_settings(board.rules, candidate) or next(
        refusals(), _grant(evidence, reserved=reserved)
    )
    why = why_quorum_waits(board, node) if control_plane and permission.is_granted else ""
    return Permission(answer=Answer.WAIT, why=why) if why else permission


def _grant(evidence: ChangeEvidence, *, reserved: bool) -> Permission:
    if evidence.loaded >= ENOUGH:
        return Permission(answer=Answer.GO, why=f"proven by {evidence.loaded} nodes like this one")
    why = "this node runs the second trial after a doubt" if evidence.doubts else _FIRST
    if reserved:
        why = "this node has reserved its turn"
    elif evidence.successes:
        why = f"proven by {count_distinct_nodes(evidence.successes)}: this node is next"
    return Permission(answer=Answer.GO, why=why, claims=True)


def grant_by_operator_override(permission: Permission) -> Permission:
    """Return the answer for a node that the operator lets go alone: permission in any case.

    If the fleet had refused, the node still reports that it is trying the candidate.
    """
    if permission.is_granted:
        return permission
    why = f"by the operator's decision, although {permission.why}"
    return Permission(answer=Answer.GO, why=why, claims=True)


def find_recalled_change_part(rules: Rules, parts: Iterable[str]) -> str:
    """Return the operator's words for the first recalled one of these parts; or empty."""
    pairs = ((recall, part) for part in parts for recall in rules.recall)
    return next((recall for recall, part in pairs if matches_recall(recall, part)), "")


def _answer_forced_by_board_settings(rules: Rules, candidate: Candidate) -> Permission | None:
    if part := find_recalled_change_part(rules, candidate.parts):
        return _failed(f"the operator has recalled {part}")
    match gate := rules.gate:
        case Unknown():
            return FleetWait.GATE_UNKNOWN.answer(why=gate.why)
        case Gate.CLOSED:
            return FleetWait.GATE_CLOSED.answer()
        case Gate.OPEN:
            return Permission(answer=Answer.GO, why="the gate of the fleet is open")
        case Gate.ASKS:
            return None


def _failed(why: str) -> Permission:
    return Permission(answer=Answer.FAILED, why=why)


# --- failures and doubts ------------------------------------------------------------------------


def _stop_for_trouble(
    board: Board, node: str, candidate: Candidate, evidence: ChangeEvidence, now: Timestamp
) -> Iterator[Permission]:
    """Yield the answer for failures, and for soaks in which a node does not do its work."""
    for own in board.reports_by(node):
        if own.said is Said.WORSE and own.doubts != 1 and own.candidate.parts == candidate.parts:
            yield _failed(f"{_describe_failure(own, 'this node')}; «trialboot retry» forgives it")
    limit = board.rules.failures if evidence.loaded >= ENOUGH else 1
    failures = find_failures(evidence, candidate, now)
    if (count := count_distinct_nodes(failures)) >= limit:
        more = f", and on {count - 1} more" if count > 1 else ""
        yield _failed(f"{_describe_failure(failures[0], failures[0].node)}{more}")
    stalled = [each for each in evidence.against if each.is_stalled]
    if count_distinct_nodes(stalled) >= limit:
        yield FleetWait.STALLED.answer(stalled[0].node, stalled[0].why)


def _find_open_doubts(evidence: ChangeEvidence) -> list[Entry]:
    """Return the doubts after which no node of the cohort has proven the change."""
    last = max((each.at for each in evidence.proven), default=None)
    return [each for each in evidence.doubts if last is None or each.at >= last]


def _wait_for_second_trial(
    node: str, evidence: ChangeEvidence, now: Timestamp
) -> Iterator[Permission]:
    """Yield the answer while the second trial is another node's, or its pause lasts."""
    doubts = _find_open_doubts(evidence)
    is_outweighed = evidence.loaded >= ENOUGH and len(doubts) == 1
    if is_outweighed or any(each.node == node for each in evidence.doubts):
        return
    for doubt in doubts:
        if will_retry(doubt, now):
            yield FleetWait.SECOND_TRIAL.answer(doubt.node, doubt.why)
        elif doubt.doubts and doubt.at and abs(seconds_between(doubt.at, now)) < PAUSE:
            yield FleetWait.PAUSE.answer(doubt.node, doubt.why)


# --- turns --------------------------------------------------------------------------------------


def is_unexpired_reboot_request(entry: Entry, now: Timestamp) -> bool:
    """Return whether an entry is a `next` that has not expired."""
    return entry.said is Said.NEXT and seconds_between(entry.at, now) < NEXT_LASTS


def _holds_turn(entry: Entry, board: Board, now: Timestamp, *, calls: bool) -> bool:
    match entry.said:
        case Said.TRYING:
            return entry.is_under_way
        case Said.SOUND:
            return not is_confirmed_success(entry, board.rules, now)
        case Said.NEXT:
            return calls and not entry.volunteers and is_unexpired_reboot_request(entry, now)
        case Said.WORSE | Said.REFUSED:
            return False


def _wait_for_turn(
    board: Board,
    candidate: Candidate,
    evidence: ChangeEvidence,
    busy: Sequence[Entry],
    now: Timestamp,
) -> Iterator[Permission]:
    """Yield the answer while as many nodes are `busy` with a part as may try it at once."""
    settled = [each for each in evidence.others if is_confirmed_success(each, board.rules, now)]
    widening = [] if _find_open_doubts(evidence) else [each for each in settled if not each.idle]
    for part in candidate.parts:
        trying = [each for each in busy if shares_part(each, (part,))]
        proofs = [each for each in widening if part in each.candidate.parts]
        width = sum({e.node: GROWTH ** min(e.days, MAX_DAYS) for e in proofs}.values())
        alike = [each for each in trying if is_same_cohort(each, candidate)]
        is_known = any(e.candidate.like == candidate.like or e.days >= MAX_DAYS for e in proofs)
        if alike and not is_known:
            yield _wait_for_node(alike[0], board.rules, now)
        elif count_distinct_nodes(trying) >= max(1, width):
            yield _wait_for_node(trying[0], board.rules, now)
    for each in () if evidence.loaded else evidence.against:
        if find_soak_to_recheck(board, each):
            yield FleetWait.RECHECK.answer(each.node)


# --- who goes first -----------------------------------------------------------------------------


def find_waiting_worker_node(
    entries: Iterable[Entry], candidate: Candidate, now: Timestamp
) -> Entry | None:
    """Return the entry of a worker of this cohort that waits with all parts of a candidate."""
    workers = (e for e in entries if is_unexpired_reboot_request(e, now) and not e.control_plane)
    alike = (e for e in workers if e.candidate.like == candidate.like)
    return next((e for e in alike if {*candidate.parts} <= {*e.candidate.parts}), None)


def is_named_first(rules: Rules, node: str) -> bool:
    """Return whether the setting `first` names a node."""
    return any(fnmatchcase(node, pattern) for pattern in rules.first)


def _wait_for_first_nodes(
    rules: Rules,
    node: str,
    candidate: Candidate,
    evidence: ChangeEvidence,
    now: Timestamp,
    *,
    control_plane: bool,
) -> Iterator[Permission]:
    """Yield the answer while the named nodes, or a worker, have yet to go before this node."""
    if is_named_first(rules, node):
        return
    if rules.first and not any(is_confirmed_success(e, rules, now) for e in evidence.others):
        yield FleetWait.FIRST.answer(", ".join(rules.first))
    worker = find_waiting_worker_node(evidence.others, candidate, now)
    if worker and control_plane and not evidence.proven:
        yield FleetWait.WORKER_FIRST.answer(worker.node)


# --- sentences ----------------------------------------------------------------------------------


def _describe_failure(entry: Entry, node: str) -> str:
    what = f"it failed on {node}"
    if entry.said is Said.REFUSED:
        what = f"a rehearsal on {node} refused it"
    elif entry.shared:
        what = f"its trial on {node} decided nothing"
    return f"{what}: {entry.why}" if entry.why else what


def _wait_for_node(first: Entry, rules: Rules, now: Timestamp) -> Permission:
    wait = FleetWait.FAULT if first.why else FleetWait.TRYING
    if not first.candidate.parts:
        wait = FleetWait.UNREADABLE
    elif is_soak_confirmation_overdue(first, rules.soak, now):
        wait = FleetWait.SILENT
    elif first.said is Said.SOUND:
        wait = FleetWait.STALLED if first.why else FleetWait.SOAK
    elif first.said is Said.NEXT:
        wait = FleetWait.REQUESTED
    return wait.answer(first.node, first.why)
