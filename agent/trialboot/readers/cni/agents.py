"""Reads the agents of this node: which run, for how long, and how often they were restarted."""

from collections.abc import Iterator
from contextlib import suppress

from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.verify.network.running import LOOPING_SECONDS
from trialboot.core.verify.sample.cni import AGENT_OF, AGENTS, NAMESPACES
from trialboot.core.verify.sample.facts import Agent
from trialboot.host.door import Host
from trialboot.host.processes import (
    RunningProcess,
    find_live_processes_by_name,
    find_live_processes_matching,
)
from trialboot.host.systemd import read_unit_property
from trialboot.readers.cni import pods
from trialboot.readers.cni.containers import (
    CgroupMembership,
    Container,
    read_cgroup_membership,
    read_container_name_and_image,
)
from trialboot.readers.cni.logs import read_bpf_refusals_from_logs, read_exit_error


def read_agents(host: Host) -> tuple[Agent, ...] | Unknown:
    """Return the agents that run, and those whose container ran in this boot and is down.

    k3s runs flannel and kube-proxy inside its own process, which represents them. A process in a
    pod outside `NAMESPACES` is not an agent, whatever its name.
    """
    try:
        boot = pods.read_time_range_since_boot(host)
        processes = find_live_processes_by_name(host, AGENTS)
    except HostError as error:
        return Unknown(str(error))
    agents = _AgentReader(host, boot).iter_agents(processes)
    return tuple(sorted(agents, key=lambda a: (a.name, -a.age, a.image, a.restarts or 0)))


class _AgentReader:
    """Reads agents from their processes and logs."""

    def __init__(self, host: Host, boot: pods.BootTimeSpan) -> None:
        self._host = host
        self._boot = boot
        self._pods = pods.read_pods_with_logs(host)
        self._running: set[tuple[str, str]] = set()
        """Pod and container of each agent that runs."""

    def iter_agents(self, processes: tuple[RunningProcess, ...]) -> Iterator[Agent]:
        for (name, place), age in _oldest_process_ages(self._host, processes).items():
            pod = self._pods.get(place.pod)
            if pod is None:
                yield self._read_agent_running_as_service(name, place, age)
            elif NAMESPACES.fullmatch(pod.namespace):
                container = self._identify_container(name, place, pod)
                self._running.add((pod.uid, container.name))
                yield self._read_agent_running_in_container(name, age, pod, container)
        yield from self._read_agents_found_only_in_logs()

    def _read_agent_running_as_service(
        self, name: str, place: CgroupMembership, age: float
    ) -> Agent:
        """Read an agent that is a service, or whose pod has no logs."""
        image = read_container_name_and_image(self._host, place.container).image
        restarts = _read_unit_restart_count(self._host, place.unit)
        return Agent(name=name, age=age, restarts=restarts, image=image, pod=place.pod)

    def _identify_container(
        self, agent: str, place: CgroupMembership, pod: pods.LoggedPod
    ) -> Container:
        """Return the container of an agent, with its usual name if the runtime gives none."""
        container = read_container_name_and_image(self._host, place.container)
        if container.name:
            return container
        usual = (name for name in pods.list_container_names(pod) if AGENT_OF.get(name) == agent)
        return Container(name=next(usual, agent), image=container.image)

    def _read_agents_found_only_in_logs(self) -> Iterator[Agent]:
        """Read the agents without a process of a known name: most are crashing, some are up.

        Between two runs an agent shows only in its logs. Calico's process has a different name
        since 3.33.
        """
        for pod in self._pods.values():
            if not NAMESPACES.fullmatch(pod.namespace):
                continue
            for name in AGENT_OF.keys() & set(pods.list_container_names(pod)):
                ran = any(log.this_boot for log in pods.list_container_logs(pod, name, self._boot))
                if ran and (pod.uid, name) not in self._running:
                    age, container = self._read_container_process_age(pod, name)
                    yield self._read_agent_running_in_container(
                        AGENT_OF[name], age, pod, container
                    )

    def _read_container_process_age(
        self, pod: pods.LoggedPod, name: str
    ) -> tuple[float, Container]:
        """Return the age of a container's oldest process, whatever its name; 0 if it has none."""
        containers: dict[int, Container] = {}

        def is_in_container(pid: int) -> bool:
            place = read_cgroup_membership(self._host, pid)
            if place is None or place.pod != pod.uid:
                return False
            containers[pid] = read_container_name_and_image(self._host, place.container)
            return containers[pid].name == name

        with suppress(HostError):
            processes = find_live_processes_matching(self._host, is_in_container)
            if processes:
                oldest = max(processes, key=lambda process: process.age)
                return oldest.age, containers[oldest.pid]
        return 0.0, Container(name=name)

    def _read_agent_running_in_container(
        self, name: str, age: float, pod: pods.LoggedPod, container: Container
    ) -> Agent:
        logs = pods.list_container_logs(pod, container.name, self._boot)
        starts = pods.count_container_starts(self._host, pod, container.name, self._boot)
        refusals, streaks = read_bpf_refusals_from_logs(self._host, logs, self._boot)
        restarts = pods.count_restarts(logs, starts)
        may_loop = restarts and age < LOOPING_SECONDS
        return Agent(
            name=name,
            age=age,
            restarts=restarts,
            image=container.image,
            refusals=refusals,
            pod=pod.uid,
            streaks=streaks,
            error=read_exit_error(self._host, logs, is_running=age > 0) if may_loop else "",
        )


def _oldest_process_ages(
    host: Host, processes: tuple[RunningProcess, ...]
) -> dict[tuple[str, CgroupMembership], float]:
    """Return the age of the oldest process of each name and place; younger ones may be probes."""
    ages: dict[tuple[str, CgroupMembership], float] = {}
    for process in processes:
        place = read_cgroup_membership(host, process.pid)
        if place is not None:
            key = (process.name, place)
            ages[key] = max(process.age, ages.get(key, 0.0))
    return ages


def _read_unit_restart_count(host: Host, unit: str) -> int | None:
    try:
        return int(read_unit_property(host, unit, "Service", "NRestarts")) if unit else None
    except (HostError, ValueError, TypeError):
        return None
