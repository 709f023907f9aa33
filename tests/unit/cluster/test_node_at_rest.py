"""A routine verdict starts the node worker only if the verification has found the Node changed."""

import pytest

from tests.fakes.apiserver import ApiServer
from tests.unit.core.trial.flat import flat_replace
from tests.unit.daemon.desk import Desk
from tests.unit.features.fleet.rules.nodes import BLESSED, WAITING
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.daemon.node_object import NodeReconciler
from trialboot.features.fleet.rules.overview.node_summary import (
    PHASE_LABEL,
    RETRY_ANNOTATION,
    SUMMARY_ANNOTATION,
    parse_summary,
)
from trialboot.host.host import Host
from trialboot.records import trial_records
from trialboot.verification.api_server_request import poll_and_store_cluster_view
from trialboot.workers import node

ROUND = 630


class RestingNode(Desk):
    """The daemon's part for the Node, with the real node worker and the real poll."""

    worker = "node"

    def begins(self):
        self.node = NodeReconciler(super().begins(), lambda: True)

    def work(self):
        node.work(self.host)

    def rest(self, trial):
        """Pass the verdicts that it takes until the worker has nothing left to write."""
        self.trial = flat_replace(trial, boot="b")
        trial_records.save_decision(self.host, Decision(trial=self.trial))
        assert [self.verify(), self.verify()] == [True, True]

    def verify(self, message="all is well"):
        """Play a routine verification; return whether its verdict starts the worker."""
        self.clock.sleep(ROUND)
        self.turn()  # what is due by itself
        poll_and_store_cluster_view(self.host)
        update = make_node_update_action(self.trial, self.host.timestamp(), "BootProven", message)
        self.node.set_desired_state(update.desired)
        return bool(self.later(1))


@pytest.fixture
def desk(host: Host, server: ApiServer) -> RestingNode:
    server.date = "Thu, 01 Jan 2026 12:00:00 GMT"
    made = RestingNode(host.root)
    made.rest(BLESSED)
    return made


def test_worker_runs_once_an_hour_while_nothing_changes(desk, server):
    server.nodes["node-a"]["status"]["conditions"][0]["lastHeartbeatTime"] = "2026-01-01T12:05:00Z"
    assert [desk.verify() for _ in range(7)] == [*[False] * 5, True, False]
    assert not desk.node.is_delivery_pending


@pytest.mark.parametrize(
    "patch",
    [
        {"metadata": {"labels": {PHASE_LABEL: None}}},
        {"metadata": {"annotations": {RETRY_ANNOTATION: "old"}}},
        {"spec": {"unschedulable": True}},
    ],
)
def test_changed_node_starts_the_worker(desk, server, patch):
    server.change("node-a", patch, "kubectl")
    assert desk.verify()


def test_lost_condition_is_written_again(desk, server):
    conditions = server.nodes["node-a"]["status"]["conditions"]
    conditions[:] = [one for one in conditions if one["type"] != "BootProven"]
    assert desk.verify()
    assert "BootProven" in str(server.nodes["node-a"]["status"])


def test_new_message_starts_the_worker(desk):
    assert desk.verify("it still lacks a route")


def test_failed_poll_starts_the_worker(desk, server):
    server.fail_next(500)
    assert desk.verify()


def test_clock_that_was_set_back_starts_the_worker(desk):
    desk.node.seen_at = "2099-01-01T00:00:00Z"
    assert desk.verify()


def test_worker_follows_each_verdict_while_an_update_waits(desk):
    desk.trial = flat_replace(WAITING, boot="b")
    trial_records.save_decision(desk.host, Decision(trial=desk.trial))
    desk.node.follow_summary("armed")
    assert all(desk.verify() for _ in range(4))


def test_worker_follows_each_verdict_until_a_retry_is_done(desk, server):
    summary = parse_summary(server.nodes["node-a"]["metadata"]["annotations"][SUMMARY_ANNOTATION])
    server.change("node-a", {"metadata": {"annotations": {RETRY_ANNOTATION: summary.token}}}, "k")
    assert all(desk.verify() for _ in range(4))


def test_worker_follows_each_verdict_of_a_cordoned_node(desk, server):
    desk.write("/proc/uptime", "90000.00 0.00\n")
    server.cordon_as("kubectl-cordon")
    assert all(desk.verify() for _ in range(4))
