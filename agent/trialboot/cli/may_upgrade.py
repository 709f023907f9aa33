"""Implements `trialboot may-upgrade`: takes this node's turn for an upgrade, or waits for it."""

from contextlib import suppress
from math import inf
from typing import Final, NamedTuple

from trialboot.cli.daemon_client import call_daemon, require_root
from trialboot.cli.terminal import print_message_to_stderr, print_text_or_json
from trialboot.config import Mode, read_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.rollout.package_results import UpgradeRequest, get_source, name_version
from trialboot.core.status_enums import BoardAnswer
from trialboot.host.host import Host
from trialboot.readers.package_hook_notes import read_package_hook_notes
from trialboot.readers.upgrade_plan import read_upgrade_plan
from trialboot.records.fleet_records import LAST_ANSWER, load_fleet_membership
from trialboot.records.package_result_records import DONE, REQUEST

WAITS: Final = 3
"""The exit code for a no. Only this one makes an automatic upgrade wait."""
SHORTEST_PAUSE, PAUSE = 10.0, 120.0
"""Seconds between two questions: the board's soak, within these limits."""
POLL_PATIENCE: Final = 90.0
PLAN_LASTS: Final = 600.0
"""Seconds for which the package manager is not asked again."""


class _Answer(NamedTuple):
    why: str
    is_yes: bool = False
    is_stopped: bool = False
    pause: float = PAUSE


def may_upgrade_command(
    host: Host, *, as_json: bool, wait: float, automatic: bool, done: bool
) -> int:
    """Print whether an upgrade may begin, and return 0 or `WAITS`. Raises `HostError`."""
    require_root()
    if done:
        # Until the daemon has taken a run's notes, the turn would look unused.
        if not read_package_hook_notes(host).notes:
            DONE.save(host, host.timestamp())
        _request_poll_if_member(host)
        return 0
    answer = _wait_for_turn(host, wait, automatic=automatic)
    if answer.is_yes and host.exists(REQUEST):
        REQUEST.remove(host)
        _request_poll_if_member(host)  # the last answer may still say that it waits
    print_text_or_json(
        [f"{'yes' if answer.is_yes else 'no'}: {answer.why}"],
        {"answer": answer.is_yes, "reason": answer.why, "stopped": answer.is_stopped},
        for_tools=as_json,
    )
    return 0 if answer.is_yes else WAITS


def _wait_for_turn(host: Host, seconds: float, *, automatic: bool) -> _Answer:
    """Ask until the answer is yes or the time is over. Raises `HostError` without any answer."""
    began, planned_at, last_why = host.monotonic(), -inf, ""
    answer: _Answer | None = None
    plan: tuple[str, ...] | Unknown = ()
    while _takes_turns(host):
        if host.monotonic() - planned_at >= PLAN_LASTS:
            plan, planned_at = _read_plan(host, automatic=automatic), host.monotonic()
        if not plan:
            return _Answer("there is nothing to install", is_yes=True)
        try:
            answer = _ask_board(host, plan)
        except HostError:
            if answer is None:
                raise
        left = began + seconds - host.monotonic()
        if answer.is_yes or left <= 0:
            return answer
        if answer.why != last_why:
            print_message_to_stderr(f"waiting: {answer.why}")
        last_why = answer.why
        host.sleep(min(answer.pause, left))
    return _Answer("this node only observes, or has no rollout board", is_yes=True)


def _takes_turns(host: Host) -> bool:
    config = read_config(host)
    uses_board = config.node.enabled and not config.fleet.lock
    return config.mode is Mode.ARMED and uses_board and load_fleet_membership(host).seen


def _request_poll_if_member(host: Host) -> None:
    with suppress(HostError):
        if _takes_turns(host):
            call_daemon(host, "LookAtBoard")


def _request_poll_patiently(host: Host) -> None:
    """Start a poll. The daemon may be starting, or being upgraded. Raises `HostError`."""
    end = host.monotonic() + POLL_PATIENCE
    while host.monotonic() < end:
        with suppress(HostError):
            call_daemon(host, "LookAtBoard")
            return
        host.sleep(SHORTEST_PAUSE)
    call_daemon(host, "LookAtBoard")


def _read_plan(host: Host, *, automatic: bool) -> tuple[str, ...] | Unknown:
    """Return the versions that the upgrade would install, those that have waited longest first."""
    plan, before = read_upgrade_plan(host, automatic=automatic), REQUEST.load(host)
    if isinstance(plan, Unknown):
        return plan
    earlier = before.plan if isinstance(before, UpgradeRequest) else ()
    places = {
        get_source(x): n for n, x in enumerate(() if isinstance(earlier, Unknown) else earlier)
    }
    return tuple(name_version(*x) for x in sorted(plan, key=lambda x: places.get(x[0], inf)))


def _ask_board(host: Host, plan: tuple[str, ...] | Unknown) -> _Answer:
    """Store the question, and return the answer of the poll that the daemon starts for it."""
    request, before = UpgradeRequest(at=host.timestamp(), plan=plan), LAST_ANSWER.load(host)
    REQUEST.save(host, request)
    _request_poll_patiently(host)
    end = host.monotonic() + POLL_PATIENCE
    while host.monotonic() < end:
        host.sleep(1.0)
        asked = LAST_ANSWER.load(host)
        if not isinstance(asked, LastBoardAnswer) or asked == before:
            continue
        if asked.upgrade_asked_at == request.at or asked.permission.answer is BoardAnswer.OFF:
            if (wait := asked.upgrade_wait) is None:
                return _Answer("it is this node's turn", is_yes=True)
            pause = max(SHORTEST_PAUSE, min(PAUSE, asked.soak), asked.spacing)
            return _Answer(wait.why, is_stopped=wait.is_stopped, pause=pause)
        if asked.permission.answer is BoardAnswer.AWAY:
            return _Answer(f"the rollout board is not reached: {asked.permission.why}")
    return _Answer("the rollout board was not read in time")
