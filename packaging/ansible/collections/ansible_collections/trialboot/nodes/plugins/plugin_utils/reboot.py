"""Reboots a node, and follows it through its trial and any rollback."""

import time
from contextlib import suppress
from dataclasses import replace
from typing import Final

from .errors import StopError, UnreachableError
from .node_state import NodeState
from .shell import Shell
from .trialboot_command import Trialboot

_READ_BOOT: Final = "cat /proc/sys/kernel/random/boot_id /proc/sys/kernel/osrelease"
"""Prints what tells one boot from the next, and ends with its kernel."""
_LONGEST_REBOOT: Final = 360
"""Pauses that a trial and its rollback may take: an hour."""
_LONG_SILENCE: Final = 600.0
"""Seconds. Even slow firmware has booted by then."""
_SILENCE: Final = 120.0
_KILLED: Final = 128


def reboot_until_judged(shell: Shell, command: str) -> NodeState:
    """Reboot a node, and return its state once it is at rest again. Raises `StopError`.

    The node may vanish at any moment: in a panic, a reset, a rollback, or with its uplink.
    """
    before = shell.check(_READ_BOOT)
    with suppress(UnreachableError):  # the order is never repeated: it may have arrived
        if 0 < (result := shell.run_once(command)).code < _KILLED:
            raise StopError(f"'{command}' has failed: {result.text}")
    watcher = _Watcher(replace(shell, patience=0), before)
    end = time.monotonic() + (_LONGEST_REBOOT * shell.pause or _LONG_SILENCE)
    for _ in shell.poll(_LONGEST_REBOOT):
        if state := watcher.look():
            return state
        if time.monotonic() > end:
            break
    raise watcher.give_up()


class _Watcher:
    """Looks at a rebooting node again and again, and reports each step once."""

    def __init__(self, shell: Shell, old_boot: str) -> None:
        self._shell = shell
        self._trialboot = Trialboot(shell)
        self._old_boot = self._boot = old_boot
        self._seen_at = time.monotonic()
        self._error = ""
        self._reported: set[str] = set()

    def look(self) -> NodeState | None:
        """Return the node's state if a new boot has its verdict, and no rollback follows."""
        try:
            boot, self._error = self._shell.check(_READ_BOOT), ""
            if boot != self._boot:
                self._shell.say(f"has booted {boot.split()[-1]}")
            self._boot, self._seen_at = boot, time.monotonic()
            return None if boot == self._old_boot else self._look_at_new_boot()
        except StopError as error:
            self._error = str(error)
        silence = time.monotonic() - self._seen_at
        if silence > _LONG_SILENCE:
            self._report(
                "has not answered for ten minutes. Look at its console, and reset it if it "
                "hangs. The play goes on waiting"
            )
        elif silence > _SILENCE:
            self._report(
                "does not answer yet, and the play waits for it. If a trial has no network, it "
                "rolls back by itself some minutes after its boot"
            )
        return None

    def give_up(self) -> StopError:
        """Return the error for a node that has not come to rest."""
        if self._error:
            return UnreachableError(f"It has not come back from its reboot. {self._error}")
        if self._boot == self._old_boot:
            return StopError("It has not rebooted. A program may be blocking the shutdown.")
        return StopError("Its new boot has had no verdict for an hour.")

    def _look_at_new_boot(self) -> NodeState | None:
        if (state := self._trialboot.read_state()) is None:
            return None
        self._report(_describe_rollback(state))
        self._report(state.describe_wait())
        state = self._trialboot.watch_for_verdict()
        return state if state and not state.is_in_trial else None

    def _report(self, step: str) -> None:
        if step and step not in self._reported:
            self._reported.add(step)
            self._shell.say(step)


def _describe_rollback(state: NodeState) -> str:
    """Return how far a rollback has got; empty without one."""
    if state.phase == "condemned" and not state.kernel:
        return ""  # the daemon has not read yet what this boot runs
    if state.phase == "condemned" and not state.runs_known_good:
        return f"{state.candidate} has failed its trial, and the node rolls back"
    if state.phase in {"condemned", "recovered"} and state.candidate:
        return f"has rolled back from {state.candidate} to {state.kernel}"
    return ""
