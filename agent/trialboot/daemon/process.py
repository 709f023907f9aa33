"""The daemon's loop: what wakes it, and what it does then.

Workers read hardware, netlink, firmware and the API server; this process only waits. It can be
restarted at any instant and loses nothing.
"""

import signal
from contextlib import suppress
from functools import partial
from typing import Final

from trialboot.config import Mode
from trialboot.core.errors import HostError, StoreError, TrialbootError
from trialboot.core.trial.actions import Keep, Repair
from trialboot.core.trial.events import Event
from trialboot.core.trial.node import DesiredState
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.queries.may_reboot import reboot_obstacles, why_outlook_outdated
from trialboot.core.trial.state import Decision
from trialboot.daemon import journal
from trialboot.daemon.behind import BehindClock
from trialboot.daemon.bus import Bus, Manager, Triggers
from trialboot.daemon.fleet import FLEET, FleetPollScheduler
from trialboot.daemon.history import HistoryRecorder
from trialboot.daemon.jobs import DaemonContext, Jobs
from trialboot.daemon.judging import VERIFY, VerdictHandler
from trialboot.daemon.loop import Loop, Task
from trialboot.daemon.node_object import NODE
from trialboot.daemon.notifications import NOTIFY, NotificationScheduler
from trialboot.daemon.rehearsals import REHEARSE, RehearsalScheduler
from trialboot.daemon.requests import Request, convert_request_to_event
from trialboot.daemon.settings import CurrentConfig
from trialboot.daemon.snapshots import SNAPSHOT, SnapshotScheduler
from trialboot.daemon.state import StatePublisher
from trialboot.daemon.trial import TRY_AGAIN, TrialRunner
from trialboot.features.history.history_file import (
    read_failed_differences,
    read_last_sound_boot_time_if_needed,
)
from trialboot.host.door import Host
from trialboot.host.record_repair import read_notes_about_lost_records
from trialboot.report.loss_state import losses_to_json
from trialboot.report.state import StateSources
from trialboot.writers.fleet_firmware import load_fleet_firmware_failures
from trialboot.writers.store import (
    boot_records,
    loss_records,
    node_records,
    request_records,
    status_records,
    trial_records,
)

RENDER: Final = "trialboot-render.service"
WATCHDOG: Final = 60.0
RENDER_AGAIN: Final = 1200.0
"""Seconds after which the metrics page is rewritten even without a change: a stale one alerts."""
AGAIN: Final = 60.0
"""Seconds after which the daemon retries a task that failed with a host error."""


class _HistoryAndNoticeObserver:
    """The features that follow the trial, as its `TrialObserver`."""

    def __init__(self, history: HistoryRecorder, notices: NotificationScheduler) -> None:
        self._history, self._notices = history, notices

    def record_decision(self, decision: Decision, outlook: Outlook | None) -> None:
        self._history.record(decision.trial, outlook)
        self._notices.queue_new_events(decision, outlook.damage if outlook else None)

    def send_pending_notices(self) -> None:
        self._notices.deliver_before_reboot()


class Daemon:
    """Calls the other parts of the daemon when a timer is due or a worker has ended."""

    def __init__(self, host: Host, bus: Bus) -> None:
        self._host = host
        self._bus = bus
        self._stopping = False
        self._requested: list[Event] = []
        """The operator's requests that have not been passed to the trial yet."""
        self._failed: dict[str, Task] = {}
        """The tasks that failed with a host error, by the name in their trouble."""
        self._failed_firmware = load_fleet_firmware_failures(host)
        self._behind = BehindClock(host)
        self._loop = loop = Loop(host)
        self._watchdog = loop.create_timer(self._ping_watchdog)
        self._next_render = loop.create_timer(self._start_rendering_metrics)
        self._next_reload = loop.create_timer(self._reload_config_and_recheck)
        self._next_request = loop.create_timer(self._process_queued_requests)
        self._next_retry = loop.create_timer(self._retry_failed_tasks)
        self._publisher = publisher = StatePublisher(
            host, self._next_render, self._collect_data_for_state_file
        )
        self._settings = settings = CurrentConfig(host, publisher)
        self._jobs = jobs = Jobs(host, bus, loop, publisher)
        tools = DaemonContext(host, loop, publisher, jobs)
        self._snapshots = snapshots = SnapshotScheduler(tools)
        decision = trial_records.load_or_recover_decision(host)
        self._notices = NotificationScheduler(tools, decision)
        observer = _HistoryAndNoticeObserver(HistoryRecorder(host, host.boot_id()), self._notices)
        self._runner = runner = TrialRunner(
            tools,
            snapshots,
            settings,
            lambda: self._stopping,
            observer=observer,
            decision=decision,
            reload=self._next_reload,
        )
        self._fleet = FleetPollScheduler(
            tools,
            runner.boot,
            lambda: (runner.decision, runner.outlook, settings.config),
            runner.handle_recall,
        )
        self._rehearsals = RehearsalScheduler(
            tools, lambda: runner.verdict_can_wait and not snapshots.has_unsettled_changes
        )
        self._judging = VerdictHandler(tools, bus, snapshots, runner, settings)
        self._verifications = self._judging.verifications

    def run(self) -> None:
        """Run until SIGTERM: do what is due, handle what has arrived, then sleep."""
        self._subscribe_to_events()
        self._read_settings()
        mode = self._runner.mode
        journal.log(f"mode {mode}{': nothing will be changed' if mode is Mode.OBSERVE else ''}")
        self._publisher.write_state_file()
        journal.notify_systemd("READY=1")
        self._run_task(self._runner.finish_pending_actions)
        # An earlier boot may not have reached the API server.
        self._run_task(self._runner.node.start_worker)
        self._run_task(self._notices.start)
        self._run_task(self._snapshots.start)
        while not self._stopping:
            for task in self._loop.pop_due_timers():
                self._run_task(task)
            self._dispatch_ended_jobs()
            self._run_task(self._fleet.reschedule_if_changed)
            self._run_task(self._update_behind)
            # This comes last, because a message that arrives during a blocking call is queued in
            # libdbus, and does not end the sleep.
            self._bus.dispatch_messages()
            if self._jobs.ended:
                self._loop.wait(0.0)
            elif not self._stopping:
                self._loop.wait_for_event_or_timer()
        self._publisher.write_state_file()
        self._loop.close()

    def _subscribe_to_events(self) -> None:
        """Subscribe to everything that wakes the daemon."""
        self._bus.acquire_name()
        self._jobs.start_collecting_results()
        self._bus.watch_startup_finished(self._verifications.end_startup_delay)
        self._bus.watch_shutdown(
            self._store_shutdown_request_time, self._delete_shutdown_request_time
        )
        # A request only sets a timer, because it can arrive in the middle of a decision, while the
        # pin worker runs.
        triggers = Triggers(
            verify=self._verifications.request,
            snapshot=self._snapshots.request,
            node=self._runner.node.request_worker_run,
            fleet=self._fleet.request_poll,
            reload=self._request_reload,
        )
        self._manager = Manager(
            self._bus.connection,
            self._publisher.state_as_json,
            self._queue_request,
            self._why_request_refused,
            triggers,
        )
        self._publisher.announce = self._manager.PhaseChanged
        self._loop.watch(self._bus.fileno(), lambda: None)
        self._loop.watch_signals(
            {signal.SIGTERM: self._request_stop, signal.SIGHUP: self._request_reload}
        )
        self._snapshots.watch_boot_and_package_files()
        self._watchdog.set(WATCHDOG)

    def _store_shutdown_request_time(self) -> None:
        """Store when a shutdown was ordered: from then on no pod is scheduled to this node."""
        with suppress(StoreError):
            request_records.ORDERED.save(self._host, self._host.uptime())

    def _delete_shutdown_request_time(self) -> None:
        with suppress(StoreError):
            request_records.ORDERED.remove(self._host)

    def _request_stop(self) -> None:
        self._stopping = True

    def _run_task(self, task: Task, name: str = "") -> None:
        """Run a task. If it fails with a host error, publish a trouble and retry it later.

        Such an error must not end the daemon: it would recur at each start, and no trial would be
        judged. The trouble has `name`, or else the name of the task's function.
        """
        name = name or task.__qualname__
        source = f"trialbootd, {name}"
        try:
            task()
        except (OSError, TrialbootError) as error:
            self._failed[name] = task
            self._next_retry.set(AGAIN)
            self._publisher.set_trouble(source, f"{error}; tried again in {AGAIN:.0f} s")
        else:
            self._failed.pop(name, None)
            self._publisher.clear_trouble(source)

    def _retry_failed_tasks(self) -> None:
        for name, task in tuple(self._failed.items()):
            self._run_task(task, name)

    def _ping_watchdog(self) -> None:
        journal.notify_systemd("WATCHDOG=1")
        self._watchdog.set(WATCHDOG)

    def _start_rendering_metrics(self) -> None:
        self._jobs.start(RENDER)
        self._next_render.set(RENDER_AGAIN)

    def _update_behind(self) -> None:
        """Update the clock of being behind, but not from the files of an unfinished change."""
        runner, before = self._runner, self._behind.behind
        if runner.outlook is None or self._snapshots.stale or self._snapshots.disturbed:
            return
        if self._behind.update(
            runner.decision.trial, runner.outlook, self._fleet.why_no_permission
        ):
            runner.node.update_labels()
        if self._behind.behind != before:
            self._publisher.write_state_file()

    # --- workers that have ended

    def _dispatch_ended_jobs(self) -> None:
        actions = {
            SNAPSHOT: self._on_snapshot_ended,
            VERIFY: self._judging.on_verification_ended,
            NODE: self._on_node_worker_ended,
            NOTIFY: self._notices.on_worker_ended,
            FLEET: self._on_fleet_worker_ended,
            REHEARSE: self._on_rehearsal_ended,
        }
        ended, self._jobs.ended = self._jobs.ended, {}
        for unit, result in ended.items():
            if unit in actions:
                self._run_task(partial(actions[unit], result), unit)
        service = self._verifications.request_after_network_jobs(
            ended, self._settings.config.verify.units
        )
        if service:
            journal.log(
                f"a job of {service} has ended: the network is verified once it has settled"
            )

    def _on_fleet_worker_ended(self, result: str) -> None:
        """Take a snapshot if the poll has news of failed firmware: the candidate depends on it."""
        failures = load_fleet_firmware_failures(self._host)
        if failures != self._failed_firmware:
            self._failed_firmware = failures
            self._snapshots.mark_stale()
            self._snapshots.request()
        self._fleet.on_worker_ended(result)

    def _on_node_worker_ended(self, result: str) -> None:
        self._runner.on_node_worker_ended(result)
        self._judging.on_api_server_result(answered=result == "done")

    def _on_snapshot_ended(self, result: str) -> None:
        if not self._snapshots.repeat_if_outdated():
            self._handle_snapshot(result)

    def _handle_snapshot(self, result: str) -> None:
        """Pass on what a snapshot has found: first what runs, then what would boot next."""
        for_notice = self._snapshots.record_end()
        outlook = boot_records.OUTLOOK.load(self._host)
        if result != "done" or not isinstance(outlook, Outlook):
            self._publisher.add_worker_trouble("snapshot", result, outlook)
            self._snapshots.schedule_snapshot_retry()
            self._verifications.start_first_verification()
            return
        self._publisher.clear_trouble("snapshot")
        with suppress(HostError):  # without the uptime, the age of a loss is unknown
            self._publisher.set_trouble(
                "records", "; ".join(read_notes_about_lost_records(self._host))
            )
        self._runner.outlook = outlook
        if not for_notice:
            knew_what_runs = self._runner.is_running_boot_set_known
            if not self._runner.handle_running_boot_set(outlook):
                return
            if self._runner.is_running_boot_set_known and not knew_what_runs:
                self._verifications.request_rerun_if_started()
            if not self._snapshots.disturbed:
                self._snapshots.mark_fresh_unless_changed()
                self._runner.handle_wanted_boot_set(outlook)
                self._rehearsals.schedule_if_needed(outlook)
                transaction = self._snapshots.reconcile_package_journal(
                    outlook, self._host.timestamp()
                )
                if transaction:
                    journal.log_transaction(transaction, outlook.sentence)
                    self._verifications.request()
        self._verifications.start_first_verification()
        self._publisher.write_state_file()
        if for_notice:
            self._publisher.write_next_boot_notice()

    def _on_rehearsal_ended(self, result: str) -> None:
        """Take another snapshot, which includes the result of the rehearsal."""
        self._rehearsals.on_worker_ended(result)
        self._snapshots.request()

    # --- the operator

    def _queue_request(self, request: Request) -> None:
        """Queue a request from the bus. Raises `HostError` if it cannot be carried out now."""
        event = convert_request_to_event(request, self._host.timestamp(), self._runner.boot)
        if event is None:
            raise HostError(f"«{request[0]}» is not a request")
        if why := self._runner.why_request_refused(event):
            raise HostError(why)
        self._requested.append(event)
        self._next_request.set(0)
        self._snapshots.mark_stale()

    def _why_request_refused(self, request: Request) -> str:
        """Return why `_queue_request` would refuse a request now; empty if it would not."""
        try:
            event = convert_request_to_event(request, self._host.timestamp(), self._runner.boot)
        except HostError as error:
            return str(error)
        return self._runner.why_request_refused(event) if event else ""

    def _process_queued_requests(self) -> None:
        """Pass the operator's events on to the trial; retry later those that have to wait."""
        while self._requested and self._runner.process_event(self._requested[0]):
            self._requested.pop(0)
        if self._requested:
            self._next_request.set(TRY_AGAIN)
        self._snapshots.request()

    def _read_settings(self) -> None:
        if not self._settings.read(self._runner.decision.trial):
            self._next_reload.set(TRY_AGAIN)

    def _request_reload(self) -> None:
        self._next_reload.set(0)

    def _reload_config_and_recheck(self) -> None:
        self._read_settings()
        self._runner.node.request_worker_run()  # the kubeconfig may have changed
        self._snapshots.mark_stale()
        self._verifications.request()
        self._snapshots.request()

    def _collect_data_for_state_file(self) -> StateSources:
        runner, snapshots = self._runner, self._snapshots
        decision, trial = runner.decision, runner.decision.trial
        desired, delivered = (
            node_records.load_desired_state(self._host),
            node_records.load_delivered_state(self._host),
        )
        boot_duration = status_records.BOOT_DURATION.load(self._host)
        no_permission = self._fleet.why_no_permission
        # After «disarm» the loader is still ours, until the next snapshot.
        unfinished = bool(decision.todo) or (runner.mode is Mode.OBSERVE and trial.pinned)
        return StateSources(
            at=self._host.timestamp(),
            mode=str(runner.mode),
            trial=trial,
            boot_duration=boot_duration if isinstance(boot_duration, float) else None,
            away=status_records.load_downtime_seconds(self._host, runner.boot),
            outlook=runner.outlook,
            outdated=why_outlook_outdated(
                snapshots.runs.active_package_manager, stale=snapshots.stale
            ),
            verifying=self._judging.is_running,
            desires_cordon=isinstance(desired, DesiredState) and desired.cordoned,
            delivered=delivered if isinstance(delivered, node_records.Delivered) else None,
            node_seen_at=runner.node.seen_at,
            waiting=runner.node.is_delivery_pending,
            trouble=self._publisher.trouble_lines,
            counters=self._publisher.counters,
            against_reboot=reboot_obstacles(
                trial,
                runner.outlook,
                package_run=snapshots.runs.active_package_manager,
                unfinished=unfinished,
                stale=snapshots.stale,
                no_permission=no_permission,
                armed=runner.mode is Mode.ARMED,
                without_change=self._settings.config.may_reboot.without_change,
            ),
            transactions=snapshots.runs.journal,
            ends=boot_records.load_boot_ends(self._host),
            probation_seconds=runner.probation_seconds,
            failed_differences=read_failed_differences(self._host, trial),
            last_sound_start=read_last_sound_boot_time_if_needed(self._host, trial),
            behind=self._behind.behind,
            observed=runner.observed,
            losses=losses_to_json(
                trial,
                loss_records.load_last_losses(self._host),
                loss_records.load_acceptances(self._host),
            ),
            second_trial_at=runner.second_trial_at,
            asked=self._fleet.last_answer,
            is_member=self._fleet.is_member,
            no_permission=no_permission,
            unfinished=unfinished,
            being_kept=any(
                isinstance(action, Keep | Repair) and action.boot_set == trial.known_good
                for action in decision.todo
            ),
        )


def main() -> int:
    """Run the daemon; return 0, or the exit code of the error that ended it."""
    journal.set_up_journal_logging()
    host = Host()
    try:
        Daemon(host, Bus()).run()
    except TrialbootError as error:
        journal.log_trouble(str(error))
        return error.exit_code
    return 0
