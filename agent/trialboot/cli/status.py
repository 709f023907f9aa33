"""Implements status, next and why, which show what the daemon has written into the state file."""

import os
from typing import Final

from trialboot.cli import refresh_daemon_state
from trialboot.cli.terminal import (
    LiveScreen,
    print_json,
    print_lines,
    print_message_to_stderr,
    print_screen,
)
from trialboot.core.daemon_paths import SPOOL, STATE_FILE
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.records.skipped_upgrade_records import load_skipped_upgrade
from trialboot.report import daemon_down, state_file
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.status_with_advice import NEEDS_YOU, WAITING, WATCH, StatusWithAdvice
from trialboot.report.layout.screen_layout import Block, SuggestedCommand
from trialboot.report.rows.common_screen_rows import AT_REST, boot_set_if_last_trial_failed
from trialboot.report.screens.next_screen import build_next_boot_screen
from trialboot.report.screens.status_screen import build_status_screen
from trialboot.report.screens.why_screen import build_why_screen
from trialboot.report.state.monitoring_summary import (
    NOT_KNOWN,
    format_one_line_status,
    is_verdict_worse,
    monitoring_exit_code,
)
from trialboot.report.state.next_boot import is_snapshot_due
from trialboot.report.state.state_json_types import NextBootJson, StateJson
from trialboot.report.state.verification_progress import read_verification_progress
from trialboot.report.to_json.skipped_upgrade_json import skipped_upgrade_to_json

_UNKNOWN_CHANGE: Final = 2
_HINT: Final = SuggestedCommand(WATCH, "More:")
_FOR_QUOTES: Final = SuggestedCommand("sudo trialboot why", "To read what the pods have printed:")
_AFTER_VERDICT: Final = 900.0
"""Seconds for which --watch goes on after the verdict: a little more than to the next one."""
_PAUSE: Final = 1.0
"""Seconds between two screens of --watch."""


def status_command(
    host: Host, *, as_json: bool, short: bool, exit_code: bool, watch: bool, verbose: bool = False
) -> int:
    """Print the status of this host; with `watch`, until no verdict is due."""
    is_for_people = not (as_json or short)
    display = LiveScreen()
    try:
        if watch:
            _wait_for_verdict(host, display if is_for_people else None, verbose=verbose)
        polls = is_for_people and not exit_code
        state = (
            refresh_daemon_state.read_state_after_cluster_poll(host)
            if polls
            else state_file.read_state(host)
        )
    except HostError as error:
        if exit_code:
            return _report_unknown_state(error, NOT_KNOWN, as_json=as_json)
        raise
    age = state_file.stale_state_warning_lines(host, state)
    if as_json:
        print_json(state)
    elif short:
        print_lines(
            [
                f"{age[0].rstrip('.')}; {format_one_line_status(state)}"
                if age
                else format_one_line_status(state)
            ]
        )
    else:
        display.show(_render_status_screen(host, state, verbose=verbose), is_last=True)
    if not exit_code:
        return 0
    return NOT_KNOWN if age else monitoring_exit_code(state)


def _render_status_screen(host: Host, state: StateJson, *, verbose: bool) -> list[Block]:
    stale = _explain_why_state_is_stale(host, state)
    if stale:  # a dead daemon finds no verdict, and publishes no upgrade that its death has cost
        skipped = skipped_upgrade_to_json(load_skipped_upgrade(host))
        state = {**state, "verifying": False, "skipped_upgrade": skipped}
    progress = read_verification_progress(host, state)
    state = state_file.with_quotes_for_root(host, state)
    return build_status_screen(state, progress, verbose=verbose).to_blocks(stale)


def _wait_for_verdict(host: Host, display: LiveScreen | None, *, verbose: bool) -> None:
    """Show the status until no verdict is due, or the daemon will not give one.

    A person also waits for what follows by itself, such as the first known-good.
    """
    left, patience = _AFTER_VERDICT if display else 0.0, refresh_daemon_state.SNAPSHOT_PATIENCE
    while not daemon_down.is_daemon_down(host) or daemon_down.is_daemon_starting(host):
        blocks: list[Block] = []
        if host.exists(STATE_FILE):
            has_notes = _has_spooled_notes(host)  # before the state that may have them
            state = state_file.read_state(host)
            if not (state["due_verdict"] or state_file.stale_state_warning_lines(host, state)):
                if patience > 0 and (has_notes or _may_lack_package_run(state)):
                    patience -= _PAUSE
                elif left <= 0 or choose_most_urgent_status(state).command != WATCH:
                    return
                left -= _PAUSE
            blocks = _render_status_screen(host, state, verbose=verbose)
        if display:
            blocks = blocks or [_starting_situation(host).headline]
            display.show([block for block in blocks if block != _HINT])
        host.sleep(_PAUSE)


def _has_spooled_notes(host: Host) -> bool:
    """Return whether the daemon has notes to read. Only root can see them."""
    try:
        return any(host.path(SPOOL).glob("*.ev"))
    except PermissionError:
        return False


def _may_lack_package_run(state: StateJson) -> bool:
    """Return whether a snapshot is to come, which alone finds a run that has called no hook."""
    return state["phase"] in AT_REST and (not state["next"] or is_snapshot_due(state["next"]))


def next_command(
    host: Host, *, as_json: bool, now: bool, exit_code: bool, verbose: bool = False
) -> int:
    """Print what the next boot changes."""
    if now:
        from trialboot.cli import commands_without_daemon  # noqa: PLC0415  it loads all readers

        if os.geteuid() != 0:
            print_message_to_stderr("only root can read all that --now needs: run it with sudo")
        state = commands_without_daemon.compute_state_without_daemon(host)
    else:
        try:
            state = refresh_daemon_state.read_latest_state(host)
        except HostError as error:
            if exit_code:
                return _report_unknown_state(error, _UNKNOWN_CHANGE, as_json=as_json)
            raise
    if as_json:
        print_json({key: state[key] for key in ("phase", "refused", "next")})
    else:
        if not (now or exit_code):
            state = refresh_daemon_state.with_fresh_board_news(host, state)
        stale = None if now else _explain_why_state_is_stale(host, state)
        state = state_file.with_quotes_for_root(host, state)
        print_screen(build_next_boot_screen(state, verbose=verbose).to_blocks(stale))
    return _exit_code_for_next_boot(state["next"]) if exit_code else 0


def why_command(host: Host, *, as_json: bool, verbose: bool = False) -> int:
    """Print the last trial: its cause, its result and its timeline."""
    state = state_file.read_state(host)
    if as_json:
        print_json({**state, "failure": boot_set_if_last_trial_failed(state)})
    else:
        stale = _explain_why_state_is_stale(host, state)
        from trialboot.cli import package_repair  # noqa: PLC0415  no other screen pays for it

        progress = None if stale else read_verification_progress(host, state)
        repair = None if stale else package_repair.find_repair_advice(host, state, verbose=verbose)
        state = state_file.with_quotes_for_root(host, state)
        blocks = build_why_screen(state, progress, repair, verbose=verbose).to_blocks(stale)
        has_failure = is_verdict_worse(state) or boot_set_if_last_trial_failed(state)
        is_hidden = has_failure and state_file.are_quotes_hidden(host)
        print_screen([*blocks, "", _FOR_QUOTES] if is_hidden else blocks)
    return 0


def _report_unknown_state(error: HostError, code: int, *, as_json: bool) -> int:
    """Print an error for a caller that has asked for an exit code, and return that code.

    Monitoring shows standard output; a JSON consumer wants nothing but JSON there.
    """
    if as_json:
        print_message_to_stderr(f"trialboot: {error}")
    else:
        print_lines([f"not known: {error}"])
    return code


def _explain_why_state_is_stale(host: Host, state: StateJson) -> StatusWithAdvice | None:
    """Return why the state is out of date; None if the daemon keeps it current."""
    age = state_file.stale_state_warning_lines(host, state)
    if not age:
        return None
    text = age[0].removesuffix(".")
    if not daemon_down.is_daemon_down(host) or daemon_down.is_shutting_down(host):
        return StatusWithAdvice(WAITING, text)
    if daemon_down.is_daemon_starting(host):
        return _starting_situation(host)
    todo = "start it; «journalctl -u trialbootd» says why it stopped"
    if mistake := daemon_down.why_configuration_invalid(host):
        todo = f"correct the configuration, then start it: {mistake}"
    return StatusWithAdvice(NEEDS_YOU, text, todo, daemon_down.START)


def _starting_situation(host: Host) -> StatusWithAdvice:
    return StatusWithAdvice(
        WAITING, daemon_down.why_daemon_is_delayed(host) or "trialbootd is starting"
    )


def _exit_code_for_next_boot(next_boot: NextBootJson | None) -> int:
    """Return whether the next boot changes what runs: 0 no, 1 yes (as git-diff(1)), 2 unknown."""
    if not next_boot or next_boot["outdated"] or next_boot["loads"] is None:
        return _UNKNOWN_CHANGE
    another = next_boot["boots_another"]
    return _UNKNOWN_CHANGE if another is None else int(another)
