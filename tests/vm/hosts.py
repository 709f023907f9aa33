"""The hosts of the matrix: how each is laid out, and its disks, installed once and kept.

``python3 -m tests.vm.hosts`` names them; with names, it makes their disks now, for each release in
TRIALBOOT_GUESTS.
"""

from __future__ import annotations

import hashlib
import shutil
import sys
import tarfile
from collections.abc import Mapping
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from types import MappingProxyType
from typing import Literal

from tests.vm import command, packages
from tests.vm import image as images
from tests.vm.errors import InfrastructureError
from tests.vm.image import Image, cache, kept
from tests.vm.machine import Extra, Firmware, Hardware, Machine
from tests.vm.releases import USUAL, chosen

LAYOUTS = Path(__file__).parent / "layouts"
_PLACE = "/root/layout"
_SIZE = "4G"
# Copying a system and making an initrd under TCG, on a machine that others use too.
_INSTALL_SECONDS = 1500.0


@dataclass(frozen=True, kw_only=True)
class Host:
    """One way to lay a host out."""

    name: str
    told: str
    firmware: Firmware = "bios"
    disks: int = 0
    """How many of its own it has, filled as the layout of the same name says; 0: the image's."""
    loader: Literal["grub", "systemd-boot"] = "grub"
    """GRUB is installed in any case; the first boot gives it up for systemd-boot."""
    nvme: bool = False
    """Its own disks are NVMe ones."""
    level: str = "panic-only"
    """The protection that `trialboot status` has to state, there being no watchdog."""

    def hardware(self, serial_number: str = "") -> Hardware:
        """What a machine of this host has."""
        return Hardware(firmware=self.firmware, nvme=self.nvme, serial_number=serial_number)


BASE = Host(name="grub-bios", told="GRUB, BIOS, ext4")
_HOSTS = (
    BASE,
    Host(name="grub-uefi", told="GRUB, UEFI, ext4", firmware="uefi"),
    Host(name="grub-signed", told="GRUB as Debian signs it, UEFI, ext4", firmware="uefi", disks=1),
    Host(
        name="systemd-boot",
        told="systemd-boot, UEFI, ext4",
        firmware="uefi",
        disks=1,
        loader="systemd-boot",
    ),
    Host(
        name="systemd-boot-tries",
        told="systemd-boot, UEFI, ext4, boots are counted",
        firmware="uefi",
        disks=1,
        loader="systemd-boot",
    ),
    Host(name="mdraid", told="GRUB, BIOS, all on RAID1", disks=2),
    Host(name="mdraid-uefi", told="GRUB, UEFI, all on RAID1", firmware="uefi", disks=2),
    Host(
        name="mdraid-uefi-end",
        told="GRUB, UEFI, RAID1 of old form, the ESP too",
        firmware="uefi",
        disks=2,
    ),
    Host(name="mdraid-end", told="GRUB, BIOS, RAID1 of old form", disks=2, level="none"),
    Host(name="mdraid-plain", told="GRUB, BIOS, RAID1 and a plain partition", disks=2),
    Host(name="lvm", told="GRUB, UEFI, all in LVM", firmware="uefi", disks=1),
    Host(name="btrfs", told="GRUB, UEFI, all on btrfs", firmware="uefi", disks=1),
    Host(name="separate-boot", told="GRUB, BIOS, /boot of its own", disks=1),
    Host(
        name="ubuntu-forms", told="GRUB, BIOS, NVMe, a menu in Ubuntu's forms", disks=1, nvme=True
    ),
    Host(
        name="rented",
        told="shim and GRUB, UEFI, RAID1, two plain ESPs, Ubuntu's forms",
        firmware="uefi",
        disks=2,
    ),
    Host(name="encrypted", told="GRUB, BIOS, LUKS2 root, plain /boot", disks=1),
)
HOSTS: Mapping[str, Host] = MappingProxyType({host.name: host for host in _HOSTS})


def disks(host: Host, image: Image) -> Path | None:
    """Give what this host's machines boot, installed now where it is not kept; None: the image."""
    if not host.disks:
        return None
    folder = cache() / f"host-{identity(host, image)}"
    if not folder.exists():  # those of an older recipe: each has a GiB or more
        for old in cache().glob(f"host-{host.name}-{image.release.suite}-{'[0-9a-f]' * 16}"):
            shutil.rmtree(old, ignore_errors=True)
    return kept(folder, partial(_install, host, image))


def identity(host: Host, image: Image) -> str:
    """Give a name that changes with the recipe of a host's disks."""
    return f"{host.name}-{image.release.suite}-{_key(host, image)}" if host.disks else host.name


def _key(host: Host, image: Image) -> str:
    made_of = (host.name, host.firmware, host.disks, host.loader, _SIZE, image.folder.name)
    recipe = hashlib.sha256(repr((made_of, packages.disk(image.release).parent.name)).encode())
    for file in _recipe(host):
        recipe.update(file.read_bytes())
    return recipe.hexdigest()[:16]


def _recipe(host: Host) -> list[Path]:
    """The layout, and those that it builds upon."""
    own = LAYOUTS / f"{host.name}.sh"
    found = [own]
    for layout in found:
        text = layout.read_text()
        named = (path for path in sorted(LAYOUTS.glob("*.sh")) if f"$HERE/{path.name}" in text)
        found += [path for path in named if path not in found]
    return [LAYOUTS / "install.sh", *found]


def _install(host: Host, image: Image, to: Path) -> None:
    """Boot the image with blank disks, and have it install itself on them."""
    new = [Extra(f"new{number}", to / f"{number}.qcow2", "qcow2") for number in range(host.disks)]
    for extra in new:
        command.output("qemu-img", "create", "-q", "-f", "qcow2", extra.path, _SIZE)
    kernel = Extra("kernel", to / "kernel.tar")
    command.output("truncate", "--size=128M", kernel.path)
    offered = Extra("packages", packages.disk(image.release), read_only=True)
    hardware = Hardware(firmware=host.firmware, extras=(*new, kernel, offered))
    with Machine(image, to / "work", hardware=hardware) as machine:
        # Without a boot loader: the firmware might choose one of the blank disks.
        machine.boot(kernel=USUAL)
        _run_layout(host, machine, "install")
    _leave_work(to)
    with tarfile.open(kernel.path) as tar:
        tar.extractall(to)  # noqa: S202  our own guest's
    kernel.path.unlink()
    if host.loader == "systemd-boot":
        hardware = replace(host.hardware(), extras=(offered,))
        with Machine(image, to / "work", backing=to, hardware=hardware) as machine:
            machine.boot()
            _run_layout(host, machine, "first-boot")
            for disk in machine.disks:
                command.output("qemu-img", "commit", "-q", disk, timeout=300)
        _leave_work(to)


def _leave_work(to: Path) -> None:
    """Keep the firmware's variables, and nothing else of a machine that has ended."""
    for variables in (to / "work").glob("*.fd"):
        shutil.copyfile(variables, to / variables.name)
    shutil.rmtree(to / "work")


def _run_layout(host: Host, machine: Machine, step: str) -> None:
    """Have a layout's step done, and switch the machine off."""
    for file in _recipe(host):
        machine.write(f"{_PLACE}/{file.name}", file.read_bytes())
    machine.exec(f"cp {_PLACE}/{host.name}.sh {_PLACE}/layout.sh")
    line = f"sh -x {_PLACE}/install.sh {step} 2>&1"
    said = machine.exec(line, timeout=_INSTALL_SECONDS, check=False).stdout
    log = cache() / f"host-{host.name}-{step}.log"
    log.write_text(said)
    if ">> INSTALLED" not in said.splitlines():
        raise InfrastructureError(f"{host.name} was not installed; read {log}: {said[-2000:]}")
    machine.power_off()


if __name__ == "__main__":
    for wanted in sys.argv[1:]:
        for built in map(images.build, chosen()):
            print(disks(HOSTS[wanted], built) or built.disk, flush=True)
    if not sys.argv[1:]:
        print(*(f"{each.name:19} {each.told}" for each in _HOSTS), sep="\n")
