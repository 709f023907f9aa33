"""Decides which control plane node may go down: one at a time, so that etcd keeps its quorum.

The control plane has one turn, whatever a reboot is for. A node holds it by a report under a part
of its own, and gives it back itself. To the others, only the deletion of its Node ends it.
"""

from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import QUORUM, ControlPlaneTurn, Entry, Upgrading
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import AT_REST
from trialboot.core.verdict import (
    does_work_fail,
    is_sound_but_for_mere_loss,
    is_verdict_without_api_server,
    names_of_broken_items,
)
from trialboot.features.fleet.rules.board.board_format import boot_id_on_board
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.turns.turn_reservation import (
    RESERVATION_LASTS,
    UNUSED_TURN_LASTS,
)


def is_control_plane_turn(report: Entry) -> bool:
    """Return whether a report holds the control plane's turn."""
    return isinstance(report, ControlPlaneTurn)


def why_control_plane_node_must_wait(board: Board, node: str, *, upgrades: bool = False) -> str:
    """Return why a control plane node must not go down now; empty if it may.

    If the Nodes cannot be read, each trial may be that of a control plane node.
    """
    servers = board.nodes.servers
    for report in board.reports_by_others(node):
        is_at_risk = report.is_under_way or isinstance(report, Upgrading)
        is_back = upgrades and isinstance(report, ControlPlaneTurn) and report.is_in_service
        if not is_at_risk or is_back or report.node in board.nodes.gone:
            continue
        is_server = not isinstance(servers, Unknown) and report.node in servers
        if is_server or is_control_plane_turn(report):
            is_away = any(each.is_under_way for each in board.reports_by(report.node))
            reason = BoardWaitReason.SERVER_AWAY if is_away else BoardWaitReason.SERVER_UPGRADES
            return reason.describe(report.node)
        if isinstance(servers, Unknown):
            return BoardWaitReason.SERVER_UNKNOWN.describe(report.node, servers.why)
    down = [name for name in board.nodes.unready if name != node]
    return BoardWaitReason.SERVER_UNREADY.describe(down[0]) if down else ""


def new_control_plane_turn(node: str, trial: Trial, now: Timestamp) -> Entry:
    """Return the report with which a node takes or renews the turn."""
    return ControlPlaneTurn(node=node, at=now, update=QUORUM, boot=boot_id_on_board(trial))


def keep_control_plane_turn(
    board: Board, node: str, trial: Trial, now: Timestamp, *, is_due: bool
) -> Entry | None:
    """Return a control plane node's turn after a poll; None if it has none, or gives it back.

    `is_due`: it has reserved or requested its reboot. A node on trial or in a rollback takes the
    turn without asking, because nothing delays a rollback.
    """
    turns = (each for each in board.reports_by(node) if isinstance(each, ControlPlaneTurn))
    held = next(turns, None)
    is_same_boot = held is not None and held.boot == boot_id_on_board(trial)
    if is_due or trial.phase not in AT_REST:
        is_kept = is_same_boot or not is_due
        return (
            replace(held, is_in_service=False)
            if held and is_kept
            else new_control_plane_turn(node, trial, now)
        )
    if held is None or (trial.running is None and trial.judged is None):
        return held and replace(held, is_in_service=False)
    if is_same_boot:
        lasts = RESERVATION_LASTS if board.nodes.is_draining else UNUSED_TURN_LASTS
        return held if seconds_between(held.at, now) < lasts else None
    # A retry that a wrong clock has dated in the future is older than the turn.
    if is_sound_but_for_mere_loss(trial.judged) or held.at <= trial.forgiven_at <= now:
        return None
    return replace(held, is_in_service=_does_server_work(trial))


def _does_server_work(trial: Trial) -> bool:
    """Return whether a server with a worse verdict still has its pods, such as etcd's."""
    verdict = trial.judged
    if verdict is None or trial.broken or is_verdict_without_api_server(verdict):
        return False
    lacks_pods = names_of_broken_items(x for x in verdict.checks if x.name == CheckName.WORKLOADS)
    return verdict.outcome is Outcome.WORSE and not (lacks_pods or does_work_fail(verdict))
