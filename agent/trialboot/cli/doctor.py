"""Implements `trialboot doctor`. It runs as root in the operator's process, without the daemon."""

from trialboot.cli import doctor_settings as settings
from trialboot.cli.daemon_client import require_root
from trialboot.cli.terminal import print_json, print_screen
from trialboot.config import read_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.protection.protection_level import is_below_minimum_protection
from trialboot.features.doctor.read_host_facts import read_host_facts
from trialboot.features.doctor.rules.diagnosis import Diagnosis, arming_obstacles, diagnose
from trialboot.features.doctor.screen import diagnosis_to_json, render_doctor_screen
from trialboot.host.host import Host


def doctor_command(
    host: Host,
    *,
    as_json: bool,
    exit_code: bool,
    to_set: str | None,
    to_unset: str | None,
    verbose: bool = False,
) -> int:
    """Print which failures this host survives, and what can be improved; or improve one thing."""
    if to_set or to_unset:
        require_root()
    if to_set:
        return settings.apply_setting(host, DoctorSetting(to_set))
    if to_unset:
        return settings.remove_setting(host, DoctorSetting(to_unset))
    diagnosis = diagnose(read_host_facts(host))
    if as_json:
        print_json(diagnosis_to_json(diagnosis))
    else:
        print_screen(render_doctor_screen(diagnosis, verbose=verbose))
    return _exit_code(host, diagnosis) if exit_code else 0


def _exit_code(host: Host, diagnosis: Diagnosis) -> int:
    """Return 0 if changes can be tried on this host, 1 if not, 2 if that is not known."""
    if isinstance(diagnosis.level, Unknown):
        return 2
    least = read_config(host).boot.least_protection
    return int(
        bool(arming_obstacles(diagnosis))
        or is_below_minimum_protection(diagnosis.level, least.level)
    )
