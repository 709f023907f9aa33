"""Reads the agents of this node: which run, for how long, and how often they were restarted."""

from collections.abc import Iterator
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.network.running_agents import LOOPING_SECONDS
from trialboot.core.errors import HostError
from trialboot.core.sample.cni_profiles import AGENT_OF, HOLDS_FELIX
from trialboot.core.sample.network_facts import CniAgent
from trialboot.host.host import Host
from trialboot.host.systemd import read_unit_property
from trialboot.readers.cni import pods
from trialboot.readers.cni.agent_processes import find_agent_processes, list_agent_containers
from trialboot.readers.cni.containers import Container
from trialboot.readers.cni.logs import (
    read_bpf_refusals_from_logs,
    read_exit_error,
    read_felix_exits,
)

_DOWN_SECONDS: Final = 10.0
"""runit restarts felix within a second. It counts as down for this long, as in a back-off."""


def read_agents(host: Host) -> tuple[CniAgent, ...] | Unknown:
    """Return the agents that run, and those whose container ran in this boot and is down.

    k3s runs flannel and kube-proxy inside its own process, which represents them.
    """
    try:
        agents = list(_iter_agents(host))
    except HostError as error:
        return Unknown(str(error))
    return tuple(sorted(agents, key=lambda a: (a.name, -a.age, a.image, a.restarts or 0)))


def _iter_agents(host: Host) -> Iterator[CniAgent]:
    boot, logged = pods.read_time_range_since_boot(host), pods.read_pods_with_logs(host)
    down = set(list_agent_containers(logged))
    for one in find_agent_processes(host, logged):
        age, uid = one.process.age, one.place.pod
        if uid in logged:
            down.discard((uid, one.container.name))
            yield _read_agent_in_pod(host, one.agent, age, (logged[uid], one.container), boot)
        else:  # a service, or its pod has no logs
            restarts = _read_unit_restart_count(host, one.place.unit)
            yield CniAgent(
                name=one.agent, age=age, restarts=restarts, image=one.container.image, pod=uid
            )
    for uid, name in sorted(down):  # between two runs an agent shows only in its logs
        if any(log.this_boot for log in pods.list_container_logs(logged[uid], name, boot)):
            place = (logged[uid], Container(name=name))
            yield _read_agent_in_pod(host, AGENT_OF[name], 0.0, place, boot)


def _read_agent_in_pod(
    host: Host,
    name: str,
    age: float,
    place: tuple[pods.PodWithLogs, Container],
    boot: pods.BootTimeSpan,
) -> CniAgent:
    pod, container = place
    logs = pods.list_container_logs(pod, container.name, boot)
    starts = pods.count_container_starts(host, pod, container.name, boot)
    refusals, streaks = read_bpf_refusals_from_logs(host, logs, boot)
    restarts = pods.count_restarts(logs, starts)
    may_loop = restarts and age < LOOPING_SECONDS
    agent = CniAgent(
        name=name,
        age=age,
        restarts=restarts,
        image=container.image,
        refusals=refusals,
        pod=pod.uid,
        streaks=streaks,
        error=read_exit_error(host, logs, is_running=age > 0) if may_loop else "",
    )
    exits = read_felix_exits(host, logs, boot) if name == HOLDS_FELIX else None
    if exits is None:
        return agent
    return replace(
        agent,
        age=min(age, exits.ago) if exits.ago >= _DOWN_SECONDS else 0.0,
        restarts=(restarts or 0) + exits.number,
        error=exits.error,
        is_restarted_inside=True,
    )


def _read_unit_restart_count(host: Host, unit: str) -> int | None:
    try:
        return int(read_unit_property(host, unit, "Service", "NRestarts")) if unit else None
    except (HostError, ValueError, TypeError):
        return None
