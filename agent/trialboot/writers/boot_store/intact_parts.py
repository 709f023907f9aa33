"""Finds the intact parts of a boot set whose kept files are damaged, by their hashes."""

from collections.abc import Sequence
from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, combine_initrd_hashes
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.host.file_systems.hashes import Cache, cached_sha256, hash_tree
from trialboot.host.host import Host
from trialboot.loaders.menu_files import kept_boot_sets_dir
from trialboot.writers.boot_store.boot_sets import BootSetSources
from trialboot.writers.boot_store.file_layout import (
    DEVICETREE,
    KERNEL,
    kept_firmware_path,
    kept_initrd_names,
    kept_modules_path,
)
from trialboot.writers.boot_store.kept_parts import kept_boot_files_folder, read_manifest
from trialboot.writers.boot_store.linked_modules import folder_has_modules_of_boot_set

_FIRMWARE, _MODULES = "firmware files", "module tree"
_NO_FIRMWARE: Final = hash_file_tree(HashedFileTree(files=(), newest_change=0))


def locate_kept_boot_set_parts(host: Host, boot_set: BootSet) -> BootSetSources:
    """Return where the parts of a boot set are kept, intact or not, without its manifest."""
    folder = f"{kept_boot_sets_dir(host)}/{boot_set.fingerprint}"
    count = 0
    with suppress(OSError):  # a folder that cannot be listed has lost all that was in it
        count = len(list(kept_boot_files_folder(host, boot_set.fingerprint).glob("initrd*.img")))
    return BootSetSources(
        kernel=f"{folder}/{KERNEL}",
        initrds=tuple(f"{folder}/{name}" for name in kept_initrd_names(count)),
        devicetree=f"{folder}/{DEVICETREE}" if boot_set.devicetree else "",
        firmware=kept_firmware_path(boot_set.fingerprint),
        modules=kept_modules_path(boot_set),
    )


def find_intact_copy_of_each_part(
    host: Host, boot_set: BootSet, places: Sequence[BootSetSources], read: Cache
) -> BootSetSources | Unknown:
    """Return the first place of each part that is still intact; Unknown names the lost parts.

    `read` caches the hashes of files that were read for this call. Older hashes must not be in it:
    a file can be damaged without a change of its time stamps.
    """
    kernels = (p.kernel for p in places if _file_has_hash(host, p.kernel, boot_set.kernel, read))
    trees = (
        p.devicetree for p in places if _is_devicetree_intact(host, p.devicetree, boot_set, read)
    )
    initrd_lists = (
        p.initrds for p in places if _are_initrds_intact(host, p.initrds, boot_set, read)
    )
    firmwares = (
        p.firmware for p in places if _is_firmware_intact(host, p.firmware, boot_set, read)
    )
    module_trees = (
        p.modules for p in places if _are_modules_intact(host, p.modules, boot_set, read)
    )
    kernel, initrds = next(kernels, None), next(initrd_lists, None)
    firmware, modules = next(firmwares, None), next(module_trees, None)
    devicetree = next(trees, None)
    parts = {
        "kernel": kernel,
        "device tree": devicetree,
        "initrd": initrds,
        _FIRMWARE: firmware,
        _MODULES: modules,
    }
    never_kept = _trees_omitted_from_boot_store(host, boot_set)
    lost = [name for name, part in parts.items() if part is None and name not in never_kept]
    if lost:
        return Unknown(", ".join(lost))
    return BootSetSources(
        kernel=kernel or "",
        initrds=initrds or (),
        devicetree=devicetree or "",
        firmware=firmware or "",
        modules=modules or "",
    )


def _trees_omitted_from_boot_store(host: Host, boot_set: BootSet) -> tuple[str, ...]:
    """Return the trees that were not kept with the boot set: older versions kept fewer."""
    kept = read_manifest(host, boot_set.fingerprint)
    if isinstance(kept, Unknown):
        return ()
    is_kept = {_FIRMWARE: kept.firmware, _MODULES: bool(kept.modules)}
    return tuple(name for name in is_kept if not is_kept[name])


def _file_has_hash(host: Host, path: str, sha256: str, read: Cache) -> bool:
    file = host.path(path)
    try:
        return file.is_file() and cached_sha256(file, read) == sha256
    except OSError:  # a file that the disk cannot read is lost
        return False


def _is_devicetree_intact(host: Host, path: str, boot_set: BootSet, read: Cache) -> bool:
    return not boot_set.devicetree or _file_has_hash(host, path, boot_set.devicetree, read)


def _are_initrds_intact(
    host: Host, paths: tuple[str, ...], boot_set: BootSet, read: Cache
) -> bool:
    try:
        identities = [cached_sha256(host.path(path), read) for path in paths]
    except OSError:
        return False
    return combine_initrd_hashes(identities) == boot_set.initrd


def _is_firmware_intact(host: Host, folder: str, boot_set: BootSet, read: Cache) -> bool:
    if folder and not host.exists(folder):
        return boot_set.firmware == _NO_FIRMWARE  # a host may have no firmware at all
    try:
        files = hash_tree(host.path(folder), cache=read) if folder else None
    except OSError:
        return False
    return files is not None and hash_file_tree(files) == boot_set.firmware


def _are_modules_intact(host: Host, folder: str, boot_set: BootSet, read: Cache) -> bool:
    try:
        return bool(folder) and folder_has_modules_of_boot_set(host, boot_set, folder, read)
    except OSError:
        return False
