"""The cordon of a broken node: an Event announces it, and a person's uncordon ends it."""

from dataclasses import replace

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import write
from tests.unit.core.trial.samples import (
    AT,
    DEFAULTS,
    GOOD,
    HERE,
    LATER,
    NEW,
    SOUND,
    STEADY,
    WORSE,
    booted,
    judged,
)
from trialboot.cluster.cordon import OWNERSHIP
from trialboot.core.trial.desired_node_state import merge_with_previous_desired_state
from trialboot.core.trial.execution.reboot_cordon import (
    desired_state_after_boot,
    desired_state_before_trial,
)
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step
from trialboot.host.host import Host, utc_now
from trialboot.records import node_object_records, trial_records
from trialboot.workers import node

pytestmark = pytest.mark.usefixtures("compared")


class Node:
    """Stores what the daemon would decide, and runs the node worker."""

    def __init__(self, host: Host, server: ApiServer) -> None:
        self._host, self._server = host, server
        self.trial, self.desired, self.policy = STEADY, None, DEFAULTS
        write(host.root, "/proc/sys/kernel/random/boot_id", f"{HERE}\n")
        write(host.root, "/proc/uptime", "300.00 0.00\n")

    def wants(self, desired) -> bool:
        self.desired = merge_with_previous_desired_state(self.desired, desired)
        trial_records.save_decision(self._host, Decision(trial=self.trial))
        node_object_records.save_desired_state(self._host, self.desired)
        return self.is_cordoned()

    def gets(self, verdict) -> bool:
        decision = step(self.trial, judged(verdict, self.trial.boot), self.policy)
        self.trial = decision.trial
        return self.wants(decision.todo[-1].desired)

    def reboots(self) -> bool:
        write(self._host.root, "/proc/sys/kernel/random/boot_id", f"{LATER}\n")
        self.trial = step(self.trial, booted(GOOD), self.policy).trial
        return self.wants(desired_state_after_boot(self.trial, self.desired, AT))

    def is_cordoned(self) -> bool:
        node.work(self._host)
        return bool(self._server.nodes["node-a"]["spec"].get("unschedulable"))

    @property
    def is_overruled(self) -> bool:
        delivered = node_object_records.load_delivered_state(self._host)
        return delivered.is_overruled_in_boot(self.trial.boot)

    @property
    def announcements(self) -> int:
        return sum(event["reason"] == "Cordoned" for event in self._server.events)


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
