"""Implements `trialboot fleet`: what other nodes report about the change that waits here."""

from contextlib import suppress
from typing import Final

from trialboot.cli.daemon_client import call_daemon
from trialboot.cli.refresh_daemon_state import PAUSE
from trialboot.cli.terminal import print_json, print_screen
from trialboot.config import read_config
from trialboot.core.errors import ConfigError, TrialbootError
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.timestamp import Timestamp
from trialboot.features.fleet.screen import render_fleet_screen
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.host.host import Host
from trialboot.report import state_file

BOARD_PATIENCE: Final = 10.0
"""Seconds to wait for a poll of the board: the API server may be unreachable."""


def fleet_command(host: Host, *, as_json: bool) -> int:
    """Print the fleet's last answer. For root, the daemon reads the board first."""
    server, uses_board = "", True
    with suppress(ConfigError):
        config = read_config(host)
        server, uses_board = config.fleet.lock, config.node.enabled and not config.fleet.lock
    if uses_board:
        _poll_board(host)
    state = state_file.read_state(host)
    answer = state["fleet"]
    if as_json:
        held_back = state["next"]["held_back"] if state["next"] else ""
        summary = {
            "phase": state["phase"],
            "known_good": state["known_good"],
            "candidate": state["candidate"],
        }
        print_json({**summary, "held_back": held_back, "fleet": answer})
        return 0
    age = state_file.format_age(host, answer["at"]) if answer and answer["at"] else ""
    print_screen(
        [
            *state_file.stale_state_warning_lines(host, state),
            *render_fleet_screen(state, age, server),
        ]
    )
    return 0


def _poll_board(host: Host) -> None:
    """Make the daemon read the rollout board now, even if it has seen none, and wait for that.

    It never raises. Without root, a daemon or an answer in time, the records stay as they were.
    """
    began = host.timestamp()
    with suppress(TrialbootError):
        call_daemon(host, "LookAtBoard")
        until = host.monotonic() + BOARD_PATIENCE
        while not _was_board_read_since(host, began) and host.monotonic() < until:
            host.sleep(PAUSE)


def _was_board_read_since(host: Host, since: Timestamp) -> bool:
    """Return whether the board was read at or after a time, and the state file has the result."""
    if fleet := state_file.read_state(host)["fleet"]:
        return bool((fleet["at"] or "") >= since)
    asked = read_last_fleet_answer(host)
    return asked is not None and asked.at >= since and asked.permission.answer is BoardAnswer.OFF
