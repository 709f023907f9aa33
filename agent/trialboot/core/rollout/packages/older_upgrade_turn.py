"""Completes the turn of a release up to 0.11.0, which kept its progress in the package results."""

from dataclasses import dataclass, replace
from typing import ClassVar

from trialboot.core.moment import Moment
from trialboot.core.rollout.packages.package_results import PackageFailure
from trialboot.core.rollout.packages.turn_states import TurnEvent
from trialboot.core.rollout.packages.upgrade_turn import UpgradeTurn
from trialboot.core.timestamp import NEVER, Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class OlderTurnProgress:
    """Those keys of the package results. A newer record lacks `passed_turn`, so it is none."""

    STORED_AS: ClassVar[str] = "PackageResults"
    SKIPS_UNKNOWN: ClassVar[bool] = True

    passed_turn: Timestamp
    last_run: Timestamp = NEVER
    sound_since: Timestamp = NEVER
    failures: tuple[PackageFailure, ...] = ()
    last_retry: Timestamp | None = None


def complete_older_turn(turn: UpgradeTurn, progress: OlderTurnProgress) -> UpgradeTurn | None:
    """Return a turn with its state; None if it had ended. Doing so again changes nothing."""
    earlier = tuple(each.at for each in progress.failures if each.at < turn.at)
    found: UpgradeTurn | None = replace(turn, last_run=progress.last_run, earlier_failures=earlier)
    if found and progress.last_run >= turn.at:
        since = Moment(at=progress.sound_since, boot="", uptime=0.0)
        found = replace(found, sound_since=since if since.at else None).after(
            TurnEvent.PACKAGE_RUN
        )
    if found and progress.passed_turn == turn.at:
        found = found.after(TurnEvent.SOUND_AS_FIRST if turn.new else TurnEvent.SOUND)
    return None if turn.at < (progress.last_retry or NEVER) else found
