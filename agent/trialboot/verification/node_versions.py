"""Passes the versions of the kubelet and the runtime on to the daemon."""

from contextlib import suppress

from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.errors import StoreError
from trialboot.core.packages.node_upgrades import list_node_changes
from trialboot.core.packages.node_versions import VersionSighting, update_sighting
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.cni_profiles import KUBELETS
from trialboot.core.sample.network_facts import NodeSample
from trialboot.core.timestamp import Timestamp, add_seconds
from trialboot.host.host import Host
from trialboot.records.package_records import SIGHTING, load_node_versions
from trialboot.verification.remember_pods import read_boot_time


def record_node_versions(host: Host, seen: NodeSample, began: Timestamp) -> bool:
    """Store the versions that a verification has ended with; return whether one has changed."""
    view, now, last = seen.cluster, host.timestamp(), SIGHTING.load(host)
    if not isinstance(view, ClusterView) or not view.versions:
        return False
    ages = (agent.age for agent in empty_if_unknown(seen.cni.agents) if agent.name in KUBELETS)
    sighting = update_sighting(
        last if isinstance(last, VersionSighting) else None,
        view.versions,
        booted=read_boot_time(host, now) or began,
        polled_after=began,
        running_since=add_seconds(now, -min(ages, default=0.0)),
        is_ready=not view.unready,
    )
    with suppress(StoreError):  # the verdict matters more, and the next one tries again
        SIGHTING.save(host, sighting)
    return bool(list_node_changes(load_node_versions(host), view.versions))
