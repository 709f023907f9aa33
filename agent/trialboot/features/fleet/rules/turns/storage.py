"""Decides whether a reboot or an upgrade waits for storage, given the nodes that are leaving.

Longhorn sees a reboot, or the harm of an upgrade, only once it has happened. So a node with
replicas takes its turn on the board first, and two nodes that ask in the same second cannot both
get a yes.
"""

from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.replicated_volumes import (
    ReplicatedVolume,
    describe_needed_volumes,
    describe_volumes_shared_with,
    find_needed_volumes,
)
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import (
    Entry,
    Rebooting,
    Trying,
    Upgrading,
)
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.state import Trial
from trialboot.package_rollout.turn.upgrade_turn import UNUSED_UPGRADE_TURN_LASTS

UPGRADE_LASTS: Final = UNUSED_UPGRADE_TURN_LASTS + 3600.0
"""Seconds from a turn after which Longhorn shows any harm that the upgrade has done."""


class Replicas(NamedTuple):
    """The replicated volumes that a node's reboot or upgrade concerns. See `OwnNodeFacts`."""

    volumes: tuple[ReplicatedVolume, ...] | Unknown
    has_read_failed: bool
    is_repair: bool


def is_reboot_a_repair(trial: Trial) -> bool:
    """Return whether a node's reboot would roll it back, or may bring its fix."""
    return bool(trial.wants_reboot or trial.broken)


def is_leaving(report: Entry) -> bool:
    """Return whether a node goes down, or is not back. One with a fault is up, and may wait."""
    return isinstance(report, Rebooting | Trying) and not report.why


def why_storage_holds(board: Board, node: str, replicas: Replicas, now: Timestamp) -> str:
    """Return why volumes cannot spare a node; empty if they can, or if it may not read them."""
    volumes, is_repair = replicas.volumes, replicas.is_repair
    if isinstance(volumes, Unknown):
        why = f"whether a Longhorn volume needs this node is not known: {volumes.why}"
        return why if replicas.has_read_failed and not is_repair else ""
    leaving = _find_leaving_nodes(board, node, now) if volumes else ()
    needed = find_needed_volumes(volumes, node, leaving=leaving, is_repair=is_repair)
    present = find_needed_volumes(volumes, node, is_repair=is_repair) if needed else ()
    shared = "" if present else describe_volumes_shared_with(needed, leaving)
    return shared or describe_needed_volumes(present or needed)


def _find_leaving_nodes(board: Board, node: str, now: Timestamp) -> set[str]:
    """Return the other nodes that may lose their replicas before Longhorn can show it.

    A node keeps the turn of a failed upgrade until its repair, but the harm is done by then.
    """
    others = board.reports_by_others(node)
    return {each.node for each in others if is_leaving(each)} | {
        turn.node
        for turn in others
        if isinstance(turn, Upgrading)
        and seconds_between(turn.at, now) < UPGRADE_LASTS
        and not turn.is_unhealthy
    }
