"""Decides whether a node may try its candidate now.

The rule applies to each part that a candidate changes: as many nodes may try it at once as have
proven it, and one node if none has. Once `ENOUGH` nodes of the same cohort have proven the
candidate, all may. A failure stops the other nodes. A fault from elsewhere passes the turn on.
"""

from collections.abc import Iterable, Sequence
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.fleet.board import ENOUGH, Board, Candidate, Entry, Gate, Permission, Rules
from trialboot.core.timestamp import NEVER, Timestamp, seconds_since
from trialboot.core.words import Answer, Said

NEXT_LASTS: Final = 48 * 3600.0
"""Seconds after which the fleet stops waiting for a node that has requested its reboot."""
MAX_ELSEWHERE: Final = 2
"""The number of nodes with a lasting fault from elsewhere at which the others wait for its end.

Each further trial would cost two reboots, and the cause may be a package that every node has.
"""


def ask(  # noqa: PLR0911  a table: the first row that fits is the answer
    board: Board,
    node: str,
    candidate: Candidate,
    *,
    now: Timestamp,
    late: float = 0.0,
    since: Timestamp = NEVER,
    calls: bool = False,
) -> Permission:
    """Answer whether a node may try its candidate, with the reason.

    - `late`: the node follows others with this delay, in seconds. If no success is old enough when
      that time has passed after `since`, it stops waiting for one.
    - `since`: when the candidate was armed on this node.
    - `calls`: the node asks whether to request a reboot, and yields to nodes that did so earlier.
    """
    if permission := _answer_of_gate(board.rules.gate):
        return permission
    own = (e for e in board.said_by(node) if e.candidate.parts == candidate.parts)
    if failed := next((each for each in own if each.said is Said.WORSE), None):
        return _failed(f"{_failure(failed, 'this node')}; «trialboot retry» forgives it")
    others = [e for e in board.said_by_others(node) if concerns(e, candidate.parts)]
    successes = successes_of(board, node, candidate, now)
    old = [success for success in successes if seconds_since(success.at, now) >= late]
    proven = [success for success in old if success.candidate.like == candidate.like]
    failures = [e for e in others if _holds_back(e, candidate, proven)]
    failed_on, alike = count_nodes(failures), count_nodes(proven)
    if failed_on >= (board.rules.failures if alike >= ENOUGH else 1):
        more = f", and on {failed_on - 1} more" if failed_on > 1 else ""
        return _failed(f"{_failure(failures[0], failures[0].node)}{more}")
    if alike >= ENOUGH:
        return Permission(answer=Answer.GO, why=f"proven by {alike} nodes like this one")
    if late and not old and seconds_since(since, now) < late:
        return _wait("this node follows others (fleet.late_seconds), and no success is old enough")
    settled = [e for e in others if is_settled(e, board.rules, now)]
    busy = [e for e in others if _is_busy(e, board, now, calls=calls)]
    first = _first_of(busy, settled, candidate, proven)
    if against := _turn_of(first) if first else _why_outage(others):
        return _wait(against)
    why = "this node tries it first"
    if successes:
        why = f"proven by {count_nodes(successes)}: this node is next"
    return Permission(answer=Answer.GO, why=why, claims=True)


def overruled(permission: Permission) -> Permission:
    """Return the answer for a node that the operator lets go alone: permission in any case.

    If the fleet had refused, the node still reports that it is trying the candidate.
    """
    if permission.is_given:
        return permission
    why = f"by the operator's decision, although {permission.why}"
    return Permission(answer=Answer.GO, why=why, claims=True)


def is_proven_enough(board: Board, node: str, candidate: Candidate, now: Timestamp) -> bool:
    """Return whether enough nodes of this cohort have proven a candidate for all to proceed."""
    successes = successes_of(board, node, candidate, now)
    return count_nodes(p for p in successes if p.candidate.like == candidate.like) >= ENOUGH


def successes_of(board: Board, node: str, candidate: Candidate, now: Timestamp) -> list[Entry]:
    """Return other nodes' successes that cover all parts of a candidate and outlasted the soak."""
    return [
        entry
        for entry in board.said_by_others(node)
        if is_settled(entry, board.rules, now) and {*candidate.parts} <= {*entry.candidate.parts}
    ]


def said_of(board: Board, parts: Sequence[str]) -> tuple[Entry, ...]:
    """Return the reports of all nodes on these parts as a flat tuple."""
    return tuple(said for e in board.entries for said in e.all if concerns(said, parts))


def count_nodes(entries: Iterable[Entry]) -> int:
    """Return the number of distinct nodes: one may have tried the same part more than once."""
    return len({entry.node for entry in entries})


def _answer_of_gate(gate: Gate | Unknown) -> Permission | None:
    match gate:
        case Unknown():
            return _wait(f"the gate of the fleet is not known: {gate.why}")
        case Gate.CLOSED:
            return _wait("the gate of the fleet is closed")
        case Gate.OPEN:
            return Permission(answer=Answer.GO, why="the gate of the fleet is open")
        case Gate.ASKS:
            return None


def _wait(why: str) -> Permission:
    return Permission(answer=Answer.WAIT, why=why)


def _failed(why: str) -> Permission:
    return Permission(answer=Answer.FAILED, why=why)


# --- what an entry means for a candidate --------------------------------------------------------


def concerns(entry: Entry, parts: Sequence[str]) -> bool:
    """Return whether an entry is about one of these parts; one without parts is about any."""
    own = entry.candidate.parts
    return not own or not {*own}.isdisjoint(parts)


def _is_alike(entry: Entry, candidate: Candidate) -> bool:
    """Return whether an entry is from the candidate's cohort, or names no cohort."""
    return entry.candidate.like in {"", candidate.like}


def _holds_back(entry: Entry, candidate: Candidate, proven: Sequence[Entry]) -> bool:
    """Return whether an entry is a failure that blocks this candidate.

    A success in this node's cohort outweighs a failure in another cohort, and any rehearsal.
    """
    if entry.unless and {*entry.unless} <= {*candidate.parts}:
        return False
    if entry.said is Said.WORSE:
        return not proven or _is_alike(entry, candidate)
    return entry.said is Said.REFUSED and not proven


def is_settled(entry: Entry, rules: Rules, now: Timestamp) -> bool:
    """Return whether an entry is a success that has outlasted the soak."""
    return entry.said is Said.SOUND and seconds_since(entry.at, now) >= rules.soak


def _is_busy(entry: Entry, board: Board, now: Timestamp, *, calls: bool) -> bool:
    match entry.said:
        case Said.TRYING:
            return entry.is_under_way
        case Said.SOUND:
            return not is_settled(entry, board.rules, now)
        case Said.NEXT:
            return calls and seconds_since(entry.at, now) < NEXT_LASTS
        case Said.WORSE | Said.REFUSED:
            return False


def _first_of(
    busy: Sequence[Entry], settled: Sequence[Entry], candidate: Candidate, proven: Sequence[Entry]
) -> Entry | None:
    """Return the entry of a node that goes first; None if it is this node's turn."""
    if not proven:
        alike = (entry for entry in busy if _is_alike(entry, candidate))
        if first := next(alike, None):
            return first
    for part in candidate.parts:
        trying = [entry for entry in busy if concerns(entry, (part,))]
        proven_by = count_nodes(entry for entry in settled if concerns(entry, (part,)))
        if count_nodes(trying) >= max(1, proven_by):
            return trying[0]
    return None


# --- sentences ----------------------------------------------------------------------------------


def _failure(entry: Entry, node: str) -> str:
    what = f"it failed on {node}"
    if entry.said is Said.REFUSED:
        what = f"a rehearsal on {node} refused it"
    elif entry.shared:
        what = f"its trial on {node} decided nothing"
    return f"{what}: {entry.why}" if entry.why else what


def _why_outage(others: Sequence[Entry]) -> str:
    """Return why to wait for the end of faults from elsewhere; empty if few nodes have one."""
    lasting = [entry for entry in others if entry.said is Said.TRYING and entry.shared]
    if count_nodes(lasting) < MAX_ELSEWHERE:
        return ""
    names = f"{lasting[0].node} and {count_nodes(lasting) - 1} more"
    return f"{names} have a fault on their known-good too, and are not sound again yet"


def _turn_of(first: Entry) -> str:
    if not first.candidate.parts:
        return f"{first.node} may be trying it: its entry does not say what it tries"
    match first.said:
        case Said.SOUND:
            return f"{first.node} has just proven it, and its soak time has not passed"
        case Said.NEXT:
            return f"{first.node} is to be rebooted first"
        case _ if first.why:
            return f"{first.node} has a fault whose cause is not known yet: {first.why}"
        case _:
            return f"{first.node} tries it first"
