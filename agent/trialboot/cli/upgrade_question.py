"""Plans an upgrade, and asks the rollout board about it through the daemon's poll."""

from collections.abc import Mapping
from contextlib import suppress
from math import inf
from typing import Final, NamedTuple

from trialboot.cli.daemon_client import call_daemon
from trialboot.config import read_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.stored_poll_orders import load_poll_orders
from trialboot.host.host import Host
from trialboot.host.records import store_unstored
from trialboot.package_rollout.failures.package_results import (
    ASKER_WAITS,
    UpgradeRequest,
    continue_wait,
    find_turn_to_give_back,
    get_source,
    name_version,
)
from trialboot.package_rollout.stops.upgrade_stops import find_remembered_stop
from trialboot.readers.package_hook_notes import read_package_hook_notes
from trialboot.readers.plan_inputs import PlanInputs, read_plan_inputs
from trialboot.readers.upgrade_plan import read_upgrade_plan
from trialboot.records.fleet_records import LAST_ANSWER
from trialboot.records.package_result_records import DONE, REQUEST, STOPS, load_package_facts

SHORTEST_PAUSE, PAUSE = 10.0, 120.0
"""Seconds between two questions: the board's soak, within these limits."""
POLL_PATIENCE: Final = 90.0
FAILED_PLAN_LASTS, BLIND_PLAN_LASTS = 600.0, 3600.0
"""Seconds until a new plan although no file has changed: after an error, and with dnf's lists."""


class DaemonAwayError(HostError):
    """The daemon has not answered for `POLL_PATIENCE`."""


class Plan(NamedTuple):
    """What an upgrade would install, and what that was derived from."""

    versions: tuple[str, ...] | Unknown
    """Those that have waited longest come first."""
    inputs: PlanInputs
    made_at: float
    """By `Host.monotonic`."""
    packages: Mapping[str, set[str]]
    """With apt, the packages that each version would install or remove."""


class Answer(NamedTuple):
    """Whether an upgrade may begin."""

    why: str
    is_yes: bool = False
    is_stopped: bool = False
    pause: float = PAUSE


def make_plan(host: Host, *, automatic: bool, apt_config: str = "") -> Plan:
    """Ask the package manager, which can take a minute of CPU time."""
    inputs = read_plan_inputs(host)  # first, so that a change during the plan is noticed
    found = read_upgrade_plan(host, automatic=automatic, apt_config=apt_config)
    if isinstance(found, Unknown):
        return Plan(found, inputs, host.monotonic(), {})
    before = REQUEST.load(host)
    earlier = before.plan if isinstance(before, UpgradeRequest) else ()
    places = {
        get_source(x): n for n, x in enumerate(() if isinstance(earlier, Unknown) else earlier)
    }
    ordered = sorted(found, key=lambda x: places.get(x[0], inf))
    packages = {name_version(*x): found[x] for x in ordered}
    return Plan(tuple(packages), inputs, host.monotonic(), packages)


def is_plan_outdated(host: Host, plan: Plan) -> bool:
    """Return whether a new plan is worth its cost."""
    lasts = inf if plan.inputs.is_complete else BLIND_PLAN_LASTS
    lasts = FAILED_PLAN_LASTS if isinstance(plan.versions, Unknown) else lasts
    return host.monotonic() - plan.made_at >= lasts or plan.inputs != read_plan_inputs(host)


def ask_board(host: Host, versions: tuple[str, ...] | Unknown, taker: str) -> Answer:
    """Store the question, and return the answer of the poll that the daemon starts for it.

    Raises `DaemonAwayError`, and any other `TrialbootError` that keeps the node from asking.
    """
    store_unstored(host)
    request, before = _store_question(host, versions, taker), LAST_ANSWER.load(host)
    _request_poll_patiently(host)
    read_config(host)  # a mistake there ends each poll
    end = host.monotonic() + POLL_PATIENCE
    while host.monotonic() < end:
        host.sleep(1.0)
        asked = LAST_ANSWER.load(host)
        if host.moment().seconds_since(request.asked) >= ASKER_WAITS:
            break  # a poll takes no turn for so old a question
        if not isinstance(asked, LastBoardAnswer) or asked == before:
            continue
        if not load_poll_orders(host).grant and (answer := _find_answer(asked, request)):
            if answer.is_yes:
                store_unstored(host)  # a reboot would lose a turn that is only in memory
            return answer
    if load_poll_orders(host).grant:
        return Answer("the daemon has not stored this node's turn")
    return Answer("the rollout board was not read in time")


def _find_answer(asked: LastBoardAnswer, request: UpgradeRequest) -> Answer | None:
    """Return what a poll says to a question; None if it has begun before that."""
    if asked.upgrade_asked_at == request.at or asked.permission.answer is BoardAnswer.OFF:
        if (wait := asked.upgrade_wait) is None:
            return Answer("it is this node's turn", is_yes=True)
        pause = max(SHORTEST_PAUSE, min(PAUSE, asked.soak), asked.spacing)
        return Answer(wait.why, is_stopped=wait.is_stopped, pause=pause)
    if asked.permission.answer is BoardAnswer.AWAY:
        return Answer(f"the rollout board is not reached: {asked.permission.why}")
    return None


def _store_question(host: Host, versions: tuple[str, ...] | Unknown, taker: str) -> UpgradeRequest:
    """Store a question under a time of its own: that time names its answer and its turn."""
    before = REQUEST.load(host)
    if isinstance(before, UpgradeRequest) and before.at == host.timestamp():
        host.sleep(1.0)
    now, stops = host.moment(), STOPS.load(host)
    request = UpgradeRequest(
        at=now.at, boot=now.boot, uptime=now.uptime, plan=versions, taker=taker
    )
    # During a pause or a stop, no canary has had its chance.
    if isinstance(before, UpgradeRequest) and not find_remembered_stop(stops, versions):
        request = continue_wait(before, request)
    REQUEST.save(host, request)
    return request


def _request_poll_patiently(host: Host) -> None:
    """Start a poll. The daemon may be starting, or being upgraded. Raises `DaemonAwayError`."""
    end = host.monotonic() + POLL_PATIENCE
    while host.monotonic() < end:
        with suppress(HostError):
            call_daemon(host, "LookAtBoard")
            return
        host.sleep(SHORTEST_PAUSE)
    try:
        call_daemon(host, "LookAtBoard")
    except HostError as error:
        raise DaemonAwayError(str(error)) from error


def give_turn_back(host: Host, taker: str) -> None:
    """End a turn that only this taker has had, unless a run has used it. Raises `StoreError`."""
    # Until the daemon has taken a run's notes, the turn would look unused.
    if read_package_hook_notes(host).notes:
        return
    facts = load_package_facts(host)
    if at := find_turn_to_give_back(facts, taker):
        DONE.save(host, at)
