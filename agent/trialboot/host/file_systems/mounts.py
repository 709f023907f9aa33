"""Reads mounts and their devices from the kernel and udev."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from functools import lru_cache
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.host.host import Host

_MOUNT: Final = re.compile(
    r"\d+ \d+ (\d{1,9}:\d{1,9}) (\S+) (\S+) [^\n]*? - (\S+) (?:(\S*) (\S+))?", re.ASCII
)
"""Device, root, mount point, type, source, superblock options; skips other fields before `-`."""
_READ_ONLY: Final = frozenset({"ro", "emergency_ro"})
"""Superblock options. Since Linux 6.15, ext4 shows the second after `errors=remount-ro`."""
_SECTOR: Final = 512
_REMOTE: Final = frozenset({"nfs", "nfs4", "cifs", "smb3", "ceph"})
_SESSIONS: Final = ("session", "nvme-fabrics")
"""Name prefixes of the folders below /sys/devices that contain remote disks."""


@dataclass(frozen=True, slots=True)
class Mount:
    """One line of mountinfo (proc_pid_mountinfo(5))."""

    root: str
    """The folder of the file system that is mounted at `place`."""
    place: str
    file_system: str
    device: str
    """`major:minor`."""
    is_read_only: bool = False
    """Whether the file system itself is read-only: a unit's sandbox changes only the mount."""
    source: str = ""
    """A device's path, or the file system's own name for its source: POOL/DATASET on ZFS."""

    @property
    def zfs_dataset(self) -> str:
        """The dataset on ZFS, as GRUB names it: without its pool."""
        return self.source[self.source.find("/") :] if "/" in self.source else ""


def read_mounts(host: Host, process: str = "self") -> tuple[Mount, ...] | Unknown:
    """Return all mounts that a process sees, in the order in which they were mounted."""
    try:
        return _parse_mountinfo(host.read_text(f"/proc/{process}/mountinfo"))
    except HostError as error:
        return Unknown(str(error))


@lru_cache(maxsize=1)  # one snapshot asks for the mounts of many paths
def _parse_mountinfo(text: str) -> tuple[Mount, ...]:
    matches = map(_MOUNT.match, text.splitlines())
    fields = (match.groups(default="") for match in matches if match)
    return tuple(
        Mount(root, place, file_system, device, bool(_READ_ONLY & {*options.split(",")}), source)
        for device, root, place, file_system, source, options in fields
    )


def find_mount_for_path(host: Host, path: str) -> Mount | Unknown:
    """Return the mount that contains a path; of several at one mount point, the last."""
    mounts = read_mounts(host)
    if isinstance(mounts, Unknown):
        return mounts
    holding = [m for m in mounts if f"{path}/".startswith(m.place.rstrip("/") + "/")]
    if not holding:
        return Unknown(f"no mount holds {path}")
    return max(reversed(holding), key=lambda mount: len(mount.place))


def read_block_device_type(host: Host, number: str) -> str | Unknown:
    """Return `partition` if GRUB can write a block device directly, or the layer between."""
    folder = host.path(f"/sys/dev/block/{number}")
    if not folder.exists():
        return Unknown(f"/sys/dev/block/{number} is not there")
    if (folder / "dm").exists():
        return _read_device_mapper_type(folder / "dm" / "uuid")
    # The folder of an array's partition is in the array's own folder.
    if (folder / "md").exists() or (folder.resolve().parent / "md").exists():
        return "md"
    return "partition"


def _read_device_mapper_type(uuid: Path) -> str:
    try:
        prefix = uuid.read_text("utf-8", "replace").partition("-")[0].strip().lower()
    except OSError:
        prefix = ""
    return prefix or "device mapper"


def find_remote_storage_for_mount(host: Host, mount: Mount) -> str | Unknown:
    """Return a mount's network file system type or remote disk; empty if it is local."""
    if mount.file_system in _REMOTE:
        return mount.file_system
    device = host.path(f"/sys/dev/block/{mount.device}")
    if not device.exists():
        return Unknown(f"/sys/dev/block/{mount.device} is not there")
    below = iter_underlying_devices(device.resolve())
    return next((disk.name for disk in below if is_remote_disk(disk)), "")


def is_remote_disk(device: Path) -> bool:
    """Return whether a folder in /sys is that of a disk on iSCSI or on NVMe over fabrics."""
    return any(part.startswith(_SESSIONS) for part in device.parts)


def iter_underlying_devices(device: Path) -> Iterator[Path]:
    """Yield a block device and all devices below it: arrays, volumes, partitions and disks.

    Each device is its folder in /sys. A partition's folder is inside the folder of its disk or
    array.
    """
    yield device
    for folder in (device, device.parent):
        for below in sorted(folder.glob("slaves/*")):
            yield from iter_underlying_devices(below.resolve())


def sysfs_name_to_device_path(name: str) -> str:
    """Return the path of a block device by its name in /sys: `cciss!c0d0` is /dev/cciss/c0d0."""
    return f"/dev/{name.replace('!', '/')}"


def device_path_to_sysfs_name(path: str) -> str:
    """Return the name in /sys of the block device with this path."""
    return path.rpartition("/dev/")[2].replace("/", "!")


def list_underlying_disks(host: Host, mount: Mount) -> tuple[str, ...]:
    """Return the kernel's names of a mount's disks, such as `sda`, sorted. Raises `OSError`.

    Without an initrd the source of the root is `/dev/root`, and btrfs has no device of its own, so
    both the source and /sys are checked.
    """
    device = host.path(f"/sys/dev/block/{mount.device}")
    names = {device_path_to_sysfs_name(mount.source)}
    if device.exists():
        names |= {below.name for below in iter_underlying_devices(device.resolve())}
    # Arrays and volumes are listed along with the disks.
    listed = host.path("/sys/block").glob("*")
    disks = sorted(path.name for path in listed if not any(path.glob("slaves/*")))
    return tuple(
        disk for disk in disks if any(_is_disk_or_its_partition(name, disk) for name in names)
    )


def _is_disk_or_its_partition(name: str, disk: str) -> bool:
    """Return whether this is the disk, or one of its partitions: `sda2`, `nvme0n1p2`."""
    separator = "p" if disk[-1].isdigit() else ""
    return re.fullmatch(rf"{re.escape(disk)}(?:{separator}[0-9]+)?", name) is not None


def read_disk_block_size(host: Host, number: str) -> int:
    """Return the block size in bytes of a partition's disk; 512 if it is not known."""
    disk = host.path(f"/sys/dev/block/{number}").resolve().parent
    try:
        return int((disk / "queue/logical_block_size").read_text("ascii"))
    except (OSError, ValueError):
        return _SECTOR


def read_udev_properties(host: Host, number: str) -> dict[str, str] | Unknown:
    """Return udev's properties of a block device: its partition, its file system.

    These are the lines `E:NAME=VALUE` of /run/udev/data; systemd's own tools read them too
    (src/libsystemd/sd-device/sd-device.c of https://github.com/systemd/systemd).
    """
    try:
        lines = host.read_text(f"/run/udev/data/b{number}").splitlines()
    except HostError as error:
        return Unknown(str(error))
    pairs = (line[2:].partition("=") for line in lines if line.startswith("E:"))
    return {name: value for name, _, value in pairs}
