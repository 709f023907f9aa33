"""The cordon of a broken node: an Event announces it, and a person's uncordon ends it."""

from dataclasses import replace

import pytest

from tests.fakes.apiserver import ApiServer
from tests.unit.cluster.worked_node import Node
from tests.unit.core.trial.samples import (
    AT,
    DEFAULTS,
    NEW,
    SOUND,
    WORSE,
)
from trialboot.cluster.cordon import OWNERSHIP
from trialboot.core.trial.execution.reboot_cordon import (
    desired_state_before_trial,
)
from trialboot.host.host import Host, utc_now

pytestmark = pytest.mark.usefixtures("compared")


@pytest.fixture
def own(host: Host, server: ApiServer, request: pytest.FixtureRequest) -> Node:
    request.getfixturevalue("compared")
    server.add_board()
    for name in ("node-b", "node-c"):
        server.add_node(name)
    return Node(replace(host, now=utc_now), server)


@pytest.mark.parametrize("first", ["", "kured"])
def test_uncordon_of_a_broken_node_stands_until_its_next_boot(own, server, first):
    if first:
        server.cordon_as(first)
    assert (own.gets(WORSE), own.is_cordoned(), own.is_overruled) == (True, True, False)
    server.uncordon_as("kubectl-uncordon")
    assert (own.is_cordoned(), own.is_overruled) == (False, True)
    found = server.nodes["node-a"]
    assert OWNERSHIP not in found["metadata"]["annotations"]
    assert "somebody has uncordoned it" in found["status"]["conditions"][0]["message"]
    assert not any(map(own.gets, (WORSE, replace(WORSE, elsewhere=True), WORSE)))
    assert (own.reboots(), own.is_overruled, own.announcements) == (True, False, 2)


def test_cordon_that_a_person_sets_afterwards_outlasts_the_repair(own, server):
    own.gets(WORSE)
    server.uncordon_as("kubectl-uncordon")
    own.is_cordoned()
    server.cordon_as("kubectl-cordon")
    assert (own.gets(WORSE), own.gets(SOUND)) == (True, True)


def test_uncordon_before_the_verdict_is_that_of_a_tool(own, server):
    own.gets(WORSE)
    own.reboots()
    server.uncordon_as("kured")
    assert own.gets(WORSE)


def test_node_that_was_registered_again_is_cordoned_again(own, server):
    own.gets(WORSE)
    server.add_node("node-a")
    assert own.is_cordoned()


def test_reboot_into_a_trial_cordons_despite_the_uncordon(own, server):
    own.gets(WORSE)
    server.uncordon_as("kubectl-uncordon")
    own.is_cordoned()
    assert own.wants(desired_state_before_trial(own.trial, NEW, AT))


def test_cordon_for_a_fault_at_rest_is_restored_after_kureds_uncordon(own, server):
    own.policy = replace(DEFAULTS, cordon_at_rest=True)
    assert own.gets(replace(WORSE, is_bearable=True, has_work_failed_later=True))
    server.uncordon_as("kured")
    assert own.is_cordoned()


def test_event_is_sent_when_the_cordon_begins_and_not_before(own, server):
    assert not own.gets(replace(WORSE, elsewhere=True))
    server.cordon_as("kubectl-cordon", "node-b")
    assert (own.gets(WORSE), own.is_overruled, own.announcements) == (False, False, 0)
    server.uncordon_as("kubectl-uncordon", "node-b")
    assert (own.is_cordoned(), own.gets(WORSE), own.announcements) == (True, True, 1)
