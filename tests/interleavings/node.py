"""The tour's node, with the real daemon in this process and workers that can be paused.

Real: the daemon with its loop and bus methods, inotify, and the workers snapshot, pin, verify and
take. Simulated: systemd, logind, the clock, and what the workers that need a network leave behind.
A story is a generator: each `yield` gives the daemon one turn of its loop.
"""

import os
import signal
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass, field, replace
from datetime import timedelta
from pathlib import Path
from types import SimpleNamespace
from typing import Any, Final

import dbus

from tests.tour.node import SimulatedNode
from trialboot.core.basic_host_facts import ApiServerContact
from trialboot.core.errors import TrialbootError
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.state import Trial
from trialboot.daemon.process import Daemon
from trialboot.features.notify.queue import FOLDER
from trialboot.host.host import Host, utc_now
from trialboot.records import fleet_records, node_object_records, trial_records
from trialboot.workers import pin, service, snapshot, verify

Story = Iterator[None]
_EPOCH: Final = utc_now()
_TURNS_PER_SECOND: Final = 2
_LONGEST_WORK: Final = 20.0


class _Killed(BaseException):
    """Ends the daemon's loop with no chance to clean up."""


@dataclass
class Job:
    """One run of a worker. It does all its work in one instant, between its start and its end."""

    worker: str
    number: int
    next_step_at: float
    result: str = ""

    @property
    def path(self) -> str:
        return f"/{self.worker}/{self.number}"


@dataclass
class ExploredNode(SimulatedNode):
    """A node that is also its daemon's system bus."""

    jobs: dict[str, Job] = field(default_factory=dict)
    started: list[str] = field(default_factory=list)
    worked: list[str] = field(default_factory=list)
    points: list[str] = field(default_factory=list)
    """The instants that the workers have passed, such as `pin-1-before` and `pin-1-after`."""
    locked_until: float = 0.0
    """Until when a backup blocks shutdowns."""
    manager: Any = None
    """The daemon's bus object; None while no daemon runs."""
    wants_daemon: bool = True

    @property
    def host(self) -> Host:
        return replace(super().host, now=lambda: _EPOCH + timedelta(seconds=self.clock))

    @property
    def trial(self) -> Trial:
        return trial_records.read_trial(self.host)

    def _sleep(self, seconds: float) -> None:
        self.clock += seconds
        (self.root / "proc/uptime").write_text(f"{self.clock - self.booted_at:.2f} 0.00\n")

    def _look(self) -> None:
        self.booted_at, self.firmware = self.clock, self._load_firmware()
        self._sleep(25)
        node_object_records.API_SERVER.save(
            self.host, ApiServerContact(address="127.0.0.1", answered=True)
        )

    # --- playing a story

    def play(self, story: Story) -> None:
        """Run daemons, one after the other, until the story ends."""
        self._story, self._has_ended = story, False
        while not self._has_ended:
            if self.wants_daemon:
                with _as_own_process(), suppress(_Killed):
                    Daemon(self.host, self).run()
                self.manager = None
            else:
                self._continue_story()

    def _continue_story(self) -> None:
        self._has_ended = next(self._story, True) is True

    def tick(self) -> Story:
        """Give the daemon a turn, let time pass, and take at most one step of a worker."""
        yield
        self._sleep(1 / _TURNS_PER_SECOND)
        job = min(self.jobs.values(), key=lambda job: job.next_step_at, default=None)
        if job is None or job.next_step_at > self.clock:
            return
        point, job.next_step_at = f"{job.worker}-{job.number}", self.clock + 1
        if job.result:
            del self.jobs[job.worker]
            if self.manager:
                self._on_job_end(job.path, f"trialboot-{job.worker}.service", job.result)
        elif f"{point}-before" in self.points:
            self._work(job)
            self.points.append(f"{point}-after")
        else:
            self.points.append(f"{point}-before")

    def wait(self, seconds: float) -> Story:
        until = self.clock + seconds
        while self.clock < until:
            yield from self.tick()

    def expect(self, what: str, has_happened: Callable[[], object], seconds: float = 90) -> Story:
        until = self.clock + seconds
        while not has_happened():
            assert self.clock < until, f"not within {seconds} s: {what}"
            yield from self.wait(1)

    def kill_daemon(self) -> Story:
        """Kill the daemon before its next turn. systemd starts another one."""
        self.wants_daemon = False
        yield
        self.wants_daemon = True
        yield

    def restart_daemon(self) -> Story:
        before = self.manager
        signal.raise_signal(signal.SIGTERM)
        yield from self.expect("the daemon stops", lambda: self.manager is not before, 60)

    def ask(self, method: str, *arguments: str) -> bool:
        """Call a method of the daemon; return whether it is confirmed."""
        try:
            getattr(self.manager, method)(*arguments, sender="")
        except dbus.exceptions.DBusException:
            return False
        return True

    # --- the workers

    def _work(self, job: Job) -> None:
        began, host = self.clock, self.host
        work = {
            "snapshot": snapshot.work,
            "pin": pin.work,
            "verify": lambda host: verify.work(host, self._sample),
            "node": _deliver_desired_state,
            "fleet": _find_no_board,
            "notify": _deliver_notices,
        }.get(job.worker, lambda _host: None)
        try:
            work(host)
            job.result = "done"
        except (TrialbootError, OSError) as error:
            service._store_worker_failure(host, job.worker, error, str(error))
            job.result = "failed"
        self.worked.append(job.worker)
        # The time that it has slept passes afterwards, with the daemon awake.
        job.next_step_at += min(self.clock - began, _LONGEST_WORK)
        self._sleep(began - self.clock)

    # --- systemd and logind, as `Bus` and `Host.call` show them

    def _call(self, *words: Any, **options: Any) -> Any:
        if words[3] == "ListInhibitors":
            lock = ("shutdown", "backup", "it runs", "block", 0, 42)
            return [lock] if self.clock < self.locked_until else []
        self.going_down |= words[3] == "RebootWithFlags"
        return words[-1] == "NTPSynchronized" or super()._call(*words, **options)

    @property
    def connection(self) -> SimpleNamespace:
        return SimpleNamespace(
            _register_object_path=lambda _path, call, *_: setattr(self, "manager", call.__self__),
            send_message=lambda _message: None,
            get_unix_user=lambda _sender: 0,
        )

    def fileno(self) -> int:
        return os.eventfd(1)  # always readable, so that the daemon never sleeps in real time

    def dispatch_messages(self) -> None:
        self._continue_story()
        if self._has_ended or not self.wants_daemon:
            raise _Killed

    def start_unit(self, unit: str) -> str:
        worker = _worker_of(unit)
        if worker not in self.jobs:  # systemd merges a start into a job that exists
            self.started.append(worker)
            self.jobs[worker] = Job(worker, self.started.count(worker), self.clock)
        return self.jobs[worker].path

    def unit_job_path(self, unit: str) -> str:
        job = self.jobs.get(_worker_of(unit))
        return job.path if job else ""

    def watch_jobs(self, done: Callable[[str, str, str], None]) -> None:
        self._on_job_end = done

    def is_system_going_down(self) -> bool:
        return self.going_down

    def has_startup_finished(self) -> bool:
        return True

    def firmware_and_loader_seconds(self) -> float:
        return 5.0

    def _accept(self, *_callbacks: object) -> None:
        """Accept a subscription to what never happens here."""

    acquire_name = watch_startup_finished = watch_shutdown = _accept


def _worker_of(unit: str) -> str:
    return unit.removeprefix("trialboot-").removesuffix(".service")


def _deliver_desired_state(host: Host) -> None:
    desired = node_object_records.load_desired_state(host)
    delivered = node_object_records.DeliveredNodeState(
        desired=desired, cordoned=desired.cordoned, foreign=False
    )
    node_object_records.save_delivered_state(host, delivered)


def _find_no_board(host: Host) -> None:
    candidate = trial_records.read_trial(host).candidate
    answer = LastBoardAnswer(
        at=host.timestamp(),
        permission=Permission(answer=BoardAnswer.OFF, why="no board"),
        fingerprint=candidate and candidate.boot_set.fingerprint,
    )
    fleet_records.LAST_ANSWER.save(host, answer)
    fleet_records.MEMBERSHIP.save(host, BoardMembership(polled_at=host.timestamp()))


def _deliver_notices(host: Host) -> None:
    for file in host.path(FOLDER).glob("*.json"):
        file.unlink()


@contextmanager
def _as_own_process() -> Iterator[None]:
    """Afterwards restore the signal handlers and close the descriptors, as an exit would."""
    descriptors = Path("/proc/self/fd")
    opened = {each for each in descriptors.iterdir() if each.exists()}
    handlers = {each: signal.getsignal(each) for each in (signal.SIGTERM, signal.SIGHUP)}
    try:
        yield
    finally:
        signal.set_wakeup_fd(-1)
        for number, handler in handlers.items():
            signal.signal(number, handler)
        for each in set(descriptors.iterdir()) - opened:
            # Python closes an epoll object itself.
            if each.exists() and "eventpoll" not in str(each.readlink()):
                os.close(int(each.name))
