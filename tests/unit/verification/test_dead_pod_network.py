"""When a boot without a pod network is judged, and which slow or lossy ones are left alone."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.checks.cluster_views import running, unready, view
from tests.unit.core.checks.nodes import agent, cni
from tests.unit.core.trial.samples import GOOD
from tests.unit.verification.simulated_node import (
    APP,
    K3S,
    PINGS,
    PROXY,
    Moment,
    SimulatedNode,
    learned,
)
from trialboot.core.checks.network.ping_plan import PingRequest
from trialboot.core.checks.network.pings import DNS_PODS, PingGroup
from trialboot.core.status_enums import Outcome
from trialboot.core.verdict import has_boot_broken_node
from trialboot.features.bundle.replay import replay_bundle
from trialboot.records.ping_records import PING_NETWORK, PING_ORDER

NEVER = 9999.0
_PROXY = replace(PROXY, containers=(replace(PROXY.containers[0], name="kube-proxy"),))
KNOWN_TO_BE_UP = tuple(
    replace(ping, names=(*ping.names, DNS_PODS)) if ping.group is PingGroup.NODES else ping
    for ping in PINGS
)


def booting(
    *, started: float = 35, works: float = NEVER, seconds: float = 6, restarts: int = 0
) -> Callable[[float], Moment]:
    """Return a boot whose kube-proxy and pods have `started`, and whose tunnel later `works`.

    A round of pings that fails takes `seconds`.
    """

    def show(at: float) -> Moment:
        is_up, is_dead = at >= started, at < works
        proxy = [agent("kube-proxy", age=at - started + 1, restarts=restarts)] if is_up else []
        pods = (running(one, at - started + 1) if is_up else unready(one) for one in (_PROXY, APP))
        agents = cni("flannel", agent("k3s-agent", age=at - 10), *proxy)
        return Moment(
            replace(K3S, cni=agents, cluster=view(*pods)),
            KNOWN_TO_BE_UP,
            silent=(PingGroup.NODES, PingGroup.DNS) if is_dead else (),
            ping_seconds=seconds if is_dead else 1,
        )

    return show


@pytest.fixture
def node(tmp_path: Path) -> SimulatedNode:
    node = learned(tmp_path, booting(works=0)(4000), interval=5)
    node.boot(GOOD)
    return node


@pytest.mark.parametrize(
    ("started", "seconds", "judged"), [(35, 6, 155), (35, 11, 156), (45, 6, 165), (45, 13, 175)]
)
def test_dead_pod_network_is_judged_two_minutes_after_the_cni_has_started(
    node: SimulatedNode, started: float, seconds: float, judged: float
) -> None:
    verdict = node.verify(booting(started=started, seconds=seconds))
    assert (has_boot_broken_node(verdict), node.clock.seconds) == (True, judged)
    assert replay_bundle(node.last_bundle()) == verdict


def test_network_that_comes_just_within_two_minutes_is_sound(node: SimulatedNode) -> None:
    assert node.verify(booting(works=149)).outcome is Outcome.SOUND


def test_late_cni_has_two_minutes_after_it_has_settled(node: SimulatedNode) -> None:
    assert node.verify(booting(started=95, works=95 + 149)).outcome is Outcome.SOUND


def test_restarted_agent_has_two_minutes_after_it_has_settled(node: SimulatedNode) -> None:
    assert node.verify(booting(restarts=1, works=35 + 149)).outcome is Outcome.SOUND


def test_node_that_was_slow_before_has_two_minutes_after_it_has_settled(
    node: SimulatedNode,
) -> None:
    assert node.verify(booting(works=110)).outcome is Outcome.SOUND
    node.boot(GOOD)
    assert node.verify(booting(works=35 + 149)).outcome is Outcome.SOUND


def test_one_answer_starts_the_two_minutes_again(node: SimulatedNode) -> None:
    def lossy(at: float) -> Moment:
        answering = {140: PingGroup.NODES, 150: PingGroup.DNS}.get(int(at // 10) * 10)
        moment = booting(works=240)(at)
        return replace(moment, silent=tuple(set(moment.silent) - {answering}))

    assert node.verify(lossy).outcome is Outcome.SOUND


def test_later_verdicts_pause_between_their_rounds(node: SimulatedNode) -> None:
    node.verify(booting())
    began = node.clock.seconds
    node.verify(booting())
    assert node.clock.seconds - began == 11 * (6 + 5) + 6


@pytest.mark.parametrize(("works", "last_round"), [(NEVER, len(PINGS)), (0, 0)])
def test_only_a_failed_round_is_passed_to_the_next(
    node: SimulatedNode, works: float, last_round: int
) -> None:
    node.verify(booting(works=works))
    order = PING_ORDER.load(node.host)
    assert isinstance(order, PingRequest)
    assert len(order.last_round) == last_round


def test_pings_are_planned_with_the_links_of_the_sample(node: SimulatedNode) -> None:
    node.verify(booting(works=0))
    assert PING_NETWORK.load(node.host).links == K3S.network.links
