"""Tracks what the running boot has shown: which checks have passed, and whether it is broken.

A check is as strict as in a trial until it has passed once in this boot. So what a boot has lost
counts until it is back or accepted, and what somebody removes later is only noted.
"""

from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import BootId
from trialboot.core.packages.package_changes import describe_package_changes
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.state import (
    Trial,
    is_known_good,
    is_last_failure_a_shared_fault,
    is_network_drill_active,
    summarize_verdict_reasons,
)
from trialboot.core.trial.state_types import AT_REST
from trialboot.core.verdict import (
    CheckAnswer,
    does_work_fail,
    has_boot_broken_node,
    is_verdict_without_api_server,
)

EVERY_CHECK: Final = "*"
"""Stands for all checks, once a boot has been sound or the operator has blessed it."""


def list_passed_checks(trial: Trial) -> tuple[str, ...]:
    """Return the checks that have passed in the trial's boot."""
    verdict = trial.judged
    if EVERY_CHECK in trial.passed or (verdict and verdict.outcome is Outcome.SOUND):
        return (EVERY_CHECK,)
    last = (x.name for x in (verdict.checks if verdict else ()) if x.answer is CheckAnswer.PASS)
    return tuple(sorted({*trial.passed, *last}))


def is_boot_still_being_judged(trial: Trial) -> bool:
    """Return whether it is still open if the trial's boot can do a node's work."""
    is_open = trial.judged is None or is_verdict_without_api_server(trial.judged)
    return is_open and EVERY_CHECK not in list_passed_checks(trial)


def without_verdict(trial: Trial, boot: BootId) -> Trial:
    """Return the trial in a boot that is yet to be judged, or to be judged again."""
    if boot == trial.boot:
        return replace(trial, judged=None, passed=list_passed_checks(trial))
    return replace(trial, boot=boot, judged=None, passed=(), is_left_in_service=False)


def with_verdict(trial: Trial, event: Judgement) -> Trial:
    """Return the trial with a verdict. One that had no API server cannot clear a fault."""
    verdict = event.verdict
    if verdict.outcome is Outcome.SOUND:
        return replace(trial, judged=verdict, passed=(), broken="")
    trial = replace(trial, judged=verdict, passed=list_passed_checks(trial))
    is_test = trial.phase is Phase.TRIAL or is_network_drill_active(trial)
    if verdict.outcome is Outcome.UNSURE or is_test:
        return trial
    is_settled = EVERY_CHECK in trial.passed or trial.is_left_in_service
    # Without a turn the budget has not limited a package run, which could cordon every node.
    by_upgrade = does_work_fail(verdict) and (trial.broken or event.had_turn)
    if by_upgrade or (not is_settled and has_boot_broken_node(verdict)):
        return replace(
            trial, broken=f"{summarize_verdict_reasons(verdict)}{describe_suspect_packages(event)}"
        )
    return trial if is_verdict_without_api_server(verdict) else replace(trial, broken="")


def has_upgrade_broken_node(trial: Trial) -> bool:
    """Return whether a node is broken although its boot had been sound."""
    return bool(trial.broken) and EVERY_CHECK in trial.passed


def describe_suspect_packages(event: Judgement) -> str:
    """Return the packages that may have caused a fault, as the end of a sentence; or empty."""
    changes = describe_package_changes(event.packages)
    return changes and f"; changed since it was last sound: {changes}"


def with_all_checks_passed(trial: Trial) -> Trial:
    """Return the trial after the operator's word that this boot is good, whatever it lacks."""
    is_sound = trial.outcome is Outcome.SOUND
    return trial if is_sound else replace(trial, passed=(EVERY_CHECK,), broken="")


def find_latest_time_of_suspect_packages(trial: Trial, now: Timestamp) -> Timestamp:
    """Return up to when ordinary packages may have caused a fault; empty without such a fault."""
    is_worse = trial.outcome is Outcome.WORSE
    is_back = trial.running is not None and is_known_good(trial, trial.running)
    if trial.broken or (is_worse and trial.phase in AT_REST):
        return now
    is_stranded = trial.phase is Phase.STRANDED and is_back and is_worse
    if trial.condemned and (is_stranded or is_last_failure_a_shared_fault(trial)):
        return trial.condemned[-1].at
    return NEVER
