"""Finds the processes that are agents of a CNI. All other code asks here which ones they are.

An agent is known by the name of its container, whatever its process is called: Calico renamed its
own in 3.33. The name of a process counts too, for services and for containers with other names.
"""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, replace

from trialboot.core.sample.cni_profiles import AGENT_OF, AGENTS, NAMESPACES
from trialboot.host.host import Host
from trialboot.host.processes import (
    RunningProcess,
    find_live_processes_by_name,
    find_live_processes_matching,
)
from trialboot.readers.cni.containers import (
    CgroupMembership,
    Container,
    read_cgroup_membership,
    read_container_name_and_image,
)
from trialboot.readers.cni.pods import PodWithLogs, list_container_names


@dataclass(frozen=True, slots=True, kw_only=True)
class AgentProcess:
    """The oldest process of one agent. Younger ones may be probes."""

    agent: str
    process: RunningProcess
    place: CgroupMembership
    container: Container


def find_agent_processes(host: Host, pods: Mapping[str, PodWithLogs]) -> list[AgentProcess]:
    """Return one process for each agent that runs; `pods` are those with logs. Raises `HostError`.

    A process in a pod outside `NAMESPACES` is not an agent, whatever its name.
    """
    found = list(_find_by_process_name(host, pods))
    missing = set(list_agent_containers(pods)) - {(x.place.pod, x.container.name) for x in found}
    return [*found, *_find_by_container(host, missing)] if missing else found


def list_agent_containers(pods: Mapping[str, PodWithLogs]) -> Iterator[tuple[str, str]]:
    """Yield the pod's UID and the name of each agent's container that has logs."""
    for pod in pods.values():
        if NAMESPACES.fullmatch(pod.namespace):
            yield from ((pod.uid, name) for name in list_container_names(pod) if name in AGENT_OF)


def _find_by_process_name(host: Host, pods: Mapping[str, PodWithLogs]) -> Iterator[AgentProcess]:
    processes = sorted(find_live_processes_by_name(host, AGENTS), key=lambda one: one.age)
    oldest = {(one.name, read_cgroup_membership(host, one.pid)): one for one in processes}
    for (agent, place), process in oldest.items():
        pod = pods.get(place.pod) if place else None
        if place is None or (pod and not NAMESPACES.fullmatch(pod.namespace)):
            continue
        container = read_container_name_and_image(host, place.container)
        if pod and not container.name:
            usual = (name for name in list_container_names(pod) if AGENT_OF.get(name) == agent)
            container = replace(container, name=next(usual, agent))
        yield AgentProcess(agent=agent, process=process, place=place, container=container)


def _find_by_container(host: Host, wanted: set[tuple[str, str]]) -> Iterator[AgentProcess]:
    """Yield the agents in these containers. This reads the control groups of all processes."""
    uids = {uid for uid, _ in wanted}
    places: dict[int, CgroupMembership] = {}

    def is_in_wanted_pod(pid: int) -> bool:
        places[pid] = read_cgroup_membership(host, pid) or CgroupMembership()
        return places[pid].pod in uids

    processes = sorted(find_live_processes_matching(host, is_in_wanted_pod), key=lambda x: x.age)
    for place, process in {places[one.pid]: one for one in processes}.items():
        container = read_container_name_and_image(host, place.container)
        if (place.pod, container.name) in wanted:
            agent = AGENT_OF[container.name]
            yield AgentProcess(agent=agent, process=process, place=place, container=container)
