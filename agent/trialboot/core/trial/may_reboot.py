"""Decides whether a reboot is safe now, for people, scripts and reboot daemons such as kured.

Where the known-good boots and the change stays behind, there is one reason against a reboot,
whoever holds the change back: `reboot.why_held_back`.
"""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.packages.halfinstalled import HalfInstalled, half_installed
from trialboot.core.trial.drill import CUT_OFF
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.reboot import why_held_back
from trialboot.core.trial.values import AT_REST, Choice, Trial, against_trial, is_cut_off
from trialboot.core.words import Area, Phase, Risk

NOT_LOOKED_AT: Final = "what changed last was not looked at yet: ask again in a moment"


def against_reboot(
    trial: Trial,
    outlook: Outlook | None,
    *,
    package_run: str,
    unfinished: bool,
    stale: bool,
    no_permission: str = "",
    armed: bool = False,
) -> tuple[str, ...]:
    """Return the reasons against a reboot; empty if it is safe. Not knowing is a reason.

    `package_run` is the name of the running package manager, or empty. `unfinished`: a decision is
    not performed yet. `stale`: something has changed since the outlook. `no_leave`: why the fleet
    lets an armed candidate wait, so that a reboot would not try it; empty if it may be tried.
    `armed`: the operator wants each change tried.
    """
    return (
        *_against_moment(package_run, unfinished=unfinished, stale=stale),
        *_against_packages(outlook, why_outdated(package_run, stale=stale)),
        *_against_phase(trial),
        *(_against_first_boot(trial, outlook) if armed else ()),
        *_against_next_boot(trial, outlook, no_permission),
    )


def why_outdated(package_run: str, *, stale: bool) -> str:
    """Return why an outlook does not have the latest change; empty if it has."""
    if package_run:
        return f"a package run is under way ({package_run})"
    return NOT_LOOKED_AT if stale else ""


def known_half_installed(outlook: Outlook | None, outdated: str) -> tuple[HalfInstalled, ...]:
    """Return what is only half installed; an outlook that is `outdated` does not tell."""
    return () if outlook is None or outdated else half_installed(outlook.condition)


def _against_packages(outlook: Outlook | None, outdated: str) -> Iterator[str]:
    for row in known_half_installed(outlook, outdated):
        yield f"{row.what}: «{row.command}» first"


def _against_moment(package_run: str, *, unfinished: bool, stale: bool) -> Iterator[str]:
    if why := why_outdated(package_run, stale=stale):
        yield why
    if unfinished:
        yield "the boot loader is not set as decided yet"


def _against_phase(trial: Trial) -> Iterator[str]:
    if trial.drill:
        is_here = is_cut_off(trial)
        waits = f"a drill waits: the next boot ends in a {trial.drill.failure.words} on purpose"
        yield CUT_OFF if is_here else waits
    match trial.phase:
        case Phase.TRIAL:
            yield "this boot is on trial and not proven yet: a reboot counts against it"
        case Phase.CONDEMNED:
            yield "the trial failed and the known-good has not proven itself yet"
        case Phase.STRANDED:
            yield "no proven boot set is left: this node needs a human"
        case Phase.STEADY | Phase.ARMED | Phase.RECOVERED:
            return


def _against_first_boot(trial: Trial, outlook: Outlook | None) -> Iterator[str]:
    """Yield that a reboot would be no trial, while this boot is about to become the known-good."""
    is_judged_soon = trial.running is not None and trial.judged is None
    if trial.known_good is None and is_judged_soon and outlook and outlook.changes:
        yield "no boot set is proven here yet, so that a reboot would be no trial: ask in a minute"


def _against_next_boot(trial: Trial, outlook: Outlook | None, no_permission: str) -> Iterator[str]:
    if outlook is None:
        yield "what the next boot loads was not looked at yet"
        return
    held_back = why_held_back(trial, outlook, no_permission=no_permission)
    if held_back and not isinstance(outlook.next_entry, Unknown):
        if trial.phase in AT_REST:  # else the phase says why
            yield held_back
    elif isinstance(outlook.wanted, Unknown):
        yield f"what the next boot loads is not known: {outlook.wanted.why}"
    else:
        obstacles = outlook.wanted.obstacles if trial.pinned else ()
        yield from against_trial(trial, replace(outlook.wanted, obstacles=obstacles))
        if not trial.pinned:
            yield from _against_condemned(trial, outlook.wanted)
    yield from (f"the known-good is not whole: {why}" for why in outlook.damage)
    if not isinstance(outlook.changes, Unknown):
        # Something else than the wanted boot set may boot.
        dangers = (row for row in outlook.changes if row.risk is Risk.DANGER)
        yield from (
            f"{row.subject}: {row.after}: {row.why}" for row in dangers if row.area is Area.LOADER
        )


def _against_condemned(trial: Trial, wanted: Choice) -> Iterator[str]:
    """Return that a boot set failed here, if nothing keeps the host from booting it again."""
    for failed in trial.condemned:
        if failed.fingerprint == wanted.boot_set.fingerprint:
            yield f"the next boot loads {failed.release}, which failed its trial: {failed.why}"
