"""Decides the soak: a node confirms its success after running the change in service.

The soak runs in one boot, from the first poll at which the node is in service. A node that hangs
confirms nothing, so its silence holds the fleet. After its confirmation a node keeps watching.
"""

from dataclasses import dataclass, replace
from hashlib import sha256
from typing import Final

from trialboot.core.gate.board import Board, Entry, Rules
from trialboot.core.timestamp import Timestamp, add_seconds, seconds_between
from trialboot.core.trial.state import Trial, is_known_good
from trialboot.core.words import Outcome, short_fingerprint
from trialboot.features.fleet.rules.evidence import find_soak_to_recheck

_DAY: Final = 86400.0
WATCH_LASTS: Final = 15 * _DAY
"""Seconds for which a success can be taken back. They cover two weekly reboot windows."""
MAX_DAYS: Final = 6
"""The days under load that are counted, so that the count is complete within a week."""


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
        return replace(report, soaking=False, why="", idle=False)
    why = _why_change_not_running(trial) or (seen.out_of_service if seen else "")
    if seen is None or (why and report.is_stalled):  # a drain does not end a trouble
        return report
    if why:
        at = now if report.boot or not report.soaking else report.at
        return replace(report, soaking=True, boot="", at=at, why=why, days=0)
    boot = boot_digest(trial)
    if report.boot != boot:
        return replace(report, soaking=True, boot=boot, at=now, why="", days=0)
    if seconds_between(report.at, now) < rules.soak:
        return replace(report, soaking=True, why="")
    why = seen.trouble if _is_sound(trial) else "its last verdict is not sound"
    # The time of a trouble that is over does not count as days under load.
    at = add_seconds(now, -rules.soak) if report.why and not why else report.at
    return replace(
        report, at=at, soaking=bool(why), why=why, idle=bool(seen.missing_work) and not why
    )


def is_watched(report: Entry, rules: Rules, now: Timestamp) -> bool:
    """Return whether a node still checks its work for a success that it has confirmed."""
    is_recent = seconds_between(report.at, now) < WATCH_LASTS
    return bool(rules.soak and report.boot) and is_recent


def watch_success(
    board: Board, report: Entry, trial: Trial, seen: SoakObservation | None, now: Timestamp
) -> Entry:
    """Return a confirmed success after one more poll.

    Trouble takes it back until that is over. An idle one soaks again once its load has come.
    """
    if not is_watched(report, board.rules, now):
        return replace(report, rechecked=report.idle)
    if seen is None or seen.out_of_service or _why_change_not_running(trial):
        return report
    again = replace(report, soaking=True, idle=False, rechecked=False, days=0)
    if seen.trouble:
        at = add_seconds(now, -board.rules.soak)  # others wait from the end of a soak on
        return replace(again, at=at, boot=boot_digest(trial), why=seen.trouble)
    if seen.missing_work:
        following = find_soak_to_recheck(board, report)
        is_due = following and seconds_between(following.at, now) >= board.rules.soak / 2
        return replace(report, rechecked=True) if is_due else report
    if report.idle:
        return replace(again, at=now, boot=boot_digest(trial))
    resets = trial.probation.abrupt_ends if trial.probation else 0  # one may be a power cut
    days = min(MAX_DAYS, int(seconds_between(report.at, now) / _DAY))
    return replace(report, days=days) if _is_sound(trial) and resets <= 1 else report


def _is_sound(trial: Trial) -> bool:
    return trial.judged is not None and trial.judged.outcome is Outcome.SOUND


def boot_digest(trial: Trial) -> str:
    """Return the name of the trial's boot on the board."""
    return short_fingerprint(sha256(trial.boot.encode()).hexdigest())


def _why_change_not_running(trial: Trial) -> str:
    if trial.running is None or trial.judged is None:
        return "it has rebooted, and has no verdict yet"
    return "" if is_known_good(trial, trial.running) else "it does not run the change now"
