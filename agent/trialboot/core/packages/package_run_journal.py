"""Builds the journal of package transactions from the hooks' notes and the package database.

Notes show when and why packages change; the difference of the package database shows what has
changed. `apply_notes_to_package_journal` adds the notes, `merge_database_diff_into_journal` the
difference. Both may be repeated with the same input. At most one transaction is open at any time.
"""

from collections.abc import Collection, Iterable, Sequence
from dataclasses import replace
from itertools import count
from typing import Final

from trialboot.core.basic_host_facts import BootId, Unknown, empty_if_unknown
from trialboot.core.moment import Moment
from trialboot.core.packages.half_installed import list_half_installed_packages
from trialboot.core.packages.hook_note import (
    NOBODY,
    HookNote,
    find_package_manager_process,
    package_manager_name,
)
from trialboot.core.packages.initrd_packages import list_changes_by_hooks
from trialboot.core.packages.package_changes import (
    PackageChange,
    merge_package_changes,
    removed_and_added_versions,
    select_most_relevant_changes,
)
from trialboot.core.packages.package_contents import (
    PackageContents,
    list_shipped_services,
    list_sources_with_settings,
)
from trialboot.core.packages.transaction import (
    NO_REPORT,
    AptHistoryRecord,
    Journal,
    PackageDatabaseState,
    PackageRunState,
    Transaction,
    count_changed_packages,
)
from trialboot.core.text.safe_text import shorten_sentence, shorten_text
from trialboot.core.text.secret_masking import mask_secrets

QUIET: Final = 60.0
"""Seconds after an end note in which the same leader can resume the same transaction.
unattended-upgrades reopens its cache between its steps, which takes seconds on a busy node."""
SILENT: Final = 600.0
"""Seconds without a note after which a run is over, if no package database is locked."""
KEPT: Final = 200
"""The maximum number of transactions in the journal."""
MAX_PLANNED: Final = 500
"""The maximum number of package names stored for a plan."""
ROWS: Final = 2000
"""The maximum number of changes and planned names in the journal, to keep the daemon small."""
MAX_TEXT: Final = 1000
"""The maximum length of a stored command, user name or reason, in characters."""


def list_pids_to_check_for_exit(
    journal: Journal, notes: Iterable[HookNote] = ()
) -> tuple[tuple[int, float], ...]:
    """Return the leaders that may have died: the pid, and the uptime at which each was seen."""
    seen = {
        each.leader.pid: each.heard[0] for each in journal if each.state is PackageRunState.OPEN
    }
    seen |= {
        find_package_manager_process(note).pid: note.at
        for note in notes
        if _is_begin_or_end_note(note)
    }
    return tuple(sorted((pid, at) for pid, at in seen.items() if pid))


# --- notes --------------------------------------------------------------------------------------

_BEGINS: Final = frozenset({"begin", "dpkg-begin"})
_ENDS: Final = frozenset({"end", "dpkg-end"})


def apply_notes_to_package_journal(
    journal: Journal,
    notes: Sequence[HookNote],
    *,
    boot: BootId,
    uptime: float,
    alive: frozenset[int],
    locked: bool,
) -> Journal:
    """Add notes to the journal, in the order in which they were written.

    `boot` is the running boot, `uptime` the seconds since its kernel started. `alive` are the pids
    of those `list_pids_to_check_for_exit` that still run. `locked` means that a process holds a
    package database: if a leader was killed, its dpkg may still be running.
    Incomplete notes, and notes
    from kernel hooks and triggers, change nothing; they only show when to take a snapshot.
    """
    for note in notes:
        if _is_begin_or_end_note(note) and not _is_note_already_added(journal, note):
            begins = note.event in _BEGINS
            journal = (
                _apply_begin_note(journal, note, alive)
                if begins
                else _apply_end_note(journal, note)
            )
    return _trim_package_journal(
        _mark_interrupted_transactions(journal, boot, uptime, alive, locked=locked)
    )


def _is_begin_or_end_note(note: HookNote) -> bool:
    is_inside = note.action == "trigger" or note.action.startswith("kernel:")
    return note.whole and not is_inside and note.event in _BEGINS | _ENDS


def _is_note_already_added(journal: Journal, note: HookNote) -> bool:
    """Return whether a note was added before: the daemon may have died before it deleted it."""
    last = _find_last_transaction_for_note(journal, note)
    return last is not None and note.pid > 0 and (note.at, note.pid) <= last.heard


def _find_last_transaction_for_note(journal: Journal, note: HookNote) -> Transaction | None:
    leader = find_package_manager_process(note)
    own = (each for each in reversed(journal) if (each.boot, each.leader) == (note.boot, leader))
    return next(own, None)


def _apply_begin_note(journal: Journal, note: HookNote, alive: frozenset[int]) -> Journal:
    last = _find_last_transaction_for_note(journal, note)
    if (
        last is not None
        and last.state is PackageRunState.OPEN
        and _is_duplicate_begin_note(last, note)
    ):
        return _replace_transaction(journal, last, _mark_note_seen(last, note))
    if journal and _note_continues_transaction(journal[-1], note):
        before, newest = journal[:-1], _reopen_transaction(journal[-1], note)
    else:
        before, newest = journal, _open_transaction(journal, note)
    # Even if the newest transaction continues, an earlier one without an end note may be open.
    return (*(_end_superseded_transaction(each, note, alive) for each in before), newest)


def _reopen_transaction(last: Transaction, note: HookNote) -> Transaction:
    return replace(
        _mark_note_seen(last, note),
        state=PackageRunState.OPEN,
        why="",
        cycles=last.cycles + 1,
        planned=_add_planned_packages(last.planned, note),
        frontend=not note.event.startswith("dpkg-"),
        settled=False,
    )


def _is_duplicate_begin_note(last: Transaction, note: HookNote) -> bool:
    """Return whether a note repeats the beginning of the last one.

    aptitude releases its lock, so each of its dpkg runs reports itself as a bare dpkg.
    unattended-upgrades reads apt's configuration twice, so each of its steps calls each hook
    twice.
    """
    if note.event == "dpkg-begin":
        return last.frontend
    names = _add_planned_packages((), note)
    return bool(names) and set(names) <= set(last.planned) and note.at - last.heard[0] <= QUIET


def _note_continues_transaction(last: Transaction, note: HookNote) -> bool:
    """Return whether a beginning is another cycle of the newest transaction, and not a new one."""
    if (last.boot, last.leader) != (note.boot, find_package_manager_process(note)):
        return False
    if last.state is PackageRunState.OPEN:
        return last.cycles > 1  # an aborted first step is superseded, a later one goes on
    return last.closed_at is not None and note.at - last.closed_at <= QUIET


def _mark_note_seen(each: Transaction, note: HookNote) -> Transaction:
    return replace(each, heard=(note.at, note.pid))


def _replace_transaction(journal: Journal, old: Transaction, new: Transaction) -> Journal:
    return tuple(new if each is old else each for each in journal)


def _end_superseded_transaction(
    each: Transaction, note: HookNote, alive: frozenset[int]
) -> Transaction:
    """End an open transaction when another one begins: the databases have only one writer."""
    if each.state is not PackageRunState.OPEN:
        return each
    if (each.boot, each.leader) == (note.boot, find_package_manager_process(note)):
        why = "it was stopped before it began to change anything, and restarted"
    elif lost := _why_interrupted(each, note.boot, alive):
        return replace(each, state=PackageRunState.INTERRUPTED, why=lost)
    else:
        why = f"{package_manager_name(note)} began before it reported its end"
    return replace(each, state=PackageRunState.SUPERSEDED, why=why)


def _apply_end_note(journal: Journal, note: HookNote) -> Journal:
    last = _find_last_transaction_for_note(journal, note)
    if last is None or not _end_note_matches_transaction(last, note):
        lone = _close_transaction(_open_transaction(journal, note), note)
        return (*journal, replace(lone, why="its start was not reported"))
    is_inside = last.frontend and note.event == "dpkg-end" and last.state is PackageRunState.OPEN
    return _replace_transaction(
        journal, last, _mark_note_seen(last, note) if is_inside else _close_transaction(last, note)
    )


def _end_note_matches_transaction(last: Transaction, note: HookNote) -> bool:
    """Return whether an end note can be about a transaction, even if that has ended already."""
    if last.state is PackageRunState.OPEN or last.closed_at is None:
        return True
    return note.at - last.closed_at <= QUIET


def _close_transaction(each: Transaction, note: HookNote) -> Transaction:
    return replace(
        _mark_note_seen(each, note),
        state=PackageRunState.CLOSED,
        why="",
        closed_at=note.at,
        settled=False,
    )


def _open_transaction(journal: Journal, note: HookNote) -> Transaction:
    leader = find_package_manager_process(note)
    return Transaction(
        key=_make_unique_transaction_key(journal, note.boot, note.at, leader.pid),
        manager=package_manager_name(note),
        boot=note.boot,
        leader=leader,
        opened_at=note.at,
        time=note.time,
        command=note.command,
        user=note.user,
        planned=_add_planned_packages((), note),
        frontend=not note.event.startswith("dpkg-"),
        heard=(note.at, note.pid),
    )


def _make_unique_transaction_key(journal: Journal, boot: str, at: float, pid: int) -> str:
    base = f"{boot[:8]}-{at:.2f}-{pid}"
    taken = {each.key for each in journal}
    return next(key for key in (f"{base}-{n}" for n in count(1)) if key not in taken)


def _add_planned_packages(before: tuple[str, ...], note: HookNote) -> tuple[str, ...]:
    """Add the names of a plan. Packages that are only configured belong to an earlier run."""
    steps = (line.split(maxsplit=8) for line in note.packages)
    names = [step[0] for step in steps if step and step[-1] != "**CONFIGURE**"]
    return tuple(dict.fromkeys((*before, *names)))[:MAX_PLANNED]


# --- transactions without an end note -----------------------------------------------------------


def _mark_interrupted_transactions(
    journal: Journal, boot: str, uptime: float, alive: frozenset[int], *, locked: bool
) -> Journal:
    """End transactions that are over without an end note, unless a database is still locked."""

    def interrupt_if_dead(each: Transaction) -> Transaction:
        if each.state is not PackageRunState.OPEN or (locked and each.boot == boot):
            return each
        why = _why_interrupted(each, boot, alive)
        if not why and uptime - each.heard[0] > SILENT:
            # The leader is unknown, or goes on running, such as aptitude or a management agent.
            why = "it never reported its end"
        return replace(each, state=PackageRunState.INTERRUPTED, why=why) if why else each

    return tuple(map(interrupt_if_dead, journal))


def _why_interrupted(each: Transaction, boot: str, alive: frozenset[int]) -> str:
    """Return what ended a transaction that has no end note; empty if it may still be running."""
    if each.boot != boot:
        return "power loss or reset"
    leader = each.leader
    if leader == NOBODY or leader.pid in alive:
        return ""
    return f"{leader.name} (process {leader.pid}) is gone and never reported its end"


# --- the package database -----------------------------------------------------------------------


def merge_database_diff_into_journal(
    journal: Journal,
    condition: PackageDatabaseState,
    changes: tuple[PackageChange, ...] | Unknown,
    *,
    now: Moment,
    alive: frozenset[int],
    locked: bool,
    contents: Collection[PackageContents] = (),
) -> Journal:
    """Add the changes of the package database since it was read last, and its condition.

    They belong to the newest transaction if it has new notes. If not, they get a transaction of
    their own, with the manager `NO_REPORT`. The same changes are added only once, so the journal
    may be stored before the package list that the next difference is computed from.
    """
    journal = _mark_interrupted_transactions(journal, now.boot, now.uptime, alive, locked=locked)
    if not journal or journal[-1].settled:
        if (
            isinstance(changes, Unknown)
            or not changes
            or _are_changes_already_recorded(journal, changes)
        ):
            return journal
        journal = (*journal, _make_transaction_without_notes(journal, now))
    last = _with_merged_package_changes(journal[-1], changes)
    last = _with_contents(last, empty_if_unknown(changes), contents)
    if last.state is not PackageRunState.OPEN:
        last = _finalize_transaction(last, condition)
    return _trim_package_journal((*journal[:-1], last))


def add_finished_run(journal: Journal, run: Transaction) -> Journal:
    """Add a run that neither notes nor the package database show, and give it its key."""
    key = _make_unique_transaction_key(journal, run.boot, run.opened_at, 0)
    return _trim_package_journal((*journal, replace(run, key=key)))


def _with_merged_package_changes(
    last: Transaction, changes: tuple[PackageChange, ...] | Unknown
) -> Transaction:
    if isinstance(last.changes, Unknown):
        return last
    if isinstance(changes, Unknown):
        return replace(last, changes=changes, changed=None)
    whole = merge_package_changes(last.changes, changes)
    changed = None if last.changed is None else last.changed + len(whole) - len(last.changes)
    return replace(last, changes=whole, changed=changed)


def _with_contents(
    run: Transaction, changes: tuple[PackageChange, ...], contents: Collection[PackageContents]
) -> Transaction:
    """Add what the changed packages ship, while their old versions are still remembered."""
    with_settings = {*run.with_settings, *list_sources_with_settings(changes, contents)}
    return replace(
        run,
        with_settings=tuple(sorted(with_settings)),
        services=tuple(sorted({*run.services, *list_shipped_services(changes, contents)})),
        in_initrd=tuple(sorted({*run.in_initrd, *list_changes_by_hooks(changes, contents)})),
    )


def _are_changes_already_recorded(journal: Journal, changes: tuple[PackageChange, ...]) -> bool:
    """Return whether changes were added before: the daemon died before it stored the new list.

    If a package was installed and removed again in between, it has left no trace: then the changes
    are added twice.
    """
    known = journal[-1].changes if journal else ()
    if isinstance(known, Unknown):
        return False
    if journal and journal[-1].changed is not None:
        kept = select_most_relevant_changes(changes, len(known), journal[-1].with_settings)
        return bool(known) and kept == known
    (known_gone, known_came), (gone, came) = (
        removed_and_added_versions(known),
        removed_and_added_versions(changes),
    )
    replaced = {(x.name, x.architecture) for x in came}
    removed = {x for x in gone if (x.name, x.architecture) not in replaced}
    return came <= known_came and removed <= known_gone


def _make_transaction_without_notes(journal: Journal, now: Moment) -> Transaction:
    return Transaction(
        key=_make_unique_transaction_key(journal, now.boot, now.uptime, 0),
        manager=NO_REPORT,
        boot=now.boot,
        opened_at=now.uptime,
        closed_at=now.uptime,
        time=now.at,
        state=PackageRunState.CLOSED,
    )


def _finalize_transaction(last: Transaction, condition: PackageDatabaseState) -> Transaction:
    """Set the final state of a transaction that is over, with what apt has written about it."""
    record = _find_apt_history_record(last, condition)
    if record is not None:
        command, user = record.command or last.command, record.user or last.user
        last = replace(last, command=command, user=user)
    last = replace(last, settled=True)
    if last.state is not PackageRunState.CLOSED:
        return last
    if record is not None and not record.end:
        return replace(last, state=PackageRunState.INTERRUPTED, why="apt never logged its end")
    broken = [row.what for row in list_half_installed_packages(condition)]
    if record is not None and record.error:
        broken.append(f"apt says: {mask_secrets(record.error)}")
    if broken:
        return replace(last, state=PackageRunState.FAILED, why="; ".join(broken))
    parts = (condition.half_done, condition.updates, condition.unfinished)
    unread = "; ".join(part.why for part in parts if isinstance(part, Unknown))
    not_known = f"whether it completed is not known: {unread}" if unread else ""
    return replace(last, why=last.why or not_known)


_WITH_HISTORY: Final = frozenset(
    {"apt", "aptdaemon", "aptitude", "nala", "PackageKit", "synaptic", "unattended-upgrades"}
)


def _find_apt_history_record(
    last: Transaction, condition: PackageDatabaseState
) -> AptHistoryRecord | None:
    """Return apt's last record if it is about this transaction: not older, and not bare dpkg."""
    record = condition.history
    if not isinstance(record, AptHistoryRecord) or last.manager not in _WITH_HISTORY:
        return None
    return record if last.time and record.start >= last.time else None


# --- limits -------------------------------------------------------------------------------------


def _trim_package_journal(journal: Iterable[Transaction]) -> Journal:
    """Return the newest transactions. Beyond `ROWS`, older ones lose plans and changes."""
    kept: list[Transaction] = []
    room = ROWS
    for each in reversed(tuple(journal)[-KEPT:]):
        short = replace(
            each,
            command=shorten_text(each.command, MAX_TEXT),
            user=each.user[:MAX_TEXT],
            why=shorten_sentence(each.why, MAX_TEXT),
        )
        if not kept:
            short = _truncate_changes(short, ROWS - len(short.planned))
        if _count_planned_and_changed_packages(short) > room:
            short = _truncate_changes(replace(short, planned=()), room)
        room -= _count_planned_and_changed_packages(short)
        kept.append(short)
    return tuple(reversed(kept))


def _count_planned_and_changed_packages(each: Transaction) -> int:
    changes = 0 if isinstance(each.changes, Unknown) else len(each.changes)
    return len(each.planned) + changes


def _truncate_changes(each: Transaction, most: int) -> Transaction:
    """Keep the most relevant changes, and how many there were."""
    if isinstance(each.changes, Unknown) or len(each.changes) <= most:
        return each
    relevant = select_most_relevant_changes(each.changes, most, each.with_settings)
    return replace(each, changes=relevant, changed=count_changed_packages(each))
