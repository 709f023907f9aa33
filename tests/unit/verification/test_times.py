"""How long after the boot a verdict comes, with default settings on a simulated clock."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.checks.cluster_views import DNS, building, pod, running, unready, view
from tests.unit.core.checks.nodes import agent, cni
from tests.unit.core.trial.samples import GOOD
from tests.unit.verification.simulated_node import (
    APP,
    K3S,
    PINGS,
    PROXY,
    WELL,
    Moment,
    SimulatedNode,
    learned,
)
from trialboot.core.basic_host_facts import ApiServerContact, Unknown
from trialboot.core.checks.network.pings import PingGroup
from trialboot.core.sample.cluster_view import PodContainer
from trialboot.core.status_enums import Outcome, Phase
from trialboot.features.bundle.replay import replay_bundle

LATE_START = 45
"""When the verification begins if k3s never finishes starting: the timer, and five seconds."""
AWAY = ApiServerContact(address="https://127.0.0.1:6444", answered=False, is_own=True)
CUT_OFF = replace(K3S, cluster=Unknown("no answer"))
UNREADY = Moment(replace(K3S, cluster=view(unready(PROXY), APP)))
LOG = 'time="12:00" level=fatal msg="no memory cgroup"\ntime="12:01" level=info msg=Starting\n'


@pytest.fixture
def node(tmp_path: Path) -> SimulatedNode:
    return learned(tmp_path, interval=5)


def starting(at: float) -> Moment:
    """Return a node whose k3s starts after 15 seconds, and whose pods start after 30."""
    pods = (running(one, at - 30) if at > 30 else unready(one) for one in (PROXY, APP))
    k3s = cni("flannel", agent("k3s-agent", age=at - 15))
    return Moment(replace(K3S, cni=k3s, cluster=view(*pods)))


def exiting(at: float) -> Moment:
    """Return a node whose k3s runs for a moment every ten seconds."""
    alive = [agent("k3s-agent", age=2.0, restarts=int(at // 10))] if at % 10 else []
    return Moment(replace(CUT_OFF, cni=cni("flannel", *alive)), restarts=int(at // 10), log=LOG)


def test_good_update_is_sound_after_a_minute(node: SimulatedNode) -> None:
    node.boot()
    assert (node.verify(starting).outcome, node.clock.seconds) == (Outcome.SOUND, 60)


def test_drained_node_with_all_dns_pods_does_not_wait_for_kured(node: SimulatedNode) -> None:
    gate = PodContainer(name="trial", is_lasting=False, is_gate=True, age=40.0)
    kured = replace(pod("kured"), name="kube-system/kured-1", is_ready=False, containers=(gate,))

    def drained(at: float) -> Moment:
        proxy = running(PROXY, at - 30) if at > 30 else unready(PROXY)
        cluster = replace(view(proxy, kured), dns_service=replace(DNS, backends=()))
        pings = tuple(ping for ping in PINGS if ping.group is not PingGroup.DNS)
        return Moment(replace(starting(at).node, cluster=cluster), pings)

    node.boot()
    assert (node.verify(drained).outcome, node.clock.seconds) == (Outcome.SOUND, 60)


def backing_off(at: float, crashes: int = 99, outage: tuple[int, int] = (0, 0)) -> Moment:
    """Return a node whose flanneld exits after three seconds, with the kubelet's back-off."""
    starts = [start for start in (35, 39, 55, 82, 130, 220, 390, 700)[: crashes + 1] if start < at]
    agents = [agent("k3s-agent")]
    if starts:
        age = at - starts[-1]
        is_up = age <= 3 or len(starts) > crashes
        agents.append(agent("flanneld", age=age * is_up, restarts=len(starts) - 1, error="no way"))
    return Moment(
        replace(CUT_OFF if outage[0] <= at < outage[1] else K3S, cni=cni("flannel", *agents))
    )


@pytest.fixture
def flannel_trial(tmp_path: Path) -> SimulatedNode:
    node = learned(tmp_path, backing_off(4000, crashes=0), interval=5)
    node.boot()
    return node


def test_agent_that_keeps_exiting_fails_with_its_own_error(flannel_trial: SimulatedNode) -> None:
    verdict = flannel_trial.verify(backing_off)
    failed = flannel_trial.trial.condemned[-1]
    assert (flannel_trial.clock.seconds, failed.in_doubt) == (160, False)
    assert failed.why == "verdict worse: flanneld keeps exiting: ⟦no way⟧"
    assert replay_bundle(flannel_trial.last_bundle()) == verdict


@pytest.mark.parametrize(
    ("crashes", "outage"), [(1, (0, 0)), (4, (0, 0)), (5, (40, 125)), (6, (40, 230))]
)
def test_agent_that_works_after_some_exits_or_an_outage_is_sound(
    flannel_trial: SimulatedNode, crashes: int, outage: tuple[int, int]
) -> None:
    assert flannel_trial.verify(lambda at: backing_off(at, crashes, outage)).outcome == "sound"


def test_exiting_k3s_goes_back_with_its_own_error(node: SimulatedNode) -> None:
    node.boot(api=AWAY, at=LATE_START)
    verdict = node.verify(exiting)
    assert (node.trial.phase, node.clock.seconds) == (Phase.CONDEMNED, 165)
    assert (verdict.in_doubt, verdict.elsewhere) == (True, False)
    assert verdict.reasons[0] == (
        "k3s-agent.service exits again and again, restarted 16 times in this boot: "
        '⟦"no memory cgroup"⟧'
    )


def test_k3s_that_stays_up_after_some_exits_is_sound(node: SimulatedNode) -> None:
    def recovers(at: float) -> Moment:
        k3s = cni("flannel", agent("k3s-agent", age=at - 100, restarts=10))
        return Moment(replace(K3S, cni=k3s), restarts=10) if at > 100 else exiting(at)

    node.boot(api=AWAY, at=LATE_START)
    assert node.verify(recovers).outcome is Outcome.SOUND


def test_dead_uplink_goes_back_while_k3s_still_starts(node: SimulatedNode) -> None:
    node.boot(api=AWAY, at=LATE_START)
    verdict = node.verify(Moment(CUT_OFF.changed("links", "eth0*", carrier=False)))
    assert (node.trial.phase, node.clock.seconds) == (Phase.CONDEMNED, 165)
    assert verdict.reasons[0] == "link eth0 (device) is gone or has no carrier"


@pytest.mark.parametrize("fault", [UNREADY, Moment(CUT_OFF), Moment(silent=(PingGroup.NODES,))])
def test_fault_elsewhere_costs_one_deadline(node: SimulatedNode, fault: Moment) -> None:
    node.boot(api=AWAY)
    assert (node.verify(fault).in_doubt, node.clock.seconds) == (True, 600)
    node.boot(GOOD)
    assert (node.verify(fault).elsewhere, node.clock.seconds) == (True, 90)
    assert node.trial.phase is Phase.RECOVERED


@pytest.mark.parametrize("why", ["was slow before", "no trial follows", "would be stranded"])
def test_slow_known_good_is_not_cut_short(tmp_path: Path, why: str) -> None:
    node, slow = learned(tmp_path), UNREADY
    if why == "was slow before":
        node.boot()
        node.verify(lambda at: UNREADY if at < 240 else WELL)
    elif why == "no trial follows":
        node.policy = replace(node.policy, second_trial=False)
    else:
        slow = Moment(replace(UNREADY.node, neighbours=()))
    node.boot()
    node.verify(UNREADY)
    node.boot(GOOD)
    assert node.verify(lambda at: slow if at < 240 else WELL).outcome is Outcome.SOUND


@pytest.mark.parametrize(
    ("needs", "outcome", "seconds"), [(660, "sound", 740), (9999, "worse", 1220)]
)
def test_build_gets_more_time(tmp_path: Path, needs: int, outcome: str, seconds: int) -> None:
    node, busy = learned(tmp_path), Moment(replace(K3S, cluster=view(building(PROXY), APP)))
    node.boot()
    verdict = node.verify(lambda at: busy if at < needs else WELL)
    assert (verdict.outcome, node.clock.seconds) == (outcome, seconds)
