"""Implements `trialboot may-reboot`: reports whether a reboot is safe, or waits until it is.

This does not use the state file, because a dead daemon's file could answer yes forever.
"""

import json
import os
from typing import Any, Final

from trialboot.cli.daemon import call_daemon
from trialboot.cli.refresh import read_state_after_board_poll
from trialboot.cli.terminal import print_message_to_stderr, print_text_or_json
from trialboot.core.errors import HostError, StoreError
from trialboot.core.timestamp import seconds_between
from trialboot.host.door import Host
from trialboot.report import screens
from trialboot.report.next_boot import is_reboot_safe_but_not_a_trial
from trialboot.writers.store import REBOOT_INTENT

PAUSE: Final = 10.0
"""Seconds between two queries while waiting. The daemon answers them, not the cluster."""
NO, IDLE = 1, 3
"""Exit codes: a reboot is not safe; it is safe, but it is not this node's turn."""
RESERVE_PATIENCE: Final = 30.0
"""Seconds to wait for the reservation of this node's turn."""
RENEW_AFTER: Final = 60.0
"""The age of a reservation, in seconds, from which a yes renews it."""
_NOT_RESERVED: Final = "this node's turn could not be reserved on the rollout board"


def may_reboot_command(host: Host, *, as_json: bool, wait: float) -> int:
    """Print whether a reboot is safe, and return 0 for yes, `NO` or `IDLE`. Raises `HostError`.

    With `wait`, use the first yes within that many seconds, or otherwise the last answer.
    """
    state = _wait_until_reboot_allowed(host, wait) if wait else _query_state_and_reserve_turn(host)
    print_text_or_json(
        screens.format_may_reboot_answer(state), state["may_reboot"], for_tools=as_json
    )
    if state["may_reboot"]["answer"]:
        return 0
    return_waits = (state.get("fleet") or {}).get("return_waits")
    is_idle = is_reboot_safe_but_not_a_trial(state) or state["may_reboot"]["reasons"] == [
        return_waits
    ]
    return IDLE if is_idle else NO


def _query_state_and_reserve_turn(host: Host) -> dict[str, Any]:
    """Return the daemon's state, with the fleet's current answer if a candidate waits."""
    state = read_state_after_board_poll(host, lambda: _query_daemon_status(host))
    return _reserve_turn(host, state) if _needs_new_reservation(host, state) else state


def _needs_new_reservation(host: Host, state: dict[str, Any]) -> bool:
    """Return whether the answer is yes, but the shutdown may get no permission by itself."""
    fleet = state.get("fleet") or {}
    if not (state["may_reboot"]["answer"] and fleet.get("must_reserve")):
        return False
    since = fleet["reserved_at"]
    return not since or seconds_between(since, host.timestamp()) >= RENEW_AFTER


def _reserve_turn(host: Host, state: dict[str, Any]) -> dict[str, Any]:
    """Reserve the node's turn, and return the state after that: a no if it fails."""
    try:
        REBOOT_INTENT.save(host, host.timestamp())
    except StoreError:
        if os.geteuid() != 0:
            return state  # such a caller cannot reboot either
    end = host.monotonic() + RESERVE_PATIENCE
    while _needs_new_reservation(host, state):
        if host.monotonic() >= end:
            no = {**state["may_reboot"], "answer": False, "reasons": [_NOT_RESERVED]}
            return {**state, "may_reboot": no}
        if host.exists(REBOOT_INTENT):  # a poll that was running already has not seen it
            call_daemon(host, "LookAtBoard")
        host.sleep(1.0)
        state = _query_daemon_status(host)
    return state


def _query_daemon_status(host: Host) -> dict[str, Any]:
    try:
        state: dict[str, Any] = json.loads(call_daemon(host, "Status"))
    except HostError as error:
        raise HostError(f"whether a reboot is safe is not known: {error}") from error
    return state


def _wait_until_reboot_allowed(host: Host, seconds: float) -> dict[str, Any]:
    """Ask until the answer is yes or the time is over. Each new reason is printed meanwhile.

    It also keeps asking if the daemon does not answer, because that happens during an upgrade.
    """
    end, last_why = host.monotonic() + seconds, ""
    while True:
        left = end - host.monotonic()
        try:
            state = _query_state_and_reserve_turn(host)
        except HostError as error:
            if left <= 0:
                raise
            why = str(error)
        else:
            if left <= 0 or state["may_reboot"]["answer"]:
                return state
            why = "; ".join(state["may_reboot"]["reasons"])
        if why != last_why:
            print_message_to_stderr(f"waiting: {why}")
        last_why = why
        host.sleep(min(PAUSE, left))
