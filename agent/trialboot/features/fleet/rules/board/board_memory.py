"""Remembers the board from one poll to the next, so that its loss frees nothing.

A failure that leaves the board is withdrawn, unless the board was restored or replaced, or the
entry is damaged. Then the failure is lost, and stands here until its node reports again.

After a restore the board may also lack turns, and failures that this node has never seen. So
nothing begins until the other nodes have had time to write those again. A node cannot notice a
restore to the state that it saw last. That is why a node with a new failure polls often.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.moment import Moment
from trialboot.core.rollout.board import Board, Gate
from trialboot.core.rollout.board_entries import Entry, PackagesFailed, Rejected
from trialboot.features.fleet.rules.board.evidence_on_update import DAY

BOARD_AWAITED: Final = 1800.0
"""Seconds for which a deleted board may come back, before each node decides alone."""
REPORTS_AWAITED: Final = 1200.0
"""Seconds of the pause after a restore: two polls of a node with a turn or a new failure."""
LOST_FAILURE_STANDS: Final = DAY
"""Seconds. Its node may be gone, or have withdrawn it just before the board lost it."""
_BUMP: Final = 500_000_000
"""Half of what etcd's manual adds to the revision in a restore. A busy cluster needs days."""
RESTORED: Final = (
    f"the board was restored or replaced, so other nodes get {REPORTS_AWAITED / 60:.0f} minutes "
    "to report again"
)
BOARD_IS_DELETED: Final = (
    "the board is deleted: this node decides alone if it stays away for "
    f"{BOARD_AWAITED / 60:.0f} minutes"
)
LOST_FROM_BOARD: Final = "(lost from the board, and remembered for a day)"


@dataclass(frozen=True, slots=True, kw_only=True)
class BoardMemory:
    """What a node has seen of the board in its polls."""

    uid: str = ""
    version: int = 0
    """The `resourceVersion`; 0 if it is not known."""
    has_own_entry: bool = False
    failures: tuple[Entry, ...] = ()
    """Those of all nodes that are on the board."""
    lost: tuple[Entry, ...] = ()
    """Those that were on it before a restore or a damage, until their node reports again."""
    lost_at: Moment | None = None
    awaits_reports: bool = False
    """The pause after a restore lasts."""
    missing_since: Moment | None = None
    """When a poll first found the board deleted. It stays until there is a board again."""


def remember_board(
    memory: BoardMemory, board: Board, node: str, *, is_armed: bool, now: Moment | None
) -> BoardMemory:
    """Return the memory after a node has read the board. Without `now`, no wait ends.

    Only a node that is not armed loses its entry on purpose, by `kubectl trialboot retry`.
    """
    seen = _summarize(board, node)
    has_lost_entry = is_armed and memory.has_own_entry > seen.has_own_entry
    is_restored = has_lost_entry or _has_other_history(memory, seen)
    damaged = {each.node for each in board.entries if each.is_blank}
    new = [each for each in memory.failures if is_restored or each.node in damaged]
    age = now.seconds_since(memory.lost_at) if now and memory.lost_at else 0.0
    # A node writes all its failures at once, so any change of them is its present word.
    heard = set() if is_restored else {x.node for x in {*seen.failures} ^ {*memory.failures}}
    old = (x for x in memory.lost if age < LOST_FAILURE_STANDS and x.node not in heard)
    return replace(
        seen,
        lost=tuple(dict.fromkeys((*old, *new))),
        lost_at=now if is_restored or new else memory.lost_at,
        awaits_reports=is_restored or (memory.awaits_reports and age < REPORTS_AWAITED),
    )


def remember_own_write(memory: BoardMemory, board: Board, node: str) -> BoardMemory:
    """Return the memory once a node has written its entry, with any failure that it had lost."""
    return replace(
        _summarize(board, node),
        lost=tuple(each for each in memory.lost if each.node != node),
        lost_at=memory.lost_at,
        awaits_reports=memory.awaits_reports,
    )


def _summarize(board: Board, node: str) -> BoardMemory:
    return BoardMemory(
        uid=board.uid,
        version=int(board.version) if board.version.isdecimal() else 0,
        has_own_entry=board.entry_for_node(node) is not None,
        failures=tuple(_list_failures(board)),
    )


def _list_failures(board: Board) -> Iterator[Entry]:
    failures = (each for each in board.reports if isinstance(each, Rejected | PackagesFailed))
    return (replace(each, earlier=()) for each in failures)


def _has_other_history(before: BoardMemory, after: BoardMemory) -> bool:
    """Return whether the board was made anew, or its version went back or was bumped."""
    has_grown = 0 <= after.version - before.version < _BUMP
    return bool(before.version) and not (has_grown and after.uid == before.uid)


def with_remembered_reports(board: Board, memory: BoardMemory, node: str) -> Board:
    """Return the board by which a node decides: with the lost failures, and with the pause.

    An operator's open gate overrules both.
    """
    present, reported = {*_list_failures(board)}, {x.boot_set for x in board.reports_by(node)}
    for report in (each for each in memory.lost if each not in present):
        if report.node != node:
            why = f"{report.why} {LOST_FROM_BOARD}".lstrip()
            board = _with_report(board, replace(report, why=why))
        elif report.boot_set not in reported - {""}:  # the trial's record brings that up to date
            board = _with_report(board, report)
    if memory.awaits_reports and board.rules.gate is Gate.ASKS:
        return replace(board, rules=replace(board.rules, gate=Unknown(RESTORED)))
    return board


def _with_report(board: Board, report: Entry) -> Board:
    entry = board.entry_for_node(report.node)
    joined = replace(entry, earlier=(*entry.earlier, report)) if entry else report
    return board.with_entry(report.node, joined)


def await_missing_board(memory: BoardMemory, now: Moment) -> tuple[BoardMemory, str]:
    """Return the memory of a member that finds no board, and why it waits; empty once it goes.

    A sync or a new installation of the chart can delete the board for some minutes.
    """
    since = memory.missing_since or now
    is_awaited = now.seconds_since(since) < BOARD_AWAITED
    return replace(memory, missing_since=since), BOARD_IS_DELETED if is_awaited else ""
