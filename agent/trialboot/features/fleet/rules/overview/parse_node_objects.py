"""Parses Node objects as an administrator lists them."""

from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.json_tables import dict_or_empty
from trialboot.core.text.pod_quotes import drop_quotes
from trialboot.core.trial.desired_node_state import CONDITION, CONTROL_PLANE_ROLES
from trialboot.features.fleet.rules.overview.node_summary import (
    RETRY_ANNOTATION,
    SUMMARY_ANNOTATION,
    NodeSummary,
    parse_summary,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class ParsedNodeObject:
    """What a Node object shows of a node's boot."""

    name: str
    kernel: str = ""
    """The running release, as the kubelet last reported it."""
    is_ready: bool = True
    is_cordoned: bool = False
    is_control_plane: bool = False
    reason: str = ""
    message: str = ""
    """`reason` and `message` are those of our condition; empty without one."""
    summary: NodeSummary | None = None
    """None on a node that publishes none, as one that is not armed."""
    is_retry_requested: bool = False


def parse_node(found: Mapping[str, Any]) -> ParsedNodeObject:
    """Parse one Node object."""
    metadata, status = dict_or_empty(found.get("metadata")), dict_or_empty(found.get("status"))
    annotations = dict_or_empty(metadata.get("annotations"))
    conditions = {each.get("type"): each for each in status.get("conditions") or ()}
    ours = dict_or_empty(conditions.get(CONDITION))
    summary = parse_summary(annotations.get(SUMMARY_ANNOTATION, ""))
    return ParsedNodeObject(
        name=metadata.get("name", ""),
        kernel=dict_or_empty(status.get("nodeInfo")).get("kernelVersion", ""),
        is_ready=dict_or_empty(conditions.get("Ready")).get("status") == "True",
        is_cordoned=bool(dict_or_empty(found.get("spec")).get("unschedulable")),
        is_control_plane=not CONTROL_PLANE_ROLES.isdisjoint(dict_or_empty(metadata.get("labels"))),
        reason=ours.get("reason", ""),
        message=drop_quotes(ours.get("message", "")),
        summary=summary,
        is_retry_requested=summary is not None
        and annotations.get(RETRY_ANNOTATION) == summary.token,
    )


def parse_node_table(
    table: Mapping[str, Any], *, in_service: bool = False
) -> dict[str, bool] | Unknown:
    """Return whether each Node in a table is Ready; with `in_service`, also uncordoned."""
    try:
        columns = [column["name"] for column in table["columnDefinitions"]]
        name, status = columns.index("Name"), columns.index("Status")
        rows = (row["cells"] for row in table["rows"])
        found = {cells[name]: str(cells[status]).split(",") for cells in rows}
    except (LookupError, TypeError, ValueError):
        return Unknown("the API server sent no table of Nodes")
    return {
        node: "Ready" in words and not (in_service and "SchedulingDisabled" in words)
        for node, words in found.items()
    }
