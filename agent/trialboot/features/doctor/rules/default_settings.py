"""Decides which of the default settings a host lacks and can have. Others' choices stay."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import get_argument_value
from trialboot.core.menus.menu import MenuEntry
from trialboot.core.protection.doctor_setting import DEFAULT_SETTINGS, DoctorSetting
from trialboot.core.protection.protection_assessment import (
    hardware_watchdog_obstacles,
    runtime_watchdog_obstacles,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class DefaultSettingFacts:
    """What decides which default settings a host gets."""

    written: frozenset[DoctorSetting]
    opted_out: frozenset[DoctorSetting]
    wanted: MenuEntry | Unknown
    """The entry that the host's own configuration boots next."""
    watchdogs: tuple[str, ...] | Unknown
    """The identities of the watchdog devices. systemd and the initrd take the first."""
    watchdog_seconds: float | Unknown
    """RuntimeWatchdogSec of systemd; 0 is off."""
    watchdog_claim: str
    """Who else uses the watchdog, or has decided on its use; empty if it is free."""
    is_node: bool = False
    metrics_claim: str = ""
    """The file that says who can read the metrics; empty if nobody has decided that."""


def list_missing_default_settings(host: DefaultSettingFacts) -> tuple[DoctorSetting, ...]:
    """Return the settings to write.

    The watchdog then runs in each boot, and not only in trials: systemd has to feed it from its
    own start on, when none of our programs has run yet.
    """
    unwritten = {*DEFAULT_SETTINGS} - host.written - host.opted_out
    first = host.watchdogs if isinstance(host.watchdogs, Unknown) else host.watchdogs[:1]
    has_hardware = not hardware_watchdog_obstacles(first)
    is_free = host.watchdog_seconds == 0 and not host.watchdog_claim
    is_fed = not runtime_watchdog_obstacles(host.watchdog_seconds)
    starts_watchdog = has_hardware and is_free and DoctorSetting.WATCHDOG in unwritten
    is_missing = {
        DoctorSetting.PANIC: DoctorSetting.PANIC not in host.opted_out
        and _can_get_panic(host.wanted),
        DoctorSetting.WATCHDOG: starts_watchdog,
        DoctorSetting.WATCHDOG_IN_INITRD: DoctorSetting.WATCHDOG_IN_INITRD in unwritten
        and DoctorSetting.WATCHDOG not in host.opted_out
        and (starts_watchdog or (has_hardware and is_fed)),
        DoctorSetting.UPGRADES: DoctorSetting.UPGRADES in unwritten,
        DoctorSetting.CLUSTER_METRICS: DoctorSetting.CLUSTER_METRICS in unwritten
        and host.is_node
        and not host.metrics_claim,
    }
    return tuple(setting for setting in DEFAULT_SETTINGS if is_missing[setting])


def _can_get_panic(wanted: MenuEntry | Unknown) -> bool:
    """Return whether nobody has chosen a value. A unified image has its arguments built in."""
    if isinstance(wanted, Unknown) or wanted.image:
        return False
    return isinstance(get_argument_value(wanted.arguments, "panic"), Unknown)
