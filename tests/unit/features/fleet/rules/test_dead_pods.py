"""Which pods may be deleted although their disruption budget refuses the eviction."""

import pytest

from tests.unit.features.fleet.rules.pod_objects import pod
from tests.unit.features.fleet.rules.samples import at
from trialboot.features.fleet.rules.dead_pods import is_dead_and_replaceable


@pytest.mark.parametrize(
    ("found", "may_go"),
    [
        (pod(), True),
        (pod(ready="True"), False),
        (pod(since=at(1)), False),
        (pod(owner="DaemonSet"), False),
        (pod(phase="Pending"), False),
        (pod(owner="StatefulSet"), False),
        (pod(volume="persistentVolumeClaim"), False),
        (pod(owner="StatefulSet", volume="persistentVolumeClaim", state="waiting"), True),
        (pod() | {"metadata": pod()["metadata"] | {"deletionTimestamp": at(4)}}, False),
        ({}, False),
    ],
)
def test_only_a_pod_that_neither_serves_nor_works_on_data_may_go(found, may_go):
    assert is_dead_and_replaceable(found, at(5)) is may_go
