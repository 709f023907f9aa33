"""Decides how each boot ended, from the evidence that the boot after it finds."""

from collections import Counter
from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import BootId
from trialboot.core.python_compat import TextEnum
from trialboot.core.timestamp import Timestamp

MAX_ENDS: Final = 48
MAX_DUMPS: Final = 256


class BootEndKind(TextEnum):
    """How a boot ended. They are written to disk by these names: never rename one."""

    ORDERLY = "orderly"
    PANIC = "panic"
    WATCHDOG = "watchdog"
    UNKNOWN = "unknown"
    """No shutdown and no evidence: a power cut, a reset, or a crash that left no trace."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootEnd:
    """The end of one boot."""

    boot: BootId
    """Empty for a boot that ended before it could leave its id."""
    found_in: BootId
    at: Timestamp
    """When the end was found, which is early in a later boot."""
    release: str
    how: BootEndKind
    lines: tuple[str, ...] = ()
    """The first lines of the panic."""
    on_purpose: bool = False
    """A drill caused it."""

    @property
    def is_abrupt(self) -> bool:
        """Whether the boot ended without a shutdown, and not for a drill."""
        return self.how is not BootEndKind.ORDERLY and not self.on_purpose

    @property
    def is_crash(self) -> bool:
        """Whether there is proof that the boot crashed."""
        return self.is_abrupt and self.how is not BootEndKind.UNKNOWN

    @property
    def cause(self) -> str:
        """What a crash showed, in one line."""
        if self.how is BootEndKind.WATCHDOG:
            return "the watchdog reset the machine"
        panics = (line for line in self.lines if "panic" in line)
        return next(panics, self.lines[0] if self.lines else "a panic")


@dataclass(frozen=True, slots=True, kw_only=True)
class KernelCrashCount:
    """How often one kernel has crashed on this host."""

    STORED_AS: ClassVar[str] = "Crashes"
    release: str
    count: int


@dataclass(frozen=True, slots=True, kw_only=True)
class BootEnds:
    """The record of how the last boots ended."""

    STORED_AS: ClassVar[str] = "Ends"

    boot: BootId
    """The boot that has read the evidence last."""
    ends: tuple[BootEnd, ...] = ()
    """The oldest first."""
    dumps: tuple[str, ...] = ()
    """The identities of the dumps that are accounted for."""
    crashes: tuple[KernelCrashCount, ...] = ()
    """The proven crashes by kernel release, including those that `ends` no longer has."""


@dataclass(frozen=True, slots=True, kw_only=True)
class TracesOfEndedBoot:
    """What a boot has left about itself."""

    boot: BootId
    release: str
    shut_down: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class CrashLog:
    """A kernel log that pstore or kdump has saved at a crash."""

    identity: str
    release: str
    """The kernel that wrote it; empty if the log does not say."""
    lines: tuple[str, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class BootEndEvidence:
    """What a boot finds about the boots before it."""

    boots: tuple[TracesOfEndedBoot, ...] = ()
    """The oldest first."""
    dumps: tuple[CrashLog, ...] = ()
    """All dumps on this host, the oldest first."""
    by_watchdog: bool = False
    """A watchdog reports that it caused the last reset."""
    after_drill: bool = False


def record_boot_ends(
    before: BootEnds | None, found: BootEndEvidence, boot: BootId, at: Timestamp
) -> BootEnds:
    """Add the boots that have ended to the record. Dumps older than the record count for none."""
    known = before or BootEnds(boot=boot, dumps=tuple(dump.identity for dump in found.dumps))
    recorded = {end.boot for end in known.ends}
    new = [
        BootEnd(
            boot=ended.boot,
            found_in=boot,
            at=at,
            release=ended.release,
            how=BootEndKind.ORDERLY if ended.shut_down else BootEndKind.UNKNOWN,
        )
        for ended in found.boots
        if ended.boot not in recorded
    ]
    dumps = [dump for dump in found.dumps if dump.identity not in known.dumps]
    if dumps:
        new = _assign_crash_dumps_to_boot(new, dumps, boot, at)
    elif found.by_watchdog and new and new[-1].how is BootEndKind.UNKNOWN:
        new[-1] = replace(new[-1], how=BootEndKind.WATCHDOG)
    new = [replace(end, on_purpose=found.after_drill) for end in new]
    crashes = Counter({each.release: each.count for each in known.crashes})
    crashes.update(end.release for end in new if end.is_crash)
    return BootEnds(
        boot=boot,
        ends=(*known.ends, *new)[-MAX_ENDS:],
        dumps=(*known.dumps, *(dump.identity for dump in dumps))[-MAX_DUMPS:],
        crashes=tuple(KernelCrashCount(release=r, count=n) for r, n in crashes.items())[
            -MAX_ENDS:
        ],
    )


def is_unrecorded_boot(boot: BootId, record: BootEnds, listed: Sequence[str]) -> bool:
    """Return whether a boot is neither in the record, nor `listed` as having come up."""
    return boot not in {record.boot, *listed, *(end.boot for end in record.ends if end.boot)}


def _assign_crash_dumps_to_boot(
    ends: Sequence[BootEnd], dumps: Sequence[CrashLog], boot: BootId, at: Timestamp
) -> list[BootEnd]:
    """Lay new dumps to the last abrupt end of their kernel, or to a boot that left no id.

    They count as one panic, because pstore splits a log, and kdump may save it a second time.
    """
    release = next((dump.release for dump in reversed(dumps) if dump.release), "")
    lines = max((dump.lines for dump in reversed(dumps)), key=len)
    for end in reversed(ends):
        if end.how is BootEndKind.UNKNOWN and release in {"", end.release}:
            panic = replace(end, how=BootEndKind.PANIC, lines=lines)
            return [panic if each is end else each for each in ends]
    early = BootEnd(
        boot=BootId(""), found_in=boot, at=at, release=release, how=BootEndKind.PANIC, lines=lines
    )
    return [*ends, early]
