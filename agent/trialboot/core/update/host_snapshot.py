"""Defines a snapshot of a host, and the facts in it that are compared to find changes."""

from dataclasses import dataclass
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import BootId, EntryId, Package, Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.packages.transaction import PackageDatabaseState
from trialboot.core.timestamp import Timestamp
from trialboot.core.update.boot_loader_programs import BootPrograms, SignedKernels
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.modules_and_devices import (
    BootTimeSetting,
    Dkms,
    Hardware,
    Module,
    ModuleTree,
)
from trialboot.core.update.running_kernel import Kernel

NOT_READ: Final = Unknown("it was not read")


@dataclass(frozen=True, slots=True, kw_only=True)
class Snapshot:
    """All facts that were read at one moment. Each part that could not be read is Unknown."""

    taken_at: Timestamp
    kernel: Kernel | Unknown
    modules: tuple[Module, ...] | Unknown
    firmware: HashedFileTree | Unknown
    packages: tuple[Package, ...] | Unknown
    condition: PackageDatabaseState
    equipment: Hardware
    dkms: tuple[Dkms, ...] | Unknown
    settings: tuple[BootTimeSetting, ...] | Unknown
    boot_next: str | Unknown
    """What UEFI starts once, instead of the boot loader of this boot; or empty."""
    programs: BootPrograms | Unknown = NOT_READ
    """What starts before the kernel."""
    evidence: tuple[str, ...]
    """What other sources report about a reboot. No decision depends on it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootSetDetails:
    """A boot set with the facts that are compared in detail.

    A stored one may have the settings from /run too, and may lack some folders that
    `compare_boots.py` lists.
    """

    STORED_AS: ClassVar[str] = "BootDetail"

    boot_set: BootSet
    firmware: HashedFileTree
    modules: ModuleTree
    options: tuple[tuple[str, str], ...] | Unknown = NOT_READ
    """Option without `CONFIG_` -> `y`, `m`, `n` or a value; only the options that are compared."""
    microcode: tuple[tuple[str, str], ...] | Unknown = NOT_READ
    """Microcode file in the initrd's early archives -> SHA-256."""
    build: str = ""
    """The text after the release in the kernel's banner: `#1 SMP ... Debian 6.1.1-1 (date)`."""
    initrd_damage: str = ""
    """`empty` or `cut short`, as a full /boot leaves an initrd."""
    has_second_start: bool = False
    """GRUB starts it without an initrd, and with one after that has failed."""
    microcode_revision: str = ""
    """This processor and what the initrd offers it, as `06-55-07 0x5003901`; empty if unknown."""
    unpacked: tuple[tuple[str, str], ...] = ()
    """Hash of a compressed firmware file in use -> hash of its content. It is never stored."""
    has_kept_initrd: bool = False
    """The known-good has this entry's initrds, so nobody has rebuilt them. It is never stored."""


@dataclass(frozen=True, slots=True, kw_only=True)
class FactsOutsideBootSet:
    """The facts outside the boot set and the snapshot that show changes of the next boot."""

    settings_then: tuple[BootTimeSetting, ...] | Unknown = ()
    """The settings in the first snapshot of this boot."""
    stale: tuple[str, ...] | Unknown = ()
    """Packages and files that are newer than the initrd built from them."""
    once: str = ""
    """The entry of a one-shot that boots before the compared boot set; or empty."""
    fell_back: str = ""
    """Why the first entry boots, if the default names no entry; or empty."""
    programs_then: BootPrograms | Unknown = NOT_READ
    """What started before the kernel of this boot."""
    signed: SignedKernels | None = None
    """None where kernels need no signature, or where it is not known whether they have one."""
    used_modules: tuple[str, ...] = ()
    """The modules that this node's work used in the last days, loaded or not."""
    root_drivers: tuple[str, ...] = ()
    """The modules that drive the disks of the root file system, and their controllers."""
    pod_controllers: tuple[str, ...] = ()
    """The cgroup controllers that the kubelet uses for its pods."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StartedLoaderPrograms:
    """What started before the kernel of one boot. Packages may replace it later."""

    STORED_AS: ClassVar[str] = "StartedPrograms"
    boot: BootId
    programs: BootPrograms


@dataclass(frozen=True, slots=True, kw_only=True)
class BootedSet:
    """What one boot loaded. It is read once, at its start: files on disk may change later."""

    STORED_AS: ClassVar[str] = "Ran"

    boot: BootId
    entry: EntryId
    detail: BootSetDetails
    settings: tuple[BootTimeSetting, ...] | Unknown = ()
    provisional: str = ""
    """What has changed since the boot, if `detail` has the entry's present files; else empty."""
