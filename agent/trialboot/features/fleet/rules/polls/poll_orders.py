"""Defines what a poll of the board leaves for the daemon to do."""

from dataclasses import dataclass

from trialboot.core.rollout.board import PackageFinding, Recall
from trialboot.package_rollout.turn.upgrade_turn import SoakProgress, UpgradeTurn


@dataclass(frozen=True, slots=True, kw_only=True)
class PollOrders:
    """The changes of the daemon's records that follow from a poll. Each may be made twice."""

    recall: Recall | None = None
    finding: PackageFinding | None = None
    soak: SoakProgress | None = None
    grant: UpgradeTurn | None = None
    """The board's yes to an upgrade. `may-upgrade` passes it on once the daemon has stored it."""
