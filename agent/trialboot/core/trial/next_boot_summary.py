"""Defines the summary of the next boot on which the daemon bases its decisions."""

from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import WHOLE, PackageDatabaseState
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import ProtectionLevel
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.events import (
    NOT_LOOKED_AT,
    Booted,
    BootPartitionFull,
)
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.firmware_substitution import FirmwareSubstitution
from trialboot.core.update.next_boot_change import Change


@dataclass(frozen=True, slots=True, kw_only=True)
class NextBoot:
    """The boot side of a snapshot, small enough for the memory of the daemon."""

    STORED_AS: ClassVar[str] = "Outlook"
    STORED_KEYS: ClassVar[dict[str, str]] = {"node_group": "like"}

    taken_at: Timestamp
    boot: BootId
    running: BootSetWithEntry | Unknown
    wanted: BootSetWithEntry | Unknown
    """What the host's own configuration would boot, left to itself."""
    next_entry: EntryId | Unknown
    """What the boot loader will load at the next start, with one-shot and pin."""
    once_pending: bool
    """The boot loader has a one-shot, or the armed candidate waits for permission."""
    changes: tuple[Change, ...] | Unknown
    """The changes from the known-good to `wanted`; without a known-good, from what runs."""
    sentence: str
    protection: Protection | Unknown
    evidence: tuple[str, ...] = ()
    """What other sources say about a reboot, such as /run/reboot-required."""
    controlled: bool = True
    """Whether trialboot may write this boot loader. If not, the host is only observed."""
    once: BootSetWithEntry | Unknown | None = NOT_LOOKED_AT
    """What the one-shot boots, in the boot loader or waiting for permission; None without one.

    If only its entry is known, the boot set is `UNREAD`.
    """
    instead: str = ""
    """Why the boot loader did not boot a one-shot: see `events.Booted.instead`."""
    unproven: str = ""
    """As in `events.Booted`, like the next three."""
    needed_by: str = ""
    misled: str = ""
    abandoned: bool = False
    damage: tuple[str, ...] = ()
    """How the pinned known-good is damaged; empty if it is intact, or none is pinned."""
    crowded: BootPartitionFull | None = None
    """Set if the previous known-good uses space that the next package run needs."""
    boot_shortfall: int | Unknown = 0
    """The bytes that the next kernel update may lack on the boot partition."""
    packages: tuple[PackageChange, ...] | Unknown = ()
    """Changes of the package database since the list that the daemon accepted last."""
    condition: PackageDatabaseState = WHOLE
    """Whether the package databases are intact."""
    baseline_wait: str = ""
    """The obstacle of any update that ends as soon as a baseline is learned; or empty."""
    not_seen: tuple[str, ...] = ()
    """What could not be read and might reveal more changes, one sentence each."""
    parts: tuple[str, ...] = ()
    """What `wanted` changes, as named in the fleet; empty if nothing, or if that is not known."""
    node_group: str = ""
    """The node group of this node: see `core.update.update_on_board.BoardUpdate`."""
    cni: str = ""
    """The name and version of the CNI that last worked; empty if that is not known."""
    rehearsed: str = ""
    """What a rehearsal of `wanted` has shown, in one sentence; empty without one."""
    unrehearsed: bool = False
    """A rehearsal of the kernel of `wanted` is due."""
    taken_with: str = ""
    """`KeptObjectsManifest.seen` of the CNI programs that passed the rehearsal of `wanted`."""
    provisional: str = ""
    """Why the base of `changes` has never booted with its present files; empty if it has."""
    kept_boots: tuple[Fingerprint, ...] = ()
    """The last boot sets that this host has booted from the known-good's entry."""
    silent_seconds: float = 0.0
    """From the last sign of life before this boot to its start; 0 if that is not known."""
    good_entry: str = ""
    """As `ObservedBoots.entry`."""
    substitution: FirmwareSubstitution | None = None
    """How `wanted` is made, if it has other firmware than the host's own entry would load."""
    failed_firmware: str = ""
    """What becomes of such firmware in `wanted`, in one sentence; or empty."""
    firmware_command: str = ""
    """What leaves it behind on a host that cannot do so by itself; or empty."""
    held_firmware: tuple[str, ...] = ()
    """The installed files, and `microcode`, that are kept from booting because of a failure."""


def make_booted_event(next_boot: NextBoot) -> Booted:
    """Return the `Booted` event for the running boot, from a next-boot summary."""
    # A watchdog would have ended a hang, so such a host was without power.
    has_watchdog = (
        isinstance(next_boot.protection, Protection)
        and next_boot.protection.level is ProtectionLevel.FULL
    )
    return Booted(
        silent_seconds=0.0 if has_watchdog else next_boot.silent_seconds,
        at=next_boot.taken_at,
        boot=next_boot.boot,
        running=next_boot.running,
        once_pending=next_boot.once_pending,
        once=next_boot.once,
        instead=next_boot.instead,
        unproven=next_boot.unproven,
        needed_by=next_boot.needed_by,
        misled=next_boot.misled,
        abandoned=next_boot.abandoned,
    )
