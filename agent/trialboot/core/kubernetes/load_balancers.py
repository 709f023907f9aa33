"""Decides whether a node that is out of service may leave the load balancers.

MetalLB ignores a cordon, so clients would reach a node on trial, and stay on a broken one. Like
the clouds' controllers, it skips a Node that has the label `EXCLUDED`. That label covers all
Services, so a single address that no other node could serve keeps it off.

A kubelet may not read MetalLB's objects. So an advertisement that selects only this node is not
seen, and its addresses are away for as long as the node has the label.
"""

from collections.abc import Collection
from typing import Final

from trialboot.core.sample.exposed_services import ExposedService

EXCLUDED: Final = "node.kubernetes.io/exclude-from-external-load-balancers"


def do_endpoints_decide(service: ExposedService, others: Collection[str] | None) -> bool:
    """Return whether only a Service's endpoints can show that another node may serve it.

    `others` are the other nodes that are in service and in the load balancers; None without the
    right to list Nodes.
    """
    return service.has_load_balancer and (service.is_local_only or others is None)


def does_address_need_this_node(
    service: ExposedService, others: Collection[str] | None, *, has_node_failed: bool
) -> bool:
    """Return whether a Service that `do_endpoints_decide` works through no other node.

    Until the node has failed, its pods that are not ready count too: they are still starting.
    """
    usable = (x for x in service.endpoints if x.is_here or not service.is_local_only)
    works_here = any(x.is_ready or (x.is_here and not has_node_failed) for x in usable)
    nodes = {x.node for x in service.endpoints if x.is_ready and x.node and not x.is_here}
    return works_here and not (nodes if others is None else nodes.intersection(others))
