"""Restores module trees that packages deleted from a kept boot set, and later deletes them."""

import os
from collections.abc import Iterable
from contextlib import suppress
from glob import escape
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import BootStoreError, HostError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.status_enums import short_fingerprint
from trialboot.host.file_systems.bind_mounts import MODULES
from trialboot.host.file_systems.file_trees import hard_link_file, list_tree_files
from trialboot.host.file_systems.hashes import Cache, is_kernel_module_path
from trialboot.host.files import reraise_oserror_as, sync_folder
from trialboot.host.host import Host
from trialboot.loaders.boot_files import path_exists
from trialboot.loaders.menu_files import KEPT_FIRMWARE, menu_path_to_host_path, read_menu
from trialboot.writers.boot_store.file_layout import (
    copy_files,
    draft_path,
    link_or_copy_tree,
    remove_folder,
    sync_file_system,
    validated_kept_modules_folder,
)
from trialboot.writers.boot_store.kept_parts import kept_firmware_and_modules_folder
from trialboot.writers.boot_store.linked_modules import folder_has_modules_of_boot_set

_INDEX: Final = "modules.dep"
_OWN: Final = "kernel"
"""The folder of a module tree for the kernel's own modules (kbuild's modules.rst)."""
_BUILD_LINKS: Final = frozenset({"build", "source"})
_RESTORED: Final = "modules-restored"
"""Marks a kept boot set whose installed module tree may have been restored by us.
packaging/node/dpkg/package-hook sets this mark too."""
_PACKAGE_LISTS: Final = "/var/lib/dpkg/info"
"""One list of files for each package. A host without dpkg has none."""
_HOOK_DRAFT: Final = ".package-hook"
"""The suffix of the drafts that packaging/node/dpkg/package-hook creates in /lib/modules."""
_DEPMOD_SECONDS: Final = 120.0


def list_missing_module_files(
    host: Host, boot_set: BootSet, names: tuple[str, ...] | None = None
) -> tuple[str, ...]:
    """Return the files that are missing in the module tree in use, relative to it.

    These are modules and the files of depmod, without the links to a build tree. If the tree was
    not kept, only modules.dep is checked. If the kernel is installed, only its own modules count:
    somebody may have removed one that was built for it (DKMS). `names` are the files of the kept
    tree, if the caller has read them. Raises `BootStoreError`.
    """
    kept, used = (
        validated_kept_modules_folder(host, boot_set),
        host.path(f"{MODULES}/{boot_set.release}"),
    )
    with reraise_oserror_as(BootStoreError):
        if names is None:
            names = list_tree_files(kept) if kept.is_dir() else (_INDEX,)
        missing = _list_missing_files(used, names)
    is_installed = (
        bool(missing) and (used / _OWN).is_dir() and _is_kernel_installed(host, boot_set.release)
    )
    return tuple(
        name
        for name in missing
        if name not in _BUILD_LINKS
        and (not is_installed or not is_kernel_module_path(name) or name.startswith(f"{_OWN}/"))
    )


def _is_kernel_installed(host: Host, release: str) -> bool:
    """Return whether the host itself has this kernel; True if its boot menu is unknown.

    kernel-install may put it into a folder of its own, which only its boot entry names.
    """
    if path_exists(host, f"/boot/vmlinuz-{release}"):
        return True
    menu = read_menu(host)
    return isinstance(menu, Unknown) or any(
        entry.id != KNOWN_GOOD
        and release in entry.kernel
        and isinstance(menu_path_to_host_path(host, entry.kernel), str)
        for entry in menu.entries
    )


def _list_missing_files(used: Path, names: Iterable[str]) -> list[str]:
    """Return the names that are missing from a tree. Raises `OSError`."""
    wanted: dict[str, list[str]] = {}
    for name in names:
        folder, _, own_name = name.rpartition("/")
        wanted.setdefault(folder, []).append(own_name)
    missing: list[str] = []
    for folder, own_names in wanted.items():
        present: frozenset[str] = frozenset()
        with suppress(FileNotFoundError, NotADirectoryError):
            present = frozenset(os.listdir(f"{used}/{folder}"))  # noqa: PTH208  no Path: thousands of files
        above = f"{folder}/" if folder else ""
        missing += [f"{above}{name}" for name in own_names if name not in present]
    return missing


def restore_missing_modules(host: Host, boot_set: BootSet, cache: Cache | None = None) -> str:
    """Restore the missing files of the module tree in use, and never replace one that exists.

    Returns a sentence that says what was restored, or an empty text if nothing was missing.
    Raises `BootStoreError`.
    """
    hashes: Cache = {} if cache is None else cache
    delete_module_drafts(host)
    missing = list_missing_module_files(host, boot_set)
    if not missing:
        return ""
    if not validated_kept_modules_folder(host, boot_set).is_dir():
        raise BootStoreError(
            f"{MODULES}/{boot_set.release} is incomplete, and "
            f"{short_fingerprint(boot_set.fingerprint)} was "
            "kept without its modules: install its kernel's package again"
        )
    try:
        with reraise_oserror_as(BootStoreError):
            (kept_firmware_and_modules_folder(host, boot_set.fingerprint) / _RESTORED).touch()
            if host.path(f"{MODULES}/{boot_set.release}").exists():
                return _restore_individual_module_files(host, boot_set, missing, hashes)
            return _restore_whole_module_tree(host, boot_set, hashes)
    except HostError as error:
        raise BootStoreError(str(error)) from error


def _restore_whole_module_tree(host: Host, boot_set: BootSet, cache: Cache) -> str:
    kept, used = (
        validated_kept_modules_folder(host, boot_set),
        host.path(f"{MODULES}/{boot_set.release}"),
    )
    draft = draft_path(used)
    remove_folder(draft)
    try:
        link_or_copy_tree(host, kept, draft, cache)
        if not folder_has_modules_of_boot_set(host, boot_set, f"{MODULES}/{draft.name}", cache):
            label = short_fingerprint(boot_set.fingerprint)
            raise BootStoreError(f"the kept module tree is not what {label} holds")
        sync_file_system(draft)
        draft.rename(used)
    finally:
        remove_folder(draft)  # the disk may be full because of it
    sync_folder(used.parent)
    count = sum(map(is_kernel_module_path, list_tree_files(used)))
    return f"{MODULES}/{boot_set.release} was gone and is put back: {count} modules"


def _restore_individual_module_files(
    host: Host, boot_set: BootSet, missing: tuple[str, ...], cache: Cache
) -> str:
    kept, used = (
        validated_kept_modules_folder(host, boot_set),
        host.path(f"{MODULES}/{boot_set.release}"),
    )
    refused = [name for name in missing if not _try_hard_link_file(kept, used, name, cache)]
    # Copy to drafts: existing files are never replaced, so a truncated copy would stay for good.
    copy_files(host, MODULES, [(kept / name, draft_path(used / name)) for name in refused])
    sync_file_system(used)
    for name in refused:
        draft_path(used / name).replace(used / name)
    if (used / _INDEX).read_bytes() != (kept / _INDEX).read_bytes():
        # Somebody ran depmod while the files were missing.
        host.run(["depmod", boot_set.release], timeout=_DEPMOD_SECONDS)
    sync_file_system(used)
    summary = f"{len(missing)} files were gone from {MODULES}/{boot_set.release} and are put back"
    if folder_has_modules_of_boot_set(host, boot_set, f"{MODULES}/{boot_set.release}", cache):
        return summary
    label = short_fingerprint(boot_set.fingerprint)
    return f"{summary}; others there are not those of {label} and were left alone"


def _try_hard_link_file(kept: Path, used: Path, name: str, cache: Cache) -> bool:
    """Link one file into the tree in use; return False if the file system refuses that."""
    source, target = kept / name, used / name
    for folder in reversed([above for above in target.parents if above.is_relative_to(used)]):
        if not folder.exists():
            folder.mkdir()
            folder.chmod((kept / folder.relative_to(used)).stat().st_mode & 0o777)
    with suppress(FileExistsError):  # a package may have installed it meanwhile
        if source.is_symlink():
            target.symlink_to(source.readlink())
        else:
            return hard_link_file(source, target, cache)
    return True


def copy_marker_of_restored_modules(old_tree: Path, new_tree: Path) -> None:
    """Copy the mark of restored modules to the new folder of a boot set that is kept again."""
    if (old_tree / _RESTORED).exists():
        (new_tree / _RESTORED).touch()


def delete_restored_modules(host: Host, tree: Path) -> None:
    """Delete the module tree that we restored for a kept boot set, if nothing else needs it."""
    if not (tree / _RESTORED).exists():
        return
    for kept in tree.glob("modules/*"):
        if not _is_module_tree_needed(host, kept):
            remove_folder(host.path(f"{MODULES}/{kept.name}"))


def _is_module_tree_needed(host: Host, kept: Path) -> bool:
    """Return whether the kernel of a kept module tree runs, is installed, or is kept elsewhere."""
    release = kept.name
    others = host.path(KEPT_FIRMWARE).glob(f"*/modules/{escape(release)}")
    lists = host.path(_PACKAGE_LISTS).glob(f"*-{escape(release)}*.list")
    folder = f"/lib/modules/{release}/"
    return (
        _is_kernel_installed(host, release)
        or host.read_text("/proc/sys/kernel/osrelease").strip() == release
        or any(other != kept for other in others)
        or any(folder in path.read_text(errors="replace") for path in lists)
    )


def delete_module_drafts(host: Host) -> None:
    """Delete drafts of module trees that a killed worker or package-hook left.

    Only those of kept releases: everything else in /lib/modules belongs to the host. Raises
    `BootStoreError`.
    """
    with reraise_oserror_as(BootStoreError):
        for release in {kept.name for kept in host.path(KEPT_FIRMWARE).glob("[!.]*/modules/*")}:
            used = host.path(f"{MODULES}/{release}")
            remove_folder(draft_path(used))
            remove_folder(used.with_name(f".{release}{_HOOK_DRAFT}"))
