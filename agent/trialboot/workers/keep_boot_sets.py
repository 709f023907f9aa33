"""Copies boot sets to the boot store, from menu entries' files or from what is left of them."""

import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import replace
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.daemon_paths import STATE
from trialboot.core.errors import BootStoreError, BootStoreFullError, HostError
from trialboot.core.menus.menu import MenuEntry
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.trial.execution.known_good_pinning import (
    boot_set_to_evict,
    find_firmware_substitution,
)
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.firmware_substitution import FirmwareSubstitution
from trialboot.host.file_systems.bind_mounts import FIRMWARE, MODULES
from trialboot.host.file_systems.file_trees import copy_byte_range
from trialboot.host.file_systems.hashes import Cache
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.loaders.interface import Loader
from trialboot.loaders.menu_files import menu_path_to_host_path
from trialboot.loaders.systemd_boot_files import is_secure_boot_enabled
from trialboot.records import next_and_past_boot_records
from trialboot.snapshot.firmware_to_try import build_extra_initrds, read_files_from_initrd
from trialboot.writers.boot_store import boot_sets, intact_parts
from trialboot.writers.boot_store.boot_sets import BootSetSources
from trialboot.writers.boot_store.file_layout import kept_firmware_path

_UNPACKED: Final = f"{STATE}/unpacked"


def keep_menu_entry_files(
    host: Host, loader: Loader, target: BootSetWithEntry, cache: Cache
) -> None:
    """Keep what a menu entry boots. Raises `BootStoreError`."""
    boot_set = target.boot_set
    if boot_set.fingerprint in boot_sets.list_kept_fingerprints(host):
        with suppress(BootStoreError):  # a damaged one is kept again, from the entry's files
            boot_sets.verify_kept_boot_set(host, boot_set.fingerprint)
            return
    plan = find_firmware_substitution(next_and_past_boot_records.NEXT_BOOT.load(host), target)
    name = plan.entry if plan else target.entry
    entry = next((each for each in loader.state().entries if each.id == name), None)
    if entry is None:
        raise BootStoreError(f"the boot menu has no entry «{name}» any more: nothing to keep")
    with reraise_oserror_as(BootStoreError), ExitStack() as stack:
        files = stack.enter_context(_locate_or_unpack_kernel_and_initrds(host, entry))
        sources = _locate_boot_set_parts_on_host(host, entry, files, boot_set.release)
        if plan:
            stack.enter_context(_temporary_folder(host))
            sources = _with_known_good_firmware(host, sources, plan)
        _store_boot_set_evicting_if_full(host, loader, boot_set, sources, cache)


def _with_known_good_firmware(
    host: Host, sources: BootSetSources, plan: FirmwareSubstitution
) -> BootSetSources:
    """Write the extra initrds to the temporary folder, and add them and the kept files."""

    def write(name: str, content: bytes) -> tuple[str, ...]:
        host.path(f"{_UNPACKED}/{name}").write_bytes(content)
        return (f"{_UNPACKED}/{name}",) if content else ()

    try:
        first, last = build_extra_initrds(host, plan, sources.initrds)
        copies = read_files_from_initrd(host, plan)
    except HostError as error:
        raise BootStoreError(f"the known-good's firmware cannot be read: {error}") from error
    kept = kept_firmware_path(plan.source.fingerprint)
    substitutes = {path: f"{kept}/{path}" for path in plan.files}
    for number, (path, content) in enumerate(copies.items()):
        substitutes[path] = f"{_UNPACKED}/copy-{number}"
        if content is not None:
            write(f"copy-{number}", content)
    return replace(
        sources,
        initrds=(*write("microcode", first), *sources.initrds, *write("firmware", last)),
        substitutes=tuple(substitutes.items()),
    )


def _store_boot_set_evicting_if_full(
    host: Host, loader: Loader, boot_set: BootSet, sources: BootSetSources, cache: Cache
) -> None:
    """Keep a boot set. If space runs out, delete others, but never the one the menu boots."""
    try:
        boot_sets.keep_boot_set(host, boot_set, sources, cache)
    except BootStoreFullError as error:
        other = boot_set_to_evict(
            boot_sets.list_kept_fingerprints(host), boot_set.fingerprint, loader.state()
        )
        if other is None:
            raise
        print_error(f"{error}; deleting the boot set {short_fingerprint(other)}")
        boot_sets.delete_boot_set(host, other, cache)
        _store_boot_set_evicting_if_full(host, loader, boot_set, sources, cache)


@contextmanager
def _locate_or_unpack_kernel_and_initrds(host: Host, entry: MenuEntry) -> Iterator[list[str]]:
    """Yield the paths of an entry's kernel and initrds. Those of a unified image are unpacked.

    Boot sets are compared by content, so the unpacked files are still the same boot set.
    """
    missing = why_entry_file_missing(host, entry)
    if missing:
        raise BootStoreError(missing)
    paths = (menu_path_to_host_path(host, file) for file in (entry.kernel, *entry.initrds))
    files = [path for path in paths if isinstance(path, str)]
    if entry.image is None:
        yield files
        return
    if is_secure_boot_enabled(host):
        raise BootStoreError(
            f"«{entry.id}» is a unified image, and Secure Boot is on: its kernel need not boot "
            "apart from it, so it is not kept"
        )
    with _temporary_folder(host) as folder:
        for name, part in entry.image.files.items():
            copy_byte_range(host.path(files[0]), part, folder / name)
        yield [f"{_UNPACKED}/{name}" for name in entry.image.files]


@contextmanager
def _temporary_folder(host: Host) -> Iterator[Path]:
    folder = host.path(_UNPACKED)
    shutil.rmtree(folder, ignore_errors=True)  # a power cut may have left it
    try:
        folder.mkdir(parents=True, mode=0o700)
        yield folder
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def why_entry_file_missing(host: Host, entry: MenuEntry) -> str:
    """Return which file of an entry cannot be found, or an empty string."""
    paths = (menu_path_to_host_path(host, file) for file in entry.files)
    return next((path.why for path in paths if isinstance(path, Unknown)), "")


def _locate_boot_set_parts_on_host(
    host: Host, entry: MenuEntry | None, files: list[str], release: str
) -> BootSetSources:
    """Return where the parts of a boot set are now: these files, and the packages' own trees."""
    devicetree = (
        menu_path_to_host_path(host, entry.devicetree) if entry and entry.devicetree else ""
    )
    modules = f"{MODULES}/{release}"
    return BootSetSources(
        kernel=files[0],
        initrds=tuple(files[1:]),
        devicetree=devicetree if isinstance(devicetree, str) else "",
        firmware=FIRMWARE,
        modules=modules if host.exists(modules) else "",
    )


def repair_kept_boot_set(
    host: Host, loader: Loader, boot_set: BootSet, cache: Cache, why: str
) -> None:
    """Keep a damaged boot set again: each part from the boot store if intact, or from the host.

    Raises `BootStoreError` if a part is in neither place; the boot store then stays as it is.
    """
    hashes: Cache = {}
    lost = _rebuild_from_intact_parts(host, loader, boot_set, None, hashes)
    if lost and all(
        _rebuild_from_intact_parts(host, loader, boot_set, entry, hashes)
        for entry in loader.state().entries
    ):
        raise BootStoreError(
            f"the boot set {short_fingerprint(boot_set.fingerprint)} cannot be repaired: {why}, "
            "and this host "
            f"has its {lost} no more: «trialboot disarm», and «trialboot arm» once the host's "
            "own entry runs"
        )
    cache.update(hashes)


def _rebuild_from_intact_parts(
    host: Host, loader: Loader, boot_set: BootSet, entry: MenuEntry | None, hashes: Cache
) -> str:
    """Keep a boot set from the boot store and an entry's files; return which parts neither has."""
    with ExitStack() as stack:
        try:
            files = (
                stack.enter_context(_locate_or_unpack_kernel_and_initrds(host, entry))
                if entry
                else [""]
            )
        except (BootStoreError, OSError) as error:
            return str(error)
        places = (
            intact_parts.locate_kept_boot_set_parts(host, boot_set),
            _locate_boot_set_parts_on_host(host, entry, files, boot_set.release),
        )
        sources = intact_parts.find_intact_copy_of_each_part(host, boot_set, places, hashes)
        if isinstance(sources, Unknown):
            return sources.why
        _store_boot_set_evicting_if_full(host, loader, boot_set, sources, hashes)
    return ""
