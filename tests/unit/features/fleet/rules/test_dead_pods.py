"""Which pods may be deleted although their disruption budget refuses the eviction."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.answers import GO, NO
from tests.unit.features.fleet.rules.nodes import BLESSED, RECALLED, WAITING
from tests.unit.features.fleet.rules.pod_objects import pod
from tests.unit.features.fleet.rules.samples import at
from trialboot.core.known_work import Application, KnownWork, UsualWork
from trialboot.features.fleet.rules.dead_pods import (
    Drain,
    find_drain_to_unblock,
    is_dead_and_replaceable,
)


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
    assert is_dead_and_replaceable(found, Drain.ROLLBACK, at(5)) is may_go


@pytest.mark.parametrize(("state", "may_go"), [("waiting", True), ("running", False)])
def test_pod_is_deleted_for_an_update_only_if_nothing_runs_in_it(state, may_go):
    assert is_dead_and_replaceable(pod(state=state), Drain.UPDATE, at(5)) is may_go


@pytest.mark.parametrize(
    ("trial", "works", "asked", "drain"),
    [
        (RECALLED, True, replace(GO, return_turn=GO.permission), Drain.ROLLBACK),
        (WAITING, False, replace(GO, return_turn=NO.permission), None),
        (WAITING, False, GO, Drain.UPDATE),
        (WAITING, True, GO, None),
        (WAITING, False, NO, None),
        (BLESSED, False, GO, None),
    ],
)
def test_drain_is_unblocked_only_for_a_reboot_that_may_repair_pods(trial, works, asked, drain):
    web = Application(name="web", revisions=("1",), works=works, has_volumes=False)
    work = KnownWork(usual=UsualWork(at=at(0), applications=(web,)))
    assert find_drain_to_unblock(trial, work, asked) is drain
