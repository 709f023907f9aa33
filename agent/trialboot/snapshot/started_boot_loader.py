"""Finds out what started before the kernel of this boot, and whether kernels need a signature.

The first snapshot of a boot stores it. Later, packages may have replaced the files.
"""

from contextlib import suppress

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import StoreError
from trialboot.core.menus.menu import MenuEntry
from trialboot.core.update.boot_loader_programs import BootPrograms, SignedKernels
from trialboot.core.update.host_snapshot import BootedSet, StartedLoaderPrograms
from trialboot.host.file_systems.hashes import cached_sha256
from trialboot.loaders.menu_files import menu_path_to_host_path
from trialboot.readers.boot_loader_programs import has_pe_signature
from trialboot.records.snapshot_records import STARTED_PROGRAMS
from trialboot.snapshot.boot_set_details import NextBootContext
from trialboot.snapshot.read_errors import try_read


def read_loader_programs_of_this_boot(
    context: NextBootContext, *, remember: bool
) -> BootPrograms | Unknown:
    """Return what started before this boot's kernel, and store it if `remember` is set."""
    kernel, now = context.kernel, context.snapshot.programs
    stored = STARTED_PROGRAMS.load(context.host)
    # kexec bypasses the boot loader, so the last one that ran belongs to an earlier boot.
    if isinstance(stored, StartedLoaderPrograms) and (
        stored.boot == kernel.boot or kernel.by_kexec
    ):
        return stored.programs
    if isinstance(now, Unknown):
        return now
    changed = try_read(lambda: _describe_file_changed_since_boot(context, now))
    if changed:
        return changed if isinstance(changed, Unknown) else Unknown(changed)
    if remember:
        # On a full disk each snapshot reads it again, as long as the files do not change.
        with suppress(StoreError):
            STARTED_PROGRAMS.save(
                context.host, StartedLoaderPrograms(boot=kernel.boot, programs=now)
            )
    return now


def read_kernel_signing_status(
    context: NextBootContext, booted: BootedSet | Unknown, following: MenuEntry
) -> SignedKernels | None:
    """Return whether the running and the next kernel are signed; None without Secure Boot.

    Also None if that is unknown for either kernel.
    """
    programs, menu = context.snapshot.programs, context.menu
    if isinstance(programs, Unknown) or not programs.is_verified:
        return None
    if isinstance(menu, Unknown) or isinstance(booted, Unknown):
        return None
    # Match by hash, not by entry: GRUB's first entry has the same id for each newest kernel.
    image = booted.detail.boot_set.kernel
    entry = next(
        (each for each in menu.entries if _entry_kernel_hash(context, each) == image), None
    )
    running = _is_entry_kernel_signed(context, entry) if entry else None
    after = _is_entry_kernel_signed(context, following)
    if running is None or after is None:
        return None
    return SignedKernels(running=running, following=after)


def _entry_kernel_hash(context: NextBootContext, entry: MenuEntry) -> str | Unknown:
    place = menu_path_to_host_path(context.host, entry.kernel)
    if isinstance(place, Unknown):
        return place
    part = entry.image.linux if entry.image else None
    return try_read(lambda: cached_sha256(context.host.path(place), context.cache, part))


def _is_entry_kernel_signed(context: NextBootContext, entry: MenuEntry) -> bool | None:
    place = menu_path_to_host_path(context.host, entry.kernel)
    signed = place if isinstance(place, Unknown) else has_pe_signature(context.host, place)
    return None if isinstance(signed, Unknown) else signed


def _describe_file_changed_since_boot(context: NextBootContext, programs: BootPrograms) -> str:
    """Return which file was written after this boot; empty if none. Raises `OSError`.

    Boot sectors have no timestamp, but grub-install writes the modules at the same time.
    """
    files = [each.place for each in programs.programs if not each.is_in_boot_sectors]
    if programs.modules:
        files.append(f"{programs.modules.folder}/normal.mod")
    for file in files:
        if context.host.path(file).stat().st_ctime > context.kernel.boot_time:
            return f"{file} has changed since this boot; a reboot makes it known"
    return ""
