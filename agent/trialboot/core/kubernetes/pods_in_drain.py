"""Decides which pods block a drain, from the pods and their disruption budgets alone.

Nothing is asked of the Eviction API, because an admission webhook may act even on a dry run. The
kubectl plugin contains this module.
"""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any, Final, NamedTuple, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty
from trialboot.core.kubernetes.disruption_budgets import (
    DisruptionBudget,
    does_budget_select,
    why_budget_refuses,
)
from trialboot.core.kubernetes.drain_blockers import DrainBlocker, is_shell_safe_name
from trialboot.core.kubernetes.node_agents import is_node_agent
from trialboot.core.timestamp import Timestamp, parse_rfc3339_time, seconds_between

BudgetsOfNamespace: TypeAlias = Callable[[str], Sequence[DisruptionBudget] | Unknown]

MAX_BLOCKERS: Final = 3
_STUCK_AFTER: Final = 60.0
"""Seconds after the end of its grace period at which a terminating pod is stuck."""
_ENDS_WITH_POD: Final = frozenset({"emptyDir", "ephemeral"})
_MIRROR: Final = "kubernetes.io/config.mirror"
"""The annotation of a static pod."""
_NO_BUDGET: Final = "no disruption budget protects it, but an admission webhook may"


class LastingCordon(NamedTuple):
    """A cordon that is old enough for a drain to have ended."""

    since: Timestamp
    is_kureds: bool
    """kured always drains. Of anybody else's cordon, only the pods can show that."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PodInDrain:
    """A pod that a drain waits for."""

    blocker: DrainBlocker
    """The pod as it would be reported, still without a reason."""
    labels: Mapping[str, Any]
    is_pending: bool
    created_at: Timestamp
    ends_at: Timestamp
    """The end of its grace period; empty unless it terminates."""


def does_drain_wait_for_pod(pod: Mapping[str, Any]) -> bool:
    """Return whether a drain waits for a pod to go."""
    metadata = dict_or_empty(pod.get("metadata"))
    owners = [owner.get("kind") for owner in dicts_or_empty(metadata.get("ownerReferences"))]
    is_fixed = "DaemonSet" in owners or _MIRROR in dict_or_empty(metadata.get("annotations"))
    is_over = dict_or_empty(pod.get("status")).get("phase") in {"Succeeded", "Failed"}
    return not is_fixed and (not is_over or "deletionTimestamp" in metadata)


def parse_pods_in_drain(listed: Mapping[str, Any]) -> Iterator[PodInDrain]:
    """Yield each pod of a list that a drain waits for."""
    return map(_parse_pod, filter(does_drain_wait_for_pod, dicts_or_empty(listed.get("items"))))


def _parse_pod(pod: Mapping[str, Any]) -> PodInDrain:
    metadata, spec, status = (dict_or_empty(pod.get(k)) for k in ("metadata", "spec", "status"))
    owners = dicts_or_empty(metadata.get("ownerReferences"))
    has_data = any(_ENDS_WITH_POD & one.keys() for one in dicts_or_empty(spec.get("volumes")))
    blocker = DrainBlocker(
        namespace=str(metadata.get("namespace")),
        pod=str(metadata.get("name")),
        is_ready=any(
            (each.get("type"), each.get("status")) == ("Ready", "True")
            for each in dicts_or_empty(status.get("conditions"))
        ),
        is_replaceable=[each.get("kind") for each in owners] == ["ReplicaSet"] and not has_data,
        agent_of=str(owners[0].get("apiVersion")).rpartition("/")[0] if is_node_agent(pod) else "",
    )
    return PodInDrain(
        blocker=blocker,
        labels=dict_or_empty(metadata.get("labels")),
        is_pending=status.get("phase") == "Pending",
        created_at=parse_rfc3339_time(str(metadata.get("creationTimestamp"))),
        ends_at=parse_rfc3339_time(str(metadata.get("deletionTimestamp"))),
    )


def find_blockers(
    pods: Sequence[PodInDrain],
    budgets_of: BudgetsOfNamespace,
    now: Timestamp,
    *,
    cordon: LastingCordon | None = None,
    known: Iterable[DrainBlocker] = (),
) -> tuple[DrainBlocker, ...]:
    """Return the first few pods that block the drain under a cordon, or still would the next.

    `known` are the blockers that were found before.
    """
    drained = _list_drained_pods(pods, budgets_of, now, cordon) if cordon else ()
    # Whether the pod is a blocker even if nothing explains that.
    suspects = {(each.namespace, each.pod): each.is_unexplained for each in known}
    suspects |= {(pod.blocker.namespace, pod.blocker.pod): True for pod in drained}
    is_among_broken = not any(pod.blocker.is_ready for pod in pods)
    found = []
    for pod in pods:
        name = (pod.blocker.namespace, pod.blocker.pod)
        if name not in suspects or not all(map(is_shell_safe_name, name)):
            continue
        blocker = _explain(pod, budgets_of, now)
        if blocker and (suspects[name] or not blocker.is_unexplained):
            # An agent may only wait for the other pods to leave, as Longhorn's does.
            is_agent, is_ending = bool(blocker.agent_of), bool(pod.ends_at)
            rank = (is_ending, is_agent, not blocker.budget, blocker.is_ready, blocker.pod)
            found.append((rank, replace(blocker, is_among_broken=is_among_broken)))
    found.sort(key=lambda each: each[0])
    return tuple(blocker for _, blocker in found[:MAX_BLOCKERS])


def _list_drained_pods(
    pods: Sequence[PodInDrain],
    budgets_of: BudgetsOfNamespace,
    now: Timestamp,
    cordon: LastingCordon,
) -> Sequence[PodInDrain]:
    """Return the pods that a drain has tried to evict; none under a mere cordon.

    A drain leaves no pod that it can evict, but one that tolerates the cordon may have come since.
    """
    old = [pod for pod in pods if seconds_between(cordon.since, pod.created_at) <= 0]
    staying = (_explain(pod, budgets_of, now) for pod in old if not pod.ends_at)
    is_drain = cordon.is_kureds or all(each and not each.is_unexplained for each in staying)
    return old if is_drain else ()


def _explain(
    pod: PodInDrain, budgets_of: BudgetsOfNamespace, now: Timestamp
) -> DrainBlocker | None:
    """Return the pod with what holds it; None if it ends in time, or its budget lets it go."""
    blocker = pod.blocker
    if pod.ends_at:
        is_stuck = seconds_between(pod.ends_at, now) >= _STUCK_AFTER
        return replace(blocker, why="it is still terminating") if is_stuck else None
    budgets = () if pod.is_pending else budgets_of(blocker.namespace)
    if isinstance(budgets, Unknown):
        return replace(blocker, why=budgets.why, is_unexplained=True)
    match [each for each in budgets if does_budget_select(each, pod.labels)]:
        case []:
            return replace(blocker, why=_NO_BUDGET, is_unexplained=True)
        case [budget]:
            why = why_budget_refuses(budget, is_ready=blocker.is_ready)
            name = budget.name if is_shell_safe_name(budget.name) else ""
            return replace(blocker, budget=name, why=why) if why else None
        case several:
            why = f"{len(several)} disruption budgets select it, and an eviction allows only one"
            return replace(blocker, why=why)
