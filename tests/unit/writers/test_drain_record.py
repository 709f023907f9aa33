"""What the delivered state of the Node says of a drain and of a cordon."""

from dataclasses import replace

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.cluster.desired_states import PROVEN
from trialboot.core.kubernetes.drain_blockers import Drain, DrainBlocker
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


OUT = replace(BLOCKED, cordoned=True, desired=replace(PROVEN, cordoned=True, condition="False"))


@pytest.mark.parametrize(
    ("delivered", "was_out"),
    [
        (OUT, True),
        (replace(OUT, cordoned=False), False),
        (replace(OUT, desired=replace(OUT.desired, cordoned=False)), False),
        (replace(OUT, desired=replace(OUT.desired, condition="Unknown")), False),
        (replace(OUT, desired=replace(OUT.desired, boot="before")), False),
    ],
)
def test_node_was_out_for_a_fault_only_with_a_cordon_after_this_boots_verdict(delivered, was_out):
    assert delivered.was_out_for_fault(PROVEN.boot) is was_out


def test_uncordon_stands_only_in_its_boot():
    overruled = replace(BLOCKED, is_overruled=True)
    assert [*map(overruled.is_overruled_in_boot, (PROVEN.boot, "next"))] == [True, False]
