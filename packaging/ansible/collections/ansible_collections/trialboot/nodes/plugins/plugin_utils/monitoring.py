"""Chooses the chart's values with which a Prometheus Operator's Prometheus finds our objects."""

import json
from collections.abc import Mapping, Sequence
from typing import Any, Final, NamedTuple

from .helm import NAMESPACE
from .kubectl import Kubectl

_KINDS: Final = tuple(
    f"{kind}.monitoring.coreos.com"
    for kind in ("prometheuses", "prometheusrules", "scrapeconfigs")
)
_SELECTORS: Final = ("rule", "scrapeConfig")
_BY_HAND: Final = "For alerts, give yours the ConfigMap trialboot-prometheus: see metrics.md."


class Monitoring(NamedTuple):
    """The chart's values below `monitoring`, and what they mean for the operator."""

    values: Mapping[str, Any]
    note: str


def read_monitoring(kubectl: Kubectl) -> Monitoring:
    """Return the values for this cluster. Raises `StopError`."""
    kinds = kubectl.ask("get", "crd", *_KINDS, "--ignore-not-found", "--output=name").split()
    if not any(kind.endswith(_KINDS[0]) for kind in kinds):
        return choose_monitoring([], {})
    if len(kinds) < len(_KINDS):
        return _without_operator("The Prometheus Operator is too old for a ScrapeConfig.")
    servers, namespaces = (
        json.loads(kubectl.ask("get", kind, "--all-namespaces", "--output=json"))["items"]
        for kind in (_KINDS[0], "namespaces")
    )
    labels = {each["metadata"]["name"]: each["metadata"].get("labels", {}) for each in namespaces}
    return choose_monitoring(servers, labels)


def choose_monitoring(
    servers: Sequence[Mapping[str, Any]], namespaces: Mapping[str, Mapping[str, str]]
) -> Monitoring:
    """Return the values for the first Prometheus that can select both rules and scrape config."""
    # Helm gives a namespace that it creates these labels.
    namespaces = {NAMESPACE: {"kubernetes.io/metadata.name": NAMESPACE, "name": NAMESPACE}} | {
        **namespaces
    }
    for server in servers:
        spec, home = server["spec"], server["metadata"]["namespace"]
        labels = _find_labels([spec.get(f"{kind}Selector") for kind in _SELECTORS])
        selectors = [spec.get(f"{kind}NamespaceSelector") for kind in _SELECTORS]
        places = [
            name
            for name in (NAMESPACE, home)
            # Without a selector for namespaces, a Prometheus looks only into its own.
            if all(
                name == home if each is None else _selects(each, namespaces.get(name, {}))
                for each in selectors
            )
        ]
        if labels is not None and places:
            values = {"prometheus": "operator", "namespace": places[0], "labels": labels}
            name = f"{home}/{server['metadata']['name']}"
            return Monitoring(values, f"The alerts are set up for the Prometheus {name}.")
    return _without_operator(
        "No Prometheus selects both rules and a ScrapeConfig."
        if servers
        else "The cluster has no Prometheus of the Prometheus Operator."
    )


def _without_operator(why: str) -> Monitoring:
    values = {"prometheus": "configmap", "namespace": NAMESPACE, "labels": {}}
    return Monitoring(values, f"{why} {_BY_HAND}")


def _find_labels(selectors: Sequence[Any]) -> dict[str, str] | None:
    """Return labels that all selectors select. A missing selector selects nothing."""
    if None in selectors:
        return None
    terms = [term for selector in selectors for term in _list_terms(selector)]
    labels = {}
    for key in {term["key"] for term in terms if term["operator"] in {"In", "Exists"}}:
        own = [term for term in terms if term["key"] == key]
        values = [*(value for term in own for value in term.get("values", ())), "trialboot"]
        fitting = (value for value in values if all(_holds(term, value) for term in own))
        if (value := next(fitting, None)) is None:
            return None
        labels[key] = value
    return labels


def _selects(selector: Mapping[str, Any], labels: Mapping[str, str]) -> bool:
    return all(_holds(term, labels.get(term["key"])) for term in _list_terms(selector))


def _list_terms(selector: Mapping[str, Any]) -> list[Mapping[str, Any]]:
    pairs = (selector.get("matchLabels") or {}).items()
    terms = [{"key": key, "operator": "In", "values": [value]} for key, value in pairs]
    return [*terms, *(selector.get("matchExpressions") or ())]


def _holds(term: Mapping[str, Any], value: str | None) -> bool:
    is_about_values = term["operator"] in {"In", "NotIn"}
    is_there = value in term["values"] if is_about_values else value is not None
    return is_there == (term["operator"] in {"In", "Exists"})
