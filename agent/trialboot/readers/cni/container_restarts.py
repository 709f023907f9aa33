"""Reads for how long the containers of pods have run, and how often they were restarted."""

from collections import defaultdict
from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.sample.cluster_view import ClusterView, NodePod, PodContainer
from trialboot.host.host import Host
from trialboot.host.processes import RunningProcess, find_live_processes_matching, read_cpu_seconds
from trialboot.readers.cni import pods
from trialboot.readers.cni.containers import CgroupMembership, read_cgroup_membership


def with_container_age_and_restarts(host: Host, view: ClusterView) -> ClusterView | Unknown:
    """Return the view with the age and the restarts that this host shows of each container."""
    if not (view.pods or (view.jobs and view.jobs.waiting)):
        return view
    try:
        found, boot = _read_container_processes(host), pods.read_time_range_since_boot(host)
    except HostError as error:
        return Unknown(f"containers: {error}")
    logged = pods.read_pods_with_logs(host)
    by_container = {place.container: processes for place, processes in found.items()}
    sandboxes = {place.pod for place in found}

    def add_age_and_restarts(pod: NodePod, container: PodContainer) -> PodContainer:
        restarts = None
        if pod.uid in logged and container.name in pods.list_container_names(logged[pod.uid]):
            logs = pods.list_container_logs(logged[pod.uid], container.name, boot)
            starts = pods.count_container_starts(host, logged[pod.uid], container.name, boot)
            restarts = pods.count_restarts(logs, starts)
        processes = by_container.get(container.identity, [])
        starting = [] if pod.is_ready else processes
        return replace(
            container,
            age=max((process.age for process in processes), default=None),
            restarts=restarts or 0,
            has_started=restarts is not None,
            cpu_seconds=sum((read_cpu_seconds(host, one.pid) for one in starting), 0.0),
        )

    def complete(pod: NodePod) -> NodePod:
        return replace(
            pod,
            containers=tuple(add_age_and_restarts(pod, one) for one in pod.containers),
            has_sandbox=pod.uid in sandboxes,
            # The kubelet creates the folder for logs just before it asks for a sandbox.
            awaits_mounts=pod.awaits_mounts and pod.uid not in logged,
        )

    jobs = view.jobs and replace(view.jobs, waiting=tuple(map(complete, view.jobs.waiting)))
    return replace(view, pods=tuple(map(complete, view.pods)), jobs=jobs)


def _read_container_processes(host: Host) -> dict[CgroupMembership, list[RunningProcess]]:
    """Return the processes of each container."""
    places: dict[int, CgroupMembership] = {}

    def is_in_container(pid: int) -> bool:
        places[pid] = read_cgroup_membership(host, pid) or CgroupMembership()
        return bool(places[pid].container)

    found = defaultdict(list)
    for process in find_live_processes_matching(host, is_in_container):
        found[places[process.pid]].append(process)
    return found
