"""Defines the baseline's items of the host itself, and derives them from its state.

Nothing is learned that a healthy reboot may change: bus addresses, names of drivers, numbers of
arrays, and whatever pods or people have set up since the boot.
"""

import re
from collections import defaultdict
from dataclasses import dataclass
from typing import ClassVar, Final, NamedTuple

from trialboot.core.baseline.network_items import BaselineItem
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.devices_and_mounts import BusDevice, HostState, MountedFileSystem

# --- devices ------------------------------------------------------------------------------------

_PCI_ALIAS: Final = re.compile(
    r"pci:v0000(\w{4})d0000(\w{4})sv\w{8}sd\w{8}bc(\w\w)sc(\w\w)", re.ASCII
)
_PCI_KINDS: Final = (
    ("01", "", "storage"),
    ("0280", "15b3", "network"),  # Mellanox; the rest of this class is Wi-Fi
    ("020", "", "network"),
    *(("0300", vendor, "gpu") for vendor in ("10de", "1002", "8086")),  # not a BMC's console
    ("0302", "", "gpu"),
    ("0380", "", "gpu"),
    ("0b40", "", "accelerator"),
    ("0c03", "", "usb-controller"),
    ("0c04", "", "storage"),
    ("0c06", "", "network"),
    ("12", "", "accelerator"),
)
"""The start of a PCI class code, the vendor if it matters, and the kind of device.

Other classes (bridges, sensors, sound) gain and lose drivers between kernels without harm.
"""
_VIRTUAL_MODELS: Final = (
    ("virtio:d00000001", "network virtio-net"),
    ("virtio:d00000002", "storage virtio-blk"),
    ("virtio:d00000008", "storage virtio-scsi"),
    ("vmbus:635161f83edfc546913ff2d2f965ed0e", "network hyperv-net"),
    ("vmbus:d96361baa104294db60572e2ffb1dc7f", "storage hyperv-scsi"),
    ("vmbus:1df6c444444400449d52802e27ede19f", "bus hyperv-pci"),
    ("xen:vif", "network xen-vif"),
    ("xen:vbd", "storage xen-vbd"),
)
"""The start of the modalias of a hypervisor's device, and its model."""
_PASS_THROUGH: Final = ("vfio", "uio", "pci-stub", "pciback")
"""Parts of the names of drivers that only hand a device to a program or a virtual machine."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class DeviceDriver(BaselineItem):
    """How many devices of one model had a driver."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "device: {0.model}"

    model: str
    """Its kind and its ids: `network 8086:1572`."""
    drivers: tuple[str, ...]
    count: int
    others: int = 0
    """How many more devices of this model had no driver, or were passed through."""
    is_from_pod: bool = False

    @property
    def line(self) -> str:
        """The subject, followed by the number of devices and their drivers."""
        return f"{self.subject}: {self.count} with {' or '.join(self.drivers)}"


def learn_baseline_devices(state: HostState) -> tuple[DeviceDriver, ...] | Unknown:
    """Return an item for each model of which a device has a driver."""
    if isinstance(state.devices, Unknown):
        return state.devices
    items = []
    for model, devices in group_devices_by_model(state.devices).items():
        driven = [
            device
            for device in devices
            if device.driver and not any(part in device.driver for part in _PASS_THROUGH)
        ]
        if driven:
            item = DeviceDriver(
                model=model,
                drivers=tuple(sorted({device.driver for device in driven})),
                count=len(driven),
                others=len(devices) - len(driven),
                is_from_pod=any(device.is_driver_from_pod for device in driven),
            )
            items.append(item)
    return tuple(sorted(items))


def group_devices_by_model(devices: tuple[BusDevice, ...]) -> dict[str, list[BusDevice]]:
    """Group the devices that a node's work depends on. Virtual functions belong to pods."""
    groups = defaultdict(list)
    for device in devices:
        model = _model_from_modalias(device.alias.lower())
        if model and not device.is_virtual_function:
            groups[model].append(device)
    return dict(groups)


def _model_from_modalias(alias: str) -> str:
    """Return the kind and ids of a device; empty for a kind that is not learned."""
    pci = _PCI_ALIAS.match(alias)
    if not pci:
        return next((model for start, model in _VIRTUAL_MODELS if alias.startswith(start)), "")
    vendor, product, code = pci[1], pci[2], pci[3] + pci[4]
    for start, only_vendor, kind in _PCI_KINDS:
        if code.startswith(start) and only_vendor in {"", vendor}:
            return f"{kind} {vendor}:{product}"
    return ""


# --- mounts -------------------------------------------------------------------------------------

_NEVER_LEARNED: Final = frozenset({"autofs", "squashfs", "fuse.snapfuse"})
"""The trigger of an automount, and snaps, whose paths change with each refresh."""
_REMOTE: Final = ("nfs", "cifs", "smb", "ceph", "lustre", "glusterfs", "fuse.")
"""The starts of the types of file systems that depend on a server."""
_OF_CONTAINERS: Final = re.compile(
    r"^/(?:run|tmp|media)/|/(?:kubelet|containerd|containers|docker|lxd|incus)/|/\.zfs/"
)
"""Where container runtimes, the kubelet and ZFS itself mount datasets for a while."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class HostMount(BaselineItem):
    """A file system that the host mounts at each boot, and that was mounted."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "mount: {0.place}"

    place: str
    file_system: str
    is_writable: bool = True
    is_remote: bool = False
    pool: str = ""
    """Its ZFS pool, if ZFS mounts it by itself and systemd does not."""

    @property
    def line(self) -> str:
        """The subject, followed by the type and by whether it is read-only."""
        return f"{self.subject}: {self.file_system}{'' if self.is_writable else ', read-only'}"


def learn_baseline_mounts(state: HostState) -> tuple[HostMount, ...] | Unknown:
    """Return an item for the root, and for each mount that systemd or ZFS makes at boot."""
    if isinstance(state.mounts, Unknown):
        return state.mounts
    if isinstance(state.boot_mounts, Unknown):
        return state.boot_mounts
    declared = {"/": (), **{mount.place: mount.options for mount in state.boot_mounts}}
    items = []
    for place, mount in index_by_mount_point(state.mounts).items():
        pool = "" if place in declared or _OF_CONTAINERS.search(place) else zfs_pool_name(mount)
        if place in declared or pool:
            options = declared.get(place, ())
            item = HostMount(
                place=place,
                file_system=mount.file_system,
                # A package manager's hook may have made it writable for a while.
                is_writable=not mount.is_read_only and "ro" not in options,
                is_remote=mount.file_system.startswith(_REMOTE) or "_netdev" in options,
                pool=pool,
            )
            items.append(item)
    return tuple(sorted(items))


def index_by_mount_point(mounts: tuple[MountedFileSystem, ...]) -> dict[str, MountedFileSystem]:
    """Return the first mount at each place: later ones, such as kept modules, only cover it."""
    return {m.place: m for m in reversed(mounts) if m.file_system not in _NEVER_LEARNED}


def zfs_pool_name(mount: MountedFileSystem) -> str:
    """Return the pool of a ZFS dataset; empty for any other file system."""
    return mount.source.partition("/")[0] if mount.file_system == "zfs" else ""


# --- RAIDs --------------------------------------------------------------------------------------


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class RaidMembers(BaselineItem):
    """How many members of an array were in sync."""

    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "raid: {0.uuid}"
    VALUE: ClassVar[str] = ": {0.name}, {0.level} with {0.count} in sync"

    uuid: str
    name: str
    level: str
    count: int


def learn_baseline_raids(state: HostState) -> tuple[RaidMembers, ...] | Unknown:
    """Return an item for each running array that is on local disks or in mdadm.conf."""
    if isinstance(state.raids, Unknown):
        return state.raids
    if isinstance(state.boot_raids, Unknown):
        return state.boot_raids
    items = (
        RaidMembers(uuid=array.uuid, name=array.name, level=array.level, count=len(array.in_sync))
        for array in state.raids
        if array.in_sync and (array.is_on_local_disks or array.uuid in state.boot_raids)
    )
    return tuple(sorted(items))


# --- the kernel ---------------------------------------------------------------------------------


class KernelFaultKind(NamedTuple):
    """A kind of fault, and the traces that it leaves until the next boot."""

    name: str
    taint_bit: int | None
    """See Documentation/admin-guide/tainted-kernels.rst."""
    counters: tuple[str, ...] = ()
    """Files in /sys/kernel; older kernels lack them."""

    def find_evidence(self, values: tuple[tuple[str, int], ...]) -> list[str]:
        """Return the traces of this event among the kernel's values; empty if there are none."""
        by_name = dict(values)
        tainted = self.taint_bit is not None and by_name["tainted"] >> self.taint_bit & 1
        counted = [f"{name} is {by_name[name]}" for name in self.counters if by_name.get(name)]
        return [f"taint bit {self.taint_bit} is set", *counted] if tainted else counted


KERNEL_FAULTS: Final = (
    KernelFaultKind("bad page", 5),
    KernelFaultKind("lockup", 14, ("softlockup_count", "hardlockup_count")),
    KernelFaultKind("oops", 7, ("oops_count",)),
)
KERNEL_WARNINGS: Final = (
    KernelFaultKind("warning", 9, ("warn_count",)),
    KernelFaultKind("machine check", 4),
    KernelFaultKind("RCU stall", None, ("rcu_stall_count",)),
)
"""Healthy kernels have these too, or the hardware is the cause: they are never learned."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class AbsentKernelFault(BaselineItem):
    """A kind of fault that the kernel did not have."""

    STORED_AS: ClassVar[str] = "KernelHealth"
    SKIPS_UNKNOWN: ClassVar[bool] = True
    SUBJECT: ClassVar[str] = "kernel: no {0.fault}"

    fault: str


def learn_baseline_kernel_health(state: HostState) -> tuple[AbsentKernelFault, ...] | Unknown:
    """Return an item for each kind of fault that this boot's kernel has not had."""
    values = state.kernel
    if isinstance(values, Unknown):
        return values
    absent = (fault for fault in KERNEL_FAULTS if values and not fault.find_evidence(values))
    return tuple(AbsentKernelFault(fault=fault.name) for fault in absent)
