"""Finds out what this boot loaded: from the kernel's command line, once per boot.

The first snapshot of a boot does this and stores the result. Later, packages may have replaced the
files. If that happens before a known-good is kept, a provisional boot set may take its place.
"""

from contextlib import suppress
from dataclasses import replace
from typing import Final

from trialboot.config import Mode, read_mode
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import HostError, StoreError
from trialboot.core.formats.kernel_command_line import (
    get_argument_value,
    normalize_command_line,
    without_argument,
)
from trialboot.core.menus.booted_entry import (
    find_booted_candidate_fingerprint,
    find_booted_entry,
    find_entry_of_booted_kernel,
    was_booted_from_known_good_entry,
)
from trialboot.core.menus.menu import (
    BOOT_WORD,
    CANDIDATE,
    KEXEC_WORD,
    KNOWN_GOOD,
    Menu,
    MenuEntry,
    resolve_wanted_entry,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state import Trial
from trialboot.core.update.first_known_good import can_be_first_known_good
from trialboot.core.update.host_snapshot import BootedSet, BootSetDetails
from trialboot.loaders import menu_files as bootmenu
from trialboot.loaders.one_shots.kexec import KexecCarrier
from trialboot.readers.kernel import parse_kernel_build_string
from trialboot.records.snapshot_records import BOOTED_RECORDS
from trialboot.snapshot.boot_marker_files import read_predicted_boot_entry
from trialboot.snapshot.boot_set_details import (
    NextBootContext,
    hash_module_files,
    read_boot_set_details,
    read_kept_boot_set_details,
)
from trialboot.snapshot.read_errors import try_read, value_or_raise_host_error
from trialboot.snapshot.rollback_safety import find_unmounted_boot_partition
from trialboot.writers.boot_store import boot_sets

_UNTIL_REBOOT: Final = "; a reboot makes it known"


def read_booted_set(
    context: NextBootContext, trial: Trial, *, remember: bool
) -> BootedSet | Unknown:
    """Return what this boot loaded, and store it if `remember` is set."""
    stored = _load_stored_booted_set(context)
    booted: BootedSet | Unknown
    if stored:
        booted = _provisional_set_if_files_changed(context, trial, stored) or stored
    else:
        booted = try_read(lambda: _find_booted_set(context, trial))
    if remember and isinstance(booted, BootedSet) and booted is not stored:
        # On a full disk each snapshot identifies it again, as long as its files do not change.
        with suppress(StoreError):
            for record in BOOTED_RECORDS:
                record.save(context.host, booted)
    return booted


def _load_stored_booted_set(context: NextBootContext) -> BootedSet | None:
    for record in BOOTED_RECORDS:
        stored = record.load(context.host)
        if isinstance(stored, BootedSet) and stored.boot == context.kernel.boot:
            return stored
    return None


def _provisional_set_if_files_changed(
    context: NextBootContext, trial: Trial, stored: BootedSet
) -> BootedSet | None:
    """Return a provisional boot set for an armed host that can no longer keep what it booted."""
    is_kept = trial.known_good == stored.detail.boot_set  # from before a «disarm»
    if trial.pinned or is_kept or read_mode(context.host) is not Mode.ARMED:
        return None
    # Not `stored.entry`: the menu's first entry keeps its id when it gets a newer kernel.
    entry = try_read(
        lambda: _entry_of_running_kernel(context, _booted_entry_command_line(context))
    )
    if isinstance(entry, Unknown):
        return None
    present = read_boot_set_details(context, entry)
    if isinstance(present, Unknown) or present.boot_set == stored.detail.boot_set:
        return None
    why = f"the files of {present.boot_set.release} have changed since this boot"
    found = _find_provisional_boot_set(context, trial, entry.id, present, why)
    return found and replace(found, settings=stored.settings)


def _find_provisional_boot_set(
    context: NextBootContext, trial: Trial, entry: EntryId, present: BootSetDetails, why: str
) -> BootedSet | None:
    """Return the running entry with its present files, if that can be a fallback; or None."""
    if trial.pinned or isinstance(context.menu, Unknown):
        return None
    menu = context.menu
    wanted = try_read(
        lambda: value_or_raise_host_error(
            read_boot_set_details(
                context, value_or_raise_host_error(resolve_wanted_entry(menu)).entry
            )
        )
    )
    if isinstance(wanted, Unknown) or not can_be_first_known_good(
        present, wanted, context.snapshot, release=context.kernel.release
    ):
        return None
    return replace(_make_booted_set(context, entry, present), provisional=why)


def _find_booted_set(context: NextBootContext, trial: Trial) -> BootedSet:
    """Return what this boot loaded. Raises `HostError`."""
    line = _booted_entry_command_line(context)
    fingerprint = get_argument_value(line, BOOT_WORD)
    selected = context.menu.booted if isinstance(context.menu, Menu) else ""
    candidate = find_booted_candidate_fingerprint(line, selected)
    if candidate and not find_unmounted_boot_partition(context.host):
        return _read_booted_kept_set(context, CANDIDATE, candidate)
    if (
        isinstance(fingerprint, Unknown)
        or was_booted_from_known_good_entry(line, selected) is False
    ):
        return _find_booted_set_by_menu_entry(context, line, trial)
    return _read_booted_kept_set(context, KNOWN_GOOD, fingerprint)


def _read_booted_kept_set(context: NextBootContext, entry: EntryId, fingerprint: str) -> BootedSet:
    """Return the boot set that one of our entries has started. Raises `HostError`."""
    kept = value_or_raise_host_error(
        boot_sets.load_kept_boot_set(context.host, Fingerprint(fingerprint))
    )
    detail, runs = (
        value_or_raise_host_error(read_kept_boot_set_details(context, kept)),
        context.kernel,
    )
    if kept.release != runs.release:
        raise HostError(f"{runs.release} runs with the command line of the kept {kept.release}")
    if detail.build and detail.build != parse_kernel_build_string(runs.version):
        raise HostError(f"another build of {runs.release} runs than the kept one")
    return _make_booted_set(context, entry, detail)


def _booted_entry_command_line(context: NextBootContext) -> str:
    """Return the menu entry's command line. Raises `HostError` after a kexec that is not ours.

    Another kexec may use the command line of an entry, or of the known-good, with other files.
    """
    line = context.kernel.command_line
    if not context.kernel.by_kexec:
        return line
    if not value_or_raise_host_error(
        KexecCarrier(context.host).was_kernel_started_by_our_kexec(context.kernel)
    ):
        raise HostError("it was started by kexec, not by the boot loader: no trial")
    return without_argument(line, KEXEC_WORD)


def _find_booted_set_by_menu_entry(context: NextBootContext, line: str, trial: Trial) -> BootedSet:
    if found := _infer_candidate_without_boot_partition(context, line, trial):
        return found
    try:
        menu_entry = _entry_for_command_line(context, line)
    except HostError:
        if found := _provisional_set_with_other_arguments(context, line, trial):
            return found
        raise
    entry, detail = menu_entry.id, read_boot_set_details(context, menu_entry)
    if isinstance(detail, Unknown):
        return _find_booted_candidate(context, entry, trial) or value_or_raise_host_error(detail)
    if why := _describe_file_changed_since_boot(context, menu_entry, detail):
        return (
            _find_booted_candidate(context, entry, trial)
            or _find_provisional_boot_set(
                context, trial, entry, detail, why.removesuffix(_UNTIL_REBOOT)
            )
            or value_or_raise_host_error(Unknown(why))
        )
    return _make_booted_set(context, entry, detail)


def _provisional_set_with_other_arguments(
    context: NextBootContext, line: str, trial: Trial
) -> BootedSet | None:
    """Return the running kernel with the arguments that the menu gives it now; or None.

    Not with those of this boot, which somebody may have typed for one occasion.
    """
    entry = try_read(lambda: _entry_of_running_kernel(context, line))
    if isinstance(entry, Unknown):
        return None
    present = read_boot_set_details(context, entry)
    if isinstance(present, Unknown):
        return None
    why = "the menu gives it other arguments than this boot has"
    return _find_provisional_boot_set(context, trial, entry.id, present, why)


def _entry_of_running_kernel(context: NextBootContext, line: str) -> MenuEntry:
    """Return the entry with this command line, or else its kernel's. Raises `HostError`."""
    try:
        return _entry_for_command_line(context, line)
    except HostError:
        if entry := find_entry_of_booted_kernel(value_or_raise_host_error(context.menu), line):
            return entry
        raise


def _entry_for_command_line(context: NextBootContext, line: str) -> MenuEntry:
    """Return the menu entry with this command line. Raises `HostError`."""
    menu = value_or_raise_host_error(context.menu)
    entry = value_or_raise_host_error(find_booted_entry(menu, line))
    found = (each for each in menu.entries if each.id == entry)
    return value_or_raise_host_error(next(found, Unknown(f"the menu has no «{entry}» any more")))


def _infer_candidate_without_boot_partition(
    context: NextBootContext, line: str, trial: Trial
) -> BootedSet | None:
    """Return the armed candidate if it was due to boot and a boot partition is not mounted."""
    if trial.candidate is None or not find_unmounted_boot_partition(context.host):
        return None
    foretold = read_predicted_boot_entry(context.host, context.kernel.boot)
    is_alike = normalize_command_line(line) == trial.candidate.boot_set.command_line
    if foretold is None or not foretold.once or not is_alike:
        return None
    return _find_booted_candidate(context, foretold.entry, trial)


def _find_booted_candidate(
    context: NextBootContext, entry: EntryId, trial: Trial
) -> BootedSet | None:
    """Return the armed candidate from the boot store, if this boot used its entry, or None.

    Its files on disk may have changed since. A trial that we cannot identify would never end.
    """
    candidate = trial.candidate
    if trial.phase is not Phase.ARMED or candidate is None or candidate.entry != entry:
        return None
    if candidate.boot_set.release != context.kernel.release:
        return None
    detail = read_kept_boot_set_details(context, candidate.boot_set)
    return None if isinstance(detail, Unknown) else _make_booted_set(context, entry, detail)


def _make_booted_set(
    context: NextBootContext, entry: EntryId, detail: BootSetDetails
) -> BootedSet:
    return BootedSet(
        boot=context.kernel.boot, entry=entry, detail=detail, settings=context.snapshot.settings
    )


def _describe_file_changed_since_boot(
    context: NextBootContext, entry: MenuEntry, detail: BootSetDetails
) -> str:
    """Return which file has changed since this boot, by ctime; empty if none has."""
    if detail.boot_set.release != context.kernel.release:
        return f"{entry.kernel} is {detail.boot_set.release}, but {context.kernel.release} runs"
    for path in entry.files:
        place = bootmenu.menu_path_to_host_path(context.host, path)
        if isinstance(place, Unknown):
            return place.why
        if context.host.path(place).stat().st_ctime > context.kernel.boot_time:
            return f"{place} has changed since this boot{_UNTIL_REBOOT}"
    modules_now = try_read(lambda: hash_module_files(context, context.kernel.release))
    for name, tree in (("firmware", detail.firmware), ("module", modules_now)):
        if isinstance(tree, Unknown):
            return tree.why
        if tree.newest_change > context.kernel.boot_time:
            return f"the {name} tree has changed since this boot{_UNTIL_REBOOT}"
    return ""
