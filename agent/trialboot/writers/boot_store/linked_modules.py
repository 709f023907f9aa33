"""Keeps the modules that the links in a module tree point to (`host.kernel.module_symlinks`).

A boot set may have been kept with the links as they were, and with their text in its identity.
Such a boot set keeps its name. Its modules are added to it, and the manifest has their identity.
"""

from collections.abc import Iterable, Mapping
from dataclasses import replace
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.errors import BootStoreError
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.host.file_systems.bind_mounts import MODULES
from trialboot.host.file_systems.file_trees import hard_link_file
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, Cache, hash_tree
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.kernel.module_symlinks import (
    find_symlinks_leaving_module_tree,
    resolve_symlinks_leaving_module_tree,
)
from trialboot.loaders.menu_files import KEPT_FIRMWARE
from trialboot.writers.boot_store import manifest
from trialboot.writers.boot_store.file_layout import (
    copy_files,
    sync_file_system,
    validated_kept_modules_folder,
)
from trialboot.writers.boot_store.kept_parts import kept_boot_files_folder, read_manifest

_STAGED: Final = ".linked-module"
"""The temporary name of a module. It is next to the kept tree, so that it is never part of it."""


def compute_module_tree_identity(
    host: Host,
    kept: Iterable[Fingerprint],
    release: str,
    tree: HashedFileTree,
    whole: HashedFileTree,
) -> str:
    """Return the identity of a host's module tree, under the name by which it may be kept.

    `whole` is `tree` with its links replaced by the modules that they point to.
    """
    by_text, identity = hash_file_tree(tree), hash_file_tree(whole)
    manifests = (read_manifest(host, fingerprint) for fingerprint in kept)
    same_text = [
        each.module_files
        for each in manifests
        if not isinstance(each, Unknown)
        and (each.boot_set.release, each.boot_set.modules) == (release, by_text)
    ]
    # While no manifest records the linked modules, nothing shows that they have changed.
    is_kept = identity in same_text or (same_text and not any(same_text))
    return by_text if is_kept else identity


def folder_has_modules_of_boot_set(
    host: Host, boot_set: BootSet, folder: str, cache: Cache
) -> bool:
    """Return whether a folder has the modules of a boot set. Raises `OSError`."""
    tree = hash_tree(host.path(folder), cache=cache, endings=MODULE_ENDINGS)
    added = _read_modules_hash_from_manifest(host, boot_set)
    if hash_file_tree(resolve_symlinks_leaving_module_tree(host, folder, tree, cache)) in {
        boot_set.modules,
        added,
    }:
        return True
    return not added and hash_file_tree(tree) == boot_set.modules


def why_kept_modules_damaged(host: Host, boot_set: BootSet, kept: HashedFileTree) -> str:
    """Return why kept modules must be repaired; empty if they are intact."""
    linked = find_symlinks_leaving_module_tree(host, f"{MODULES}/{boot_set.release}", kept)
    bare = next((name for name, place in linked.items() if place), "")
    if bare:
        return f"the kept {bare} is only a link to a module of another kernel"
    identity = hash_file_tree(kept)
    is_whole = identity == boot_set.modules or identity == _read_modules_hash_from_manifest(
        host, boot_set
    )
    return "" if is_whole else "the kept modules have changed since they were kept"


def replace_module_symlinks_in_draft(
    host: Host, boot_set: BootSet, source: str, draft: Path, cache: Cache
) -> str:
    """Replace the links in a draft of the module tree `source` by their modules.

    Returns what the manifest must have as `module_files`. Raises `BootStoreFullError`, `OSError`.
    """
    tree = hash_tree(draft, cache=cache, endings=MODULE_ENDINGS)
    if hash_file_tree(tree) == boot_set.modules:
        return ""
    _replace_symlinks_with_modules(
        host, draft, find_symlinks_leaving_module_tree(host, source, tree), cache
    )
    added = _read_modules_hash_from_manifest(host, boot_set)
    return (
        added
        if hash_file_tree(resolve_symlinks_leaving_module_tree(host, source, tree, cache)) == added
        else ""
    )


def add_symlinked_modules_to_boot_store(host: Host, boot_set: BootSet, cache: Cache) -> None:
    """Add to a kept boot set the modules to which it has only links. Raises `BootStoreError`."""
    folder, used = validated_kept_modules_folder(host, boot_set), f"{MODULES}/{boot_set.release}"
    kept = read_manifest(host, boot_set.fingerprint)
    if isinstance(kept, Unknown) or not folder.is_dir():
        return
    with reraise_oserror_as(BootStoreError):
        tree = hash_tree(folder, cache=cache, endings=MODULE_ENDINGS)
        linked = find_symlinks_leaving_module_tree(host, used, tree)
        if not any(linked.values()):
            return
        # The manifest first: until the modules are added, the tree still matches its old identity.
        whole = hash_file_tree(resolve_symlinks_leaving_module_tree(host, used, tree, cache))
        boot = kept_boot_files_folder(host, boot_set.fingerprint)
        manifest.write(boot, replace(kept, module_files=whole), host.now())
        _replace_symlinks_with_modules(host, folder, linked, cache)
        sync_file_system(folder)


def _read_modules_hash_from_manifest(host: Host, boot_set: BootSet) -> str:
    kept = read_manifest(host, boot_set.fingerprint)
    return "" if isinstance(kept, Unknown) else kept.module_files


def _replace_symlinks_with_modules(
    host: Host, folder: Path, linked: Mapping[str, Path | None], cache: Cache
) -> None:
    staged = folder.parents[1] / _STAGED
    for name, place in linked.items():
        if place is None:
            (folder / name).unlink()
            continue
        staged.unlink(missing_ok=True)
        module = place.resolve(strict=True)
        if not hard_link_file(module, staged, cache):
            copy_files(host, KEPT_FIRMWARE, [(module, staged)])
        staged.replace(folder / name)
