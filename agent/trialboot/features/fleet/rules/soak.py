"""Decides the soak: a node confirms its success after running the change in service.

The soak runs in one boot, from the first poll at which the node is in service. A node that hangs
confirms nothing, so its silence holds the fleet.
"""

from dataclasses import replace

from trialboot.core.dataclass import dataclass
from trialboot.core.gate.board import Entry, Rules
from trialboot.core.sha256 import sha256
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.values import Trial, is_known_good
from trialboot.core.words import Outcome, short_fingerprint


@dataclass(frozen=True, slots=True, kw_only=True)
class SoakObservation:
    """What the API server shows of this node's work at one poll."""

    out_of_service: str = ""
    """Why the node gets no load, such as a cordon. It starts the soak again."""
    trouble: str = ""
    """What does not run here that should. It delays the confirmation while it lasts."""
    missing_work: str = ""
    """Which of the node's usual work was not seen; empty if all was, or it never had any."""


def advance_soak(
    report: Entry, trial: Trial, seen: SoakObservation | None, rules: Rules, now: Timestamp
) -> Entry:
    """Return a success after one more poll of its soak; `seen` is None if nothing was observed."""
    if not rules.soak:
        return replace(report, soaking=False, why="")
    if seen is None:
        return report
    if why := _why_change_not_running(trial) or seen.out_of_service:
        at = now if report.boot or not report.soaking else report.at
        return replace(report, soaking=True, boot="", at=at, why=why)
    boot = boot_digest(trial)
    if report.boot != boot:
        return replace(report, soaking=True, boot=boot, at=now, why="")
    if seconds_between(report.at, now) < rules.soak:
        return replace(report, soaking=True, why="")
    is_sound = trial.judged is not None and trial.judged.outcome is Outcome.SOUND
    why = seen.trouble if is_sound else "its last verdict is not sound"
    return replace(report, soaking=bool(why), why=why)


def boot_digest(trial: Trial) -> str:
    """Return the name of the trial's boot on the board."""
    return short_fingerprint(sha256(trial.boot.encode()))


def _why_change_not_running(trial: Trial) -> str:
    if trial.running is None or trial.judged is None:
        return "it has rebooted, and has no verdict yet"
    return "" if is_known_good(trial, trial.running) else "it does not run the change now"
