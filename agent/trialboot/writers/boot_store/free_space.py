"""Checks before files are copied that there is room for them, and measures the boot store."""

import os
from collections.abc import Iterable, Iterator
from pathlib import Path
from typing import Final

from trialboot.core.errors import BootStoreFullError
from trialboot.core.update.needed_disk_space import SETS_FOR_PACKAGE_RUN
from trialboot.host.file_systems.bind_mounts import FIRMWARE
from trialboot.host.host import Host
from trialboot.loaders.menu_files import KEPT_FIRMWARE, kept_boot_sets_dir

MEBIBYTE: Final = 1 << 20
MAX_BYTES: Final = 4096 * MEBIBYTE
"""The boot store's size limit: more than two boot sets of a big distribution, without links."""
_FOLDERS: Final = 8 * MEBIBYTE
"""Size of the folders of linked trees: 1,500 folders of 4 KiB, and a little more."""
_SMALL_FILES: Final = MEBIBYTE
"""Size of the other files that we write below /boot: manifest, second initrd, menu entry."""


def check_free_space(host: Host, place: str, needed: int) -> None:
    """Check that a folder of the boot store has room for `needed` bytes of copies.

    Links need no room. The folders and small files that come with each boot set are added here.
    Raises `BootStoreFullError`.
    """
    wanted = needed + (_FOLDERS if place == KEPT_FIRMWARE else _SMALL_FILES)
    status = os.statvfs(host.path(place))
    free = status.f_bavail * status.f_frsize
    where = place if place == KEPT_FIRMWARE else place.rpartition("/")[0]
    if wanted > free:
        raise BootStoreFullError(
            f"the kept files need {_to_mib_rounded_up(wanted)} MiB, {where} has "
            f"{free // MEBIBYTE} MiB free: remove old kernels, or what else fills its file system",
            place,
            wanted - free,
        )
    check_boot_store_size_limit(host, needed)


def check_boot_store_size_limit(host: Host, needed: int) -> None:
    """Check that the boot store may grow by `needed` bytes. Raises `BootStoreFullError`."""
    has = count_bytes_used_only_by_boot_store(host) if needed else 0
    if has + needed > MAX_BYTES:
        raise BootStoreFullError(
            f"the kept files may take {MAX_BYTES // MEBIBYTE} MiB: they have "
            f"{_to_mib_rounded_up(has)} MiB, and copies would add {_to_mib_rounded_up(needed)} MiB"
        )


def count_bytes_lacking_for_package_run(good: Path) -> int:
    """Return how many more free bytes a run needs that brings a kernel and rebuilds all initrds.

    `good` is the known-good's folder, among those of the other kept boot sets. Replacing a file
    frees nothing while the boot store has a link to it. Raises `OSError`.
    """
    kept = list(_stat_all_files(good.parent))
    linked = sum({f.st_ino: f.st_blocks * 512 for f in kept}.values()) - _count_unshared_bytes(
        kept
    )
    needed = SETS_FOR_PACKAGE_RUN * sum(f.st_size for f in _stat_all_files(good)) + linked
    status = os.statvfs(good)
    return max(0, needed - status.f_bfree * status.f_frsize)


def count_bytes_beyond_known_good(good: Path, other: Path) -> int:
    """Return the size of a boot set's files that the known-good lacks. Raises `OSError`."""
    staying = {f.st_ino for f in _stat_all_files(good)}
    return sum(f.st_size for f in _stat_all_files(other) if f.st_ino not in staying)


def why_old_boot_set_takes_needed_space(good: Path, before: Path) -> str:
    """Return why the boot set `before` leaves packages too little space; empty if it does not.

    Both are the folders that the boot loader reads. Raises `OSError`.
    """
    held, lacking = (
        count_bytes_beyond_known_good(good, before),
        count_bytes_lacking_for_package_run(good),
    )
    if held <= _SMALL_FILES or not lacking:
        return ""
    return (
        f"the next kernel update may lack {_to_mib_rounded_up(lacking)} MiB, and it holds "
        f"{held // MEBIBYTE} MiB"
    )


def count_bytes_kept_on_boot_partition(host: Host) -> int:
    """Return the bytes of the boot partition that only the boot store uses. Raises `OSError`."""
    return _count_unshared_bytes(_stat_all_files(host.path(kept_boot_sets_dir(host))))


def measure_firmware_bytes(host: Host) -> tuple[int, int]:
    """Return the bytes of the installed firmware, and of kept firmware that no package has.

    Raises `OSError`.
    """
    installed = {file.st_ino: file.st_size for file in _stat_all_files(host.path(FIRMWARE))}
    trees = host.path(KEPT_FIRMWARE).glob("*/firmware")
    kept = _count_unshared_bytes(file for tree in trees for file in _stat_all_files(tree))
    return sum(installed.values()), kept


def count_bytes_used_only_by_boot_store(host: Host) -> int:
    """Return the bytes that only the boot store uses, without files that packages have, too."""
    roots = (kept_boot_sets_dir(host), KEPT_FIRMWARE)
    return _count_unshared_bytes(
        status for root in roots for status in _stat_all_files(host.path(root))
    )


def _count_unshared_bytes(statuses: Iterable[os.stat_result]) -> int:
    """Return the bytes on disk of files that have no hard link outside of `statuses`."""
    links: dict[tuple[int, int], int] = {}
    total = 0
    for status in statuses:
        key = (status.st_dev, status.st_ino)
        links[key] = links.get(key, 0) + 1
        if links[key] == status.st_nlink:
            total += status.st_blocks * 512
    return total


def _stat_all_files(root: Path) -> Iterator[os.stat_result]:
    for folder, _, names in os.walk(root):
        for name in names:
            yield os.lstat(f"{folder}/{name}")


def _to_mib_rounded_up(count: int) -> int:
    return -(-count // MEBIBYTE)
