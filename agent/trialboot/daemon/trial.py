"""The trial in the daemon: passes events to the state machine, and performs its decisions.

An action that fails is performed again later.
"""

from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import replace
from typing import Final, Protocol

from trialboot.config import Mode
from trialboot.core.errors import (
    HostError,
    NotGivenBackError,
    RebootDelayedError,
    StoreError,
    TrialbootError,
    VaultError,
    VaultRoomError,
)
from trialboot.core.facts import BootId, Unknown
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.trial import events
from trialboot.core.trial.actions import Action, BootOnce, Repair
from trialboot.core.trial.events import Event
from trialboot.core.trial.execution import judging
from trialboot.core.trial.execution.after_downgrade import is_placeholder_record
from trialboot.core.trial.execution.mode import (
    keep_one_shot_deletion_if_skipped,
    may_run_pin_worker,
)
from trialboot.core.trial.execution.observed import as_judged, observe_boot, observe_verdict
from trialboot.core.trial.execution.order import (
    event_if_it_preempts_decision,
    is_vault_failure,
    may_retry_failed_unpin_later,
)
from trialboot.core.trial.machine import doubt, requests
from trialboot.core.trial.machine.guard import updated_snapshot_if_guard_ended
from trialboot.core.trial.machine.hold_expiry import is_hold_expired, seconds_until_expiry_check
from trialboot.core.trial.outlook import (
    Outlook,
    make_booted_event,
)
from trialboot.core.trial.policy import Policy
from trialboot.core.trial.queries.counters import counter_to_increment
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.words import Phase
from trialboot.daemon import journal, performing
from trialboot.daemon.clock import ClockWatch, UnknownBootSetTimer
from trialboot.daemon.jobs import DaemonContext, Jobs
from trialboot.daemon.loop import Timer
from trialboot.daemon.node_object import NodeReconciler
from trialboot.daemon.reboots import RollbackRebooter
from trialboot.daemon.settings import CurrentConfig
from trialboot.daemon.snapshots import SnapshotScheduler
from trialboot.host.door import Host
from trialboot.host.files import free_bytes
from trialboot.nextboot import drill
from trialboot.writers import power
from trialboot.writers.store import boot_records, status_records, trial_records
from trialboot.writers.worker_trouble import Trouble, clear_worker_trouble, worker_trouble_record

TRY_AGAIN: Final = 300.0
"""Seconds after which the rest of a decision is performed again."""
MAX_UNKNOWN_SECONDS: Final = 86400.0
"""Seconds for which a host stays pinned while its wanted boot set is unknown."""
DELAYED: Final = 60.0
"""Seconds after which a reboot that waits for other work is tried again."""
GIVE_BACK_AGAIN: Final = 3600.0
"""Seconds after which giving the boot loader back is retried; each snapshot retries it, too."""
_PIN: Final = "trialboot-pin.service"
_PIN_LIMIT: Final = 900.0
_ERRORS: Final = {kind.__name__: kind for kind in (VaultError, NotGivenBackError)}
"""The pin worker's error classes, by name; other names become a `HostError`."""
_NOT_GIVEN_BACK: Final = (
    "it could not be given back to this host, and boots the known-good; tried again each hour, "
    "and when its files change"
)


class TrialObserver(Protocol):
    """Follows the trial, and cannot change or stop it: no method raises."""

    def record_decision(self, decision: Decision, outlook: Outlook | None) -> None:
        """Handle the current decision, which may be the same as at the last call."""

    def send_pending_notices(self) -> None:
        """Send what is pending, for some seconds at most: the host reboots next."""


class TrialRunner:
    """The trial, what its decisions depend on, and the effects of its actions.

    `performing` calls the methods of `performing.Effects` in the right order.
    """

    def __init__(
        self,
        tools: DaemonContext,
        snapshots: SnapshotScheduler,
        settings: CurrentConfig,
        stopping: Callable[[], bool],
        *,
        observer: TrialObserver,
        decision: Decision,
        reload: Timer,
    ) -> None:
        """`reload` is the timer that reads the configuration again."""
        self._host, loop, self._publisher, self._jobs = tools
        self._retry = loop.create_timer(self.finish_pending_actions)
        self._unknown_for_long = loop.create_timer(snapshots.start)
        self._hold_end = loop.create_timer(snapshots.start)
        self._pause_end = loop.create_timer(snapshots.start)
        self._give_back = loop.create_timer(snapshots.start)
        self._snapshots = snapshots
        self._settings = settings
        self._observer = observer
        self.boot: BootId = tools.host.boot_id()
        self.decision = decision
        self.observed = status_records.load_observed(tools.host)
        self.outlook: Outlook | None = None
        """What the last snapshot has found."""
        self.node = NodeReconciler(tools, lambda: settings.config.node.enabled)
        self._unknown = UnknownBootSetTimer(tools.host)
        self._clock = ClockWatch(tools.host)
        self._was_damaged = False
        """The last snapshot found the known-good damaged, and another one was requested."""
        self._reboots = RollbackRebooter(
            tools,
            snapshots,
            lambda: self.mode,
            stopping,
            prepare=self._send_reports_before_reboot,
            reload=reload,
        )
        self._armed_late = False
        """Finishing an older decision has armed a trial, perhaps after a snapshot began."""
        self.set_desired_state, self.reboot = self.node.set_desired_state, self._reboots.request

    @property
    def mode(self) -> Mode:
        """Whether trialboot may act on this host now."""
        return self._settings.mode(self.decision.trial, self.outlook)

    @property
    def verdict_can_wait(self) -> bool:
        """Whether this boot has a verdict, and the next one cannot end a trial."""
        return judging.verdict_can_wait(self.decision.trial, self.boot)

    @property
    def is_running_boot_set_known(self) -> bool:
        """Whether the trial has learned which boot set runs in this boot."""
        return judging.is_running_boot_set_known(self.decision.trial, self.boot)

    @property
    def probation_seconds(self) -> float:
        """How long a probation lasts."""
        return self._settings.config.policy.probation_seconds

    @property
    def judged_trial(self) -> Trial:
        """The trial for the rules on verifications, which treat an observed boot as on trial."""
        return as_judged(self.observed, self.decision.trial)

    @property
    def second_trial_at(self) -> Timestamp:
        """When the last failed boot set is armed again; empty if it is not."""
        trial = self.decision.trial
        if not trial.condemned or self.mode is not Mode.ARMED:
            return NEVER
        return doubt.second_trial_at(trial, trial.condemned[-1], self._policy)

    def on_node_worker_ended(self, result: str) -> None:
        """Handle the end of the node worker: the time out of service, a request for a retry."""
        self.node.on_worker_ended(result)
        self._observer.record_decision(self.decision, self.outlook)
        if self.node.consume_retry_request():
            self.process_event(events.Retried(at=self._host.timestamp()))
            self._snapshots.mark_stale()
            self._snapshots.request()

    def why_request_refused(self, event: Event) -> str:
        """Return why an operator's request cannot be carried out now; empty if it can."""
        if isinstance(event, events.DrillWanted) and self._snapshots.runs.active_package_manager:
            return f"a package run is under way ({self._snapshots.runs.active_package_manager})"
        return requests.why_request_refused(self.decision.trial, event, self._policy)

    def handle_recall(self, event: events.Recalled) -> bool:
        """Pass on that the board recalls a boot set; return whether that changed anything."""
        before = self.decision.trial
        if self.is_running_boot_set_known:
            self.process_event(event)
        if self.decision.trial == before:
            return False
        self._snapshots.request()
        return True

    # --- what a snapshot has found

    def handle_running_boot_set(self, outlook: Outlook) -> bool:
        """Pass on what runs. Return False, and request a snapshot, if this one may be too old.

        A snapshot that began before a late one-shot was set does not show it, and the candidate
        would count as booted and never come up.
        """
        if is_placeholder_record(self.decision.trial):  # the trial's record may be readable by now
            self.decision = trial_records.load_or_recover_decision(self._host)
        self.finish_pending_actions()
        if self._armed_late:
            self._armed_late = False
            self._snapshots.request()
            return False
        order = drill.read_drill_order(self._host, self.decision.trial)
        ends = boot_records.load_boot_ends(self._host)
        event = replace(make_booted_event(outlook), ends=ends.ends if ends else ())
        if order:
            event = replace(event, failed_at=order.failed_at, failed=order.failed)
        self._apply_event(event)
        if self.is_running_boot_set_known:
            self.node.init_desired_state(self.decision.trial, outlook.taken_at)
        return True

    def handle_wanted_boot_set(self, outlook: Outlook) -> None:
        """Pass on what would boot next, and whether the known-good is intact."""
        is_as_wanted = outlook.controlled or self._settings.config.mode is Mode.OBSERVE
        why = "armed by the configuration, but its menu is read and not controlled yet: observed"
        self._publisher.set_trouble("loader", "" if is_as_wanted else why)
        if self.decision.trial.boot != self.boot:
            # This boot's outcome for the candidate has to be stored first, and that has failed.
            return
        if outlook.damage:
            why = f"it is not whole: {'; '.join(outlook.damage)}"
            self._publisher.set_trouble("known-good", why)
            damaged = events.Damaged(at=outlook.taken_at, why=outlook.damage)
            if self.process_event(damaged) and not self._was_damaged:
                self._snapshots.request()  # to show that the known-good is repaired
            self._was_damaged = not self._was_damaged
        else:
            self._was_damaged = False
            self._publisher.clear_trouble("known-good", "repair")
            if outlook.crowded:
                # Not while it is damaged: the boot set deleted for room may be the last intact
                # one.
                self.process_event(outlook.crowded)
        seen = events.SnapshotTaken(at=outlook.taken_at, wanted=outlook.wanted, once=outlook.once)
        seen = replace(
            seen, clock_is_right=self._clock.is_trustworthy(), crowded=bool(outlook.crowded)
        )
        before = self.decision.trial
        if self.process_event(seen) and (
            again := updated_snapshot_if_guard_ended(before, self.decision.trial, seen)
        ):
            self.process_event(again)
        self._report_if_boot_set_stays_unknown(outlook)
        self._schedule_hold_expiry(outlook.taken_at)
        if self.second_trial_at > outlook.taken_at:
            self._pause_end.set(seconds_between(outlook.taken_at, self.second_trial_at) + 1)

    def _report_if_boot_set_stays_unknown(self, outlook: Outlook) -> None:
        """Pass on that the wanted boot set has been unknown for a day."""
        if not isinstance(outlook.wanted, Unknown):
            self._unknown.reset()
            self._unknown_for_long.cancel()
            if self.mode is Mode.ARMED:
                self._clear_boot_loader_trouble()  # the wanted boot set can be tried again
            return
        left = MAX_UNKNOWN_SECONDS - self._unknown.elapsed_seconds()
        if left > 0:
            self._unknown_for_long.set(left)
        else:
            self.process_event(events.UnknownForLong(at=outlook.taken_at, once=outlook.once))

    def _schedule_hold_expiry(self, at: Timestamp) -> None:
        """Schedule a snapshot for when the hold ends, or the clock may be correct."""
        hold = self.decision.trial.hold
        why = ""
        if hold and is_hold_expired(hold, at):
            why = f"it is past {hold.until} by a clock that is not synchronised: the hold goes on"
            why = f"{why}; «trialboot release» ends it"
        self._publisher.set_trouble("hold", why)
        seconds = seconds_until_expiry_check(hold, at) if hold else None
        if seconds is not None:
            self._hold_end.set(seconds)

    def _clear_boot_loader_trouble(self) -> None:
        self._publisher.clear_trouble("boot loader")
        self._give_back.cancel()

    # --- decide, store, perform

    def process_event(self, event: Event) -> bool:
        """Finish the last decision, then decide and perform what an event changes.

        Return False, and drop the event, if the last decision cannot be finished or the new one
        cannot be stored.
        """
        self.finish_pending_actions()
        return self._apply_event(event)

    def _apply_event(self, event: Event) -> bool:
        before = self.decision
        if self.decision.todo:
            possible = event_if_it_preempts_decision(self.decision, event, self._policy)
            if possible is None:
                return False  # `finish_pending_actions` retries, and a snapshot follows
            event = possible
        is_done = self._run_actions_or_schedule_retry(event)
        self._observe(event)
        self._publish_decision_change(before)
        return is_done or self.decision != before

    def _observe(self, event: Event) -> None:
        """Record what a boot or a verdict would have meant to an armed node."""
        observed, trial, outlook = self.observed, self.decision.trial, self.outlook
        if isinstance(event, events.Judgement):
            observed = observe_verdict(observed, trial, event, self._policy)
        elif isinstance(event, events.Booted) and outlook:
            observed = observe_boot(observed, trial, event, outlook.wanted, self._policy)
            observed = replace(observed, entry=outlook.good_entry)
        if observed != self.observed:
            # The verify worker reads the record, so only what is stored counts.
            with suppress(StoreError):
                status_records.OBSERVED.save(self._host, observed)
                self.observed = observed

    @property
    def _policy(self) -> Policy:
        return replace(self._settings.config.policy, armed=self.mode is Mode.ARMED)

    def finish_pending_actions(self) -> None:
        """Perform the rest of the last decision, after a power cut or after an action failed."""
        if not self.decision.todo:
            return
        if self._reboots.requested and self._jobs.is_system_going_down():
            self._retry.set(TRY_AGAIN)
            return
        before = self.decision
        if self._run_actions_or_schedule_retry(None):
            self._armed_late = self.decision.trial.phase is Phase.ARMED
            self._snapshots.request()
        self._publish_decision_change(before)

    def _run_actions_or_schedule_retry(self, event: Event | None) -> bool:
        """Perform what an event changes or, without an event, the rest of the last decision.

        Return False if not all of it could be performed. It is then retried later, unless a boot
        set cannot be kept: in that case the trial goes back to what is pinned.
        """
        try:
            if event is None:
                self.decision = performing.perform_remaining_actions(self.decision, self)
            else:
                self._decide_and_perform(event)
        except TrialbootError as error:
            if not is_vault_failure(self.decision, error):
                return self._schedule_retry(error)
            self._publisher.set_trouble("vault", str(error))
            try:
                self._decide_and_perform(self._build_vault_failure_event(error))
            except TrialbootError as second:
                self._schedule_retry(second)
            return False
        self._publisher.clear_trouble("decision")
        if self.decision.trial.pinned or self.mode is Mode.OBSERVE:
            self._publisher.clear_trouble("vault")
        return True

    def _build_vault_failure_event(self, error: TrialbootError) -> events.KeepFailed:
        """Return the event, with the free space that a new attempt needs."""
        event = events.KeepFailed(at=self._host.timestamp(), boot=self.boot, why=str(error))
        if not isinstance(error, VaultRoomError) or not error.place:
            return event
        # The worker has deleted what it copied before it ran out of space.
        enough = free_bytes(self._host.path(error.place)) + error.lacks
        return replace(event, place=error.place, enough=enough)

    def _schedule_retry(self, error: TrialbootError) -> bool:
        # A record that could not be stored is a trouble until one can be.
        source = "record" if isinstance(error, StoreError) else "decision"
        pause = DELAYED if isinstance(error, RebootDelayedError) else TRY_AGAIN
        self._publisher.set_trouble(source, f"{error}; tried again every {pause:.0f} s")
        self._retry.set(pause)
        return False

    def _decide_and_perform(self, event: Event) -> None:
        self.decision = performing.decide_and_perform(
            self.decision.trial, event, self._policy, self
        )

    def _publish_decision_change(self, before: Decision) -> None:
        trial = self.decision.trial
        self._observer.record_decision(self.decision, self.outlook)
        if before.trial.phase is not trial.phase:
            journal.log_phase(before.trial, trial)
        self.node.update_labels_if_outdated(trial, self.outlook)
        self._publisher.increment_counter(counter_to_increment(before, self.decision))
        self._publisher.write_state_file()

    # --- effects: called by `performing`

    def persist_decision(self, decision: Decision) -> None:
        """Store a decision on disk."""
        trial_records.save_decision(self._host, decision)
        drill.save_drill_order(self._host, decision.trial)
        self._publisher.clear_trouble("record")
        self.decision = decision

    def persist_decision_for_this_boot(self, decision: Decision) -> None:
        """Store a decision for this boot only."""
        why = "the disk accepts no record: this trial is kept in memory"
        self._publisher.set_trouble("record", why)
        trial_records.save_decision_until_reboot(self._host, decision)
        self.decision = decision

    def perform_pin_actions(self, actions: Sequence[Action]) -> None:
        """Run the pin worker, which reads these actions from the stored decision."""
        kinds, armed = {type(action) for action in actions}, self.mode is Mode.ARMED
        if not may_run_pin_worker(actions, armed=armed):
            journal.log("not pinning, because the operator chose to observe meanwhile")
            if rest := keep_one_shot_deletion_if_skipped(self.decision, len(actions)):
                self.persist_decision(rest)
                self.perform_pin_actions(rest.todo[:1])
            return  # after the next snapshot, a loader that is recorded as pinned is given back
        with self._snapshots.writing_boot_files():
            error = _run_pin_worker(self._host, self._jobs)
        if error is None:
            self._clear_boot_loader_trouble()
            if BootOnce in kinds:
                power.mask_kexec_units(self._host)
            return
        once_pending = self.outlook is None or self.outlook.once_pending
        if may_retry_failed_unpin_later(actions, armed=armed, once_pending=once_pending):
            error = NotGivenBackError(str(error))
        if isinstance(error, NotGivenBackError):
            self._publisher.set_trouble("boot loader", f"{_NOT_GIVEN_BACK}: {error}")
            self._give_back.set(GIVE_BACK_AGAIN)
        if Repair in kinds:
            why = f"{error}; tried again with the next snapshot"
            self._publisher.set_trouble("repair", why)
        raise error

    def _send_reports_before_reboot(self) -> None:
        """Notify the cluster and the observer, for some seconds at most."""
        self.node.deliver_before_reboot()
        self._observer.record_decision(self.decision, self.outlook)
        self._observer.send_pending_notices()


def _run_pin_worker(host: Host, jobs: Jobs) -> TrialbootError | None:
    """Run the pin worker to its end; return its error, or None."""
    # If the worker cannot even start, an old reason must not be mistaken for the new one.
    clear_worker_trouble(host, "pin")
    result = jobs.run(_PIN, _PIN_LIMIT)
    if result == "done":
        return None
    trouble = worker_trouble_record("pin").load(host)
    if not isinstance(trouble, Trouble):
        return HostError(f"{_PIN} ended: {result}")
    if trouble.kind == VaultRoomError.__name__:
        return VaultRoomError(trouble.why, trouble.place, trouble.lacks)
    return _ERRORS.get(trouble.kind, HostError)(trouble.why)
