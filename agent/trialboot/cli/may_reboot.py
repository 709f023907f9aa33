"""Implements `trialboot may-reboot`: reports whether a reboot is safe, or waits until it is.

This does not use the state file, because a dead daemon's file could answer yes forever.
"""

import json
from typing import Any, Final

from trialboot.cli.daemon import call_daemon
from trialboot.cli.looking import with_fleet
from trialboot.cli.terminal import log, print_answer
from trialboot.core.errors import HostError
from trialboot.host.door import Host
from trialboot.report import screens
from trialboot.report.following import only_tries_nothing

PAUSE: Final = 10.0
"""Seconds between two queries while waiting. The daemon answers them, not the cluster."""
NO, IDLE = 1, 3
"""Exit codes: a reboot is not safe; it is safe, but boots the known-good without the change."""


def may_reboot(host: Host, *, as_json: bool, wait: float) -> int:
    """Print whether a reboot is safe, and return 0 for yes, `NO` or `IDLE`. Raises `HostError`.

    With `wait`, use the first yes within that many seconds, or otherwise the last answer.
    """
    state = _wait_for_yes(host, wait) if wait else _ask(host)
    print_answer(screens.reboot_lines(state), state["may_reboot"], for_tools=as_json)
    if state["may_reboot"]["answer"]:
        return 0
    return IDLE if only_tries_nothing(state) else NO


def _ask(host: Host) -> dict[str, Any]:
    """Return the daemon's state, with the fleet's current answer if a candidate waits."""
    return with_fleet(host, lambda: _read_status(host))


def _read_status(host: Host) -> dict[str, Any]:
    try:
        state: dict[str, Any] = json.loads(call_daemon(host, "Status"))
    except HostError as error:
        raise HostError(f"whether a reboot is safe is not known: {error}") from error
    return state


def _wait_for_yes(host: Host, seconds: float) -> dict[str, Any]:
    """Ask until the answer is yes or the time is over. Each new reason is printed meanwhile.

    It also keeps asking if the daemon does not answer, because that happens during an upgrade.
    """
    end, last_why = host.monotonic() + seconds, ""
    while True:
        left = end - host.monotonic()
        try:
            state = _ask(host)
        except HostError as error:
            if left <= 0:
                raise
            why = str(error)
        else:
            if left <= 0 or state["may_reboot"]["answer"]:
                return state
            why = "; ".join(state["may_reboot"]["reasons"])
        if why != last_why:
            log(f"waiting: {why}")
        last_why = why
        host.sleep(min(PAUSE, left))
