"""trialboot-pin.service: writes to the boot loader and the boot store on behalf of the daemon.

It performs the first loader and boot store actions of the stored decision, and nothing else. It
may run twice for the same actions. Its rules are in `core/trial/execution/known_good_pinning.py`,
`core/rollout/one_shot_permission.py` and `core/trial/execution/rollback_check.py`.
"""

import sys
from collections.abc import Callable, Sequence
from contextlib import ExitStack, suppress
from functools import partial

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import (
    BootStoreError,
    HostError,
    LoaderError,
    NotGivenBackError,
    StoreError,
    TrialbootError,
)
from trialboot.core.menus.menu import (
    CANDIDATE,
    KNOWN_GOOD,
    Menu,
    kept_candidate_fingerprint,
    resolve_wanted_entry,
    without_one_shot,
)
from trialboot.core.rollout import one_shot_permission
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.trial.actions import (
    Action,
    BootOnce,
    Discard,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Repair,
    SecureRollback,
    Unpin,
)
from trialboot.core.trial.execution import known_good_pinning, rollback_check
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.host.file_systems.hashes import Cache
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.loaders import copied_kernel_arguments, known_good_entry_edits
from trialboot.loaders.detection import (
    NO_ENTRY,
    find_loader_even_if_menu_unreadable,
    loader_for_menu,
)
from trialboot.loaders.entry_checks import require_bootable_entry
from trialboot.loaders.errors import raise_if_unknown
from trialboot.loaders.interface import Loader
from trialboot.loaders.menu_files import read_menu
from trialboot.readers.uninterruptible_work import find_work_unsafe_to_interrupt
from trialboot.records import fleet_records, next_and_past_boot_records, trial_records
from trialboot.snapshot import rollback_safety
from trialboot.snapshot.boot_marker_files import disable_boot_markers, reset_boot_markers
from trialboot.snapshot.update_awaiting_turn import needs_fleet_permission
from trialboot.workers import service
from trialboot.workers.keep_boot_sets import (
    keep_menu_entry_files,
    repair_kept_boot_set,
    why_entry_file_missing,
)
from trialboot.writers import apt_protection, hash_cache
from trialboot.writers.boot_store import (
    boot_sets,
    initrd_hard_links,
    kept_parts,
    linked_modules,
    module_trees,
    second_initrd,
)


def work(host: Host) -> None:
    """Perform this worker's actions of the stored decision, and tidy the boot store."""
    decision = trial_records.read_decision(host)
    if not isinstance(decision, Decision):
        # Without it no boot set would count as needed, and all would be deleted.
        raise StoreError(decision.why if decision else "there is no record of what to do")
    actions = known_good_pinning.next_pin_worker_batch(decision)
    if partition := rollback_safety.find_unmounted_boot_partition(host):
        _handle_actions_if_boot_not_mounted(host, partition, decision.trial, actions)
        return
    gives_back = known_good_pinning.has_unpin_action(actions)
    find = find_loader_even_if_menu_unreadable if gives_back else loader_for_menu
    menu = read_menu(host)
    loader = find(host, menu)
    if isinstance(loader, Unknown):
        raise (NotGivenBackError if gives_back else LoaderError)(loader.why)
    cache = hash_cache.load(host)
    loaded = dict(cache)
    _remove_inherited_kernel_arguments(host)
    with suppress(OSError):  # a boot store that cannot be read is reported when it is needed
        _break_hard_links_of_kept_initrds(host, decision.trial)
    if not one_shot_permission.should_keep_deferred_one_shot(decision.trial):
        _delete_record_of_waiting_one_shot(host)
    for action in actions:
        _perform_action_with_safeguards(host, loader, decision.trial, action, cache)
    _remove_obsolete_candidate_entry(loader, decision.trial, menu)
    with suppress(OSError):  # the next run tries again
        _delete_unneeded_boot_sets(host, decision.trial, cache)
    if cache != loaded:
        with suppress(StoreError):  # without the cache the next run only takes longer
            hash_cache.save(host, cache, loaded)


def _handle_actions_if_boot_not_mounted(
    host: Host, partition: str, trial: Trial, actions: Sequence[Action]
) -> None:
    """Perform actions although the boot loader's files are not mounted."""
    lost = f"{partition} is not mounted in this boot"
    for action in actions:
        if refusal := known_good_pinning.unmounted_partition_error(action, lost):
            raise refusal
        if isinstance(action, SecureRollback):
            _raise_if_critical_work_running(host)
        if why := rollback_safety.why_rollback_unsafe_without_menu(host, trial.known_good):
            raise LoaderError(
                f"{lost}, and {rollback_check.format_uncertain_rollback_message(why)}"
            )
        print_error(f"{lost}: a restart ends on the known-good, as the last shutdown saw")


def _remove_inherited_kernel_arguments(host: Host) -> None:
    """Remove our kernel arguments from the host's own entries, before one is kept or booted.

    An entry inherits them if the known-good was running when kernel-install wrote it.
    """
    try:
        for entry in copied_kernel_arguments.strip_inherited_arguments(host):
            print_error(f"{entry}: removed arguments inherited from the known-good")
    except LoaderError as error:
        print_error(f"it still has arguments inherited from the known-good: {error}")


def _break_hard_links_of_kept_initrds(host: Host, trial: Trial) -> None:
    """Copy kept initrds that are hard links, if dracut is new here and would write into them."""
    for fingerprint in known_good_pinning.sort_known_good_first(
        boot_sets.list_kept_fingerprints(host), trial
    ):
        with suppress(BootStoreError):  # a damaged boot set is reported when it is needed
            initrd_hard_links.break_hard_links_of_initrds(host, fingerprint)


def _remove_obsolete_candidate_entry(loader: Loader, trial: Trial, before: Menu | Unknown) -> None:
    """Delete our second entry if the menu had one `before` the actions, and nothing needs it."""
    if isinstance(before, Menu) and kept_candidate_fingerprint(before):
        with suppress(LoaderError, OSError):  # nothing leads to it, and the next run tries again
            if known_good_pinning.is_candidate_entry_obsolete(trial, loader.state()):
                loader.remove_candidate()


def _delete_unneeded_boot_sets(host: Host, trial: Trial, cache: Cache) -> None:
    """Delete the boot sets that the trial no longer needs."""
    needed = known_good_pinning.boot_sets_to_keep(trial)
    for fingerprint in boot_sets.list_kept_and_leftover_fingerprints(host):
        if fingerprint not in needed:
            with suppress(BootStoreError):  # the next run tries again
                boot_sets.delete_boot_set(host, fingerprint, cache)
    with suppress(BootStoreError):
        boot_sets.clean_up_after_interruption(host)


def _perform_action_with_safeguards(
    host: Host, loader: Loader, trial: Trial, action: Action, cache: Cache
) -> None:
    """Perform an action. If the known-good cannot be repaired, give the host's default back."""
    if isinstance(action, BootOnce):
        if other := one_shot_permission.find_new_foreign_one_shot(
            loader.state(), next_and_past_boot_records.NEXT_BOOT.load(host), trial
        ):
            reset_boot_markers(host)
            print_error(f"somebody has set «{other}» to boot once meanwhile: our one-shot waits")
            return
        if kept := known_good_pinning.boot_set_for_candidate_entry(trial):
            loader.install_candidate(kept_parts.boot_files(host, kept, CANDIDATE))
        if waiting := one_shot_permission.defer_one_shot_until_turn(
            trial, asks=needs_fleet_permission(host)
        ):
            loader.clear_one_shot()  # like a one-shot that is set at once, it replaces any other
            fleet_records.WAITING.save(host, waiting)
            return
    try:
        perform_action(host, loader, action, cache)
    except BootStoreError as error:
        if not known_good_pinning.may_restore_host_default(trial, action):
            raise
        raise BootStoreError(
            f"{error}{_unpin_if_default_is_broken(host, loader, trial)}"
        ) from error


def _delete_record_of_waiting_one_shot(host: Host) -> None:
    """Delete the waiting one-shot. A failure is harmless: a reboot only tries what is armed."""
    service.save_if_possible(lambda: fleet_records.WAITING.remove(host))


def perform_action(host: Host, loader: Loader, action: Action, cache: Cache) -> None:
    """Perform one action, which may be done twice. Hashes of files are added to the cache."""
    match action:
        case Keep(boot_set, entry):
            keep_menu_entry_files(
                host, loader, BootSetWithEntry(entry=entry, boot_set=boot_set), cache
            )
        case PinKnownGood(boot_set):
            boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
            _pin_kept_boot_set(host, loader, boot_set)
        case Repair(boot_set):
            _repair_known_good(host, loader, boot_set, cache)
        case SecureRollback(boot_set):
            _ensure_known_good_boots_next(host, loader, boot_set)
        case Discard(boot_set):
            with suppress(BootStoreError):  # the next run deletes what the record does not name
                boot_sets.delete_boot_set(host, boot_set.fingerprint, cache)
        case _:
            _perform_loader_action(host, loader, action)


def _perform_loader_action(host: Host, loader: Loader, action: Action) -> None:
    match action:
        case BootOnce(entry):
            fleet_records.WAITING.remove(host)
            reset_boot_markers(host)
            loader.boot_once(entry)
        case ForgetOnce(spent=True):
            _clear_used_one_shot(loader)
        case ForgetOnce():
            _delete_record_of_waiting_one_shot(host)
            loader.clear_one_shot()
        case Unpin():
            _unpin_boot_loader(host, loader)
        case _:
            raise LoaderError(f"{type(action).__name__} is not the pin worker's")


def _unpin_boot_loader(host: Host, loader: Loader) -> None:
    """Give the boot loader back to the host. Raises `NotGivenBackError`."""
    if known_good_pinning.is_menu_empty(read_menu(host)):  # our files on its partition would stay
        raise NotGivenBackError(NO_ENTRY)
    try:
        loader.remove()
    except (TrialbootError, OSError) as error:
        raise NotGivenBackError(str(error)) from error
    service.save_if_possible(lambda: disable_boot_markers(host))
    try:
        apt_protection.unprotect_kernel_packages(host)
    except HostError as error:
        print_error(f"autoremove still spares the known-good's packages: {error}")


def _repair_known_good(host: Host, loader: Loader, boot_set: BootSet, cache: Cache) -> None:
    """Put back what the known-good has lost: its kept files, modules, menu entry and default."""
    boot_sets.clean_up_after_interruption(host)
    try:
        boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
    except BootStoreError as error:
        print_error(
            f"{error}: the boot set {short_fingerprint(boot_set.fingerprint)} is kept again"
        )
        repair_kept_boot_set(host, loader, boot_set, cache, str(error))
        boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
    with ExitStack() as stack:
        # All five steps run even if one fails: without its modules it still has its initrd.
        stack.callback(_pin_kept_boot_set, host, loader, boot_set)
        stack.callback(initrd_hard_links.break_hard_links_of_initrds, host, boot_set.fingerprint)
        stack.callback(linked_modules.add_symlinked_modules_to_boot_store, host, boot_set, cache)
        stack.callback(second_initrd.compress_initrd_if_misaligned, host, boot_set.fingerprint)
        restored = module_trees.restore_missing_modules(host, boot_set, cache)
        if restored:
            print_error(restored)


def _unpin_if_default_is_broken(host: Host, loader: Loader, trial: Trial) -> str:
    """Give the host's default back if ours names a missing file; return a text for the error.

    The host's own default must have all its files, or nothing is gained.
    """
    try:
        menu = without_one_shot(loader.state())
        if not _find_missing_known_good_file(host, menu):
            return ""
        own = raise_if_unknown(resolve_wanted_entry(menu)).entry
        require_bootable_entry(host, own)
        _perform_loader_action(
            host, loader, known_good_pinning.make_one_shot_cleanup_action(trial)
        )
        loader.remove()
    except LoaderError as error:
        return f"; the default names a file that is gone, and stays: {error}"
    return f"; until then the boot loader is the host's own again, with «{own.id}»"


def _find_missing_known_good_file(host: Host, menu: Menu) -> str:
    """Return which file of our entry is missing, if that entry boots next; or an empty string."""
    ours = known_good_pinning.next_entry_if_it_is_known_good(menu)
    return why_entry_file_missing(host, ours) if ours else ""


def _clear_used_one_shot(loader: Loader) -> None:
    """Delete the remains of a one-shot that has booted."""
    try:
        if one_shot_permission.may_clean_up_consumed_one_shot(loader.state()):
            loader.clear_one_shot()
    except LoaderError as error:
        # This must not delay the verdict: the remains boot the default, and the next one-shot
        # replaces them.
        print_error(f"something is left of the one-shot: {error}")


def _ensure_known_good_boots_next(host: Host, loader: Loader, boot_set: BootSet) -> None:
    """Make sure that the next boot is this kept boot set, before an automatic reboot.

    Damaged files (`BootStoreError`) always prevent the reboot, because whatever would boot instead
    has not proven itself. After a failed write, what is on disk decides.
    """
    _raise_if_critical_work_running(host)
    if known_good_pinning.is_menu_empty(
        loader.state()
    ):  # not a BootStoreError, which would end all rollback attempts
        raise LoaderError(rollback_check.format_uncertain_rollback_message(NO_ENTRY))
    boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
    boot_kept: Callable[[], None] = partial(_pin_kept_boot_set, host, loader, boot_set)
    failed = dict.fromkeys(
        filter(None, map(_try_writing_boot_loader, (loader.clear_one_shot, boot_kept)))
    )
    for why in failed:
        print_error(f"before the rollback: {why}")
    menu = loader.state()
    kept = kept_parts.boot_files(host, boot_set.fingerprint)
    edits = known_good_entry_edits.find_foreign_edits_in_menu(host, menu, kept) if failed else ()
    faults = (_find_missing_known_good_file(host, menu), *edits)
    if why := rollback_check.why_reboot_may_not_load_known_good(menu, boot_set, faults):
        raise LoaderError(why)


def _raise_if_critical_work_running(host: Host) -> None:
    """Raise `HostError` if a reset would interrupt other work."""
    if why := rollback_check.why_rollback_waits(find_work_unsafe_to_interrupt(host)):
        raise HostError(why)


def _try_writing_boot_loader(write: Callable[[], None]) -> str:
    """Write to the boot loader; return why that failed, or an empty string."""
    try:
        write()
    except (LoaderError, OSError) as error:
        return str(error)
    return ""


def _pin_kept_boot_set(host: Host, loader: Loader, boot_set: BootSet) -> None:
    """Make a kept boot set the known-good entry and the default; protect its packages."""
    loader.install(kept_parts.boot_files(host, boot_set.fingerprint))
    loader.make_default(KNOWN_GOOD)
    try:
        apt_protection.protect_kernel_packages(host, boot_set.release)
    except HostError as error:
        # The boot store has all files, so the packages are not needed.
        print_error(f"autoremove may take the known-good's packages: {error}")


if __name__ == "__main__":  # pragma: no cover
    sys.exit(service.run_worker_main("pin", work))
