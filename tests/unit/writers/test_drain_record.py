"""A drain counts as given up only while the node is uncordoned and its blockers remain."""

from dataclasses import replace

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.cluster.desired_states import PROVEN
from trialboot.core.drain_blockers import Drain, DrainBlocker
from trialboot.records.node_object_records import DELIVERED, DeliveredNodeState, was_drain_given_up

BLOCKED = DeliveredNodeState(
    desired=PROVEN, cordoned=False, foreign=False, drain=Drain(blockers=(DrainBlocker(pod="web"),))
)


@pytest.mark.parametrize(
    ("delivered", "is_given_up"),
    [
        (BLOCKED, True),
        (replace(BLOCKED, cordoned=True), False),
        (replace(BLOCKED, drain=Drain()), False),
        (replace(BLOCKED, desired=replace(PROVEN, boot="before")), False),
    ],
)
def test_drain_is_given_up(tmp_path, delivered, is_given_up):
    host = folder_host(tmp_path)
    write(tmp_path, "/proc/sys/kernel/random/boot_id", f"{PROVEN.boot}\n")
    assert not was_drain_given_up(host)
    DELIVERED.save(host, delivered)
    assert was_drain_given_up(host) is is_given_up
