"""Says what blocks a drain and what frees it, for `status`, the kubectl plugin and an Event.

The kubectl plugin contains this module.
"""

from collections.abc import Sequence
from typing import Final, NamedTuple

from trialboot.core.kubernetes.drain_blockers import DrainBlocker
from trialboot.core.text.safe_text import shorten_sentence
from trialboot.report.advice.status_with_advice import REBOOT_IN_TURN

_LONGEST_EVENT: Final = 1000
_ALWAYS_ALLOW: Final = """'{"spec":{"unhealthyPodEvictionPolicy":"AlwaysAllow"}}'"""
_LONGHORN: Final = "longhorn.io"


class DrainRemedy(NamedTuple):
    """What to do about a blocked drain. The command loses no data and stops no working pod."""

    todo: str
    command: str
    is_for_node: bool = False
    """The command is typed on the node, and not where kubectl is."""


def describe_blocker(blocker: DrainBlocker) -> str:
    """Return what keeps one pod on its node."""
    pod = f"{blocker.namespace}/{blocker.pod}"
    if not blocker.budget:
        return f"the pod {pod} stays: {blocker.why}"
    health = "" if blocker.is_ready else ", which is not Ready"
    return f"the disruption budget {blocker.budget} protects {pod}{health}: {blocker.why}"


def choose_drain_remedy(blockers: Sequence[DrainBlocker]) -> DrainRemedy:
    """Return the next step for a drain with at least one blocker."""
    guarded = {
        (each.namespace, each.budget)
        for each in blockers
        if not (each.is_ready or each.is_replaceable)
    }
    for each in blockers:
        if each.budget and not each.is_ready and (each.namespace, each.budget) not in guarded:
            return DrainRemedy(
                "let that budget allow the eviction of pods that are not Ready",
                f"kubectl -n {each.namespace} patch pdb {each.budget} -p {_ALWAYS_ALLOW}",
            )
    first = blockers[0]
    kubectl = f"kubectl -n {first.namespace} describe"
    if first.agent_of and (first.is_unexplained or (first.budget and not first.is_among_broken)):
        return _choose_remedy_for_agent(first)
    if not first.budget:
        hint = "; the log of the drain quotes the API server" if first.is_unexplained else ""
        return DrainRemedy(f"find out what holds that pod{hint}", f"{kubectl} pod {first.pod}")
    if first.is_among_broken:
        todo = "reboot without a drain: only broken pods are left, and they keep their data"
        return DrainRemedy(todo, REBOOT_IN_TURN, is_for_node=True)
    todo = (
        "give that application another healthy replica, or follow its own steps for a drain"
        if first.is_ready
        else "repair that application: an eviction may cost the pod its data or its place"
    )
    return DrainRemedy(todo, f"{kubectl} pdb {first.budget}")


def _choose_remedy_for_agent(agent: DrainBlocker) -> DrainRemedy:
    """Return the next step for a pod that can neither move nor get another replica."""
    kubectl = f"kubectl -n {agent.namespace}"
    if agent.agent_of == _LONGHORN:
        return DrainRemedy(
            "do not delete this pod: Longhorn keeps it while a volume is attached on its node, or "
            "has its last healthy replica there, even if detached. Give that volume a replica on "
            "another node. If it is meant to have only one, detach it, and set Longhorn's "
            "node-drain-policy to allow-if-replica-is-stopped",
            f"{kubectl} get volumes.{_LONGHORN},replicas.{_LONGHORN}",
        )
    return DrainRemedy(
        "do not delete this pod: it is tied to its node. Find out what its controller waits for",
        f"{kubectl} describe pod {agent.pod}",
    )


def describe_blocked_drain(blockers: Sequence[DrainBlocker]) -> str:
    """Return the message of the Event."""
    todo, command, is_for_node = choose_drain_remedy(blockers)
    where = " on the node" if is_for_node else ""
    # An Event is cut after 1024 characters, and a command must not be.
    advice = f". To do: {todo}. Run{where}: {command}"
    what = "the drain is blocked: " + "; ".join(map(describe_blocker, blockers))
    return shorten_sentence(what, _LONGEST_EVENT - len(advice)) + advice
