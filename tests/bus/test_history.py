"""The real daemon keeps the history: through a rollback, and whatever lies in its place."""

import pytest

from tests.bus.conftest import Machine
from tests.bus.trial_steps import on_trial
from trialboot.core.status_enums import Outcome
from trialboot.features.history.history_file import read_history
from trialboot.features.history.rules.boots import BootResult

pytestmark = pytest.mark.bus


def test_failed_trial_is_written_to_history_before_reboot(machine: Machine) -> None:
    on_trial(machine, Outcome.WORSE)
    machine.runs()
    assert len(machine.reboots()) == 1
    history = read_history(machine.host)
    assert isinstance(history, tuple)
    (past,) = history
    assert (past.end, past.trial, past.release) == (BootResult.CONDEMNED, True, "6.1-new")
    assert past.verdicts[0].verdict.reasons == ("eBPF is missing",)
    assert past.seconds == 507.5
