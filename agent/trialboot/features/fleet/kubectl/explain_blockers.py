"""Finds the disruption budgets behind a blocked drain, for a node that may not read them."""

from dataclasses import replace
from functools import cache, partial

from trialboot.core.errors import ClusterError
from trialboot.core.kubernetes.disruption_budgets import DisruptionBudget, parse_budgets
from trialboot.core.kubernetes.pods_in_drain import find_blockers, parse_pods_in_drain
from trialboot.features.fleet.kubectl.status_headline import list_blockers
from trialboot.features.fleet.rules.overview.rollout_overview import NodeRolloutStatus
from trialboot.host.kubernetes.kubectl import Kubectl


def with_explained_blockers(kubectl: Kubectl, standing: NodeRolloutStatus) -> NodeRolloutStatus:
    """Return a node with its blockers as the user's rights show them; without those, unchanged."""
    node, known = standing.node, list_blockers(standing)
    if node.summary is None or not any(each.is_unexplained for each in known):
        return standing
    on_node = f"--field-selector=spec.nodeName={node.name}"
    read_budgets = cache(partial(_read_budgets, kubectl))
    try:
        pods = [*parse_pods_in_drain(kubectl.run("get", "pods", "--all-namespaces", on_node))]
        blockers = find_blockers(pods, read_budgets, kubectl.timestamp(), known=known)
    except ClusterError:
        return standing
    return replace(standing, node=replace(node, summary=replace(node.summary, blockers=blockers)))


def _read_budgets(kubectl: Kubectl, namespace: str) -> tuple[DisruptionBudget, ...]:
    return parse_budgets(kubectl.run("get", "poddisruptionbudgets", f"--namespace={namespace}"))
