"""Reads the nodes that Cilium knows, because its routes name no address on another node.

From 1.16 on the agent writes them to its state folder, at most once a minute
(cilium/cilium: pkg/node/manager, pkg/node/types).
"""

import json
from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.addresses_to_ping import PeerNode
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit, sanitize_line
from trialboot.host.host import Host

PATH: Final = "/run/cilium/state/nodes.json"
_MAX_BYTES: Final = 8 << 20
_KEYS: Final = frozenset({"Name", "IPAddresses", "Type", "IP", "IPv4HealthIP", "IPv6HealthIP"})
"""The keys that are kept while parsing. Labels and annotations are most of the file."""


def read_cilium_nodes(host: Host) -> tuple[PeerNode, ...] | Unknown:
    """Read all nodes, including this one; empty on a host without the file."""
    try:
        return parse_cilium_nodes_json(read_with_size_limit(host.path(PATH), _MAX_BYTES))
    except FileNotFoundError:
        return ()
    except OSError as error:
        return Unknown(f"{PATH}: {error.strerror}")


def parse_cilium_nodes_json(raw: bytes) -> tuple[PeerNode, ...] | Unknown:
    """Return each node with the addresses of its `cilium_host` and of its health endpoint."""
    try:
        nodes = json.loads(raw, object_hook=lambda one: {k: one[k] for k in _KEYS & one.keys()})
        return tuple(map(_parse_peer, nodes))
    except (ValueError, TypeError, KeyError, AttributeError, RecursionError):
        return Unknown(f"{PATH}: not a list of nodes")


def _parse_peer(node: Any) -> PeerNode:
    routers = (
        one.get("IP") for one in node.get("IPAddresses") or () if one["Type"] == "CiliumInternalIP"
    )
    addresses = (*routers, node.get("IPv4HealthIP"), node.get("IPv6HealthIP"))
    return PeerNode(
        name=sanitize_line(str(node["Name"])),
        addresses=tuple(one for one in addresses if one and isinstance(one, str)),
    )
