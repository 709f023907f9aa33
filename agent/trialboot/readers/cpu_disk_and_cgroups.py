"""Reads what a node's work stands on: processor, controllers, root disk and cgroups."""

import re
from contextlib import suppress
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats.microcode import Processor, parse_processor
from trialboot.host.file_systems.mounts import find_mount_for_path, list_underlying_disks
from trialboot.host.host import Host

_CGROUPS: Final = "/sys/fs/cgroup"
_MODEL: Final = re.compile(
    r"^(vendor_id|cpu family|model|CPU implementer|CPU part)\s*: (.*)$", re.MULTILINE
)
_FIRST_PROCESSOR: Final = 512
"""The bytes of /proc/cpuinfo that name an x86 processor. The whole file is slow to generate."""


def read_processor(host: Host) -> Processor | Unknown:
    """Return this host's processor, if it is one that takes microcode from an initrd."""
    try:
        with host.path("/proc/cpuinfo").open(encoding="ascii", errors="replace") as file:
            return parse_processor(file.read(_FIRST_PROCESSOR))
    except OSError as error:
        return Unknown(f"/proc/cpuinfo: {error.strerror}")


def read_processor_model(host: Host) -> str | Unknown:
    """Return vendor and model number of the processors, whatever their speed and count."""
    try:
        return ", ".join(sorted({*map(" ".join, _MODEL.findall(host.read_text("/proc/cpuinfo")))}))
    except HostError as error:
        return Unknown(str(error))


def read_root_disk_drivers(host: Host) -> tuple[str, ...]:
    """Return the modules that are known to drive the root's disks or a device above them."""
    mount = find_mount_for_path(host, "/")
    found: set[str] = set()
    with suppress(OSError):
        for name in () if isinstance(mount, Unknown) else list_underlying_disks(host, mount):
            devices = host.path(f"/sys/block/{name}").resolve().parents
            links = filter(Path.is_symlink, (device / "driver/module" for device in devices))
            found.update(link.readlink().name for link in links)
    return tuple(sorted(found))


def read_pod_cgroup_controllers(host: Host) -> tuple[str, ...]:
    """Return the controllers that the kubelet's cgroup is known to have, in version 1 or 2."""
    top = host.path(_CGROUPS)
    found: set[str] = set()
    with suppress(OSError):
        for name in ("kubepods", "kubepods.slice"):
            for file in top.glob(f"{name}/cgroup.controllers"):
                found.update(file.read_text("ascii").split())
            for folder in top.glob(f"*/{name}"):
                found.update(folder.parent.name.split(","))
    return tuple(sorted(found))
