"""The daemon of a simulated node, as far as it polls the fleet's board, from boot to reboot."""

from collections.abc import Callable
from math import inf
from types import SimpleNamespace
from typing import Any

from tests.fleet.agenda import Agenda
from trialboot.config import Config
from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import TrialbootError
from trialboot.core.record_codec import stored_class_name
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.trial.events import Recalled
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision
from trialboot.daemon.board_polling import FleetPollScheduler
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.scheduler import DaemonContext, Scheduler
from trialboot.daemon.state_publisher import StatePublisher
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records.worker_trouble import Trouble, clear_worker_trouble, worker_trouble_record
from trialboot.report.to_json.state_json import StateFileInputs
from trialboot.workers import fleet as poll_worker

_JOB = "/job"


class Looks:
    """All looks of one boot."""

    def __init__(
        self,
        host: Host,
        agenda: Agenda,
        *,
        boot: BootId,
        present: Callable[[], tuple[Decision, NextBoot | None, Config]],
        on_poll: Callable[[], object],
        recall: Callable[[Recalled], None],
    ) -> None:
        self._host = host
        self._agenda = agenda
        self._present = present
        self._on_poll = on_poll
        self._started = agenda.seconds
        self._result = ""
        self._wakes_at = inf
        self._has_ended = False
        publisher = StatePublisher(host, DueTime(host), self._view)
        bus: Any = SimpleNamespace(start_unit=self._look, unit_job_path=lambda _unit: "")
        self._scheduler = Scheduler(host, bus, publisher)
        self._looks = FleetPollScheduler(
            DaemonContext(host, bus, publisher, self._scheduler), boot, present, recall
        )

    def reschedule_if_changed(self) -> None:
        """Set the time of the next look, as the daemon does once it has handled what came."""
        self._looks.reschedule_if_changed()
        self._sleep()

    def _sleep(self) -> None:
        if self._wakes_at != self._looks.due.at < inf:
            self._wakes_at = self._looks.due.at
            self._agenda.after(self._scheduler.seconds_until_due(), self._wake)

    def _wake(self) -> None:
        # The sum in the agenda may be rounded down.
        if not self._has_ended and self._scheduler.seconds_until_due() < 1e-6:
            self.poll()

    def on_worker_ended(self) -> None:
        """End with the daemon, at shutdown."""
        self._has_ended = True

    @property
    def last_answer(self) -> LastBoardAnswer | None:
        return self._looks.last_answer

    @property
    def refusal(self) -> str:
        return self._looks.refusal

    def pass_time(self) -> None:
        """Let the kernel say how long it runs."""
        uptime = self._agenda.seconds - self._started
        self._host.path("/proc/uptime").write_text(f"{uptime:.2f} 0.00\n")

    def _view(self) -> StateFileInputs:
        decision, next_boot, _ = self._present()
        return StateFileInputs(
            at=self._host.timestamp(), mode="armed", trial=decision.trial, next_boot=next_boot
        )

    def poll(self) -> None:
        """Poll now, if the scheduler finds that of use."""
        self._result, self._wakes_at = "", inf
        self._looks.due.mark()
        self._scheduler.run_due_work()
        if self._result:
            self._scheduler.record_job_result(_JOB, self._result)
            self._scheduler.run_due_work()
            self._on_poll()
        self._sleep()

    def _look(self, _unit: str) -> str:
        """Run the worker, and keep why it failed, as its unit does."""
        self.pass_time()
        clear_worker_trouble(self._host, "fleet")
        try:
            poll_worker.work(self._host)
        except TrialbootError as error:
            trouble = Trouble(kind=stored_class_name(type(error)), why=str(error))
            records.save(self._host, worker_trouble_record("fleet"), trouble)
            self._result = "failed"
        else:
            self._result = "done"
        return _JOB
