"""Defines the flat form in which all releases store a trial."""

from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.facts import BootId
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.values import (
    NO_BOOT,
    Armed,
    Choice,
    CniRetry,
    Condemned,
    Drill,
    Drilled,
    Hold,
    LostOneShots,
    Pinned,
    Probation,
    Refused,
    Stage,
    Started,
    Steady,
    TimelineEntry,
    Unpinned,
    VaultShortage,
)
from trialboot.core.verify.verdict import Verdict
from trialboot.core.words import Phase


@dataclass(frozen=True, slots=True, kw_only=True)
class StoredTrial:
    """The fields of `Trial`, with those of its stage, pin and lost one-shots among them."""

    STORED_AS: ClassVar[str] = "Trial"
    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"probation", "wants_reboot"})

    phase: Phase = Phase.STEADY
    known_good: BootSet | None = None
    pinned: bool = False
    previous: BootSet | None = None
    cordon: bool = False
    candidate: Choice | None = None
    replaced: Choice | None = None
    boot: BootId = NO_BOOT
    running: Choice | None = None
    condemned: tuple[Condemned, ...] = ()
    forgiven_at: Timestamp = NEVER
    forgiven: tuple[Condemned, ...] = ()
    cures: tuple[CniRetry, ...] = ()
    refused: Refused | None = None
    allowed: tuple[Fingerprint, ...] = ()
    judged: Verdict | None = None
    story: tuple[TimelineEntry, ...] = ()
    report_only: str = ""
    hold: Hold | None = None
    alone: Fingerprint | None = None
    next_unknown: str = ""
    drill: Drill | None = None
    drilled: Drilled | None = None
    once_lost: bool = False
    loses_once: str = ""
    misled: str = ""
    lack: VaultShortage | None = None
    probation: Probation | None = None
    wants_reboot: str = ""

    @property
    def stage(self) -> Stage:
        """The phase, with the fields that count in it."""
        if self.phase is Phase.STEADY:
            return Steady(self.drill)
        if self.phase is Phase.ARMED:
            armed = self.candidate
            is_alone = armed is not None and self.alone == armed.boot_set.fingerprint
            return Armed(armed, self.replaced, alone=is_alone)
        return Started(self.phase, self.candidate)

    @property
    def pin(self) -> Pinned | Unpinned:
        """The known-good, with the fields that belong to it."""
        if self.pinned and self.known_good:
            return Pinned(self.known_good, self.previous, self.probation, self.wants_reboot)
        return Unpinned(self.known_good, self.previous)

    @property
    def lost(self) -> LostOneShots | None:
        """The one-shots that were lost in a row."""
        return LostOneShots(self.loses_once) if self.once_lost or self.loses_once else None
