"""Judges which failures of a trial a host undoes by itself, and what limits that."""

import re
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import ProtectionLevel

_NUMBER: Final = re.compile(r"-?[0-9]+")
ENVIRONMENT_BLOCK: Final = "GRUB's environment block"
_WRITABLE: Final = frozenset({"ext2", "ext3", "ext4", "xfs", "vfat"})


@dataclass(frozen=True, slots=True, kw_only=True)
class ProtectionFacts:
    """The facts that decide the level of protection."""

    carrier: str
    """What holds a one-shot and is cleared before a kernel starts, as shown to the operator."""
    against_once: tuple[str, ...]
    """Why nothing can hold a one-shot; empty if something can."""
    running: str | Unknown
    """Command line of the kernel that runs."""
    following: str | Unknown
    """Command line of the entry that the host's configuration boots next."""
    watchdogs: tuple[str, ...] | Unknown
    """The identities of the watchdog devices."""
    watchdog_seconds: float | Unknown
    """RuntimeWatchdogSec of systemd; 0 is off."""
    early_watchdog: bool | Unknown
    """The initrd of the next boot starts the watchdog, so an early hang ends in a reset."""


def assess_protection(facts: ProtectionFacts, notes: tuple[str, ...] = ()) -> Protection:
    """Judge the level of protection. A safeguard that is not known counts as absent."""
    once = facts.against_once
    panic = obstacles_to_reboot_after_panic("next", facts.following)
    hang = (
        *hardware_watchdog_obstacles(facts.watchdogs),
        *runtime_watchdog_obstacles(facts.watchdog_seconds),
        *initrd_watchdog_obstacles(facts.early_watchdog),
    )
    if once:
        level = ProtectionLevel.NONE
    elif panic:
        level = ProtectionLevel.USERSPACE_ONLY
    else:
        level = ProtectionLevel.PANIC_ONLY if hang else ProtectionLevel.FULL
    return Protection(
        level=level,
        reasons=(*once, *panic, *hang),
        this_boot_only=obstacles_to_reboot_after_panic("running", facts.running),
        notes=notes,
        against_once=once,
        carrier="" if once else facts.carrier,
    )


def grubenv_write_obstacles(file_system: str | Unknown, device: str | Unknown) -> tuple[str, ...]:
    """Return why GRUB cannot clear a one-shot in its own environment block; empty if it can."""
    against = []
    if isinstance(file_system, Unknown):
        against.append(f"the file system of /boot/grub is not known: {file_system.why}")
    elif file_system not in _WRITABLE:
        against.append(f"GRUB cannot write its environment block on {file_system}")
    if isinstance(device, Unknown):
        against.append(f"the device of /boot/grub is not known: {device.why}")
    elif device != "partition":
        against.append(f"GRUB cannot write its environment block through {device}")
    return tuple(against)


def obstacles_to_reboot_after_panic(which: str, command_line: str | Unknown) -> tuple[str, ...]:
    """Return why a kernel panic does not end in a reset; `which` names the command line."""
    if isinstance(command_line, Unknown):
        return (f"the {which} command line is not known: {command_line.why}",)
    seconds = get_argument_value(command_line, "panic")
    if isinstance(seconds, Unknown):
        return (f"panic= is not on the {which} command line: a panic waits for somebody",)
    if not _NUMBER.fullmatch(seconds) or int(seconds) == 0:
        return (f"panic={seconds} on the {which} command line: a panic waits for somebody",)
    return ()


def hardware_watchdog_obstacles(identities: tuple[str, ...] | Unknown) -> tuple[str, ...]:
    """Return why no hardware ends a hang, by the identities of the watchdog devices."""
    if isinstance(identities, Unknown):
        return (f"the watchdogs are not known: {identities.why}",)
    if all("software" in identity.lower() for identity in identities):
        return ("there is no hardware watchdog: a hang waits for somebody",)
    return ()


def runtime_watchdog_obstacles(seconds: float | Unknown) -> tuple[str, ...]:
    """Return why systemd starts no watchdog, by its RuntimeWatchdogSec."""
    if isinstance(seconds, Unknown):
        return (f"RuntimeWatchdogSec of systemd is not known: {seconds.why}",)
    return () if seconds else ("RuntimeWatchdogSec of systemd is off: no watchdog runs",)


def initrd_watchdog_obstacles(armed: bool | Unknown) -> tuple[str, ...]:  # noqa: FBT001  a fact, not a flag
    """Return why a hang before systemd runs does not end in a reset."""
    if isinstance(armed, Unknown):
        return (f"whether the initrd starts a watchdog is not known: {armed.why}",)
    return () if armed else ("the initrd starts no watchdog: an early hang needs a manual reset",)
