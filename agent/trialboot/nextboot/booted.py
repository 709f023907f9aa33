"""Finds out what this boot loaded: from the kernel's command line, once per boot.

The first snapshot of a boot does this and stores the result. Later, packages may have replaced the
files.
"""

from contextlib import suppress
from typing import Final

from trialboot.core.bootset import Fingerprint
from trialboot.core.commandline import plain_command_line, without_word, word_of
from trialboot.core.errors import HostError, StoreError
from trialboot.core.facts import EntryId, Unknown
from trialboot.core.loaders.bootedentry import entry_of, is_own_start
from trialboot.core.loaders.menu import BOOT_WORD, KEXEC_WORD, KNOWN_GOOD, Menu, MenuEntry
from trialboot.core.nextboot.snapshot import BootDetail, BootedSet
from trialboot.core.trial.values import Trial
from trialboot.core.words import Phase
from trialboot.loaders import menu_files as bootmenu
from trialboot.loaders.one_shots.kexec import Kexec
from trialboot.nextboot.bootmarks import read_foretold
from trialboot.nextboot.detail import NextBootContext, module_files, read_detail, read_kept
from trialboot.nextboot.snapshot import known, try_read
from trialboot.nextboot.wayback import lost_partition
from trialboot.readers.kernel import parse_build
from trialboot.writers import store
from trialboot.writers.vault import bootsets

_PATHS: Final = (f"{store.STATE}/ran.json", f"{store.RUN}/ran.json")
"""Where the result is stored. The second copy survives a purge and reinstallation within one boot;
by then our own hard links have changed the files' ctime."""


def read_booted_set(
    context: NextBootContext, trial: Trial, *, remember: bool
) -> BootedSet | Unknown:
    """Return what this boot loaded, and store it if `remember` is set."""
    for path in _PATHS:
        stored = store.load(context.host, path, BootedSet)
        if isinstance(stored, BootedSet) and stored.boot == context.kernel.boot:
            return stored
    booted = try_read(lambda: _find_booted_set(context, trial))
    if remember and isinstance(booted, BootedSet):
        # On a full disk each snapshot identifies it again, as long as its files do not change.
        with suppress(StoreError):
            for path in _PATHS:
                store.save(context.host, path, booted)
    return booted


def _find_booted_set(context: NextBootContext, trial: Trial) -> BootedSet:
    """Return what this boot loaded. Raises `HostError`."""
    line = _loader_command_line(context)
    fingerprint = word_of(line, BOOT_WORD)
    selected = context.menu.booted if isinstance(context.menu, Menu) else ""
    if isinstance(fingerprint, Unknown) or is_own_start(line, selected) is False:
        return _find_by_entry(context, line, trial)
    kept = known(bootsets.load(context.host, Fingerprint(fingerprint)))
    detail, runs = known(read_kept(context, kept)), context.kernel
    if kept.release != runs.release:
        raise HostError(f"{runs.release} runs with the command line of the kept {kept.release}")
    if detail.build and detail.build != parse_build(runs.version):
        raise HostError(f"another build of {runs.release} runs than the kept one")
    return _booted_set(context, KNOWN_GOOD, detail)


def _loader_command_line(context: NextBootContext) -> str:
    """Return the menu entry's command line. Raises `HostError` after a kexec that is not ours.

    Another kexec may use the command line of an entry, or of the known-good, with other files.
    """
    line = context.kernel.command_line
    if not context.kernel.by_kexec:
        return line
    if not known(Kexec(context.host).has_started(context.kernel)):
        raise HostError("it was started by kexec, not by the boot loader: no trial")
    return without_word(line, KEXEC_WORD)


def _find_by_entry(context: NextBootContext, line: str, trial: Trial) -> BootedSet:
    if found := _find_foretold(context, line, trial):
        return found
    menu = known(context.menu)
    entry = known(entry_of(menu, line))
    menu_entry = next(each for each in menu.entries if each.id == entry)
    detail = read_detail(context, menu_entry)
    if isinstance(detail, Unknown):
        return _find_candidate(context, entry, trial) or known(detail)
    if why := _changed_since_boot(context, menu_entry, detail):
        return _find_candidate(context, entry, trial) or known(Unknown(why))
    return _booted_set(context, entry, detail)


def _find_foretold(context: NextBootContext, line: str, trial: Trial) -> BootedSet | None:
    """Return the armed candidate if it was due to boot and a boot partition is not mounted."""
    if trial.candidate is None or not lost_partition(context.host):
        return None
    foretold = read_foretold(context.host, context.kernel.boot)
    is_alike = plain_command_line(line) == trial.candidate.boot_set.command_line
    if foretold is None or not foretold.once or not is_alike:
        return None
    return _find_candidate(context, foretold.entry, trial)


def _find_candidate(context: NextBootContext, entry: EntryId, trial: Trial) -> BootedSet | None:
    """Return the armed candidate from the vault, if this boot used its entry, or None.

    Its files on disk may have changed since. A trial that we cannot identify would never end.
    """
    candidate = trial.candidate
    if trial.phase is not Phase.ARMED or candidate is None or candidate.entry != entry:
        return None
    if candidate.boot_set.release != context.kernel.release:
        return None
    detail = read_kept(context, candidate.boot_set)
    return None if isinstance(detail, Unknown) else _booted_set(context, entry, detail)


def _booted_set(context: NextBootContext, entry: EntryId, detail: BootDetail) -> BootedSet:
    return BootedSet(
        boot=context.kernel.boot, entry=entry, detail=detail, settings=context.snapshot.settings
    )


def _changed_since_boot(context: NextBootContext, entry: MenuEntry, detail: BootDetail) -> str:
    """Return which file has changed since this boot, by ctime; empty if none has."""
    if detail.boot_set.release != context.kernel.release:
        return f"{entry.kernel} is {detail.boot_set.release}, but {context.kernel.release} runs"
    for path in entry.files:
        place = bootmenu.host_path(context.host, path)
        if isinstance(place, Unknown):
            return place.why
        if context.host.path(place).stat().st_ctime > context.kernel.boot_time:
            return f"{place} has changed since this boot; a reboot makes it known"
    modules_now = try_read(lambda: module_files(context, context.kernel.release))
    for name, tree in (("firmware", detail.firmware), ("module", modules_now)):
        if isinstance(tree, Unknown):
            return tree.why
        if tree.newest_change > context.kernel.boot_time:
            return f"the {name} tree has changed since this boot; a reboot makes it known"
    return ""
