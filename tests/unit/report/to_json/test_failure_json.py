"""What the state and `why` say would end a failure."""

import pytest

from tests.unit.core.trial.samples import IN_DOUBT
from tests.unit.core.trial.updates import CPU, KERNEL, NIC, failing, rolled_back, update
from trialboot.report.state.why_boot_failed import describe_what_ends_failure
from trialboot.report.to_json.failure_json import failure_to_json


@pytest.mark.parametrize(
    ("parts", "verdict", "ends"),
    [
        ([KERNEL], failing("agents"), "another kernel, another image of cilium"),
        ([KERNEL], failing("devices"), "another kernel, other firmware for ice"),
        ([NIC, CPU], failing("agents"), "another version of ice-2.pkg, microcode"),
        (["argument a=1"], failing("gateway"), "the removal of the argument a=1"),
        (["no argument a"], failing("gateway"), "the return of the argument a"),
        (["module zfs 2.4"], failing("mounts"), "another version of the module zfs"),
        ([KERNEL], IN_DOUBT, ""),
    ],
)
def test_each_suspect_and_dependency_is_a_way_out(parts, verdict, ends):
    trial = rolled_back(update(*parts), verdict)
    words = describe_what_ends_failure(failure_to_json(trial.condemned[0], trial, None))
    assert words == (ends and f"after {ends}, or «trialboot retry»")
