"""Replaces kept initrds that are hard links to the host's own file, which dracut would overwrite.

An older version kept them, or dracut was installed later.
"""

import os
import shutil
from pathlib import Path

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import BootStoreError
from trialboot.core.status_enums import short_fingerprint
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.host.files import reraise_oserror_as, sync_folder
from trialboot.host.host import Host
from trialboot.loaders.menu_files import kept_boot_sets_dir
from trialboot.writers.boot_store.file_layout import (
    draft_path,
    host_overwrites_initrds_in_place,
    kept_initrd_names,
)
from trialboot.writers.boot_store.free_space import check_free_space
from trialboot.writers.boot_store.kept_parts import kept_boot_files_folder, read_manifest


def find_hard_linked_initrds(host: Host, fingerprint: Fingerprint) -> tuple[Path, ...]:
    """Return the kept initrds that dracut could overwrite, because they have another hard link."""
    return tuple(path for path, _ in _hard_linked_initrds_with_hashes(host, fingerprint))


def break_hard_links_of_initrds(host: Host, fingerprint: Fingerprint) -> None:
    """Replace the initrds of `find_hard_linked_initrds` by copies.

    One that has changed since it was kept stays as it is. Raises `BootStoreError`,
    `BootStoreFullError`.
    """
    with reraise_oserror_as(BootStoreError):
        shared = _hard_linked_initrds_with_hashes(host, fingerprint)
        for path, _ in shared:  # after a power cut, package-hook's draft wastes a copy's space
            path.with_name(f".{path.name}.package-hook").unlink(missing_ok=True)
        if shared:
            check_free_space(
                host, kept_boot_sets_dir(host), sum(path.stat().st_size for path, _ in shared)
            )
        for path, sha256 in shared:
            _replace_by_copy(path, sha256, fingerprint)


def _hard_linked_initrds_with_hashes(
    host: Host, fingerprint: Fingerprint
) -> list[tuple[Path, str]]:
    """Return the paths of `find_hard_linked_initrds`, each with its SHA-256."""
    manifest = read_manifest(host, fingerprint)
    if isinstance(manifest, Unknown) or not host_overwrites_initrds_in_place(host):
        return []
    folder = kept_boot_files_folder(host, fingerprint)
    paths = [folder / name for name in kept_initrd_names(len(manifest.initrds))]
    pairs = zip(paths, manifest.initrds, strict=True)
    return [(path, sha256) for path, sha256 in pairs if path.exists() and path.stat().st_nlink > 1]


def _replace_by_copy(path: Path, sha256: str, fingerprint: Fingerprint) -> None:
    """Replace a file by its copy in one step, so that a power cut leaves a complete file."""
    draft = draft_path(path)
    try:
        shutil.copy2(path, draft)
        # The copy is hashed, not the original: dracut may be writing to that at this moment.
        if file_sha256(draft) != sha256:
            raise BootStoreError(
                f"{path.name} is not what {short_fingerprint(fingerprint)} holds: it changed"
            )
        with draft.open("rb") as file:
            os.fsync(file.fileno())
        draft.replace(path)
    finally:
        draft.unlink(missing_ok=True)
    sync_folder(path.parent)
