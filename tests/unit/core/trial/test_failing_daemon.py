"""When a daemon counts as failing in a trial, and what the next boot makes of that."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.faults import UNSURE
from tests.unit.core.trial.samples import DEFAULTS, GOOD, HERE, LATER, NEW, booted, end_of
from trialboot.core.trial.actions import ForgetOnce, Reboot
from trialboot.core.trial.execution.failing_daemon import (
    DaemonUnit,
    describe_lasting_failure,
    is_trial_left_to_daemon,
)
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step

HEALTHY = DaemonUnit(state="active", result="success", restarts=0, has_job=False, started_at=30)
GIVEN_UP = replace(HEALTHY, state="failed", result="exit-code", restarts=5)
RESTARTED = replace(HEALTHY, restarts=2, started_at=901)
DOWN = "trialbootd has failed for good (exit-code)"
DYING = "trialbootd has died 2 times"
DAEMONS = {
    "healthy for a day": (HEALTHY, 86400, ""),
    "at its start limit": (GIVEN_UP, 1800, DOWN),
    "at its start limit, early": (GIVEN_UP, 1799, ""),
    "exit code 78": (replace(GIVEN_UP, restarts=0), 1800, DOWN),
    "each start times out": (
        replace(GIVEN_UP, result="timeout"),
        1800,
        "trialbootd has failed for good (timeout)",
    ),
    "killed by a stop": (replace(GIVEN_UP, result="timeout", restarts=0), 3600, ""),
    "dies slowly": (RESTARTED, 2700, DYING),
    "dies slowly, early": (RESTARTED, 2699, ""),
    "between two starts": (replace(RESTARTED, state="activating"), 3600, DYING),
    "its restart waits": (replace(RESTARTED, state="inactive", has_job=True), 3600, DYING),
    "stopped after crashes": (replace(RESTARTED, state="inactive"), 2700, ""),
    "has recovered": (RESTARTED, 2701, ""),
    "has died once": (replace(RESTARTED, restarts=1), 2700, ""),
}


@pytest.mark.parametrize(("daemon", "uptime", "words"), DAEMONS.values(), ids=DAEMONS)
def test_only_a_daemon_that_keeps_failing_counts(daemon, uptime, words):
    assert describe_lasting_failure(daemon, uptime) == words


REBOOT = (Reboot("worse", HERE),)


@pytest.mark.parametrize(
    ("decision", "boot", "is_left"),
    [
        (None, HERE, False),
        (Decision(trial=trials.STEADY), LATER, False),
        (Decision(trial=trials.STEADY, todo=REBOOT), HERE, False),
        (Decision(trial=trials.WAITING), HERE, False),
        (Decision(trial=trials.WAITING), LATER, True),
        (Decision(trial=trials.TRYING), HERE, True),
        (Decision(trial=replace(trials.TRYING, judged=UNSURE)), HERE, False),
        (Decision(trial=replace(trials.TRYING, judged=UNSURE)), LATER, True),
        (Decision(trial=trials.LEAVING, todo=REBOOT), HERE, True),
        (Decision(trial=trials.LEAVING, todo=(ForgetOnce(), *REBOOT)), HERE, True),
        (Decision(trial=trials.LEAVING, todo=REBOOT), LATER, False),
        (Decision(trial=trials.BACK), HERE, False),
    ],
)
def test_trial_needs_the_daemon_until_its_verdict_or_its_reboot(decision, boot, is_left):
    assert is_trial_left_to_daemon(decision, boot) is is_left


@pytest.mark.parametrize("trial", [trials.WAITING, trials.TRYING])
def test_abandoned_trial_is_inconclusive_and_no_hang(trial):
    event = replace(booted(GOOD), abandoned=True, silent_seconds=2800)
    (failure,) = step(trial, event, DEFAULTS).trial.condemned
    assert failure.in_doubt
    assert failure.why.endswith("got no verdict, because trialbootd kept failing in that boot")


def test_panic_of_an_abandoned_trial_is_still_conclusive():
    event = replace(booted(GOOD), abandoned=True, ends=(end_of(NEW, BootEndKind.PANIC),))
    (failure,) = step(trials.TRYING, event, DEFAULTS).trial.condemned
    assert not failure.in_doubt
