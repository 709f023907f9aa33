"""Reads the Longhorn volumes that have a replica on this node. The right to do so is optional.

Each list comes from the API server's cache, selected by Longhorn's labels, so the cost follows the
replicas of this node and not the volumes of the cluster. Longhorn 1.5 to 1.12 are covered.
"""

import http.client
import re
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final
from urllib.parse import urlencode

from trialboot.cluster.api import ApiClient, Body, raise_for_status
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.kubernetes.replicated_volumes import (
    Replica,
    ReplicaState,
    ReplicatedVolume,
    find_nodes_that_repair_awaits,
)
from trialboot.host.host import Host

GROUP, VERSION = "longhorn.io", "v1beta2"
RESOURCES: Final = ("nodes", "replicas", "volumes")
VOLUMES_PER_REQUEST: Final = 100
MAX_NODES_READ: Final = 8
"""How many nodes' volumes a repair reads, to find out whether these nodes wait for each other."""
_PATIENCE: Final = 3.0
"""Seconds for which a list is asked for again. Other requests of the poll may need the rest."""
_POD_LOGS: Final = "/var/log/pods"
_LONGHORN_POD: Final = re.compile(r"[^_]+_(longhorn-manager-\w{5}|instance-manager-[0-9a-f]{32})_")
_NODE_LABEL, _VOLUME_LABEL = "longhornnode", "longhornvolume"


class _NotOfferedError(RefusedError):
    """The cluster does not let nodes read Longhorn, or does not have this version of its API."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Disk:
    """A disk on which the operator allows new replicas."""

    node: str
    node_tags: frozenset[str]
    tags: frozenset[str]
    room: float
    """The bytes that can still be given to replicas; infinite if that is not known."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _StorageNodes:
    """What Longhorn says of its nodes."""

    up: frozenset[str]
    gone: frozenset[str]
    """Their Nodes are deleted. Longhorn keeps its own object of each, with its disks."""
    unready_disks: frozenset[str]
    disks: tuple[_Disk, ...]


def is_longhorn_node(host: Host) -> bool:
    """Return whether this node has a pod of Longhorn, by the names of the kubelet's logs."""
    try:
        return any(_LONGHORN_POD.match(pod.name) for pod in host.path(_POD_LOGS).iterdir())
    except OSError:
        return False


def read_replicated_volumes(
    api: ApiClient, node: str, *, is_repair: bool = False
) -> tuple[ReplicatedVolume, ...] | Unknown:
    """Return the volumes that should have several replicas, and have one on this node.

    For a repair, add those of the nodes that it would wait for. The result is unknown if nodes may
    not read Longhorn. Any other failure raises `ClusterError`.
    """
    try:
        return _read_volumes(api, node, is_repair=is_repair)
    except _NotOfferedError as error:
        return Unknown(str(error))


def why_longhorn_is_unreadable(api: ApiClient) -> str:
    """Return why this node cannot read Longhorn; empty if it can. Raises `ClusterAwayError`."""
    try:
        for resource in RESOURCES:
            _list(api, resource, f"{_VOLUME_LABEL}=,{_VOLUME_LABEL}!=")  # it matches nothing
    except RefusedError as error:
        return str(error)
    return ""


def _read_volumes(api: ApiClient, node: str, *, is_repair: bool) -> tuple[ReplicatedVolume, ...]:
    names = _list_volume_names(api, node)
    if not names:
        return ()
    nodes = _parse_nodes(_list(api, "nodes"))
    volumes, read = [*_read_named_volumes(api, names, nodes)], {node}
    while is_repair and len(read) < MAX_NODES_READ:
        other = min(find_nodes_that_repair_awaits(volumes, node) - read, default="")
        if not other:
            break
        more = _list_volume_names(api, other) - names
        volumes += _read_named_volumes(api, more, nodes)
        names, read = names | more, read | {other}
    return tuple(volumes)


def _list_volume_names(api: ApiClient, node: str) -> set[str]:
    return set(map(_get_volume_name, _list(api, "replicas", f"{_NODE_LABEL}={node}"))) - {""}


def _read_named_volumes(
    api: ApiClient, names: Collection[str], nodes: _StorageNodes
) -> Iterator[ReplicatedVolume]:
    ordered = sorted(names)
    for start in range(0, len(ordered), VOLUMES_PER_REQUEST):
        selector = f"{_VOLUME_LABEL} in ({','.join(ordered[start : start + VOLUMES_PER_REQUEST])})"
        replicas: dict[str, list[Body]] = {}
        for replica in _list(api, "replicas", selector):
            replicas.setdefault(_get_volume_name(replica), []).append(replica)
        for found in _list(api, "volumes", selector):
            volume = _parse_volume(found, replicas.get(_get_volume_name(found), ()), nodes)
            if volume.wanted > 1 and not _is_being_deleted(found):
                yield volume


def _list(api: ApiClient, resource: str, selector: str = "") -> list[Body]:
    """Return Longhorn's objects of one kind, from any namespace. Raises `ClusterError`."""
    query = urlencode({"labelSelector": selector, "resourceVersion": 0})
    answer = api.request("GET", f"/apis/{GROUP}/{VERSION}/{resource}?{query}", patience=_PATIENCE)
    if answer.status == http.client.FORBIDDEN:
        raise _NotOfferedError(f"nodes have no right to list {resource}.{GROUP}")
    if answer.status == http.client.NOT_FOUND:
        raise _NotOfferedError(f"the API server does not know {resource}.{VERSION}.{GROUP}")
    items = raise_for_status(answer).body.get("items")
    if not isinstance(items, list):
        raise ClusterAwayError(f"what answered under the API server's address sent no {resource}")
    return dicts_or_empty(items)


def _parse_volume(volume: Body, every: Sequence[Body], nodes: _StorageNodes) -> ReplicatedVolume:
    spec = _get(volume, "spec")
    wanted = _to_number(spec.get("numberOfReplicas"))
    # A migration or an upgrade of the engine adds an inactive twin to each replica.
    active = [one for one in every if _get(one, "spec").get("active")]
    # Up to 1.6, Longhorn replaces a deleted replica at once, with one that may find no node.
    found = (_parse_replica(one, nodes) for one in active if _get(one, "spec").get("nodeID"))
    placed = tuple(one for one in found if one.node not in nodes.gone)
    places = _find_places(spec, nodes) - nodes.gone if len(placed) < wanted else set()
    claim = _get(volume, "status", "kubernetesStatus")
    return ReplicatedVolume(
        name=f"{claim.get('namespace')}/{claim['pvcName']}"
        if claim.get("pvcName")
        else _get_volume_name(volume),
        wanted=wanted,
        replicas=placed,
        places=tuple(sorted(places - {one.node for one in placed})),
    )


def _parse_replica(replica: Body, nodes: _StorageNodes) -> Replica:
    """Parse a replica. Longhorn empties `failedAt` and `healthyAt` when it begins a rebuild."""
    spec, process = _get(replica, "spec"), str(_get(replica, "status").get("currentState"))
    is_running, node = process == "running", str(spec["nodeID"])
    has_no_disk = not is_running and str(spec.get("diskID")) in nodes.unready_disks
    has_failed = spec.get("failedAt") or process in {"error", "unknown"}
    if has_failed or has_no_disk or _is_being_deleted(replica):
        state = ReplicaState.LOST
    elif spec.get("healthyAt"):
        state = ReplicaState.GOOD
    else:
        state = ReplicaState.REBUILDING if is_running else ReplicaState.LOST
    return Replica(
        node=node, state=state, is_running=is_running, is_node_down=node not in nodes.up
    )


def _find_places(volume: Body, nodes: _StorageNodes) -> set[str]:
    """Return the nodes that could take a replica of a volume, were they all in service."""
    return {
        disk.node
        for disk in nodes.disks
        if _to_tags(volume.get("nodeSelector")) <= disk.node_tags
        and _to_tags(volume.get("diskSelector")) <= disk.tags
        and _to_number(volume.get("size")) <= disk.room
    }


def _parse_nodes(nodes: Sequence[Body]) -> _StorageNodes:
    statuses = [
        dict_or_empty(disk)
        for node in nodes
        for disk in _get(node, "status", "diskStatus").values()
    ]
    return _StorageNodes(
        up=frozenset(_get_name(node) for node in nodes if _is_up(node)),
        gone=frozenset(
            _get_name(node) for node in nodes if _get_ready_reason(node) == "KubernetesNodeGone"
        ),
        unready_disks=frozenset(
            str(disk.get("diskUUID")) for disk in statuses if not _has_condition(disk, "Ready")
        ),
        disks=tuple(disk for node in nodes for disk in _parse_disks(node)),
    )


def _is_up(node: Body) -> bool:
    """Return whether a node serves its replicas, as one that is short of memory still does."""
    is_ready = _has_condition(_get(node, "status"), "Ready")
    return is_ready or _get_ready_reason(node) == "KubernetesNodePressure"


def _get_ready_reason(node: Body) -> object:
    return _find_condition(_get(node, "status"), "Ready").get("reason")


def _parse_disks(node: Body) -> Iterator[_Disk]:
    spec = _get(node, "spec")
    for name in _get(spec, "disks") if spec.get("allowScheduling") else ():
        disk = _get(spec, "disks", name)
        if disk.get("allowScheduling"):
            yield _Disk(
                node=_get_name(node),
                node_tags=_to_tags(spec.get("tags")),
                tags=_to_tags(disk.get("tags")),
                room=_estimate_room(disk, _get(node, "status", "diskStatus", name)),
            )


def _estimate_room(spec: Body, status: Body) -> float:
    """Return `_Disk.room`. A disk that is schedulable beyond its size is over-provisioned."""
    if not _has_condition(status, "Ready"):
        return inf
    if not _has_condition(status, "Schedulable"):
        return 0
    given = _to_number(spec.get("storageReserved")) + _to_number(status.get("storageScheduled"))
    room = _to_number(status.get("storageMaximum")) - given
    return inf if room < 0 else room


def _has_condition(status: Body, kind: str) -> bool:
    return _find_condition(status, kind).get("status") == "True"


def _find_condition(status: Body, kind: str) -> Body:
    conditions = dicts_or_empty(status.get("conditions"))
    return next((one for one in conditions if one.get("type") == kind), {})


def _is_being_deleted(found: Body) -> bool:
    return bool(_get(found, "metadata").get("deletionTimestamp"))


def _get_volume_name(found: Body) -> str:
    return str(_get(found, "metadata", "labels").get(_VOLUME_LABEL, ""))


def _get_name(found: Body) -> str:
    return str(_get(found, "metadata").get("name"))


def _get(found: Body, *keys: str) -> Body:
    """Return the table at these keys; an empty one if there is none."""
    for key in keys:
        found = dict_or_empty(found.get(key))
    return found


def _to_tags(value: object) -> frozenset[str]:
    return frozenset(map(str, value)) if isinstance(value, list) else frozenset()


def _to_number(value: object) -> int:
    """Return a count or a size, which Longhorn writes as a number or as text; else 0."""
    return int(str(value)) if re.fullmatch(r"[0-9]{1,20}", str(value)) else 0
