"""Pings from the node: only a node of which nothing known answers any more has lost something."""

from dataclasses import replace
from random import Random

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import (
    ProofResult,
    TargetResult,
    check_active_proof,
    update_reachability_baseline,
)
from trialboot.core.checks.network.pings import (
    DNS_PODS,
    Ping,
    PingGroup,
    baseline_lines_for_pings,
    is_ping_failure_possibly_external,
    judge_pings,
    mark_pings_with_lost_route,
    update_ping_baseline,
)
from trialboot.core.verdict import CheckAnswer


def pod(*programs: str, family: str = "IPv4", answered: bool = True) -> Ping:
    return Ping(group=PingGroup.PODS, family=family, names=programs, answered=answered)


def mute(*programs: str, family: str = "IPv4") -> Ping:
    return pod(*programs, family=family, answered=False)


def node(address: str, *, answered: bool = True) -> Ping:
    return Ping(group=PingGroup.NODES, family="IPv4", names=(address,), answered=answered)


def lost(before: tuple[Ping, ...], now: tuple[Ping, ...]) -> list[str]:
    """Return what fails now, after a sound boot on which all that was pinged."""
    failed, undecided, _ = judge_pings(now, update_ping_baseline(before, ()))
    assert undecided == []
    return failed


PODS = "no pod of this node answers a ping over"
KNOWN = "that worked on the last sound boot"
NODES = "no pod network of another node answers over"
DNS, WEB, VPN = pod("coredns"), pod("nginx"), mute("openvpn")


@pytest.mark.parametrize(
    ("before", "now", "failed"),
    [
        ((DNS, WEB), (DNS, WEB), []),
        pytest.param((DNS, WEB), (mute("coredns"), WEB), [], id="one broken pod says nothing"),
        pytest.param(
            (DNS, WEB),
            (mute("coredns"), mute("java")),
            [f"{PODS} IPv4 (2 asked: coredns, java); {KNOWN}"],
            id="all are silent, and one of them is known",
        ),
        pytest.param((DNS, WEB), (mute("java"),), [], id="only other pods are here"),
        pytest.param((DNS, WEB), (), [], id="the node is drained"),
        pytest.param((DNS, VPN), (VPN,), [], id="a pod that never answers"),
        pytest.param((DNS, mute("coredns")), (mute("coredns"),), [], id="some of them never did"),
        pytest.param((mute("coredns"),), (mute("coredns"),), [], id="a policy drops pings"),
        pytest.param((), (mute("coredns"),), [], id="nothing was learned"),
        pytest.param((pod(),), (mute(),), [], id="pods of which no process was seen"),
        pytest.param(
            (DNS, pod("coredns", family="IPv6")),
            (DNS, mute("coredns", family="IPv6")),
            [f"{PODS} IPv6 (1 asked: coredns); {KNOWN}"],
            id="one family of two",
        ),
        pytest.param(
            (node("10.244.1.0"), node("10.244.2.0")),
            (node("10.244.1.0", answered=False), node("10.244.2.0", answered=False)),
            [f"{NODES} IPv4 (2 asked: 10.244.1.0, 10.244.2.0); {KNOWN}"],
            id="a dead overlay",
        ),
        pytest.param(
            (node("10.244.1.0"), node("10.244.2.0")),
            (node("10.244.1.0", answered=False), node("10.244.9.0", answered=False)),
            [],
            id="a single known node may be down itself",
        ),
    ],
)
def test_ping_group_fails_only_if_no_target_answers_but_some_did_before(
    before: tuple[Ping, ...], now: tuple[Ping, ...], failed: list[str]
) -> None:
    assert lost(before, now) == failed


def test_unanswered_pings_are_undecided_if_record_is_unreadable() -> None:
    assert judge_pings((mute("coredns"), node("10.244.1.0")), Unknown("torn")) == (
        [],
        [f"{PODS} IPv4 (1 asked: coredns); whether that worked before is not known: torn"],
        [],
    )


def test_unanswered_pings_without_history_are_only_noted() -> None:
    assert judge_pings((mute(),), None) == (
        [],
        [],
        [f"{PODS} IPv4 (1 asked); too little is known from before"],
    )


def test_pods_stay_in_ping_baseline_while_node_is_drained() -> None:
    learned = update_ping_baseline((DNS, WEB, node("10.244.1.0")), ())
    drained = update_ping_baseline((node("10.244.2.0"),), learned)
    assert drained == (
        *learned[:2],
        "ping nodes IPv4 10.244.2.0",
    )
    assert update_ping_baseline((VPN,), learned[:2]) == ()


def test_pings_and_configured_targets_are_remembered_separately() -> None:
    both = ProofResult(
        pods=("lxc*",), reaches=(TargetResult(target="gateway", reached=True),), pings=(DNS,)
    )
    learned = update_reachability_baseline(both, ())
    assert learned == ("gateway", "ping pods IPv4 coredns")
    assert update_reachability_baseline(ProofResult(pods=(), pings=(WEB,)), learned) == (
        "gateway",
        "ping pods IPv4 nginx",
    )
    found = check_active_proof(replace(both, pings=(mute("coredns"),)), learned)
    assert (found.answer, found.conclusive, len(found.reasons)) == (CheckAnswer.FAIL, False, 1)
    assert check_active_proof(ProofResult(pods=(), pings=(DNS,)), learned).notes == ()


def test_unsent_pings_are_reported_as_untried_and_check_passes() -> None:
    found = check_active_proof(ProofResult(pods=(), untried="it was killed"), ())
    assert (found.answer, found.untried) == (
        CheckAnswer.PASS,
        ("not tried: pings: it was killed",),
    )


def test_healthy_reboot_passes_despite_pod_churn() -> None:
    programs = ["coredns", "nginx", "java", "sh", "postgres", "openvpn", "wg-quick"]
    for seed in range(2000):
        chance = Random(seed)  # noqa: S311  no secret

        def boot(chance: Random = chance) -> tuple[Ping, ...]:
            """Make up to five pods; two programs never answer, and one pod may still be made."""
            here = [chance.choice(programs) for _ in range(chance.randint(0, 5))]
            return tuple(pod(name, answered=name not in programs[-2:]) for name in here)

        assert (seed, lost(boot(), boot())) == (seed, [])


def test_node_known_by_address_and_name_is_counted_once() -> None:
    by_route, by_pod = node("10.244.1.0"), node("n2")
    silent = tuple(replace(ping, answered=False) for ping in (by_route, by_pod, node("n3")))
    assert lost((by_route, by_pod), silent[:2]) == []
    assert len(lost((by_route, by_pod, node("n3")), silent)) == 1


def test_message_truncates_long_list_of_targets() -> None:
    (note,) = judge_pings([node(f"n{number}", answered=False) for number in range(9)], ())[2]
    assert "(9 asked: n0, n1, n2, n3, ...)" in note


@pytest.mark.parametrize(
    "group", [PingGroup.API, PingGroup.DNS, PingGroup.FULL_SIZE, PingGroup.EGRESS]
)
def test_ping_group_whose_only_target_is_silent_fails_and_quotes_its_error(
    group: PingGroup,
) -> None:
    before = Ping(group=group, family="IPv4", names=("it",), answered=True)
    now = replace(before, answered=False, why="10.96.0.1 port 443: no answer")
    (reason,) = lost((before,), (now,))
    assert reason.endswith(f" over IPv4 (10.96.0.1 port 443: no answer); {KNOWN}")
    assert lost((now,), (now,)) == []


def test_each_answering_ping_group_becomes_a_baseline_line() -> None:
    stored = (
        "gateway",
        "ping api IPv4 connects",
        "ping dns IPv6 from any pod",
        "ping egress IPv4 from cni0 to the gateway",
        "ping full-size IPv4 n2 at 1450",
        "ping nodes IPv4 10.244.1.0",
        "ping nodes IPv4 10.244.2.0",
        "ping pods IPv4 coredns",
    )
    assert [line for _, line in baseline_lines_for_pings(stored)] == [
        "reach: own pods over IPv4: coredns",
        "reach: other nodes over IPv4: 10.244.1.0, 10.244.2.0",
        "reach: full MTU over IPv4: n2 at 1450",
        "reach: API Service over IPv4: connects",
        "reach: cluster DNS over IPv6: from any pod",
        "reach: pod egress over IPv4: from cni0 to the gateway",
    ]


@pytest.mark.parametrize(
    ("subject", "elsewhere"),
    [
        ("reach: own pods over IPv4", False),
        ("reach: API Service over IPv4", False),
        ("reach: other nodes over IPv6", False),
        ("reach: full MTU over IPv4", True),
        ("reach: cluster DNS over IPv4", True),
        ("reach: pod egress over IPv4", False),
        ("link: eth0", False),
    ],
)
def test_only_dns_and_mtu_failures_count_as_possibly_external(
    subject: str, elsewhere: bool
) -> None:
    assert is_ping_failure_possibly_external(subject) is elsewhere


def test_new_ping_results_replace_baseline_only_for_their_group() -> None:
    before = ("gateway", "ping api IPv4 connects", "ping nodes IPv4 n9", "ping pods IPv4 java")
    assert update_ping_baseline((DNS, node("n2")), before) == (
        "ping api IPv4 connects",
        "ping pods IPv4 coredns",
        "ping nodes IPv4 n2",
    )


@pytest.mark.parametrize(
    ("names", "fault", "fails"),
    [
        (("n2", DNS_PODS), "remote routes: IPv4 protocol 3", True),
        (("n2", DNS_PODS), "remote routes: IPv6 protocol 3", False),
        (("n2", DNS_PODS), "link: eth1", False),
        (("n2",), "remote routes: IPv4 protocol 3", False),
    ],
)
def test_only_peer_counts_if_it_is_up_and_the_route_to_it_is_lost(
    names: tuple[str, ...], fault: str, fails: bool
) -> None:
    silent = replace(node("n2", answered=False), names=names)
    assert bool(lost((node("n2"),), mark_pings_with_lost_route([silent], {fault}))) is fails
