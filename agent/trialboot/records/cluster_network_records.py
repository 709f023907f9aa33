"""Stores which addresses belong to the cluster, and so may read the metrics."""

from typing import Final

from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.daemon_paths import RUN, STATE
from trialboot.core.kubernetes.address_lists import ListedNodes
from trialboot.host.host import Host
from trialboot.host.records import Record

LISTED_NODES: Final = Record(f"{RUN}/listed-nodes.json", ListedNodes)
CLUSTER_NETWORKS: Final = Record(f"{STATE}/cluster-networks.json", tuple[str, ...])
"""It outlasts a boot, because a trial must be scraped while the API server is away."""


def load_cluster_networks(host: Host) -> tuple[str, ...]:
    """Return the networks of the Nodes and the pods; none if they are not known."""
    return tuple(empty_if_unknown(CLUSTER_NETWORKS.load(host) or ()))
