"""Defines what one poll stores for the next, and finds out whether a node has news.

The daemon needs only this, and not the rules of a poll, which would cost it memory.
"""

from dataclasses import dataclass, field, replace
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import BootId
from trialboot.core.rollout.board import Board, BoardSettings
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.timestamp import Timestamp
from trialboot.features.fleet.rules.board.board_memory import BoardMemory
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.package_rollout.failures.forgotten_failures import ForgottenFailures

CONTROL_PLANE_ROLE: Final = "control plane"
WORKER_ROLE: Final = "worker"


@dataclass(frozen=True, slots=True, kw_only=True)
class PollState:
    """The state that one poll stores for the next. The answer is in `LastBoardAnswer`."""

    STORED_AS: ClassVar[str] = "Looked"
    STORED_KEYS: ClassVar[dict[str, str]] = {"requests_reboot": "calls"}

    boot: BootId
    entry: Entry | None = None
    """This node's reports, including those not written because enough others had made them."""
    soak: float = BoardSettings().soak
    """As in `BoardSettings`."""
    board: BoardMemory = field(default_factory=BoardMemory)
    """What this node remembers of the board. It outlasts the board's deletion."""
    requests_reboot: bool = False
    """This node needs a reboot that nothing else requests. Valid for this boot only."""
    role: str = ""
    """`CONTROL_PLANE` or `WORKER`; empty if it was not read in this boot."""
    has_quorum_turn: bool = False
    """This node holds the control plane's turn."""
    awaits_new_pods: bool = False
    """The next node's drain is to test this node's packages."""
    forgotten: ForgottenFailures | None = None

    @property
    def is_control_plane(self) -> bool | None:
        """Whether this is a control plane node; None if its role was not read."""
        return self.role == CONTROL_PLANE_ROLE if self.role else None


def has_own_entry_changed(last: PollState | None, this: OwnNodeFacts, *, now: Timestamp) -> bool:
    """Return whether a node's entry has changed since its last poll.

    A `trying` entry without a reason does not count, because the node wrote it before the reboot.
    """
    last = last or PollState(boot=this.trial.boot)
    entry = build_entry_ignoring_other_nodes(last, this, now)
    was_written_at_shutdown = entry and entry.is_under_way and not entry.why
    return entry != last.entry and not was_written_at_shutdown


def build_entry_ignoring_other_nodes(
    last: PollState, this: OwnNodeFacts, now: Timestamp
) -> Entry | None:
    """Return the entry that a node would write if no other node had one."""
    entries = (last.entry,) if last.entry else ()
    board = Board(rules=BoardSettings(soak=last.soak), entries=entries, version="")
    node = last.entry.node if last.entry else ""
    return build_own_entry(board, replace(this, node=node, forgotten=last.forgotten), now=now)
