"""Reads the history of past boots, for the daemon and for the commands."""

from dataclasses import replace
from functools import lru_cache
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.daemon_paths import STATE
from trialboot.core.packages.transaction import Journal
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.checks_of_this_boot import find_latest_time_of_suspect_packages
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import Failure
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.suspects import BootSetDifferences
from trialboot.features.history.rules.boots import (
    History,
    PastBoot,
    find_start_of_suspect_runs,
    list_foreseen_settings,
)
from trialboot.features.history.rules.past_trial import find_trial_for_boot_index
from trialboot.host.host import Host
from trialboot.host.records import Record, load_record_ignoring_backup
from trialboot.records.package_records import JOURNAL
from trialboot.records.verdict_records import LAST_SOUND

HISTORY: Final = Record(f"{STATE}/history.json", tuple[PastBoot, ...])


def read_history(host: Host) -> History | Unknown:
    """Return the history; empty if there is none, Unknown if it cannot be read."""
    history = HISTORY.load(host)
    return () if history is None else history


def read_last_sound_boot_time_if_needed(host: Host, trial: Trial) -> Timestamp:
    """Return `StateFileInputs.last_sound_start`. It is only read if packages may be to blame."""
    until = find_latest_time_of_suspect_packages(trial, host.timestamp())
    return read_last_sound_boot_time(host, until) if until else NEVER


def read_last_sound_boot_time(host: Host, before: Timestamp) -> Timestamp:
    """Return since when package runs may have caused a fault at a time; empty if not known."""
    history, last_sound = read_history(host), LAST_SOUND.load(host)
    if isinstance(history, Unknown):
        return NEVER
    return find_start_of_suspect_runs(
        history, before, None if isinstance(last_sound, Unknown) else last_sound
    )


def read_foreseen_settings(host: Host, trial: Trial) -> tuple[Change, ...]:
    """Return `StateFileInputs.foreseen_settings`. They are only read after a fault."""
    is_needed = find_latest_time_of_suspect_packages(trial, host.timestamp())
    history = read_history(host) if is_needed else ()
    return () if isinstance(history, Unknown) else list_foreseen_settings(history)


def read_changes_of_failed_update(host: Host, trial: Trial) -> BootSetDifferences | None:
    """Return what the last failed boot set changed; None if the history does not have it."""
    if not trial.condemned:
        return None
    try:
        file = host.path(HISTORY).stat()
    except OSError:
        return None
    version = (file.st_ino, file.st_mtime_ns, file.st_size)
    return _read_differences(host.path(HISTORY), version, trial.condemned[-1])


@lru_cache(maxsize=1)  # the daemon asks for each state file
def _read_differences(file: Path, _version: object, failed: Failure) -> BootSetDifferences | None:
    history = load_record_ignoring_backup(file, HISTORY.kind, HISTORY)
    if not isinstance(history, tuple):
        return None
    for place, past in enumerate(history):
        if (past.fingerprint, past.condemned_at) == (failed.fingerprint, failed.at):
            return replace(
                find_trial_for_boot_index(history, place).differences, changes=past.changes
            )
    return None


def read_package_runs(host: Host) -> Journal:
    """Return the recorded package runs; none if they cannot be read."""
    runs = JOURNAL.load(host)
    return runs if isinstance(runs, tuple) else ()
