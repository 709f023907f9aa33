"""Owns the record of this node's turn for an upgrade."""

from contextlib import suppress

from trialboot.core.errors import StoreError
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.package_rollout.failures.migrations import OlderTurnProgress, complete_older_turn
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn
from trialboot.records.package_result_records import RESULTS, TURN, load_upgrade_turn


class UpgradeTurnRecord:
    """The turn as the daemon knows it. The record lags behind while it cannot be written."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self.turn = self._stored = load_upgrade_turn(host)
        older = records.load(host, RESULTS, OlderTurnProgress)
        if self.turn and isinstance(older, OlderTurnProgress):
            self.change(complete_older_turn(self.turn, older, is_from_copy=not host.exists(TURN)))

    @property
    def is_stored(self) -> bool:
        """Whether the polls see the turn as it is."""
        return self.turn == self._stored

    def change(self, turn: UpgradeTurn | None) -> None:
        """Replace the turn and store it. If storing fails, the next change tries again."""
        self.turn = turn
        if not self.is_stored:
            with suppress(StoreError):
                if turn:
                    TURN.save(self._host, turn)
                else:
                    TURN.remove(self._host)
                self._stored = turn
