"""Parses kubectl's list of pods, and tells which applications fail and what a drain would lose."""

import json
from collections import Counter
from collections.abc import Collection, Iterable, Mapping, Sequence
from datetime import datetime
from typing import Any, Final, NamedTuple

from .timestamps import parse_time

_SYSTEM_NAMESPACES: Final = frozenset(
    {"kube-system", "longhorn-system", "metallb-system"}
    | {"cilium", "calico-system", "calico-apiserver", "tigera-operator", "kube-flannel"}
)
"""Their pods keep only caches in an emptyDir. A pattern would also match 'billing-system'."""
_CRASH_COUNTS: Final = 120.0
"""Seconds. A pod that keeps crashing is ready in between, unless it has a probe."""


class Pod(NamedTuple):
    """What the play needs of a pod."""

    name: str
    """With its namespace, as is `application`."""
    node: str = ""
    """Empty until it is scheduled."""
    application: str = ""
    """Its owner, by trialboot's name for it; empty if the pod is not meant to keep running."""
    works: bool = False
    is_evicted: bool = True
    """A drain would end it. DaemonSets' pods and static pods stay."""
    has_controller: bool = True
    has_own_data: bool = False
    """It has an emptyDir, and is no system pod."""


def parse_pods(text: str, now: datetime) -> list[Pod]:
    """Return the pods of a list in JSON, without those that have finished."""
    items = json.loads(text)["items"]
    live = (x for x in items if x.get("status", {}).get("phase") not in {"Succeeded", "Failed"})
    return [_parse_pod(item, now) for item in live]


def count_working_pods(pods: Iterable[Pod]) -> Counter[str]:
    """Return the number of each application's pods that work."""
    return Counter(pod.application for pod in pods if pod.application and pod.works)


def list_failing_pods(
    pods: Sequence[Pod], usual: Mapping[str, int], away: Collection[str]
) -> list[Pod]:
    """Return the pods that do not work, of applications with fewer working pods than `usual`.

    So an application may be scaled or deleted, and a pod that failed before may go on failing.
    While nodes are `away`, their pods do not count, and neither do those that wait for a node.
    """
    working, excused = count_working_pods(pods), {*away, ""} if away else set()
    return [
        pod
        for pod in pods
        if working[pod.application] < usual.get(pod.application, 0)
        and not (pod.works or pod.node in excused)
    ]


def _parse_pod(item: Mapping[str, Any], now: datetime) -> Pod:
    metadata, spec = item["metadata"], item["spec"]
    namespace, owners = metadata["namespace"], metadata.get("ownerReferences", ())
    controller: Mapping[str, str] = next((each for each in owners if each.get("controller")), {})
    owner = controller.get("name", "") if controller.get("kind") != "Node" else ""
    labels = metadata.get("labels", {})
    if template := labels.get("pod-template-hash") or labels.get("rollouts-pod-template-hash"):
        owner = owner.removesuffix(f"-{template}")
    keeps_running = spec["restartPolicy"] == "Always" and not metadata.get("deletionTimestamp")
    has_empty_dir = any("emptyDir" in volume for volume in spec.get("volumes", ()))
    is_evicted = controller.get("kind") not in {"DaemonSet", "Node"}
    status = item.get("status", {})
    conditions = {each["type"]: each["status"] for each in status.get("conditions", ())}
    # The node's reboot ends its own pods with an error too, and its verdict has judged them.
    has_crashed = is_evicted and _has_just_crashed(status, now)
    return Pod(
        name=f"{namespace}/{metadata['name']}",
        node=spec.get("nodeName", ""),
        application=f"{namespace}/{owner or metadata['name']}" if keeps_running else "",
        works=conditions.get("Ready") == "True" and not has_crashed,
        is_evicted=is_evicted,
        has_controller=bool(controller),
        has_own_data=has_empty_dir and namespace not in _SYSTEM_NAMESPACES,
    )


def _has_just_crashed(status: Mapping[str, Any], now: datetime) -> bool:
    ends = (x.get("lastState", {}).get("terminated") for x in status.get("containerStatuses", ()))
    times = (end.get("finishedAt") for end in ends if end and end["exitCode"])
    crashes = map(parse_time, filter(None, times))
    return any(abs((now - at).total_seconds()) < _CRASH_COUNTS for at in crashes)
