"""Judges a host for `doctor` and `arm`: its level of protection, and one row for each subject.

Level and rows use the same functions of `core.protection`. So each reason for a lower
level is also a row, with a remedy.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.protection.protection_level import Protection
from trialboot.core.status_enums import Outcome, ProtectionLevel
from trialboot.core.trial.execution.observe_mode import ObservedBoot, OutcomeIfArmed
from trialboot.features.doctor.rules import (
    boot_loader,
    cluster,
    crash_logs,
    kernel_updates,
    networkd,
    ready_to_arm,
    watchdogs_and_units,
)
from trialboot.features.doctor.rules.facts_and_rows import DoctorFacts, DoctorRow, Severity

ROWS: Final[Mapping[str, Callable[[DoctorFacts], DoctorRow | None]]] = {
    "this boot": ready_to_arm.check_this_boot,
    "observed boots": ready_to_arm.check_observed_boots,
    "boot loader": boot_loader.check_boot_loader,
    "one-shot": boot_loader.check_one_shot_carrier,
    "known-good": boot_loader.check_known_good,
    "known-good entry": boot_loader.check_known_good_entry_is_first,
    "default": boot_loader.check_default_entry,
    "entries": boot_loader.check_ambiguous_entries,
    "menu": boot_loader.check_menu_needs_no_input,
    "room in /boot": boot_loader.check_free_space_in_boot,
    "panic= of this boot": watchdogs_and_units.check_panic_of_this_boot,
    "panic= of the next boot": watchdogs_and_units.check_panic_of_next_boot,
    "hardware watchdog": watchdogs_and_units.check_hardware_watchdog,
    "RuntimeWatchdogSec": watchdogs_and_units.check_runtime_watchdog,
    "watchdog in the initrd": watchdogs_and_units.check_initrd_watchdog,
    "RebootWatchdogSec": watchdogs_and_units.check_reboot_watchdog,
    "lockups": watchdogs_and_units.check_lockup_sysctls,
    "emergency and rescue": watchdogs_and_units.check_rollback_from_rescue_mode,
    "crash evidence": crash_logs.check_panic_logs_are_saved,
    "drill": watchdogs_and_units.check_last_drill,
    "contract": watchdogs_and_units.check_baseline_is_ready_for_trials,
    "accepted losses": ready_to_arm.check_accepted_losses,
    "rehearsal": watchdogs_and_units.check_rehearsal_support,
    "room in /usr": watchdogs_and_units.check_free_space_for_firmware,
    "room in /": watchdogs_and_units.check_free_space_in_state_dir,
    "boot-complete.target": watchdogs_and_units.check_boot_complete_awaits_verdict,
    "autoremove": watchdogs_and_units.check_apt_autoremove,
    "kernel updates": kernel_updates.check_host_receives_kernel_updates,
    "daemon": watchdogs_and_units.check_daemon,
    "units": watchdogs_and_units.check_units_enabled,
    "state file": watchdogs_and_units.check_state_file_age,
    "installed files": watchdogs_and_units.check_installed_files_match_build,
    "fleet": cluster.check_rollout_board_access,
    "Longhorn": cluster.check_longhorn_access,
    "metrics": cluster.check_metrics_socket,
    "networkd": networkd.check_networkd,
    "automatic upgrades": cluster.check_automatic_upgrades,
    "automatic reboots": cluster.check_automatic_reboots,
    "kexec": boot_loader.check_kexec_does_not_bypass_loader,
    "Secure Boot": boot_loader.check_secure_boot,
    "TPM": boot_loader.check_sealed_keys,
    "rpm host": boot_loader.warn_if_rpm_or_bls_host,
}
"""The function that judges each subject."""
_WITHOUT_TRIALS: Final = frozenset({
    "this boot",
    "boot loader",
    "contract",
    "room in /",
    "kernel updates",
    "daemon",
    "Longhorn",
    "metrics",
    "networkd",
    "automatic reboots",
    "state file",
    "installed files",
})  # fmt: skip
"""The subjects that apply if the boot loader is only read, so that nothing is tried or kept."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Diagnosis:
    """The result of `doctor`."""

    level: ProtectionLevel | Unknown
    reasons: tuple[str, ...]
    """Why the level is not higher."""
    notes: tuple[str, ...]
    """What does not lower the level, but is good to know."""
    rows: tuple[DoctorRow, ...]
    """The worst first."""
    as_root: bool = True
    is_armed: bool = False
    gets_panic: bool = False
    """Arming would add `panic=`."""
    least: ProtectionLevel = ProtectionLevel.USERSPACE_ONLY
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

    @property
    def risks(self) -> tuple[DoctorRow, ...]:
        """The rows that prevent arming, unless the operator accepts them."""
        return () if self.is_armed else tuple(row for row in self.rows if row.is_risk)

    @property
    def level_once_armed(self) -> ProtectionLevel | Unknown:
        """The level after `arm`. That rebuilds no initrd, so it does not raise it to `full`."""
        is_raised = self.gets_panic and self.level is ProtectionLevel.USERSPACE_ONLY
        return ProtectionLevel.PANIC_ONLY if is_raised else self.level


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
        gets_panic=DoctorSetting.PANIC in examined.missing,
        least=examined.least,
        is_invalid=bool(examined.invalid),
        has_daemon=not examined.daemon,
        outcome=examined.verdict.outcome if examined.verdict else None,
        stopped=tuple(
            each
            for each in reversed(examined.observed)
            if each.result in {OutcomeIfArmed.ROLL_BACK, OutcomeIfArmed.NOT_TRY}
            and not examined.is_armed
        ),
    )


def arming_obstacles(diagnosis: Diagnosis) -> tuple[str, ...]:
    """Return why a host cannot be armed, whatever its operator accepts; empty if it can."""
    if isinstance(diagnosis.level, Unknown):
        return (f"what this host can survive is not known: {diagnosis.level.why}",)
    return tuple(f"{row.subject}: {row.found}" for row in diagnosis.blocking_rows)
