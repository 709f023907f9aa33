"""Builds the Pod objects that controllers and a kubelet leave, and reads them as a node does."""

from dataclasses import replace
from datetime import timedelta
from functools import lru_cache
from math import inf
from typing import Any, Final, NamedTuple
from zlib import crc32

from tests.fakes.folder import Clock
from tests.fleet.agenda import MINUTE
from tests.fleet.faults import LONG_AGO
from tests.fleet.hosts import Host
from tests.fleet.pods import CRASHES, NO_SECRET, SEALED, Pod
from tests.unit.core.checks.cluster_views import view
from trialboot.cluster.parse_node_and_pods import (
    parse_never_restarting_pods,
    parse_node_agents,
    parse_pods_that_should_run,
)
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.timestamp import to_timestamp

Body = dict[str, Any]
_BEGIN: Final = Clock().now()
_READY_AFTER: Final = 90.0
_ASKED_FOR: Final = {"f:containers": {'k:{"name":"main"}': {}}}
_DEFAULTS: Final[Body] = {
    "dnsPolicy": "ClusterFirst",
    "nodeName": "me",
    "schedulerName": "default-scheduler",
    "securityContext": {},
    "serviceAccountName": "default",
}
_TEMPLATE_LABELS: Final = {
    "ReplicaSet": "pod-template-hash",
    "Rollout": "rollouts-pod-template-hash",
    "StatefulSet": "controller-revision-hash",
}


class Exit(NamedTuple):
    """The last run of a container that has ended, in seconds of the simulation."""

    began: float
    ended: float
    code: int


class Shown(NamedTuple):
    """All that a Pod object is made from."""

    name: str
    owner: str
    is_task: bool
    revision: int
    has_volume: bool
    proxy: int
    """The version of its injected sidecar; 0 without one."""
    bound: float
    state: str
    restarts: int
    last: Exit | None
    started: float


def show_pod(pod: Pod, seconds: float) -> Shown:
    app, state, restarts, last = pod.app, pod.state, pod.reboots, None
    if pod.reboots:  # the shutdown has sent it SIGTERM
        last = Exit(pod.bound, pod.started - 2 * MINUTE, 143)
    since, period, code = pod.exits
    if state == CRASHES:
        restarts, last = restarts + 5, Exit(pod.started, pod.started + 2, 1)
    elif not state and period and (count := int((seconds - since) // period)) > 0:
        ended = since + count * period
        restarts, last = (
            restarts + count,
            Exit(ended - period if count > 1 else pod.started, ended, code),
        )
        state = SEALED * (seconds - ended < _READY_AFTER)
    return Shown(
        app.name,
        app.owner,
        app.is_task,
        pod.revision,
        app.has_volume,
        pod.proxy,
        pod.bound,
        state,
        restarts,
        last,
        max(pod.started, last.ended) if last else pod.started,
    )


def view_of_host(host: Host, pods: tuple[Shown, ...]) -> ClusterView:
    """Return the view of a host's pods. Its kubelet has dated them, by the host's clock."""
    date, since = host.node.clock.shown_at, host.agent_since
    if not host.node.clock.steps:
        return view_of_pods(pods, since)
    dated = (
        pod._replace(
            bound=date(pod.bound),
            started=date(pod.started),
            last=pod.last and Exit(date(pod.last.began), date(pod.last.ended), pod.last.code),
        )
        for pod in pods
    )
    return view_of_pods(tuple(dated), since and date(since))


@lru_cache(4096)
def view_of_pods(pods: tuple[Shown, ...], agent_since: float | None = None) -> ClusterView:
    """Return what `read_node_and_pods` makes of these pods, and of the storage's agent."""
    parsed = [_parse(one) for one in pods]
    lasting = [pod for found, _ in parsed for pod in found]
    tasks = () if lasting else tuple(pod for _, found in parsed for pod in found)
    agents = [] if agent_since is None else [build_agent(agent_since)]
    return replace(view(*lasting), tasks=tasks, agents=parse_node_agents({"items": agents}, "me"))


def build_agent(since: float) -> Body:
    """Return a running Pod with the shape of Longhorn's instance manager."""
    owner = {"apiVersion": "longhorn.io/v1beta2", "kind": "InstanceManager", "name": "manager"}
    metadata = {"namespace": "longhorn-system", "name": "manager", "ownerReferences": [owner]}
    containers = [{"name": "main", "image": "manager:1"}]
    ready = [{"type": "Ready", "status": "True"}]
    return {
        "metadata": metadata | {"labels": {"longhorn.io/node": "me"}},
        "spec": {"nodeName": "me", "restartPolicy": "Never", "containers": containers},
        "status": {"phase": "Running", "startTime": _stamp(since), "conditions": ready},
    }


@lru_cache(4096)
def _parse(pod: Shown) -> tuple[tuple[NodePod, ...], tuple[NodePod, ...]]:
    listed = {"items": [build_pod(pod)]}
    return parse_pods_that_should_run(listed, "me"), parse_never_restarting_pods(listed, "me")


def build_pod(pod: Shown) -> Body:
    """Return a Pod. A task has an owner of its own, and a custom owner sets no template's hash."""
    template, name = f"5d8f{pod.revision}", f"{pod.name}-{pod.bound:.0f}"
    label, is_replicated = _TEMPLATE_LABELS.get(pod.owner), pod.owner in {"ReplicaSet", "Rollout"}
    owner = {
        "kind": "ReplicaSet" if is_replicated else pod.owner,
        "name": f"{pod.name}-{template}" if is_replicated else name if pod.is_task else pod.name,
        "controller": True,
    }
    token = f"kube-api-access-{crc32(name.encode()) >> 12:05x}"
    mounts = [{"name": token, "mountPath": "/var/run/secrets/kubernetes.io/serviceaccount"}]
    main = {"name": "main", "image": f"{pod.name}:{pod.revision}", "volumeMounts": mounts}
    claims = [{"name": "data", "persistentVolumeClaim": {"claimName": name}}] * pod.has_volume
    spec = _DEFAULTS | {
        "restartPolicy": "Never" if pod.is_task else "Always",
        "containers": [main],
        "volumes": [*claims, {"name": token, "projected": {}}],
    }
    status = _build_status(pod)
    if pod.proxy:  # every second version is a native sidecar
        key, statuses = (
            ("containers", "containerStatuses"),
            ("initContainers", "initContainerStatuses"),
        )[pod.proxy % 2]
        proxy = {"name": "proxy", "image": f"proxyv2:1.{pod.proxy}"}
        spec[key] = [
            *spec.get(key, ()),
            proxy | {"restartPolicy": "Always"} if pod.proxy % 2 else proxy,
        ]
        runs = {"name": "proxy", "state": {"running": {}}, "restartCount": 0}
        status[statuses] = [*status.get(statuses, ()), runs]
    metadata = {"namespace": "ns", "name": name, "uid": name, "ownerReferences": [owner]}
    metadata["managedFields"] = [{"fieldsV1": {"f:spec": _ASKED_FOR}}]
    return {
        "metadata": metadata | {"labels": {label: template} if label else {}},
        "spec": spec,
        "status": status,
    }


def _build_status(pod: Shown) -> Body:
    has_started = pod.state in {"", SEALED, CRASHES}
    phase = "Running" if has_started else "Pending"
    running = {"running": {"startedAt": _stamp(pod.started)}}
    main: Body = {"name": "main", "state": running, "restartCount": pod.restarts}
    if pod.state not in {"", SEALED}:
        message = 'secret "key" not found' * (pod.state == NO_SECRET)
        main["state"] = {"waiting": {"reason": pod.state, "message": message}}
    if pod.last:
        ended = {
            "reason": {0: "Completed", 137: "OOMKilled"}.get(pod.last.code, "Error"),
            "exitCode": pod.last.code,
            "startedAt": _stamp(pod.last.began),
            "finishedAt": _stamp(pod.last.ended),
        }
        main["lastState"] = {"terminated": ended}
    if pod.is_task and pod.state == CRASHES:
        phase, main = "Failed", {"name": "main", "state": main["lastState"], "restartCount": 0}
    return {
        "phase": phase,
        "startTime": _stamp(pod.bound),
        "conditions": [{"type": "Ready", "status": str(not pod.state)}],
        "containerStatuses": [main],
    }


def _stamp(seconds: float) -> str:
    return LONG_AGO if seconds == -inf else to_timestamp(_BEGIN + timedelta(seconds=seconds))
