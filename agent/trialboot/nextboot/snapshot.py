"""Takes a snapshot with all readers. If a reader fails, its part is Unknown, never empty."""

from collections.abc import Callable
from dataclasses import replace
from typing import TypeVar

from trialboot.core.errors import HostError, LoaderError
from trialboot.core.facts import Unknown
from trialboot.core.file_tree import Tree
from trialboot.core.nextboot.snapshot import Snapshot
from trialboot.host.bind_mounts import FIRMWARE
from trialboot.host.door import Host
from trialboot.host.hashes import Cache, Links, read_tree
from trialboot.readers import (
    boot_programs,
    dkms,
    efi,
    evidence,
    kernel,
    modules,
    packages,
    rpmdb,
    settings,
)
from trialboot.readers.equipment import inventory

_T = TypeVar("_T")


def take(host: Host, cache: Cache, links: Links | None = None) -> Snapshot:
    """Read all facts about a host except its network, which needs more privileges.

    New hashes are added to `cache`; `links` is passed to `read_tree`.
    """
    taken_at = host.moment()
    running = kernel.read_kernel(host)
    database = packages.read_database(host)
    installed = database.packages
    if not host.exists(packages.STATUS):
        by_rpm = rpmdb.read_rpm_packages(host)
        installed = by_rpm if isinstance(by_rpm, tuple) else installed
    by_uefi = host.exists("/sys/firmware/efi")
    read_programs = boot_programs.read_esp_programs if by_uefi else boot_programs.read_boot_sectors
    loaded = (
        running
        if isinstance(running, Unknown)
        else modules.read_loaded_modules(host, running.release, cache=cache)
    )
    return Snapshot(
        taken_at=taken_at,
        kernel=running,
        modules=loaded,
        firmware=try_read(lambda: read_firmware(host, cache, links)),
        packages=installed,
        condition=replace(database.condition, unfinished=rpmdb.read_unfinished(host)),
        equipment=inventory.read_equipment(host),
        dkms=dkms.read_dkms(host),
        settings=settings.read_settings(host),
        boot_next=efi.read_boot_next(host),
        programs=read_programs(host, cache),
        evidence=evidence.read_evidence(host),
    )


def read_firmware(host: Host, cache: Cache, links: Links | None) -> Tree:
    """Read the packages' firmware. Without the folder, as in cloud images, there is none.

    A link to a missing folder raises `OSError`: the file system may not be mounted.
    """
    folder = host.path(FIRMWARE)
    if folder.exists() or folder.is_symlink():
        return read_tree(folder, cache=cache, links=links)
    return Tree(files=(), newest_change=int(folder.parent.stat().st_ctime))


def try_read(read: Callable[[], _T]) -> _T | Unknown:
    """Return the result of a read, or Unknown if it fails."""
    try:
        return read()
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")
    except (HostError, LoaderError) as error:
        return Unknown(str(error))


def known(value: _T | Unknown) -> _T:
    """Return a value. Raises `HostError` with the reason if it is unknown, for `try_read`."""
    if isinstance(value, Unknown):
        raise HostError(value.why)
    return value
