"""Tells two readings of a Node apart, except for what the kubelet renews all the time."""

import json
from hashlib import sha256

from trialboot.cluster.api import Body
from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty


def digest_node(node: Body) -> str:
    """Return a digest of a Node's identity, labels, annotations, spec and conditions."""
    metadata = dict_or_empty(node.get("metadata"))
    conditions = dicts_or_empty(dict_or_empty(node.get("status")).get("conditions"))
    parts = (
        [metadata.get(key) for key in ("uid", "labels", "annotations")],
        node.get("spec"),
        [{**condition, "lastHeartbeatTime": None} for condition in conditions],
    )
    return sha256(json.dumps(parts, sort_keys=True).encode()).hexdigest()
