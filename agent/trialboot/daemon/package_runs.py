"""The journal of package transactions on disk, from hook notes, databases and the Node.

A note is deleted only after the journal that contains it is stored, and a package list is replaced
only after the journal that contains the difference is stored. So after a power cut in between, the
same input is read again; core/packages/package_run_journal.py counts it only once.
"""

from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import BootId, Unknown, empty_if_unknown
from trialboot.core.errors import StoreError
from trialboot.core.migrations.package_sources import add_missing_sources
from trialboot.core.moment import Moment
from trialboot.core.packages.hook_note import HookNote
from trialboot.core.packages.node_upgrades import (
    add_node_upgrade,
    drop_changes_of_packages,
    list_node_changes,
    merge_node_versions,
)
from trialboot.core.packages.node_versions import VersionSighting
from trialboot.core.packages.package_changes import PackageChange, has_boot_package
from trialboot.core.packages.package_contents import PackageContents
from trialboot.core.packages.package_run_journal import (
    apply_notes_to_package_journal,
    list_pids_to_check_for_exit,
    merge_database_diff_into_journal,
)
from trialboot.core.packages.transaction import (
    Journal,
    Transaction,
    find_open_transaction,
)
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.host import record_repair
from trialboot.host.host import Host
from trialboot.readers import package_hook_notes
from trialboot.records import package_records
from trialboot.records.package_records import JOURNAL

MAX_BYTES: Final = 8 << 20
"""The maximum size of the journal. Ours has a limited number of rows, and memory is tight."""


class PackageRuns:
    """The journal, and the package manager that is running now."""

    def __init__(self, host: Host, boot: BootId) -> None:
        self._host = host
        self._boot = boot
        self.journal: Journal = self._load_package_journal()
        self._has_sources = False
        self._imported: tuple[str, ...] | None = None
        """The files of the notes that the journal has, until they are deleted."""

    def _load_package_journal(self) -> Journal:
        size = 0
        with suppress(OSError):  # `Record.load` returns what is wrong with the file
            size = self._host.path(JOURNAL).stat().st_size
        if size > MAX_BYTES:
            why = f"{JOURNAL} has {size} bytes, more than a journal may have"
        else:
            journal = JOURNAL.load(self._host)
            if not isinstance(journal, Unknown):
                return journal or ()
            why = journal.why
        try:
            done = f"it was set aside as {JOURNAL.set_aside(self._host)}"
        except StoreError as error:  # a read-only disk must not end the daemon
            done = str(error)
        text = f"{why}; {done}, a new journal begins"
        record_repair.save_note_about_lost_record(self._host, JOURNAL, text, is_repaired=True)
        return ()

    @property
    def active_package_manager(self) -> str:
        """The name of the package manager that is running, or an empty string."""
        run = find_open_transaction(self.journal)
        return run.manager if run else ""

    @property
    def last_run_affects_boot(self) -> bool:
        """Whether the last run has changed a package that boot sets are made of."""
        if not self.journal:  # a note need not belong to a run
            return False
        run = self.journal[-1]
        changes = () if isinstance(run.changes, Unknown) else run.changes
        return has_boot_package((*run.planned, *(row.name for row in changes)))

    def import_hook_notes(self) -> tuple[HookNote, ...]:
        """Add the hooks' notes to the journal, and return them. Close a run that has died.

        On `StoreError` the notes are read again by the next call.
        """
        imported = self._imported or ()
        spooled = package_hook_notes.read_package_hook_notes(self._host, skip=imported)
        journal = apply_notes_to_package_journal(
            self.journal,
            spooled.notes,
            boot=self._boot,
            uptime=self._host.uptime(),
            alive=package_hook_notes.find_live_pids(
                self._host, list_pids_to_check_for_exit(self.journal, spooled.notes)
            ),
            locked=package_hook_notes.is_package_database_locked(self._host),
        )
        self._save_package_journal(journal)
        self._imported = (*imported, *spooled.files)
        return spooled.notes

    def delete_imported_notes(self) -> None:
        """Empty the spool. The state must show its notes by then: «status --watch» trusts that."""
        files, self._imported = self._imported, None
        if files is not None:
            package_hook_notes.remove_package_hook_notes(self._host, files)

    def reconcile_with_snapshot(self, next_boot: NextBoot, time: Timestamp) -> Transaction | None:
        """Add what a snapshot found in the package databases; return the run that this settles."""
        settled = {run.key for run in self.journal if run.settled}
        journal = merge_database_diff_into_journal(
            self.journal,
            next_boot.condition,
            next_boot.packages,
            now=Moment(boot=self._boot, uptime=self._host.uptime(), at=time),
            alive=package_hook_notes.find_live_pids(
                self._host, list_pids_to_check_for_exit(self.journal)
            ),
            locked=package_hook_notes.is_package_database_locked(self._host),
            contents=self._load_contents_if_changed(next_boot),
        )
        self._save_package_journal(journal)
        # A list replaces the older one only once the journal has their difference. Without an
        # older list there is no difference, and the new list becomes the first.
        if isinstance(next_boot.packages, tuple) or not isinstance(
            package_records.PACKAGES.load(self._host), tuple
        ):
            package_records.promote_package_list_to_baseline(self._host)
        if not self._has_sources:
            self._add_sources_once()
        last = self.journal[-1] if self.journal else None
        return last if last and last.settled and last.key not in settled else None

    def list_unrecorded_node_changes(self) -> tuple[PackageChange, ...]:
        """Return the Node's changed versions that neither a package nor the journal has."""
        seen = package_records.SIGHTING.load(self._host)
        versions = seen.versions if isinstance(seen, VersionSighting) else ()
        rows = list_node_changes(package_records.load_node_versions(self._host), versions)
        installed = package_records.PACKAGES.load(self._host) if rows else ()
        return drop_changes_of_packages(rows, installed if isinstance(installed, tuple) else ())

    def reconcile_with_node_versions(self) -> Transaction | None:
        """Add what a verification found in the Node's status; return the run that this adds.

        That waits until the last run is settled, whose packages may have these versions.
        """
        host, before = self._host, self.journal
        seen = package_records.SIGHTING.load(host)
        if not isinstance(seen, VersionSighting) or not all(run.settled for run in before[-1:]):
            return None
        with suppress(StoreError):  # the next verification finds the same change
            if rows := self.list_unrecorded_node_changes():
                now = Moment(boot=self._boot, uptime=host.uptime(), at=host.timestamp())
                self._save_package_journal(add_node_upgrade(before, rows, seen, now))
            known = package_records.load_node_versions(host)
            if (merged := merge_node_versions(known, seen.versions)) != known:
                package_records.NODE_VERSIONS.save(host, merged)
        return None if self.journal is before else self.journal[-1]

    def _load_contents_if_changed(self, next_boot: NextBoot) -> tuple[PackageContents, ...]:
        if isinstance(next_boot.packages, Unknown) or not next_boot.packages:
            return ()
        return empty_if_unknown(package_records.load_package_contents(self._host))

    def _add_sources_once(self) -> None:
        installed = package_records.PACKAGES.load(self._host) if self.journal else ()
        if isinstance(installed, tuple):
            self._has_sources = True
            if completed := add_missing_sources(self.journal, installed):
                self.journal = completed
                with suppress(StoreError):  # then the next start adds them again
                    JOURNAL.save(self._host, completed)

    def _save_package_journal(self, journal: Journal) -> None:
        if journal != self.journal:
            JOURNAL.save(self._host, journal)
            self.journal = journal
