"""Stores the operator's requests before they are confirmed, and passes them on to the trial."""

from collections.abc import Callable, Mapping
from dataclasses import replace
from datetime import datetime, timezone
from typing import Final

from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import HostError, StoreError
from trialboot.core.text.safe_text import sanitize_user_reason
from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp
from trialboot.core.trial import events
from trialboot.core.trial.events import Event
from trialboot.core.trial.execution.operator_request_timing import (
    must_request_wait,
    why_request_not_admitted,
)
from trialboot.core.trial.state import with_timeline_entry
from trialboot.core.trial.state_types import DrillFault
from trialboot.daemon import journal_logging
from trialboot.daemon.scheduler import DaemonContext
from trialboot.daemon.snapshot_scheduler import SnapshotScheduler
from trialboot.daemon.trial_runner import TrialRunner
from trialboot.records.request_records import RETRY_REQUEST, WAITING_REQUEST, QueuedOperatorRequest

Request = tuple[str, ...]
"""The name of a request, and its arguments as they came over the bus."""

_EVENTS: Final[Mapping[str, Callable[[Timestamp, BootId, Request], Event]]] = {
    "retry": lambda at, _boot, args: events.Retried(at=at, only="".join(args)),
    "allow": lambda at, _boot, _args: events.Allowed(at=at),
    "hold": lambda at, _boot, args: events.Held(at=at, why=args[0], until=_parse_time(args[1])),
    "release": lambda at, _boot, _args: events.Released(at=at),
    "go-alone": lambda at, _boot, args: events.GoesAlone(at=at, why=args[0]),
    "roll-back": lambda at, boot, args: events.RolledBack(at=at, boot=boot, why=args[0]),
    "drill": lambda at, boot, args: events.DrillWanted(
        at=at, boot=boot, failure=_parse_drill_failure(args[0])
    ),
    "call-off-drill": lambda at, _boot, args: events.DrillCalledOff(at=at, why=args[0]),
    "bless": lambda at, boot, args: events.Blessed(at=at, boot=boot, why=args[0]),
}


def _parse_drill_failure(text: str) -> DrillFault:
    """Parse the name of a drill's failure. Raises `HostError`."""
    try:
        return DrillFault(text)
    except ValueError as error:
        raise HostError(f"«{text}» is not a drill: choose from {', '.join(DrillFault)}") from error


def _parse_time(text: str) -> Timestamp:
    """Parse a time into a `Timestamp`; an empty text stays empty. Raises `HostError`."""
    if not text:
        return NEVER
    try:
        time = datetime.fromisoformat(text.replace("Z", "+00:00")).astimezone(timezone.utc)
    except (ValueError, OverflowError) as error:
        raise HostError(f"«{text}» is not a time such as 2026-12-24T06:00:00Z") from error
    return to_timestamp(time)


def convert_request_to_event(request: Request, at: Timestamp, boot: BootId) -> Event | None:
    """Return the event for a request; None if the request does not concern the trial.

    Raises `HostError` if an argument cannot be understood.
    """
    name, *args = map(sanitize_user_reason, request)
    make = _EVENTS.get(name)
    return make(at, boot, tuple(args)) if make else None


class RequestHandler:
    """Refuses a request, decides it at once, or stores it until the pin worker has ended."""

    def __init__(
        self, tools: DaemonContext, runner: TrialRunner, snapshots: SnapshotScheduler
    ) -> None:
        self._host, self._runner, self._snapshots = tools.host, runner, snapshots
        stored = WAITING_REQUEST.load(self._host)
        self._waiting = stored if isinstance(stored, QueuedOperatorRequest) else None
        tools.scheduler.reconcilers.append(self._decide_waiting_request)
        runner.node.listeners.append(self._submit_retry_from_node_object)

    def why_refused(self, request: Request) -> str:
        """Return why `submit` would refuse a request now; empty if it would not."""
        runner, package_run = self._runner, self._snapshots.runs.active_package_manager
        try:
            event = convert_request_to_event(request, self._host.timestamp(), runner.boot)
        except HostError as error:
            return str(error)
        if isinstance(event, events.DrillWanted) and package_run:
            return f"a package run is under way ({package_run})"
        waiting = self._waiting.words[0] if self._waiting else ""
        return (
            why_request_not_admitted(
                runner.decision, event, runner.policy, is_busy=runner.is_busy, waiting=waiting
            )
            if event
            else ""
        )

    def submit(self, request: Request) -> None:
        """Store a request or its effect. Raises `TrialbootError` if it is refused."""
        runner = self._runner
        event = convert_request_to_event(request, self._host.timestamp(), runner.boot)
        if event is None:
            raise HostError(f"«{request[0]}» is not a request")
        if why := self.why_refused(request):
            raise HostError(why)
        if runner.is_busy and must_request_wait(runner.decision, event, runner.policy):
            waiting = QueuedOperatorRequest(runner.boot, tuple(map(sanitize_user_reason, request)))
            WAITING_REQUEST.save(self._host, waiting)
            self._waiting = waiting
        else:
            runner.decide_request(event)
        self._snapshots.request_after_change()

    def _decide_waiting_request(self) -> None:
        """Carry out the stored request, or say in the timeline and the journal why not."""
        runner, waiting = self._runner, self._waiting
        if waiting is None or runner.is_busy:
            return
        self._waiting = None
        is_current = waiting.boot == runner.boot
        why = self.why_refused(waiting.words) if is_current else "the host has rebooted since"
        try:
            if why:
                text = f"'{waiting.words[0]}' was not carried out: {why}"
                trial = with_timeline_entry(runner.decision.trial, self._host.timestamp(), text)
                runner.persist_decision(replace(runner.decision, trial=trial))
                journal_logging.log_trouble(text)
                self._snapshots.request_after_change()
            else:
                self.submit(waiting.words)
        except StoreError:
            self._waiting = waiting
            raise
        WAITING_REQUEST.remove(self._host)

    def _submit_retry_from_node_object(self, _result: str) -> None:
        """Submit a request that the node worker has found. Its note stays until it is stored."""
        if self._host.exists(RETRY_REQUEST) and not self.why_refused(("retry",)):
            self.submit(("retry",))
            RETRY_REQUEST.remove(self._host)
