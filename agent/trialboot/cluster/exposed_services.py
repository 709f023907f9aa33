"""Reads the Services that clients reach from outside.

Each kubelet may list Services, and get one Endpoints object by its name. It may read no
EndpointSlice, and nothing of MetalLB's.
"""

import http.client
from collections.abc import Iterator
from dataclasses import replace
from typing import Final
from urllib.parse import quote, urlencode

from trialboot.cluster.api import ApiClient, Body, raise_for_status
from trialboot.cluster.parse_node_and_pods import parse_ip_or_empty, parse_port, to_short_line
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.sample.exposed_services import ExposedEndpoint, ExposedService

_SERVICES: Final = "/api/v1/services?resourceVersion=0"
_NOT_INTERNAL: Final = urlencode({"fieldSelector": "spec.type!=ClusterIP"})
_SOURCE_RANGES: Final = "service.beta.kubernetes.io/load-balancer-source-ranges"


def list_exposed_services(api: ApiClient) -> tuple[ExposedService, ...]:
    """Return them without their endpoints, the oldest first. Raises `ClusterError`."""
    answer = api.request("GET", f"{_SERVICES}&{_NOT_INTERNAL}")
    if answer.status == http.client.BAD_REQUEST:  # Kubernetes before 1.31 lacks that selector
        answer = api.request("GET", _SERVICES)
    return parse_exposed_services(raise_for_status(answer).body)


def read_endpoints(api: ApiClient, service: ExposedService, node: str) -> ExposedService:
    """Return a Service with its endpoints, as `node` sees them. Raises `ClusterError`."""
    namespace, name = (quote(part, safe="") for part in service.name.partition("/")[::2])
    answer = api.request("GET", f"/api/v1/namespaces/{namespace}/endpoints/{name}")
    body = {} if answer.status == http.client.NOT_FOUND else raise_for_status(answer).body
    return replace(service, endpoints=tuple(sorted(parse_endpoints(body, service, node))))


def parse_exposed_services(listed: Body) -> tuple[ExposedService, ...]:
    """Return the exposed Services of a list, the oldest first."""
    items = sorted(
        dicts_or_empty(listed.get("items")),
        key=lambda item: str(dict_or_empty(item.get("metadata")).get("creationTimestamp")),
    )
    return tuple(filter(None, map(_parse_service, items)))


def _parse_service(item: Body) -> ExposedService | None:
    metadata, spec, status = (dict_or_empty(item.get(x)) for x in ("metadata", "spec", "status"))
    if spec.get("type") not in ("LoadBalancer", "NodePort") or metadata.get("deletionTimestamp"):
        return None
    ingress = dicts_or_empty(dict_or_empty(status.get("loadBalancer")).get("ingress"))
    addresses = (parse_ip_or_empty(x.get("ip")) for x in ingress if x.get("ipMode") != "Proxy")
    port = next((x for x in dicts_or_empty(spec.get("ports")) if x.get("protocol") == "TCP"), {})
    return ExposedService(
        name=to_short_line(f"{metadata.get('namespace')}/{metadata.get('name')}"),
        has_load_balancer=bool(ingress),
        addresses=tuple(filter(None, addresses)),
        port=parse_port(port.get("port")),
        port_name=to_short_line(port.get("name")),
        node_port=parse_port(port.get("nodePort")),
        is_local_only=spec.get("externalTrafficPolicy") == "Local",
        has_source_ranges=bool(spec.get("loadBalancerSourceRanges"))
        or _SOURCE_RANGES in dict_or_empty(metadata.get("annotations")),
    )


def parse_endpoints(body: Body, service: ExposedService, node: str) -> Iterator[ExposedEndpoint]:
    """Yield the endpoints of a Service's Endpoints object."""
    for subset in dicts_or_empty(body.get("subsets")):
        ports = dicts_or_empty(subset.get("ports"))
        port = next((x.get("port") for x in ports if x.get("name", "") == service.port_name), 0)
        for key in ("addresses", "notReadyAddresses"):
            yield from (
                ExposedEndpoint(
                    address=address,
                    port=parse_port(port),
                    node=to_short_line(one.get("nodeName")),
                    is_here=one.get("nodeName") == node,
                    is_ready=key == "addresses",
                )
                for one in dicts_or_empty(subset.get(key))
                if (address := parse_ip_or_empty(one.get("ip")))
            )
