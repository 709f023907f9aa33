"""Judges a host for `doctor` and `arm`: its level of protection, and one row for each subject.

Level and rows use the same functions of `core.protection_assessment`. So each reason for a lower
level is also a row, with a remedy.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from functools import partial
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.protection import Protection
from trialboot.core.shared_terms import Level, Outcome
from trialboot.core.trial.execution.observe_mode import ArmedOutcome, ObservedBoot
from trialboot.features.doctor.rules import boot, cluster, crashes, dry_run, host, updates
from trialboot.features.doctor.rules.facts import DoctorFacts, DoctorRow, Severity

ROWS: Final[Mapping[str, Callable[[DoctorFacts], DoctorRow | None]]] = {
    "this boot": dry_run.check_this_boot,
    "observed boots": dry_run.check_observed_boots,
    "boot loader": boot.check_boot_loader,
    "one-shot": boot.check_one_shot_carrier,
    "known-good": boot.check_known_good,
    "known-good entry": boot.check_known_good_entry_is_first,
    "default": boot.check_default_entry,
    "entries": boot.check_ambiguous_entries,
    "menu": boot.check_menu_needs_no_input,
    "room in /boot": boot.check_free_space_in_boot,
    "panic= of this boot": partial(host.check_panic_argument, "running"),
    "panic= of the next boot": partial(host.check_panic_argument, "next"),
    "hardware watchdog": host.check_hardware_watchdog,
    "RuntimeWatchdogSec": host.check_runtime_watchdog,
    "watchdog in the initrd": host.check_initrd_watchdog,
    "RebootWatchdogSec": host.check_reboot_watchdog,
    "lockups": host.check_lockup_sysctls,
    "emergency and rescue": host.check_rollback_from_rescue_mode,
    "crash evidence": crashes.check_panic_logs_are_saved,
    "drill": host.check_last_drill,
    "contract": host.check_baseline_is_ready_for_trials,
    "accepted losses": dry_run.check_accepted_losses,
    "rehearsal": host.check_rehearsal_support,
    "room in /usr": host.check_free_space_for_firmware,
    "room in /": host.check_free_space_in_state_dir,
    "boot-complete.target": host.check_boot_complete_awaits_verdict,
    "autoremove": host.check_apt_autoremove,
    "kernel updates": updates.check_host_receives_kernel_updates,
    "daemon": host.check_daemon,
    "units": host.check_units_enabled,
    "state file": host.check_state_file_age,
    "installed files": host.check_installed_files_match_build,
    "fleet": cluster.check_fleet,
    "metrics": cluster.check_metrics_socket,
    "networkd": cluster.check_networkd,
    "kexec": boot.check_kexec_does_not_bypass_loader,
    "Secure Boot": boot.check_secure_boot,
    "rpm host": boot.warn_if_rpm_or_bls_host,
}
"""The function that judges each subject. docs/operations/doctor.md lists the same subjects."""
_WITHOUT_TRIALS: Final = frozenset({
    "this boot",
    "boot loader",
    "contract",
    "room in /",
    "kernel updates",
    "daemon",
    "metrics",
    "networkd",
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
    outcome: Outcome | None = None
    """The verdict on the running boot; None until there is one."""
    stopped: tuple[ObservedBoot, ...] = ()
    """The changed boots that this observing host would not have kept, the newest first."""

    @property
    def blocking_rows(self) -> tuple[DoctorRow, ...]:
        """The rows that prevent arming."""
        return tuple(row for row in self.rows if row.severity is Severity.BLOCKS)


def diagnose(examined: DoctorFacts) -> Diagnosis:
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
        outcome=examined.verdict.outcome if examined.verdict else None,
        stopped=tuple(
            each
            for each in reversed(examined.observed)
            if each.result in {ArmedOutcome.ROLL_BACK, ArmedOutcome.NOT_TRY}
            and not examined.is_armed
        ),
    )


def arming_obstacles(diagnosis: Diagnosis) -> tuple[str, ...]:
    """Return why a host cannot be armed, whatever its operator accepts; empty if it can."""
    if isinstance(diagnosis.level, Unknown):
        return (f"what this host can survive is not known: {diagnosis.level.why}",)
    return tuple(f"{row.subject}: {row.found}" for row in diagnosis.blocking_rows)
