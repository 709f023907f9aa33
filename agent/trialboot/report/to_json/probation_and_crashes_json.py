"""Reports the probation of the known-good and how boots ended, for the state file."""

from datetime import datetime, timedelta

from trialboot.core.timestamp import NEVER, Timestamp, to_timestamp
from trialboot.core.trial.how_boots_ended import BootEnd, BootEnds
from trialboot.core.trial.state import Trial, one_shot_for_probation
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout
from trialboot.report.state.state_json_types import BootEndJson, CrashesJson, ProbationJson


def probation_to_json(trial: Trial, seconds: float) -> ProbationJson | None:
    """Return the probation of the known-good; None without one."""
    probation = trial.probation
    if probation is None:
        return None
    return {
        "since": probation.since,
        "until": _add_seconds(probation.since, seconds),
        "guarded": one_shot_for_probation(trial) is not None,
        "crashes": probation.crashes,
        "abrupt_ends": probation.abrupt_ends,
        "holds_fleet": why_crashes_pause_rollout(trial),
    }


def _add_seconds(at: Timestamp, seconds: float) -> Timestamp:
    try:
        return to_timestamp(
            datetime.fromisoformat(at.replace("Z", "+00:00")) + timedelta(0, seconds)
        )
    except (ValueError, OverflowError):  # a damaged record
        return NEVER


def crashes_to_json(ends: BootEnds | None) -> CrashesJson:
    """Return the number of proven crashes by kernel release, and the last crash."""
    known = ends.ends if ends else ()
    last = next((end for end in reversed(known) if end.is_crash), None)
    counts = dict.fromkeys((end.release for end in known), 0)
    counts |= {each.release: each.count for each in ends.crashes} if ends else {}
    return {"by_release": counts, "last": boot_end_to_json(last) if last else None}


def boot_end_to_json(end: BootEnd) -> BootEndJson:
    """Return the end of a boot as plain JSON values."""
    return {
        "boot": end.boot,
        "at": end.at,
        "release": end.release,
        "how": str(end.how),
        "lines": list(end.lines),
        "drill": end.on_purpose,
    }


def rolls_back_after_reset_in_soak(trial: Trial, ends: BootEnds | None) -> bool:
    """Return whether the node gives its update up for a reset without a trace in its soak."""
    is_returning = trial.wants_reboot and any(each.in_soak for each in trial.condemned[-1:])
    found = (end for end in (ends.ends if ends else ()) if end.found_in == trial.boot)
    return bool(is_returning) and any(end.is_abrupt and not end.is_crash for end in found)
