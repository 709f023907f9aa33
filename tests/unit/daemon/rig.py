"""The real parts of the daemon that run a trial, on a folder, with a stand-in for the bus."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

from tests.fakes.folder import Clock, folder_host, write
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import AT, HERE, todo_of
from trialboot.config import PATH
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import SPOOL
from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.record_codec import stored_class_name
from trialboot.core.trial.actions import Action
from trialboot.core.trial.events import Event
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.daemon.current_config import CurrentConfig
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.operator_requests import RequestHandler
from trialboot.daemon.scheduler import DaemonContext, Scheduler, Worker
from trialboot.daemon.snapshot_scheduler import SnapshotScheduler
from trialboot.daemon.state_publisher import StatePublisher
from trialboot.daemon.trial_runner import TrialRunner
from trialboot.daemon.verdict_handler import VerdictHandler
from trialboot.records import trial_records
from trialboot.records.worker_trouble import Trouble, worker_trouble_record
from trialboot.report.state_file import read_state
from trialboot.report.to_json.state_json import StateFileInputs

BACKUP = ("shutdown", "backup", "it runs", "block", 0, 42)
"""A lock against shutdowns, as logind lists it."""
_APT = 777


class FakeBus:
    """Answers as systemd and logind do. Units are named without `trialboot-` and `.service`."""

    def __init__(self) -> None:
        self.started: list[str] = []
        self.workers: dict[str, Callable[[], str]] = {}
        """What a unit does; each returns the result of its job. Any other unit keeps running."""
        self.running: set[str] = set()
        """The units that have a job."""
        self.masked: set[str] = set()
        self.leaving = self.starting = self.has_queued_shutdown = False
        self.is_synchronised = True
        self.before_kernel: float | None = 5.0
        self.locks: list[tuple[object, ...]] = []
        self.reboots: list[int] = []
        """The flags of each request."""

    def watch_jobs(self, done: Callable[[str, str, str], None]) -> None:
        self._done = done

    def start_unit(self, unit: str) -> str:
        if self.has_queued_shutdown:
            raise HostError(f"Transaction for {unit}/start is destructive.")
        return self.start_unit_during_shutdown(unit)

    def start_unit_during_shutdown(self, unit: str) -> str:
        if _short(unit) in self.masked:
            raise HostError(f"Unit {unit} is masked.")
        self.started.append(_short(unit))
        self.running.add(_short(unit))
        return f"/{unit}"

    def end(self, worker: str, result: str = "done") -> None:
        self.running.remove(worker)
        unit = f"trialboot-{worker}.service"
        self._done(f"/{unit}", unit, result)

    def dispatch_messages(self) -> None:
        for worker in sorted(self.running & self.workers.keys()):
            self.end(worker, self.workers[worker]())

    def unit_job_path(self, unit: str) -> str:
        return f"/{unit}" if _short(unit) in self.running else ""

    def is_system_going_down(self) -> bool:
        return self.leaving

    def has_startup_finished(self) -> bool:
        return not self.starting

    def firmware_and_loader_seconds(self) -> float:
        if self.before_kernel is None:
            raise HostError("systemd does not answer")
        return self.before_kernel

    def call(self, *words: Any, **_options: object) -> object:
        match words[3:]:
            case ("ListInhibitors",):
                return self.locks
            case ("RebootWithFlags", flags):
                return self.reboots.append(flags)
            case ("MaskUnitFiles", units, *_):
                return self.masked.update(map(_short, units))
            case ("Reload",):
                return None
            case ("Get", _, "NTPSynchronized"):
                return self.is_synchronised
            case _:
                raise HostError(f"{words[3]} is not answered here")


def _short(unit: str) -> str:
    return unit.removeprefix("trialboot-").removesuffix(".service")


class Recorder:
    """An `Observer` that remembers its calls."""

    notifier: Worker

    def __init__(self) -> None:
        self.decisions: list[Decision] = []
        self.flushed: list[Decision] = []
        """The last recorded decision at each flush."""
        self.during_flush: Callable[[], object] = lambda: None

    def record_decision(self, decision: Decision, _next_boot: NextBoot | None) -> None:
        self.decisions.append(decision)

    def flush(self) -> str:
        self.flushed.extend(self.decisions[-1:])
        self.during_flush()
        return "done"


class Rig:
    """A daemon that has just started with a stored decision, and has done nothing yet."""

    def __init__(self, root: Path, trial: Trial, *todo: Action, mode: str = "armed") -> None:
        self.root, self.clock, self.bus, self.observer = root, Clock(), FakeBus(), Recorder()
        self.clock.sleep(1000)
        self.host = host = folder_host(
            root, now=self.clock.now, monotonic=self.clock.monotonic, call=self.bus.call
        )
        self.pinned: list[str] = []
        """What the pin worker has found to do at each of its runs."""
        self.pin_errors: list[TrialbootError] = []
        """Why its next runs fail."""
        self.bus.workers.update(pin=self._pin, notify=self.observer.flush)
        self.bus.workers |= dict.fromkeys(("node", "snapshot", "keep-objects"), lambda: "done")
        write(root, "/proc/sys/kernel/random/boot_id", f"{HERE}\n")
        self.set_uptime(100)
        self.configure(mode)
        decision = Decision(trial=trial, todo=todo)
        trial_records.save_decision(host, decision)
        self.start_daemon()

    def start_daemon(self) -> None:
        """Build the parts of a new daemon from what is on disk."""
        host = self.host
        self.publisher = StatePublisher(host, DueTime(host), self._view)
        self.settings = CurrentConfig(host, self.publisher)
        bus: Any = self.bus
        self.scheduler = scheduler = Scheduler(host, bus, self.publisher)
        bus.watch_jobs(lambda job, _unit, result: scheduler.record_job_result(job, result))
        tools = DaemonContext(host, bus, self.publisher, scheduler)
        self.snapshot_results: list[str] = []
        self.snapshots = SnapshotScheduler(tools, self.snapshot_results.append)
        self.observer.notifier = scheduler.add_worker(
            Worker("trialboot-notify.service", DueTime(host))
        )
        self.runner = TrialRunner(
            tools,
            self.snapshots,
            self.settings,
            observer=self.observer,
            decision=self.stored,
            reload=scheduler.add_task(self.reload),
        )
        self.requests = RequestHandler(tools, self.runner, self.snapshots)
        self.judging = VerdictHandler(tools, self.snapshots, self.runner, self.settings)

    def _view(self) -> StateFileInputs:
        return StateFileInputs(
            at=self.host.timestamp(),
            mode=str(self.runner.mode),
            trial=self.runner.shown_trial,
            next_boot=None,
            verifying=self.judging.worker.run is not None,
            failing_so_far=self.judging.due_verdict.failing,
        )

    def _pin(self) -> str:
        self.pinned.append(todo_of(trial_records.load_or_recover_decision(self.host)))
        if not self.pin_errors:
            return "done"
        error = self.pin_errors.pop(0)
        self.leave_trouble("pin", error)
        return "failed"

    # --- what happens to the daemon

    def leave_trouble(self, worker: str, error: TrialbootError) -> None:
        """Store why a worker has failed, as its service does."""
        trouble = Trouble(kind=stored_class_name(type(error)), why=str(error), **vars(error))
        worker_trouble_record(worker).save(self.host, trouble)

    def configure(self, mode: str) -> None:
        """Write the configuration, which the daemon has not read then."""
        write(self.root, PATH, f'mode = "{mode}"\n')

    def reload(self) -> None:
        self.settings.read(self.trial)

    def switch_to(self, mode: str) -> None:
        self.configure(mode)
        self.reload()

    def set_uptime(self, seconds: float) -> None:
        write(self.root, "/proc/uptime", f"{seconds:.2f} 0.00\n")

    def begin_package_run(self) -> None:
        """Leave the note of a running apt-get, which the daemon has not read then."""
        write(self.root, f"/proc/{_APT}/stat", f"{_APT} (apt-get) S {'0 ' * 18}1000 0\n")
        note = f"event=begin\nup=90.00\nboot={HERE}\npid=900\nchain={_APT}:apt-get\nend\n"
        write(self.root, f"{SPOOL}/1-begin.ev", note)

    def break_disk(self) -> None:
        """Make the decision unwritable; the one for this boot only can still be written."""
        decision = self.host.path(f"{daemon_paths.STATE}/decision.json")
        decision.unlink()
        decision.mkdir()

    def repair_disk(self) -> None:
        self.host.path(f"{daemon_paths.STATE}/decision.json").rmdir()

    def settle(self) -> None:
        """Run what is due, and the scripted workers, until nothing is due within half a second."""
        for _ in range(300):
            self.scheduler.run_due_work()
            self.bus.dispatch_messages()
            if (seconds := self.scheduler.seconds_until_due()) > 0.5:
                return
            self.clock.sleep(seconds)
        raise AssertionError(f"the daemon does not come to rest: {self.bus.started}")

    def process(self, *inputs: Event | NextBoot) -> None:
        """Have the stored decision finished, and then these decided and performed."""
        self.runner.process_event(*inputs)
        self.settle()

    def identify(self, next_boot: NextBoot) -> None:
        """Pass on only what a snapshot says of the running boot."""
        self.runner.handle_snapshot(next_boot, is_settled=False)
        self.settle()

    def later(self, seconds: float = 0.0) -> list[str]:
        """Let time pass, run what is due then, and return the units started since the last call.

        A snapshot ends at once, without a result. The workers that only report are left out.
        """
        self.clock.sleep(seconds)
        self.settle()
        started, self.bus.started = self.bus.started, []
        return [unit for unit in started if unit not in {"node", "notify"}]

    def starts_after(self, seconds: float, unit: str) -> bool:
        """Return whether a unit is started after so many seconds, and not a second earlier."""
        return unit not in self.later(seconds - 1) and unit in self.later(1)

    # --- what has become of it

    @property
    def trial(self) -> Trial:
        return self.runner.decision.trial

    @property
    def stored(self) -> Decision:
        return trial_records.load_or_recover_decision(self.host)

    @property
    def state(self) -> dict[str, Any]:
        return read_state(self.host)

    @property
    def troubles(self) -> dict[str, str]:
        return dict(line.split(": ", 1) for line in self.publisher.trouble_lines)


def next_boot_of(
    running: BootSetWithEntry | Unknown, wanted: BootSetWithEntry | Unknown, **more: Any
) -> NextBoot:
    """Return what a snapshot of the rig's boot finds."""
    return replace(NEXT_BOOT, taken_at=AT, boot=HERE, running=running, wanted=wanted, **more)
