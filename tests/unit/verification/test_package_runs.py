"""What a package run has lost counts until it is back, and never enters the baseline."""

from dataclasses import replace

import pytest

from tests.unit.core.checks.cluster_views import pod, pulling, view
from tests.unit.core.checks.nodes import agent, cni
from tests.unit.core.checks.samples import route
from tests.unit.core.trial.samples import GOOD
from tests.unit.verification.simulated_node import APP, K3S, PINGS, PROXY, Moment, learned
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.pings import DNS_PODS, PingGroup
from trialboot.core.packages.transaction import PackageRunState, Transaction
from trialboot.core.verdict import does_work_fail, has_own_loss
from trialboot.features.bundle.replay import replay_bundle
from trialboot.records.package_records import JOURNAL

STATIC = K3S.plus(routes=(route("10.9.0.0/16"),))
WITH_GPU = Moment(replace(STATIC, cluster=view(PROXY, APP, gpus=1)))
NO_GPU = Moment(STATIC)
NO_ROUTE = Moment(replace(K3S, cluster=WITH_GPU.node.cluster))


def run_packages(node, after=()):
    node.host = replace(node.host, now=node.clock.now)
    run = Transaction(
        key="1",
        manager="apt",
        boot=node.trial.boot,
        opened_at=node.clock.seconds,
        time=node.host.timestamp(),
        state=PackageRunState.CLOSED,
        changes=Unknown("not read"),
    )
    JOURNAL.save(node.host, (*after, run))


def test_loss_counts_until_it_is_back(tmp_path):
    node = learned(tmp_path, WITH_GPU)
    run_packages(node)
    for _ in range(3):
        verdict = node.verify(NO_GPU)
        assert (has_own_loss(verdict), does_work_fail(verdict)) == (True, False)
    assert replay_bundle(node.last_bundle()).reasons == verdict.reasons
    assert node.verify(WITH_GPU).outcome == "sound"
    assert node.verify(NO_GPU).outcome == "sound", "somebody has removed it"


def test_node_that_a_run_leaves_unready_is_judged_after_two_minutes(tmp_path):
    node = learned(tmp_path, WITH_GPU)
    run_packages(node)
    began, unready = node.clock.seconds, replace(WITH_GPU.node.cluster, unready="runtime is down")
    verdict = node.verify(Moment(replace(WITH_GPU.node, cluster=unready)))
    assert (does_work_fail(verdict), node.clock.seconds - began) == (True, 120)


def test_loss_soon_after_a_sound_verdict_is_still_the_runs(tmp_path):
    node = learned(tmp_path, WITH_GPU)
    run_packages(node)
    assert [node.verify(shows).outcome for shows in (WITH_GPU, NO_GPU)] == ["sound", "worse"]


def test_run_that_begins_during_a_verification_teaches_nothing(tmp_path):
    node = learned(tmp_path, WITH_GPU)

    def shows(_seconds):
        run_packages(node)
        return NO_GPU

    assert [node.verify(one).outcome for one in (shows, NO_GPU)] == ["sound", "worse"]


@pytest.mark.parametrize(("is_older", "outcome"), [(True, "sound"), (False, "worse")])
def test_next_boot_excuses_only_a_fault_from_before_the_run(tmp_path, is_older, outcome):
    node = learned(tmp_path, WITH_GPU)
    node.verify(NO_ROUTE if is_older else WITH_GPU)
    run_packages(node)
    node.verify(NO_ROUTE)
    node.boot(GOOD)
    assert node.verify(NO_ROUTE).outcome == outcome


NO_PEERS = K3S.less("routes", "* dev flannel.1 *")


YOUNG_AGENT = Moment(
    replace(NO_PEERS, cni=cni("flannel", agent("k3s-agent", age=5.0))), silent=(PingGroup.EGRESS,)
)


@pytest.mark.parametrize(
    ("shows", "cause", "is_quick"),
    [
        (Moment(NO_PEERS, silent=(PingGroup.EGRESS,)), "no answer from outside", True),
        (Moment(K3S.with_sysctl("net.ipv4.ip_forward", "0")), "ip_forward", True),
        (Moment(NO_PEERS, silent=(PingGroup.DNS,)), "DNS does not answer", True),
        (YOUNG_AGENT, "no answer from outside", False),
    ],
    ids=["routes", "forwarding", "it may work", "its agent has just started"],
)
def test_dead_network_of_a_running_node_has_its_verdict_after_two_minutes(
    tmp_path, shows, cause, is_quick
):
    node = learned(tmp_path)
    began = node.clock.seconds
    verdict = node.verify(shows)
    assert cause in verdict.reasons[0]
    assert (node.clock.seconds - began == 120) is is_quick
    assert does_work_fail(verdict) is (PingGroup.DNS not in shows.silent)


def test_agent_that_is_down_after_a_run_does_not_delay_that_verdict(tmp_path):
    node = learned(tmp_path)
    run_packages(node)
    began = node.clock.seconds
    verdict = node.verify(replace(YOUNG_AGENT, node=replace(NO_PEERS, cni=cni("flannel"))))
    assert (does_work_fail(verdict), node.clock.seconds - began) == (True, 120)
    assert verdict.reasons[0] == "k3s-agent does not run, it did before"


def test_packets_that_are_lost_while_the_verdict_waits_for_a_route_are_noticed(tmp_path):
    node = learned(tmp_path, WITH_GPU, interval=5)
    cut_at, dead = node.clock.seconds + 100, replace(NO_ROUTE, silent=(PingGroup.API,))
    assert does_work_fail(node.verify(lambda seconds: NO_ROUTE if seconds < cut_at else dead))
    assert node.clock.seconds - cut_at <= 150


def test_standing_loss_of_the_boot_does_not_delay_that_verdict(tmp_path):
    node = learned(tmp_path, WITH_GPU)
    node.boot(GOOD)
    assert node.verify(NO_ROUTE).is_bearable
    run_packages(node)
    began = node.clock.seconds
    verdict = node.verify(Moment(NO_ROUTE.node.with_sysctl("net.ipv4.ip_forward", "0")))
    assert (does_work_fail(verdict), node.clock.seconds - began) == (True, 120)


def test_of_two_nodes_only_the_one_without_its_route_fails(tmp_path):
    pings = (replace(PINGS[0], names=("b", DNS_PODS)),)
    pair = Moment(K3S.less("routes", "10.244.3.0/24 *"), pings=pings)
    silent = replace(pair, silent=(PingGroup.NODES,))
    broken, peer = (learned(tmp_path / name, pair) for name in ("broken", "peer"))
    for node in (broken, peer):
        run_packages(node)
    began = broken.clock.seconds
    assert does_work_fail(broken.verify(replace(silent, node=NO_PEERS)))
    assert broken.clock.seconds - began == 120
    assert peer.verify(silent).outcome == "sound"


def with_new_pods(node, **state):
    """Return the healthy node with pods of two applications that have just arrived."""
    now = node.host.timestamp()
    new = (replace(pulling(pod(x, "")), application=x, bound_at=now, **state) for x in "ab")
    return Moment(replace(K3S, cluster=view(PROXY, APP, *new)))


def test_first_pods_that_get_no_sandbox_hours_after_a_run_are_failed_work(tmp_path):
    node = learned(tmp_path)
    run_packages(node)
    node.host.sleep(7200)
    assert node.verify(Moment(K3S)).outcome == "sound"
    stuck, began = with_new_pods(node, has_sandbox=False), node.clock.seconds
    verdict = node.verify(stuck)
    assert (does_work_fail(verdict), has_own_loss(verdict)) == (True, True)
    assert node.clock.seconds - began == 120
    assert replay_bundle(node.last_bundle()).reasons == verdict.reasons
    node.host.sleep(86400)
    run_packages(node, after=JOURNAL.load(node.host))
    assert does_work_fail(node.verify(stuck)), "the next night's run excuses nothing"


def test_burst_of_pods_whose_first_sandbox_takes_long_is_sound(tmp_path):
    node = learned(tmp_path)
    run_packages(node)
    waiting, served = (with_new_pods(node, has_sandbox=x) for x in (False, True))
    assert node.verify(lambda seconds: waiting if seconds < 110 else served).outcome == "sound"
