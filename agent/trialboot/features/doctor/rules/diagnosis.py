"""Judges a host for `doctor` and `arm`: its level of protection, and one row for each subject.

Level and rows use the same functions of `core.safety`. So each reason for a lower level
is also a row, with a remedy.
"""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final

from trialboot.core.dataclass import dataclass
from trialboot.core.facts import Unknown
from trialboot.core.protection import Protection
from trialboot.core.words import Level
from trialboot.features.doctor.rules import boot, cluster, crashes, host, updates
from trialboot.features.doctor.rules.facts import DoctorRow, Examined, Severity

ROWS: Final[Mapping[str, Callable[[Examined], DoctorRow | None]]] = {
    "boot loader": boot.boot_loader,
    "one-shot": boot.one_shot,
    "known-good": boot.known_good,
    "known-good entry": boot.menu_entry,
    "default": boot.default,
    "entries": boot.entries,
    "menu": boot.menu_waits,
    "room in /boot": boot.room_in_boot,
    "panic= of this boot": partial(host.panic, "running"),
    "panic= of the next boot": partial(host.panic, "next"),
    "hardware watchdog": host.hardware_watchdog,
    "RuntimeWatchdogSec": host.runtime_watchdog,
    "watchdog in the initrd": host.early_watchdog,
    "RebootWatchdogSec": host.reboot_watchdog,
    "lockups": host.lockups,
    "emergency and rescue": host.rescue,
    "crash evidence": crashes.crash_evidence,
    "drill": host.drill,
    "contract": host.contract,
    "rehearsal": host.rehearsal,
    "room in /": host.room_in_root,
    "boot-complete.target": host.boot_complete,
    "autoremove": host.autoremove,
    "kernel updates": updates.kernel_updates,
    "daemon": host.daemon,
    "units": host.units,
    "state file": host.state_file,
    "installed files": host.installed_files,
    "fleet": cluster.fleet,
    "metrics": cluster.metrics,
    "kexec": boot.kexec,
    "Secure Boot": boot.secure_boot,
    "rpm host": boot.rpm_host,
}
"""The function that judges each subject. docs/operations/arming.md lists the same subjects."""
_WITHOUT_TRIALS: Final = frozenset({
    "boot loader",
    "contract",
    "room in /",
    "kernel updates",
    "daemon",
    "metrics",
    "state file",
    "installed files",
})  # fmt: skip
"""The subjects that apply if the boot loader is only read, so that nothing is tried or kept."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Diagnosis:
    """The result of `doctor`."""

    level: Level | Unknown
    reasons: tuple[str, ...]
    """Why the level is not higher."""
    notes: tuple[str, ...]
    """What does not lower the level, but is good to know."""
    rows: tuple[DoctorRow, ...]
    """The worst first."""
    as_root: bool = True
    is_armed: bool = False
    least: Level = Level.USERSPACE_ONLY
    """The configured `boot.least_protection`."""
    is_invalid: bool = False
    """The configuration has a mistake."""
    has_daemon: bool = True

    @property
    def blocking(self) -> tuple[DoctorRow, ...]:
        """The rows that prevent arming."""
        return tuple(row for row in self.rows if row.severity is Severity.BLOCKS)


def diagnose(examined: Examined) -> Diagnosis:
    """Judge a host."""
    is_only_read = bool(examined.uncontrolled) and not isinstance(examined.menu, Unknown)
    subjects = _WITHOUT_TRIALS if is_only_read else ROWS
    judged = ((subject, judge(examined)) for subject, judge in ROWS.items() if subject in subjects)
    rows = [row._replace(subject=subject) for subject, row in judged if row]
    protection, order = examined.protection, list(Severity)
    return Diagnosis(
        level=protection.level if isinstance(protection, Protection) else protection,
        reasons=protection.reasons if isinstance(protection, Protection) else (protection.why,),
        notes=protection.notes if isinstance(protection, Protection) else (),
        rows=tuple(sorted(rows, key=lambda row: order.index(row.severity))),
        as_root=examined.as_root,
        is_armed=examined.is_armed,
        least=examined.least,
        is_invalid=bool(examined.invalid),
        has_daemon=not examined.daemon,
    )


def against_arming(diagnosis: Diagnosis) -> tuple[str, ...]:
    """Return why a host cannot be armed, whatever its operator accepts; empty if it can."""
    if isinstance(diagnosis.level, Unknown):
        return (f"what this host can survive is not known: {diagnosis.level.why}",)
    return tuple(f"{row.subject}: {row.found}" for row in diagnosis.blocking)
