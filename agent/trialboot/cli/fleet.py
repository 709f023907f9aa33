"""Implements `trialboot fleet`: what other nodes report about the change that waits here."""

from contextlib import suppress

from trialboot.cli.refresh import force_board_poll
from trialboot.cli.terminal import print_json, print_screen
from trialboot.config import read_config
from trialboot.core.errors import ConfigError
from trialboot.features.fleet.screen import render_fleet_screen
from trialboot.host.door import Host
from trialboot.report import state_file


def fleet_command(host: Host, *, as_json: bool) -> int:
    """Print the fleet's last answer. For root, the daemon reads the board first."""
    server, uses_board = "", True
    with suppress(ConfigError):
        config = read_config(host)
        server, uses_board = config.fleet.lock, config.node.enabled and not config.fleet.lock
    if uses_board:
        force_board_poll(host)
    state = state_file.read_state(host)
    answer = state.get("fleet")  # an older version's state file has none
    if as_json:
        keys = ("phase", "known_good", "candidate")
        held_back = (state["next"] or {}).get("held_back", "")
        summary = {key: state[key] for key in keys}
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
