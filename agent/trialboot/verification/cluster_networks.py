"""Learns from each verification which addresses belong to the cluster."""

from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.cluster_networks import list_cluster_networks
from trialboot.core.kubernetes.address_lists import (
    ListedNodes,
    NodeNetworks,
)
from trialboot.core.sample.network_facts import NodeSample
from trialboot.host.host import Host
from trialboot.readers.cilium_nodes import read_cilium_networks
from trialboot.records.cluster_network_records import (
    CLUSTER_NETWORKS,
    LISTED_NODES,
    load_cluster_networks,
)

_CNI_STARTS: Final = 900.0
"""Seconds after a boot in which the CNI may not have all of its routes yet."""


def learn_cluster_networks(host: Host, sample: NodeSample) -> None:
    """Store the cluster's networks, if they have changed. Raises `StoreError`.

    None is forgotten while this boot does not know the Nodes or the routes.
    """
    if sample.cluster is None:
        return
    listed, cilium = LISTED_NODES.load(host), read_cilium_networks(host)
    named = NodeNetworks() if isinstance(cilium, Unknown) else cilium
    nodes = listed.addresses if isinstance(listed, ListedNodes) else ()
    named = replace(named, addresses=(*named.addresses, *nodes))
    is_whole = (
        bool(nodes)
        and not isinstance(sample.network.routes, Unknown)
        and host.uptime() > _CNI_STARTS
    )
    before = load_cluster_networks(host)
    found = {*list_cluster_networks(sample.network, named), *(() if is_whole else before)}
    if found != {*before}:
        CLUSTER_NETWORKS.save(host, tuple(sorted(found)))
