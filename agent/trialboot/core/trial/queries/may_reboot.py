"""Decides whether a reboot is safe now, for people, scripts and reboot daemons such as kured.

If the known-good would boot and leave the change waiting, that counts as one reason against a
reboot, whatever holds the change back: see `reboot.why_change_held_back`. The setting
`may_reboot.without_change` waives that reason for a change that is held or has failed. A node
that a boot has broken may always reboot, because its fix may need that.
"""

from collections.abc import Iterator
from dataclasses import replace

from trialboot.core.facts import Unknown
from trialboot.core.packages.half_installed import HalfInstalled, list_half_installed_packages
from trialboot.core.trial.blame import find_failure
from trialboot.core.trial.machine.drill import CUT_OFF
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.queries.next_reboot import why_change_held_back
from trialboot.core.trial.state import (
    Trial,
    is_exempt_from_permission,
    is_known_good,
    is_network_drill_active,
    obstacles_and_objections,
    summarize_verdict_reasons,
)
from trialboot.core.trial.values import AT_REST, Choice
from trialboot.core.words import NOT_LOOKED_AT, Area, Outcome, Phase, Risk


def reboot_obstacles(
    trial: Trial,
    outlook: Outlook | None,
    *,
    package_run: str,
    unfinished: bool,
    stale: bool,
    no_permission: str = "",
    armed: bool = False,
    without_change: bool = False,
    reboot_waits: str = "",
) -> tuple[str, ...]:
    """Return the reasons against a reboot; empty if it is safe. Missing information is a reason.

    - `package_run`: the name of the running package manager, or empty.
    - `unfinished`: a decision has not been fully performed yet.
    - `stale`: something has changed since the outlook was taken.
    - `no_permission`: why the fleet makes an armed candidate wait; empty if it may be tried. For
      a node that wants a reboot without a trial: why it is not its turn.
    - `armed`: the operator wants each change tried.
    - `without_change`: the setting of that name.
    - `reboot_waits`: why broken nodes keep this node from any reboot; or empty.
    """
    outdated = why_outlook_outdated(package_run, stale=stale)
    return (
        *_pending_work_obstacles(package_run, unfinished=unfinished, stale=stale),
        *_package_obstacles(outlook, outdated),
        *_phase_obstacles(trial),
        *_verdict_obstacles(trial),
        *(_unprotected_boot_obstacles(trial, outlook) if armed else ()),
        *_next_boot_obstacles(
            trial, outlook, no_permission, without_change=without_change, is_current=not outdated
        ),
        *((no_permission,) if trial.wants_reboot and no_permission else ()),
        *((reboot_waits,) if reboot_waits and reboot_waits != no_permission else ()),
    )


def why_outlook_outdated(package_run: str, *, stale: bool) -> str:
    """Return why an outlook may lack the latest change; empty if it is up to date."""
    if package_run:
        return f"a package run is under way ({package_run})"
    return NOT_LOOKED_AT if stale else ""


def current_half_installed_packages(
    outlook: Outlook | None, outdated: str
) -> tuple[HalfInstalled, ...]:
    """Return the half-installed packages; none if the outlook is missing or `outdated`."""
    return () if outlook is None or outdated else list_half_installed_packages(outlook.condition)


def _package_obstacles(outlook: Outlook | None, outdated: str) -> Iterator[str]:
    for row in current_half_installed_packages(outlook, outdated):
        yield f"{row.what}: «{row.command}» first"


def _pending_work_obstacles(package_run: str, *, unfinished: bool, stale: bool) -> Iterator[str]:
    if why := why_outlook_outdated(package_run, stale=stale):
        yield why
    if unfinished:
        yield "the boot loader is not set as decided yet"


def describe_stranded_phase(trial: Trial) -> str:
    """Return what the phase `stranded` means. A known-good that does not run may be intact."""
    if trial.known_good and trial.running and not is_known_good(trial, trial.running):
        return "the known-good has not booted: this node needs a human"
    return "no working fallback is left: this node needs a human"


def _phase_obstacles(trial: Trial) -> Iterator[str]:
    if trial.drill:
        is_here = is_network_drill_active(trial)
        waits = (
            f"a drill waits: the next boot ends in a {trial.drill.failure.display_name} on purpose"
        )
        yield CUT_OFF if is_here else waits
    match trial.phase:
        case Phase.TRIAL:
            yield "this boot is on trial and has not passed: a reboot counts against it"
        case Phase.CONDEMNED:
            yield "the trial failed and the known-good has not passed yet"
        case Phase.STRANDED if not _may_reboot_for_fix(trial):
            yield describe_stranded_phase(trial)
        case _:
            return


def _may_reboot_for_fix(trial: Trial) -> bool:
    """Return whether a node is broken on its known-good, so that it has nothing to lose."""
    return bool(trial.broken) and trial.running is not None and is_known_good(trial, trial.running)


def _verdict_obstacles(trial: Trial) -> Iterator[str]:
    """Yield a reason if the known-good cannot be judged: neither could the candidate."""
    verdict = trial.judged if trial.phase is Phase.ARMED else None
    if verdict and verdict.outcome is Outcome.UNSURE and not is_exempt_from_permission(trial):
        yield f"a trial could reach no verdict: {summarize_verdict_reasons(verdict)}"


def _unprotected_boot_obstacles(trial: Trial, outlook: Outlook | None) -> Iterator[str]:
    """Yield a reason if the next boot has never run, is no trial, and so has no fallback."""
    if outlook is None or isinstance(outlook.wanted, Unknown) or trial.report_only:
        return
    is_untried = outlook.provisional and trial.phase is Phase.STEADY
    if not is_untried and (trial.pinned or outlook.changes == ()):
        return
    if not trial.pinned and trial.running is not None and trial.judged is None:
        yield "no boot has passed here yet, so that a reboot would be no trial: ask in a minute"
    else:
        why = outlook.provisional if trial.pinned else "no known-good is kept"
        yield f"a reboot would be no trial, and has no fallback: {why}"


def _next_boot_obstacles(
    trial: Trial,
    outlook: Outlook | None,
    no_permission: str,
    *,
    without_change: bool,
    is_current: bool,
) -> Iterator[str]:
    if outlook is None:
        yield "what the next boot loads was not looked at yet"
        return
    held_back = why_change_held_back(
        trial, outlook, no_permission=no_permission, is_current=is_current
    )
    if held_back and not isinstance(outlook.next_entry, Unknown):
        is_waived = without_change and _is_change_on_hold_or_failed(trial, outlook)
        # In the other phases, `_phase_obstacles` has a reason.
        if trial.phase in AT_REST and not (is_waived or _may_reboot_for_fix(trial)):
            yield held_back
    elif isinstance(outlook.wanted, Unknown):
        yield f"what the next boot loads is not known: {outlook.wanted.why}"
    else:
        obstacles = outlook.wanted.obstacles if trial.pinned else ()
        yield from obstacles_and_objections(trial, replace(outlook.wanted, obstacles=obstacles))
        if not trial.pinned:
            yield from _failed_boot_set_obstacles(trial, outlook.wanted)
    yield from (f"the known-good is not whole: {why}" for why in outlook.damage)
    if not isinstance(outlook.changes, Unknown):
        # Something other than the wanted boot set may boot.
        dangers = (row for row in outlook.changes if row.risk is Risk.DANGER)
        yield from (
            f"{row.subject}: {row.after}: {row.why}" for row in dangers if row.area is Area.LOADER
        )


def _is_change_on_hold_or_failed(trial: Trial, outlook: Outlook) -> bool:
    """Return whether a change that is held back is known, not refused, and not armed."""
    wanted = outlook.wanted
    if trial.phase is Phase.ARMED or isinstance(wanted, Unknown):
        return False
    return not obstacles_and_objections(trial, wanted)


def _failed_boot_set_obstacles(trial: Trial, wanted: Choice) -> Iterator[str]:
    """Yield a reason if the wanted boot set failed here. Without a pin it would boot again."""
    if failed := find_failure(trial.condemned, wanted):
        yield f"the next boot loads {failed.release}, which failed its trial: {failed.why}"
