"""What a part of the daemon works with, on a folder: no systemd, and a clock moved by hand."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace

from tests.fakes.folder import NOON, Clock, folder_host, write
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.timestamp import to_timestamp
from trialboot.core.trial.state import Trial
from trialboot.daemon.jobs import DaemonContext
from trialboot.daemon.loop import Loop
from trialboot.daemon.state import StatePublisher
from trialboot.host import records
from trialboot.report.state import StateSources
from trialboot.writers.worker_trouble import Trouble, clear_worker_trouble, worker_trouble_record


class Desk:
    """Starts one worker, which does its whole `work` at once."""

    worker = ""
    longest_run = 0.0
    """Seconds for which a reboot waits for it."""

    def __init__(self, root: Path) -> None:
        self.clock = Clock()
        self.host = folder_host(root, now=self.clock.now, monotonic=self.clock.monotonic)
        self.starts: list[float] = []
        self.error: TrialbootError | None = None
        """Why the worker fails."""
        self.refuses_jobs = False
        self.write("/proc/sys/kernel/random/boot_id", "b\n")
        self.write("/proc/uptime", "10.00 0.00\n")
        self.begins()

    def write(self, path: str, text: str) -> Path:
        return write(self.host.path("/"), path, text)

    def begins(self) -> DaemonContext:
        """Start the daemon, as after an upgrade."""
        view = StateSources(at=to_timestamp(NOON), mode="armed", trial=Trial(), outlook=None)
        self.loop = Loop(self.host)
        self.publisher = StatePublisher(
            self.host, self.loop.create_timer(lambda: None), lambda: view
        )
        self.ended: dict[str, str] = {}
        jobs = SimpleNamespace(
            ended=self.ended,
            start=lambda _unit: self.start(),
            run=lambda _unit, limit: self.run(limit),
        )
        return DaemonContext(self.host, self.loop, self.publisher, jobs)

    def start(self) -> bool:
        if not self.refuses_jobs:
            self.end(self.run(self.longest_run))
        return not self.refuses_jobs

    def run(self, limit: float) -> str:
        assert limit == self.longest_run
        if self.refuses_jobs:
            raise HostError("systemd does not answer")
        self.starts.append(self.clock.seconds)
        return self.result()

    def result(self) -> str:
        """Have the worker run, and give how its job has ended."""
        clear_worker_trouble(self.host, self.worker)
        if self.error:
            trouble = Trouble(kind=type(self.error).__name__, why=str(self.error))
            records.save(self.host, worker_trouble_record(self.worker), trouble)
            return "failed"
        self.work()
        return "done"

    def work(self) -> None:
        """Do what the worker does if nothing fails."""

    def end(self, result: str) -> None:
        """Pass on how the worker has ended."""

    def later(self, seconds: float) -> int:
        """Let time pass, second by second, and return how often the worker was started."""
        before, end = len(self.starts), self.clock.seconds + seconds
        while self.clock.seconds < end:
            self.clock.sleep(1)
            for task in self.loop.pop_due_timers():
                task()
        return len(self.starts) - before
