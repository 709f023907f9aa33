"""Defines the Services that clients reach from outside, and chooses where a node knocks."""

from collections.abc import Sequence
from dataclasses import dataclass, replace
from typing import Final

_MOST_LOAD_BALANCERS: Final = 8
_MOST_NODE_PORTS: Final = 4
_MOST_ON_OTHER_NODES: Final = 3


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ExposedEndpoint:
    """One pod, or other server, behind an exposed Service."""

    address: str
    port: int = 0
    """Where the Service's `port` leads to; 0 if this endpoint does not serve that port."""
    node: str = ""
    """Empty if it is on no node of the cluster."""
    is_here: bool = False
    is_ready: bool = True


@dataclass(frozen=True, slots=True, kw_only=True)
class ExposedService:
    """A Service of the type LoadBalancer or NodePort."""

    name: str
    """`NAMESPACE/NAME`."""
    has_load_balancer: bool = False
    addresses: tuple[str, ...] = ()
    """Those of the load balancer that packets still have when they arrive at a node."""
    port: int = 0
    """Its first TCP port; 0 if it has none."""
    port_name: str = ""
    node_port: int = 0
    is_local_only: bool = False
    """Its `externalTrafficPolicy` is `Local`: a node passes clients only to its own pods."""
    has_source_ranges: bool = False
    """It admits only certain clients."""
    endpoints: tuple[ExposedEndpoint, ...] = ()


def choose_services_to_knock_at(services: Sequence[ExposedService]) -> list[ExposedService]:
    """Return the first few Services of each kind that admit all clients over TCP."""
    usable = [one for one in services if one.port and not one.has_source_ranges]
    balanced = [one for one in usable if one.addresses]
    others = [one for one in usable if one.node_port and not one.addresses]
    return [*balanced[:_MOST_LOAD_BALANCERS], *others[:_MOST_NODE_PORTS]]


def keep_usable_endpoints(service: ExposedService) -> ExposedService:
    """Return a Service with the ready endpoints that this node uses: its own, and a few others."""
    ready = [one for one in service.endpoints if one.is_ready and one.port]
    others = [] if service.is_local_only else [one for one in ready if not one.is_here]
    return replace(
        service, endpoints=(*(one for one in ready if one.is_here), *others[:_MOST_ON_OTHER_NODES])
    )
