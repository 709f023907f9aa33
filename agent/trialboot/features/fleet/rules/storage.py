"""Decides whether a reboot waits for storage, given the nodes that the board shows as leaving.

Longhorn sees a reboot only once it has happened. So a node with replicas reserves its reboot on
the board, and two nodes that ask in the same second cannot both get a yes.
"""

from collections.abc import Collection

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.replicated_volumes import (
    ReplicatedVolume,
    describe_needed_volumes,
    find_needed_volumes,
)
from trialboot.core.rollout.board import Board, Gate
from trialboot.core.rollout.board_entries import Entry, Rebooting, Trying
from trialboot.core.trial.state import Trial


def is_reboot_a_repair(trial: Trial) -> bool:
    """Return whether a node's reboot would roll it back, or may bring its fix."""
    return bool(trial.wants_reboot or trial.broken)


def is_leaving(report: Entry) -> bool:
    """Return whether a node goes down, or is not back. One with a fault is up, and may wait."""
    return isinstance(report, Rebooting | Trying) and not report.why


def why_storage_holds_reboot(
    board: Board, node: str, trial: Trial, volumes: Collection[ReplicatedVolume] | Unknown
) -> str:
    """Return which volumes cannot spare a node; empty if all can, or if that is not known."""
    if isinstance(volumes, Unknown) or not volumes or board.rules.gate is Gate.OPEN:
        return ""
    leaving = {each.node for each in board.reports_by_others(node) if is_leaving(each)}
    return describe_needed_volumes(
        find_needed_volumes(volumes, node, leaving=leaving, is_repair=is_reboot_a_repair(trial))
    )
