"""Sends the packets of the active proof, in a separate service: from pods and from the node."""

import os
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from trialboot.config import Config, read_config_ignoring_errors
from trialboot.core.basic_host_facts import Unknown, empty_if_unknown
from trialboot.core.checks.network.active_proof import (
    DefaultGateway,
    ProofResult,
    TargetResult,
    fill_in_service_address,
    update_reachability_baseline,
)
from trialboot.core.checks.network.ping_plan import (
    MAX_MEMBERS,
    LocalPod,
    LocalTopology,
    PingRequest,
    PlannedPing,
    collect_ping_results,
    group_probes_by_sender,
    plan_pings,
    plan_queries_from_pods,
)
from trialboot.core.checks.network.pings import Ping
from trialboot.core.errors import HostError, StoreError
from trialboot.core.sample.cni_profiles import NODE_DEVICES
from trialboot.core.settings.probe_targets import (
    ProbeAddress,
    ProbeMethod,
    ProbeTarget,
    parse_target,
)
from trialboot.host import systemd
from trialboot.host.host import Host
from trialboot.host.network.netns import read_process_network_namespace
from trialboot.host.output import print_line
from trialboot.readers.cilium_nodes import read_cilium_nodes
from trialboot.readers.links_and_routes import read_network
from trialboot.readers.pod_networks import PodNetworkEndpoint, read_pod_network_endpoints
from trialboot.readers.reachability import SILENCE
from trialboot.records.cluster_view_records import REACHED
from trialboot.records.ping_records import PING_ORDER, PROOF
from trialboot.records.pod_probe_records import ProbeRequest, ProbeResults
from trialboot.verification.run_helper_service import run_worker_in_own_service
from trialboot.verification.send_probes import probe_from_namespace, probe_from_namespaces

MAX_PODS: Final = 3
_MAX_PING_SECONDS: Final = 2.0
"""Seconds; a host of the cluster answers within a few milliseconds, or never."""
_NODE: Final = DefaultGateway(index=0, gateway="")
"""No fixed link or gateway: the node's pings follow its routes."""


def run_proof_via_systemd_service(
    host: Host, config: Config, order: PingRequest
) -> ProofResult | Unknown | None:
    """Start the service that sends the packets, and return its result; None if none are wanted.

    Pings that could not be sent do not count against a boot, because the operator did not ask for
    them. Without systemd there is no service, and pings alone are not sent from this process.
    """
    asked = config.prove
    if not asked.enabled and not (asked.pings and systemd.is_booted_with_systemd(host)):
        return None
    try:
        PING_ORDER.save(host, order)
        found = run_worker_in_own_service(
            host, "prove", run_proof_and_store_result, PROOF, limit=4 * 60 + 10
        )
    except StoreError as error:
        found = Unknown(str(error))
    if isinstance(found, Unknown) and not asked.enabled:
        return ProofResult(pods=(), untried=found.why)
    return found


def load_reached_targets(host: Host) -> tuple[str, ...] | Unknown | None:
    """Return the targets that were reached on the last sound boot; None on a first one."""
    return REACHED.load(host)


def store_reached_targets(host: Host, proof: ProofResult) -> None:
    """Store the targets that a sound boot has reached. Raises `StoreError`."""
    before = load_reached_targets(host)
    if isinstance(before, Unknown):
        REACHED.set_aside(host)
    known = before if isinstance(before, tuple) else ()
    REACHED.save(host, update_reachability_baseline(proof, known))


def clear_reached_targets(host: Host) -> None:
    """Forget the reached targets until a sound boot stores new ones. Raises `StoreError`."""
    REACHED.save(host, ())


def run_proof_and_store_result(host: Host) -> None:
    """Try the targets and store the result. Raises `HostError`, `StoreError`.

    A mistake in the configuration must not hide a loss of the network. The caller reports it.
    """
    PROOF.save(host, run_active_proof(host, read_config_ignoring_errors(host)))


def run_active_proof(host: Host, config: Config) -> ProofResult:
    """Send all packets that the configuration asks for. Raises `HostError`."""
    pods = read_pod_network_endpoints(host)
    if isinstance(pods, Unknown):
        raise HostError(pods.why)
    if config.prove.enabled:
        proof = _probe_targets_from_pods(host, config, pods)
    else:
        proof = ProofResult(pods=tuple(pod.kind for pod in pods[:MAX_MEMBERS]))
    return replace(proof, pings=_send_pings(host, config, pods)) if config.prove.pings else proof


def _send_pings(
    host: Host, config: Config, pods: Sequence[PodNetworkEndpoint]
) -> tuple[Ping, ...]:
    """Send the pings from the node, then from pods what got no answer. Raises `HostError`.

    What got no answer in the last round, the pods ask at once, so that both wait together.
    """
    order = PING_ORDER.load(host) or PingRequest()
    if isinstance(order, Unknown):
        raise HostError(order.why)
    around = _read_topology_for_pings(host, pods)
    seconds = min(config.prove.seconds, _MAX_PING_SECONDS)
    plan = plan_pings(order, around)
    expected = plan_queries_from_pods(order, around, order.last_round)
    errors = _send_plan(host, (*plan, *expected), pods, seconds)
    sent = collect_ping_results(plan, errors)
    queries = plan_queries_from_pods(order, around, sent)
    errors |= _send_plan(host, [one for one in queries if one not in expected], pods, seconds)
    return sent + collect_ping_results(queries, errors)


def _send_plan(
    host: Host, plan: Sequence[PlannedPing], pods: Sequence[PodNetworkEndpoint], seconds: float
) -> dict[tuple[str, ProbeAddress], str]:
    """Send from the node and from all pods at once; return the error of each sender's ways."""
    endpoints = {pod.link: pod.namespace for pod in pods}
    ways = group_probes_by_sender(plan)
    namespaces = {
        sender: endpoints[sender] if sender else read_process_network_namespace(host, os.getpid())
        for sender in ways
    }
    requests = {
        namespace: ProbeRequest(gateway_link=_NODE, ways=tuple(ways[sender]), seconds=seconds)
        for sender, namespace in namespaces.items()
    }
    results = probe_from_namespaces(host, requests)
    errors: dict[tuple[str, ProbeAddress], str] = {}
    for sender, namespace in namespaces.items():
        answered = results[namespace]
        if isinstance(answered, ProbeResults):
            errors |= zip(((sender, way) for way in ways[sender]), answered.errors, strict=True)
        elif not sender:  # a pod may end at any time
            raise HostError(answered.why)
    return errors


def _read_topology_for_pings(host: Host, pods: Sequence[PodNetworkEndpoint]) -> LocalTopology:
    nodes = read_cilium_nodes(host)
    if isinstance(nodes, Unknown):
        print_line(f"Cilium's other nodes are not pinged: {nodes.why}")
    return LocalTopology(
        network=read_network(host, attachments=()),
        pods=tuple(
            LocalPod(
                addresses=pod.addresses,
                programs=pod.programs,
                endpoint=pod.link if pod.link in NODE_DEVICES else "",
                link=pod.link,
            )
            for pod in pods
        ),
        nodes=empty_if_unknown(nodes),
        before=empty_if_unknown(load_reached_targets(host) or ()),
    )


def _probe_targets_from_pods(
    host: Host, config: Config, all_pods: Sequence[PodNetworkEndpoint]
) -> ProofResult:
    """Try each target from one pod after the other, until one reaches it.

    Raises `HostError` if nothing could be sent from any pod, as that says nothing about the
    targets.
    """
    pods = tuple(all_pods[:MAX_PODS])
    if not pods:
        return ProofResult(pods=())
    targets = tuple(map(parse_target, config.prove.targets))
    if any(way.means is ProbeMethod.SERVICE for target in targets for way in target.ways):
        service = _find_api_server_service(host, pods)
        targets = tuple(fill_in_service_address(target, service) for target in targets)
    errors = dict.fromkeys(targets, SILENCE)
    untried: list[str] = []
    for pod in pods:
        waiting = [target for target in targets if errors[target]]
        found = (
            _probe_targets_from_one_pod(host, pod, waiting, config.prove.seconds)
            if waiting
            else {}
        )
        if isinstance(found, Unknown):  # the pod has ended; another one may reach the targets
            untried.append(f"{pod.kind}: {found.why}")
            continue
        for target, error in found.items():
            # A router reports an error once a second: a later silence does not replace it.
            errors[target] = errors[target] if error == SILENCE else error
    if len(untried) == len(pods):
        raise HostError("; ".join(untried))
    return ProofResult(
        pods=tuple(pod.kind for pod in pods),
        reaches=tuple(
            TargetResult(target=t.text, reached=not e, why=e) for t, e in errors.items()
        ),
    )


def _find_api_server_service(
    host: Host, pods: Sequence[PodNetworkEndpoint]
) -> ProbeAddress | None:
    """Return the API server's Service from the first pod that has its address."""
    for pod in pods:
        answered = probe_from_namespace(host, pod.namespace, _NODE, (), 0.0)
        if isinstance(answered, ProbeResults) and answered.service:
            return answered.service
    return None


def _probe_targets_from_one_pod(
    host: Host, pod: PodNetworkEndpoint, targets: Sequence[ProbeTarget], seconds: float
) -> dict[ProbeTarget, str] | Unknown:
    """Try all ways of all targets from one pod; return their errors, empty for a reached one."""
    ways = tuple(dict.fromkeys(way for target in targets for way in target.ways))
    gateway_link = DefaultGateway(index=pod.index, gateway=pod.gateway)
    answered = probe_from_namespace(host, pod.namespace, gateway_link, ways, seconds)
    if isinstance(answered, Unknown):
        return answered
    errors = dict(zip(ways, answered.errors, strict=True))
    results = {}
    for target in targets:
        reasons = dict.fromkeys(errors[way] for way in target.ways)
        results[target] = "" if "" in reasons else "; ".join(reasons)
    return results
