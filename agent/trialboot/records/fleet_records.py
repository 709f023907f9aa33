"""Stores the fleet's answers, and what this node remembers of its fleet."""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, OneShotAwaitingTurn
from trialboot.host.host import Host
from trialboot.host.records import Record

MEMBERSHIP: Final = Record(f"{STATE}/fleet.json", BoardMembership)
"""What this node remembers of its fleet."""
WAITING: Final = Record(f"{STATE}/waiting.json", OneShotAwaitingTurn)
"""The one-shot that waits for a reboot with permission. No file: none waits."""
LAST_ANSWER: Final = Record(f"{RUN}/fleet.json", LastBoardAnswer)
"""The fleet's last answer, for people and metrics."""
PERMISSION: Final = Record(f"{RUN}/leave", LastBoardAnswer)
"""The fleet's answer to the reboot that is under way."""
CLUSTER_SIZE: Final = Record(f"{STATE}/cluster-size.json", int)
"""The number of Nodes when they were last listed."""


def has_seen_board(host: Host) -> bool:
    """Return whether this node is known to have found a rollout board in its cluster."""
    membership = MEMBERSHIP.load(host)
    return isinstance(membership, BoardMembership) and membership.seen


def load_fleet_membership(host: Host) -> BoardMembership:
    """Return what this node remembers of its fleet.

    If the file cannot be read, the board counts as seen, so a missing answer is a refusal.
    """
    membership = MEMBERSHIP.load(host)
    if isinstance(membership, Unknown):
        return BoardMembership(seen=True)
    return membership or BoardMembership()
