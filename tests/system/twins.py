"""A fake cluster with a real one beside it, which gets the same requests.

What both answer has to be the same. Only the fake's answer goes to who has asked. What a test has
the fake server answer, as one in trouble would, reaches neither of them.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from typing import Any, Final
from urllib.parse import urlencode

from tests.fakes.kube_answers import Asked, Body, Refused, Success
from tests.fakes.kube_cluster import BOARD, BOARD_PATH, MERGE, NAMESPACE, SYSTEM, Cluster, Pods
from tests.fakes.kube_evictions import DisruptionBudget
from tests.system.kubeserver import KubeServer
from trialboot.cluster.node_table import parse_node_addresses
from trialboot.core.kubernetes.disruption_budgets import parse_budgets
from trialboot.features.fleet.rules.overview.parse_node_objects import parse_node_table

_NODES: Final = "/api/v1/nodes"
_PODS: Final = "/api/v1/namespaces/default/pods"
_EVENTS: Final = "/api/v1/namespaces/default/events"
_BUDGETS: Final = "/apis/policy/v1/namespaces/default/poddisruptionbudgets"
_RBAC: Final = "/apis/rbac.authorization.k8s.io/v1"
_BINDINGS: Final = {
    f"{_RBAC}/namespaces/{NAMESPACE}/rolebindings": BOARD_PATH,
    f"{_RBAC}/clusterrolebindings": _NODES,
}
"""Where the manifest's bindings for the board and the Nodes are, and what each lets a node get."""
_DNS: Final = (f"{SYSTEM}/services/kube-dns", f"{SYSTEM}/endpoints/kube-dns")
_AT_ONCE: Final = {"gracePeriodSeconds": 0}


class Real:
    """The real cluster, which is used by one test after the other."""

    def __init__(self, server: KubeServer) -> None:
        self._server = server
        self._bindings = {place: self.do("GET", f"{place}/{BOARD}") for place in _BINDINGS}
        self._has_role: bool | None = None
        self.versions: dict[str, str] = {}
        """The version of an object in the fake cluster, and the one that it has here."""
        self.list_versions: dict[str, str] = {}
        self.next_page = ""
        """The token with which the last list of pods goes on."""

    def do(self, method: str, path: str, body: object = None, manager: str = "admin") -> Any:
        """Do something as the administrator, and return the answer."""
        headers = {"Content-Type": MERGE} if method == "PATCH" else {}
        query = urlencode({"fieldManager": manager})
        status, answer = self._server.ask(method, f"{path}?{query}", body, headers)
        assert status < 300 or (method, status) == ("DELETE", 404), (method, path, answer)
        return answer

    def empty(self) -> None:
        self.versions.clear()
        self._has_role = None  # another test may have applied the manifest
        for path in (_NODES, _PODS, _BUDGETS, _EVENTS, BOARD_PATH, *_DNS):
            self.do("DELETE", path, _AT_ONCE)

    def give_role(self, *, is_given: bool) -> None:
        """Give the nodes their roles, or take them away; wait until that is so."""
        if is_given == self._has_role:
            return
        self._has_role = is_given
        for place, allowed in _BINDINGS.items():
            if not is_given:
                self.do("DELETE", f"{place}/{BOARD}")
            elif self._server.ask("GET", f"{place}/{BOARD}")[0] == 404:
                self.do("POST", place, {**self._bindings[place], "metadata": {"name": BOARD}})
            while (self.ask("system:node:any", "GET", allowed)[0] == 403) is is_given:
                pass

    def ask(
        self,
        user: str,
        method: str,
        path: str,
        body: object = None,
        headers: Mapping[str, str] | None = None,
    ) -> tuple[int, Any]:
        """Send a request of a node, whose credential the administrator need not have."""
        who = {"Impersonate-User": user, "Impersonate-Group": "system:nodes"}
        return self._server.ask(method, path, body, {**who, **(headers or {})})


class TwinPods(Pods):
    def __init__(self, fake: Pods, real: Real) -> None:
        super().__init__(now=fake.now, next_version=fake.next_version)
        self._real = real

    def add(self, name: str, node: str = "", **more: Any) -> None:
        super().add(name, node, **more)
        pod = self.found[name]
        metadata = {key: it for key, it in pod["metadata"].items() if key != "resourceVersion"}
        spec = {**pod["spec"], "containers": [{"name": "c", "image": "i"}]}
        self._real.do("POST", _PODS, {"metadata": metadata, "spec": spec})
        self._real.do("PATCH", f"{_PODS}/{name}/status", {"status": pod["status"]})

    def report_ready(self, name: str) -> None:
        super().report_ready(name)
        self._real.do("PATCH", f"{_PODS}/{name}/status", {"status": self.found[name]["status"]})

    def set_budget(self, name: str, budget: DisruptionBudget) -> None:
        super().set_budget(name, budget)
        self._real.do("DELETE", f"{_BUDGETS}/{name}")
        self._real.do("POST", _BUDGETS, {"metadata": {"name": name}, "spec": budget.spec})
        if budget.is_processed:  # no controller runs here
            self._real.do("PATCH", f"{_BUDGETS}/{name}/status", {"status": budget.status})

    def evict(self, name: str) -> None:
        super().evict(name)
        eviction = {"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": name}}
        self._real.do("POST", f"{_PODS}/{name}/eviction", eviction)

    def end(self, name: str) -> None:
        super().end(name)
        self._real.do("DELETE", f"{_PODS}/{name}", _AT_ONCE)


class TwinCluster(Cluster):
    """The fake cluster, each of whose answers is compared."""

    def __init__(self, fake: Cluster, real: Real) -> None:
        super().__init__(now=fake.now)
        real.empty()
        self.pods: Pods = TwinPods(self.pods, real)
        self._real = real
        self._there: set[str] = set()
        self.differences: list[str] = []
        for name in fake.nodes:
            self.add_node(name)

    # --- what people do, they do in both

    def add_node(self, name: str) -> None:
        super().add_node(name)
        self._real.do("DELETE", f"{_NODES}/{name}")
        # Without any label, no owner of any field would ever be kept.
        metadata = {"name": name, "labels": {"kubernetes.io/hostname": name}}
        node = {"metadata": metadata, "status": self.nodes[name]["status"]}
        self._real.do("POST", _NODES, node, "kubelet")
        # Nothing here takes off the taint of a new node, as the controllers do.
        made = self._real.do("PATCH", f"{_NODES}/{name}", {"spec": {"taints": None}})
        self._there.add(f"{_NODES}/{name}")
        self._compare(f"{name} is registered", self.nodes[name], made)

    def change_node(self, name: str, patch: Body, manager: str) -> None:
        super().change_node(name, patch, manager)
        made = self._real.do("PATCH", f"{_NODES}/{name}", patch, manager)
        self._compare(f"{manager} changes {name}", self.nodes[name], made)

    def report_boot(self, name: str, boot: str) -> None:
        super().report_boot(name, boot)
        patch = {"status": {"nodeInfo": {"bootID": boot}}}
        self._real.do("PATCH", f"{_NODES}/{name}/status", patch, "kubelet")

    def report_addresses(self, name: str, addresses: list[Body]) -> None:
        super().report_addresses(name, addresses)
        patch = {"status": {"addresses": addresses}}
        self._real.do("PATCH", f"{_NODES}/{name}/status", patch, "kubelet")

    def set_dns(self, address: str, *backends: str) -> None:
        super().set_dns(address, *backends)
        for path in _DNS:
            self._real.do("DELETE", path)
        for path, body in zip(_DNS, (self.dns, self.dns_endpoints), strict=True):
            self._real.do(
                "POST", path.rpartition("/")[0], {**body, "metadata": self.dns["metadata"]}
            )

    def add_board(self, data: Mapping[str, str]) -> None:
        super().add_board(data)
        self._real.do("DELETE", BOARD_PATH)
        metadata = {"name": BOARD, "namespace": NAMESPACE}
        board = {"metadata": metadata, "data": dict(data)}
        made = self._real.do("POST", BOARD_PATH.rpartition("/")[0], board)
        self._there.add(BOARD_PATH)
        self._compare("the manifest is applied", self.board, made)

    def change_board(self, data: Mapping[str, str | None]) -> None:
        super().change_board(data)
        made = self._real.do("PATCH", BOARD_PATH, {"data": dict(data)})
        self._compare("the board is changed", self.board, made)

    def _follow(self) -> None:
        """Delete in the real cluster what the test has deleted in the fake one."""
        there = {f"{_NODES}/{name}" for name in self.nodes} | (
            {BOARD_PATH} if self.board else set()
        )
        for path in self._there - there:
            self._real.do("DELETE", path)
        self._there = there
        self._real.give_role(is_given=self.has_role)

    # --- what nodes ask, is asked of both

    def answer(self, user: str, asked: Asked) -> Success:
        self._follow()
        what = f"{asked.method} {asked.target} {json.dumps(asked.body)}"
        try:
            answer = super().answer(user, asked)
        except Refused as refused:
            self._compare(what, refused.body, self._ask(user, asked, refused.status))
            raise
        self._compare(what, answer.body, self._ask(user, asked, answer.status))
        return answer

    def _ask(self, user: str, asked: Asked, expected: int) -> Any:
        """Send the request to the real server, with the versions that things have there."""
        versions, query, body = self._real.versions, dict(asked.query), asked.body
        if version := query.get("resourceVersion"):
            query["resourceVersion"] = self._real.list_versions.get(version, version)
        if query.get("continue"):
            query["continue"] = self._real.next_page
        if body and (version := body.get("metadata", {}).get("resourceVersion")):
            metadata = {**body["metadata"], "resourceVersion": versions.get(version, version)}
            body = {**body, "metadata": metadata}
        path, kind = f"{asked.path}?{urlencode(query)}", {"Content-Type": asked.content_type}
        kind["Accept"] = asked.accept
        status, answer = self._real.ask(user, asked.method, path, body, kind)
        if status != expected:
            self.differences.append(f"{asked.method} {asked.target}: {status}, not {expected}")
        return answer

    def _compare(self, what: str, fake: Any, real: Any) -> None:
        ours, theirs = _what_matters(fake), _what_matters(real)
        if ours != theirs:
            ours, theirs = _without_same(ours, theirs), _without_same(theirs, ours)
            self.differences.append(f"{what}\n  the fake: {ours}\n  real:     {theirs}")
        ours, theirs = _version_of(fake), _version_of(real)
        if isinstance(fake, dict) and fake.get("kind") == "PodList":
            self._real.list_versions[ours] = theirs
            self._real.next_page = real["metadata"].get("continue", "")
        elif ours and self._real.versions.setdefault(ours, theirs) != theirs:
            self.differences.append(f"{what}: only the real cluster has changed something")


def _version_of(body: Any) -> str:
    metadata = body.get("metadata", {}) if isinstance(body, dict) else {}
    return str(metadata.get("resourceVersion", ""))


def _what_matters(body: Any) -> Any:
    """Return what trialboot reads of an answer: no times, versions and other people's fields."""
    if isinstance(body, str):
        # A pod that is new has more to tell than that it is there.
        events = (
            (event["type"], _pod(event["object"])) for event in map(json.loads, body.splitlines())
        )
        return [(kind, pod) for kind, pod in events if pod["why"] or kind == "DELETED"]
    read = _READ.get(body.get("kind"))
    return read(body) if read else body


def _node(node: Body) -> Body:
    labels = node["metadata"].get("labels", {})
    return {
        "annotations": node["metadata"].get("annotations"),
        "labels": {key: labels[key] for key in labels if key != "kubernetes.io/hostname"},
        "spec": node["spec"],
        "conditions": node["status"].get("conditions"),
        "boot": node["status"].get("nodeInfo", {}).get("bootID", ""),
        "cordoned by": {*_managers(node["metadata"])},
    }


def _without_same(table: Any, other: Any) -> Any:
    """Return what differs, where these are tables."""
    if not isinstance(table, dict) or not isinstance(other, dict):
        return table
    return {key: value for key, value in table.items() if other.get(key) != value}


def _managers(metadata: Body) -> Iterator[str]:
    """Yield who has set `spec.unschedulable`."""
    for entry in metadata.get("managedFields", ()):
        if "f:unschedulable" in entry["fieldsV1"].get("f:spec", {}):
            yield entry["manager"]


def _pod(pod: Body) -> Any:
    metadata, conditions = pod["metadata"], pod["status"].get("conditions", ())
    return {
        "name": metadata["name"],
        "owner": metadata["ownerReferences"][0]["kind"],
        "annotations": metadata.get("annotations"),
        "ends": "deletionTimestamp" in metadata,
        "why": [condition["reason"] for condition in conditions if "reason" in condition],
    }


def _service(service: Body) -> Any:
    spec = service["spec"]
    return service["metadata"]["name"], spec["clusterIP"], [one["port"] for one in spec["ports"]]


_READ: Final[Mapping[str | None, Callable[[Body], Any]]] = {
    "Node": _node,
    "Table": lambda table: (parse_node_table(table), parse_node_addresses(table)),
    "ConfigMap": lambda board: board.get("data"),
    "Event": lambda event: {key: event[key] for key in event if key != "metadata"},
    "PodList": lambda pods: [*map(_pod, pods["items"]), "continue" in pods["metadata"]],
    "PodDisruptionBudgetList": parse_budgets,
    "Service": _service,
    "ServiceList": lambda services: list(map(_service, services["items"])),
    "Endpoints": lambda endpoints: endpoints.get("subsets"),
    "SelfSubjectReview": lambda review: review["status"]["userInfo"]["username"],
    None: lambda version: "major" in version and "minor" in version,
}
