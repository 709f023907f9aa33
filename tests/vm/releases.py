"""The Debian releases that the test machines run, and on what: the tables for all images.

A machine of another architecture than this one's is emulated, and so are the programs that make
its image: `make test-long` installs what that takes for arm64.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from types import MappingProxyType
from typing import Final


@dataclass(frozen=True, kw_only=True)
class Architecture:
    """What differs between the machines of two architectures."""

    debian: str
    """Debian's name of it, also in the names of its kernels."""
    program: str
    """QEMU's program."""
    board: str
    """For `-machine`."""
    processors: Mapping[str, str]
    """For `-cpu`, by what runs the guest: "kvm" or "tcg"."""
    console: str
    """The kernel's name of the serial console."""
    firmware: tuple[tuple[str, str], ...]
    """UEFI's code and its empty variables: distributions keep the same files in several places."""
    firmware_package: str
    """Debian's package of that firmware."""
    loaders: tuple[str, ...]
    """GRUB's folders of modules: the image gets a boot loader of each."""
    loader_packages: tuple[str, ...]
    """Debian's packages of them."""
    slowness: int = 1
    """How many times as long a guest may take for everything."""


AMD64: Final = Architecture(
    debian="amd64",
    program="qemu-system-x86_64",
    board="q35",
    # A plain processor is a fast one under TCG: vector instructions that programs choose because
    # they are there, and five-level page tables, cost a third of a boot and half of every command.
    processors=MappingProxyType({"kvm": "max", "tcg": "Nehalem"}),
    console="ttyS0",
    firmware=(
        ("/usr/share/OVMF/OVMF_CODE_4M.fd", "/usr/share/OVMF/OVMF_VARS_4M.fd"),
        ("/usr/share/OVMF/OVMF_CODE.fd", "/usr/share/OVMF/OVMF_VARS.fd"),
        ("/usr/share/edk2/ovmf/OVMF_CODE.fd", "/usr/share/edk2/ovmf/OVMF_VARS.fd"),
    ),
    firmware_package="ovmf",
    loaders=("i386-pc", "x86_64-efi"),
    loader_packages=("grub-pc-bin", "grub-efi-amd64-bin"),
)
ARM64: Final = Architecture(
    debian="arm64",
    program="qemu-system-aarch64",
    board="virt,gic-version=max",
    processors=MappingProxyType({"kvm": "host", "tcg": "cortex-a72"}),
    console="ttyAMA0",
    firmware=(("/usr/share/AAVMF/AAVMF_CODE.fd", "/usr/share/AAVMF/AAVMF_VARS.fd"),),
    firmware_package="qemu-efi-aarch64",
    loaders=("arm64-efi",),
    loader_packages=("grub-efi-arm64-bin",),
    slowness=3,
)

OLD, USUAL, NEXT = "old", "usual", "next"
"""The kernels of an image: one of before, the known-good, and the candidate that refuses a CNI."""


@dataclass(frozen=True, kw_only=True)
class Release:
    """What differs between the images of two releases."""

    suite: str
    told: str
    kernels: Mapping[str, str]
    """A pattern of each kernel's release: the newest that fits, the old one not the usual one."""
    newer: str
    """The suite that the candidate comes from, with the linux-base that it needs."""
    architecture: Architecture = AMD64

    @property
    def name(self) -> str:
        """The suite, behind the architecture if it is not the usual one."""
        other = "" if self.architecture is AMD64 else f"{self.architecture.debian}-"
        return f"{other}{self.suite}"

    @property
    def suites(self) -> tuple[str, ...]:
        """What the installed system is made of."""
        return (self.suite, f"{self.suite}-updates", f"{self.suite}-security")


BOOKWORM: Final = Release(
    suite="bookworm",
    told="Debian 12",
    kernels=MappingProxyType({
        OLD: r"6\.1\.0-[0-9]+",
        USUAL: r"6\.12\.[0-9]+\+deb12(\.[0-9]+)?",
        NEXT: r"7\.[0-9]+\.[0-9]+\+deb[0-9]+",
    }),
    newer="sid",
)  # fmt: skip
TRIXIE: Final = Release(
    suite="trixie",
    told="Debian 13",
    kernels=MappingProxyType({
        OLD: r"6\.12\.[0-9]+\+deb13(\.[0-9]+)?",
        USUAL: r"6\.12\.[0-9]+\+deb13(\.[0-9]+)?",
        NEXT: r"7\.[0-9]+\.[0-9]+\+deb13(\.[0-9]+)?",
    }),
    newer="trixie-backports",
)  # fmt: skip
TRIXIE_ARM64: Final = replace(TRIXIE, told="Debian 13 on arm64", architecture=ARM64)
RELEASES: Final = MappingProxyType({
    release.name: release for release in (BOOKWORM, TRIXIE, TRIXIE_ARM64)
})  # fmt: skip


def chosen() -> tuple[Release, ...]:
    """Return the releases to test: those in TRIALBOOT_GUESTS, or Debian 12."""
    names = os.environ.get("TRIALBOOT_GUESTS", BOOKWORM.suite).split()
    return tuple(RELEASES[name] for name in names)
