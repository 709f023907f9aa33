"""What the Node object says around a reboot: nothing that was true of another boot alone."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.notify.rules.verdicts import SOUND, WORSE
from trialboot.core.basic_host_facts import BootId
from trialboot.core.status_enums import Phase
from trialboot.core.trial.desired_node_state import (
    DesiredNodeState,
    merge_with_previous_desired_state,
)
from trialboot.core.trial.execution.reboot_cordon import (
    desired_state_after_boot,
    desired_state_before_trial,
)
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Failure

AT = "2026-12-22T12:00:00Z"
HERE = BootId("here")
PROVEN = DesiredNodeState(
    cordoned=False, reason="BootProven", message="old", condition="True", boot="before", at="10:00"
)
FAILED = Failure(fingerprint="f", release="6.21", why="no pod has a network", at="11:00")
HERE_AT_REST = replace(trials.STEADY, boot=HERE)
RELEASE = trials.STEADY.running.boot_set.release
BOOTED = f"{RELEASE} has booted, and is not judged yet"


def test_reboot_into_trial_cordons_and_sets_condition_unknown():
    desired = desired_state_before_trial(trials.WAITING, trials.WAITING.candidate, AT)
    assert (desired.cordoned, desired.condition, desired.boot) == (
        True,
        "Unknown",
        trials.WAITING.boot,
    )
    assert desired.message == f"this reboot tries {trials.WAITING.candidate.boot_set.release}"


@pytest.mark.parametrize(
    ("phase", "reason", "cordoned", "condition", "message"),
    [
        (Phase.STEADY, "Booted", False, "Unknown", BOOTED),
        (Phase.ARMED, "Booted", False, "Unknown", BOOTED),
        (Phase.RECOVERED, "Booted", False, "Unknown", BOOTED),
        (Phase.TRIAL, "TrialRunning", True, "Unknown", f"{RELEASE} is on trial"),
        (Phase.CONDEMNED, "TrialFailed", True, "False", FAILED.why),
        (Phase.STRANDED, "Stranded", True, "False", FAILED.why),
    ],
)  # fmt: skip
def test_new_boot_sets_node_state_from_current_phase(phase, reason, cordoned, condition, message):
    trial = flat_replace(HERE_AT_REST, phase=phase, condemned=(FAILED,))
    desired = desired_state_after_boot(trial, PROVEN, AT)
    assert desired == DesiredNodeState(
        cordoned=cordoned, reason=reason, message=message, condition=condition, boot=HERE, at=AT
    )
    assert desired_state_after_boot(trial, desired, "later") is None


def test_cancelled_reboot_uncordons_node():
    ahead = merge_with_previous_desired_state(
        None, desired_state_before_trial(HERE_AT_REST, trials.NEW, AT)
    )
    assert not desired_state_after_boot(HERE_AT_REST, ahead, AT).cordoned


def test_cordon_for_degraded_network_is_kept_across_reboot():
    worse = replace(PROVEN, cordoned=True, reason="NetworkWorse", condition="False")
    assert desired_state_after_boot(replace(HERE_AT_REST, cordon=True), worse, AT).cordoned


def test_observe_mode_desired_state_is_carried_over_to_new_boot():
    observing = replace(PROVEN, reason="Observing", condition="Unknown")
    again = desired_state_after_boot(HERE_AT_REST, observing, AT)
    assert again == replace(observing, boot=HERE, at=AT)


def test_message_omits_release_if_running_boot_set_is_unknown():
    desired = desired_state_after_boot(replace(HERE_AT_REST, running=None), PROVEN, AT)
    assert desired.message == "this boot has booted, and is not judged yet"


def test_boot_sets_no_node_state_without_earlier_desired_state():
    assert desired_state_after_boot(HERE_AT_REST, None, AT) is None


def test_each_new_degradation_in_one_boot_gets_its_own_event():
    """Each verdict says it again: that is none."""
    told, keys = None, []
    for at, verdict in enumerate((WORSE, WORSE, SOUND, WORSE)):
        event = replace(trials.judged(verdict), at=f"{at}:00")
        (tell,) = step(trials.STEADY, event, trials.ARMED).todo
        told = merge_with_previous_desired_state(told, tell.desired)
        keys += [notice.key for notice in told.notices]
    boot = trials.STEADY.boot[:8]
    assert keys == [f"{boot}-networkworse-{at}:00" for at in (0, 0, 3)]
