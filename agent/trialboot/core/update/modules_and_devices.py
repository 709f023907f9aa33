"""Defines the facts about a host that its next boot can change: modules, devices, settings."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import Unknown

_NOT_LOOKED_UP: Final = Unknown("drivers were not looked up")


@dataclass(frozen=True, slots=True, kw_only=True)
class Module:
    """One loaded module as the running kernel shows it, and the firmware that it may request."""

    name: str
    firmware: tuple[str, ...] | Unknown = ()
    """`firmware=` values of its file: paths below /lib/firmware, without .zst or .xz."""
    references: int = 0
    """The third column of /proc/modules. 0 does not mean unused: network drivers show 0."""
    users: tuple[str, ...] = ()
    """The fourth column: the loaded modules that use this one."""
    protocols: tuple[str, ...] = ()
    """The socket types for which the kernel loads it: aliases such as `net-pf-16-proto-12`."""
    version: str = ""
    """`/sys/module/NAME/version`; empty if the module has none."""
    srcversion: str = ""
    """`/sys/module/NAME/srcversion`; empty on Debian, whose kernels have none."""
    build_id: str = ""
    """GNU build-id in hex (`/sys/module/NAME/notes/.note.gnu.build-id`); empty if not shown."""
    path: str = ""
    """Its file below the running kernel's tree; empty if it was loaded from elsewhere."""
    is_live_patch: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class ModuleFile:
    """The metadata of a module file in one kernel's tree (`.modinfo`, elf(5))."""

    name: str
    path: str
    """The path below the module tree."""
    version: str = ""
    srcversion: str = ""
    build_id: str = ""
    signed: bool = False
    """The file ends with a signature (Documentation/admin-guide/module-signing.rst)."""
    firmware: tuple[str, ...] = ()
    parameters: tuple[str, ...] = ()
    protocols: tuple[str, ...] = ()
    """As in `Module`."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ModulesForDevice:
    """The modules of a kernel that match one device's modalias; there may be none."""

    STORED_AS: ClassVar[str] = "Driver"
    alias: str
    modules: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class ModuleTree:
    """The modules of one kernel release: the names of all, the files of those in use here."""

    release: str
    names: tuple[str, ...]
    """All modules that have a file, with `_` for `-`, sorted."""
    builtin: tuple[str, ...]
    """All modules that are built into the kernel (modules.builtin), sorted."""
    used: tuple[ModuleFile, ...] = ()
    """The files of the modules that this host has loaded, sorted by name."""
    unread: tuple[str, ...] = ()
    """The files in use that could not be parsed: one message each."""
    drivers: tuple[ModulesForDevice, ...] | Unknown = _NOT_LOOKED_UP
    """One for each device and protocol of this host, sorted by alias."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Dkms:
    """One module package that this host has built itself for one kernel (/var/lib/dkms)."""

    name: str
    version: str
    release: str
    """The kernel that it was built for."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class Interface:
    """The driver of one network interface (ETHTOOL_GDRVINFO), and what depends on it."""

    name: str
    driver: str
    """The driver's module or kind: `ice`, `veth`, `vxlan`; empty if the kernel names none."""
    firmware: str = ""
    """The version of the firmware that the device runs; empty if it reports none."""
    bus: str = ""
    """The bus address, such as `0000:3b:00.0`."""
    default_route: bool = False
    """A default route of this host uses this interface, or one that is built on it."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class DeviceFirmware:
    """The firmware of a device: the running one, and one staged for the next boot."""

    STORED_AS: ClassVar[str] = "Device"
    kind: str
    """`bios`, `microcode`, `nvme`, `disk`, `devlink`, `infiniband`, `gpu`, `fwupd`."""
    name: str
    running: str
    stored: str = ""
    """The firmware that becomes active at the next boot; empty if none is staged."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Hardware:
    """The hardware of this host whose behaviour a boot may change."""

    STORED_AS: ClassVar[str] = "Equipment"

    interfaces: tuple[Interface, ...] | Unknown
    devices: tuple[DeviceFirmware, ...]
    unread: tuple[str, ...] = ()
    """The sources that exist but could not be read: one message each."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class BootTimeSetting:
    """One setting that the next boot will apply, from a file of the host's configuration."""

    STORED_AS: ClassVar[str] = "Setting"
    kind: str
    """`sysctl`, `blacklist`, `modprobe option`, `load at boot`, `file`."""
    subject: str
    value: str
    source: str = ""
    """The last file that contains the setting."""
