"""Recognises a node's agents: pods that a controller of their own ties to one node.

Such a controller does what a DaemonSet does. Longhorn's instance manager is an example.
"""

from collections.abc import Mapping
from typing import Any


def is_node_agent(pod: Mapping[str, Any]) -> bool:
    """Return whether a Pod object is an agent of the node that it is bound to.

    An agent never restarts. It has the name of its owner, which creates it again under that name.
    And a label in the domain of the owner's API group names its node.

    Neither sign is enough alone. A CI runner has the name of its owner, but is not tied to a node.
    A virtual machine's launcher has such a label, but a new name each time. The pods of Jobs,
    static pods and debug pods have no owner whose API group is a domain.
    """
    metadata, spec = _as_mapping(pod.get("metadata")), _as_mapping(pod.get("spec"))
    owners, node = metadata.get("ownerReferences"), spec.get("nodeName")
    owner = _as_mapping(owners[0]) if isinstance(owners, list) and owners else {}
    if spec.get("restartPolicy") != "Never" or owner.get("name") != metadata.get("name"):
        return False
    group = str(owner.get("apiVersion")).rpartition("/")[0]
    return bool(node) and any(
        key.startswith(f"{group}/") and value == node
        for key, value in _as_mapping(metadata.get("labels")).items()
    )


def _as_mapping(value: object) -> Mapping[str, Any]:
    return value if isinstance(value, Mapping) else {}
