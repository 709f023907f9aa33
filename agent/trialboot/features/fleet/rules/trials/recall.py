"""Decides whether this node gives up its known-good, and in which order nodes go back.

Reboots that try nothing take turns as an update does, but without a soak: 1, 1, 2, 4, 8, then all.
A node reports them under a part of their own, which concerns no update.
"""

from dataclasses import replace
from typing import Final

from trialboot.core.rollout.board import (
    ENOUGH,
    Board,
    BoardSettings,
    BoardUpdate,
    Gate,
    LastTakenTurn,
    Permission,
    Recall,
)
from trialboot.core.rollout.board_entries import (
    RETURN,
    Entry,
    Failed,
    RollbackFinished,
    RollbackRequested,
)
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Outcome
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.events import Recalled
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.probation import why_cannot_recall_now
from trialboot.core.update.part import kernel_part_without_build
from trialboot.core.update.recall_matching import matches_recall
from trialboot.features.fleet.rules.board.board_settings import find_recalled_part
from trialboot.features.fleet.rules.board.evidence_on_update import count_distinct_nodes
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.soaks.bad_soak import find_idle_node_about_to_roll_back
from trialboot.features.fleet.rules.trials.trial_report import is_rolling_back_after_soak
from trialboot.features.fleet.rules.turns.free_turn import ask_for_turn

ROLLBACK_TURN_LASTS: Final = 26 * 3600.0
"""Seconds for which the others wait for a node's return: it may be rebooted only at night."""
RETURN_COUNTS: Final = 7 * 86400.0
"""Seconds for which a finished return lets more nodes go at once."""


def find_recall_of_known_good(
    rules: BoardSettings, trial: Trial, last_turn: LastTakenTurn | None
) -> Recall | None:
    """Return the recall that applies to the known-good; None if none does."""
    good = trial.known_good
    if good is None:
        return None
    tried = (
        last_turn.update.all_parts
        if last_turn and last_turn.fingerprint == good.fingerprint
        else ()
    )
    part = find_recalled_part(rules, (kernel_part_without_build(good.release), *tried))
    return Recall(fingerprint=good.fingerprint, part=part) if part else None


def make_recall_event(recall: Recall, now: Timestamp) -> Recalled:
    """Return the event that takes a node's known-good back."""
    why = f"the rollout board says «recall: {recall.part}»"
    return Recalled(
        at=now,
        fingerprint=recall.fingerprint,
        why=recall.trouble or why,
        in_soak=bool(recall.trouble),
        in_doubt=recall.in_doubt,
    )


def why_recall_impossible(trial: Trial, recall: Recall) -> str:
    """Return why a recall cannot take this node off the recalled part; empty if it can."""
    previous = trial.previous and kernel_part_without_build(trial.previous.release)
    if recall.part and previous and matches_recall(recall.part, previous):
        how = "has the same kernel" if recall.part == previous else "is recalled too"
        return f"the known-good before it {how}"
    return why_cannot_recall_now(trial, recall.fingerprint)


def is_report_on_non_trial_reboot(report: Entry) -> bool:
    """Return whether a report is about a reboot that tries nothing."""
    return isinstance(report, RollbackRequested | RollbackFinished)


def own_report_on_non_trial_reboot(
    board: Board, node: str, trial: Trial, now: Timestamp
) -> Entry | None:
    """Return a node's report on its return, without taking a new turn; None if it has none.

    The turn lasts until the boot after it is sound.
    """
    own = next(filter(is_report_on_non_trial_reboot, board.reports_by(node)), None)
    if own is None or not _is_report_unexpired(own, now):
        return None
    is_back = trial.outcome is Outcome.SOUND and trial.running and not trial.wants_reboot
    if own.kind is BoardReportKind.NEXT and is_back:
        return own.as_kind(RollbackFinished, at=now)
    return own


def decide_non_trial_reboot_permission(
    board: Board, node: str, trial: Trial, now: Timestamp, *, control_plane: bool = False
) -> tuple[Permission | None, Entry | None]:
    """Return whether a node may have the reboot that it wants, and a new report that says so."""
    if not trial.wants_reboot or trial.known_good is None:
        return None, None
    turn_wait = ask_for_turn(board, node, now, is_server=control_plane)
    target = BoardUpdate(parts=(f"{RETURN}{trial.known_good.release}",), node_group="")
    is_unhealthy = trial.outcome is Outcome.WORSE or any(
        is_rolling_back_after_soak(trial, each) for each in trial.condemned[-1:]
    )
    if why := turn_wait.servers or ("" if is_unhealthy else turn_wait.budget):
        return Permission(answer=BoardAnswer.WAIT, why=why), None
    is_open = board.rules.gate is Gate.OPEN
    if not is_open and (
        first := _find_node_to_return_first(board, node, now, is_unhealthy=is_unhealthy)
    ):
        return BoardWaitReason.REQUESTED.answer(first), None
    wanted = RollbackRequested(node=node, at=now, update=target, is_unhealthy=is_unhealthy)
    return _decide_return_turn(board, wanted, control_plane=control_plane)


def _find_node_to_return_first(
    board: Board, node: str, now: Timestamp, *, is_unhealthy: bool
) -> str:
    """Return the node whose rollback comes before this one's; or empty.

    Healthy nodes go last. Nodes with broken applications let those go first that would get them.
    """
    cures = [each.node for each in find_rollbacks_of_broken_nodes(board, node, now)]
    if not is_unhealthy:
        return next(iter(cures), "")
    own = _find_failure_of_applications(board, node)
    if own is None:
        return ""
    followers = (name for name in cures if not _find_failure_of_applications(board, name))
    return next(followers, "") or find_idle_node_about_to_roll_back(board, own, now)


def _find_failure_of_applications(board: Board, node: str) -> Failed | None:
    failures = (each for each in board.reports_by(node) if isinstance(each, Failed))
    return next((each for each in failures if each.is_unhealthy and each.blamed), None)


def find_rollbacks_of_broken_nodes(board: Board, node: str, now: Timestamp) -> list[Entry]:
    """Return the turns of other nodes that are broken until they go back.

    Healthy nodes wait for them, so that kured's gates can open for these alone.
    """
    turns = (
        e
        for e in board.reports_by_others(node)
        if isinstance(e, RollbackRequested) and e.is_unhealthy
    )
    return [e for e in turns if _is_report_unexpired(e, now) and e.node not in board.nodes.gone]


def _decide_return_turn(
    board: Board, wanted: RollbackRequested, *, control_plane: bool
) -> tuple[Permission, Entry | None]:
    node, target, now = wanted.node, wanted.update, wanted.at
    go = Permission(answer=BoardAnswer.GO, why="it is this node's turn to reboot")
    own = next((e for e in board.reports_by(node) if isinstance(e, RollbackRequested)), None)
    if own and _is_report_unexpired(own, now):
        return go, None if own.is_unhealthy == wanted.is_unhealthy else replace(
            own, is_unhealthy=wanted.is_unhealthy
        )
    returns = filter(is_report_on_non_trial_reboot, board.reports_by_others(node))
    others = [each for each in returns if _is_report_unexpired(each, now)]
    going = [each for each in others if each.kind is BoardReportKind.NEXT]
    if wanted.is_unhealthy:
        going = find_rollbacks_of_broken_nodes(board, node, now)
    is_awaited = any(isinstance(e, Failed) and e.is_unhealthy and e.blamed for e in board.reports)
    if wanted.is_unhealthy and is_awaited and not _find_failure_of_applications(board, node):
        going = []  # it has no load, and a broken node waits for it
    back = count_distinct_nodes(
        e for e in others if e.kind is BoardReportKind.SOUND and e.update == target
    )
    all_may = back >= ENOUGH or board.rules.gate is Gate.OPEN
    if all_may and not control_plane:  # a control plane node's request must be able to expire
        return go, None
    if not all_may and count_distinct_nodes(going) >= max(1, back):
        return BoardWaitReason.REQUESTED.answer(going[0].node), None
    if own:
        return BoardWaitReason.TURN_UNUSED.answer(), None
    return go, wanted


def _is_report_unexpired(report: Entry, now: Timestamp) -> bool:
    lasts = ROLLBACK_TURN_LASTS if report.kind is BoardReportKind.NEXT else RETURN_COUNTS
    return seconds_between(report.at, now) < lasts
