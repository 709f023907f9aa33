"""What the fake API server knows: Nodes, their pods, two Services, Events, and the fleet's board.

It answers what trialboot asks, as a real kube-apiserver does: `tests/system/twins.py` compares
them. Anything else it does not know, and says so: a fake that says yes is a defect.
"""

import copy
import json
import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import Any, Final

from tests.fakes import kube_longhorn
from tests.fakes.kube_answers import (
    Asked,
    Body,
    Refused,
    Success,
    failure,
    not_found,
    stale,
    unknown,
)
from tests.fakes.kube_evictions import DisruptionBudget

MERGE: Final = "application/merge-patch+json"
STRATEGIC: Final = "application/strategic-merge-patch+json"
USER: Final = "system:node:"
BOARD, NAMESPACE = "trialboot-fleet", "trialboot-system"
BOARD_PATH: Final = f"/api/v1/namespaces/{NAMESPACE}/configmaps/{BOARD}"
VERSION: Final = {"major": "1", "minor": "34"}

SYSTEM: Final = "/api/v1/namespaces/kube-system"
_DEFAULT: Final = "/api/v1/namespaces/default"
_API_SERVICE: Final = {
    "kind": "Service",
    "metadata": {"name": "kubernetes"},
    "spec": {"clusterIP": "10.96.0.1", "ports": [{"port": 443}]},
}
_LABEL_VALUE: Final = re.compile(r"(([A-Za-z0-9][-A-Za-z0-9_.]{0,61})?[A-Za-z0-9])?")
_TABLE: Final = "application/json;as=Table;v=v1;g=meta.k8s.io"
_PROTECTED: Final = re.compile(
    '"(trying|worse|refused|unwell|doubted|(upgrade|failure) of packages)"'
)
_EVENTS: Final = "/api/v1/namespaces/default/events"
_BUDGETS: Final = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"


@dataclass
class Pods:
    """All pods by name, and what has become of them since the cluster began."""

    now: Callable[[], str]
    next_version: Callable[[], str]
    found: dict[str, Body] = field(default_factory=dict)
    changes: list[tuple[int, Body | None, Body | None]] = field(default_factory=list)
    """The version of each change, and the pod before and after it."""
    budgets: dict[str, DisruptionBudget] = field(default_factory=dict)

    def add(
        self,
        name: str,
        node: str = "",
        *,
        owner: str = "ReplicaSet",
        size: int = 0,
        volume: Body | None = None,
    ) -> None:
        """Create a pod that runs on a node, or waits for one. `Node` owns static pods."""
        of = {"apiVersion": "apps/v1", "kind": owner, "name": f"{name}-owner", "uid": "1"}
        metadata: Body = {"name": name, "namespace": "default", "ownerReferences": [of]}
        metadata["labels"] = {"app": name.partition("-")[0]}
        if owner == "Node":
            metadata["annotations"] = {"kubernetes.io/config.mirror": "x"}
        elif size:
            metadata["annotations"] = {"padding": "x" * size}
        status = {"phase": "Running" if node else "Pending", "conditions": []}
        spec: Body = {"nodeName": node} if node else {}
        if volume:
            spec["volumes"] = [{"name": "data", **volume}]
        spec["restartPolicy"] = "Never" if owner == "Job" else "Always"
        self._keep(name, {"metadata": metadata, "spec": spec, "status": status})

    def change(self, name: str, patch: Mapping[str, Body]) -> None:
        """Change parts of a pod, as a scheduler binds it, or its kubelet reports it."""
        pod = copy.deepcopy(self.found[name])
        for part, values in patch.items():
            pod[part].update(values)
        self._keep(name, pod)

    def report_ready(self, name: str) -> None:
        """Report that a pod is Ready, as its kubelet does."""
        ready = {"type": "Ready", "status": "True"}
        self.change(name, {"status": {"conditions": [ready]}})

    def set_budget(self, name: str, budget: DisruptionBudget) -> None:
        """Create or replace a PodDisruptionBudget, with the status that its controller finds."""
        self.budgets[name] = budget

    def evict(self, name: str) -> None:
        """Ask a pod to end, as the Eviction API does. It is there until `end`."""
        if "deletionTimestamp" in self.found[name]["metadata"]:
            return
        why = {"type": "DisruptionTarget", "status": "True", "reason": "EvictionByEvictionAPI"}
        why["lastTransitionTime"] = self.now()
        self.change(name, {"status": {"conditions": [why]}})
        self.change(name, {"metadata": {"deletionTimestamp": self.now()}})

    def end(self, name: str) -> None:
        """Delete a pod, as its kubelet does once all of its containers have ended."""
        self.change(name, {"metadata": {"deletionTimestamp": self.now()}})
        last = copy.deepcopy(self.found.pop(name))
        last["metadata"]["resourceVersion"] = self.next_version()
        self.changes.append((int(last["metadata"]["resourceVersion"]), last, None))

    def drained(self, node: str) -> list[str]:
        """The pods that `kubectl drain --ignore-daemonsets` evicts."""
        return [
            name
            for name, pod in self.found.items()
            if pod["spec"].get("nodeName") == node
            and pod["metadata"]["ownerReferences"][0]["kind"] not in {"DaemonSet", "Node"}
        ]

    def listed(self, query: Mapping[str, str], version: str) -> Body:
        """Return a page of pods. The cache, which answers for version 0, ignores the limit."""
        terms = query["fieldSelector"].split(",")
        after, is_cached = query.get("continue", ""), query.get("resourceVersion") == "0"
        if after and "resourceVersion" in query:
            raise unknown("a later page with a version")
        items = [
            pod
            for name, pod in sorted(self.found.items())
            if name > after and all(_has_field(pod, term) for term in terms)
        ]
        metadata, limit = {"resourceVersion": version}, int(query.get("limit", 0))
        if 0 < limit < len(items) and not is_cached:
            items = items[:limit]
            metadata["continue"] = items[-1]["metadata"]["name"]
        return {"kind": "PodList", "metadata": metadata, "items": items}

    def watched(self, node: str, since: int) -> str:
        """The answer to a watch of the pods of a node: all changes since a version, a line each.

        A real watch then goes on until its time is over.
        """
        changes = [change for version, *change in self.changes if version > since]
        told = (_event(node, before, after) for before, after in changes)
        return "".join(f"{json.dumps(event)}\n" for event in told if event)

    def _keep(self, name: str, pod: Body) -> None:
        pod["metadata"]["resourceVersion"] = self.next_version()
        before, self.found[name] = self.found.get(name), pod
        self.changes.append((int(pod["metadata"]["resourceVersion"]), before, pod))


def _has_field(pod: Body, term: str) -> bool:
    """Return whether a pod matches a term of a field selector, such as `status.phase!=Failed`."""
    key, value = term.split("=")
    part, name = key.removesuffix("!").split(".")
    return (pod[part].get(name) == value) != key.endswith("!")


def _event(node: str, before: Body | None, after: Body | None) -> Body | None:
    was, is_here = (
        pod is not None and pod["spec"].get("nodeName") == node for pod in (before, after)
    )
    if is_here:
        return {"type": "MODIFIED" if was else "ADDED", "object": after}
    return {"type": "DELETED", "object": before} if was else None


@dataclass
class Cluster:
    """A cluster, and the rules by which nodes and people change it."""

    now: Callable[[], str]
    nodes: dict[str, Body] = field(default_factory=dict)
    events: dict[str, Body] = field(default_factory=dict)
    board: Body | None = None
    """The ConfigMap of the fleet."""
    has_role: bool = False
    """The nodes may read and change the board."""
    may_read_nodes: bool = True
    """With that role they may also read other Nodes."""
    dns: Body | None = None
    """The Service of the cluster's DNS."""
    dns_endpoints: Body | None = None
    exposed: dict[str, tuple[Body, Body]] = field(default_factory=dict)
    """The LoadBalancer and NodePort Services of the namespace `default`, with their Endpoints."""
    longhorn: kube_longhorn.Longhorn = field(default_factory=kube_longhorn.Longhorn)
    pods: Pods = field(init=False)
    version: int = 200

    def __post_init__(self) -> None:
        self.pods = Pods(now=self.now, next_version=self.next_version)

    def next_version(self) -> str:
        self.version += 1
        return str(self.version)

    # --- what people do

    def add_node(self, name: str) -> None:
        """Register a Node, which is Ready."""
        at = "2026-11-22T12:50:12Z"
        ready = {"type": "Ready", "status": "True", "reason": "KubeletReady", "message": "fake"}
        ready |= {"lastHeartbeatTime": at, "lastTransitionTime": at}
        self.nodes[name] = {
            "kind": "Node",
            "apiVersion": "v1",
            "metadata": {"name": name, "resourceVersion": self.next_version()},
            "spec": {},
            "status": {"conditions": [ready]},
        }

    def report_boot(self, name: str, boot: str) -> None:
        """Report the id of a boot, as the kubelet does once it has started."""
        self._keep_node(name, {"status": {"nodeInfo": {"bootID": boot}}}, "kubelet")

    def report_addresses(self, name: str, addresses: list[Body]) -> None:
        """Report a Node's addresses, as the kubelet does."""
        self._keep_node(name, {"status": {"addresses": addresses}}, "kubelet")

    def set_dns(self, address: str, *backends: str) -> None:
        """Create the Service of the cluster's DNS anew, with these ready endpoints."""
        metadata = {"name": "kube-dns", "labels": {"k8s-app": "kube-dns"}}
        ports = [{"port": 53, "protocol": "UDP"}]
        spec = {"clusterIP": address, "ports": ports}
        self.dns = {"kind": "Service", "metadata": metadata, "spec": spec}
        identified = {**metadata, "uid": self.next_version()}
        self.dns_endpoints = {"kind": "Endpoints", "metadata": identified}
        if backends:
            addresses = [{"ip": backend} for backend in backends]
            self.dns_endpoints["subsets"] = [{"addresses": addresses, "ports": ports}]

    def expose(
        self,
        name: str,
        *nodes: str,
        starting: str = "",
        address: str = "192.0.2.1",
        **spec: object,
    ) -> None:
        """Create a LoadBalancer Service with a ready pod on each node, and one that starts."""
        metadata = {"name": name, "namespace": "default", "creationTimestamp": self.now()}
        ports = [{"port": 80, "nodePort": 30080, "protocol": "TCP"}]
        status = {"loadBalancer": {"ingress": [{"ip": address}]} if address else {}}
        spec = {"type": "LoadBalancer", "ports": ports, **spec}
        subset: Body = {"ports": [{"port": 8080, "protocol": "TCP"}]}
        subset["addresses"] = [{"ip": f"10.244.{n}.5", "nodeName": x} for n, x in enumerate(nodes)]
        if starting:
            subset["notReadyAddresses"] = [{"ip": "10.244.99.5", "nodeName": starting}]
        endpoints = {"kind": "Endpoints", "metadata": metadata, "subsets": [subset]}
        self.exposed[name] = {"metadata": metadata, "spec": spec, "status": status}, endpoints

    def change_node(self, name: str, patch: Body, manager: str) -> None:
        """Patch a Node, past all rules."""
        self._keep_node(name, patch, manager)

    def add_board(self, data: Mapping[str, str]) -> None:
        """Apply the manifest of the fleet to a cluster whose board has these data."""
        metadata = {"name": BOARD, "namespace": NAMESPACE, "resourceVersion": self.next_version()}
        metadata["uid"] = self.board["metadata"]["uid"] if self.board else self.next_version()
        self.board = {"kind": "ConfigMap", "apiVersion": "v1", "metadata": metadata}
        if data:
            self.board["data"] = dict(data)
        self.has_role = True

    def change_board(self, data: Mapping[str, str | None]) -> None:
        """Write entries and settings, past all rules; None deletes one."""
        self._keep_board(data)

    # --- what nodes ask

    def answer(self, user: str, asked: Asked) -> Success:
        """Answer a node, or raise `Refused`."""
        node = user.removeprefix(USER)
        own = f"/api/v1/nodes/{node}"
        answers: Mapping[tuple[str, str], Callable[[str, Asked], Success]] = {
            ("GET", "/version"): lambda _node, _asked: Success(200, VERSION),
            ("POST", "/apis/authentication.k8s.io/v1/selfsubjectreviews"): self._review,
            ("GET", own): self._get_node,
            ("PATCH", own): self._patch_node,
            ("PATCH", f"{own}/status"): self._patch_node,
            ("POST", _EVENTS): self._create_event,
            ("GET", "/api/v1/pods"): self._get_pods,
            ("GET", _BUDGETS): self._list_budgets,
            ("GET", f"{_DEFAULT}/services/kubernetes"): lambda *_: Success(200, _API_SERVICE),
            ("GET", f"{_DEFAULT}/endpoints/kubernetes"): self._get_endpoints,
            ("GET", f"{SYSTEM}/services"): self._list_dns,
            ("GET", f"{SYSTEM}/endpoints/kube-dns"): self._get_endpoints,
            ("GET", "/api/v1/services"): self._list_exposed,
            **{("GET", f"{_DEFAULT}/endpoints/{x}"): self._get_endpoints for x in self.exposed},
            ("GET", BOARD_PATH): self._get_board,
            ("PATCH", BOARD_PATH): self._patch_board,
        }
        answer = answers.get((asked.method, asked.path))
        if answer is None and asked.method == "GET" and asked.path.startswith("/api/v1/nodes"):
            answer = self._read_other_nodes
        if asked.method == "GET" and asked.path.startswith(kube_longhorn.API):
            answer = self.longhorn.answer
        if answer is None or node == user:
            raise unknown(f"what {user} is told for {asked.method} {asked.path}")
        return answer(node, asked)

    def _review(self, node: str, _asked: Asked) -> Success:
        groups = ["system:nodes", "system:authenticated"]
        info = {"username": f"{USER}{node}", "groups": groups}
        return Success(201, {"kind": "SelfSubjectReview", "status": {"userInfo": info}})

    def _get_node(self, name: str, _asked: Asked) -> Success:
        if name not in self.nodes:
            raise not_found(name, "nodes")
        return Success(200, self.nodes[name])

    def _read_other_nodes(self, node: str, asked: Asked) -> Success:
        """Answer for another Node, for all that have a label, or with the table of all."""
        if not (self.has_role and self.may_read_nodes):
            why = (
                f'nodes is forbidden: User "{USER}{node}" cannot list resource "nodes" in API '
                f"group \"\" at the cluster scope: node '{node}' cannot read all nodes, only its "
                "own Node object"
            )
            raise failure(403, why, kind="nodes")
        if name := asked.path.removeprefix("/api/v1/nodes").lstrip("/"):
            return self._get_node(name, asked)
        if asked.accept == _TABLE:
            without = asked.query.get("labelSelector", "").removeprefix("!")
            columns = [{"name": x} for x in ("Name", "Status", "Internal-IP", "External-IP")]
            rows = [
                {"cells": [name, _status_column(one), *_address_columns(one)]}
                for name, one in self.nodes.items()
                if without not in one["metadata"].get("labels", {})
            ]
            return Success(200, {"kind": "Table", "columnDefinitions": columns, "rows": rows})
        label = asked.query["labelSelector"]
        found = [one for one in self.nodes.values() if label in one["metadata"].get("labels", {})]
        return Success(200, {"kind": "NodeList", "items": found})

    def _patch_node(self, name: str, asked: Asked) -> Success:
        """Change what trialboot, kubectl and the kubelet change: cordon, labels, conditions."""
        self._get_node(name, asked)
        patch, is_status = asked.body or {}, asked.path.endswith("/status")
        _refuse_others(patch, {"status"} if is_status else {"metadata", "spec"})
        _refuse_others(patch.get("metadata", {}), {"resourceVersion", "annotations", "labels"})
        _refuse_odd_labels(patch.get("metadata", {}).get("labels", {}))
        _refuse_others(patch.get("spec", {}), {"unschedulable"})
        if is_status and asked.content_type != STRATEGIC:
            raise unknown("a patch that replaces all conditions")
        _refuse_stale(self.nodes[name], patch)
        manager = asked.query.get("fieldManager", "kubectl")  # which does not say who it is
        return Success(200, self._keep_node(name, patch, manager))

    def _create_event(self, _node: str, asked: Asked) -> Success:
        event = {**(asked.body or {}), "eventTime": None}
        name = event["metadata"]["name"]
        if name in self.events:
            why = f'events "{name}" already exists'
            raise failure(409, why, reason="AlreadyExists", name=name, kind="events")
        event["metadata"] = {**event["metadata"], "resourceVersion": self.next_version()}
        self.events[name] = event
        return Success(201, event)

    def _get_pods(self, node: str, asked: Asked) -> Success:
        own = f"spec.nodeName={node}"
        if asked.query.get("fieldSelector", "").partition(",")[0] != own:
            raise unknown("what is said to who wants the pods of others")
        if "watch" in asked.query:
            return Success(200, self.pods.watched(node, int(asked.query["resourceVersion"])))
        return Success(200, self.pods.listed(asked.query, str(self.version)))

    def _list_budgets(self, _node: str, _asked: Asked) -> Success:
        items = [budget.to_object(name) for name, budget in sorted(self.pods.budgets.items())]
        return Success(200, {"kind": "PodDisruptionBudgetList", "items": items})

    def _list_dns(self, _node: str, asked: Asked) -> Success:
        if asked.query.get("labelSelector") != "k8s-app=kube-dns":
            raise unknown("other Services than that of DNS")
        return Success(200, {"kind": "ServiceList", "items": [self.dns] if self.dns else []})

    def _list_exposed(self, _node: str, _asked: Asked) -> Success:
        return Success(
            200, {"kind": "ServiceList", "items": [x for x, _ in self.exposed.values()]}
        )

    def _get_endpoints(self, _node: str, asked: Asked) -> Success:
        """Answer as an API server on the loopback address does, which has no endpoint itself."""
        name = asked.path.rpartition("/")[2]
        if name in self.exposed:
            return Success(200, self.exposed[name][1])
        if name != "kube-dns" or self.dns_endpoints is None:
            raise not_found(name, "endpoints")
        return Success(200, self.dns_endpoints)

    def _get_board(self, node: str, asked: Asked) -> Success:
        if not self.has_role:
            verb = asked.method.lower()
            whose = 'resource "configmaps" in API group "" in the namespace'
            why = "can only read resources of this type"
            if verb == "get":
                why = f"no relationship found between node '{node}' and this object"
            text = f'User "{USER}{node}" cannot {verb} {whose} "{NAMESPACE}": {why}'
            raise _forbidden(403, text)
        if self.board is None:
            raise not_found(BOARD, "configmaps")
        if asked.accept == _TABLE:
            version = {"resourceVersion": self.board["metadata"]["resourceVersion"]}
            return Success(200, {"kind": "Table", "metadata": version})
        return Success(200, self.board)

    def _patch_board(self, node: str, asked: Asked) -> Success:
        """Change an entry, as the admission policy of the manifest lets a node do."""
        self._get_board(node, asked)
        patch = asked.body or {}
        _refuse_others(patch, {"metadata", "data"})
        _refuse_others(patch.get("metadata", {}), {"resourceVersion"})
        _refuse_stale(self.board or {}, patch)
        for key in patch["data"].keys() - {f"node.{node}"}:
            why = "denied request: a node writes only its own entry"
            if patch["data"][key] is None:
                old = (self.board or {})["data"][key]
                if (
                    key.startswith("node.")
                    and old.startswith('{"is":"')
                    and not _PROTECTED.search(old)
                ):
                    continue
                why = "denied request: a node removes only its own entry, or a success"
            text = f"ValidatingAdmissionPolicy '{BOARD}' with binding '{BOARD}' {why}"
            raise _forbidden(422, text, causes=[{"message": text}])
        self._keep_board(patch["data"])
        return self._get_board(node, asked)

    def _keep_node(self, name: str, patch: Body, manager: str) -> Body:
        old = self.nodes[name]
        new = _patched(old, patch)
        if new != old:
            _own_cordon(old, new, manager, self.now())
            new["metadata"]["resourceVersion"] = self.next_version()
            self.nodes[name] = new
        return new

    def _keep_board(self, data: Mapping[str, str | None]) -> Body:
        assert self.board is not None
        new = _patched(self.board, {"data": dict(data)})
        if new != self.board:
            new["metadata"]["resourceVersion"] = self.next_version()
            self.board = new
        return new


def _patched(old: Body, patch: Body) -> Body:
    """Return the object after the patch, without what has become empty."""
    new = copy.deepcopy(old)
    _merge(new, patch)
    new["metadata"]["resourceVersion"] = old["metadata"]["resourceVersion"]
    for table, key in (
        (new["metadata"], "annotations"),
        (new["metadata"], "labels"),
        (new, "data"),
    ):
        if not table.get(key, True):
            del table[key]
    return new


def _merge(target: Body, patch: Body) -> None:
    for key, value in patch.items():
        if value is None:
            target.pop(key, None)
        elif isinstance(value, dict):
            _merge(target.setdefault(key, {}), value)
        elif key == "conditions":
            target[key] = _merged(target[key], value)
        else:
            target[key] = value


def _merged(old: list[Body], changed: list[Body]) -> list[Body]:
    """Return the conditions after a strategic patch, where new ones come first."""
    deleted = {condition["type"] for condition in changed if condition.get("$patch") == "delete"}
    old, changed = ([one for one in some if one["type"] not in deleted] for some in (old, changed))
    by_type = {condition["type"]: condition for condition in old}
    new = [condition for condition in changed if condition["type"] not in by_type]
    for condition in changed:
        by_type.get(condition["type"], {}).update(condition)
    return [*new, *old]


def _own_cordon(old: Body, new: Body, manager: str, now: str) -> None:
    """Keep in managedFields who has set `spec.unschedulable`: nothing else there is asked for."""
    before, after = (node["spec"].get("unschedulable") for node in (old, new))
    if before != after:
        owned = {"f:spec": {"f:unschedulable": {}}}
        owner = {"manager": manager, "operation": "Update", "time": now, "fieldsV1": owned}
        new["metadata"]["managedFields"] = [owner] if after else []


def _refuse_others(table: Mapping[str, Any], known: set[str]) -> None:
    if odd := sorted(table.keys() - known):
        raise unknown(f"what becomes of {', '.join(odd)}")


def _refuse_odd_labels(labels: Mapping[str, str | None]) -> None:
    for key, value in labels.items():
        is_allowed = key.startswith(("trialboot.io/", "node.kubernetes.io/"))
        if not is_allowed or not _LABEL_VALUE.fullmatch(value or ""):
            raise unknown(f"what becomes of the label {key}={value}")


def _refuse_stale(old: Body, patch: Body) -> None:
    version = old["metadata"]["resourceVersion"]
    if patch.get("metadata", {}).get("resourceVersion", version) != version:
        raise stale(old["metadata"]["name"], f"{old['kind'].lower()}s")


def _forbidden(status: int, why: str, **more: Any) -> Refused:
    text = f'configmaps "{BOARD}" is forbidden: {why}'
    return failure(status, text, name=BOARD, kind="configmaps", **more)


def _address_columns(node: Body) -> list[str]:
    addresses = node["status"].get("addresses", ())
    return [
        next((one["address"] for one in addresses if one["type"] == kind), "<none>")
        for kind in ("InternalIP", "ExternalIP")
    ]


def _status_column(node: Body) -> str:
    conditions = {one["type"]: one["status"] for one in node["status"].get("conditions", ())}
    word = {"True": "Ready", None: "Unknown"}.get(conditions.get("Ready"), "NotReady")
    return f"{word},SchedulingDisabled" if node["spec"].get("unschedulable") else word
