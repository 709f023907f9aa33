"""Decides whether the running boot is the one that a drill must make fail."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.formats.kernel_command_line import normalize_command_line
from trialboot.core.menus.booted_entry import was_booted_from_known_good_entry
from trialboot.core.menus.menu import Menu
from trialboot.core.protection.protection_assessment import (
    hardware_watchdog_obstacles,
    obstacles_to_reboot_after_panic,
    runtime_watchdog_obstacles,
)
from trialboot.core.trial.execution.stuck_trial import why_reset_may_not_boot_known_good
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.drill import DrillOrder
from trialboot.core.trial.state_types import Drill, DrillFault
from trialboot.core.update.running_kernel import Kernel


@dataclass(frozen=True, slots=True, kw_only=True)
class AutomaticResetFacts:
    """The facts that decide whether a failure of this boot ends in a reset."""

    command_line: str | Unknown
    watchdogs: tuple[str, ...] | Unknown
    watchdog_seconds: float | Unknown
    """RuntimeWatchdogSec of systemd; 0 is off."""
    remote_root: str | Unknown = ""
    """The part of the root file system that is on the network; empty if it is all local."""


@dataclass(frozen=True, slots=True, kw_only=True)
class DrillBootFacts:
    """The facts that decide whether this boot is made to fail."""

    armed: bool | Unknown
    """The operator's mode."""
    trial: Trial | Unknown | None
    order: DrillOrder | Unknown | None
    kernel: Kernel | Unknown
    reset: AutomaticResetFacts
    menu: Menu | Unknown
    boot_next: str | Unknown
    """What the firmware starts once, instead of the boot loader's default; or empty."""


def drill_recovery_obstacles(failure: DrillFault, reset: AutomaticResetFacts) -> tuple[str, ...]:
    """Return why this failure would leave the host waiting for a person; empty if it resets."""
    if failure is DrillFault.PANIC:
        return obstacles_to_reboot_after_panic("drill's", reset.command_line)
    if failure is DrillFault.NETWORK:
        return _network_drill_obstacles(reset.remote_root)
    return (
        *hardware_watchdog_obstacles(reset.watchdogs),
        *runtime_watchdog_obstacles(reset.watchdog_seconds),
    )


def _network_drill_obstacles(remote_root: str | Unknown) -> tuple[str, ...]:
    """Return why a boot could not continue without a network."""
    if isinstance(remote_root, Unknown):
        return (f"whether the root lies on the network is not known: {remote_root.why}",)
    return (f"the root lies on the network: {remote_root}",) if remote_root else ()


def why_failure_must_not_be_injected(now: DrillBootFacts) -> str:
    """Return why this boot must not fail; empty only if it is certainly the drill's boot."""
    trial = now.trial
    if isinstance(trial, Unknown) or isinstance(now.kernel, Unknown):
        return "what runs is not known, or the record cannot be read"
    if now.armed is not True or trial is None or trial.drill is None or trial.known_good is None:
        return "no drill is under way on an armed host"
    drill, good = trial.drill, trial.known_good
    if not isinstance(now.order, DrillOrder) or (now.order.at, now.order.boot) != (
        drill.at,
        drill.boot,
    ):
        return "there is no order for this drill"
    if now.order.failed_at:
        return f"a boot was made to fail already, at {now.order.failed_at}"
    selected = now.menu.booted if isinstance(now.menu, Menu) else ""
    return (
        _why_not_drill_boot(now.kernel, selected, drill, good)
        or "; ".join(drill_recovery_obstacles(drill.failure, now.reset))
        or why_reset_may_not_boot_known_good(now.menu, now.boot_next, good)
    )


def _why_not_drill_boot(kernel: Kernel, selected: str, drill: Drill, good: BootSet) -> str:
    """Return why the running boot is not the drill's boot; empty if it is."""
    if kernel.boot == drill.boot:
        return "this is the boot in which the drill was asked for"
    if was_booted_from_known_good_entry(kernel.command_line, selected) is not False:
        return "the known-good's own entry runs"
    running = (kernel.release, normalize_command_line(kernel.command_line))
    if kernel.by_kexec or running != (good.release, good.command_line):
        return "another entry runs than the one that was to boot once"
    return ""
