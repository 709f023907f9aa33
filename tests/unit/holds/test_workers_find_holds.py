"""The poll finds the holds of the cluster, and the node worker shows them to the plugin."""

from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.fakes.kube_longhorn import run_longhorn_on
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import AT, SOUND, STEADY, TRYING
from tests.unit.features.fleet.member_host import MINE, WAITING, armed_host, configure, remembers
from trialboot.core.errors import ClusterAwayError
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.state_machine.node_object_updates import make_node_update_action
from trialboot.features.fleet.rules.overview.node_summary import SUMMARY_ANNOTATION, parse_summary
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer
from trialboot.records import node_object_records
from trialboot.records.request_records import REBOOT_INTENT
from trialboot.workers import fleet, node

HEALTHY = replace(STEADY, judged=SOUND)
BROKEN = replace(HEALTHY, broken="no runc")
RECALLED = flat_replace(HEALTHY, wants_reboot="recalled")


@pytest.fixture
def host(tmp_path, keys, server):
    """Give a worker with one of the two replicas of a volume."""
    host = armed_host(tmp_path, keys, server)
    configure(host)
    run_longhorn_on(host)
    for name in ("node-a", "n1", "n2"):
        server.cluster.longhorn.set_node(name)
    server.cluster.longhorn.set_volume("db", "node-a", "n1")
    return host


def poll(host, trial=HEALTHY):
    remembers(host, trial)
    fleet.work(host)
    return read_last_fleet_answer(host)


@pytest.mark.parametrize(
    ("mode", "age", "reserves"), [("armed", 0, True), ("armed", 60, False), ("observe", 0, False)]
)
def test_only_a_fresh_request_on_an_armed_node_reserves(host, server, mode, age, reserves):
    write(host.root, "/etc/trialboot/trialboot.toml", f'mode = "{mode}"\n')
    REBOOT_INTENT.save(host, add_seconds(host.timestamp(), -age))
    asked = poll(host)
    assert (asked.has_replicas, asked.must_reserve) == (True, mode == "armed")
    assert (bool(asked.reserved_at), MINE in server.board) == (reserves, reserves)
    assert not poll(host).reserved_at


def test_poll_says_that_a_reboot_has_missed_the_update(host):
    assert poll(host, flat_replace(WAITING, armed_at="2020-01-01T00:00:00Z")).was_missed


@pytest.mark.parametrize("is_server", [False, True])
def test_failed_poll_holds_any_reboot_of_a_server(host, server, is_server):
    if is_server:
        server.nodes["node-a"]["metadata"]["labels"] = {
            "node-role.kubernetes.io/control-plane": ""
        }
    assert poll(host).control_plane is is_server
    server.refuse_connections()
    with pytest.raises(ClusterAwayError):
        poll(host)
    asked = read_last_fleet_answer(host)
    assert asked.permission.answer is BoardAnswer.AWAY
    assert (asked.control_plane, bool(asked.quorum_waits)) == (is_server, is_server)


@pytest.mark.parametrize("trial", [HEALTHY, BROKEN, RECALLED, TRYING])
def test_volume_with_another_good_replica_holds_no_repair_and_no_trial(host, server, trial):
    server.cluster.longhorn.set_volume("db", "node-a", "n1", "n2:failed")
    assert bool(poll(host, trial).storage_waits) is (trial is HEALTHY)


def test_only_a_repair_goes_ahead_if_longhorn_does_not_answer(host, server):
    server.fail_next(503, path="longhorn")
    asked = poll(host, RECALLED)
    assert (bool(asked.storage_unknown), asked.storage_waits) == (True, "")
    assert asked.return_turn.is_granted
    server.fail_next(503, path="longhorn")
    assert "is not known: the API server answered 503" in poll(host).storage_waits


def test_node_object_shows_the_hold_that_the_poll_has_found(host, server):
    server.cluster.longhorn.set_volume("db", "node-a", "n1:failed")
    poll(host, WAITING)
    desired = make_node_update_action(WAITING, AT, "BootProven", "words").desired
    node_object_records.save_desired_state(host, desired)
    node.work(host)
    summary = parse_summary(server.nodes["node-a"]["metadata"]["annotations"][SUMMARY_ANNOTATION])
    assert "the last good replica" in summary.held
