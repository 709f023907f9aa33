"""Reads what this host itself shows to a verdict, at one moment."""

from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import Network, NodeSample
from trialboot.host.host import Host
from trialboot.readers import ebpf, links_and_routes, network_sysctls_and_modules
from trialboot.readers.cni.inventory import read_cni_inventory
from trialboot.readers.devices_and_mounts import read_host_state
from trialboot.readers.network_policy import read_policy_enforcers
from trialboot.readers.systemd_units import read_services


def take_host_sample(host: Host) -> NodeSample:
    """Take one sample. A part that cannot be read is Unknown; the others are not affected."""
    cni = read_cni_inventory(host)
    return NodeSample(
        network=take_network_sample(host),
        cni=cni,
        modules=network_sysctls_and_modules.read_network_modules(host),
        host=read_host_state(host),
        enforcers=read_policy_enforcers(host) if cni.agents else (),
        services=read_services(host),
    )


def take_network_sample(host: Host) -> Network:
    """Return what netlink, bpf(2) and /proc/sys show of the network."""
    seen = links_and_routes.read_network(host, ebpf.read_bpf_attachments(host))
    if isinstance(seen.links, Unknown):
        return replace(seen, sysctls=seen.links)
    names = tuple(link.name for link in seen.links)
    return replace(seen, sysctls=network_sysctls_and_modules.read_sysctls(host, names))
