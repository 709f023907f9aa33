"""Runs the proof in this network namespace, as a verification and its service do together."""

from trialboot.config import Config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.active_proof import ProofResult
from trialboot.host.host import Host
from trialboot.readers.links_and_routes import read_network
from trialboot.readers.pod_networks import PodNetworkEndpoint, read_pod_network_endpoints
from trialboot.verification.proof import hand_network_over, run_active_proof


def prove(config: Config) -> ProofResult:
    hand_network_over(Host(), read_network(Host(), ()))
    return run_active_proof(Host(), config)


def read_pods() -> tuple[PodNetworkEndpoint, ...] | Unknown:
    return read_pod_network_endpoints(Host(), read_network(Host(), ()).links)
