"""Decides whether a node may try its candidate now.

The rule applies to each part that a candidate changes: as many nodes may try it at once as have
proven it, and one node if none has. Once `ENOUGH` nodes of the same cohort have proven the
candidate, all may. A failure stops the other nodes. A fault from elsewhere passes the turn on.
A success counts once its node has confirmed it at the end of the soak.
"""

from collections.abc import Iterable, Sequence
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
from trialboot.features.fleet.rules.quorum import why_quorum_waits

NEXT_LASTS: Final = 48 * 3600.0
"""Seconds after which the fleet stops waiting for a node that has requested its reboot."""
MAX_ELSEWHERE: Final = 2
"""The number of nodes with a lasting fault from elsewhere at which the others wait for its end.

Each further trial would cost two reboots, and the cause may be a package that every node has.
"""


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
    permission = _decide_by_reports(
        board,
        node,
        candidate,
        now=now,
        late=late,
        since=since,
        calls=calls,
        control_plane=control_plane,
        reserved=reserved,
    )
    why = why_quorum_waits(board, node) if control_plane and permission.is_granted else ""
    return _make_wait_answer(why) if why else permission


def _decide_by_reports(  # noqa: PLR0911  a table: the first row that fits is the answer
    board: Board,
    node: str,
    candidate: Candidate,
    *,
    now: Timestamp,
    late: float,
    since: Timestamp,
    calls: bool,
    control_plane: bool,
    reserved: bool,
) -> Permission:
    if permission := _answer_forced_by_board_settings(board.rules, candidate):
        return permission
    own = (e for e in board.reports_by(node) if e.candidate.parts == candidate.parts)
    if failed := next((each for each in own if each.said is Said.WORSE), None):
        return _make_change_blocked_answer(
            f"{_describe_failure(failed, 'this node')}; «trialboot retry» forgives it"
        )
    others = [
        e
        for e in board.reports_by_others(node)
        if is_entry_about_any_change_part(e, candidate.parts)
    ]
    successes = confirmed_successes_on_other_nodes(board, node, candidate, now)
    old = [success for success in successes if seconds_between(success.at, now) >= late]
    proven = [success for success in old if success.candidate.like == candidate.like]
    failures = [e for e in others if _is_blocking_failure(e, candidate, proven)]
    failed_on, alike = count_distinct_nodes(failures), count_distinct_nodes(proven)
    if failed_on >= (board.rules.failures if alike >= ENOUGH else 1):
        more = f", and on {failed_on - 1} more" if failed_on > 1 else ""
        return _make_change_blocked_answer(
            f"{_describe_failure(failures[0], failures[0].node)}{more}"
        )
    if alike >= ENOUGH:
        return Permission(answer=Answer.GO, why=f"proven by {alike} nodes like this one")
    if reserved:
        return Permission(answer=Answer.GO, why="this node has reserved its turn", claims=True)
    if late and not old and seconds_between(since, now) < late:
        return _make_wait_answer(
            "this node follows others (fleet.late_seconds), and no success is old enough"
        )
    settled = [e for e in others if is_confirmed_success(e, board.rules, now)]
    rivals = (e for e in others if control_plane or not e.control_plane)
    busy = [e for e in rivals if _does_entry_hold_rollout_turn(e, board, now, calls=calls)]
    first = _find_entry_ahead_in_queue(busy, settled, candidate, proven)
    against = (
        _describe_node_ahead_in_queue(first, board.rules, now)
        if first
        else _why_shared_faults_block_rollout(others)
    )
    worker = (
        find_waiting_worker_node(others, candidate, now) if control_plane and not proven else None
    )
    if against := against or _why_other_nodes_go_first(board.rules, node, settled, worker):
        return _make_wait_answer(against)
    why = f"proven by {count_distinct_nodes(successes)}: this node is next"
    return Permission(answer=Answer.GO, why=why if successes else _FIRST, claims=True)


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
    return next((recall for recall, part in pairs if f"{part} ".startswith(f"{recall} ")), "")


def is_proven_on_enough_nodes(
    board: Board, node: str, candidate: Candidate, now: Timestamp
) -> bool:
    """Return whether enough nodes of this cohort have proven a candidate for all to proceed."""
    successes = confirmed_successes_on_other_nodes(board, node, candidate, now)
    return (
        count_distinct_nodes(p for p in successes if p.candidate.like == candidate.like) >= ENOUGH
    )


def confirmed_successes_on_other_nodes(
    board: Board, node: str, candidate: Candidate, now: Timestamp
) -> list[Entry]:
    """Return other nodes' successes that cover all parts of a candidate and outlasted the soak."""
    return [
        entry
        for entry in board.reports_by_others(node)
        if is_confirmed_success(entry, board.rules, now)
        and {*candidate.parts} <= {*entry.candidate.parts}
    ]


def reports_for_change_parts(board: Board, parts: Sequence[str]) -> tuple[Entry, ...]:
    """Return the reports of all nodes on these parts as a flat tuple."""
    return tuple(
        said
        for e in board.entries
        for said in e.all_reports
        if is_entry_about_any_change_part(said, parts)
    )


def count_distinct_nodes(entries: Iterable[Entry]) -> int:
    """Return the number of distinct nodes: one may have tried the same part more than once."""
    return len({entry.node for entry in entries})


def _answer_forced_by_board_settings(rules: Rules, candidate: Candidate) -> Permission | None:
    if part := find_recalled_change_part(rules, candidate.parts):
        return _make_change_blocked_answer(f"the operator has recalled {part}")
    match gate := rules.gate:
        case Unknown():
            return _make_wait_answer(f"the gate of the fleet is not known: {gate.why}")
        case Gate.CLOSED:
            return _make_wait_answer("the gate of the fleet is closed")
        case Gate.OPEN:
            return Permission(answer=Answer.GO, why="the gate of the fleet is open")
        case Gate.ASKS:
            return None


def _make_wait_answer(why: str) -> Permission:
    return Permission(answer=Answer.WAIT, why=why)


def _make_change_blocked_answer(why: str) -> Permission:
    return Permission(answer=Answer.FAILED, why=why)


# --- what an entry means for a candidate --------------------------------------------------------


def is_entry_about_any_change_part(entry: Entry, parts: Sequence[str]) -> bool:
    """Return whether an entry is about one of these parts; one without parts is about any."""
    own = entry.candidate.parts
    return not own or not {*own}.isdisjoint(parts)


def _is_same_cohort(entry: Entry, candidate: Candidate) -> bool:
    """Return whether an entry is from the candidate's cohort, or names no cohort."""
    return entry.candidate.like in {"", candidate.like}


def _is_blocking_failure(entry: Entry, candidate: Candidate, proven: Sequence[Entry]) -> bool:
    """Return whether an entry is a failure that blocks this candidate.

    A success in this node's cohort outweighs a failure in another cohort, and any rehearsal.
    """
    if entry.unless and {*entry.unless} <= {*candidate.parts}:
        return False
    if entry.said is Said.WORSE:
        return not proven or _is_same_cohort(entry, candidate)
    return entry.said is Said.REFUSED and not proven


def is_confirmed_success(entry: Entry, rules: Rules, now: Timestamp) -> bool:
    """Return whether an entry is a confirmed success that has outlasted the soak.

    Releases up to 0.3.0 confirm nothing: their successes count by age alone.
    """
    is_confirmed = entry.said is Said.SOUND and not entry.soaking
    return is_confirmed and seconds_between(entry.at, now) >= rules.soak


def is_unexpired_reboot_request(entry: Entry, now: Timestamp) -> bool:
    """Return whether an entry is a `next` that has not expired."""
    return entry.said is Said.NEXT and seconds_between(entry.at, now) < NEXT_LASTS


def _does_entry_hold_rollout_turn(
    entry: Entry, board: Board, now: Timestamp, *, calls: bool
) -> bool:
    match entry.said:
        case Said.TRYING:
            return entry.is_under_way
        case Said.SOUND:
            return not is_confirmed_success(entry, board.rules, now)
        case Said.NEXT:
            return calls and not entry.volunteers and is_unexpired_reboot_request(entry, now)
        case Said.WORSE | Said.REFUSED:
            return False


def _find_entry_ahead_in_queue(
    busy: Sequence[Entry], settled: Sequence[Entry], candidate: Candidate, proven: Sequence[Entry]
) -> Entry | None:
    """Return the entry of a node that goes first; None if it is this node's turn."""
    if not proven:
        alike = (entry for entry in busy if _is_same_cohort(entry, candidate))
        if first := next(alike, None):
            return first
    for part in candidate.parts:
        trying = [entry for entry in busy if is_entry_about_any_change_part(entry, (part,))]
        proven_by = count_distinct_nodes(
            entry for entry in settled if is_entry_about_any_change_part(entry, (part,))
        )
        if count_distinct_nodes(trying) >= max(1, proven_by):
            return trying[0]
    return None


# --- who goes first -----------------------------------------------------------------------------


def find_waiting_worker_node(
    entries: Iterable[Entry], candidate: Candidate, now: Timestamp
) -> Entry | None:
    """Return the entry of a worker of this cohort that waits with all parts of a candidate."""
    workers = (e for e in entries if is_unexpired_reboot_request(e, now) and not e.control_plane)
    alike = (e for e in workers if e.candidate.like == candidate.like)
    return next((e for e in alike if {*candidate.parts} <= {*e.candidate.parts}), None)


def _why_other_nodes_go_first(
    rules: Rules, node: str, settled: Sequence[Entry], worker: Entry | None
) -> str:
    """Return why other nodes go before this one; `worker` is one that this node yields to."""
    if any(fnmatchcase(node, pattern) for pattern in rules.first):
        return ""
    if rules.first and not settled:
        return f"the board's «first» names {', '.join(rules.first)}, and no node has proven it yet"
    return f"{worker.node} waits with it too, and goes before the control plane" if worker else ""


# --- sentences ----------------------------------------------------------------------------------


def _describe_failure(entry: Entry, node: str) -> str:
    what = f"it failed on {node}"
    if entry.said is Said.REFUSED:
        what = f"a rehearsal on {node} refused it"
    elif entry.shared:
        what = f"its trial on {node} decided nothing"
    return f"{what}: {entry.why}" if entry.why else what


def _why_shared_faults_block_rollout(others: Sequence[Entry]) -> str:
    """Return why to wait for the end of faults from elsewhere; empty if few nodes have one."""
    lasting = [entry for entry in others if entry.said is Said.TRYING and entry.shared]
    if count_distinct_nodes(lasting) < MAX_ELSEWHERE:
        return ""
    names = f"{lasting[0].node} and {count_distinct_nodes(lasting) - 1} more"
    return f"{names} have a fault on their known-good too, and are not sound again yet"


def _describe_pending_soak(entry: Entry, rules: Rules, now: Timestamp) -> str:
    if is_soak_confirmation_overdue(entry, rules.soak, now):
        return f"{entry.node} is silent: it has not confirmed its soak, and may hang"
    if entry.why:
        return f"{entry.node} cannot confirm its soak: {entry.why}"
    return f"{entry.node} has just proven it, and its soak time has not passed"


def _describe_node_ahead_in_queue(first: Entry, rules: Rules, now: Timestamp) -> str:
    if not first.candidate.parts:
        return f"{first.node} may be trying it: its entry does not say what it tries"
    match first.said:
        case Said.SOUND:
            return _describe_pending_soak(first, rules, now)
        case Said.NEXT:
            return f"{first.node} is to be rebooted first"
        case _ if first.why:
            return f"{first.node} has a fault whose cause is not known yet: {first.why}"
        case _:
            return f"{first.node} tries it first"
