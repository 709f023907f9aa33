"""Longhorn's objects in the fake API server: its nodes, volumes and replicas.

They have the fields that trialboot reads, with the values that Longhorn 1.12 writes.
"""

import re
from dataclasses import dataclass, field
from typing import Any, Final

from tests.fakes.kube_answers import Asked, Body, Refused, Success, failure, unknown
from trialboot.host.host import Host

API: Final = "/apis/longhorn.io/v1beta2"
NAMESPACE: Final = "longhorn-system"
KINDS: Final = {"nodes": "Node", "replicas": "Replica", "volumes": "Volume"}
GIB: Final = 1 << 30
_EARLIER, _LATER = "2026-11-22T12:00:00Z", "2026-11-22T13:00:00Z"
REPLICA_STATES: Final = {
    "good": (_EARLIER, "", "running"),
    "stopped": (_EARLIER, "", "stopped"),
    "failed": (_EARLIER, _LATER, "stopped"),
    "rebuilding": ("", "", "running"),
    "new": ("", "", "stopped"),
    "crashed": (_EARLIER, "", "error"),
    "unreachable": (_EARLIER, "", "unknown"),
}
"""`healthyAt`, `failedAt` and `currentState` of a replica."""
_TERM: Final = re.compile(r"(\w+)(?:(!?=)([-.\w]*)| in \(([-.,\w]+)\))(?:,|$)")


def run_longhorn_on(host: Host) -> None:
    """Leave on a host what the kubelet leaves of Longhorn's manager."""
    pod = f"{NAMESPACE}_longhorn-manager-htvr9_86e68402-12b6-4ddb-8055-6f79f9ff110e"
    host.path(f"/var/log/pods/{pod}").mkdir(parents=True, exist_ok=True)


@dataclass
class Longhorn:
    """Longhorn's objects by resource and name. Its first object installs it."""

    objects: dict[str, dict[str, Body]] = field(default_factory=dict)
    may_be_read: bool = True
    """The nodes have the ClusterRole for it."""

    def set_node(self, name: str, *, down: str = "", disk: str = "", **more: Any) -> None:
        """Create or replace a node with one disk.

        `down` and `disk` are the reasons why node and disk are not ready. `more` are fields of
        the node's spec, or numbers of the disk's status.
        """
        numbers = {key: more.pop(key) for key in [*more] if key.startswith("storage")}
        trouble = "NodeNotReady" if down else disk
        unready = "" if trouble == "DiskPressure" else trouble
        conditions = [_condition("Ready", unready), _condition("Schedulable", trouble)]
        status = {"conditions": conditions, "diskUUID": f"disk-{name}", "storageScheduled": 0}
        status |= {"storageMaximum": 0 if unready else 100 * GIB, **numbers}
        own = {"allowScheduling": True, "storageReserved": 30 * GIB, "tags": []}
        spec = {"allowScheduling": True, "disks": {"default": own}, "tags": [], **more}
        ready = [_condition("Ready", down)]
        self._add(
            "nodes", name, {}, spec, {"conditions": ready, "diskStatus": {"default": status}}
        )

    def set_volume(self, name: str, *replicas: str, claim: str = "", **spec: Any) -> None:
        """Create or replace a volume. A replica is `NODE`, or `NODE:STATE` of `REPLICA_STATES`."""
        namespace, _, pvc = claim.partition("/")
        spec = {"numberOfReplicas": len(replicas), "size": str(GIB), **spec}
        status = {"kubernetesStatus": {"namespace": namespace, "pvcName": pvc}}
        self._add("volumes", name, {"longhornvolume": name}, spec, status)
        for old in [one for one in self.objects["replicas"] if one.startswith(f"{name}-r-")]:
            del self.objects["replicas"][old]
        for number, replica in enumerate(replicas):
            node, _, state = replica.partition(":")
            healthy_at, failed_at, process = REPLICA_STATES[state or "good"]
            own = {"active": True, "nodeID": node, "diskID": node and f"disk-{node}"}
            own |= {"healthyAt": healthy_at, "failedAt": failed_at}
            labels = {"longhornnode": node, "longhornvolume": name}
            self._add("replicas", f"{name}-r-{number}", labels, own, {"currentState": process})

    def answer(self, node: str, asked: Asked) -> Success:
        """Answer a node's request for a list, or raise `Refused`."""
        resource = asked.path.removeprefix(f"{API}/")
        if resource not in KINDS or asked.query.get("resourceVersion") != "0":
            raise unknown(f"what is said to {asked.target}")
        if not self.may_be_read:
            what = f'resource "{resource}" in API group "longhorn.io" at the cluster scope'
            who = f'User "system:node:{node}"'
            why = f"{resource}.longhorn.io is forbidden: {who} cannot list {what}"
            raise failure(403, why, group="longhorn.io", kind=resource)
        if not self.objects:
            raise Refused(404, "404 page not found\n")
        terms = _parse_selector(asked.query.get("labelSelector", ""))
        items = [
            one
            for _, one in sorted(self.objects[resource].items())
            if all(
                (one["metadata"]["labels"].get(key) in some) == is_in for key, some, is_in in terms
            )
        ]
        return Success(200, {"kind": f"{KINDS[resource]}List", "items": items})

    def _add(self, resource: str, name: str, labels: Body, spec: Body, status: Body) -> None:
        self.objects = self.objects or {each: {} for each in KINDS}
        self.objects[resource][name] = {
            "apiVersion": API.removeprefix("/apis/"),
            "kind": KINDS[resource],
            "metadata": {"name": name, "namespace": NAMESPACE, "labels": labels},
            "spec": spec,
            "status": status,
        }


def _condition(kind: str, why_not: str) -> Body:
    return {"type": kind, "status": "False" if why_not else "True", "reason": why_not}


def _parse_selector(selector: str) -> list[tuple[str, set[str], bool]]:
    """Return each term's label and values, and whether the label must have one of them."""
    if _TERM.sub("", selector):
        raise unknown(f"what the selector {selector} matches")
    return [
        (key, set((values or value).split(",")), operator != "!=")
        for key, operator, value, values in _TERM.findall(selector)
    ]
