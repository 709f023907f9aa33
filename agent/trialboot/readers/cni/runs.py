"""Reads for how long the containers of pods have run, and how often they were restarted."""

from dataclasses import replace

from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.verify.cluster_view import ClusterView, NodePod, PodContainer
from trialboot.host.door import Host
from trialboot.host.processes import find_live_processes_matching
from trialboot.readers.cni import pods
from trialboot.readers.cni.containers import read_cgroup_membership


def with_container_age_and_restarts(host: Host, view: ClusterView) -> ClusterView | Unknown:
    """Return the view with the age and the restarts that this host shows of each container."""
    if not view.pods:
        return view
    try:
        ages, boot = _read_container_ages(host), pods.read_time_range_since_boot(host)
    except HostError as error:
        return Unknown(f"containers: {error}")
    logged = pods.read_pods_with_logs(host)

    def add_age_and_restarts(pod: NodePod, container: PodContainer) -> PodContainer:
        restarts = None
        if pod.uid in logged and container.name in pods.list_container_names(logged[pod.uid]):
            logs = pods.list_container_logs(logged[pod.uid], container.name, boot)
            starts = pods.count_container_starts(host, logged[pod.uid], container.name, boot)
            restarts = pods.count_restarts(logs, starts)
        age = ages.get(container.identity)
        return replace(
            container, age=age, restarts=restarts or 0, has_started=restarts is not None
        )

    completed = (
        replace(pod, containers=tuple(add_age_and_restarts(pod, one) for one in pod.containers))
        for pod in view.pods
    )
    return replace(view, pods=tuple(completed))


def _read_container_ages(host: Host) -> dict[str, float]:
    """Return the age of each container's oldest process, by the container's id."""
    containers: dict[int, str] = {}

    def is_in_container(pid: int) -> bool:
        place = read_cgroup_membership(host, pid)
        containers[pid] = place.container if place else ""
        return bool(containers[pid])

    youngest_first = sorted(
        find_live_processes_matching(host, is_in_container), key=lambda process: process.age
    )
    return {containers[process.pid]: process.age for process in youngest_first}
