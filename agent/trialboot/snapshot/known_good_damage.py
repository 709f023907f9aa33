"""Finds damage to the pinned known-good, and a lack of space in the boot store."""

from collections.abc import Iterator
from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import BootStoreError
from trialboot.core.menus.menu import KNOWN_GOOD, SYSTEMD_BOOT, Menu, why_default_not_pinned
from trialboot.core.trial.events import BootPartitionFull
from trialboot.core.trial.state import Trial, desired_loader_state
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.host.file_systems.hashes import cached_sha256, hash_tree, is_kernel_module_path
from trialboot.host.files import free_bytes
from trialboot.host.host import Host
from trialboot.loaders import known_good_entry_edits
from trialboot.snapshot.boot_set_details import NextBootContext, read_kept_boot_set_details
from trialboot.snapshot.read_errors import try_read, value_or_raise_host_error
from trialboot.snapshot.rollback_safety import find_unmounted_boot_partition
from trialboot.writers.boot_store import (
    file_layout,
    fips,
    free_space,
    initrd_hard_links,
    kept_parts,
    linked_modules,
    module_trees,
    second_initrd,
)


def find_known_good_damage(
    context: NextBootContext, trial: Trial, base: BootSetDetails | Unknown
) -> tuple[str, ...]:
    """Return what has changed on disk since the boot set in our menu entry was kept.

    No damage is reported while its partition is not mounted.
    """
    good = desired_loader_state(trial).default
    if good is None or find_unmounted_boot_partition(context.host):
        return ()
    if good != trial.known_good:
        base = read_kept_boot_set_details(context, good)
    return tuple(
        why
        for why in (
            *_find_boot_file_damage(context, good),
            *_find_initrd_damage(context, good),
            _why_hmac_file_damaged(context.host, good),
            _why_kept_firmware_damaged(context, good, base),
            *_find_module_tree_damage(context, good),
            *_find_menu_entry_damage(context, good),
        )
        if why
    )


def measure_missing_space_in_boot(context: NextBootContext, trial: Trial) -> int | Unknown:
    """Return the bytes that the next kernel update may lack, even without the previous set."""
    if not (trial.pinned and trial.known_good):
        return 0
    good, before = (
        kept_parts.kept_boot_files_folder(context.host, kept.fingerprint)
        for kept in (trial.known_good, trial.previous or trial.known_good)
    )

    def measure() -> int:
        lacking = free_space.count_bytes_lacking_for_package_run(good)
        return max(0, lacking - free_space.count_bytes_beyond_known_good(good, before))

    return try_read(measure)


def detect_space_needed_from_previous_known_good(
    context: NextBootContext, trial: Trial
) -> BootPartitionFull | None:
    """Return an event if the previous known-good uses space that package runs need.

    Also if it was already deleted to make space for a candidate, so that nothing returns to it.
    """
    good, before = trial.known_good, trial.previous
    if good is None or before is None:
        return None
    folders = [
        kept_parts.kept_boot_files_folder(context.host, kept.fingerprint)
        for kept in (good, before)
    ]
    has_good, has_before = (try_read(folder.exists) for folder in folders)
    why = try_read(lambda: free_space.why_old_boot_set_takes_needed_space(*folders))
    if has_good is True and has_before is False:
        why = "its kept files are gone"
    if isinstance(why, Unknown) or not why:
        return None
    return BootPartitionFull(at=context.snapshot.taken_at, fingerprint=before.fingerprint, why=why)


def boot_store_space_obstacles(host: Host, trial: Trial, wanted: BootSet) -> tuple[str, ...]:
    """Return why the wanted boot set could not be kept, if there still is no space for it."""
    lack = trial.lack
    if lack is None or lack.fingerprint != wanted.fingerprint:
        return ()
    free = try_read(lambda: free_bytes(host.path(lack.place)))
    return () if isinstance(free, Unknown) or free >= lack.enough else (lack.why,)


def _find_boot_file_damage(context: NextBootContext, good: BootSet) -> tuple[str, ...]:
    wanted = kept_parts.read_expected_boot_file_hashes(context.host, good.fingerprint)
    if isinstance(wanted, Unknown):
        return (wanted.why,)
    return tuple(_why_file_damaged(context, path, identity) for path, identity in wanted)


def _why_file_damaged(context: NextBootContext, path: str, identity: str) -> str:
    if try_read(lambda: context.host.exists(path)) is False:
        return f"{path} is gone"
    current = try_read(lambda: cached_sha256(context.host.path(path), context.cache))
    # A file that cannot be read now may still be intact.
    has_changed = isinstance(current, str) and current != identity
    return f"{path} has changed since it was kept" if has_changed else ""


def _find_initrd_damage(context: NextBootContext, good: BootSet) -> Iterator[str]:
    """Yield each kept initrd that dracut would overwrite, or that the kernel would not find.

    Those that dracut would overwrite are repaired before it runs. The one that the kernel may not
    find is the second initrd, which mounts the kept firmware and modules.
    """
    shared = try_read(
        lambda: initrd_hard_links.find_hard_linked_initrds(context.host, good.fingerprint)
    )
    for path in () if isinstance(shared, Unknown) else shared:
        yield f"the kept {path.name} is hard-linked to a file that dracut overwrites"
    # GRUB pads each initrd.
    is_padded = not (isinstance(context.menu, Menu) and context.menu.loader == SYSTEMD_BOOT)
    misplaced = try_read(
        lambda: second_initrd.is_second_initrd_misaligned(
            context.host, good.fingerprint, is_padded=is_padded
        )
    )
    yield f"the kernel does not find the kept {kept_parts.SECOND}" if misplaced is True else ""


def _why_hmac_file_damaged(host: Host, good: BootSet) -> str:
    why = try_read(
        lambda: fips.why_fips_boot_would_halt(
            host, value_or_raise_host_error(kept_parts.read_manifest(host, good.fingerprint))
        )
    )
    return "" if isinstance(why, Unknown) else why


def _why_kept_firmware_damaged(
    context: NextBootContext, good: BootSet, base: BootSetDetails | Unknown
) -> str:
    folder = file_layout.kept_firmware_path(good.fingerprint)
    if try_read(lambda: context.host.exists(folder)) is False:
        return f"{folder} is gone"
    if isinstance(base, Unknown) or hash_file_tree(base.firmware) == good.firmware:
        return ""
    return "the kept firmware files have changed since they were kept"


def _find_module_tree_damage(context: NextBootContext, good: BootSet) -> Iterator[str]:
    """Compare the kept modules with what was kept, and the installed tree with the kept one.

    By hash: the kept modules are links, and some tools write to files in place.
    """
    folder, names = context.host.path(file_layout.kept_modules_path(good)), None
    kept = try_read(lambda: hash_tree(folder, cache=context.cache, links=context.links))
    if not isinstance(kept, Unknown):  # an old version kept it without modules
        names = tuple(name for name, _ in kept.files)
        modules = replace(
            kept, files=tuple(file for file in kept.files if is_kernel_module_path(file[0]))
        )
        yield linked_modules.why_kept_modules_damaged(context.host, good, modules)
    try:
        lost = module_trees.list_missing_module_files(context.host, good, names)
    except BootStoreError as error:
        yield str(error)
    else:
        more = f" (and {len(lost) - 1} more files)" if len(lost) > 1 else ""
        yield f"/lib/modules/{good.release} lacks {lost[0]}{more}" if lost else ""


def _find_menu_entry_damage(context: NextBootContext, good: BootSet) -> tuple[str, ...]:
    """Return what is wrong with the known-good's entry, or that it is not the default any more.

    Tools that add an argument to every entry add it here too, so an argument that causes a panic
    would be in both the candidate and the fallback. If somebody else has changed the default, that
    entry is tried as `wanted`.
    """
    menu = context.menu
    if isinstance(menu, Unknown):
        return ()
    if menu.known_good != good.fingerprint:
        if any(entry.id == KNOWN_GOOD for entry in menu.entries):
            return ("its boot entry no longer names its boot set",)
        return ("the boot menu has no entry for the known-good any more",)
    against = why_default_not_pinned(menu)
    default = () if isinstance(against, Unknown) else (against,)
    try:
        kept = kept_parts.boot_files(context.host, good.fingerprint)
    except BootStoreError:
        return default  # reported by `_find_boot_file_damage`
    edits = try_read(
        lambda: known_good_entry_edits.find_foreign_edits_to_known_good(context.host, menu, kept)
    )
    return default if isinstance(edits, Unknown) else (*edits, *default)
