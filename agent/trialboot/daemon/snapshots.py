"""Starts snapshots after package runs and changes of boot files, once the changes have stopped.

In the middle of a package run, boot files are neither the old nor the new ones. So a snapshot that
was taken meanwhile is not used for decisions. Nor is one that overlaps a run of the pin worker: it
would take a known-good that is still being stored for a damaged one.
"""

import os
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from trialboot.core.errors import HostError, TrialbootError
from trialboot.core.packages.transaction import Transaction
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.outlook import Outlook
from trialboot.daemon.jobs import DaemonContext
from trialboot.daemon.package_runs import PackageRuns
from trialboot.host.inotify import (
    IN_CLOSE_WRITE,
    IN_CREATE,
    IN_DELETE,
    IN_MOVED_FROM,
    IN_MOVED_TO,
    watch_folders,
)
from trialboot.writers.store import package_records

SNAPSHOT: Final = "trialboot-snapshot.service"
QUIET_AFTER_PACKAGES: Final = 5.0
"""Seconds without a change before a snapshot: package managers often work in many cycles."""
CHECK_OPEN_RUN: Final = 30.0
"""Seconds between two checks whether a package run without an end note is still alive."""
_WRITTEN: Final = IN_CLOSE_WRITE | IN_CREATE | IN_DELETE | IN_MOVED_FROM | IN_MOVED_TO
_VENDORS: Final = ("BOOT", "debian", "ubuntu", "fedora", "redhat", "opensuse")
WATCHED: Final = {
    # The databases of dpkg and rpm, for tools that run none of our hooks. dpkg renames its file.
    "/var/lib/dpkg": IN_MOVED_TO,
    "/var/lib/rpm": IN_CLOSE_WRITE,
    "/usr/lib/sysimage/rpm": IN_CLOSE_WRITE,
    # Everything that boot loaders read.
    "/boot": _WRITTEN,
    "/boot/grub": _WRITTEN,
    "/boot/grub2": _WRITTEN,
    "/boot/extlinux": _WRITTEN,
    "/extlinux": _WRITTEN,
    "/boot/firmware": _WRITTEN,
    **{
        f"{partition}/{folder}": _WRITTEN
        for partition in ("/boot", "/boot/efi", "/efi")
        for folder in ("loader", "loader/entries", "EFI/Linux")
    },
    # Where grub-install writes last: the GRUB that starts next has changed.
    "/boot/grub2/i386-pc": _WRITTEN,
    **{f"/boot/grub/{target}": _WRITTEN for target in ("i386-pc", "x86_64-efi", "arm64-efi")},
    # A complete GRUB menu may be stored here, and is then used instead of the one in /boot.
    **{f"/boot/efi/EFI/{vendor}": _WRITTEN for vendor in _VENDORS},
    "/sys/firmware/efi/efivars": _WRITTEN,
}
"""Folders whose changes request a snapshot, each with its inotify(7) mask."""
LONGEST_RUN: Final = 330.0
"""Seconds to wait for a snapshot whose end may be missed: a little more than the unit's limit."""
TRY_AGAIN: Final = 300.0
"""Seconds after which a failed read or start is repeated."""


class SnapshotScheduler:
    """Schedules snapshots, and follows the package runs that delay them."""

    def __init__(self, tools: DaemonContext) -> None:
        self._host, self._loop, self._publisher, self._jobs = tools
        self._next = self._loop.create_timer(self.start)
        self._overdue = self._loop.create_timer(self.start)
        """Due if the end of the running snapshot was missed."""
        self._notice = self._loop.create_timer(self.start_display_only_snapshot)
        self._unread_notes = self._loop.create_timer(self.process_hook_notes)
        self._open_run = self._loop.create_timer(self.process_hook_notes)
        """Checks whether a package run without an end note is still alive."""
        self.runs = PackageRuns(tools.host, tools.host.boot_id())
        self._inotify = -1
        self._ignoring_files = False
        self._running_until = 0.0
        self._another = False
        """One more snapshot was requested while one was being taken."""
        self._for_notice = False
        """The running snapshot is only for a notice, and leads to no decision."""
        self._is_outdated = False
        """The pin worker has run since the running snapshot began."""
        self._changed = False
        """Something has changed since the last snapshot began."""
        self.disturbed = False
        """A package run was active while the last snapshot was taken."""
        self.stale = False
        """A change or a request has arrived since the last snapshot that led to decisions."""

    @property
    def has_unsettled_changes(self) -> bool:
        """Whether a package run is active, or a change has no snapshot yet."""
        return bool(self.runs.active_package_manager) or self._changed

    # --- snapshots

    def start(self) -> None:
        """Start a snapshot. If one is being taken, it may miss the latest change: repeat it."""
        if self._is_running():
            self._another = True
            return
        self.disturbed, self._changed = bool(self.runs.active_package_manager), False
        self._is_outdated = False
        if self._jobs.start(SNAPSHOT):
            self._running_until = self._host.monotonic() + LONGEST_RUN
            self._overdue.set(LONGEST_RUN)
        else:
            self.schedule_snapshot_retry()

    def start_display_only_snapshot(self) -> None:
        """Start a snapshot that only shows what the next boot changes, and decides nothing."""
        was_running = self._is_running()
        self.start()
        if not was_running:
            self._for_notice = self._is_running()

    def _is_running(self) -> bool:
        return self._host.monotonic() < self._running_until

    def request(self) -> None:
        """Start a snapshot in the next turn of the loop."""
        self._next.set(0)

    def schedule_snapshot_retry(self) -> None:
        """Start a snapshot after `TRY_AGAIN` seconds, because something has failed."""
        self._next.set(TRY_AGAIN)

    def repeat_if_outdated(self) -> bool:
        """If the pin worker has run during the snapshot that has ended, repeat it; return True."""
        if self._is_outdated:
            (self._notice if self.record_end() else self._next).set(0)
        return self._is_outdated

    def record_end(self) -> bool:
        """Record that a snapshot has ended; return whether it was only for a notice."""
        self._overdue.cancel()
        for_notice, self._for_notice = self._for_notice, False
        self._running_until = 0.0
        if self._another:
            self._another = False
            self.request()
        return for_notice

    def mark_fresh_unless_changed(self) -> None:
        """Accept the last snapshot as the basis of decisions."""
        self.stale = self._changed

    def mark_stale(self) -> None:
        """Publish that the next boot may have changed; a snapshot will show how."""
        self.stale = True
        self._publisher.write_state_file()

    # --- files

    def watch_boot_and_package_files(self) -> None:
        """Watch the notes of package hooks, and the files of packages and boot loaders."""
        try:
            spool = watch_folders({self._host.path(package_records.SPOOL): IN_MOVED_TO})
            self._loop.watch_and_drain(spool, self.process_hook_notes)
        except HostError as error:
            why = f"{error}; package runs are only seen at the next start"
            self._publisher.set_trouble("spool", why)
        # Skip, without an error, an automounted partition that cannot be mounted.
        folders = {
            self._host.path(path): mask
            for path, mask in WATCHED.items()
            if os.path.isdir(self._host.path(path))  # noqa: PTH112  Path.is_dir would raise
        }
        try:
            if folders:
                self._inotify = watch_folders(folders)
                self._loop.watch_and_drain(self._inotify, self._request_debounced_snapshot)
        except HostError as error:
            why = f"{error}; changes without a package run are seen later"
            self._publisher.set_trouble("files", why)
        self._unread_notes.set(0)

    @contextmanager
    def writing_boot_files(self) -> Iterator[None]:
        """While we write to /boot ourselves, ignore changed files and outdate any snapshot."""
        self._ignoring_files = self._is_outdated = True
        try:
            yield
        finally:
            self._ignoring_files = False
            if self._inotify >= 0:
                self._loop.drain_descriptor(self._inotify)

    def _request_debounced_snapshot(self) -> None:
        """Request a snapshot once the files have stopped changing."""
        if self._ignoring_files or self.runs.active_package_manager:
            return  # a package run requests a snapshot at its end
        was_stale = self.stale
        self._changed = self.stale = True
        if not was_stale:
            self._publisher.write_state_file()
        self._next.debounce(QUIET_AFTER_PACKAGES)

    # --- package runs

    def process_hook_notes(self) -> None:
        """Read the hooks' notes, and check whether a run without an end note is over.

        Snapshots are put off until the package run has ended.
        """
        was_running = bool(self.runs.active_package_manager)
        try:
            notes = self.runs.import_hook_notes()
        except (OSError, TrialbootError) as error:
            self._publisher.set_trouble("transactions", str(error))
            self._unread_notes.set(TRY_AGAIN)
            return
        self._publisher.clear_trouble("transactions")
        ends = sum(note.event == "end" for note in notes)
        self._publisher.increment_counter("transactions", ends)
        if self.runs.active_package_manager:
            self._open_run.set(CHECK_OPEN_RUN)
        if not notes and was_running == bool(self.runs.active_package_manager):
            return
        self.disturbed = self._changed = self.stale = True
        if self.runs.active_package_manager:
            self._next.cancel()
        else:
            self._next.set(QUIET_AFTER_PACKAGES)
        if ends and self.runs.last_run_affects_boot:
            # The user at the terminal gets the notice at once; decisions wait for the quiet
            # period.
            self._notice.set(0)
        self._publisher.write_state_file()

    def reconcile_package_journal(self, outlook: Outlook, now: Timestamp) -> Transaction | None:
        """Add what the package databases say to the journal; return the run that this settles."""
        try:
            settled = self.runs.reconcile_with_snapshot(outlook, now)
        except (OSError, TrialbootError) as error:
            self._publisher.set_trouble("packages", str(error))
            return None
        self._publisher.clear_trouble("packages")
        return settled
