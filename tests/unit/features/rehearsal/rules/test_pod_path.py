"""A pod's way to a Service is laid with the overlay and the rules of the node's own kind."""

import pytest

from trialboot.features.rehearsal.rules.pod_path import (
    PodWay,
    choose_way,
    commands_of_node,
    commands_of_pod,
    commands_of_service,
    step_of,
)


@pytest.mark.parametrize(
    ("kinds", "texts", "way"),
    [
        (
            {"veth", "vxlan"},
            {"iptables-nft": "-A A -j DNAT --to 1"},
            PodWay("vxlan", "iptables-nft"),
        ),
        ({"ipip"}, {"iptables-legacy": "-A A -j DNAT --to 1"}, PodWay("ipip", "iptables-legacy")),
        ({"veth"}, {"nft": "meta l4proto tcp dnat to 1"}, PodWay("none", "nft")),
        ({"vxlan"}, {"iptables-nft": "-A A -j ACCEPT"}, None),
    ],
)
def test_the_nodes_own_kind_is_chosen(
    kinds: set[str], texts: dict[str, str], way: PodWay | None
) -> None:
    assert choose_way(kinds, texts) == way


def test_an_operator_reads_which_way_it_is() -> None:
    named = step_of(PodWay("geneve", "nft"))
    assert named.name == "packets of a pod to a Service over geneve, by nft"
    assert named.command == ("/pod", "geneve", "nft")
    assert step_of(PodWay("none", "nft")).name == "packets of a pod to a Service, by nft"


def test_both_nodes_have_an_end_of_the_overlay() -> None:
    way = PodWay("geneve", "iptables-nft")
    assert commands_of_node(way, 0)[-3:] == [
        "link add overlay type geneve id 7 remote 192.0.2.2",
        "addr add 10.2.0.1/24 dev overlay",
        "link set overlay up",
    ]
    assert "link add overlay type geneve id 7 remote 192.0.2.1" in commands_of_node(way, 1)
    assert commands_of_pod()[-1] == "route add default via 10.1.0.1"


def test_without_an_overlay_the_server_is_the_node_itself() -> None:
    way = PodWay("none", "iptables-legacy")
    assert not any("overlay" in line for line in commands_of_node(way, 1))
    assert commands_of_service(way)[0][-1] == "192.0.2.2:8080"


def test_rules_are_made_by_the_nodes_own_tool() -> None:
    to, source = commands_of_service(PodWay("vxlan", "iptables-nft"))
    assert to[0] == source[0] == "iptables-nft"
    ((nft, rules),) = commands_of_service(PodWay("vxlan", "nft"))
    assert nft == "nft"
    assert "ip daddr 10.3.0.1 tcp dport 80 dnat to 10.2.0.2:8080;" in rules


def test_only_packets_of_the_pod_are_masqueraded() -> None:
    _, source = commands_of_service(PodWay("vxlan", "iptables-nft"))
    assert "POSTROUTING -s 10.1.0.2 -j MASQUERADE" in " ".join(source)
    ((_, rules),) = commands_of_service(PodWay("vxlan", "nft"))
    assert "ip saddr 10.1.0.2 masquerade" in rules


@pytest.mark.parametrize("node", [0, 1])
def test_link_between_the_nodes_has_room_for_overlay_headers(node: int) -> None:
    assert "link set wire mtu 1600 up" in commands_of_node(PodWay("vxlan", "nft"), node)
