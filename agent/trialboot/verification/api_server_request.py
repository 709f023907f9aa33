"""Asks the API server for its view of this node.

A trial asks with each sample, so the service stays while a trial's verification runs.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from math import inf
from typing import Final

from trialboot.config import read_config_ignoring_errors
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.errors import ClusterAwayError, ClusterError, StoreError
from trialboot.core.kubernetes.address_lists import ListedNodes
from trialboot.core.packages.run_times_and_restarts import list_times_of_package_runs
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.timestamp import NEVER
from trialboot.host.host import Host
from trialboot.records.cluster_network_records import LISTED_NODES
from trialboot.records.cluster_view_records import (
    CLUSTER_REFUSAL,
    CLUSTER_SERVICES,
    MORE_POLLS,
    VIEW,
)
from trialboot.records.node_object_records import POLLED_NODE
from trialboot.records.package_records import JOURNAL

WORKER: Final = "view-cluster"
_SOCKET_SECONDS: Final = 4.0
_LONGEST_STAY: Final = 110.0
"""Seconds after which no further poll begins. The unit's time limit has room for a last one."""
_CHECK_SECONDS: Final = 0.2


def poll_while_verification_asks(host: Host) -> None:
    """Poll, and again whenever the result is deleted, while more polls are announced."""
    until = host.monotonic() + _LONGEST_STAY
    poll_and_store_cluster_view(host)
    while host.exists(MORE_POLLS) and host.monotonic() < until:
        if not host.exists(VIEW):
            poll_and_store_cluster_view(host)
        host.sleep(_CHECK_SECONDS)


def poll_and_store_cluster_view(host: Host) -> None:
    """Poll the API server once, and store the result. Raises `TrialbootError`.

    No answer is a result too: a failed unit would make systemd call this host degraded.
    """
    with suppress(StoreError):
        POLLED_NODE.remove(host)
    try:
        view = _fetch_cluster_view(host)
    except ClusterError as error:
        VIEW.save(host, Unknown(str(error)))
        if not isinstance(error, ClusterAwayError):
            CLUSTER_REFUSAL.save(host, str(error))
        return
    VIEW.save(host, view)
    with suppress(StoreError):
        if host.exists(CLUSTER_REFUSAL):
            CLUSTER_REFUSAL.remove(host)
        CLUSTER_SERVICES.save(host, replace(view, pods=()))


def _fetch_cluster_view(host: Host) -> ClusterView:
    # Only this service needs TLS and YAML.
    from trialboot.cluster.api import ApiClient, Body  # noqa: PLC0415
    from trialboot.cluster.node_digest import digest_node  # noqa: PLC0415
    from trialboot.cluster.node_table import read_node_addresses  # noqa: PLC0415
    from trialboot.cluster.read_node_and_pods import read_cluster_view  # noqa: PLC0415
    from trialboot.cluster.update_node_object import resolve_node_name  # noqa: PLC0415

    own: Body = {}

    def note_node(node: Body) -> None:
        own.update(node)
        with suppress(StoreError):  # then the node worker reads the Node itself
            POLLED_NODE.save(host, digest_node(node))

    config = read_config_ignoring_errors(host).node
    kept = CLUSTER_SERVICES.load(host)
    before = kept if isinstance(kept, ClusterView) else None
    runs = list_times_of_package_runs(empty_if_unknown(JOURNAL.load(host) or ()), host.boot_id())
    last_run = max((ended for _, ended in runs), default=NEVER)
    with ApiClient(host, config.kubeconfig or None, timeout=_SOCKET_SECONDS) as api:
        name = resolve_node_name(api, config.name or None)
        view = read_cluster_view(api, name, host.boot_id(), before, last_run, on_node=note_node)
        if view.is_of_this_boot:
            _list_nodes_if_due(host, lambda: read_node_addresses(api, own))
        return view


def _list_nodes_if_due(host: Host, read_addresses: Callable[[], tuple[str, ...]]) -> None:
    """Store the Nodes' addresses, which may read the metrics. No verdict depends on them.

    A request that fails is not repeated with each sample of a trial.
    """
    stored = LISTED_NODES.load(host)
    before = stored if isinstance(stored, ListedNodes) else ListedNodes(uptime=-inf)
    if not before.is_outdated(host.uptime()):
        return
    with suppress(ClusterError):
        before = replace(before, addresses=read_addresses())
    with suppress(StoreError):
        LISTED_NODES.save(host, replace(before, uptime=host.uptime()))
