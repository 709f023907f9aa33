"""Cilium's list of nodes, in the form in which Go encodes its type `Node`."""

import json
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.addresses_to_ping import PeerNode
from trialboot.core.kubernetes.address_lists import NodeNetworks
from trialboot.readers.cilium_nodes import (
    PATH,
    parse_cilium_nodes_json,
    read_cilium_networks,
    read_cilium_nodes,
)


def test_peer_addresses_include_router_and_health_ips_but_not_node_ip(tmp_path: Path) -> None:
    addresses = [
        {"Type": "InternalIP", "IP": "10.0.2.13"},
        {"Type": "CiliumInternalIP", "IP": "10.244.1.80"},
    ]
    nodes = [
        {
            "Name": "n2",
            "IPAddresses": addresses,
            "IPv4AllocCIDR": {"IP": "10.244.1.0", "Mask": "////AA=="},
            "IPv4HealthIP": "10.244.1.7",
            "IPv6HealthIP": "",
            "Labels": {"kubernetes.io/os": "linux"},
        },
        {"Name": "joining", "IPAddresses": None, "IPv4HealthIP": None},
    ]
    write(tmp_path, PATH, json.dumps(nodes))
    assert read_cilium_nodes(folder_host(tmp_path)) == (
        PeerNode(name="n2", addresses=("10.244.1.80", "10.244.1.7")),
        PeerNode(name="joining", addresses=()),
    )


def test_networks_are_the_addresses_of_nodes_and_the_blocks_of_pods(tmp_path: Path) -> None:
    kinds = {"InternalIP": "10.0.2.13", "ExternalIP": "192.0.2.3", "CiliumInternalIP": "10.1.1.8"}
    node = {
        "IPAddresses": [{"Type": kind, "IP": address} for kind, address in kinds.items()],
        "IPv4AllocCIDR": {"IP": "10.1.1.0", "Mask": "////AA=="},
        "IPv4SecondaryAllocCIDRs": ["10.1.2.0/24"],
        "IPv6AllocCIDR": None,
    }
    write(tmp_path, PATH, json.dumps([node, {"Name": "joining"}]))
    assert read_cilium_networks(folder_host(tmp_path)) == NodeNetworks(
        addresses=("10.0.2.13", "192.0.2.3"), blocks=("10.1.1.0/24", "10.1.2.0/24")
    )
    write(tmp_path, PATH, '[{"IPv4AllocCIDR": {"IP": "10.1.1.0", "Mask": "/"}}]')
    assert read_cilium_networks(folder_host(tmp_path)) == Unknown(f"{PATH}: not a list of nodes")


def test_missing_node_list_yields_no_peers(tmp_path: Path) -> None:
    assert read_cilium_nodes(folder_host(tmp_path)) == ()


def test_unreadable_node_list_is_unknown(tmp_path: Path) -> None:
    write(tmp_path, f"{PATH}/inside")
    assert read_cilium_nodes(folder_host(tmp_path)) == Unknown(f"{PATH}: it is not a regular file")


@pytest.mark.parametrize(
    "raw", [b"", b"\xff", b"7", b"[7]", b"[{}]", b'[{"Name": "n", "IPAddresses": [7]}]']
)
def test_malformed_node_list_is_unknown(raw: bytes) -> None:
    assert parse_cilium_nodes_json(raw) == Unknown(f"{PATH}: not a list of nodes")
