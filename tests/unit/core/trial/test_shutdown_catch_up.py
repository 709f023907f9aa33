"""Which shutdowns may wait for a snapshot, and which snapshots count then."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from trialboot.core.packages.transaction import WHOLE
from trialboot.core.trial.actions import Reboot
from trialboot.core.trial.execution.shutdown_catch_up import (
    may_delay_shutdown,
    why_no_trial_is_prepared,
)
from trialboot.core.trial.state import Decision


@pytest.mark.parametrize("trial", [trials.STEADY, trials.WAITING, trials.RECOVERED])
def test_armed_node_at_rest_may_delay_unless_it_rolls_back_or_installs(trial):
    decision = Decision(trial=trial)
    assert may_delay_shutdown(decision, armed=True, package_run="")
    assert not may_delay_shutdown(decision, armed=False, package_run="")
    assert not may_delay_shutdown(decision, armed=True, package_run="apt")
    drill = replace(decision, todo=(Reboot("a drill", trials.HERE),))
    assert not may_delay_shutdown(drill, armed=True, package_run="")


@pytest.mark.parametrize("trial", [trials.TRYING, trials.LEAVING, trials.STRANDED])
def test_trial_and_its_failure_never_delay_a_shutdown(trial):
    assert not may_delay_shutdown(Decision(trial=trial), armed=True, package_run="")


def test_snapshot_counts_only_if_all_packages_are_installed():
    assert why_no_trial_is_prepared(WHOLE, locked=False) == ""
    assert why_no_trial_is_prepared(WHOLE, locked=True) == "a package manager still runs"
    assert why_no_trial_is_prepared(replace(WHOLE, unfinished=("run 7",)), locked=False) == "run 7"
