"""Parses PodDisruptionBudgets, and says which pods they protect, by the API server's rules."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty


@dataclass(frozen=True, slots=True, kw_only=True)
class DisruptionBudget:
    """What decides whether a PodDisruptionBudget lets a pod be evicted."""

    name: str
    selector: Mapping[str, Any] | None
    """A label selector. None selects no pod, and an empty one each pod of the namespace."""
    needs: int
    has: int
    """`needs` and `has` count healthy pods."""
    allows: int
    """How many Ready pods may be evicted now."""
    is_processed: bool
    """Its status is that of its present specification."""
    always_allows_unready: bool


def parse_budgets(listed: Mapping[str, Any]) -> tuple[DisruptionBudget, ...]:
    """Parse a list of PodDisruptionBudgets."""
    return tuple(map(_parse_budget, dicts_or_empty(listed.get("items"))))


def _parse_budget(found: Mapping[str, Any]) -> DisruptionBudget:
    metadata, spec, status = (dict_or_empty(found.get(k)) for k in ("metadata", "spec", "status"))
    selector = spec.get("selector")
    return DisruptionBudget(
        name=str(metadata.get("name")),
        selector=selector if isinstance(selector, dict) else None,
        needs=_count(status, "desiredHealthy"),
        has=_count(status, "currentHealthy"),
        allows=_count(status, "disruptionsAllowed"),
        is_processed=_count(status, "observedGeneration") >= _count(metadata, "generation"),
        always_allows_unready=spec.get("unhealthyPodEvictionPolicy") == "AlwaysAllow",
    )


def _count(table: Mapping[str, Any], key: str) -> int:
    value = table.get(key)
    return value if isinstance(value, int) else 0


def does_budget_select(budget: DisruptionBudget, labels: Mapping[str, Any]) -> bool:
    """Return whether a budget covers a pod of its namespace that has these labels."""
    if budget.selector is None:
        return False
    wanted = dict_or_empty(budget.selector.get("matchLabels"))
    return all(labels.get(key) == value for key, value in wanted.items()) and all(
        _meets(labels, each) for each in dicts_or_empty(budget.selector.get("matchExpressions"))
    )


def _meets(labels: Mapping[str, Any], requirement: Mapping[str, Any]) -> bool:
    key, values = str(requirement.get("key")), requirement.get("values")
    is_listed = key in labels and isinstance(values, list) and labels[key] in values
    answers = {
        "In": is_listed,
        "NotIn": not is_listed,
        "Exists": key in labels,
        "DoesNotExist": key not in labels,
    }
    return answers.get(str(requirement.get("operator")), False)


def why_budget_refuses(budget: DisruptionBudget, *, is_ready: bool) -> str:
    """Return why the one budget of a running pod refuses its eviction; empty if it allows it."""
    if not is_ready and (budget.always_allows_unready or budget.has >= budget.needs > 0):
        return ""
    if not budget.is_processed:
        return "it is still being processed by the server"
    if budget.allows > 0:
        return ""
    return f"it needs {budget.needs} healthy pods and has {budget.has} currently"
