"""Decides what a look at the fleet's board means for this node: its entry, and whether it may go.

Between two looks `has_news` says whether this node has anything new to say.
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
    """What this node has to say. It is written before anything else is done."""
    permission: Permission
    calls: bool = False
    """As in `Looked`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Looked:
    """What a look has left for the next one. The answer is in `Asked`."""

    boot: BootId
    entry: Entry | None = None
    """What this node had to say, unless enough others had said it."""
    soak: float = Rules().soak
    """As in `Rules`."""
    calls: bool = False
    """This node is to be rebooted, and nobody else asks for that. It ends with the boot."""


def known_in(trial: Trial, boot: BootId) -> Trial:
    """Return the trial; before it has learned of this boot, it is not known what runs."""
    return trial if trial.boot == boot else replace(trial, running=None)


def find(board: Board, this: ThisNode, *, now: Timestamp) -> LookResult:
    """Return what a node has to say, and whether a reboot would try its candidate."""
    node, wanted, entry = this.node, this.wanted, own_entry(board, this, now=now)
    if armed(this.trial) is None:
        return LookResult(
            entry=entry, permission=Permission(answer=Answer.GO, why="no change waits here")
        )
    if isinstance(wanted, Unknown):
        return LookResult(entry=entry, permission=Permission(answer=Answer.WAIT, why=wanted.why))
    settled = board.with_entry(node, entry)  # what was taken back speaks against nothing
    may = partial(ask, settled, node, wanted, now=now, late=this.late, since=this.since)
    result = LookResult(entry=entry, permission=may())
    # Nobody has rebooted this node in time: first others may call now.
    had_its_turn = _call_in(board.entry_of(node)) != _call_in(entry)
    if not this.must_call or had_its_turn or not (turn := may(calls=True)).is_given:
        return result
    return _call(result, node, wanted, now, claims=turn.claims)


def _call_in(entry: Entry | None) -> Entry | None:
    """Return the call for a reboot in what a node says; None if there is none."""
    return next((each for each in entry.all if each.said is Said.NEXT), None) if entry else None


def _call(
    result: LookResult, node: str, wanted: Candidate, now: Timestamp, *, claims: bool
) -> LookResult:
    """Return the result of a node that calls for its reboot; others see that, and wait."""
    entry = result.entry
    if entry and entry.said is Said.TRYING:  # the reboot is under way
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
    """Return what the next look has to know of this one, whose entry is written."""
    last = Looked(boot=boot, entry=result.entry, soak=board.rules.soak, calls=result.calls)
    entry, claim = _say_alone(last, this, now), this.claim
    if entry and claim:
        written = result.entry.all if result.entry else ()
        entry = joined(*(_since(claim, each, written) for each in entry.all))
    return replace(last, entry=entry)


def _since(claim: Claim, said: Entry, written: Sequence[Entry]) -> Entry:
    """Date a success that was never written by its permission: its soak began then."""
    is_new = said.said is Said.SOUND and said not in written
    return replace(said, at=claim.at) if is_new else said


# --- between two looks --------------------------------------------------------------------------


def has_news(last: Looked | None, this: ThisNode, *, now: Timestamp) -> bool:
    """Return whether a node has something else to say than at its last look.

    That it tries a candidate is no news: it has said so before it was rebooted.
    """
    last = last or Looked(boot=this.trial.boot)
    entry = _say_alone(last, this, now)
    return entry != last.entry and not (entry and entry.said is Said.TRYING)


def _say_alone(last: Looked, this: ThisNode, now: Timestamp) -> Entry | None:
    """Return what a node has to say if no other node says anything."""
    entries = (last.entry,) if last.entry else ()
    board = Board(rules=Rules(soak=last.soak), entries=entries, version="")
    node = last.entry.node if last.entry else ""
    return own_entry(board, replace(this, node=node), now=now)
