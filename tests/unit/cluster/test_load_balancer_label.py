"""A node that trialboot has cordoned leaves the load balancers, and always comes back."""

from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.cluster.worked_node import Node
from tests.unit.core.trial.samples import AT, NEW, SOUND, WORSE
from trialboot.core.errors import ClusterAwayError
from trialboot.core.kubernetes.load_balancers import EXCLUDED
from trialboot.core.trial.execution.reboot_cordon import desired_state_before_trial
from trialboot.core.trial.state import Decision, Trial
from trialboot.host.host import utc_now
from trialboot.records.trial_records import save_decision
from trialboot.workers import downgrade, node


@pytest.fixture
def own(host, server):
    server.add_board()
    for name in ("node-b", "node-c", "node-d"):
        server.add_node(name)
    server.cluster.expose("shop", "node-a", "node-b")
    return Node(replace(host, now=utc_now), server)


def label(server):
    return server.nodes["node-a"]["metadata"].get("labels", {}).get(EXCLUDED)


def set_label(server, value, name="node-a"):
    server.change(name, {"metadata": {"labels": {EXCLUDED: value}}}, "kubectl")


def message(server):
    conditions = server.nodes["node-a"]["status"]["conditions"]
    return next(one["message"] for one in conditions if one["type"] == "BootProven")


def forget_known_good(host):
    """This host has no boot loader."""
    save_decision(host, Decision(trial=Trial()))


def begin_trial(own):
    assert own.wants(desired_state_before_trial(own.trial, NEW, AT))


@pytest.mark.parametrize("first", ["", "kured"])
@pytest.mark.parametrize("go_out", [begin_trial, lambda own: own.gets(WORSE)])
def test_label_lasts_for_as_long_as_trialboot_wants_the_cordon(own, server, first, go_out):
    if first:
        server.cordon_as(first)
    go_out(own)
    assert label(server) == "trialboot"
    server.log.clear()
    own.is_cordoned()
    assert (label(server), server.writes) == ("trialboot", [])
    own.gets(SOUND)
    assert label(server) is None


def test_cordon_of_somebody_else_gets_no_label(own, server):
    server.cordon_as("kubectl")
    assert (own.gets(SOUND), label(server)) == (True, None)


@pytest.mark.parametrize("value", ["", "true"])
def test_label_of_somebody_else_stays(own, server, value):
    set_label(server, value)
    for verdict in (WORSE, SOUND):
        own.gets(verdict)
        assert label(server) == value


def test_uncordon_by_a_person_ends_the_label(own, server):
    own.gets(WORSE)
    server.uncordon_as("kubectl-uncordon")
    assert (own.is_cordoned(), label(server)) == (False, None)


def test_label_that_a_person_removes_stays_off(own, server):
    own.gets(WORSE)
    set_label(server, None)
    assert (own.is_cordoned(), own.is_cordoned(), label(server)) == (True, True, None)
    assert message(server).endswith("because somebody has put it back")


@pytest.mark.parametrize(
    "change",
    [
        lambda server, name: server.nodes.pop(name),
        lambda server, name: server.cordon_as("kubectl", name),
        lambda server, name: set_label(server, "", name),
    ],
    ids=["alone", "cordoned", "excluded"],
)
def test_last_node_in_the_load_balancers_stays_there(own, server, change):
    begin_trial(own)
    for name in ("node-b", "node-c", "node-d"):
        change(server, name)
    assert (own.is_cordoned(), label(server)) == (True, None)
    assert message(server).endswith("addresses, because no other node can take them")


def test_only_endpoint_of_a_local_service_keeps_it_there_until_another_is_ready(own, server):
    server.cluster.expose("mail", "node-a", externalTrafficPolicy="Local")
    begin_trial(own)
    assert label(server) is None
    assert message(server).endswith("because default/mail works through no other node")
    server.cluster.expose("mail", "node-a", "node-c", externalTrafficPolicy="Local")
    assert (own.is_cordoned(), label(server)) == (True, "trialboot")


@pytest.mark.parametrize(("nodes", "value"), [(["node-a"], None), (["node-b"], "trialboot")])
def test_without_the_right_to_list_nodes_the_endpoints_decide(own, server, nodes, value):
    server.cluster.may_read_nodes = False
    server.cluster.expose("shop", *nodes)
    begin_trial(own)
    assert label(server) == value


def test_node_that_cannot_see_all_services_stays(own, server):
    server.fail_next(403, path="/services")
    begin_trial(own)
    assert (label(server), "it cannot read the Services" in message(server)) == (None, True)
    for number in range(51):
        server.cluster.expose(f"mail{number}", "node-b", externalTrafficPolicy="Local")
    assert (own.is_cordoned(), label(server)) == (True, None)
    assert message(server).endswith("more than 50 Services may need it")


def test_setting_opts_out(own, server, host):
    write(host.root, "/etc/trialboot/trialboot.toml", "[node]\nleave_load_balancers = false\n")
    assert (own.gets(WORSE), label(server)) == (True, None)


def test_conflict_with_the_taint_of_the_cordon_costs_no_second_run(own, server):
    server.cordon_as("kured")
    server.fail_next(409, method="PATCH")
    begin_trial(own)
    assert label(server) == "trialboot"


def test_removal_that_fails_is_repeated(own, server):
    server.cordon_as("kured")
    own.gets(WORSE)
    server.fail_next(503, method="PATCH")
    with pytest.raises(ClusterAwayError, match="load balancers"):
        own.gets(SOUND)
    own.is_cordoned()
    assert label(server) is None


@pytest.mark.parametrize("leave", [node.remove_node_labels_and_condition, downgrade.work])
def test_removal_and_downgrade_of_the_package_leave_no_label(own, server, host, leave):
    own.gets(WORSE)
    forget_known_good(host)
    leave(host)
    assert label(server) is None


def test_downgrade_names_a_label_that_it_cannot_remove(own, server, host, capsys):
    own.gets(WORSE)
    forget_known_good(host)
    server.refuse_connections()
    downgrade.work(host)
    assert f"remove the label {EXCLUDED}" in capsys.readouterr().err
