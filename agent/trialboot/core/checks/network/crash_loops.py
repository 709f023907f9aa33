"""Decides when an agent that keeps exiting ends a trial before the deadline (ADR 28).

Its message does not matter. But most agents also exit while the API server is down, and then wait
in the kubelet's back-off, so the runs of an outage do not count.

An agent keeps exiting if it is down two minutes or more after its first start, and has been
restarted three times, twice of them while the API server answered.
"""

from collections.abc import Iterator, Sequence
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.basic_host_facts import ApiServerContact, Unknown, empty_if_unknown
from trialboot.core.checks.last_words import strip_exit_code
from trialboot.core.checks.network.running_agents import LOOPING_SECONDS, RESTARTS_THAT_PROVE
from trialboot.core.checks.verdict_from_samples import STANDING
from trialboot.core.sample.cluster_view import ClusterView
from trialboot.core.sample.cni_profiles import AGENT_OF, SERVICE_PROXIES
from trialboot.core.sample.network_facts import Cni, CniAgent, NodeSample
from trialboot.core.text.secret_masking import mask_log_line
from trialboot.core.verdict import Check, CheckAnswer

_RUNS_AFTER_OUTAGE: Final = 2
"""The first one may still meet an API server that is starting."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StartingAgent:
    """An agent whose container has run in this boot, and has not stayed up yet."""

    name: str
    since: float
    """The time of the first sample that showed it so."""
    restarts_in_outage: int = 0
    """Its number of restarts when the API server last failed to answer."""


def track_starting_agents(
    known: Sequence[StartingAgent],
    seen: NodeSample,
    server: ApiServerContact | Unknown | None,
    at: float,
    expected: Sequence[str] = (),
) -> tuple[StartingAgent, ...]:
    """Return the starting agents of a sample; `known` are those of the sample before.

    Agents reach the API server through its Service. So it is an outage for them, too, if a
    `expected` kube-proxy has not started yet.
    """
    agents = _index_container_agents(seen.cni)
    is_outage = (
        isinstance(seen.cluster, Unknown)
        or (isinstance(server, ApiServerContact) and not server.answered)
        or any(name in expected and name not in agents for name in SERVICE_PROXIES)
    )
    before, starting = {one.name: one for one in known}, []
    for name, agent in agents.items():
        one = before.get(name, StartingAgent(name=name, since=at))
        if is_outage:
            one = replace(one, restarts_in_outage=agent.restarts or 0)
        if agent.age < LOOPING_SECONDS:
            starting.append(one)
    return tuple(starting)


def _index_container_agents(cni: Cni) -> dict[str, CniAgent]:
    """Return the process of each agent that has been up for longest; kubelets are left out."""
    agents = sorted(empty_if_unknown(cni.agents), key=lambda one: (one.age, one.restarts or 0))
    return {one.name: one for one in agents if one.name in AGENT_OF.values()}


def mark_crash_loops(
    checks: Sequence[Check], starting: Sequence[StartingAgent], seen: NodeSample, at: float
) -> tuple[Check, ...]:
    """Return the checks, with the failure of an agent that keeps exiting as final for this boot.

    On a node that does not ask the API server, the update still gets a second trial.
    """
    looping = set(_find_crash_loops(starting, seen.cni, at))
    is_api_up = isinstance(seen.cluster, ClusterView)
    return tuple(
        replace(check, conclusive=True, is_proof=check.is_proof or is_api_up)
        if check.answer is CheckAnswer.FAIL and not looping.isdisjoint(check.broken)
        else check
        for check in checks
    )


def _find_crash_loops(starting: Sequence[StartingAgent], cni: Cni, at: float) -> Iterator[str]:
    """Yield the subjects of the agents that have had their time, and are down once more."""
    down = {name: x.restarts or 0 for name, x in _index_container_agents(cni).items() if not x.age}
    for one in starting:
        enough = max(RESTARTS_THAT_PROVE, one.restarts_in_outage + _RUNS_AFTER_OUTAGE)
        if down.get(one.name, 0) >= enough and at - one.since >= STANDING:
            yield f"agent: {one.name}"


def with_termination_messages(cni: Cni, view: ClusterView | Unknown | None) -> Cni:
    """Give each agent whose log shows no error the message that its pod's status has."""
    if isinstance(cni.agents, Unknown) or not isinstance(view, ClusterView):
        return cni
    messages = {
        (pod.uid, AGENT_OF.get(one.name)): mask_log_line(strip_exit_code(one.message))
        for pod in view.pods
        for one in pod.containers
        if one.last_end == "Error"
    }
    agents = (replace(x, error=x.error or messages.get((x.pod, x.name), "")) for x in cni.agents)
    return replace(cni, agents=tuple(agents))
