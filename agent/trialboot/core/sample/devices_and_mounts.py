"""Defines what a verdict sees of the host itself: devices, mounts, RAIDs and the kernel."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import Unknown


@dataclass(frozen=True, slots=True, kw_only=True)
class BusDevice:
    """One device on the PCI bus or on the bus of a hypervisor."""

    address: str
    """Its name in /sys, which another kernel or an added card may change: `0000:3b:00.0`."""
    alias: str
    """Its modalias, which names its bus, model and class."""
    driver: str = ""
    """Empty if none is bound."""
    is_virtual_function: bool = False
    is_driver_from_pod: bool = False
    """The driver's module was not built with the kernel, and the host has no file of it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MountedFileSystem:
    """One mount in the host's own mount namespace."""

    place: str
    file_system: str
    source: str = ""
    is_read_only: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class BootMount:
    """A mount that systemd makes at each boot: a line of /etc/fstab, or an enabled mount unit."""

    place: str
    options: tuple[str, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class RaidArray:
    """One array of Linux's software RAID."""

    uuid: str
    """As mdadm prints it."""
    name: str
    """The kernel's name for it, which may change with each boot: `md127`."""
    level: str
    size: int
    """The number of members that the complete array has."""
    in_sync: tuple[str, ...]
    """The kernel's names of the members that are in sync."""
    is_rebuilding: bool = False
    is_on_local_disks: bool = True
    """False if a member is a remote disk or a loop device, as the volumes of pods are."""


@dataclass(frozen=True, slots=True, kw_only=True)
class HostState:
    """The host at one moment. In a container only the mounts are its own; the rest is empty."""

    devices: tuple[BusDevice, ...] | Unknown = ()
    mounts: tuple[MountedFileSystem, ...] | Unknown = ()
    """In the order in which they were mounted."""
    boot_mounts: tuple[BootMount, ...] | Unknown = ()
    raids: tuple[RaidArray, ...] | Unknown = ()
    boot_raids: tuple[str, ...] | Unknown = ()
    """The UUIDs of the arrays that mdadm.conf lists."""
    kernel: tuple[tuple[str, int], ...] | Unknown = ()
    """The values of `tainted` and of each counter that this kernel has, such as `oops_count`."""
    is_up_for_a_day: bool = False
