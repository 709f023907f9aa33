"""Implements status, next and why, which show what the daemon has written into the state file."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from trialboot.cli import looking
from trialboot.cli.terminal import log, print_answer, print_json, print_lines
from trialboot.core.errors import HostError
from trialboot.host.door import Host
from trialboot.report import screens, statefile
from trialboot.report.advice import NOT_KNOWN, level_of, short_line
from trialboot.report.story import why_lines

_UNKNOWN_CHANGE: Final = 2


def status(host: Host, *, as_json: bool, short: bool, exit_code: bool) -> int:
    """Print the status of this host."""
    is_for_people = not (as_json or short or exit_code)
    try:
        state = looking.read_seen_state(host) if is_for_people else statefile.read_state(host)
    except HostError as error:
        if exit_code:
            return _not_known(error, NOT_KNOWN, as_json=as_json)
        raise
    age = statefile.age_lines(host, state)
    if as_json:
        print_json(state)
    elif short:
        print_lines([f"{age[0].rstrip('.')}; {short_line(state)}" if age else short_line(state)])
    else:
        # A dead daemon finds no verdict.
        more = {"verifying": False} if age else {"progress": statefile.read_progress(host, state)}
        print_lines(_with_age(age, screens.status_lines({**state, **more})))
    if not exit_code:
        return 0
    return NOT_KNOWN if age else level_of(state)


def following(host: Host, *, as_json: bool, now: bool, exit_code: bool) -> int:
    """Print what the next boot changes."""
    if now:
        from trialboot.cli import statenow  # noqa: PLC0415  it loads all readers

        state, age = statenow.read_state_now(host), []
    else:
        try:
            state = looking.read_latest_state(host)
        except HostError as error:
            if exit_code:
                return _not_known(error, _UNKNOWN_CHANGE, as_json=as_json)
            raise
        age = statefile.age_lines(host, state)
    answer = {key: state[key] for key in ("phase", "refused", "next")}
    print_answer(_with_age(age, screens.next_lines(state)), answer, for_tools=as_json)
    return _change_code(state["next"]) if exit_code else 0


def why(host: Host, *, as_json: bool) -> int:
    """Print the last trial in ten lines."""
    state = statefile.read_state(host)
    answer = {key: state[key] for key in ("phase", "story", "condemned", "verdict")}
    answer["other_packages"] = state.get("other_packages")  # not in older states
    lines = _with_age(statefile.age_lines(host, state), why_lines(state))
    print_answer(lines, answer, for_tools=as_json)
    return 0


def _not_known(error: HostError, code: int, *, as_json: bool) -> int:
    """Print an error for a caller that has asked for an exit code, and return that code.

    Monitoring shows standard output; a JSON consumer wants nothing but JSON there.
    """
    if as_json:
        log(f"trialboot: {error}")
    else:
        print_lines([f"not known: {error}"])
    return code


def _with_age(age: Sequence[str], lines: Sequence[str]) -> list[str]:
    """Put the warning about a stale state first, and drop the advice, which assumes a daemon."""
    return [*age, *(line for line in lines if not (age and line.startswith("to do: ")))]


def _change_code(outlook: Mapping[str, Any] | None) -> int:
    """Return whether the next boot changes what runs: 0 no, 1 yes (as git-diff(1)), 2 unknown."""
    if not outlook or outlook.get("outdated"):
        return _UNKNOWN_CHANGE
    another: bool | None = outlook.get("boots_another")
    return _UNKNOWN_CHANGE if another is None else int(another)
