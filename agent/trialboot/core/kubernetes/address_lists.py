"""Lists of a cluster's addresses, for the programs that pass them on and read no routes."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from dataclasses import dataclass
from ipaddress import IPv4Network, IPv6Network, ip_network
from typing import Final, TypeAlias

Block: TypeAlias = IPv4Network | IPv6Network

PRIVATE_NETWORKS: Final = (
    "10.0.0.0/8",
    "100.64.0.0/10",
    "172.16.0.0/12",
    "192.168.0.0/16",
    "fc00::/7",
)
_SHORTEST_PAUSE: Final = 900.0
_PAUSE_PER_ADDRESS: Final = 60.0


@dataclass(frozen=True, slots=True, kw_only=True)
class ListedNodes:
    """The Nodes' addresses, as the API server has last listed them in this boot."""

    uptime: float
    """When it was last asked."""
    addresses: tuple[str, ...] = ()
    """Only this node's own, if it may not list Nodes. Empty if no request has succeeded."""

    def is_outdated(self, uptime: float) -> bool:
        """Return whether to list again. In a large cluster a node reads about a row a minute."""
        pause = max(_SHORTEST_PAUSE, _PAUSE_PER_ADDRESS * len(self.addresses))
        return uptime - self.uptime >= pause


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeNetworks:
    """The addresses of nodes, and the blocks from which their pods are said to get theirs."""

    addresses: tuple[str, ...] = ()
    blocks: tuple[str, ...] = ()


def list_public_networks(networks: Iterable[str]) -> tuple[str, ...]:
    """Return the networks that are not within `PRIVATE_NETWORKS`, and no other text."""
    private = tuple(parse_blocks(PRIVATE_NETWORKS))
    return tuple(
        str(x)
        for x in parse_blocks(networks)
        if not any(x.network_address in y and x.prefixlen >= y.prefixlen for y in private)
    )


def parse_blocks(texts: Iterable[str]) -> Iterator[Block]:
    """Yield the texts that are networks or addresses of hosts elsewhere."""
    for text in texts:
        with suppress(ValueError):
            block = ip_network(text)
            first = block.network_address
            is_special = first.is_unspecified or first.is_link_local or first.is_multicast
            if not (is_special or "%" in text):  # any text can follow an IPv6 address as its zone
                yield block
