"""Defines the events that change a trial: what a boot or a snapshot shows, verdicts, requests."""

from dataclasses import dataclass, field
from typing import ClassVar, Final, TypeAlias

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.how_boots_ended import BootEnd
from trialboot.core.trial.state_types import BootSetWithEntry, DrillFault, HandbackFacts
from trialboot.core.verdict import Verdict

NOT_LOOKED_AT: Final = Unknown("not looked at")

PICKED: Final = "picked"
"""Value of `Booted.instead`: a person chose the known-good in the boot menu."""
FALLBACK: Final = "fallback"
"""Value of `Booted.instead`: the boot loader could not load the candidate."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Booted:
    """The machine has booted. Sent at each start of the daemon, but counted once for each boot."""

    at: Timestamp
    boot: BootId
    running: BootSetWithEntry | Unknown
    once_pending: bool
    """The boot loader still holds a one-shot."""
    once: BootSetWithEntry | Unknown | None = NOT_LOOKED_AT
    """What this one-shot boots. If that is not known, the one-shot counts as ours."""
    instead: str = ""
    """Why the known-good was booted although a one-shot for a candidate was consumed.

    PICKED, FALLBACK, or empty if the boot loader does not report it.
    """
    unproven: str = ""
    """Why it is not certain that the candidate was started, although its one-shot is gone.

    Empty if it is certain: the boot loader cleared the one-shot on disk, or the boot left a mark.
    """
    needed_by: str = ""
    """The other work that used the candidate's boot or ended its trial; or empty."""
    misled: str = ""
    """Evidence that the boot loader did not follow the menu that this host shows; or empty."""
    failed_at: Timestamp = NEVER
    """When the boot of the drill was made to fail; empty if it was not."""
    failed: BootId | None = None
    """The boot of the drill, once it was made to fail."""
    ends: tuple[BootEnd, ...] = ()
    """How the last boots ended, the oldest first."""
    silent_seconds: float = 0.0
    """From the last sign of life before this boot to its start, if that may have been a hang."""
    abandoned: bool = False
    """The candidate's boot was ended because the daemon kept failing in it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class SnapshotTaken:
    """A snapshot has read what the host's own configuration would boot next."""

    at: Timestamp
    wanted: BootSetWithEntry | Unknown
    once: BootSetWithEntry | Unknown | None = NOT_LOOKED_AT
    """What the boot loader's one-shot boots; None if there is no one-shot."""
    clock_is_right: bool = True
    """Whether `at` can be trusted to expire a hold: after a boot the clock may be years ahead."""
    crowded: bool = False
    """The previous known-good uses space that the next package run needs."""
    handback: HandbackFacts = field(default_factory=HandbackFacts)


@dataclass(frozen=True, slots=True, kw_only=True)
class Judgement:
    """The verdict on a boot, as the verify worker stores it."""

    boot: BootId
    at: Timestamp
    """When the worker reached the verdict."""
    verdict: Verdict
    packages: tuple[PackageChange, ...] = ()
    """What has changed since the last good boot, if this one is worse. The daemon adds it."""
    had_turn: bool = False
    """It finds a new loss after a package run that has the board's turn. The daemon adds it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KeepFailed:
    """A boot set could not be kept: its files have changed, or there was no room."""

    at: Timestamp
    boot: BootId
    """The running boot. Its `Booted` event may follow later."""
    why: str
    place: str = ""
    """A folder on the file system that had no room; empty if that was not the reason."""
    enough: int = 0
    """The free bytes needed there before keeping it is attempted again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Recalled:
    """The fleet's board withdraws a boot set that this node has accepted."""

    at: Timestamp
    fingerprint: Fingerprint
    why: str
    in_soak: bool = False
    """The reason is this node's own soak, which stays bad."""
    in_doubt: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class Retried:
    """The operator allows failed boot sets to be tried again."""

    at: Timestamp
    only: str = ""
    """The fingerprint of the one failure that is withdrawn; empty for all."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Allowed:
    """The operator overrules the pre-checks that refused a boot set."""

    at: Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class Held:
    """The operator wants no change to be tried."""

    at: Timestamp
    why: str
    until: Timestamp = NEVER


@dataclass(frozen=True, slots=True, kw_only=True)
class Released:
    """The operator wants changes to be tried again."""

    at: Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class GoesAlone:
    """The operator wants the armed candidate to be tried here, whatever the fleet says."""

    at: Timestamp
    why: str


@dataclass(frozen=True, slots=True, kw_only=True)
class RolledBack:
    """The operator finds this boot bad, and wants to go back now."""

    at: Timestamp
    boot: BootId
    why: str


@dataclass(frozen=True, slots=True, kw_only=True)
class Blessed:
    """The operator vouches for this boot."""

    at: Timestamp
    boot: BootId
    why: str


@dataclass(frozen=True, slots=True, kw_only=True)
class DrillWanted:
    """The operator wants the next boot to fail on purpose, to see this host come back."""

    at: Timestamp
    boot: BootId
    failure: DrillFault


@dataclass(frozen=True, slots=True, kw_only=True)
class DrillCalledOff:
    """The operator has cancelled the drill, or the reboot for it was refused."""

    at: Timestamp
    why: str


@dataclass(frozen=True, slots=True, kw_only=True)
class NextBootUnknownForLong:
    """The wanted boot set has been unknown for a day."""

    at: Timestamp
    once: BootSetWithEntry | Unknown | None = NOT_LOOKED_AT
    """As in `SnapshotTaken`."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Damaged:
    """The known-good is no longer intact on disk, for example after a package run."""

    at: Timestamp
    why: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class BootPartitionFull:
    """The next package run may fail because a kept boot set uses space on the boot partition."""

    STORED_AS: ClassVar[str] = "Crowded"

    at: Timestamp
    fingerprint: Fingerprint
    """The boot set that uses the space. The trial's `previous` may be another one by now."""
    why: str


Event: TypeAlias = (
    Booted
    | SnapshotTaken
    | NextBootUnknownForLong
    | Judgement
    | KeepFailed
    | Recalled
    | Retried
    | Allowed
    | Held
    | Released
    | GoesAlone
    | RolledBack
    | Blessed
    | DrillWanted
    | DrillCalledOff
    | Damaged
    | BootPartitionFull
)
