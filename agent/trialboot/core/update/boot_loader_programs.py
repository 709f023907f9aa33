"""Defines the programs that start before the kernel: shim, GRUB, systemd-boot."""

from dataclasses import dataclass

from trialboot.core.formats.sbat import Generations


@dataclass(frozen=True, slots=True, kw_only=True)
class BootProgram:
    """One program, at the place from which the firmware or the previous program loads it."""

    place: str
    """A file, or the disk whose boot sectors hold it."""
    content: str
    """SHA-256."""
    version: str = ""
    """The distribution's version; empty if the program has none."""
    build: str = ""
    """The build of a GRUB that loads modules from /boot; empty for all others."""
    damage: str = ""
    """`empty` or `cut short`, as a full ESP leaves a file."""
    generations: Generations = ()
    revokes: str = ""
    """The SBAT level that shim sets when it starts."""

    @property
    def is_in_boot_sectors(self) -> bool:
        """Whether it is stored in boot sectors, where a BIOS starts it, instead of a file."""
        return self.place.startswith("/dev/")


@dataclass(frozen=True, slots=True, kw_only=True)
class GrubModules:
    """The modules in /boot, which GRUB loads before it reads its menu."""

    folder: str
    content: str
    """SHA-256 of `normal.mod`."""
    build: str = ""
    """The build of the image that was installed with them; empty if that file is gone."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootPrograms:
    """Everything on this host's disks that starts before the kernel."""

    programs: tuple[BootProgram, ...] = ()
    """In start order. GRUB in boot sectors is listed once per disk."""
    modules: GrubModules | None = None
    is_verified: bool = False
    """Secure Boot refuses programs and kernels without a valid signature."""
    revoked: str = ""
    """The SBAT level of the firmware; empty if it has none."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SignedKernels:
    """Whether the running kernel and the next one are signed."""

    running: bool
    following: bool
