"""Deployments whose pods crash under a kernel with the fault `APPLICATIONS_FAIL`."""

from collections.abc import Sequence
from typing import Any, Final

from tests.system.cluster import registry
from tests.system.cluster.running import TRYING

DEPLOYMENTS: Final = "/apis/apps/v1/namespaces/default/deployments"
HOST: Final = "kubernetes.io/hostname"


def deployment(
    name: str, *, works_if: str = "[ ! -e /faults/applications ]", nodes: Sequence[str] = TRYING
) -> dict[str, Any]:
    """Return a Deployment with a pod for each of these nodes, which spread over them."""
    selector = {"matchLabels": {"app": name}}
    spread = {"maxSkew": 1, "topologyKey": HOST, "whenUnsatisfiable": "DoNotSchedule"}
    terms = [{"matchExpressions": [{"key": HOST, "operator": "In", "values": nodes}]}]
    required = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}
    container = {
        "name": name,
        "image": f"{registry.ADDRESS}/busybox:1",
        "command": ["busybox", "sh", "-c", f"{works_if} && exec busybox sleep inf"],
        "volumeMounts": [{"name": "faults", "mountPath": "/faults"}],
    }
    pod = {
        "terminationGracePeriodSeconds": 1,
        "affinity": {"nodeAffinity": required},
        "topologySpreadConstraints": [
            {**spread, "nodeTaintsPolicy": "Honor", "labelSelector": selector}
        ],
        "containers": [container],
        "volumes": [{"name": "faults", "hostPath": {"path": "/run/played/faults"}}],
    }
    spec = {
        "replicas": len(nodes),
        "strategy": {"type": "Recreate"},
        "selector": selector,
        "template": {"metadata": {"labels": {"app": name}}, "spec": pod},
    }
    return {"metadata": {"name": name}, "spec": spec}
