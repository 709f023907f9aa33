"""Reads the host's devices, mounts and RAIDs, and the kernel's taint and counters.

It reads only small files of /sys, /proc, /run and /etc, and never touches a mounted file system:
one whose server is down would block.
"""

import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Final, TypeVar

from trialboot.core.baseline.host_items import KERNEL_FAULTS, KERNEL_WARNINGS
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.sample.devices_and_mounts import (
    BootMount,
    BusDevice,
    HostState,
    MountedFileSystem,
    RaidArray,
)
from trialboot.host.boot.raid import list_underlying_raid_members
from trialboot.host.file_systems.bind_mounts import MODULES
from trialboot.host.file_systems.mounts import (
    is_remote_disk,
    iter_underlying_devices,
    read_mounts,
    read_udev_properties,
)
from trialboot.host.host import Host

_T = TypeVar("_T")
_CONTAINER_MARKS: Final = ("/run/systemd/container", "/run/.containerenv", "/.dockerenv")
_BUSES: Final = ("pci", "virtio", "vmbus", "xen")
_UNIT_FOLDERS: Final = (
    "/etc/systemd/system",
    "/run/systemd/generator",
    "/usr/local/lib/systemd/system",
    "/usr/lib/systemd/system",
)
"""In systemd's order of precedence. Its generator has made a unit of each line of /etc/fstab."""
_ENABLING_FOLDERS: Final = _UNIT_FOLDERS[:2]
_OCTAL: Final = re.compile(r"\\([0-3][0-7]{2})")
_MDADM_FILES: Final = ("mdadm.conf", "mdadm/mdadm.conf")
_ARRAY_UUID: Final = re.compile(
    r"^[^#<\n]*\bUUID=[\"']?([0-9a-f:.-]+)", re.IGNORECASE | re.MULTILINE
)
"""The UUID of a line that is neither a comment nor that of an array to `<ignore>`."""
_UUID_DIGITS: Final = 32
_ATTACHED_DISKS: Final = ("loop", "nbd", "rbd", "drbd", "ublk")


def read_host_state(host: Host) -> HostState:
    """Return the state of the host. A part that cannot be read is Unknown."""
    mounts, boot_mounts = _read_mounts(host), _collect_or_unknown(host, _read_enabled_mount_units)
    if any(os.path.lexists(host.path(mark)) for mark in _CONTAINER_MARKS):
        return HostState(mounts=mounts, boot_mounts=boot_mounts)
    return HostState(
        devices=_collect_or_unknown(host, _read_bus_devices),
        mounts=mounts,
        boot_mounts=boot_mounts,
        raids=_collect_or_unknown(host, _read_active_raids),
        boot_raids=_collect_or_unknown(host, _read_mdadm_conf_uuids),
        kernel=_collect_or_unknown(host, _read_taint_and_fault_counters),
        is_up_for_a_day=_is_up_for_a_day(host),
    )


def _is_up_for_a_day(host: Host) -> bool:
    try:
        return host.uptime() >= 24 * 3600
    except HostError:
        return False


def _collect_or_unknown(
    host: Host, read: Callable[[Host], Iterator[_T]]
) -> tuple[_T, ...] | Unknown:
    try:
        return tuple(read(host))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")
    except ValueError as error:
        return Unknown(str(error))


def _read_text_or_empty(file: Path) -> str:
    """Return the text of a file; empty if it is not there. Raises `OSError`."""
    try:
        return file.read_text("utf-8", "replace").strip()
    except (FileNotFoundError, NotADirectoryError):
        return ""


def _list_folder(folder: Path) -> list[Path]:
    """Return the entries of a folder, sorted; none if it is not there. Raises `OSError`."""
    try:
        return sorted(folder.iterdir())
    except (FileNotFoundError, NotADirectoryError):
        return []


def _read_first_number_in_file(file: Path) -> int:
    """Return the number with which a file begins. Raises `ValueError` and `OSError`."""
    first = _read_text_or_empty(file).partition(" ")[0]
    if not first.isdecimal():
        raise ValueError(f"{file} holds no number")
    return int(first)


def parse_key_value_lines(text: str) -> dict[str, str]:
    """Parse the lines `NAME=VALUE` of a uevent or a unit file; the last of a name wins."""
    pairs = (line.partition("=") for line in text.splitlines())
    return {name.strip(): value.strip() for name, _, value in pairs}


# --- devices ------------------------------------------------------------------------------------


def _read_bus_devices(host: Host) -> Iterator[BusDevice]:
    from_pod: dict[str, bool] = {}
    for bus in _BUSES:
        for folder in _list_folder(host.path(f"/sys/bus/{bus}/devices")):
            event = parse_key_value_lines(_read_text_or_empty(folder / "uevent"))
            if "MODALIAS" not in event:  # it was just unplugged
                continue
            driver = event.get("DRIVER", "")
            if driver not in from_pod:
                from_pod[driver] = bool(driver) and _is_module_loaded_by_pod(
                    host, folder / "driver/module"
                )
            yield BusDevice(
                address=folder.name,
                alias=event["MODALIAS"],
                driver=driver,
                is_virtual_function=(folder / "physfn").is_symlink(),
                is_driver_from_pod=from_pod[driver],
            )


def _is_module_loaded_by_pod(host: Host, module: Path) -> bool:
    """Return whether a loaded module was built outside the kernel and has no file on the host."""
    if "O" not in _read_text_or_empty(module / "taint"):
        return False
    release = _read_text_or_empty(host.path("/proc/sys/kernel/osrelease"))
    index = _read_text_or_empty(host.path(f"{MODULES}/{release}/modules.dep"))
    return not has_module_file(index, module.resolve().name)


def has_module_file(index: str, module: str) -> bool:
    """Return whether modules.dep lists a file of this module.

    Outside the kernel's own folder its name may have a suffix: Debian installs `nvidia` as
    `updates/dkms/nvidia-current.ko`.
    """
    for line in index.replace("-", "_").splitlines():
        path = line.partition(":")[0]
        name = path.rpartition("/")[2].partition(".")[0]
        if name == module or (name.startswith(f"{module}_") and not path.startswith("kernel/")):
            return True
    return False


# --- mounts -------------------------------------------------------------------------------------


def _read_mounts(host: Host) -> tuple[MountedFileSystem, ...] | Unknown:
    """Return the mounts of PID 1: a unit's sandbox adds mounts and hides others."""
    mounts = read_mounts(host, process="1")
    if isinstance(mounts, Unknown):
        return mounts
    return tuple(
        MountedFileSystem(
            place=_OCTAL.sub(lambda escape: chr(int(escape[1], 8)), mount.place),
            file_system=mount.file_system,
            source=mount.source,
            is_read_only=mount.is_read_only,
        )
        for mount in mounts
    )


def _read_enabled_mount_units(host: Host) -> Iterator[BootMount]:
    """Yield the mount units that a boot pulls in: not `noauto`, automounts or masked units.

    A target pulls them in, or an enabled service, as with `x-systemd.required-by=` in fstab.
    """
    pulled = [
        (needs.stem, link.name)
        for folder in _ENABLING_FOLDERS
        for needs in _list_folder(host.path(folder))
        if needs.suffix in {".wants", ".requires"}
        for link in _list_folder(needs)
    ]
    enabled = {name for unit, name in pulled if unit.endswith(".target")}
    names = enabled.union(name for unit, name in pulled if unit in enabled)
    for name in sorted(name for name in names if name.endswith(".mount")):
        files = (host.path(f"{folder}/{name}") for folder in _UNIT_FOLDERS)
        unit = parse_key_value_lines(
            next((_read_text_or_empty(f) for f in files if os.path.lexists(f)), "")
        )
        if "Where" in unit:
            yield BootMount(
                place=os.path.normpath(unit["Where"].replace("%%", "%")),
                options=tuple(filter(None, unit.get("Options", "").split(","))),
            )


# --- RAIDs --------------------------------------------------------------------------------------


def _read_active_raids(host: Host) -> Iterator[RaidArray]:
    for folder in _list_folder(host.path("/sys/block")):
        if not folder.name.startswith("md"):
            continue
        number, state = (
            _read_text_or_empty(folder / "dev"),
            _read_text_or_empty(folder / "md/array_state"),
        )
        uuid = _read_raid_uuid(host, folder, number)
        if not uuid or state in {"", "clear", "inactive"}:
            continue
        below = iter_underlying_devices(folder.resolve())
        yield RaidArray(
            uuid=uuid,
            name=folder.name,
            level=_read_text_or_empty(folder / "md/level"),
            size=_read_first_number_in_file(folder / "md/raid_disks"),
            in_sync=tuple(
                one.name for one in list_underlying_raid_members(host, number) if one.is_in_sync
            ),
            is_rebuilding=_read_text_or_empty(folder / "md/sync_action") == "recover",
            is_on_local_disks=not any(
                is_remote_disk(disk) or disk.name.startswith(_ATTACHED_DISKS) for disk in below
            ),
        )


def _read_raid_uuid(host: Host, folder: Path, number: str) -> str:
    """Return an array's UUID. udev is asked first: the kernel lacks that of a firmware RAID."""
    words = read_udev_properties(host, number)
    from_udev = "" if isinstance(words, Unknown) else words.get("MD_UUID", "")
    return parse_raid_uuid(from_udev or _read_text_or_empty(folder / "md/uuid"))


def parse_raid_uuid(text: str) -> str:
    """Return an array's UUID as mdadm prints it; empty if the text is none, or is all zeros."""
    digits = re.sub(r"[^0-9a-f]", "", text.lower())
    if len(digits) != _UUID_DIGITS or not digits.strip("0"):
        return ""
    return ":".join(digits[start : start + 8] for start in range(0, _UUID_DIGITS, 8))


def _read_mdadm_conf_uuids(host: Host) -> Iterator[str]:
    for name in _MDADM_FILES:
        for file in (host.path(f"/etc/{name}"), *_list_folder(host.path(f"/etc/{name}.d"))):
            if file.suffix == ".conf":
                yield from filter(
                    None, map(parse_raid_uuid, _ARRAY_UUID.findall(_read_text_or_empty(file)))
                )


# --- the kernel ---------------------------------------------------------------------------------


def _read_taint_and_fault_counters(host: Host) -> Iterator[tuple[str, int]]:
    yield "tainted", _read_first_number_in_file(host.path("/proc/sys/kernel/tainted"))
    for event in (*KERNEL_FAULTS, *KERNEL_WARNINGS):
        for name in event.counters:
            if host.exists(f"/sys/kernel/{name}"):
                yield name, _read_first_number_in_file(host.path(f"/sys/kernel/{name}"))
