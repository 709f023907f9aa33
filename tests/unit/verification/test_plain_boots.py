"""A boot without an update, judged by the real verify worker and the state machine."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import down, pod, refused, unready, view
from tests.unit.core.checks.host_states import SERVER, card, gpu, kernel
from tests.unit.core.checks.nodes import agent, cni
from tests.unit.core.trial.samples import GOOD, NEW
from tests.unit.verification.simulated_node import (
    APP,
    DEAD_UPLINK,
    K3S,
    PROXY,
    WELL,
    Moment,
    learned,
)
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.network.pings import PingGroup
from trialboot.core.verdict import does_work_fail
from trialboot.features.bundle.replay import replay_bundle
from trialboot.records import node_object_records

AGENT = pod("agent")
WITH_AGENT = Moment(replace(K3S, cluster=view(PROXY, APP, AGENT)))
NO_DRIVER = replace(SERVER, devices=(card(""), card("", port=1), gpu()))
UP, AWAY = (ApiServerContact(address="api", answered=x, is_own=False) for x in (True, False))


def changed(moment=WITH_AGENT, **parts):
    return replace(moment, node=replace(moment.node, **parts))


NO_RUNTIME = changed(cluster=view(PROXY, refused(APP), refused(AGENT)))
FAULTS = {
    "runtime": NO_RUNTIME,
    "driver": changed(host=NO_DRIVER),
    "cni": changed(cni=cni("flannel")),
}


def stops_work(shows):
    return shows not in (WITH_AGENT, FAULTS["driver"])


def rebooted(root, running=GOOD, api=UP):
    node = learned(root, WITH_AGENT)
    node.boot(running, api=api)
    return node


@pytest.mark.parametrize("shows", [WITH_AGENT, *FAULTS.values()], ids=["well", *FAULTS])
def test_plain_boot_is_judged_as_strictly_and_as_quickly_as_a_trial(tmp_path, shows):
    plain, trial = rebooted(tmp_path / "plain"), rebooted(tmp_path / "trial", NEW)
    found = [(one.verify(shows).reasons, one.clock.seconds) for one in (plain, trial)]
    assert found[0] == found[1]
    assert plain.trial.cordon is stops_work(shows)
    assert replay_bundle(plain.last_bundle()).reasons == found[0][0]


@pytest.mark.parametrize("shows", FAULTS.values(), ids=FAULTS)
def test_what_a_boot_has_lost_counts_until_it_is_back(tmp_path, shows):
    node = rebooted(tmp_path)
    assert [node.verify(shows).outcome for _ in range(3)] == ["worse"] * 3
    node.boot(GOOD, api=UP)
    assert (node.verify(shows).outcome, node.trial.cordon) == ("worse", stops_work(shows))
    assert (node.verify(WITH_AGENT).outcome, node.trial.cordon) == ("sound", False)


def test_what_is_removed_from_a_running_node_is_only_noted(tmp_path):
    node = rebooted(tmp_path)
    node.verify(WITH_AGENT)
    assert (node.verify(FAULTS["driver"]).outcome, node.trial.cordon) == ("sound", False)


def test_runtime_that_dies_on_a_running_node_is_never_learned(tmp_path):
    node = rebooted(tmp_path)
    node.verify(WITH_AGENT)
    assert (does_work_fail(node.verify(NO_RUNTIME)), node.trial.cordon) == (True, False)
    node.boot(GOOD, api=UP)
    assert (node.verify(NO_RUNTIME).outcome, node.trial.cordon) == ("worse", True)


NO_OVERLAY = replace(WITH_AGENT, node=WITH_AGENT.node.without_link("flannel.1"))


@pytest.mark.parametrize("rolls_back", [False, True], ids=["broken", "stranded"])
@pytest.mark.parametrize("silent", [(), (PingGroup.EGRESS,)])
def test_pings_decide_whether_a_lost_link_takes_the_node_out_of_service(
    tmp_path, silent, rolls_back
):
    node, shows = (
        rebooted(tmp_path, NEW if rolls_back else GOOD),
        replace(NO_OVERLAY, silent=silent),
    )
    if rolls_back:
        node.verify(shows)
        assert node.trial.phase == "condemned"
        node.boot(GOOD, api=UP)
    verdict = node.verify(shows)
    assert verdict.reasons[len(silent)].startswith("link flannel.1 (vxlan) is gone")
    assert (node.trial.cordon, bool(node.trial.broken)) == (bool(silent),) * 2
    assert replay_bundle(node.last_bundle()).is_bearable is not bool(silent)


DEAD_NETWORKS = {
    "pings": replace(WITH_AGENT, silent=(PingGroup.API,)),
    "forwarding": replace(
        WITH_AGENT, node=WITH_AGENT.node.with_sysctl("net.ipv4.ip_forward", "0")
    ),
}
MORE_FAULTS = {
    "nothing": lambda node: node,
    "routes": lambda node: node.less("routes", "* dev flannel.1 *"),
    "overlay": lambda node: node.without_link("flannel.1"),
    "file systems": lambda node: replace(node, host=replace(SERVER, mounts=SERVER.mounts[:1])),
    "DaemonSet": lambda node: replace(node, cluster=view(PROXY, APP, unready(AGENT))),
    "Node": lambda node: replace(node, cluster=replace(node.cluster, unready="PLEG")),
}


@pytest.mark.parametrize("running", [GOOD, NEW], ids=["plain", "trial"])
@pytest.mark.parametrize("more", MORE_FAULTS.values(), ids=MORE_FAULTS)
@pytest.mark.parametrize("dead", DEAD_NETWORKS.values(), ids=DEAD_NETWORKS)
def test_pods_that_reach_nothing_are_judged_within_three_minutes_whatever_else_fails(
    tmp_path, dead, more, running
):
    node = learned(tmp_path, WITH_AGENT, interval=10)
    node.boot(running, api=UP)
    shows, started_at = replace(dead, node=more(dead.node)), 200

    def look(seconds):
        agents = [agent("k3s-agent", age=seconds - started_at)] if seconds > started_at else []
        return changed(shows, cni=cni("flannel", *agents))

    assert does_work_fail(node.verify(look))
    assert 120 <= node.clock.seconds - started_at <= 180


def test_k3s_agent_that_waits_for_its_server_is_not_broken(tmp_path):
    node = rebooted(tmp_path, api=replace(AWAY, is_own=True))
    waits = NO_OVERLAY.node.with_sysctl("net.ipv4.ip_forward", "0")
    shows = Moment(replace(waits, cluster=Unknown("away")), silent=tuple(PingGroup))
    assert (node.verify(shows).elsewhere, node.trial.broken) == (True, "")


def test_later_faults_do_not_cordon_a_boot_that_has_never_been_sound(tmp_path):
    node, waiting = rebooted(tmp_path), changed(cluster=view(PROXY, APP, unready(AGENT)))
    assert node.verify(waiting).elsewhere
    later = node.verify(changed(waiting, host=NO_DRIVER, links=DEAD_UPLINK.node.links))
    assert (later.outcome, later.elsewhere, node.trial.cordon) == ("worse", False, False)
    assert not any("no driver" in reason for reason in later.reasons)


def test_soft_lockup_cordons_nothing(tmp_path):
    node = rebooted(tmp_path)
    paused = changed(host=replace(SERVER, kernel=kernel(14, oops_count=0, warn_count=0)))
    assert (node.verify(paused).outcome, node.trial.cordon) == ("worse", False)


@pytest.mark.parametrize("late", [300, 560, 2000])
def test_blackout_cordons_nothing_however_late_the_api_server_is(tmp_path, late):
    node = rebooted(tmp_path, api=AWAY)

    def shows(seconds):
        node_object_records.API_SERVER.save(node.host, UP if seconds >= late else AWAY)
        if seconds >= late + 300:  # the kubelet's longest back-off
            return WITH_AGENT
        return changed(FAULTS["cni"], cluster=Unknown("away") if seconds < late else view())

    cordons = []
    while node.verify(shows).outcome != "sound":
        cordons.append(node.trial.cordon)
    assert not any(cordons)
    assert bool(cordons) is (late > 600)


NO_SERVICES = replace(WITH_AGENT, silent=(PingGroup.API,))
STARTING = changed(
    NO_SERVICES, cluster=view(PROXY, *(down(one, "ContainerCreating") for one in (APP, AGENT)))
)


@pytest.mark.parametrize("running", [GOOD, NEW], ids=["plain", "trial"])
def test_pod_network_that_starts_late_is_sound(tmp_path, running):
    node = rebooted(tmp_path, running)
    assert node.verify(lambda at: STARTING if at < 400 else WITH_AGENT).outcome == "sound"


@pytest.mark.parametrize(("shows", "seconds"), [(NO_SERVICES, 140), (STARTING, 620)])
def test_services_that_stay_dead_cordon_the_node(tmp_path, shows, seconds):
    node = rebooted(tmp_path)
    node.verify(shows)
    assert (node.trial.cordon, node.clock.seconds) == (True, seconds)


def test_api_server_that_answers_once_and_leaves_again_extends_the_deadline(tmp_path):
    node, away = rebooted(tmp_path), changed(STARTING, cluster=Unknown("away"))
    verdict = node.verify(lambda at: away if at < 500 else STARTING if at < 800 else WITH_AGENT)
    assert verdict.outcome == "sound"


def test_fault_is_not_the_boots_if_that_boot_has_taught_the_baseline(tmp_path):
    node = learned(tmp_path, WELL)
    node.trial = replace(node.trial, judged=None)  # as after the loss of the trial's record
    assert (node.verify(DEAD_UPLINK).outcome, node.trial.cordon) == ("worse", False)
