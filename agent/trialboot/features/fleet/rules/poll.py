"""Decides what a poll of the board means for this node: its entry, and whether it has permission.

Between two polls, `has_news` returns whether this node has anything new to report.
"""

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import ClassVar, Final

from trialboot.core.dataclass import dataclass
from trialboot.core.facts import BootId, Unknown
from trialboot.core.gate.armed import armed
from trialboot.core.gate.board import Board, Candidate, Claim, Entry, Permission, Rules
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.values import Trial
from trialboot.core.words import Answer, Said
from trialboot.features.fleet.rules.decision import ask, successes_of, waiting_worker
from trialboot.features.fleet.rules.own_entry import ThisNode, joined, own_entry
from trialboot.features.fleet.rules.recall import is_return, return_turn

CONTROL_PLANE: Final = "control plane"
WORKER: Final = "worker"


@dataclass(frozen=True, slots=True, kw_only=True)
class LookResult:
    """What follows from the board."""

    entry: Entry | None
    """This node's entry. It is written before anything else is done."""
    permission: Permission
    calls: bool = False
    """As in `Looked`."""
    return_turn: Permission | None = None
    """As in `Asked`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Looked:
    """The state that one poll stores for the next. The answer is in `Asked`."""

    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"role"})

    boot: BootId
    entry: Entry | None = None
    """This node's reports, including those not written because enough others had made them."""
    soak: float = Rules().soak
    """As in `Rules`."""
    calls: bool = False
    """This node needs a reboot that nothing else requests. Valid for this boot only."""
    role: str = ""
    """`CONTROL_PLANE` or `WORKER`; empty if it was not read in this boot."""

    @property
    def is_control_plane(self) -> bool | None:
        """Whether this is a control plane node; None if its role was not read."""
        return self.role == CONTROL_PLANE if self.role else None


def known_in(trial: Trial, boot: BootId) -> Trial:
    """Return the trial, with `running` unknown if the trial has not seen this boot yet."""
    return trial if trial.boot == boot else replace(trial, running=None)


def find(board: Board, this: ThisNode, *, now: Timestamp) -> LookResult:
    """Return the entry that a node must write, and whether a reboot would try its candidate."""
    result = _find_for_candidate(board, this, now)
    turn, report = return_turn(board, this.node, this.trial, now)
    entry = _with_report(result.entry, report, is_return) if report else result.entry
    return replace(result, entry=entry, return_turn=turn)


def _find_for_candidate(board: Board, this: ThisNode, now: Timestamp) -> LookResult:
    node, wanted, entry = this.node, this.wanted, own_entry(board, this, now=now)
    if armed(this.trial) is None:
        return LookResult(
            entry=entry, permission=Permission(answer=Answer.GO, why="no change waits here")
        )
    if isinstance(wanted, Unknown):
        return LookResult(entry=entry, permission=Permission(answer=Answer.WAIT, why=wanted.why))
    settled = board.with_entry(node, entry)  # withdrawn reports must not block this node
    may = partial(
        ask,
        settled,
        node,
        wanted,
        now=now,
        late=this.late,
        since=this.since,
        control_plane=bool(this.is_control_plane),
        reserved=bool(this.reserved),
    )
    permission = may()
    if permission.is_given and this.in_vain:
        permission = Permission(answer=Answer.WAIT, why=this.in_vain)
    result = LookResult(entry=entry, permission=permission)
    # Nothing rebooted this node in time, so other nodes may request their reboots first.
    had_its_turn = _call_in(board.entry_of(node)) != _call_in(entry)
    can_call = this.must_call and permission.is_given and not had_its_turn
    if can_call and (turn := may(calls=True)).is_given:
        return _call(result, this, wanted, now, claims=turn.claims)
    return _volunteer(result, settled, this, wanted, now)


def _is_request(report: Entry) -> bool:
    return report.said is Said.NEXT and not is_return(report)


def _call_in(entry: Entry | None) -> Entry | None:
    """Return the reboot request in a node's entry; None if there is none."""
    reports = entry.all if entry else ()
    return next((each for each in reports if _is_request(each) and not each.volunteers), None)


def _with_report(
    entry: Entry | None, report: Entry | None, replaces: Callable[[Entry], bool]
) -> Entry | None:
    """Return an entry without the reports that `replaces` selects, and with a new one if given."""
    rest = [each for each in entry.all if not replaces(each)] if entry else []
    return joined(report, *rest) if report else joined(*rest)


def _call(
    result: LookResult, this: ThisNode, wanted: Candidate, now: Timestamp, *, claims: bool
) -> LookResult:
    """Return the result for a node that requests its reboot. Other nodes see that, and wait."""
    entry = result.entry
    if entry and entry.is_under_way:  # the reboot has begun
        return result
    if not claims:
        return replace(result, calls=True)
    before = _call_in(entry)
    called = Entry(
        node=this.node,
        said=Said.NEXT,
        at=before.at if before else now,
        candidate=wanted,
        control_plane=bool(this.is_control_plane),
    )
    return replace(result, entry=_with_report(entry, called, _is_request), calls=True)


def _volunteer(
    result: LookResult, board: Board, this: ThisNode, wanted: Candidate, now: Timestamp
) -> LookResult:
    """Report one worker of each cohort as able to go first, so the control plane waits."""
    entry, node = result.entry, this.node
    if _call_in(entry):
        return result
    proven = (e for e in successes_of(board, node, wanted, now) if e.candidate.like == wanted.like)
    own = waiting_worker(entry.all if entry else (), wanted, now)
    is_ready = result.permission.claims and this.is_control_plane is False
    is_leaving = entry is not None and entry.is_under_way
    is_needed = not any(proven) and not waiting_worker(board.said_by_others(node), wanted, now)
    report = None
    if is_ready and is_needed and not is_leaving:
        report = own or Entry(node=node, said=Said.NEXT, at=now, candidate=wanted, volunteers=True)
    elif entry is None or not any(each.volunteers for each in entry.all):
        return result
    return replace(result, entry=_with_report(entry, report, _is_request))


def remember(
    board: Board, this: ThisNode, result: LookResult, *, boot: BootId, now: Timestamp
) -> Looked:
    """Return the state to store for the next poll, once this poll's entry is written."""
    role = {True: CONTROL_PLANE, False: WORKER, None: ""}[this.is_control_plane]
    soak = board.rules.soak
    last = Looked(boot=boot, entry=result.entry, soak=soak, calls=result.calls, role=role)
    entry, claim = _say_alone(last, replace(this, observed=None), now), this.claim
    if entry and claim:
        written = result.entry.all if result.entry else ()
        entry = joined(*(_since(claim, each, written) for each in entry.all))
    return replace(last, entry=entry)


def _since(claim: Claim, said: Entry, written: Sequence[Entry]) -> Entry:
    """Date a success that was never written from its permission: nobody waits for it."""
    is_new = said.said is Said.SOUND and said not in written
    return replace(said, at=claim.at, soaking=False) if is_new else said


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
