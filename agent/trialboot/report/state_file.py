"""Writes and reads the state in /run/trialboot, for tools, login screen and package managers."""

import json
from collections.abc import Mapping, Sequence
from contextlib import suppress
from typing import Any, Final, cast

from trialboot.core.daemon_paths import RUN, STATE_FILE
from trialboot.core.errors import HostError
from trialboot.core.record_codec import to_json_value
from trialboot.core.text.pod_quotes import drop_quotes_from_json
from trialboot.core.text.safe_text import (
    escape_to_single_line,
    to_printable_json,
    with_ascii_quotes,
)
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.host.files import write_durably
from trialboot.host.host import Host
from trialboot.report.daemon_down import (
    SHUTTING_DOWN,
    daemon_start_advice,
    describe_daemon_down,
    is_daemon_down,
    is_shutting_down,
)
from trialboot.report.login_notice import build_login_notice_lines, build_warning_lines
from trialboot.report.state.migrations import add_missing_state_keys
from trialboot.report.state.monitoring_summary import format_duration
from trialboot.report.state.state_json_types import StateJson, require_present

FORMAT: Final = 1
QUOTES_FOR_ROOT: Final = f"{RUN}/state-for-root.json"
"""The keys of the state that quote a pod, with their quotes. It is missing if there are none."""
MESSAGE_OF_THE_DAY: Final = f"{RUN}/motd"
_MESSAGE_FOR_PAM: Final = "/run/motd.d/trialboot"
"""A copy that SELinux lets sshd read. Only the rpm creates it: other hosts would show it twice."""
NOTICE: Final = f"{RUN}/notice"
"""packaging/node/dpkg/package-notice prints this file after a run that touches what boots."""
WARNINGS: Final = f"{RUN}/warnings"
"""It prints this one after any other run."""


def to_json_without_type_tags(value: Any) -> Any:
    """Return a value as plain JSON values, without the names of its classes."""

    def strip_type_tags(found: Any) -> Any:
        if isinstance(found, dict):
            return {key: strip_type_tags(item) for key, item in found.items() if key != "is"}
        return [strip_type_tags(item) for item in found] if isinstance(found, list) else found

    return strip_type_tags(to_json_value(value))


def stale_state_warning_lines(host: Host, state: StateJson) -> list[str]:
    """Return why the state is stale: the daemon is not running, or has only just started."""
    if not is_daemon_down(host):
        before = (
            "trialbootd has not looked at this boot yet: this is the state of the previous one."
        )
        return [before, ""] if _is_state_from_another_boot(host, state) else []
    age = format_age(host, state["at"])
    if is_shutting_down(host):
        return [f"{SHUTTING_DOWN}. This is {age} old.", ""]
    return [
        f"trialbootd does not run: this is {age} old.",
        f"to do: {daemon_start_advice(host)}",
        "",
    ]


def _is_state_from_another_boot(host: Host, state: StateJson) -> bool:
    try:
        return state["boot"] not in {"", host.boot_id()}
    except HostError:  # no /proc
        return False


def format_age(host: Host, at: Timestamp) -> str:
    """Return the age of a timestamp, in words."""
    return format_duration(seconds_between(at, host.timestamp()))


def write_state_and_login_message(host: Host, state: StateJson) -> None:
    """Write the state file and the login message. All users may read them: they quote no pod."""
    target = host.path(STATE_FILE)
    target.parent.mkdir(parents=True, exist_ok=True)
    public = drop_quotes_from_json(state)
    with suppress(OSError):  # without it, root sees what all users see
        _write_quotes_for_root(host, state, public)
    write_durably(target, f"{to_printable_json(public, indent=1)}\n".encode(), mode=0o644)
    lines = build_login_notice_lines(public)
    _write_lines(host, MESSAGE_OF_THE_DAY, lines)
    _write_lines(host, WARNINGS, build_warning_lines(public))
    with suppress(OSError):  # the folder is not ours, and the state must not depend on it
        if host.exists(_MESSAGE_FOR_PAM):
            _write_lines(host, _MESSAGE_FOR_PAM, lines)


def _write_quotes_for_root(
    host: Host, state: Mapping[str, object], public: Mapping[str, object]
) -> None:
    quoting = {key: x for key, x in state.items() if json.dumps(x) != json.dumps(public[key])}
    if quoting:
        write_durably(host.path(QUOTES_FOR_ROOT), json.dumps(quoting).encode())
    else:
        host.path(QUOTES_FOR_ROOT).unlink(missing_ok=True)


def with_quotes_for_root(host: Host, state: StateJson) -> StateJson:
    """Return the state for a screen: with what pods have printed, if the reader is root."""
    try:
        quoting = json.loads(host.read_text(QUOTES_FOR_ROOT))
    except (HostError, ValueError):
        return state
    # The two files are written one after the other, so a key may be of another moment.
    same = {key: x for key, x in quoting.items() if drop_quotes_from_json(x) == state.get(key)}
    return cast("StateJson", {**state, **same})


def are_quotes_hidden(host: Host) -> bool:
    """Return whether a pod has printed something that this reader does not get to see."""
    try:
        host.read_text(QUOTES_FOR_ROOT)
    except HostError:
        return host.exists(QUOTES_FOR_ROOT)
    return False


def write_package_run_notice(host: Host, state: StateJson) -> None:
    """Write the notice that is printed at the end of a package run."""
    # A verdict is always due then, and the room is for the rest.
    state = drop_quotes_from_json({**state, "due_verdict": None})
    lines = build_login_notice_lines(state) or [
        f"trialboot: {require_present(state['next'])['sentence']}",
        *build_warning_lines(state),
    ]
    _write_lines(host, NOTICE, lines)


def _write_lines(host: Host, path: str, lines: Sequence[str]) -> None:
    target = host.path(path)
    text = "".join(f"{with_ascii_quotes(escape_to_single_line(line))}\n" for line in lines)
    write_durably(target, text.encode(), mode=0o644)


def read_state(host: Host) -> StateJson:
    """Return the state from its file. Raises `HostError` that says what to do."""
    try:
        state = json.loads(host.read_text(STATE_FILE))
    except HostError as error:
        if is_daemon_down(host):
            since = "trialbootd has not run since the last boot"
            raise HostError(describe_daemon_down(host, since)) from error
        raise HostError(
            f"{error}; trialbootd writes it soon after its start («systemctl status trialbootd»)"
        ) from error
    except ValueError as error:
        raise HostError(
            f"{STATE_FILE} is not JSON: «systemctl restart trialbootd» renews it"
        ) from error
    if not isinstance(state, dict) or state.get("format") != FORMAT:
        raise HostError(
            f"{STATE_FILE} is of another version: «systemctl restart trialbootd» renews it"
        )
    return add_missing_state_keys(state)
