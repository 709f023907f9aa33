"""Decides whether a reboot is safe now, for people, scripts and reboot daemons such as kured.

If the known-good would boot and leave the change waiting, that counts as one reason against a
reboot, whatever holds the change back: see `find_held_back_reason`. The setting
`may_reboot.without_change` waives that reason for a change that is held or has failed. A node
that a boot has broken may always reboot, because its fix may need that.
"""

from collections.abc import Iterator
from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.half_installed import (
    InterruptedInstallation,
    list_half_installed_packages,
)
from trialboot.core.status_enums import ChangeArea, ChangeRisk, FleetRefusal, Outcome, Phase
from trialboot.core.trial.blame import find_stopping_failure
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.next_reboot import find_held_back_reason
from trialboot.core.trial.queries.wait_reasons import (
    WaitKind,
    WaitReason,
    find_wait_reason_of_phase,
    sort_wait_reasons,
)
from trialboot.core.trial.queries.wait_sentences import describe_reason_against_reboot
from trialboot.core.trial.state import (
    Trial,
    is_exempt_from_permission,
    is_known_good,
    is_network_drill_active,
    list_reasons_not_to_try,
    summarize_verdict_reasons,
)
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry


def reboot_obstacles(
    trial: Trial,
    next_boot: NextBoot | None,
    *,
    package_run: str,
    unfinished: bool,
    stale: bool,
    no_permission: FleetRefusal | None = None,
    armed: bool = False,
    without_change: bool = False,
    reboot_waits: str = "",
) -> tuple[WaitReason, ...]:
    """Return the reasons against a reboot; empty if it is safe. Missing information is a reason.

    - `package_run`: the name of the running package manager, or empty.
    - `unfinished`: a decision has not been fully performed yet.
    - `stale`: something has changed since the next-boot summary was taken.
    - `no_permission`: why the fleet makes an armed candidate wait; None if it may be tried. For
      a node that wants a reboot without a trial: why it is not its turn.
    - `armed`: the operator wants each change tried.
    - `without_change`: the setting of that name.
    - `reboot_waits`: why broken nodes keep this node from any reboot; or empty.
    """
    outdated = why_next_boot_outdated(package_run, stale=stale)
    reasons = (
        *_pending_work_obstacles(package_run, unfinished=unfinished, stale=stale),
        *_package_obstacles(next_boot, outdated),
        *_phase_obstacles(trial),
        *_verdict_obstacles(trial),
        *(_unprotected_boot_obstacles(trial, next_boot) if armed else ()),
        *_next_boot_obstacles(
            trial, next_boot, no_permission, without_change=without_change, is_current=not outdated
        ),
        *_turn_obstacles(trial, no_permission, reboot_waits),
    )
    return sort_wait_reasons(reasons)


def why_next_boot_outdated(package_run: str, *, stale: bool) -> str:
    """Return why a next-boot summary may lack the latest change; empty if it is up to date."""
    return next(
        map(describe_reason_against_reboot, _pending_work_obstacles(package_run, stale=stale)), ""
    )


def current_half_installed_packages(
    next_boot: NextBoot | None, outdated: str
) -> tuple[InterruptedInstallation, ...]:
    """Return the half-installed packages; none if `next_boot` is missing or `outdated`."""
    return (
        () if next_boot is None or outdated else list_half_installed_packages(next_boot.condition)
    )


def _package_obstacles(next_boot: NextBoot | None, outdated: str) -> Iterator[WaitReason]:
    for row in current_half_installed_packages(next_boot, outdated):
        yield WaitReason(WaitKind.HALF_INSTALLED, f"{row.what}: «{row.command}» first")


def _pending_work_obstacles(
    package_run: str, *, stale: bool, unfinished: bool = False
) -> Iterator[WaitReason]:
    if package_run:
        yield WaitReason(WaitKind.PACKAGE_RUN, package_run)
    elif stale:
        yield WaitReason(WaitKind.OUTDATED)
    if unfinished:
        yield WaitReason(WaitKind.LOADER_NOT_SET)


def _phase_obstacles(trial: Trial) -> Iterator[WaitReason]:
    if trial.drill:
        kind = WaitKind.DRILL_RUNS if is_network_drill_active(trial) else WaitKind.DRILL_WAITS
        yield WaitReason(kind, trial.drill.failure.display_name)
    is_waived = trial.phase is Phase.STRANDED and _may_reboot_for_fix(trial)
    if (reason := find_wait_reason_of_phase(trial)) and not is_waived:
        yield reason


def _turn_obstacles(
    trial: Trial, no_permission: FleetRefusal | None, reboot_waits: str
) -> Iterator[WaitReason]:
    if trial.wants_reboot and no_permission:
        yield WaitReason(WaitKind.TURN, no_permission.why)
    if reboot_waits and not (no_permission and no_permission.is_for_broken_nodes):
        yield WaitReason(WaitKind.TURN, reboot_waits)


def _may_reboot_for_fix(trial: Trial) -> bool:
    """Return whether a node is broken on its known-good, so that it has nothing to lose."""
    return bool(trial.broken) and trial.running is not None and is_known_good(trial, trial.running)


def _verdict_obstacles(trial: Trial) -> Iterator[WaitReason]:
    """Yield a reason if the known-good cannot be judged: neither could the candidate."""
    verdict = trial.judged if trial.phase is Phase.ARMED else None
    if verdict and verdict.outcome is Outcome.UNSURE and not is_exempt_from_permission(trial):
        yield WaitReason(WaitKind.NO_VERDICT, summarize_verdict_reasons(verdict))


def _unprotected_boot_obstacles(trial: Trial, next_boot: NextBoot | None) -> Iterator[WaitReason]:
    """Yield a reason if the next boot has never run, is no trial, and so has no fallback."""
    if next_boot is None or isinstance(next_boot.wanted, Unknown) or trial.report_only:
        return
    is_untried = next_boot.provisional and trial.phase is Phase.STEADY
    if not is_untried and (trial.pinned or next_boot.changes == ()):
        return
    if not trial.pinned and trial.running is not None and trial.judged is None:
        yield WaitReason(WaitKind.NO_BOOT_PASSED)
    else:
        why = next_boot.provisional if trial.pinned else "no known-good is kept"
        yield WaitReason(WaitKind.NO_FALLBACK, why)


def _next_boot_obstacles(
    trial: Trial,
    next_boot: NextBoot | None,
    no_permission: FleetRefusal | None,
    *,
    without_change: bool,
    is_current: bool,
) -> Iterator[WaitReason]:
    if next_boot is None:
        yield WaitReason(WaitKind.NO_SNAPSHOT)
        return
    held_back = find_held_back_reason(
        trial, next_boot, no_permission=no_permission, is_current=is_current
    )
    if held_back and not isinstance(next_boot.next_entry, Unknown):
        is_waived = without_change and _is_change_on_hold_or_failed(trial, next_boot)
        # In the other phases, `_phase_obstacles` has a reason.
        if trial.phase in AT_REST and not (is_waived or _may_reboot_for_fix(trial)):
            yield held_back
    elif isinstance(next_boot.wanted, Unknown):
        yield WaitReason(WaitKind.NEXT_BOOT_UNKNOWN, next_boot.wanted.why)
    else:
        obstacles = next_boot.wanted.obstacles if trial.pinned else ()
        unfit = list_reasons_not_to_try(trial, replace(next_boot.wanted, obstacles=obstacles))
        yield from (WaitReason(WaitKind.NEXT_BOOT_UNFIT, why) for why in unfit)
        if not trial.pinned:
            yield from _failed_boot_set_obstacles(trial, next_boot.wanted)
    yield from (WaitReason(WaitKind.KNOWN_GOOD_DAMAGED, why) for why in next_boot.damage)
    if not isinstance(next_boot.changes, Unknown):
        # Something other than the wanted boot set may boot.
        dangers = (row for row in next_boot.changes if row.risk is ChangeRisk.DANGER)
        yield from (
            WaitReason(WaitKind.LOADER_DANGER, f"{row.subject}: {row.after}: {row.why}")
            for row in dangers
            if row.area is ChangeArea.LOADER
        )


def _is_change_on_hold_or_failed(trial: Trial, next_boot: NextBoot) -> bool:
    """Return whether a change that is held back is known, not refused, and not armed."""
    wanted = next_boot.wanted
    if trial.phase is Phase.ARMED or isinstance(wanted, Unknown):
        return False
    return not list_reasons_not_to_try(trial, wanted)


def _failed_boot_set_obstacles(trial: Trial, wanted: BootSetWithEntry) -> Iterator[WaitReason]:
    """Yield a reason if the wanted boot set failed here. Without a pin it would boot again."""
    if failed := find_stopping_failure(trial.condemned, wanted):
        yield WaitReason(WaitKind.NEXT_BOOT_FAILED, failed.why, failed.release)
