"""Keeps the history of past boots up to date. A failure here never stops a trial."""

from collections.abc import Iterable
from dataclasses import replace
from datetime import timedelta

from trialboot import __version__
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.packages.run_order import find_start_of_period
from trialboot.core.packages.run_times_and_restarts import (
    is_during_package_run,
    list_services_that_may_explain,
    list_times_of_package_runs,
)
from trialboot.core.packages.transaction import Journal
from trialboot.core.status_enums import Outcome
from trialboot.core.timestamp import to_timestamp
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial
from trialboot.daemon import journal_logging
from trialboot.features.history.history_file import (
    HISTORY,
    read_history,
    read_last_sound_boot_time,
)
from trialboot.features.history.rules.boots import (
    History,
    PastBoot,
    RunningBoot,
    merge_histories,
    update_history,
)
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.host.systemd import read_start_of_unit
from trialboot.package_rollout.failures.package_failure_suspects import (
    list_lasting_failures,
    list_suspects,
    would_suspects_be_recorded,
)
from trialboot.package_rollout.failures.package_results import PackageFailure
from trialboot.package_rollout.suspect_packages import list_changed_packages
from trialboot.records import duration_and_counter_records

_RELEASE = "/proc/sys/kernel/osrelease"


class HistoryRecorder:
    """Writes the history when an event has changed it.

    The file is read again each time, so the daemon holds none of it in memory.
    """

    def __init__(self, host: Host, boot: BootId) -> None:
        self._host = host
        self._boot = boot
        self._seen: tuple[Trial, NextBoot | None, float | None] | None = None
        self._trouble = ""
        self._is_restored = False

    def record(self, trial: Trial, next_boot: NextBoot | None) -> None:
        """Write the trial's current state. A failure is logged, once for each reason."""
        away = duration_and_counter_records.load_downtime_seconds(self._host, self._boot)
        if self._seen == (trial, next_boot, away):
            return
        try:
            self._update_history_file(trial, next_boot, away)
        except Exception as error:  # noqa: BLE001  no error here may stop the trial
            # The next event catches up, because an entry is built from the whole trial.
            why = str(error) or type(error).__name__
            if why != self._trouble:
                journal_logging.log(f"the history is not kept up to date: {why}")
            self._trouble = why
        else:
            self._seen, self._trouble = (trial, next_boot, away), ""

    def _update_history_file(
        self, trial: Trial, next_boot: NextBoot | None, away: float | None
    ) -> None:
        history = read_history(self._host)
        if isinstance(history, Unknown):
            aside = HISTORY.set_aside(self._host)
            journal_logging.log(
                f"a new history is begun: {history.why}; it was set aside as {aside}"
            )
            history = ()
        if not self._is_restored:
            history, self._is_restored = self._restore_history_files_moved_aside(history), True
        if trial.boot != self._boot and all(past.boot != trial.boot for past in history):
            return  # an earlier boot's entry may be updated (a blessing ends late), not added
        started = self._host.now() - timedelta(seconds=self._host.uptime())
        seconds = duration_and_counter_records.BOOT_DURATION.load(self._host)
        runs = trial.running
        now = RunningBoot(
            at=self._host.timestamp(),
            started=to_timestamp(started),
            release=runs.boot_set.release if runs else self._host.read_text(_RELEASE).strip(),
            seconds=seconds if isinstance(seconds, float) else None,
            version=__version__,
            next_boot=next_boot,
            away=away,
        )
        updated = update_history(history, trial, now)
        if updated != history:
            HISTORY.save(self._host, updated)

    def _restore_history_files_moved_aside(self, history: History) -> History:
        """Merge the files that an older release could not read into the history, and save it."""
        for file in records.list_files_moved_aside(self._host, HISTORY):
            older = records.load_record_ignoring_backup(file, tuple[PastBoot, ...], file.name)
            if isinstance(older, tuple):
                history = merge_histories(older, history)
                HISTORY.save(self._host, history)
                file.unlink()
        return history


def add_changed_packages(
    host: Host,
    runs: Journal,
    judgement: Judgement,
    trial: Trial,
    failures: Iterable[PackageFailure],
) -> Judgement:
    """Add to a worse verdict its suspects, or what has changed since the node was last sound."""
    verdict = judgement.verdict
    if verdict.outcome is not Outcome.WORSE:
        return judgement
    since = read_last_sound_boot_time(host, judgement.at)
    lasting = list_lasting_failures(failures, verdict.outcome)
    if lasting or would_suspects_be_recorded(trial):
        return replace(judgement, packages=list_suspects(runs, lasting, since, verdict).rows)
    start = find_start_of_period(runs, since) if since else len(runs)
    changed = list_changed_packages(runs, verdict, start).rows
    return replace(judgement, packages=changed)


def add_restarted_services(host: Host, runs: Journal, judgement: Judgement) -> Judgement:
    """Add to a worse verdict the services whose restart in a package run may explain it."""
    is_worse = judgement.verdict.outcome is Outcome.WORSE
    if not (is_worse and (since := read_last_sound_boot_time(host, judgement.at))):
        return judgement
    times = list_times_of_package_runs(runs[find_start_of_period(runs, since) :], judgement.boot)
    restarted = tuple(
        unit
        for unit in list_services_that_may_explain(judgement.verdict)
        if times and is_during_package_run(read_start_of_unit(host, f"{unit}.service"), times)
    )
    return replace(judgement, verdict=replace(judgement.verdict, restarted=restarted))
