"""The kernel's errors, from a good boot through a trial to the screen of `why`."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.changed import BAD_FILE
from tests.unit.core.trial.samples import GOOD
from tests.unit.report.shown import why
from tests.unit.report.states import state
from tests.unit.verification.simulated_node import DEAD_UPLINK, WELL, Moment, learned
from trialboot.core.baseline.baseline import BaselineAmendments
from trialboot.features.bundle.replay import replay_bundle

BAD = replace(DEAD_UPLINK, kernel_errors=BAD_FILE)
DEAD_GPU = replace(WELL, kernel_errors="NVRM: GPU 0000:af:00.0: RmInitAdapter failed!")


def test_error_with_a_failure_that_the_known_good_cures_is_final(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.boot()
    node.verify(BAD)
    node.boot(GOOD)
    node.verify()
    assert (node.trial.phase, node.trial.condemned[-1].in_doubt) == ("recovered", False)
    assert f"cause the kernel reports: {BAD_FILE}" in why(state(node.trial))


def test_error_is_no_proof_if_the_known_good_fails_too(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.boot()
    node.verify(BAD)
    node.boot(GOOD)
    node.verify(BAD)
    assert node.trial.condemned[-1].in_doubt


def test_error_alone_fails_no_boot_and_is_usual_from_then_on(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.boot()
    assert node.verify(replace(WELL, kernel_errors=BAD_FILE)).outcome == "sound"
    node.boot()
    verdict = node.verify(BAD)
    assert (verdict.in_doubt, verdict.evidence) == (True, ())


def test_dead_device_rolls_a_trial_back_unless_it_is_ignored(tmp_path: Path) -> None:
    node = learned(tmp_path)
    node.boot()
    verdict = node.verify(DEAD_GPU)
    assert (node.trial.phase, verdict.in_doubt) == ("condemned", False)
    assert replay_bundle(node.last_bundle()) == verdict
    ignored = BaselineAmendments(ignore=("device: gpu *",))
    assert replay_bundle(node.last_bundle(), amendments=ignored).outcome == "sound"


def test_rollback_forgets_no_error_of_the_known_good(tmp_path: Path) -> None:
    node = learned(tmp_path, replace(WELL, kernel_errors=BAD_FILE))
    node.boot()
    node.verify(DEAD_UPLINK)
    node.boot(GOOD)
    node.verify()
    node.boot()
    assert node.verify(BAD).kernel_errors == ()


@pytest.mark.parametrize("tried", [BAD, DEAD_GPU], ids=["lost link", "dead device"])
def test_error_that_the_known_good_logs_after_the_rollback_is_withdrawn(
    tmp_path: Path, tried: Moment
) -> None:
    node, noisy = learned(tmp_path), replace(WELL, kernel_errors=tried.kernel_errors)
    node.boot()
    node.verify(tried)
    node.boot(GOOD)
    node.verify(noisy)
    assert (node.trial.phase, node.trial.condemned[-1].in_doubt) == ("recovered", True)
    assert "cause the kernel reports" not in " ".join(why(state(node.trial)))
    node.boot()
    assert node.verify(noisy).outcome == "sound"
