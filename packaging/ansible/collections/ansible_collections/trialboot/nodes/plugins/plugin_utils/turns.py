"""Waits for a node's turn to upgrade or to reboot, and says what it waits for."""

from collections.abc import Callable
from dataclasses import dataclass
from typing import Final

from .errors import NodesHaveFailedError, OtherNodeStoppedError, RollbackWaitsError, StopError
from .node_state import NodeState
from .progress import Records
from .settings import Settings
from .shell import poll
from .trialboot_command import UPGRADE_QUESTION_MINUTES, Answer, Reply, Trialboot

_HOLD: Final = (
    "The play cannot leave a version out. Once the failed node is repaired, hold that package on "
    "all nodes, or wait for a newer version: see packages.md."
)
_OF_OTHER_NODES: Final = frozenset(
    {"broken_nodes", "control_plane", "board_away", "storage", "packages"}
)
"""The holds of a reboot that say nothing about the node itself."""


@dataclass
class Turns:
    """One node's questions. Each method raises `StopError` if the play has to stop."""

    host: str
    trialboot: Trialboot
    settings: Settings
    records: Records
    outwaits_servers: bool
    """Whether the node waits for `servers_wait` now, instead of letting the others go first."""
    _last_reason: str = ""

    def wait_to_upgrade(self) -> None:
        """Return when the node has its turn to upgrade."""
        self._ask_for_upgrade(max(self.settings.turn_minutes // UPGRADE_QUESTION_MINUTES, 1))

    def confirm_upgrade(self) -> None:
        """Return if the node still has its turn, or gets it again within some minutes."""
        self._ask_for_upgrade(2)

    def wait_until_reboot_is_safe(self) -> Reply:
        """Return the first answer that does not depend on the node itself.

        Or one that is still `NOT_SAFE`, if the node's known-good has never booted. No wait ends
        that, and it is no fault: the node's next trial gives it a proper one.
        """
        why = ""
        for _ in self.trialboot.shell.poll():
            answer, why, holds = reply = self.trialboot.ask_for_reboot(reserves=False)
            if answer is not Answer.NOT_SAFE:
                return reply
            if holds - _OF_OTHER_NODES == {"no_fallback"}:
                state = self._read_state()
                if state.has_known_good and state.is_acting:
                    return reply
        raise StopError(f"A reboot would not be safe: {why}")

    def is_final(self, reply: Reply) -> bool:
        """Return whether the play acts on an answer, instead of waiting for another."""
        if reply.answer is Answer.SERVERS_WAIT:
            return not self.outwaits_servers
        return reply.answer not in {Answer.WAIT, Answer.NOT_SAFE}

    def wait_to_reboot(
        self, *, reserves: bool, if_long: Callable[[], None] | None = None
    ) -> Reply:
        """Return the final answer on a reboot. `if_long` is called after the first minutes."""
        settings = self.settings
        reply = self._ask_for_reboot(settings.patience, settings.short_pause, reserves=reserves)
        if reply is None:
            if if_long:
                if_long()
            minutes = settings.turn_minutes
            reply = self._ask_for_reboot(minutes, settings.long_pause, reserves=reserves)
        if reply is None:
            raise StopError(f"It has not got its turn to reboot in time: {self._last_reason}")
        return reply

    def blame_other_nodes(self, what: str) -> StopError:
        """Return the error for an update or a version that has failed elsewhere."""
        return NodesHaveFailedError(f"{self.host} {what}", self._read_state().failed_nodes)

    def _read_state(self) -> NodeState:
        return self.trialboot.read_state() or NodeState()

    def _stop_for_rollbacks(self) -> None:
        """End a wait if a node of the play needs its reboot first, or both would wait."""
        names = {each.node_name for each in self.records.load_all() if not each.has_rolled_back}
        if waiting := sorted(names & self._read_state().nodes_rolling_back):
            why = f"{', '.join(waiting)} has given its update up, and needs a reboot to roll back."
            raise RollbackWaitsError(why, waiting)

    def _ask_for_upgrade(self, repeats: int) -> None:
        for number in self.trialboot.shell.poll(repeats):
            self._follow_other_nodes()
            reply = self.trialboot.ask_for_upgrade(waits=number > 0)
            if reply.answer is Answer.STOPPED:
                raise self.blame_other_nodes(f"must not upgrade: {reply.why}\n{_HOLD}")
            if reply.answer is Answer.YES:
                self._follow_other_nodes()
                return
            self._stop_for_rollbacks()
            self._report("waits with its upgrade", reply.why)
        raise StopError(f"It has not got its turn to upgrade in time: {self._last_reason}")

    def _ask_for_reboot(self, repeats: int, pause: float, *, reserves: bool) -> Reply | None:
        for number in poll(repeats, pause):
            self._follow_other_nodes()
            reply = self.trialboot.ask_for_reboot(reserves=reserves)
            if self.is_final(reply):
                return reply
            if number:  # the board follows a verdict only some seconds later
                self._stop_for_rollbacks()
                self._report("waits with its reboot", reply.why)
        return None

    def _follow_other_nodes(self) -> None:
        """Stop with another node of the batch. The board may not know of its failure."""
        if stopped := self.records.list_stopped():
            raise OtherNodeStoppedError(f"It does not go on after the stop at {stopped[0]}.")

    def _report(self, what: str, reason: str) -> None:
        if reason != self._last_reason:
            self.trialboot.shell.say(f"{what}: {reason}")
        self._last_reason = reason
