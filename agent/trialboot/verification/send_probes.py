"""Tries addresses from the network namespace of any process, in a service that runs there.

systemd starts the service in that namespace, so that our code need not enter a pod's network.
"""

from collections.abc import Callable, Mapping
from typing import BinaryIO, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.settings.probe_targets import parse_api_service_from_environ
from trialboot.host.host import Host
from trialboot.host.network.netns import Namespace, enter_namespace, own_network_namespace_inode
from trialboot.readers.reachability import SILENCE, probe_addresses
from trialboot.records.pod_probe_records import (
    ProbeRequest,
    ProbeResults,
    probe_request_record,
    probe_results_record,
)
from trialboot.verification.run_helper_service import start_worker_in_own_service

_MAX_WAIT_SECONDS: Final = 90.0
"""Seconds: a little more than the service may take (TimeoutStartSec=)."""
_MAX_ENVIRONMENT_BYTES: Final = 1 << 20


def probe_from_namespaces(
    host: Host, requests: Mapping[Namespace, ProbeRequest]
) -> dict[Namespace, ProbeResults | Unknown]:
    """Try addresses from several network namespaces at the same time. Raises `StoreError`."""
    try:
        started = {one: _start_probes(host, one, asked) for one, asked in requests.items()}
        return {namespace: await_results() for namespace, await_results in started.items()}
    finally:  # each new pod has another inode
        for namespace in requests:
            probe_request_record(namespace.inode).remove(host)
            probe_results_record(namespace.inode).remove(host)


def _start_probes(
    host: Host, namespace: Namespace, asked: ProbeRequest
) -> Callable[[], ProbeResults | Unknown]:
    probe_request_record(namespace.inode).save(host, asked)
    return start_worker_in_own_service(
        host,
        "reach",
        lambda host: _enter_namespace_and_probe(host, namespace),
        probe_results_record(namespace.inode),
        limit=_MAX_WAIT_SECONDS,
        instance=str(namespace.pid),
    )


def _enter_namespace_and_probe(host: Host, namespace: Namespace) -> None:
    """Do the work of the service in this process. Raises `HostError`, `StoreError`."""
    environment = host.path(f"/proc/{namespace.pid}/environ")
    try:
        with environment.open("rb") as file, enter_namespace(host, namespace):
            probe_requested_addresses(host, file)
    except OSError as error:
        raise HostError(error.strerror or str(error)) from error


def probe_requested_addresses(host: Host, environment: BinaryIO) -> None:
    """Try the requested addresses from this thread's network namespace, and store the result.

    `environment` belongs to the process that owns the namespace. Raises `HostError`, `StoreError`.
    """
    inode = own_network_namespace_inode(host)
    asked = probe_request_record(inode).load(host)
    if not isinstance(asked, ProbeRequest):  # its process may have ended, and another has the PID
        raise HostError(asked.why if asked else "nothing is asked of this network")
    errors = probe_addresses(host, asked.ways, asked.gateway_link, asked.seconds)
    silent = [way for way in asked.ways if errors[way]]  # an answer may be lost once
    again = probe_addresses(host, silent, asked.gateway_link, asked.seconds)
    # A router reports an error once a second: a later silence does not replace it.
    errors |= {way: error for way, error in again.items() if error != SILENCE}
    answered = ProbeResults(
        errors=tuple(errors[way] for way in asked.ways),
        service=parse_api_service_from_environ(environment.read(_MAX_ENVIRONMENT_BYTES)),
    )
    probe_results_record(inode).save(host, answered)
