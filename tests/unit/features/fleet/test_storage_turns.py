"""The commands and the real poll on a node with a replica, against the fake API server."""

import json
import os
from dataclasses import replace
from types import SimpleNamespace

import pytest

from tests.fakes.folder import Clock, write
from tests.fakes.kube_answers import Refused
from tests.fakes.kube_longhorn import API, run_longhorn_on
from tests.unit.cli.shell import Screen
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import SOUND, STEADY
from tests.unit.features.fleet.member_host import MINE, armed_host, configure, remembers
from tests.unit.features.fleet.rules.nodes import CLAIM
from tests.unit.report.states import state, unchanged
from trialboot.core.rollout.board_entries import UPGRADE, Upgrading
from trialboot.daemon.package_results import PackageResultTracker
from trialboot.features.fleet.rules.board.board_format import serialize_entry
from trialboot.features.fleet.rules.polls.storage_reads import HOLD_LASTS
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.features.fleet.stored_poll_orders import load_poll_orders
from trialboot.records.fleet_records import MEMBERSHIP, load_fleet_membership
from trialboot.workers import fleet as poll_worker

HEALTHY = replace(STEADY, judged=SOUND)
RECALLED = flat_replace(HEALTHY, wants_reboot="recalled")


class Node(Screen):
    """An armed node whose daemon polls when it is asked to. It shares a volume with n1."""

    def __init__(self, root, keys, server):
        self.server, self.clock, self.longhorn = server, Clock(), server.cluster.longhorn
        self.host = replace(
            armed_host(root, keys, server),
            call=self._call,
            run=lambda _argv, **_: "systemd 2\n",
            now=self.clock.now,
            monotonic=self.clock.monotonic,
            sleep=self.clock.sleep,
        )
        configure(self.host)
        remembers(self.host, HEALTHY)
        write(self.host.root, "/var/lib/dpkg/status", "")
        run_longhorn_on(self.host)
        for name in ("node-a", "n1", "n2"):
            self.longhorn.set_node(name)
        self.longhorn.set_volume("db", "node-a", "n1")
        server.change_board({"budget": "2"})
        self.poll()
        server.log.clear()

    def _call(self, *words, **_):
        if "LookAtBoard" in words:
            self.poll()
        asked, now = read_last_fleet_answer(self.host), self.host.timestamp()
        return json.dumps(
            state(HEALTHY, at=now, next_boot=unchanged(), asked=asked, is_member=True)
        )

    def poll(self):
        tracker = PackageResultTracker(self.host, SimpleNamespace(journal=()), None)
        tracker.follow_journal()
        poll_worker.work(self.host)
        tracker.follow_poll(load_poll_orders(self.host))
        return read_last_fleet_answer(self.host)

    def run(self, line):
        return self.main(self.host, *line.split())

    def has_had_a_trial(self):
        claim = replace(CLAIM, at=self.host.timestamp())
        MEMBERSHIP.save(self.host, replace(load_fleet_membership(self.host), last_turn=claim))

    def count_readings(self):
        return sum(request.path == f"{API}/nodes" for request in self.server.log)


def make_turn(name):
    turn = Upgrading(node=name, at="2099-01-01T00:00:00Z", update=UPGRADE)
    return {f"node.{name}": serialize_entry(turn)}


@pytest.fixture
def node(tmp_path, keys, server, monkeypatch):
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    return Node(tmp_path, keys, server)


def test_upgrade_of_the_last_replica_waits_for_the_rebuild(node, server):
    node.longhorn.set_volume("db", "node-a", "n1:rebuilding")
    assert (node.run("may-upgrade"), MINE in server.board) == (3, False)
    assert "the last good replica of Longhorn's volume db" in node.out
    node.clock.sleep(3600)
    assert "being rebuilt on n1" in node.poll().upgrade_wait.why
    node.longhorn.set_volume("db", "node-a", "n1")
    node.clock.sleep(120)
    assert (node.run("may-upgrade"), MINE in server.board) == (0, True)


def test_upgrade_loses_against_the_turn_that_a_peer_writes_in_the_same_second(node, server):
    def let_peer_write(name, asked, answer=node.longhorn.answer):
        server.change_board(make_turn("n1"))
        return answer(name, asked)

    node.longhorn.answer = let_peer_write
    assert (node.run("may-upgrade"), MINE in server.board) == (3, False)
    assert "on n1, where a reboot or an upgrade is under way" in node.out
    assert [request.status for request in server.writes] == [409]


def test_upgrade_that_waits_for_the_budget_reads_nothing_until_its_turn(node, server):
    server.change_board(make_turn("x") | make_turn("y"))
    assert (node.run("may-upgrade --wait 1h"), node.count_readings()) == (3, 0)
    node.longhorn.set_volume("db", "node-a", "n1:failed")
    server.change_board({"budget": "3"})
    assert (node.run("may-upgrade"), node.count_readings()) == (3, 1)


@pytest.mark.parametrize("command", ["may-reboot", "may-reboot --no-reserve"])
def test_question_after_a_poll_without_longhorn_has_it_read(node, command):
    node.has_had_a_trial()
    node.longhorn.set_volume("db", "node-a", "n1:failed")
    assert (node.poll().storage_waits, node.count_readings()) == ("", 0)
    assert (node.run(command), node.count_readings()) == (3, 1)
    node.longhorn.set_volume("db", "node-a", "n1")
    node.clock.sleep(60)
    assert node.run(command) == 0


def test_poll_without_longhorn_keeps_the_hold(node):
    node.longhorn.set_volume("db", "node-a", "n1:failed")
    why = node.poll().storage_waits
    node.has_had_a_trial()
    assert (node.poll().storage_waits, bool(why), node.count_readings()) == (why, True, 1)
    node.longhorn.set_volume("db", "node-a", "n1")
    node.clock.sleep(HOLD_LASTS)
    assert not node.poll().storage_waits


def test_node_that_waits_with_many_volumes_does_not_read_at_each_question(node):
    for number in range(50):
        node.longhorn.set_volume(f"v{number}", "node-a", "n1:failed")
    for replica in node.longhorn.objects["replicas"].values():
        replica["metadata"]["annotations"] = {"padding": os.urandom(8000).hex()}
    assert node.run("may-upgrade --wait 19m") == 3
    assert node.count_readings() <= 4


@pytest.mark.parametrize("status", [410, 500, 504])
@pytest.mark.parametrize("resource", ["replicas", "nodes", "volumes"])
def test_error_is_a_storage_hold_that_the_open_gate_overrules(node, server, resource, status):
    server.fail_next(status, times=100, path=f"v1beta2/{resource}")
    for command in ("may-upgrade", "may-reboot"):
        assert node.run(command) == 3
        assert f"needs this node is not known: the API server answered {status}" in node.out
    server.change_board({"gate": "open"})
    server.log.clear()
    assert (node.run("may-upgrade"), node.run("may-reboot")) == (0, 0)
    assert API not in str(server.log)


def test_finished_turn_leaves_the_board_despite_an_error(node, server):
    assert (node.run("may-upgrade"), MINE in server.board) == (0, True)
    server.fail_next(500, times=100, path="longhorn")
    node.clock.sleep(60)
    node.run("may-upgrade --done")
    assert (MINE in server.board, bool(node.poll().storage_waits)) == (False, True)


def test_overloaded_list_does_not_keep_a_rollback_waiting(node, server):
    busy = Refused(429, "too many requests", {"Retry-After": "1"})
    server.fail_next(429, times=100, answer=busy, path="longhorn")
    remembers(node.host, RECALLED)
    began = node.clock.monotonic()
    assert node.poll().return_turn.is_granted
    assert node.clock.monotonic() - began == 3


def test_rollback_does_not_wait_for_nodes_that_wait_for_it(node):
    remembers(node.host, RECALLED)
    node.longhorn.set_volume("db", "node-a", "n1:failed")
    node.longhorn.set_volume("second", "n1", "n2:failed")
    assert node.poll().storage_waits
    node.longhorn.set_volume("third", "n2", "node-a:failed")
    assert not node.poll().storage_waits


def test_bytes_of_longhorn_lengthen_no_pause(node, server):
    for number in range(20):
        server.add_node(f"w{number}")
    server.change_board({"budget": "1", **make_turn("w1")})
    node.run("may-upgrade")
    for replica in node.longhorn.objects["replicas"].values():
        replica["metadata"]["annotations"] = {"padding": os.urandom(20000).hex()}
    node.clock.sleep(86400)
    assert (node.poll().spacing, node.count_readings()) == (0, 1)


def test_node_without_longhorn_sends_no_request(tmp_path, keys, server):
    host = armed_host(tmp_path, keys, server)
    poll_worker.work(host)
    assert not read_last_fleet_answer(host).is_storage_unread
    assert API not in str(server.log)
