"""A Pod object as the API server takes and gives it."""

from typing import Any

from tests.unit.features.fleet.rules.samples import at


def pod(
    name: str = "web",
    *,
    ready: str = "False",
    since: str = at(0),
    owner: str = "ReplicaSet",
    volume: str = "emptyDir",
    state: str = "running",
    phase: str = "Running",
) -> dict[str, Any]:
    owners = [{"apiVersion": "apps/v1", "kind": owner, "name": "web", "uid": "1"}]
    return {
        "metadata": {"name": name, "labels": {"app": "web"}, "ownerReferences": owners},
        "spec": {
            "nodeName": "node-a",
            "containers": [{"name": "c", "image": "i"}],
            "volumes": [{"name": "v", volume: {}}],
        },
        "status": {
            "phase": phase,
            "conditions": [{"type": "Ready", "status": ready, "lastTransitionTime": since}],
            "containerStatuses": [{"name": "c", "state": {state: {}}}],
        },
    }
