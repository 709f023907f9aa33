"""Decides whether a reboot or an upgrade waits for storage, given the nodes that are leaving.

Longhorn sees a reboot, or the harm of an upgrade, only once it has happened. So a node with
replicas takes its turn on the board first, and two nodes that ask in the same second cannot both
get a yes.
"""

from collections.abc import Collection
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.replicated_volumes import (
    describe_needed_volumes,
    describe_volumes_shared_with,
    find_needed_volumes,
)
from trialboot.core.rollout.board import Board, Gate
from trialboot.core.rollout.board_entries import (
    Entry,
    PackagesFailed,
    Rebooting,
    Trying,
    Upgrading,
)
from trialboot.core.rollout.package_results import UNUSED_TURN_LASTS, replaces_suspect
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.board_entry import OwnNodeFacts

UPGRADE_LASTS: Final = UNUSED_TURN_LASTS + 3600.0
"""Seconds from a turn after which Longhorn shows any harm that the upgrade has done."""


def is_reboot_a_repair(trial: Trial) -> bool:
    """Return whether a node's reboot would roll it back, or may bring its fix."""
    return bool(trial.wants_reboot or trial.broken)


def is_leaving(report: Entry) -> bool:
    """Return whether a node goes down, or is not back. One with a fault is up, and may wait."""
    return isinstance(report, Rebooting | Trying) and not report.why


def why_storage_holds_reboot(board: Board, this: OwnNodeFacts, now: Timestamp) -> str:
    """Return why volumes cannot spare a node; empty if they can, or if it may not read them."""
    return _why_storage_holds(board, this, now, is_repair=is_reboot_a_repair(this.trial))


def why_storage_holds_upgrade(
    board: Board, this: OwnNodeFacts, plan: Collection[str], now: Timestamp, *, is_awaited: bool
) -> str:
    """Return the same for an upgrade. With `is_awaited`, an empty answer starts the upgrade.

    A possible fix never waits, because the node's own fault may be what prevents the rebuild.
    """
    failures = (each for each in this.packages.results.failures if each.losses)
    if this.trial.broken or any(replaces_suspect(plan, each.suspects) for each in failures):
        return ""
    why = _why_storage_holds(board, this, now, is_repair=False)
    if not why and is_awaited and this.is_storage_unread:
        return "Longhorn's volumes have not been read for this upgrade yet"
    return why


def _why_storage_holds(
    board: Board, this: OwnNodeFacts, now: Timestamp, *, is_repair: bool
) -> str:
    volumes, node = this.volumes, this.node
    if board.rules.gate is Gate.OPEN:
        return ""
    if isinstance(volumes, Unknown):
        is_held = this.is_storage_failing and not is_repair
        why = f"whether a Longhorn volume needs this node is not known: {volumes.why}"
        return why if is_held else ""
    if not volumes:
        return ""
    leaving = _find_leaving_nodes(board, node, now)
    needed = find_needed_volumes(volumes, node, leaving=leaving, is_repair=is_repair)
    present = find_needed_volumes(volumes, node, is_repair=is_repair) if needed else ()
    shared = "" if present else describe_volumes_shared_with(needed, leaving)
    return shared or describe_needed_volumes(present or needed)


def _find_leaving_nodes(board: Board, node: str, now: Timestamp) -> set[str]:
    """Return the other nodes that may lose their replicas before Longhorn can show it.

    A node keeps the turn of a failed upgrade until its repair, but the harm is done by then.
    """
    others = board.reports_by_others(node)
    failures = [each for each in others if isinstance(each, PackagesFailed)]
    return {each.node for each in others if is_leaving(each)} | {
        turn.node
        for turn in others
        if isinstance(turn, Upgrading)
        and seconds_between(turn.at, now) < UPGRADE_LASTS
        and not any(each.node == turn.node and each.at >= turn.at for each in failures)
    }
