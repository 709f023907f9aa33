"""Decides which modules this node's work uses: storage, accelerators and virtual machines.

A drain takes the users of such modules away, and after a reboot nothing loads them until the pods
are back. So a use counts for some days. The network's modules are in `network_modules.py`.
"""

import re
from collections.abc import Iterable
from dataclasses import dataclass
from datetime import date
from typing import Final

from trialboot.core.update.modules_and_devices import Module

KEPT_DAYS: Final = 7
IN_TREE: Final = "kernel/"
"""The folder of the modules that came with the kernel. DKMS and others install beside it."""
_GENERAL: Final = re.compile(
    r"kernel/(?:arch|block|crypto|drivers|kernel|lib|mm|net|samples|security|sound|virt)/"
)
"""Folders whose modules count only if they match `_FOR_WORK`.

Consoles, radios, sensors and sound cards are held open on hosts that do not need them, and
algorithms have other providers in the next kernel. File systems always count, and so does what a
distribution adds, such as Ubuntu's `kernel/zfs`.
"""
_FOR_WORK: Final = re.compile(
    r"kernel/(?:arch/\w+/kvm|net/(?:9p|ceph|sunrpc)|drivers/(?:"
    r"ata|block|md|message|mmc|nvdimm|nvme|scsi|target|ufs|usb/storage"
    r"|accel|gpu/drm/(?:amd/amdgpu|i915|nouveau|xe)|infiniband|vfio|vhost))/"
)


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class UsedModule:
    """A module, and when it was last seen in use."""

    name: str
    """The name of its file."""
    day: int
    """The date as `date.toordinal` counts it."""


def module_name_on_disk(module: Module) -> str:
    """Return the name by which a module tree lists a loaded module."""
    return module_name_from_path(module.path) or module.name


def module_names_in_use(loaded: Iterable[Module]) -> frozenset[str]:
    """Return the modules that a mount, a device or a process holds, and the next boot must bring.

    One that only other modules hold is their library. One without a file was loaded by a pod,
    which builds it again for each kernel. A live patch is made for one kernel.
    """
    return frozenset(
        module_name_on_disk(module)
        for module in loaded
        if module.references > len(module.users)
        and module.path
        and not module.is_live_patch
        and (_FOR_WORK.match(module.path) or not _GENERAL.match(module.path))
    )


def update_used_modules(
    known: Iterable[UsedModule], loaded: Iterable[Module], today: date
) -> tuple[UsedModule, ...]:
    """Return the modules in use today, and those used in the `KEPT_DAYS` before."""
    day = today.toordinal()
    # A day in the future was written by a wrong clock, or is read by one: it counts from now.
    days = {one.name: min(one.day, day) for one in known if day - one.day <= KEPT_DAYS}
    days |= dict.fromkeys(module_names_in_use(loaded), day)
    return tuple(UsedModule(name=name, day=days[name]) for name in sorted(days))


def module_name_from_path(path: str) -> str:
    """Return a module's name from the path of its file, which may be compressed."""
    return path.rpartition("/")[2].partition(".ko")[0].replace("-", "_")
