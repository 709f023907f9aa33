"""Tracks since when this node has had an update that it does not run, and why."""

from collections.abc import Iterator
from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.facts import Unknown
from trialboot.core.language import Word
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.blame import find_failure
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Trial
from trialboot.core.trial.values import Choice
from trialboot.core.words import Phase


class Wait(Word):
    """Why a node does not run its update. Records and metrics use these names: keep them."""

    REBOOT = "reboot"
    """Nothing holds it back, but nobody has rebooted the node."""
    FLEET = "fleet"
    HOLD = "hold"
    REFUSED = "refused"
    """A pre-check has failed."""
    OBSTACLE = "obstacle"
    """This host cannot try it."""
    TRIAL = "trial"
    """A trial or its rollback is under way."""
    DOUBT = "doubt"
    """It waits for its second trial."""
    FAILED = "failed"
    RECALLED = "recalled"
    STRANDED = "stranded"
    UNKNOWN = "unknown"
    """What runs, or what would boot, is not known."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Behind:
    """An update that is installed and does not run."""

    SKIPS_UNKNOWN: ClassVar[bool] = True

    since: Timestamp
    """When the node fell behind. Neither a newer update nor a failed trial changes it."""
    release: str
    """The kernel release of the newest update; empty if it is not known."""
    reason: Wait
    why: str


def update_behind(
    before: Behind | None,
    trial: Trial,
    outlook: Outlook,
    *,
    no_permission: str = "",
    clock_is_right: bool = True,
) -> Behind | None:
    """Return the record after a snapshot or a decision; None if the node is up to date."""
    wanted, running = outlook.wanted, outlook.running
    since = before.since if before else outlook.taken_at
    if clock_is_right:  # it may have been ahead when the node fell behind
        since = min(since, outlook.taken_at)
    release = wanted.boot_set.release if isinstance(wanted, Choice) else ""
    if isinstance(wanted, Unknown) or isinstance(running, Unknown):
        why = next(each.why for each in (wanted, running) if isinstance(each, Unknown))
        unknown = Behind(since=since, release=release, reason=Wait.UNKNOWN, why=why)
        return unknown if before or trial.pinned or outlook.evidence else None
    # Under a pin, the next reboot leaves whatever is not the known-good.
    stays = not trial.pinned or trial.known_good == running.boot_set
    if wanted.boot_set == running.boot_set and stays:
        return None
    waits = list(_list_waits(trial, wanted, no_permission)) if trial.pinned else []
    reason, why = waits[0] if waits else (Wait.REBOOT, "it waits for a reboot")
    if trial.report_only:
        reason, why = Wait.OBSTACLE, trial.report_only
    return Behind(since=since, release=release, reason=reason, why=why)


def _list_waits(trial: Trial, wanted: Choice, no_permission: str) -> Iterator[tuple[Wait, str]]:
    """Yield what keeps an armed host from its update, starting with what must end first."""
    if trial.phase is Phase.STRANDED:
        yield Wait.STRANDED, "this node is stranded, and tries nothing"
    if trial.phase in {Phase.TRIAL, Phase.CONDEMNED}:
        yield Wait.TRIAL, "a trial is under way"
    if trial.hold:
        yield Wait.HOLD, f"the operator holds it: {trial.hold.why}"
    if failed := find_failure(trial.condemned, wanted):
        final = Wait.RECALLED if failed.recalled and not failed.in_soak else Wait.FAILED
        yield Wait.DOUBT if failed.in_doubt else final, failed.why
    if trial.refused:
        yield from ((Wait.OBSTACLE, why) for why in trial.refused.obstacles)
        yield from ((Wait.REFUSED, why) for why in trial.refused.objections)
    if no_permission:
        yield Wait.FLEET, no_permission
