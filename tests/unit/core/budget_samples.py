"""Pods and disruption budgets as the API server lists them, and what it does with an eviction.

`tests/system/test_disruption_budgets.py` puts each of these to a real API server.
"""

from typing import Any, Final

LABELS: Final = {"app": "web", "tier": "front"}


def pod(name: str = "web-1", *, ready: bool = False, phase: str = "Running", **metadata: Any):
    owner = {"apiVersion": "apps/v1", "kind": "ReplicaSet", "name": "web", "uid": "1"}
    known = {"name": name, "namespace": "default", "labels": LABELS, "ownerReferences": [owner]}
    return {
        "metadata": known | metadata,
        "spec": {"nodeName": "node-a", "containers": [{"name": "c", "image": "i"}]},
        "status": {"phase": phase, "conditions": [{"type": "Ready", "status": str(ready)}]},
    }


def budget(name: str = "keep", *, needs: int = 2, has: int = 1, seen: int = 1, **spec: Any):
    counts = {"desiredHealthy": needs, "currentHealthy": has, "expectedPods": max(needs, has)}
    return {
        "metadata": {"name": name, "generation": 1},
        "spec": {"minAvailable": needs, "selector": {"matchLabels": {"app": "web"}}, **spec},
        "status": {
            **counts,
            "observedGeneration": seen,
            "disruptionsAllowed": max(0, has - needs),
        },
    }


def _requiring(key: str, operator: str, *values: str, **labels: str):
    expression = {"key": key, "operator": operator, "values": [*values]}
    return [budget(selector={"matchExpressions": [expression], "matchLabels": labels})]


_ALWAYS: Final = {"unhealthyPodEvictionPolicy": "AlwaysAllow"}
_BROKEN, _READY = pod(), pod(ready=True)
REFUSED: Final = {
    "equal label": (_BROKEN, [budget()]),
    "empty selector": (_BROKEN, [budget(selector={})]),
    "empty selector, no label": (pod(labels={}), [budget(selector={})]),
    "In": (_BROKEN, _requiring("app", "In", "db", "web")),
    "NotIn": (_BROKEN, _requiring("app", "NotIn", "db")),
    "NotIn without the label": (_BROKEN, _requiring("zone", "NotIn", "a")),
    "Exists": (_BROKEN, _requiring("tier", "Exists", app="web")),
    "DoesNotExist": (_BROKEN, _requiring("zone", "DoesNotExist")),
    "two budgets that allow it": (_READY, [budget(has=3), budget("other", has=3)]),
    "two budgets that always allow": (_BROKEN, [budget(**_ALWAYS), budget("other", **_ALWAYS)]),
    "last healthy pods": (_READY, [budget(has=2)]),
    "Ready despite AlwaysAllow": (_READY, [budget(has=2, **_ALWAYS)]),
    "needs none and has none": (_BROKEN, [budget(needs=0, has=0)]),
    "outdated status": (_READY, [budget(has=3, seen=0)]),
    "unknown phase": (pod(phase="Unknown"), [budget()]),
}
ALLOWED: Final = {
    "no budget": (_READY, []),
    "no selector": (_BROKEN, [budget(selector=None)]),
    "other label": (_BROKEN, [budget(selector={"matchLabels": {"app": "web", "tier": "back"}})]),
    "empty value of a missing label": (_BROKEN, [budget(selector={"matchLabels": {"zone": ""}})]),
    "not In": (_BROKEN, _requiring("app", "In", "db")),
    "In without the label": (_BROKEN, _requiring("zone", "In", "a")),
    "not NotIn": (_BROKEN, _requiring("app", "NotIn", "web")),
    "not Exists": (_BROKEN, _requiring("zone", "Exists")),
    "not DoesNotExist": (_BROKEN, _requiring("tier", "DoesNotExist")),
    "only the expression is met": (_BROKEN, _requiring("tier", "Exists", app="db")),
    "one of two budgets selects": (_READY, [budget(has=3), budget("other", selector=None)]),
    "a healthy pod to spare": (_READY, [budget(has=3)]),
    "broken, and the others suffice": (_BROKEN, [budget(has=2)]),
    "broken, by an outdated status": (_BROKEN, [budget(has=2, seen=0)]),
    "broken, with AlwaysAllow": (_BROKEN, [budget(**_ALWAYS)]),
    "pending": (pod(phase="Pending"), [budget()]),
    "failed": (pod(phase="Failed"), [budget()]),
}
