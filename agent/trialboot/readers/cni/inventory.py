"""Reads all facts about the CNI for one sample of the network."""

from trialboot.core.sample.network_facts import Cni
from trialboot.host.host import Host
from trialboot.readers.cni.agents import read_agents
from trialboot.readers.cni.configuration import read_cni_configuration
from trialboot.readers.cni.pods import count_pods_on_pod_network


def read_cni_inventory(host: Host) -> Cni:
    """Read the facts that are cheap enough for each sample; not the kernel log."""
    return Cni(
        configuration=read_cni_configuration(host),
        agents=read_agents(host),
        bound_pods=count_pods_on_pod_network(host),
    )
