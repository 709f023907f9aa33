"""Decides which patch publishes a node's summary on its Node, or removes it."""

from trialboot.cluster.api import Body
from trialboot.core.formats.json_tables import dict_or_empty
from trialboot.features.fleet.rules.overview.node_summary import (
    RETRY_ANNOTATION,
    SUMMARY_ANNOTATION,
    NodeSummary,
    build_node_labels,
    format_summary_annotation,
)


def decide_labels_patch(node: Body, summary: NodeSummary | None) -> Body | None:
    """Return the merge patch for our labels and annotations, or None if they need no change.

    Without a summary they are removed. So is a request for a retry that no longer applies.
    """
    annotations = {SUMMARY_ANNOTATION: format_summary_annotation(summary) if summary else ""}
    if not is_retry_requested(node, summary):
        annotations[RETRY_ANNOTATION] = ""
    metadata = {}
    for kind, wanted in {"labels": build_node_labels(summary), "annotations": annotations}.items():
        found = dict_or_empty(node["metadata"].get(kind))
        values = {key: text or None for key, text in wanted.items()}
        if changed := {key: value for key, value in values.items() if found.get(key) != value}:
            metadata[kind] = changed
    return {"metadata": metadata} if metadata else None


def is_retry_requested(node: Body, summary: NodeSummary | None) -> bool:
    """Return whether an operator has requested a retry of the failures in this summary."""
    request = dict_or_empty(node["metadata"].get("annotations")).get(RETRY_ANNOTATION)
    return summary is not None and request == summary.token
