"""Pings from the node: only a node of which nothing known answers any more has lost something."""

from dataclasses import replace
from random import Random

import pytest

from tests.unit.core.verify.samples import link, route
from trialboot.core.facts import Unknown
from trialboot.core.verify.facts import Address, Network
from trialboot.core.verify.pings import Group, Ping, judge_pings, remembered_pings, tunnel_ends
from trialboot.core.verify.proof import Proof, Reach, proof_check, remembered
from trialboot.core.verify.verdict import CheckAnswer


def pod(*programs: str, family: str = "IPv4", answered: bool = True) -> Ping:
    return Ping(group=Group.PODS, family=family, names=programs, answered=answered)


def mute(*programs: str, family: str = "IPv4") -> Ping:
    return pod(*programs, family=family, answered=False)


def node(address: str, *, answered: bool = True) -> Ping:
    return Ping(group=Group.NODES, family="IPv4", names=(address,), answered=answered)


def lost(before: tuple[Ping, ...], now: tuple[Ping, ...]) -> list[str]:
    """Return what fails now, after a sound boot on which all that was pinged."""
    failed, undecided, _ = judge_pings(now, remembered_pings(before, ()))
    assert undecided == []
    return failed


PODS = "no pod of this node answers a ping over"
KNOWN = "known ones did on the last sound boot"
NODES = "no tunnel of another node answers a ping over"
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
def test_only_the_loss_of_all_fails(
    before: tuple[Ping, ...], now: tuple[Ping, ...], failed: list[str]
) -> None:
    assert lost(before, now) == failed


def test_silence_after_a_lost_record_is_undecided() -> None:
    assert judge_pings((mute("coredns"), node("10.244.1.0")), Unknown("torn")) == (
        [],
        [f"{PODS} IPv4 (1 asked: coredns); whether one did before is not known: torn"],
        [],
    )


def test_silence_of_which_nothing_is_known_is_told() -> None:
    assert judge_pings((mute(),), None) == (
        [],
        [],
        [f"{PODS} IPv4 (1 asked); too little is known of them from before"],
    )


def test_what_is_known_of_pods_stays_while_there_is_none() -> None:
    learned = remembered_pings((DNS, WEB, node("10.244.1.0")), ())
    drained = remembered_pings((node("10.244.2.0"),), learned)
    assert drained == (
        *learned[:2],
        "ping nodes IPv4 10.244.2.0",
    )
    assert remembered_pings((VPN,), learned[:2]) == ()


def test_pings_and_the_targets_of_the_operator_do_not_mix() -> None:
    both = Proof(pods=("lxc*",), reaches=(Reach(target="gateway", reached=True),), pings=(DNS,))
    learned = remembered(both, ())
    assert learned == ("gateway", "ping pods IPv4 coredns")
    assert remembered(Proof(pods=(), pings=(WEB,)), learned) == (
        "gateway",
        "ping pods IPv4 nginx",
    )
    found = proof_check(replace(both, pings=(mute("coredns"),)), learned)
    assert (found.answer, found.conclusive, len(found.reasons)) == (CheckAnswer.FAIL, False, 1)
    assert proof_check(Proof(pods=(), pings=(DNS,)), learned).notes == ()


def test_pings_that_could_not_be_sent_are_told_and_hold_nothing_up() -> None:
    found = proof_check(Proof(pods=(), untried="it was killed"), ())
    assert (found.answer, found.untried) == (
        CheckAnswer.PASS,
        ("not tried: pings: it was killed",),
    )


def test_a_healthy_reboot_passes_whatever_comes_and_goes() -> None:
    programs = ["coredns", "nginx", "java", "sh", "postgres", "openvpn", "wg-quick"]
    for seed in range(2000):
        chance = Random(seed)  # noqa: S311  no secret

        def boot(chance: Random = chance) -> tuple[Ping, ...]:
            """Make up to five pods; two programs never answer, and one pod may still be made."""
            here = [chance.choice(programs) for _ in range(chance.randint(0, 5))]
            return tuple(pod(name, answered=name not in programs[-2:]) for name in here)

        assert (seed, lost(boot(), boot())) == (seed, [])


FLANNEL = Network(
    links=(link("eth0"), link("flannel.1", "vxlan"), link("cilium_host", "veth")),
    addresses=(Address(link="flannel.1", address="10.244.0.0/32", scope=0),),
    routes=tuple(
        route(to, gateway=gateway, device=over)
        for to, gateway, over in (
            ("default", "10.0.0.1", "eth0"),
            ("10.244.0.0/24", "10.244.0.0", "flannel.1"),
            ("10.244.2.0/24", "10.244.2.0", "flannel.1"),
            ("10.244.1.0/24", "10.244.1.0", "flannel.1"),
            ("10.244.3.0/24", "10.0.0.3", "flannel.1"),
            ("10.244.4.0/24", "", "flannel.1"),
            ("10.244.5.0/24", "10.244.5.0", "eth0"),
            ("10.0.1.0/24", "10.0.0.71", "cilium_host"),
            ("default", "10.244.1.0", "flannel.1"),
        )
    ),
    rules=(),
    attachments=(),
)


def test_the_ends_of_tunnels_are_gateways_that_only_the_tunnel_reaches() -> None:
    assert tunnel_ends(FLANNEL) == ("10.244.1.0", "10.244.2.0")


@pytest.mark.parametrize("part", ["links", "routes", "addresses"])
def test_what_cannot_be_read_has_no_tunnels(part: str) -> None:
    assert tunnel_ends(replace(FLANNEL, **{part: Unknown("netlink")})) == ()
