"""Takes this node out of the load balancers while it is out of service, and puts it back.

The label's value shows whose it is, so no second write can get lost. A label with any other value,
such as kubeadm's empty one, is never changed.
"""

from collections.abc import Callable, Collection
from contextlib import suppress
from dataclasses import dataclass
from typing import Final

from trialboot.cluster.api import MANAGER, MERGE, ApiClient, Body, ConflictError
from trialboot.cluster.exposed_services import list_exposed_services, read_endpoints
from trialboot.core.formats.json_tables import dict_or_empty
from trialboot.core.kubernetes.load_balancers import (
    EXCLUDED,
    do_endpoints_decide,
    does_address_need_this_node,
)

_MAX_SERVICES: Final = 50
"""The most Endpoints that are read, each time that the cordon is checked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Exclusion:
    """Whether a node is to leave the load balancers."""

    is_wanted: bool = False
    why_not: str = ""
    """Why a node that is out of service keeps its addresses, if it may have any."""


def read_exclusion(
    api: ApiClient, name: str, others: Collection[str] | None, *, has_node_failed: bool
) -> Exclusion:
    """Return whether a node may leave. See `do_endpoints_decide`. Raises `ClusterError`."""
    services = [one for one in list_exposed_services(api) if one.has_load_balancer]
    if others is not None and not others:
        return Exclusion(why_not="no other node can take them" if services else "")
    open_ones = [one for one in services if do_endpoints_decide(one, others)]
    if len(open_ones) > _MAX_SERVICES:
        return Exclusion(why_not=f"more than {_MAX_SERVICES} Services may need it")
    for service in (read_endpoints(api, one, name) for one in open_ones):
        if does_address_need_this_node(service, others, has_node_failed=has_node_failed):
            return Exclusion(why_not=f"{service.name} works through no other node")
    return Exclusion(is_wanted=True)


def get_exclusion_label(node: Body) -> object:
    """Return the value of a Node's label; None without the label."""
    return dict_or_empty(dict_or_empty(node.get("metadata")).get("labels")).get(EXCLUDED)


def write_exclusion_label(
    api: ApiClient, name: str, node: Body, is_wanted: Callable[[Body], bool]
) -> Body:
    """Set or remove our label, and return the Node. Raises `ClusterError`.

    A controller taints a Node as soon as it is cordoned, so a first conflict is normal.
    """
    path = f"/api/v1/nodes/{name}"

    def write(node: Body) -> Body:
        found = get_exclusion_label(node)
        if found not in (None, MANAGER) or (wanted := is_wanted(node)) == bool(found):
            return node
        version = dict_or_empty(node.get("metadata")).get("resourceVersion")
        metadata = {"resourceVersion": version, "labels": {EXCLUDED: MANAGER if wanted else None}}
        return api.patch(path, {"metadata": metadata}, MERGE)

    with suppress(ConflictError):
        return write(node)
    return write(api.get(path))
