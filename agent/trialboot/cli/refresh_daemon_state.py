"""Reads the state, and first asks the daemon to refresh the parts that are too old."""

from collections.abc import Callable
from contextlib import suppress
from functools import partial
from math import inf
from typing import Final

from trialboot.cli.daemon_client import call_daemon
from trialboot.cli.terminal import print_message_to_stderr
from trialboot.core.errors import StoreError, TrialbootError
from trialboot.core.rollout.board_answer_age import (
    FRESH,
    SENTINEL_PATIENCE,
    sentinel_poll_interval,
)
from trialboot.core.status_enums import Phase, RebootRefusal
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.host.host import Host
from trialboot.records.request_records import REBOOT_QUESTION
from trialboot.report import state_file
from trialboot.report.daemon_down import is_daemon_down
from trialboot.report.state.next_boot import is_snapshot_due, is_trial_being_prepared
from trialboot.report.state.state_json_types import StateJson

PATIENCE: Final = 5.0
"""Seconds to wait for such a poll: the API server may be unreachable."""
SNAPSHOT_PATIENCE: Final = 60.0
"""Seconds to wait for a snapshot. It takes a few, and more on a busy host."""
NEWS_PATIENCE: Final = 1.3
"""Seconds to wait for a poll that only brings warnings. Without it they show their age."""
PAUSE: Final = 0.1


def read_state_after_cluster_poll(host: Host) -> StateJson:
    """Return the state after a poll of the Node object and the board, if that is possible."""
    read = partial(state_file.read_state, host)
    _read_state_after_poll(host, "LookAtNode", read, _last_node_poll_time)
    return with_fresh_board_news(host, read_state_after_board_poll(host, read))


def read_latest_state(host: Host) -> StateJson:
    """Return the state with the latest change, so that `next` is right just after `apt-get`."""
    return read_state_after_board_poll(host, partial(_read_state_after_snapshot, host))


def with_fresh_board_news(host: Host, state: StateJson) -> StateJson:
    """Return the state for a screen: after a poll if the shared rate allows one, and as of now."""
    fleet = state["fleet"]
    age = seconds_between(fleet["at"], host.timestamp()) if fleet and fleet["at"] else inf
    is_polled = _last_board_poll_time_if_waiting(state)  # the caller has waited for that
    if fleet and not is_polled and age >= max(FRESH, fleet["spacing"]):
        until = host.monotonic() + NEWS_PATIENCE
        with suppress(TrialbootError):  # only root may call it, and the daemon may be down
            call_daemon(host, "LookAtBoard")
            while state["fleet"] == fleet and host.monotonic() < until:
                host.sleep(PAUSE)
                state = state_file.read_state(host)
    return {**state, "at": host.timestamp()} if state["board_news"] else state


def read_state_after_board_poll(host: Host, read: Callable[[], StateJson]) -> StateJson:
    """Return the state with the fleet's current answer for a waiting candidate."""
    return _read_state_after_poll(host, "LookAtBoard", read, _last_board_poll_time_if_waiting)


def read_state_with_rate_limited_board_poll(
    host: Host, read: Callable[[], StateJson]
) -> StateJson:
    """Do the same for a caller that asks each minute on every node, with fewer polls."""

    def poll_time_if_due(state: StateJson) -> Timestamp | None:
        fleet, behind, now = state["fleet"], state["behind"], host.timestamp()
        if (
            fleet
            and state["wants_reboot"]
            and not any(each["recalled"] for each in state["condemned"][-1:])
        ):
            return fleet["at"]  # its applications are down, so it must not miss its turn
        at = _last_board_poll_time_if_waiting(state)
        interval = sentinel_poll_interval(
            spacing=fleet["spacing"] if fleet else 0,
            waited=seconds_between(behind["since"], now) if behind else 0,
            is_yes=state["may_reboot"]["answer"],
        )
        return at if at and seconds_between(at, now) >= interval else None

    return _read_state_after_poll(host, "LookAtBoard", read, poll_time_if_due, SENTINEL_PATIENCE)


def note_reboot_question(host: Host, state: StateJson) -> None:
    """Request that the next poll reads Longhorn, if that may decide about a reboot."""
    answer = state["may_reboot"]
    if answer["answer"] or "storage" in answer["holds"]:
        with suppress(StoreError):
            REBOOT_QUESTION.save(host, host.timestamp())


def _read_state_after_poll(
    host: Host,
    method: str,
    read: Callable[[], StateJson],
    seen_at: Callable[[StateJson], Timestamp | None],
    patience: float = PATIENCE,
) -> StateJson:
    """Call a daemon method that starts a poll; return the state after it, or the old state.

    `seen_at` returns when the daemon last polled; empty if no poll is needed.
    """
    state = read()
    before = seen_at(state)
    if not before or seconds_between(before, host.timestamp()) < FRESH:
        return state
    if method == "LookAtBoard":
        note_reboot_question(host, state)
    try:
        call_daemon(host, method)
    except TrialbootError:
        return state  # only root may call it, and the daemon may be down
    until = host.monotonic() + patience
    while seen_at(state) == before and host.monotonic() < until:
        host.sleep(PAUSE * patience / PATIENCE)
        state = read()
    return state


def _last_board_poll_time_if_waiting(state: StateJson) -> Timestamp | None:
    """Return when the fleet was asked about a reboot that waits; None if none does."""
    fleet = state["fleet"]
    waits = state["may_reboot"]["refusal"] == RebootRefusal.TURN or state["phase"] == Phase.ARMED
    return fleet["at"] if fleet and waits else None


def _last_node_poll_time(state: StateJson) -> Timestamp | None:
    cluster = state["cluster"]
    # The time is empty without a cluster. While a delivery is pending, the daemon retries.
    return None if cluster["waiting"] else cluster["seen_at"]


def _read_state_after_snapshot(host: Host) -> StateJson:
    """Return the state once a snapshot includes the latest change, or after a minute.

    It does not wait for a package run to end, because one of the run's hooks may be the caller.
    """
    until, is_announced = host.monotonic() + SNAPSHOT_PATIENCE, False
    while True:
        state = state_file.read_state(host)
        next_boot = state["next"]  # none while the daemon has just started
        is_awaited = not next_boot or is_snapshot_due(next_boot)
        is_awaited = is_awaited or is_trial_being_prepared(state)
        if not is_awaited or host.monotonic() >= until or is_daemon_down(host):
            return state
        if not is_announced:
            print_message_to_stderr("waiting: the next boot is being looked at")
        is_announced = True
        host.sleep(PAUSE)
