"""Reads the nodes that Cilium knows, because its routes name no address on another node.

From 1.16 on the agent writes them to its state folder, at most once a minute
(cilium/cilium: pkg/node/manager, pkg/node/types).
"""

import json
from base64 import b64decode
from collections.abc import Callable
from typing import Any, Final, TypeVar

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.addresses_to_ping import PeerNode
from trialboot.core.kubernetes.address_lists import NodeNetworks
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit, sanitize_line
from trialboot.host.host import Host

PATH: Final = "/run/cilium/state/nodes.json"
_MAX_BYTES: Final = 8 << 20
_KEYS: Final = frozenset({"Name", "IPAddresses", "Type", "IP", "IPv4HealthIP", "IPv6HealthIP"})
"""The keys that are kept while parsing. Labels and annotations are most of the file."""
_BLOCKS: Final = ("IPv4AllocCIDR", "IPv6AllocCIDR")
_MORE_BLOCKS: Final = ("IPv4SecondaryAllocCIDRs", "IPv6SecondaryAllocCIDRs")
_NETWORK_KEYS: Final = frozenset({"IPAddresses", "Type", "IP", "Mask", *_BLOCKS, *_MORE_BLOCKS})
_T = TypeVar("_T")


def read_cilium_nodes(host: Host) -> tuple[PeerNode, ...] | Unknown:
    """Read all nodes, including this one; empty on a host without the file."""
    raw = _read_file(host)
    return raw if isinstance(raw, Unknown) else parse_cilium_nodes_json(raw)


def read_cilium_networks(host: Host) -> NodeNetworks | Unknown:
    """Read the addresses of all nodes and their pods' blocks; none on a host without the file."""
    raw = _read_file(host)
    nodes = raw if isinstance(raw, Unknown) else _parse_nodes(raw, _NETWORK_KEYS, _parse_networks)
    if isinstance(nodes, Unknown):
        return nodes
    return NodeNetworks(
        addresses=tuple(x for node in nodes for x in node.addresses),
        blocks=tuple(x for node in nodes for x in node.blocks),
    )


def _read_file(host: Host) -> bytes | Unknown:
    try:
        return read_with_size_limit(host.path(PATH), _MAX_BYTES)
    except FileNotFoundError:
        return b"[]"
    except OSError as error:
        return Unknown(f"{PATH}: {error.strerror}")


def parse_cilium_nodes_json(raw: bytes) -> tuple[PeerNode, ...] | Unknown:
    """Return each node with the addresses of its `cilium_host` and of its health endpoint."""
    return _parse_nodes(raw, _KEYS, _parse_peer)


def _parse_nodes(
    raw: bytes, keys: frozenset[str], parse: Callable[[Any], _T]
) -> tuple[_T, ...] | Unknown:
    try:
        nodes = json.loads(raw, object_hook=lambda one: {k: one[k] for k in keys & one.keys()})
        return tuple(map(parse, nodes))
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
        return Unknown(f"{PATH}: not a list of nodes")


def _parse_networks(node: Any) -> NodeNetworks:
    own = (x for x in node.get("IPAddresses") or () if x["Type"] in {"InternalIP", "ExternalIP"})
    more = (block for key in _MORE_BLOCKS for block in node.get(key) or ())
    return NodeNetworks(
        addresses=tuple(str(x["IP"]) for x in own),
        blocks=tuple(map(_parse_block, filter(None, (*map(node.get, _BLOCKS), *more)))),
    )


def _parse_block(block: Any) -> str:
    """Return Go's net.IPNet as text. A block that is text already stays."""
    if isinstance(block, str):
        return block
    return f"{block['IP']}/{int.from_bytes(b64decode(block['Mask']), 'big').bit_count()}"


def _parse_peer(node: Any) -> PeerNode:
    routers = (
        one.get("IP") for one in node.get("IPAddresses") or () if one["Type"] == "CiliumInternalIP"
    )
    addresses = (*routers, node.get("IPv4HealthIP"), node.get("IPv6HealthIP"))
    return PeerNode(
        name=sanitize_line(str(node["Name"])),
        addresses=tuple(one for one in addresses if one and isinstance(one, str)),
    )
