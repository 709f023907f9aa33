"""Derives where each node stands in a rollout, from the Node objects and the board.

A waiting node publishes only what it wants to try. Its answer is computed here, by the rule that
the node applies itself, so it is as current as the board.
"""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from trialboot.core.dataclass import dataclass
from trialboot.core.gate.board import Board, Entry, Permission, Rules, is_silent
from trialboot.core.language import Word
from trialboot.core.timestamp import NEVER, Timestamp, later, seconds_since
from trialboot.core.trial.node import TRIAL_BEGINS
from trialboot.core.trial.reboot_cordon import AHEAD, OBSERVING
from trialboot.core.words import Answer, Phase, Said
from trialboot.features.fleet.rules.cluster_nodes import ClusterNode
from trialboot.features.fleet.rules.decision import (
    ask,
    is_fresh_request,
    is_settled,
    recalled_part,
    said_of,
)
from trialboot.features.fleet.rules.messages import NOTE
from trialboot.features.fleet.rules.recall import is_return
from trialboot.features.fleet.rules.summary import NodeSummary

SILENT_TRIAL: Final = 900.0
"""Seconds from its permission after which a node that is not Ready counts as silent."""


class Stage(Word):
    """Where a node stands, the most urgent first."""

    STRANDED = "stranded"
    SILENT = "silent"
    GONE = "gone"
    """Its Node was deleted, and its entry still holds the others."""
    UNSURE = "unsure"
    STALLED = "stalled"
    """It cannot confirm its soak."""
    FAILED = "failed"
    WORSE = "worse"
    """Its last verdict is worse, with no change to blame."""
    TRYING = "trying"
    SOAKING = "soaking"
    RECALLED = "recalled"
    BLOCKED = "blocked"
    """Its change has failed on another node, or is recalled."""
    CLEARED = "cleared"
    """Its next reboot tries its change."""
    WAITING = "waiting"
    HELD = "held"
    """Its change is not armed, for a reason on the node."""
    STEADY = "steady"
    UNARMED = "not armed"


@dataclass(frozen=True, slots=True, kw_only=True)
class Standing:
    """A node's stage, with the change that it is about and the reason."""

    node: ClusterNode
    stage: Stage
    parts: tuple[str, ...] = ()
    why: str = ""
    since: Timestamp = NEVER
    until: Timestamp = NEVER
    """The earliest end of a soak or of a wait; empty if that is not known."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Progress:
    """How far one change has come, as the names of nodes."""

    parts: tuple[str, ...]
    is_recalled: bool
    proven: frozenset[str]
    trying: frozenset[str]
    """Including the nodes in their soak."""
    waiting: frozenset[str]
    failed: frozenset[str]


_BY_REASON: Final = {
    "Stranded": Stage.STRANDED,
    "KnownGoodDamaged": Stage.STRANDED,
    "TrialUnsure": Stage.UNSURE,
    "TrialFailed": Stage.FAILED,
    TRIAL_BEGINS: Stage.TRYING,
    AHEAD: Stage.TRYING,
}
"""The reasons of the Node's condition that name a stage. All releases write them."""
_WORSE: Final = frozenset({"NetworkWorse", "FaultElsewhere"})
_WAITS: Final = frozenset({Stage.BLOCKED, Stage.CLEARED, Stage.WAITING, Stage.HELD})
_FAILURES: Final = frozenset({Said.WORSE, Said.REFUSED})


def standings(nodes: Sequence[ClusterNode], board: Board | None, now: Timestamp) -> list[Standing]:
    """Return each node's standing by name, and that of deleted nodes which hold the others."""
    names = {node.name for node in nodes}
    found = [_standing(node, board, now) for node in nodes]
    for entry in board.entries if board else ():
        holds = (e for e in entry.all if e.is_under_way or e.soaking)
        report = next(holds, None)
        if report and entry.node not in names and not entry.node.startswith(NOTE):
            gone, why = ClusterNode(name=entry.node), "its Node is deleted, and it keeps its turn"
            found.append(
                Standing(node=gone, stage=Stage.GONE, parts=report.candidate.parts, why=why)
            )
    return sorted(found, key=lambda each: each.node.name)


def _standing(node: ClusterNode, board: Board | None, now: Timestamp) -> Standing:
    said = (each for each in (board.said_by(node.name) if board else ()) if not is_return(each))
    reports = sorted(said, key=lambda each: each.at, reverse=True)
    stages = (
        *_in_trial(node, reports, now),
        *_in_soak(node, reports, board.rules if board else Rules(), now),
    )
    if stages:
        return stages[0]
    if node.summary:
        return _by_summary(node, node.summary, board, now)
    return _by_reports(node, reports, now)


def _in_trial(node: ClusterNode, reports: Sequence[Entry], now: Timestamp) -> Iterator[Standing]:
    """Yield the standing of a node that has its turn, is on trial, or has just failed it."""
    turn = next((each for each in reports if each.is_under_way), None)
    stage, summary = _BY_REASON.get(node.reason), node.summary
    if stage is None and (turn is None or (summary and summary.failure)):
        return
    about = turn or next((each for each in reports if each.said is Said.WORSE), None)
    parts = about.candidate.parts if about and (turn or stage is not Stage.TRYING) else ()
    found = Standing(
        node=node,
        stage=stage or Stage.TRYING,
        parts=(summary and summary.parts) or parts,
        why=node.message if stage not in {None, Stage.TRYING} else _why_trying(turn, stage),
        since=turn.at if turn else NEVER,
    )
    is_overdue = not node.is_ready and seconds_since(found.since, now) >= SILENT_TRIAL
    if found.stage is Stage.TRYING and is_overdue:
        found = replace(found, stage=Stage.SILENT, why="it is not back from its trial")
    yield found


def _why_trying(turn: Entry | None, stage: Stage | None) -> str:
    return (turn and turn.why) or ("" if stage else "it has its turn")


def _in_soak(
    node: ClusterNode, reports: Sequence[Entry], rules: Rules, now: Timestamp
) -> Iterator[Standing]:
    """Yield the standing of a node whose success does not count yet."""
    for report in reports:
        if report.said is not Said.SOUND or is_settled(report, rules, now):
            continue
        soak = Standing(node=node, stage=Stage.SOAKING, parts=report.candidate.parts)
        end = later(report.at, rules.soak)
        if is_silent(report, rules.soak, now):
            yield replace(soak, stage=Stage.SILENT, why="it has not confirmed its soak", since=end)
        elif report.why and seconds_since(report.at, now) >= rules.soak:
            yield replace(soak, stage=Stage.STALLED, why=report.why)
        else:
            yield replace(soak, why=report.why, until=NEVER if report.why else end)


def _by_summary(
    node: ClusterNode, summary: NodeSummary, board: Board | None, now: Timestamp
) -> Standing:
    """Return the standing of a node at rest."""
    release = (f"kernel {summary.release}",) if summary.release else ()
    found = Standing(node=node, stage=Stage.STEADY, parts=summary.parts or release)
    recalled = recalled_part(board.rules, (f"kernel {summary.known_good}",)) if board else ""
    if summary.returns:
        return replace(found, stage=Stage.RECALLED, why=f"it needs a reboot: {summary.returns}")
    if summary.failure and not summary.waits:
        is_recalled = board is not None and recalled_part(board.rules, found.parts)
        if is_recalled:
            return replace(found, why="it is back from a recalled change")
        return replace(found, stage=Stage.FAILED, why=summary.failure)
    if recalled:
        why = "it has not gone back yet"
        return replace(found, stage=Stage.RECALLED, parts=(recalled,), why=why)
    if node.reason in _WORSE:
        return replace(found, stage=Stage.WORSE, why=node.message)
    return _waiting(found, summary, board, now) if summary.waits else found


def _waiting(
    found: Standing, summary: NodeSummary, board: Board | None, now: Timestamp
) -> Standing:
    """Return the standing of a node with a change that it has not tried."""
    if summary.held or summary.phase is not Phase.ARMED:
        return replace(found, stage=Stage.HELD, why=summary.held or "it is not armed yet")
    if board is None or summary.alone:
        return replace(found, stage=Stage.CLEARED, why="the board has no say")
    if not summary.parts:
        return replace(found, stage=Stage.WAITING, why="what it changes is not known yet")
    answer = partial(_answer, board, found.node, summary)
    permission = answer(now, confirmed=False)
    if permission.is_given:
        return replace(found, stage=Stage.CLEARED, why=permission.why)
    if permission.answer is Answer.FAILED:
        return replace(found, stage=Stage.BLOCKED, why=permission.why)
    ends = (end for end in _deadlines(board, summary, now) if answer(end, confirmed=True).is_given)
    return replace(found, stage=Stage.WAITING, why=permission.why, until=next(ends, NEVER))


def _answer(
    board: Board, node: ClusterNode, summary: NodeSummary, now: Timestamp, *, confirmed: bool
) -> Permission:
    """Return a node's answer at a time; with `confirmed`, if each soak ends well and in time."""
    if confirmed:
        board = replace(board, entries=tuple(map(_confirmed, board.entries)))
    return ask(
        board,
        node.name,
        summary.candidate,
        now=now,
        late=summary.late,
        since=summary.since,
        control_plane=node.is_control_plane,
    )


def _confirmed(entry: Entry) -> Entry:
    soaking = entry.soaking and bool(entry.why)
    return replace(entry, soaking=soaking, earlier=tuple(map(_confirmed, entry.earlier)))


def _deadlines(board: Board, summary: NodeSummary, now: Timestamp) -> list[Timestamp]:
    """Return the future times at which the answer may change by itself, in their order."""
    successes = [each for each in said_of(board, summary.parts) if each.said is Said.SOUND]
    if any(is_silent(each, board.rules.soak, now) for each in successes):
        return []
    delays = (board.rules.soak, summary.late)
    ends = {later(each.at, delay) for each in successes for delay in delays}
    return sorted(end for end in (*ends, later(summary.since, summary.late)) if end > now)


def _by_reports(node: ClusterNode, reports: Sequence[Entry], now: Timestamp) -> Standing:
    """Return the standing of a node without a summary, from its newest report."""
    found = Standing(node=node, stage=Stage.STEADY)
    if node.reason in {"", OBSERVING}:
        return replace(found, stage=Stage.UNARMED)
    if node.reason in _WORSE:
        return replace(found, stage=Stage.WORSE, why=node.message)
    for last in reports[:1]:
        about = replace(found, parts=last.candidate.parts)
        if last.said in _FAILURES or last.shared:
            return replace(about, stage=Stage.FAILED, why=last.why)
        if is_fresh_request(last, now):
            return replace(about, stage=Stage.CLEARED, why="it has requested its reboot")
    return found


def progress(found: Sequence[Standing], board: Board | None, now: Timestamp) -> list[Progress]:
    """Return the changes that nodes are busy with, and the last finished one; the newest first."""
    board = board or Board(rules=Rules(), entries=(), version="")
    said = (each for entry in board.entries for each in entry.all if not is_return(each))
    reports = sorted(said, key=lambda each: each.at, reverse=True)
    own = (each.parts for each in found if each.stage is not Stage.RECALLED)
    changes = dict.fromkeys(filter(None, (*(each.candidate.parts for each in reports), *own)))
    every = [_progress(parts, found, reports, board.rules, now) for parts in changes]
    done = [each for each in every if not (each.trying or each.waiting or each.failed)]
    return [each for each in every if each not in done[1:]]


def _progress(
    parts: tuple[str, ...],
    found: Sequence[Standing],
    reports: Sequence[Entry],
    rules: Rules,
    now: Timestamp,
) -> Progress:
    said = [each for each in reports if each.candidate.parts == parts]
    stages = {each.node.name: each.stage for each in found if each.parts == parts}
    proven = {each.node for each in said if is_settled(each, rules, now)}
    failed = {each.node for each in said if each.said in _FAILURES or each.shared}
    failed |= {name for name, stage in stages.items() if stage in {Stage.FAILED, Stage.STRANDED}}
    waiting = {name for name, stage in stages.items() if stage in _WAITS}
    idle = {Stage.STEADY, Stage.WORSE, Stage.RECALLED}
    busy = {name for name, stage in stages.items() if stage not in idle}
    return Progress(
        parts=parts,
        is_recalled=bool(recalled_part(rules, parts)),
        proven=frozenset(proven),
        trying=frozenset(busy - waiting - failed),
        waiting=frozenset(waiting),
        failed=frozenset(failed),
    )
