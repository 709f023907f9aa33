"""Parses the API server's Nodes, pods and Services into the cluster view."""

import re
from collections.abc import Collection, Iterable, Iterator
from dataclasses import replace
from hashlib import sha256
from ipaddress import ip_address
from typing import Final

from trialboot.cluster.api import (
    Body,
)
from trialboot.cluster.pod_settings import (
    CONTAINER_LISTS,
    digest_sandbox_settings,
    digest_template,
    has_storage_volume,
)
from trialboot.core.checks.last_words import with_exit_code
from trialboot.core.checks.pod_state import RUNTIME_REFUSES
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.kubernetes.load_balancers import EXCLUDED
from trialboot.core.kubernetes.node_agents import is_node_agent
from trialboot.core.packages.node_versions import name_node_versions
from trialboot.core.sample.cluster_view import (
    ClusterView,
    ContainerCrash,
    JobPods,
    NodePod,
    PodContainer,
    Service,
    ServiceEndpoint,
)
from trialboot.core.text.safe_text import escape_for_screen, shorten_text
from trialboot.core.text.secret_masking import mask_log_line
from trialboot.core.timestamp import NEVER, Timestamp, parse_rfc3339_time, seconds_between

_STATIC: Final = "kubernetes.io/config.mirror"
"""The annotation of a static pod. Its value is the hash of the pod's file."""
_GATE: Final = re.compile(r"\btrialboot\W+(?:kured|may-reboot)\b")
_TEMPLATE_HASHES: Final = (
    "controller-revision-hash",
    "pod-template-hash",
    "rollouts-pod-template-hash",
    "strimzi.io/revision",
)
"""The labels and annotations in which controllers name the template of a pod."""
_RELEASE_LABELS: Final = ("app.kubernetes.io/instance", "release")
"""The labels in which charts name their release. Older charts use the second."""
_GENERATED_ENDING: Final = re.compile(
    r"(?:^[\da-f]{8,}|-[a-z]*\d|-manual|-[bcdfghjklmnpqrstvwxz]{5}(?![a-z])).*"
)
"""What differs between the Jobs of one creator: a time, a hash or five letters."""
_MAIN_CONTAINER: Final = "kubectl.kubernetes.io/default-container"
_SHORT_RUN: Final = 600.0
"""Seconds of running after which the kubelet no longer takes a container for a crash loop."""
_PROPER_RUN: Final = 300.0
"""Seconds after which a container that ends has at least started well."""
_EPOCH: Final = "1970-01-01T00:00:00Z"
"""The start of a container that the runtime could not start."""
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


def parse_node(node: Body, boot: str) -> ClusterView:
    """Return what a Node object says: whether it is Ready, its versions and extended resources."""
    status = dict_or_empty(node.get("status"))
    ready = _find_condition(status, "Ready")
    why = ready.get("message") or ready.get("reason") or "no reason is given"
    name = str(dict_or_empty(node.get("metadata")).get("name"))
    unready = "" if ready.get("status") == "True" else _quote_message(why, [name])
    info = dict_or_empty(status.get("nodeInfo"))
    if info.get("bootID") != boot:
        return ClusterView(is_of_this_boot=False, unready=unready)
    resources = tuple(sorted(_parse_extended_resources(dict_or_empty(status.get("allocatable")))))
    runtime = str(info.get("containerRuntimeVersion"))
    return ClusterView(
        is_of_this_boot=True,
        unready=unready,
        is_cordoned=dict_or_empty(node.get("spec")).get("unschedulable") is True,
        is_excluded=EXCLUDED in dict_or_empty(dict_or_empty(node.get("metadata")).get("labels")),
        hides_sandboxes=runtime.startswith("cri-o"),
        versions=name_node_versions(str(info.get("kubeletVersion")), runtime),
        resources=resources,
    )


def _parse_extended_resources(allocatable: Body) -> Iterator[tuple[str, int]]:
    """Yield the resources with a domain, except those whose amount follows the node's load."""
    for name, amount in allocatable.items():
        domain, slash, _ = name.partition("/")
        digits = str(amount).rstrip("kKMGi")
        multiple = _MULTIPLES.get(str(amount).removeprefix(digits))
        is_extended = slash and not domain.endswith("kubernetes.io")
        if is_extended and multiple and digits.isascii() and digits.isdecimal():
            yield to_short_line(name), int(digits[:18]) * multiple


def parse_pods_that_should_run(listed: Body, node: str) -> tuple[NodePod, ...]:
    """Return the pods of a list that are meant to run."""
    return tuple(
        _parse_pod(pod, node)
        for pod in dicts_or_empty(listed.get("items"))
        if _should_pod_be_running(pod)
    )


def parse_never_restarting_pods(listed: Body, node: str) -> tuple[NodePod, ...]:
    """Return the pods that never restart and are no agents, such as CI runners."""
    pods = dicts_or_empty(listed.get("items"))
    return _parse_tasks((pod for pod in pods if not is_node_agent(pod)), node)


def parse_node_agents(listed: Body, node: str) -> tuple[NodePod, ...]:
    """Return the node's agents among the pods of a list."""
    return _parse_tasks(filter(is_node_agent, dicts_or_empty(listed.get("items"))), node)


def _parse_tasks(pods: Iterable[Body], node: str) -> tuple[NodePod, ...]:
    """Parse pods that never restart.

    Most have an owner of their own, so they are named after its kind. Jobs often fail, and their
    pods stay, so only those that are ready are returned.
    """
    tasks = []
    for pod in pods:
        metadata, task = dict_or_empty(pod.get("metadata")), _parse_pod(pod, node)
        kind = next(iter(dicts_or_empty(metadata.get("ownerReferences"))), {}).get("kind", "Pod")
        is_over = dict_or_empty(pod.get("status")).get("phase") == "Succeeded"
        is_left_out = is_over or metadata.get("deletionTimestamp") or task.workload
        if not (_is_restarted(pod) or is_left_out) and (task.is_ready or kind != "Job"):
            name = to_short_line(f"{metadata.get('namespace')}/{kind}")
            tasks.append(replace(task, application=name))
    return tuple(tasks)


def parse_job_pods(listed: Body, node: str) -> JobPods:
    """Sort a list of pods that never restart by how far they have come."""
    waiting, failed, started = [], [], []
    settings: list[str] = []
    for pod in dicts_or_empty(listed.get("items")):
        metadata, status = dict_or_empty(pod.get("metadata")), dict_or_empty(pod.get("status"))
        application = _name_application_of_job(metadata)
        bound_at = parse_rfc3339_time(str(status.get("startTime")))
        if application and _have_all_containers_started(status):
            settings += _parse_pod(pod, node).settings
        if started_at := _find_last_start(status, bound_at):
            started.append(
                NodePod(
                    uid=to_short_line(metadata.get("uid")),
                    name=to_short_line(f"{metadata.get('namespace')}/{metadata.get('name')}"),
                    in_host_network=dict_or_empty(pod.get("spec")).get("hostNetwork") is True,
                    application=application,
                    bound_at=bound_at,
                    started_at=started_at,
                    has_sandbox=True,
                )
            )
        elif application and bound_at and not metadata.get("deletionTimestamp"):
            job = replace(_parse_pod(pod, node), application=application)
            if status.get("phase") != "Failed":
                waiting.append(job)
            elif any(one.last_end in RUNTIME_REFUSES for one in job.containers):
                failed.append(replace(job, has_sandbox=True))
    return JobPods(
        waiting=tuple(waiting),
        failed=tuple(failed),
        started=tuple(started),
        started_settings=tuple(settings),
    )


def _name_application_of_job(metadata: Body) -> str:
    """Return the name that the pods of all runs of a Job share; empty for a pod of no Job."""
    owner = next(iter(dicts_or_empty(metadata.get("ownerReferences"))), {})
    if owner.get("kind") != "Job":
        return ""
    name = _GENERATED_ENDING.sub("", str(owner.get("name")))
    return to_short_line(f"{metadata.get('namespace')}/{name}")


def _find_last_start(status: Body, bound_at: Timestamp) -> Timestamp:
    """Return when a program of a pod has last started, even if it has ended since."""
    containers = (
        *dicts_or_empty(status.get("initContainerStatuses")),
        *dicts_or_empty(status.get("containerStatuses")),
    )
    runs = (
        dict_or_empty(run)
        for one in containers
        for key in ("state", "lastState")
        for run in dict_or_empty(one.get(key)).values()
    )
    starts = [
        parse_rfc3339_time(str(run.get("startedAt")))
        for run in runs
        if str(run.get("reason")) not in RUNTIME_REFUSES
    ]
    if _have_all_containers_started(status):
        starts.append(bound_at)
    return max((at for at in starts if at > _EPOCH), default=NEVER)


def _have_all_containers_started(status: Body) -> bool:
    is_ready = _find_condition(status, "Ready").get("status") == "True"
    return is_ready or status.get("phase") == "Succeeded"


def _is_restarted(pod: Body) -> bool:
    return bool(dict_or_empty(pod.get("spec")).get("restartPolicy", "Always") == "Always")


def _should_pod_be_running(pod: Body) -> bool:
    """Return False for a pod that is being deleted, or that is not started again after a reboot.

    A DaemonSet's pod that has ended still counts until its controller has replaced it.
    """
    metadata = dict_or_empty(pod.get("metadata"))
    if metadata.get("deletionTimestamp"):
        return False
    is_over = dict_or_empty(pod.get("status")).get("phase") in ("Succeeded", "Failed")
    return _is_restarted(pod) and (not is_over or bool(_workload_name(metadata, "")))


def _parse_pod(pod: Body, node: str) -> NodePod:
    metadata, spec, status = (
        dict_or_empty(pod.get(part)) for part in ("metadata", "spec", "status")
    )
    static = dict_or_empty(metadata.get("annotations")).get(_STATIC)
    labels = dict_or_empty(metadata.get("labels"))
    workload = _workload_name(metadata, node)
    revision = _hash_revision(metadata, spec, is_application=not workload)
    owner = _name_application_of_job(metadata) or _pod_owner_name(metadata)
    sandbox = digest_sandbox_settings(metadata, spec)
    release = next(filter(None, map(labels.get, _RELEASE_LABELS)), None)
    containers = list(_parse_containers(spec, status, _list_public_names(metadata, spec, node)))
    exits = [end for one, end in containers if end and one.is_lasting]
    loops = (end.at for end in exits if end.after_seconds < _SHORT_RUN and end.restarts > 1)
    states = dicts_or_empty(status.get("containerStatuses"))
    return NodePod(
        uid=to_short_line(static or metadata.get("uid")),
        name=to_short_line(f"{metadata.get('namespace')}/{metadata.get('name')}"),
        workload=workload,
        revision=revision,
        template=digest_template(spec, owner=owner, revision=revision, sandbox=sandbox),
        sandbox_settings=sandbox,
        is_ready=_find_condition(status, "Ready").get("status") == "True",
        is_shut_down=status.get("phase") in ("Failed", "Succeeded")
        and status.get("reason") in ("NodeShutdown", "Terminated", "Shutdown"),
        in_host_network=spec.get("hostNetwork") is True,
        containers=tuple(one for one, _ in containers),
        application=_pod_owner_name(metadata),
        has_volumes=has_storage_volume(spec),
        bound_at=parse_rfc3339_time(str(status.get("startTime"))),
        started_at=max(map(_find_start_of_running_container, states), default=NEVER),
        awaits_mounts=bool(spec.get("volumes")),
        may_break_its_sandbox=bool(sandbox),
        release=to_short_line(release and f"{metadata.get('namespace')}/{release}"),
        restarted_at=max(loops, default=NEVER),
        crash=max((end for end in exits if end.after_seconds >= _SHORT_RUN), default=None),
        ran_until=max(map(_find_end_of_proper_run, states), default=NEVER),
        is_dns=labels.get("k8s-app") == "kube-dns",
        address=parse_ip_or_empty(status.get("podIP")),
        host_ports=tuple(_parse_host_ports(spec)),
    )


def _parse_host_ports(spec: Body) -> Iterator[tuple[int, int]]:
    """Yield the TCP ports that a pod has on all of the node's addresses, each with its own."""
    for container in dicts_or_empty(spec.get("containers")):
        for port in dicts_or_empty(container.get("ports")):
            ports = parse_port(port.get("hostPort")), parse_port(port.get("containerPort"))
            if all(ports) and port.get("protocol") == "TCP" and not port.get("hostIP"):
                yield ports


def _hash_revision(metadata: Body, spec: Body, *, is_application: bool) -> str:
    """Return a hash of what a pod runs.

    An application's pod may get newer sidecars whenever a drain creates it again. So its template
    alone counts, or without one the images that were not injected.
    """
    marks = dict_or_empty(metadata.get("annotations")) | dict_or_empty(metadata.get("labels"))
    template = next(filter(None, map(marks.get, (_STATIC, *_TEMPLATE_HASHES))), None)
    containers = [one for key in CONTAINER_LISTS for one in dicts_or_empty(spec.get(key))]
    if is_application:
        own = () if template else _list_own_containers(metadata, spec)
        containers = [one for one in containers if str(one.get("name")) in own]
    images = [one.get("image") for one in containers]
    return sha256(repr((template, images)).encode(errors="replace")).hexdigest()[:16]


def _list_own_containers(metadata: Body, spec: Body) -> list[str]:
    """Return the names of the containers that a pod's creator has asked for.

    The API server notes the creator's fields before any webhook adds to the pod. Without that note
    only the main container is sure to be the pod's own.
    """
    specs = (
        dict_or_empty(dict_or_empty(entry.get("fieldsV1")).get("f:spec"))
        for entry in dicts_or_empty(metadata.get("managedFields"))
    )
    keys = (
        key
        for one in specs
        for part in CONTAINER_LISTS
        for key in dict_or_empty(one.get(f"f:{part}"))
    )
    names = [key.removeprefix('k:{"name":"').removesuffix('"}') for key in keys]
    first = next(iter(dicts_or_empty(spec.get("containers"))), {}).get("name")
    return names or [str(dict_or_empty(metadata.get("annotations")).get(_MAIN_CONTAINER, first))]


def _list_public_names(metadata: Body, spec: Body, node: str) -> list[str]:
    """Return the names of a pod and of its node, containers and images: they are no secrets."""
    containers = (one for key in CONTAINER_LISTS for one in dicts_or_empty(spec.get(key)))
    own = (f"{one.get('name')} {one.get('image')}" for one in containers)
    return [node, f"{metadata.get('namespace')}/{metadata.get('name')}", *own]


def _parse_containers(
    spec: Body, status: Body, names: Collection[str]
) -> Iterator[tuple[PodContainer, ContainerCrash | None]]:
    """Yield each container, init containers first, with the end of its last run if abnormal."""
    inits = {str(one.get("name")): one for one in dicts_or_empty(spec.get("initContainers"))}
    for one in dicts_or_empty(status.get("initContainerStatuses")):
        declared = inits.get(str(one.get("name")), {})
        is_sidecar = declared.get("restartPolicy") == "Always"
        init = _parse_container_status(one, names, is_lasting=is_sidecar)
        yield replace(init, is_gate=_container_waits_for_trialboot(declared)), _parse_crash(one)
    for one in dicts_or_empty(status.get("containerStatuses")):
        yield _parse_container_status(one, names, is_lasting=True), _parse_crash(one)


def _parse_last_run(status: Body) -> tuple[Body, Timestamp, float]:
    """Return how and when a container's last run ended, and its seconds. A boot's end is none."""
    ended = dict_or_empty(dict_or_empty(status.get("lastState")).get("terminated"))
    began, at = (parse_rfc3339_time(str(ended.get(key))) for key in ("startedAt", "finishedAt"))
    if not at or ended.get("reason") in ("Unknown", "ContainerStatusUnknown"):
        return {}, NEVER, 0.0
    return ended, at, seconds_between(began, at) if began > _EPOCH else 0.0


def _find_start_of_running_container(status: Body) -> Timestamp:
    running = dict_or_empty(dict_or_empty(status.get("state")).get("running"))
    return parse_rfc3339_time(str(running.get("startedAt")))


def _find_end_of_proper_run(status: Body) -> Timestamp:
    _, at, seconds = _parse_last_run(status)
    return at if seconds >= _PROPER_RUN else NEVER


def _parse_crash(status: Body) -> ContainerCrash | None:
    """Return how a container's last run ended; None if it succeeded."""
    (ended, at, seconds), restarts = _parse_last_run(status), status.get("restartCount")
    if not at or (ended.get("exitCode") == 0 and ended.get("reason") != "OOMKilled"):
        return None
    return ContainerCrash(
        at=at, after_seconds=seconds, restarts=restarts if isinstance(restarts, int) else 0
    )


def _container_waits_for_trialboot(container: Body) -> bool:
    """Return whether a container's command waits for trialboot, directly or in a shell."""
    return bool(_GATE.search(f"{container.get('command')} {container.get('args')}"))


def _pod_owner_name(metadata: Body) -> str:
    """Return the name of a pod's owner. The ReplicaSets of one Deployment count as one."""
    owner = next(iter(dicts_or_empty(metadata.get("ownerReferences"))), metadata)
    labels = dict_or_empty(metadata.get("labels"))
    template = labels.get("pod-template-hash") or labels.get("rollouts-pod-template-hash")
    return to_short_line(
        f"{metadata.get('namespace')}/{owner.get('name')}".removesuffix(f"-{template}")
    )


def _workload_name(metadata: Body, node: str) -> str:
    """Return the name of a pod that stays the same when the pod is created again."""
    namespace = metadata.get("namespace")
    if _STATIC in dict_or_empty(metadata.get("annotations")):
        return to_short_line(f"static {namespace}/{metadata.get('name')}".removesuffix(f"-{node}"))
    owners = dicts_or_empty(metadata.get("ownerReferences"))
    names = [owner.get("name") for owner in owners if owner.get("kind") == "DaemonSet"]
    return to_short_line(f"daemonset {namespace}/{names[0]}") if names else ""


def _parse_container_status(
    status: Body, names: Collection[str], *, is_lasting: bool
) -> PodContainer:
    state = dict_or_empty(status.get("state"))
    ended = dict_or_empty(state.get("terminated"))
    down = dict_or_empty(state.get("waiting")) or (
        ended if is_lasting or ended.get("exitCode") else {}
    )
    last = ended or dict_or_empty(dict_or_empty(status.get("lastState")).get("terminated"))
    # The message of a back-off only says how long it lasts.
    is_backoff = down.get("reason") == "CrashLoopBackOff"
    container = PodContainer(
        name=to_short_line(status.get("name")),
        identity=to_short_line(status.get("containerID")).rpartition("/")[2],
        is_lasting=is_lasting,
        trouble=_quote_message(down.get("reason"), names),
        last_end=_quote_message(last.get("reason"), names),
        message=_quote_message((last if is_backoff else down).get("message"), names),
    )
    return with_exit_code(container, last.get("exitCode"))


def parse_service(service: Body, wanted_port: int = 0) -> Service | None:
    """Return a Service with the wanted port, or with its first one; None if it has no address."""
    spec = dict_or_empty(service.get("spec"))
    ports = [port.get("port") for port in dicts_or_empty(spec.get("ports"))]
    usable = [port for port in ports if isinstance(port, int) and wanted_port in (0, port)]
    address = parse_ip_or_empty(spec.get("clusterIP"))
    name = str(dict_or_empty(service.get("metadata")).get("name"))
    is_name = name.isascii() and name.replace("-", "").isalnum()  # it becomes part of a URL
    if not (address and usable and is_name):
        return None
    return Service(name=name, address=address, port=usable[0])


def with_ready_endpoints(service: Service, endpoints: Body) -> Service:
    """Return a Service with the ready addresses of its Endpoints."""
    backends = {
        ServiceEndpoint(address=address, node=to_short_line(one.get("nodeName")))
        for subset in dicts_or_empty(endpoints.get("subsets"))
        for one in dicts_or_empty(subset.get("addresses"))
        if (address := parse_ip_or_empty(one.get("ip")))
    }
    version = to_short_line(dict_or_empty(endpoints.get("metadata")).get("uid"))
    return replace(service, backends=tuple(sorted(backends)), version=version)


def parse_port(value: object) -> int:
    """Return a port's number; 0 for anything else."""
    return value if isinstance(value, int) and 0 < value < 1 << 16 else 0


def parse_ip_or_empty(value: object) -> str:
    """Return an address in its usual form; empty for anything else."""
    try:
        return str(ip_address(str(value)))
    except ValueError:
        return ""


def _find_condition(status: Body, kind: str) -> Body:
    conditions = dicts_or_empty(status.get("conditions"))
    return next((condition for condition in conditions if condition.get("type") == kind), {})


def _quote_message(value: object, names: Collection[str]) -> str:
    """Return the words of the kubelet, the runtime or a container as a short, masked line."""
    return to_short_line(mask_log_line(str(value), names)) if value else ""


def to_short_line(value: object) -> str:
    """Return a value as a short line. Its end is kept, where Go's errors have their cause."""
    return shorten_text(escape_for_screen(str(value or "")), _TEXT_CAP, end=_TEXT_CAP * 2 // 3)
