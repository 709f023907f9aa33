"""A pod's way to a Service is laid with the overlay and the rules of the node's own kind."""

import pytest

from trialboot.features.rehearsal.rules.pod_to_service_test import (
    PodPathConfig,
    build_node_network_setup_commands,
    build_pod_network_setup_commands,
    build_pod_traffic_step,
    build_service_nat_commands,
    choose_pod_traffic_path,
)


@pytest.mark.parametrize(
    ("kinds", "texts", "way"),
    [
        (
            {"veth", "vxlan"},
            {"iptables-nft": "-A A -j DNAT --to 1"},
            PodPathConfig("vxlan", "iptables-nft"),
        ),
        (
            {"ipip"},
            {"iptables-legacy": "-A A -j DNAT --to 1"},
            PodPathConfig("ipip", "iptables-legacy"),
        ),
        ({"veth"}, {"nft": "meta l4proto tcp dnat to 1"}, PodPathConfig("none", "nft")),
        ({"vxlan"}, {"iptables-nft": "-A A -j ACCEPT"}, None),
    ],
)
def test_overlay_and_nat_tool_are_chosen_to_match_the_node(
    kinds: set[str], texts: dict[str, str], way: PodPathConfig | None
) -> None:
    assert choose_pod_traffic_path(kinds, texts) == way


def test_name_of_step_includes_overlay_and_nat_tool() -> None:
    named = build_pod_traffic_step(PodPathConfig("geneve", "nft"))
    assert named.name == "packets of a pod to a Service over geneve, by nft"
    assert named.command == ("/pod", "geneve", "nft")
    assert (
        build_pod_traffic_step(PodPathConfig("none", "nft")).name
        == "packets of a pod to a Service, by nft"
    )


def test_overlay_endpoint_is_created_on_both_nodes() -> None:
    way = PodPathConfig("geneve", "iptables-nft")
    assert build_node_network_setup_commands(way, 0)[-3:] == [
        "link add overlay type geneve id 7 remote 192.0.2.2",
        "addr add 10.2.0.1/24 dev overlay",
        "link set overlay up",
    ]
    assert (
        "link add overlay type geneve id 7 remote 192.0.2.1"
        in build_node_network_setup_commands(way, 1)
    )
    assert build_pod_network_setup_commands()[-1] == "route add default via 10.1.0.1"


def test_service_forwards_to_node_address_if_there_is_no_overlay() -> None:
    way = PodPathConfig("none", "iptables-legacy")
    assert not any("overlay" in line for line in build_node_network_setup_commands(way, 1))
    assert build_service_nat_commands(way)[0][-1] == "192.0.2.2:8080"


def test_service_rules_use_same_nat_tool_as_the_node() -> None:
    to, source = build_service_nat_commands(PodPathConfig("vxlan", "iptables-nft"))
    assert to[0] == source[0] == "iptables-nft"
    ((nft, rules),) = build_service_nat_commands(PodPathConfig("vxlan", "nft"))
    assert nft == "nft"
    assert "ip daddr 10.3.0.1 tcp dport 80 dnat to 10.2.0.2:8080;" in rules


def test_only_packets_of_the_pod_are_masqueraded() -> None:
    _, source = build_service_nat_commands(PodPathConfig("vxlan", "iptables-nft"))
    assert "POSTROUTING -s 10.1.0.2 -j MASQUERADE" in " ".join(source)
    ((_, rules),) = build_service_nat_commands(PodPathConfig("vxlan", "nft"))
    assert "ip saddr 10.1.0.2 masquerade" in rules


@pytest.mark.parametrize("node", [0, 1])
def test_link_between_the_nodes_has_room_for_overlay_headers(node: int) -> None:
    assert "link set wire mtu 1600 up" in build_node_network_setup_commands(
        PodPathConfig("vxlan", "nft"), node
    )
