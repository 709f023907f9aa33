"""trialboot-pin.service: writes to the boot loader and the vault on behalf of the daemon.

It performs the first loader and vault actions of the stored decision, and nothing else. It may run
twice for the same actions.
"""

import sys
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from functools import partial
from itertools import takewhile

from trialboot.core.boot_set import BootSet
from trialboot.core.errors import (
    HostError,
    LoaderError,
    NotGivenBackError,
    StoreError,
    TrialbootError,
    VaultError,
)
from trialboot.core.facts import Unknown
from trialboot.core.gate.board import Waiting
from trialboot.core.loaders.menu import (
    KNOWN_GOOD,
    Menu,
    MenuEntry,
    Resolved,
    next_entry,
    wanted_entry,
    without_once,
)
from trialboot.core.trial.actions import (
    PIN_ACTIONS,
    Action,
    BootOnce,
    ForgetOnce,
    GiveUp,
    Keep,
    PinKnownGood,
    Repair,
    Secure,
    Unpin,
)
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.values import Choice, Decision, Trial, guard_of
from trialboot.core.words import Phase, shown
from trialboot.host.door import Host
from trialboot.host.hashes import Cache
from trialboot.host.output import complain
from trialboot.loaders import inherited, own_entry
from trialboot.loaders.choice import NO_ENTRY, loader_of, loader_to_give_back
from trialboot.loaders.entries import check_bootable
from trialboot.loaders.interface import Loader
from trialboot.loaders.menu_files import read_menu
from trialboot.nextboot import way_back
from trialboot.nextboot.boot_marks import end_marks, renew_marks
from trialboot.nextboot.waiting import asks_others
from trialboot.readers.critical_work import read_work
from trialboot.workers import service
from trialboot.workers.keeping import keep, keep_again, missing_file
from trialboot.writers import apt_protection, hash_cache, store
from trialboot.writers.vault import (
    boot_sets,
    linked_modules,
    module_trees,
    own_files,
    parts,
    second_initrd,
)


def work(host: Host) -> None:
    """Perform the actions that the stored decision has for this worker, and tidy the vault."""
    decision = store.read_decision(host)
    if not isinstance(decision, Decision):
        # Without it no boot set would count as needed, and all would be deleted.
        raise StoreError(decision.why if decision else "there is no record of what to do")
    actions = tuple(takewhile(lambda action: isinstance(action, PIN_ACTIONS), decision.todo))
    if partition := way_back.lost_partition(host):
        _perform_without(host, partition, decision.trial, actions)
        return
    gives_back = any(isinstance(action, Unpin) for action in actions)
    find = loader_to_give_back if gives_back else loader_of
    loader = find(host, read_menu(host))
    if isinstance(loader, Unknown):
        raise (NotGivenBackError if gives_back else LoaderError)(loader.why)
    cache = hash_cache.load(host)
    loaded = dict(cache)
    _clean_entries(host)
    with suppress(OSError):  # a vault that cannot be read is reported when it is needed
        _unlink_initrds(host, decision.trial)
    if decision.trial.phase is not Phase.ARMED:
        _forget_waiting(host)
    for action in actions:
        _perform_decided(host, loader, decision.trial, action, cache)
    with suppress(OSError):  # the next run tries again
        _drop_unneeded(host, decision.trial, cache)
    if cache != loaded:
        with suppress(StoreError):  # without the cache the next run only takes longer
            hash_cache.save(host, cache)


def _perform_without(host: Host, partition: str, trial: Trial, actions: Sequence[Action]) -> None:
    """Perform actions although the boot loader's files are not mounted.

    Only what a restart does by itself is possible: ending the one-shot and booting the known-good.
    """
    lost = f"{partition} is not mounted in this boot"
    for action in actions:
        match action:
            case Secure() | ForgetOnce():
                if isinstance(action, Secure):
                    _check_idle(host)
                if why := way_back.why_not_back(host, trial.known_good):
                    raise LoaderError(
                        f"{lost}, and a restart may not end on the known-good: {why}"
                    )
                complain(f"{lost}: a restart ends on the known-good, as the last shutdown saw")
            case Keep():
                raise VaultError(f"{lost}: nothing can be kept for the boot loader")
            case _:
                raise LoaderError(f"{lost}: the boot loader's files are there")


def _clean_entries(host: Host) -> None:
    """Remove our kernel arguments from the host's own entries, before one is kept or booted.

    An entry inherits them if the known-good was running when kernel-install wrote it.
    """
    try:
        for entry in inherited.clean_entries(host):
            complain(f"{entry}: removed arguments inherited from the known-good")
    except LoaderError as error:
        complain(f"it still has arguments inherited from the known-good: {error}")


def _unlink_initrds(host: Host, trial: Trial) -> None:
    """Copy kept initrds that are hard links, if dracut is new here and would write into them."""
    good = trial.known_good.fingerprint if trial.known_good else ""
    # The known-good first: there may be room for only one copy.
    for fingerprint in sorted(boot_sets.kept(host), key=lambda kept: kept != good):
        with suppress(VaultError):  # a damaged boot set is reported when it is needed
            own_files.own_initrds(host, fingerprint)


def _drop_unneeded(host: Host, trial: Trial, cache: Cache) -> None:
    """Delete all boot sets but the known-good, the one before it and the candidate."""
    candidate = trial.candidate.boot_set if trial.candidate else None
    needed = {each.fingerprint for each in (trial.known_good, trial.previous, candidate) if each}
    for fingerprint in boot_sets.stored(host):
        if fingerprint not in needed:
            with suppress(VaultError):  # the next run tries again
                boot_sets.drop(host, fingerprint, cache)
    with suppress(VaultError):
        boot_sets.finish_interrupted(host)


def _perform_decided(
    host: Host, loader: Loader, trial: Trial, action: Action, cache: Cache
) -> None:
    """Perform an action. If the known-good cannot be repaired, give the host's default back."""
    if isinstance(action, BootOnce):
        if other := _set_meanwhile(host, loader.state(), trial):
            renew_marks(host)
            complain(f"somebody has set «{other}» to boot once meanwhile: our one-shot waits")
            return
        if trial.candidate and asks_others(host):
            _let_wait(host, loader, trial.candidate)
            return
    try:
        perform(host, loader, action, cache)
    except VaultError as error:
        # During or after a failed trial, the host's own default is what is tried, or what failed.
        is_calm = trial.phase is Phase.STEADY and not trial.condemned
        if not isinstance(action, Repair) or not is_calm:
            raise
        raise VaultError(f"{error}{_give_back(host, loader, trial)}") from error


def _set_meanwhile(host: Host, menu: Menu, trial: Trial) -> str:
    """Return the entry that somebody has set to boot once since the snapshot, or an empty string.

    A boot set is kept between the snapshot and this check, which may take a minute.
    """
    once = next_entry(menu) if menu.once else None
    outlook = store.OUTLOOK.load(host)
    seen = outlook.once if isinstance(outlook, Outlook) else Unknown("no snapshot")
    if not isinstance(once, Resolved) or isinstance(seen, Unknown):
        return ""
    ours = (seen, trial.candidate, trial.replaced, trial.drill, guard_of(trial))
    known = {each.entry for each in ours if each}
    return "" if once.entry.id in known else once.entry.id


def _forget_waiting(host: Host) -> None:
    """Delete the waiting one-shot. A failure is harmless: a reboot only tries what is armed."""
    service.save_if_possible(lambda: store.WAITING.remove(host))


def _let_wait(host: Host, loader: Loader, candidate: Choice) -> None:
    """Store that the candidate waits for permission. Until then the boot loader has no one-shot.

    Like a one-shot that is set at once, this replaces any other one-shot.
    """
    loader.forget_once()
    waiting = Waiting(entry=candidate.entry, fingerprint=candidate.boot_set.fingerprint)
    store.WAITING.save(host, waiting)


def perform(host: Host, loader: Loader, action: Action, cache: Cache) -> None:
    """Perform one action, which may be done twice. Hashes of files are added to the cache."""
    match action:
        case Keep(boot_set, entry):
            keep(host, loader, Choice(entry=entry, boot_set=boot_set), cache)
        case PinKnownGood(boot_set):
            boot_sets.verify(host, boot_set.fingerprint)
            _boot_kept(host, loader, boot_set)
        case Repair(boot_set):
            _repair(host, loader, boot_set, cache)
        case Secure(boot_set):
            _secure(host, loader, boot_set)
        case GiveUp(boot_set):
            with suppress(VaultError):  # the next run deletes what the record does not name
                boot_sets.drop(host, boot_set.fingerprint, cache)
        case _:
            _perform_on_loader(host, loader, action)


def _perform_on_loader(host: Host, loader: Loader, action: Action) -> None:
    match action:
        case BootOnce(entry):
            store.WAITING.remove(host)
            renew_marks(host)
            loader.boot_once(entry)
        case ForgetOnce(spent=True):
            _tidy_once(loader)
        case ForgetOnce():
            _forget_waiting(host)
            loader.forget_once()
        case Unpin():
            _unpin(host, loader)
        case _:
            raise LoaderError(f"{type(action).__name__} is not the pin worker's")


def _unpin(host: Host, loader: Loader) -> None:
    """Give the boot loader back to the host. Raises `NotGivenBackError`."""
    menu = read_menu(host)
    if isinstance(menu, Menu) and not menu.entries:  # our files on its partition would stay
        raise NotGivenBackError(NO_ENTRY)
    try:
        loader.remove()
    except (TrialbootError, OSError) as error:
        raise NotGivenBackError(str(error)) from error
    service.save_if_possible(lambda: end_marks(host))
    try:
        apt_protection.unprotect(host)
    except HostError as error:
        complain(f"autoremove still spares the known-good's packages: {error}")


def _repair(host: Host, loader: Loader, boot_set: BootSet, cache: Cache) -> None:
    """Put back what the known-good has lost: its kept files, modules, menu entry and default."""
    boot_sets.finish_interrupted(host)
    try:
        boot_sets.verify(host, boot_set.fingerprint)
    except VaultError as error:
        complain(f"{error}: the boot set {shown(boot_set.fingerprint)} is kept again")
        keep_again(host, loader, boot_set, cache, str(error))
        boot_sets.verify(host, boot_set.fingerprint)
    with ExitStack() as stack:
        # All five steps run even if one fails: without its modules it still has its initrd.
        stack.callback(_boot_kept, host, loader, boot_set)
        stack.callback(own_files.own_initrds, host, boot_set.fingerprint)
        stack.callback(linked_modules.add_linked, host, boot_set, cache)
        stack.callback(second_initrd.compress_misplaced, host, boot_set.fingerprint)
        restored = module_trees.restore_modules(host, boot_set, cache)
        if restored:
            complain(restored)


def _give_back(host: Host, loader: Loader, trial: Trial) -> str:
    """Give the host's default back if ours names a missing file; return a text for the error.

    A boot without a trial is better than a menu that waits for input. But the host's own default
    must have all its files, or nothing is gained. At rest only a drill has a one-shot of ours, so
    any other pending one-shot stays.
    """
    try:
        menu = without_once(loader.state())
        ours = next_entry(menu)
        if isinstance(ours, Unknown) or ours.entry.id != KNOWN_GOOD:
            return ""
        if not missing_file(host, ours.entry):
            return ""
        own = _own_default(host, menu)
        if trial.drill:
            loader.forget_once()
        _tidy_once(loader)
        loader.remove()
    except LoaderError as error:
        return f"; the default names a file that is gone, and stays: {error}"
    return f"; until then the boot loader is the host's own again, with «{own.id}»"


def _own_default(host: Host, menu: Menu) -> MenuEntry:
    """Return what the host boots without us. Raises `LoaderError` if a file of it is missing."""
    own = wanted_entry(menu)
    if isinstance(own, Unknown):
        raise LoaderError(own.why)
    check_bootable(host, own.entry)
    return own.entry


def _tidy_once(loader: Loader) -> None:
    """Delete the remains of a one-shot that has booted. One that is still pending is not ours."""
    try:
        if not loader.state().once:
            loader.forget_once()
    except LoaderError as error:
        # This must not delay the verdict: the remains boot the default, and the next one-shot
        # replaces them.
        complain(f"something is left of the one-shot: {error}")


def _secure(host: Host, loader: Loader, boot_set: BootSet) -> None:
    """Make sure that the next boot is this kept boot set, before an automatic reboot.

    Damaged files (`VaultError`) always prevent the reboot, because whatever would boot instead has
    not proven itself. A failed write (a full or read-only /boot, a broken environment block) does
    not, if the files on disk lead to the known-good as it was kept: the default was set and read
    back when the trial was armed, and the loader itself has deleted the one-shot. If they lead
    elsewhere, lead to an edited entry, or are not understood, there is no reboot, and the daemon
    tries again.
    """
    _check_idle(host)
    if not loader.state().entries:  # not a VaultError, which would end all rollback attempts
        raise LoaderError(f"a restart may not end on the known-good: {NO_ENTRY}")
    boot_sets.verify(host, boot_set.fingerprint)
    boot_kept: Callable[[], None] = partial(_boot_kept, host, loader, boot_set)
    failed = dict.fromkeys(filter(None, map(_failure_of, (loader.forget_once, boot_kept))))
    for why in failed:
        complain(f"before the rollback: {why}")
    menu = loader.state()
    kept = parts.boot_files(host, boot_set.fingerprint)
    edits = own_entry.edits_in_menu(host, menu, kept) if failed else ()
    reached = next_entry(menu)
    if isinstance(reached, Unknown):
        raise LoaderError(f"a restart may not end on the known-good: {reached.why}")
    if reached.entry.id != KNOWN_GOOD or menu.known_good != boot_set.fingerprint:
        raise LoaderError(f"a restart would end on «{reached.entry.id}»: {reached.why}")
    missing = missing_file(host, reached.entry)
    for why in filter(None, (missing, *edits)):
        raise LoaderError(f"a restart may not end on the known-good: {why}")


def _check_idle(host: Host) -> None:
    """Raise `HostError` if a reset would interrupt other work."""
    if work := read_work(host):
        why = work.why if isinstance(work, Unknown) else f"{work} must not be cut off"
        raise HostError(f"the reboot into the known-good waits: {why}")


def _failure_of(write: Callable[[], None]) -> str:
    """Write to the boot loader; return why that failed, or an empty string."""
    try:
        write()
    except (LoaderError, OSError) as error:
        return str(error)
    return ""


def _boot_kept(host: Host, loader: Loader, boot_set: BootSet) -> None:
    """Make a kept boot set the known-good entry and the default; protect its packages."""
    loader.install(parts.boot_files(host, boot_set.fingerprint))
    loader.make_default(KNOWN_GOOD)
    try:
        apt_protection.protect(host, boot_set.release)
    except HostError as error:
        # The vault has all files, so the packages are not needed.
        complain(f"autoremove may take the known-good's packages: {error}")


if __name__ == "__main__":
    sys.exit(service.run("pin", work))
