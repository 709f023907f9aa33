"""Implements `trialboot may-reboot`: reports whether a reboot is safe, or waits until it is.

This does not use the state file, because a dead daemon's file could answer yes forever.
"""

import json
import os
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final

from trialboot.cli.daemon_client import call_daemon
from trialboot.cli.refresh_daemon_state import read_state_after_board_poll
from trialboot.cli.terminal import print_message_to_stderr, print_text_or_json
from trialboot.core.errors import HostError, StoreError
from trialboot.core.rollout.board_answer_age import FRESH
from trialboot.core.rollout.may_reboot_polls import (
    MayRebootPolls,
    count_may_reboot_poll,
    is_may_reboot_polled,
)
from trialboot.core.status_enums import BoardAnswer, Phase, RebootRefusal
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.host.host import Host
from trialboot.records.kured_alert_note import note_whether_alerts_pause_kured
from trialboot.records.may_reboot_records import QUESTIONS
from trialboot.records.request_records import REBOOT_INTENT
from trialboot.report import screen_frame
from trialboot.report.older_state_files import add_missing_state_keys
from trialboot.report.state_json_types import FleetJson, StateJson

PAUSE: Final = 10.0
"""Seconds between two queries while waiting. Only a control plane node polls so often."""
NO, IDLE = 1, 3
"""Exit codes: a reboot is not safe; it is safe, but it is not this node's turn."""
RESERVE_PATIENCE: Final = 30.0
"""Seconds to wait for the reservation of this node's turn."""
_NOT_RESERVED: Final = "this node's turn could not be reserved on the rollout board"


def may_reboot_command(host: Host, *, as_json: bool, wait: float, no_reserve: bool = False) -> int:
    """Print whether a reboot is safe, and return 0 for yes, `NO` or `IDLE`. Raises `HostError`.

    With `wait`, use the first yes within that many seconds, or otherwise the last answer.
    """
    note_whether_alerts_pause_kured(host)
    state = wait_until_reboot_is_safe(host, wait, partial(_ask, host, reserve=not no_reserve))
    print_may_reboot_answer(state, as_json=as_json)
    if state["may_reboot"]["answer"]:
        return 0
    return NO if state["may_reboot"]["refusal"] == RebootRefusal.OTHER else IDLE


def print_may_reboot_answer(state: StateJson, *, as_json: bool = False) -> None:
    """Print the answer in a state."""
    lines = screen_frame.format_may_reboot_answer(state)
    print_text_or_json(lines, state["may_reboot"], for_tools=as_json)


def with_reasons_against_reboot(
    state: StateJson, *reasons: str, refusal: RebootRefusal = RebootRefusal.OTHER
) -> StateJson:
    """Return the state with these reasons against a reboot instead of its own."""
    kind = str(refusal if reasons else RebootRefusal.NONE)
    return {**state, "may_reboot": {"answer": not reasons, "reasons": [*reasons], "refusal": kind}}


def _ask(host: Host, *, reserve: bool) -> StateJson:
    read = partial(query_daemon_status, host)
    state = read_state_after_board_poll(host, read)
    boots_another = state["next"] and state["next"]["boots_another"]
    if not (reserve and state["fleet"]) or boots_another:
        return confirm_and_reserve_turn(host, state, read, reserve=reserve)
    # Idle nodes whose sentinel is this command would hold the control plane's turn for ever.
    stored = QUESTIONS.load(host)
    before = stored if isinstance(stored, MayRebootPolls) else MayRebootPolls()
    state = confirm_and_reserve_turn(
        host, state, read, reserve=not is_may_reboot_polled(before, host.timestamp())
    )
    after = count_may_reboot_poll(before, host.timestamp(), is_yes=state["may_reboot"]["answer"])
    if (fleet := state["fleet"]) and fleet["control_plane"]:
        with suppress(StoreError):
            QUESTIONS.save(host, after)
    return state


def confirm_and_reserve_turn(
    host: Host, state: StateJson, read: Callable[[], StateJson], *, reserve: bool
) -> StateJson:
    """Check a yes against the other control plane nodes, and reserve the turn if that is wanted.

    Return the state after that: a no if either fails.
    """
    began, end = host.timestamp(), host.monotonic() + RESERVE_PATIENCE
    while _needs_poll(state, began, reserve=reserve):
        if host.monotonic() >= end:
            state = (
                with_reasons_against_reboot(state, _NOT_RESERVED)
                if state["may_reboot"]["answer"]
                else state
            )
            break
        if not _request_poll(host, reserve=reserve and state["may_reboot"]["answer"]):
            break
        host.sleep(1.0)
        state = read()
    if reserve and host.exists(REBOOT_INTENT):  # a later poll must not reserve for nobody
        with suppress(StoreError):
            REBOOT_INTENT.remove(host)
    why = (fleet := state["fleet"]) and (fleet["quorum_waits"] or _why_blind(state, fleet))
    if why and state["may_reboot"]["answer"]:
        return with_reasons_against_reboot(state, why, refusal=RebootRefusal.TURN)
    return state


def _why_blind(state: StateJson, fleet: FleetJson) -> str:
    """Return why a node without an update waits for the API server: it may be broken itself."""
    is_voluntary = state["phase"] != Phase.ARMED and not (state["broken"] or state["wants_reboot"])
    if state["mode"] == "armed" and is_voluntary and fleet["answer"] == BoardAnswer.AWAY:
        return f"whether other nodes are broken is not known: {fleet['why']}"
    return ""


def _needs_poll(state: StateJson, now: Timestamp, *, reserve: bool) -> bool:
    """Return whether an answer lacks a look at the control plane, or a reservation.

    `now` is the time of the question, so that a slow poll still counts.
    """
    fleet = state["fleet"]
    if not fleet:
        return False
    is_stale = fleet["control_plane"] and not (
        fleet["at"] and -FRESH < seconds_between(fleet["at"], now) < PAUSE
    )
    if not state["may_reboot"]["answer"]:
        return reserve and is_stale and bool(fleet["quorum_waits"])  # it may be drained already
    if not fleet["at"]:  # the node's role is not known; with a candidate the daemon has polled
        return bool(state["phase"] != Phase.ARMED)
    if is_stale or _may_have_missed_broken_nodes(state, fleet, now, reserve=reserve):
        return True
    wants_turn = reserve and fleet["must_reserve"] and not fleet["quorum_waits"]
    return bool(wants_turn) and not _is_recent(fleet["reserved_at"], now)


def _may_have_missed_broken_nodes(
    state: StateJson, fleet: FleetJson, now: Timestamp, *, reserve: bool
) -> bool:
    """Return whether a yes rests on an old poll. Without an update, a node polls once a day."""
    lasts = FRESH if reserve else max(FRESH, fleet["spacing"])
    is_old = fleet["at"] is not None and abs(seconds_between(fleet["at"], now)) >= lasts
    return is_old and state["phase"] != Phase.ARMED and not state["broken"]


def _is_recent(at: Timestamp | None, now: Timestamp) -> bool:
    return at is not None and abs(seconds_between(at, now)) < FRESH


def _request_poll(host: Host, *, reserve: bool) -> bool:
    """Start a poll of the board; return False for a caller who can neither poll nor reboot."""
    try:
        if reserve:
            REBOOT_INTENT.save(host, host.timestamp())
        call_daemon(host, "LookAtBoard")
    except (StoreError, HostError):
        return os.geteuid() == 0
    return True


def query_daemon_status(host: Host) -> StateJson:
    """Return the daemon's state. Raises `HostError`."""
    try:
        state = add_missing_state_keys(json.loads(call_daemon(host, "Status")))
    except HostError as error:
        raise HostError(f"whether a reboot is safe is not known: {error}") from error
    return state


def wait_until_reboot_is_safe(
    host: Host, seconds: float, ask: Callable[[], StateJson]
) -> StateJson:
    """Ask until the answer is yes or the time is over. Each new reason is printed meanwhile.

    It also keeps asking if the daemon does not answer, because that happens during an upgrade.
    """
    end, last_why = host.monotonic() + seconds, ""
    while True:
        left = end - host.monotonic()
        try:
            state = ask()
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
