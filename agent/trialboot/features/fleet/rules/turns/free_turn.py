"""Gives each trial, upgrade and reboot its turn, if budget, servers and storage agree."""

from collections.abc import Mapping
from types import MappingProxyType
from typing import NamedTuple

from trialboot.core.rollout.board import Board, BoardUpdate, Gate
from trialboot.core.rollout.board_entries import ANY_UPDATE
from trialboot.core.timestamp import Timestamp
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.turns.at_risk import OUT_OF_ORDER, AtRiskReason
from trialboot.features.fleet.rules.turns.budget import (
    budget_size,
    describe_nodes_at_risk,
    find_broken_nodes,
    find_nodes_at_risk,
)
from trialboot.features.fleet.rules.turns.etcd_quorum import why_control_plane_node_must_wait
from trialboot.features.fleet.rules.turns.storage import Replicas, why_storage_holds


class TurnWait(NamedTuple):
    """Why a node has no turn, for each of the three. All are empty if it has one."""

    servers: str
    budget: str
    storage: str


def ask_for_turn(
    board: Board,
    node: str,
    now: Timestamp,
    *,
    update: BoardUpdate | None = None,
    is_server: bool = False,
    upgrades: bool = False,
    replicas: Replicas | None = None,
    also_at_risk: Mapping[str, AtRiskReason] = MappingProxyType({}),
) -> TurnWait:
    """Return what keeps a node from a trial of `update`; with `ANY_UPDATE`, from new packages.

    Any other reboot needs room in the budget only once a node is broken. An open gate waives all
    but the servers' turn.
    """
    servers = why_control_plane_node_must_wait(board, node, upgrades=upgrades) if is_server else ""
    if board.rules.gate is Gate.OPEN:
        return TurnWait(servers, "", "")
    return TurnWait(
        servers,
        _why_budget_is_full(board, node, update, also_at_risk, now),
        why_storage_holds(board, node, replicas, now) if replicas else "",
    )


def _why_budget_is_full(
    board: Board,
    node: str,
    update: BoardUpdate | None,
    also_at_risk: Mapping[str, AtRiskReason],
    now: Timestamp,
) -> str:
    """Return who uses up the budget. A node that only waits for load delays nothing but trials."""
    is_any_broken = bool(find_broken_nodes(board, now))
    if update is None and not is_any_broken:
        return ""
    is_trial = update not in {None, ANY_UPDATE}
    found = find_nodes_at_risk(board, update or ANY_UPDATE, now, with_reboots=not is_trial)
    users = {**also_at_risk, **found}
    if not is_trial:
        users = {name: why for name, why in users.items() if why is not AtRiskReason.IDLE}
    if users.pop(node, None) in OUT_OF_ORDER:
        busy = {AtRiskReason.TRYING, AtRiskReason.SOAKING, AtRiskReason.REQUESTED}
        users = {name: why for name, why in users.items() if is_trial and why in busy}
    size = budget_size(board)
    reason = BoardWaitReason.BROKEN if is_any_broken else BoardWaitReason.BUDGET
    why = reason.describe(describe_nodes_at_risk(users), f"{len(users)} of {size}")
    return why if len(users) >= max(1, size) else ""
