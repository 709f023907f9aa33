"""Names the files of the boot store, and puts files there: as hard links, or as copies if need be.

An initrd that dracut made is always copied: dracut writes the next one into the same file.
"""

import os
import shutil
from pathlib import Path
from typing import Final

from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.errors import BootStoreError
from trialboot.host.c_library import LIBC, check_libc_result
from trialboot.host.file_systems.file_trees import hard_link_tree
from trialboot.host.file_systems.hashes import Cache
from trialboot.host.files import open_fd
from trialboot.host.host import Host
from trialboot.loaders.boot_files import has_dracut
from trialboot.loaders.menu_files import KEPT_FIRMWARE
from trialboot.writers.boot_store.free_space import check_free_space

KERNEL: Final = "vmlinuz"
HMAC: Final = f".{KERNEL}.hmac"
DEVICETREE: Final = "devicetree.dtb"


def kept_firmware_path(fingerprint: Fingerprint) -> str:
    """Return the path of the kept firmware tree of a boot set."""
    return f"{KEPT_FIRMWARE}/{fingerprint}/firmware"


def kept_modules_path(boot_set: BootSet) -> str:
    """Return the path of the kept module tree of a boot set."""
    return f"{KEPT_FIRMWARE}/{boot_set.fingerprint}/modules/{boot_set.release}"


def validated_kept_modules_folder(host: Host, boot_set: BootSet) -> Path:
    """Return the folder of the kept module tree.

    Raises `BootStoreError` if the release, which comes from a kernel image, is not a valid folder
    name.
    """
    if "/" in boot_set.release or boot_set.release.startswith("."):
        raise BootStoreError(f"«{boot_set.release}» is not the name of a module tree")
    return host.path(kept_modules_path(boot_set))


def kept_initrd_names(count: int) -> tuple[str, ...]:
    """Return the names of the kept initrds of a boot set that has `count` of them."""
    if count == 1:
        return ("initrd.img",)
    return tuple(f"initrd-{number}.img" for number in range(1, count + 1))


def draft_path(final: Path) -> Path:
    """Return the path of a draft, which is renamed to `final` once it is complete."""
    return final.with_name(f".{final.name}.draft")


def remove_folder(folder: Path) -> None:
    """Delete a folder if it exists. Raises `OSError`."""
    if folder.exists():
        shutil.rmtree(folder)


def host_overwrites_initrds_in_place(host: Host) -> bool:
    """Return whether this host writes a new initrd into the old file, and so into its hard links.

    dracut.sh does, because it ends with cp(1) onto the old file. update-initramfs does not: it
    renames a new file.
    """
    return has_dracut(host)


def link_or_copy_tree(host: Host, source: Path, target: Path, cache: Cache) -> None:
    """Hard-link the files of a tree; copy those that cannot be linked.

    Raises `BootStoreFullError` if there is no room for all copies, and `OSError`.
    """
    copy_files(host, KEPT_FIRMWARE, hard_link_tree(source, target, cache))


def copy_files(host: Host, place: str, pairs: list[tuple[Path, Path]]) -> None:
    """Copy each source to its target in `place`, a folder of the host.

    Raises `BootStoreFullError` if there is no room for all of them.
    """
    check_free_space(host, place, sum(source.stat().st_size for source, _ in pairs))
    for source, target in pairs:
        shutil.copy2(source, target)


def sync_file_system(folder: Path) -> None:
    """Flush only the file system of a folder: sync(2) would wait for a dead NFS server."""
    with open_fd(folder, os.O_DIRECTORY) as descriptor:
        check_libc_result(LIBC.syncfs(descriptor), str(folder))
