"""Recognises a node's agents: pods that a controller of their own ties to one node.

Such a controller does what a DaemonSet does. Longhorn's instance manager is an example.
"""

from collections.abc import Mapping
from typing import Any

from trialboot.core.formats.json_tables import dict_or_empty, dicts_or_empty


def is_node_agent(pod: Mapping[str, Any]) -> bool:
    """Return whether a Pod object is an agent of the node that it is bound to.

    An agent never restarts. It has the name of its owner, which creates it again under that name.
    And a label in the domain of the owner's API group names its node.

    Neither sign is enough alone. A CI runner has the name of its owner, but is not tied to a node.
    A virtual machine's launcher has such a label, but a new name each time. The pods of Jobs,
    static pods and debug pods have no owner whose API group is a domain.
    """
    metadata, spec = dict_or_empty(pod.get("metadata")), dict_or_empty(pod.get("spec"))
    owner = next(iter(dicts_or_empty(metadata.get("ownerReferences"))), {})
    node = spec.get("nodeName")
    if spec.get("restartPolicy") != "Never" or owner.get("name") != metadata.get("name"):
        return False
    group = str(owner.get("apiVersion")).rpartition("/")[0]
    return bool(node) and any(
        key.startswith(f"{group}/") and value == node
        for key, value in dict_or_empty(metadata.get("labels")).items()
    )
