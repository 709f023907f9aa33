"""Finds the addresses that belong to a node's cluster: those of its Nodes and of its pods.

Most CNIs masquerade a pod's packets to another node, so they come from a Node's address. The
pods' own addresses are taken from the CNI, because Cilium and Calico ignore a Node's `podCIDR`.
A private address proves nothing: it may be that of another customer of the provider.
"""

from collections.abc import Iterator, Sequence
from typing import Final

from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.checks.network.addresses_to_ping import POD_NETWORK_LINKS
from trialboot.core.kubernetes.address_lists import Block, NodeNetworks, parse_blocks
from trialboot.core.sample.cni_profiles import classify_pod_link
from trialboot.core.sample.network_facts import MAIN, Network, Route

_NEAR_BITS: Final = 10
"""The 1,024 blocks around a node's own can be those of other nodes."""
_CALICO_PROTOCOLS: Final = frozenset({12, 80})
"""BIRD and Felix mark a node's own blocks with a blackhole route."""
_LARGEST_CALICO_BLOCK: Final = 256


def list_cluster_networks(network: Network, named: NodeNetworks) -> tuple[str, ...]:
    """Return the cluster's networks, sorted. `named` comes from the API server and from Cilium.

    A block that is only named, or routed through a Node, must resemble this node's own. A node can
    also be the router to an office, and on AWS Cilium names blocks that it does not use.
    """
    routes = [x for x in empty_if_unknown(network.routes) if x.table == MAIN]
    uplinks = {x.link for x in routes if x.destination == "default"}  # pods may be on the LAN
    links = POD_NETWORK_LINKS - uplinks
    ends = (x.address for x in empty_if_unknown(network.tunnels) if x.link in links)
    nodes = {x for x in parse_blocks((*named.addresses, *ends)) if x.num_addresses == 1}
    local = set(_list_local_pods(routes))
    routed = {
        *parse_blocks(x.destination for x in routes if x.link in links),
        *_list_calico_blocks(routes, local),
    }
    around = {_surroundings(x) for x in routed if x.num_addresses > 1}
    gateways = {str(x.network_address) for x in nodes}
    behind_nodes = (x.destination for x in routes if x.gateway in gateways)
    others = (
        x for x in parse_blocks((*named.blocks, *behind_nodes)) if _surroundings(x) in around
    )
    blocks = {*routed, *others}
    # Pods come and go, so one that lies in a block would only make the list change.
    sizes = {x.max_prefixlen - x.prefixlen for x in blocks}
    alone = (x for x in local if blocks.isdisjoint(_widen(x, bits) for bits in sizes))
    return tuple(sorted(map(str, {*nodes, *blocks, *alone})))


def _list_local_pods(routes: Sequence[Route]) -> Iterator[Block]:
    """Yield each pod that has a route of its own."""
    found = parse_blocks(x.destination for x in routes if classify_pod_link(x.link))
    return (x for x in found if x.num_addresses == 1)


def _list_calico_blocks(routes: Sequence[Route], pods: set[Block]) -> Iterator[Block]:
    marks = (x for x in routes if x.kind == "blackhole" and x.protocol in _CALICO_PROTOCOLS)
    return (
        block
        for block in parse_blocks(x.destination for x in marks)
        if block.num_addresses <= _LARGEST_CALICO_BLOCK
        and any(pod.network_address in block for pod in pods)
    )


def _surroundings(block: Block) -> tuple[int, Block]:
    """Return what the blocks of one cluster have in common."""
    return block.prefixlen, _widen(block, _NEAR_BITS)


def _widen(block: Block, bits: int) -> Block:
    return block.supernet(min(bits, block.prefixlen))
