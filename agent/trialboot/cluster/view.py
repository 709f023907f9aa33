"""Reads this node's Node object and pods from the API server, and the two Services that pods need.

Each kubelet may read these. A poll sends three requests. The first one of a boot sends three more,
for the addresses of the Services.
"""

from collections.abc import Iterator
from dataclasses import replace
from ipaddress import ip_address
from typing import Final

from trialboot.cluster.api import Api, Body, check_answer, table_of, tables_of
from trialboot.core.errors import ClusterError
from trialboot.core.plain_text import one_line
from trialboot.core.regex import regex
from trialboot.core.sha256 import sha256
from trialboot.core.timestamp import parse_time
from trialboot.core.trial.node import CONTROL_PLANE_ROLES
from trialboot.core.verify.cluster_view import Backend, ClusterView, NodePod, PodContainer, Service

_STATIC: Final = "kubernetes.io/config.mirror"
"""The annotation of a static pod. Its value is the hash of the pod's file."""
_API_SERVICE: Final = "/api/v1/namespaces/default/{}/kubernetes"
_DNS_SERVICE: Final = "/api/v1/namespaces/kube-system/{}/{}"
_DNS_SERVICES: Final = "/api/v1/namespaces/kube-system/services?labelSelector=k8s-app%3Dkube-dns"
"""kubeadm, k3s, RKE2, k0s, MicroK8s and the clouds all give their DNS Service this label."""
_STORAGE: Final = frozenset({"persistentVolumeClaim", "ephemeral", "csi", "nfs", "iscsi", "fc"})
"""The sources of volumes that need a driver or a server."""
_GATE: Final = regex(r"\btrialboot\W+(?:kured|may-reboot)\b")
_DNS_PORT: Final = 53
_MULTIPLES: Final = {
    "": 1,
    "k": 10**3,
    "M": 10**6,
    "G": 10**9,
    "Ki": 2**10,
    "Mi": 2**20,
    "Gi": 2**30,
}
_TEXT_CAP: Final = 300


def read_view(api: Api, name: str, boot: str, before: ClusterView | None) -> ClusterView:
    """Poll the API server. `before` is this boot's last result. Raises `ClusterError`."""
    view = read_node_and_pods(api, name, boot)
    if not view.is_of_this_boot:
        return view
    return replace(
        view,
        api_service=(before and before.api_service) or _read_api_service(api),
        dns_service=_read_dns_service(api, before.dns_service if before else None),
    )


def read_node_and_pods(api: Api, name: str, boot: str) -> ClusterView:
    """Return the view without the Services. Raises `ClusterError`."""
    view = parse_node(api.get(f"/api/v1/nodes/{name}"), boot)
    if not view.is_of_this_boot:
        return view
    listed = api.get(f"/api/v1/pods?fieldSelector=spec.nodeName%3D{name}&resourceVersion=0")
    if not isinstance(listed.get("items"), list):
        raise ClusterError("what answered under the API server's address sent no list of pods")
    return replace(view, pods=parse_pods(listed, name))


def has_control_plane_role(api: Api, name: str) -> bool | None:
    """Return whether a Node has the role of the control plane; None if there is no such Node."""
    node = _get_if_there(api, f"/api/v1/nodes/{name}")
    labels = table_of(table_of(node.get("metadata")).get("labels"))
    return not CONTROL_PLANE_ROLES.isdisjoint(labels) if node else None


def _get_if_there(api: Api, path: str) -> Body:
    """Return an object; an empty one if it does not exist, or if this node may not read it."""
    answer = api.request("GET", path)
    return {} if answer.status in {403, 404} else check_answer(answer).body


def _read_api_service(api: Api) -> Service | None:
    service = parse_service(_get_if_there(api, _API_SERVICE.format("services")))
    return service and with_backends(service, _get_if_there(api, _API_SERVICE.format("endpoints")))


def _read_dns_service(api: Api, before: Service | None) -> Service | None:
    """Read the DNS Service's endpoints, and the Service itself only if it may be another one."""
    if before:
        now = _read_dns_backends(api, before)
        if now.version == before.version:
            return now
    listed = tables_of(_get_if_there(api, _DNS_SERVICES).get("items"))
    services = [service for item in listed if (service := parse_service(item, _DNS_PORT))]
    return _read_dns_backends(api, services[0]) if services else None


def _read_dns_backends(api: Api, service: Service) -> Service:
    path = _DNS_SERVICE.format("endpoints", service.name)
    return with_backends(service, _get_if_there(api, path))


# --- parsing ------------------------------------------------------------------------------------


def parse_node(node: Body, boot: str) -> ClusterView:
    """Return what a Node object says: whether it is Ready, and its extended resources."""
    status = table_of(node.get("status"))
    ready = _condition(status, "Ready")
    unready = _text(ready.get("message") or ready.get("reason") or "no reason is given")
    unready = "" if ready.get("status") == "True" else unready
    if table_of(status.get("nodeInfo")).get("bootID") != boot:
        return ClusterView(is_of_this_boot=False, unready=unready)
    resources = tuple(sorted(_extended(table_of(status.get("allocatable")))))
    is_cordoned = table_of(node.get("spec")).get("unschedulable") is True
    return ClusterView(
        is_of_this_boot=True, unready=unready, is_cordoned=is_cordoned, resources=resources
    )


def _extended(allocatable: Body) -> Iterator[tuple[str, int]]:
    """Yield the resources with a domain, except those whose amount follows the node's load."""
    for name, amount in allocatable.items():
        domain, slash, _ = name.partition("/")
        digits = str(amount).rstrip("kKMGi")
        multiple = _MULTIPLES.get(str(amount).removeprefix(digits))
        is_extended = slash and not domain.endswith("kubernetes.io")
        if is_extended and multiple and digits.isascii() and digits.isdecimal():
            yield _text(name), int(digits[:18]) * multiple


def parse_pods(listed: Body, node: str) -> tuple[NodePod, ...]:
    """Return the pods of a list that are meant to run."""
    return tuple(
        _pod(pod, node) for pod in tables_of(listed.get("items")) if _is_meant_to_run(pod)
    )


def _is_meant_to_run(pod: Body) -> bool:
    """Return False for a pod that is being deleted, or that is not started again after a reboot.

    A DaemonSet's pod that has ended still counts until its controller has replaced it.
    """
    metadata = table_of(pod.get("metadata"))
    if metadata.get("deletionTimestamp"):
        return False
    is_over = table_of(pod.get("status")).get("phase") in ("Succeeded", "Failed")
    restarts = table_of(pod.get("spec")).get("restartPolicy", "Always") == "Always"
    return restarts and (not is_over or bool(_workload(metadata, "")))


def _pod(pod: Body, node: str) -> NodePod:
    metadata, spec, status = (table_of(pod.get(part)) for part in ("metadata", "spec", "status"))
    static = table_of(metadata.get("annotations")).get(_STATIC)
    template = static or table_of(metadata.get("labels")).get("controller-revision-hash")
    declared = (*tables_of(spec.get("initContainers")), *tables_of(spec.get("containers")))
    revision = repr((template, [container.get("image") for container in declared]))
    init = tables_of(status.get("initContainerStatuses"))
    gates = [one.get("name") for one in tables_of(spec.get("initContainers")) if _is_gate(one)]
    return NodePod(
        uid=_text(static or metadata.get("uid")),
        name=_text(f"{metadata.get('namespace')}/{metadata.get('name')}"),
        workload=_workload(metadata, node),
        revision=sha256(revision.encode(errors="replace"))[:16],
        is_ready=_condition(status, "Ready").get("status") == "True",
        in_host_network=spec.get("hostNetwork") is True,
        containers=(
            *(
                replace(_container(one, is_lasting=False), is_gate=one.get("name") in gates)
                for one in init
            ),
            *(
                _container(one, is_lasting=True)
                for one in tables_of(status.get("containerStatuses"))
            ),
        ),
        application=_application(metadata),
        has_volumes=any(_STORAGE.intersection(one) for one in tables_of(spec.get("volumes"))),
        bound_at=parse_time(str(status.get("startTime"))),
    )


def _is_gate(container: Body) -> bool:
    """Return whether a container's command waits for trialboot, directly or in a shell."""
    return bool(_GATE.search(f"{container.get('command')} {container.get('args')}"))


def _application(metadata: Body) -> str:
    """Return the name of a pod's owner. The ReplicaSets of one Deployment count as one."""
    owner = next(iter(tables_of(metadata.get("ownerReferences"))), metadata)
    template = table_of(metadata.get("labels")).get("pod-template-hash")
    return _text(f"{metadata.get('namespace')}/{owner.get('name')}".removesuffix(f"-{template}"))


def _workload(metadata: Body, node: str) -> str:
    """Return the name of a pod that stays the same when the pod is created again."""
    namespace = metadata.get("namespace")
    if _STATIC in table_of(metadata.get("annotations")):
        return _text(f"static {namespace}/{metadata.get('name')}".removesuffix(f"-{node}"))
    owners = tables_of(metadata.get("ownerReferences"))
    names = [owner.get("name") for owner in owners if owner.get("kind") == "DaemonSet"]
    return _text(f"daemonset {namespace}/{names[0]}") if names else ""


def _container(status: Body, *, is_lasting: bool) -> PodContainer:
    state = table_of(status.get("state"))
    ended = table_of(state.get("terminated"))
    down = table_of(state.get("waiting")) or (ended if is_lasting or ended.get("exitCode") else {})
    last = ended or table_of(table_of(status.get("lastState")).get("terminated"))
    # The message of a back-off only says how long it lasts.
    is_backoff = down.get("reason") == "CrashLoopBackOff"
    return PodContainer(
        name=_text(status.get("name")),
        identity=_text(status.get("containerID")).rpartition("/")[2],
        is_lasting=is_lasting,
        trouble=_text(down.get("reason")),
        last_end=_text(last.get("reason")),
        message=_text((last if is_backoff else down).get("message")),
    )


def parse_service(service: Body, wanted_port: int = 0) -> Service | None:
    """Return a Service with the wanted port, or with its first one; None if it has no address."""
    spec = table_of(service.get("spec"))
    ports = [port.get("port") for port in tables_of(spec.get("ports"))]
    usable = [port for port in ports if isinstance(port, int) and wanted_port in (0, port)]
    address = _address(spec.get("clusterIP"))
    name = str(table_of(service.get("metadata")).get("name"))
    is_name = name.isascii() and name.replace("-", "").isalnum()  # it becomes part of a URL
    if not (address and usable and is_name):
        return None
    return Service(name=name, address=address, port=usable[0])


def with_backends(service: Service, endpoints: Body) -> Service:
    """Return a Service with the ready addresses of its Endpoints."""
    backends = {
        Backend(address=address, node=_text(one.get("nodeName")))
        for subset in tables_of(endpoints.get("subsets"))
        for one in tables_of(subset.get("addresses"))
        if (address := _address(one.get("ip")))
    }
    version = _text(table_of(endpoints.get("metadata")).get("uid"))
    return replace(service, backends=tuple(sorted(backends)), version=version)


def _address(value: object) -> str:
    try:
        return str(ip_address(str(value)))
    except ValueError:
        return ""


def _condition(status: Body, kind: str) -> Body:
    conditions = tables_of(status.get("conditions"))
    return next((condition for condition in conditions if condition.get("type") == kind), {})


def _text(value: object) -> str:
    return one_line(str(value or ""))[:_TEXT_CAP]
