"""Decides what a poll of the board means for this node: its entry, and whether it has permission.

Between two polls, `has_news` returns whether this node has anything new to report.
"""

from collections.abc import Sequence
from dataclasses import replace
from functools import partial

from trialboot.core.dataclass import dataclass
from trialboot.core.facts import BootId, Unknown
from trialboot.core.fleet.armed import armed
from trialboot.core.fleet.board import Board, Candidate, Claim, Entry, Permission, Rules
from trialboot.core.fleet.decision import ask
from trialboot.core.fleet.own_entry import ThisNode, joined, own_entry
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.values import Trial
from trialboot.core.words import Answer, Said


@dataclass(frozen=True, slots=True, kw_only=True)
class LookResult:
    """What follows from the board."""

    entry: Entry | None
    """This node's entry. It is written before anything else is done."""
    permission: Permission
    calls: bool = False
    """As in `Looked`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Looked:
    """The state that one poll stores for the next. The answer is in `Asked`."""

    boot: BootId
    entry: Entry | None = None
    """This node's reports, including those not written because enough others had made them."""
    soak: float = Rules().soak
    """As in `Rules`."""
    calls: bool = False
    """This node needs a reboot that nothing else requests. Valid for this boot only."""


def known_in(trial: Trial, boot: BootId) -> Trial:
    """Return the trial, with `running` unknown if the trial has not seen this boot yet."""
    return trial if trial.boot == boot else replace(trial, running=None)


def find(board: Board, this: ThisNode, *, now: Timestamp) -> LookResult:
    """Return the entry that a node must write, and whether a reboot would try its candidate."""
    node, wanted, entry = this.node, this.wanted, own_entry(board, this, now=now)
    if armed(this.trial) is None:
        return LookResult(
            entry=entry, permission=Permission(answer=Answer.GO, why="no change waits here")
        )
    if isinstance(wanted, Unknown):
        return LookResult(entry=entry, permission=Permission(answer=Answer.WAIT, why=wanted.why))
    settled = board.with_entry(node, entry)  # withdrawn reports must not block this node
    may = partial(ask, settled, node, wanted, now=now, late=this.late, since=this.since)
    result = LookResult(entry=entry, permission=may())
    # Nothing rebooted this node in time, so other nodes may request their reboots first.
    had_its_turn = _call_in(board.entry_of(node)) != _call_in(entry)
    if not this.must_call or had_its_turn or not (turn := may(calls=True)).is_given:
        return result
    return _call(result, node, wanted, now, claims=turn.claims)


def _call_in(entry: Entry | None) -> Entry | None:
    """Return the reboot request in a node's entry; None if there is none."""
    return next((each for each in entry.all if each.said is Said.NEXT), None) if entry else None


def _call(
    result: LookResult, node: str, wanted: Candidate, now: Timestamp, *, claims: bool
) -> LookResult:
    """Return the result for a node that requests its reboot. Other nodes see that, and wait."""
    entry = result.entry
    if entry and entry.is_under_way:  # the reboot has begun
        return result
    if not claims:
        return replace(result, calls=True)
    before = _call_in(entry)
    called = Entry(node=node, said=Said.NEXT, at=before.at if before else now, candidate=wanted)
    rest = (each for each in entry.all if each != before) if entry else ()
    return replace(result, entry=joined(called, *rest), calls=True)


def remember(
    board: Board, this: ThisNode, result: LookResult, *, boot: BootId, now: Timestamp
) -> Looked:
    """Return the state to store for the next poll, once this poll's entry is written."""
    last = Looked(boot=boot, entry=result.entry, soak=board.rules.soak, calls=result.calls)
    entry, claim = _say_alone(last, this, now), this.claim
    if entry and claim:
        written = result.entry.all if result.entry else ()
        entry = joined(*(_since(claim, each, written) for each in entry.all))
    return replace(last, entry=entry)


def _since(claim: Claim, said: Entry, written: Sequence[Entry]) -> Entry:
    """Give a success that was never written the time of its permission, when its soak began."""
    is_new = said.said is Said.SOUND and said not in written
    return replace(said, at=claim.at) if is_new else said


# --- between two polls --------------------------------------------------------------------------


def has_news(last: Looked | None, this: ThisNode, *, now: Timestamp) -> bool:
    """Return whether a node's entry has changed since its last poll.

    A `trying` entry without a reason does not count, because the node wrote it before the reboot.
    """
    last = last or Looked(boot=this.trial.boot)
    entry = _say_alone(last, this, now)
    return entry != last.entry and not (entry and entry.is_under_way and not entry.why)


def _say_alone(last: Looked, this: ThisNode, now: Timestamp) -> Entry | None:
    """Return the entry that a node would write if no other node had one."""
    entries = (last.entry,) if last.entry else ()
    board = Board(rules=Rules(soak=last.soak), entries=entries, version="")
    node = last.entry.node if last.entry else ""
    return own_entry(board, replace(this, node=node), now=now)
