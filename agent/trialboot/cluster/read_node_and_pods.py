"""Reads this node's Node object and pods from the API server, and the Services that it pings.

Each kubelet may read these. A poll sends four requests, or five on a node in service, and one for
each exposed Service at which the node knocks. The first one of a boot sends three more, for the
addresses of the Services. After a package run one more asks for the pods that have ended, until a
new pod has started.
"""

from collections.abc import Callable, Iterable
from contextlib import suppress
from dataclasses import replace
from typing import Final

from trialboot.cluster.api import (
    ApiClient,
    Body,
    TooLargeError,
    raise_for_status,
)
from trialboot.cluster.exposed_services import list_exposed_services, read_endpoints
from trialboot.cluster.parse_node_and_pods import (
    parse_job_pods,
    parse_never_restarting_pods,
    parse_node,
    parse_node_agents,
    parse_pods_that_should_run,
    parse_service,
    with_ready_endpoints,
)
from trialboot.cluster.pod_list import read_pod_list, read_pod_pages
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.container_starts import has_new_pod_started_since
from trialboot.core.errors import RefusedError
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.sample.cluster_view import (
    ClusterView,
    JobPods,
    NodePod,
    Service,
)
from trialboot.core.sample.exposed_services import (
    ExposedService,
    choose_services_to_knock_at,
    keep_usable_endpoints,
)
from trialboot.core.sample.job_history import add_to_job_history
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.desired_node_state import CONTROL_PLANE_ROLES

_API_SERVICE: Final = "/api/v1/namespaces/default/{}/kubernetes"
_DNS_SERVICE: Final = "/api/v1/namespaces/kube-system/{}/{}"
_DNS_SERVICES: Final = "/api/v1/namespaces/kube-system/services?labelSelector=k8s-app%3Dkube-dns"
"""kubeadm, k3s, RKE2, k0s, MicroK8s and the clouds all give their DNS Service this label."""
_DNS_PORT: Final = 53


def read_cluster_view(
    api: ApiClient,
    name: str,
    boot: str,
    before: ClusterView | None,
    last_run: Timestamp = NEVER,
    *,
    on_node: Callable[[Body], None] = lambda _: None,
) -> ClusterView:
    """Poll the API server. Raises `ClusterError`.

    `before` is this boot's last result, and `last_run` the end of its last package run. `on_node`
    is called with the Node object.
    """
    node = api.get(f"/api/v1/nodes/{name}")
    on_node(node)
    view, jobs = _add_pods(api, name, parse_node(node, boot), with_failed_tasks=False)
    if not view.is_of_this_boot:
        return view
    view = replace(view, jobs=before.jobs if before else None)
    return replace(
        view,
        jobs=_complete_jobs(api, name, view, jobs, last_run),
        api_service=(before and before.api_service) or _read_api_server_service(api),
        dns_service=_read_dns_service(api, before.dns_service if before else None),
        exposed=_read_services_to_knock_at(api, name),
    )


def _read_services_to_knock_at(api: ApiClient, name: str) -> tuple[ExposedService, ...] | Unknown:
    try:
        chosen = choose_services_to_knock_at(list_exposed_services(api))
        return tuple(keep_usable_endpoints(read_endpoints(api, one, name)) for one in chosen)
    except (RefusedError, TooLargeError) as error:
        return Unknown(str(error))


def read_node_and_pods(api: ApiClient, name: str, boot: str) -> ClusterView:
    """Return the view without the Services and the Jobs. Raises `ClusterError`."""
    view = parse_node(api.get(f"/api/v1/nodes/{name}"), boot)
    return _add_pods(api, name, view, with_failed_tasks=True)[0]


def _add_pods(
    api: ApiClient, name: str, view: ClusterView, *, with_failed_tasks: bool
) -> tuple[ClusterView, list[JobPods]]:
    """Return the view with the node's pods, and the Jobs in each list that was read for it."""
    if not view.is_of_this_boot:
        return view, []
    # The policy leaves out the pods of Jobs, of which thousands may have ended.
    pages = read_pod_pages(api, f"spec.nodeName={name},spec.restartPolicy=Always")
    pods = tuple(pod for page in pages for pod in parse_pods_that_should_run(page, name))
    if view.is_cordoned:
        return replace(view, pods=pods), []
    has_applications = not all(pod.workload for pod in pods)
    tasks: list[NodePod] = []
    agents: list[NodePod] = []
    jobs: list[JobPods] = []
    for page in _read_never_restarting_pods(
        api, name, with_failed=with_failed_tasks and not has_applications
    ):
        tasks += () if has_applications else parse_never_restarting_pods(page, name)
        agents += parse_node_agents(page, name)
        jobs.append(parse_job_pods(page, name))
    return replace(view, pods=pods, tasks=tuple(tasks), agents=tuple(agents)), jobs


def _complete_jobs(
    api: ApiClient, name: str, view: ClusterView, unfinished: list[JobPods], last_run: Timestamp
) -> JobPods | None:
    """Return the view's Jobs of the last poll with the `unfinished` ones, and those that ended.

    A cordoned node reads its Jobs only while some are stuck: they may be why it is cordoned.
    """
    before = view.jobs
    if view.is_cordoned:
        if not (before and (before.waiting or before.failed)):
            return before
        pages = _read_never_restarting_pods(api, name, with_failed=False)
        unfinished = [parse_job_pods(page, name) for page in pages]
    jobs = add_to_job_history(before, unfinished)
    is_due = last_run not in {NEVER, jobs.too_many_after}
    if not is_due or has_new_pod_started_since(replace(view, jobs=jobs), last_run):
        return jobs
    # No selector picks the latest, and pages would come from etcd in the order of their names.
    over = "spec.restartPolicy!=Always,status.phase!=Pending,status.phase!=Running"
    try:
        ended = parse_job_pods(read_pod_list(api, f"spec.nodeName={name},{over}"), name)
    except TooLargeError:
        return replace(jobs, too_many_after=last_run)
    return add_to_job_history(before, (*unfinished, ended))


def _read_never_restarting_pods(api: ApiClient, name: str, *, with_failed: bool) -> Iterable[Body]:
    """Read the pods that never restart. If too many have failed, leave those out."""
    own = f"spec.nodeName={name},spec.restartPolicy!=Always,status.phase!=Succeeded"
    if with_failed:
        with suppress(TooLargeError):
            return [read_pod_list(api, own)]
    return read_pod_pages(api, f"{own},status.phase!=Failed")


def has_control_plane_role(api: ApiClient, name: str) -> bool | None:
    """Return whether a Node has the role of the control plane; None if there is no such Node."""
    node = _fetch_object_or_empty(api, f"/api/v1/nodes/{name}")
    labels = dict_or_empty(dict_or_empty(node.get("metadata")).get("labels"))
    return not CONTROL_PLANE_ROLES.isdisjoint(labels) if node else None


def _fetch_object_or_empty(api: ApiClient, path: str) -> Body:
    """Return an object; an empty one if it does not exist, or if this node may not read it."""
    answer = api.request("GET", path)
    return {} if answer.status in {403, 404} else raise_for_status(answer).body


def _read_api_server_service(api: ApiClient) -> Service | None:
    service = parse_service(_fetch_object_or_empty(api, _API_SERVICE.format("services")))
    return service and with_ready_endpoints(
        service, _fetch_object_or_empty(api, _API_SERVICE.format("endpoints"))
    )


def _read_dns_service(api: ApiClient, before: Service | None) -> Service | None:
    """Read the DNS Service's endpoints, and the Service itself only if it may be another one."""
    if before:
        now = _read_dns_backends(api, before)
        if now and now.version == before.version:
            return now
    listed = dicts_or_empty(_fetch_object_or_empty(api, _DNS_SERVICES).get("items"))
    services = [service for item in listed if (service := parse_service(item, _DNS_PORT))]
    return _read_dns_backends(api, services[0]) if services else None


def _read_dns_backends(api: ApiClient, service: Service) -> Service | None:
    """Return the Service with its backends; None if its Endpoints are gone or may not be read."""
    endpoints = _fetch_object_or_empty(api, _DNS_SERVICE.format("endpoints", service.name))
    return with_ready_endpoints(service, endpoints) if endpoints else None
