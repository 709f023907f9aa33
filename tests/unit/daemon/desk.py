"""What a part of the daemon works with, on a folder: no systemd, and a clock moved by hand."""

from __future__ import annotations

from pathlib import Path
from typing import Any

from tests.fakes.folder import NOON, Clock, folder_host, write
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.record_codec import stored_class_name
from trialboot.core.timestamp import to_timestamp
from trialboot.core.trial.state import Trial
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.scheduler import DaemonContext, Scheduler
from trialboot.daemon.state_publisher import StatePublisher
from trialboot.host import records
from trialboot.records.worker_trouble import Trouble, clear_worker_trouble, worker_trouble_record
from trialboot.report.to_json.state_json import StateFileInputs


class Desk:
    """Plays systemd for one worker, which does its whole `work` at once."""

    worker = ""

    def __init__(self, root: Path) -> None:
        self.clock = Clock()
        self.host = folder_host(root, now=self.clock.now, monotonic=self.clock.monotonic)
        self.starts: list[float] = []
        self.error: TrialbootError | None = None
        """Why the worker fails."""
        self.refuses_jobs = self.loses_signals = False
        self.job = ""
        self.write("/proc/sys/kernel/random/boot_id", "b\n")
        self.write("/proc/uptime", "10.00 0.00\n")
        self.begins()

    def write(self, path: str, text: str) -> Path:
        return write(self.host.path("/"), path, text)

    def begins(self) -> DaemonContext:
        """Start the daemon, as after an upgrade."""
        view = StateFileInputs(at=to_timestamp(NOON), mode="armed", trial=Trial(), next_boot=None)
        self.publisher = StatePublisher(self.host, DueTime(self.host), lambda: view)
        bus: Any = self
        self.scheduler = Scheduler(self.host, bus, self.publisher)
        return DaemonContext(self.host, bus, self.publisher, self.scheduler)

    def start_unit(self, _unit: str) -> str:
        if self.refuses_jobs:
            raise HostError("systemd does not answer")
        self.starts.append(self.clock.seconds)
        self.job = f"/{len(self.starts)}"
        return self.job

    def unit_job_path(self, _unit: str) -> str:
        return self.job

    def result(self) -> str:
        """Have the worker run, and give how its job has ended."""
        clear_worker_trouble(self.host, self.worker)
        if self.error:
            trouble = Trouble(kind=stored_class_name(type(self.error)), why=str(self.error))
            records.save(self.host, worker_trouble_record(self.worker), trouble)
            return "failed"
        self.work()
        return "done"

    def work(self) -> None:
        """Do what the worker does if nothing fails."""

    def end(self, result: str) -> None:
        """End the worker's job."""
        job, self.job = self.job, ""
        if not self.loses_signals:
            self.scheduler.record_job_result(job, result)
        self.scheduler.run_due_work()

    def turn(self) -> None:
        """Run what is due."""
        self.scheduler.run_due_work()
        if self.job:
            self.end(self.result())

    def later(self, seconds: float) -> int:
        """Let time pass as the daemon does, and return how often the worker was started."""
        before, end = len(self.starts), self.clock.seconds + seconds
        while self.clock.seconds < end:
            self.clock.sleep(1)
            self.turn()
            left = end - self.clock.seconds
            self.clock.sleep(max(0, int(min(self.scheduler.seconds_until_due(), left)) - 1))
        return len(self.starts) - before
