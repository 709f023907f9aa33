"""Finds the pods that block a drain of this node, by asking for their eviction as a dry run.

Each kubelet may do that for its own pods. A dry run changes nothing, and a refusal names the
PodDisruptionBudget, which a kubelet may not read.
"""

import http.client
import re
from collections.abc import Iterator
from dataclasses import replace
from itertools import islice
from typing import Final

from trialboot.cluster.api import (
    ApiClient,
    ApiResponse,
    Body,
    dict_or_empty,
    dicts_or_empty,
    raise_for_status,
)
from trialboot.cluster.cordon import is_cordoned
from trialboot.cluster.drain_detection import does_drain_wait_for_pod
from trialboot.cluster.kured_cordon import find_start_of_cordon, find_start_of_kured_cordon
from trialboot.cluster.pod_list import read_pod_pages
from trialboot.core.drain_blockers import (
    DRAIN_PATIENCE,
    Drain,
    DrainBlocker,
    is_shell_safe_name,
    must_pause_after_blocked_drain,
)
from trialboot.core.safe_text import shorten_text
from trialboot.core.timestamp import Timestamp, parse_rfc3339_time, seconds_between
from trialboot.host.host import Host

MAX_BLOCKERS: Final = 3
MAX_DRY_RUNS: Final = 20
_LONGEST_REASON: Final = 200
_STUCK_AFTER: Final = 60.0
"""Seconds after the end of its grace period at which a terminating pod is stuck."""
_BUDGET: Final = re.compile(r"The disruption budget (\S+) (.+)")
_ENDS_WITH_POD: Final = frozenset({"emptyDir", "ephemeral"})
_NO_OBSTACLE: Final = frozenset({http.client.NOT_FOUND, http.client.CONFLICT})


def find_drain_and_its_blockers(
    host: Host,
    api: ApiClient,
    node: Body,
    before: Drain | None,
    *,
    wants_rollback: bool,
    has_update: bool,
) -> Drain | None:
    """Return what is known of this node's drain; None if there is none. Raises `ClusterError`.

    A cordon means a drain if kured has set it in this boot, or if the node waits for a rollback.
    When the drain is given up, its blockers stay known for as long as they would block the next.
    """
    before, server_now = before or Drain(), api.server_time()
    since = find_start_of_kured_cordon(node)
    is_kureds = bool(since) and seconds_between(since, server_now) < host.uptime()
    is_draining = is_kureds or (wants_rollback and is_cordoned(node))
    kured_at = host.timestamp() if is_kureds else before.kured_at
    is_expected = is_draining or wants_rollback
    known = {(each.namespace, each.pod) for each in before.blockers}
    blockers: tuple[DrainBlocker, ...] = ()
    if is_draining and seconds_between(find_start_of_cordon(node), server_now) >= DRAIN_PATIENCE:
        blockers = _find_blockers(api, node["metadata"]["name"], None)
    elif known and (
        is_expected or has_update or must_pause_after_blocked_drain(kured_at, host.timestamp())
    ):
        blockers = _find_blockers(api, node["metadata"]["name"], known)
    return Drain(blockers=blockers, kured_at=kured_at) if blockers or is_expected else None


def _find_blockers(
    api: ApiClient, node: str, only: set[tuple[str, str]] | None
) -> tuple[DrainBlocker, ...]:
    """Return the first few blockers among the node's pods, or among `only` these."""
    pods = sorted(_read_pods_to_drain(api, node), key=lambda each: (each[0].is_ready, each[0].pod))
    is_among_broken = not any(pod.is_ready for pod, _ in pods)
    asked = [each for each in pods if only is None or (each[0].namespace, each[0].pod) in only]
    found = (_ask_about_pod(api, pod, deadline) for pod, deadline in asked[:MAX_DRY_RUNS])
    first = islice(filter(None, found), MAX_BLOCKERS)
    return tuple(replace(each, is_among_broken=is_among_broken) for each in first)


def _read_pods_to_drain(api: ApiClient, node: str) -> Iterator[tuple[DrainBlocker, Timestamp]]:
    """Yield each pod that a drain waits for, with the end of its grace period if it terminates."""
    for page in read_pod_pages(api, f"spec.nodeName={node}"):
        for pod in filter(does_drain_wait_for_pod, dicts_or_empty(page["items"])):
            deadline = dict_or_empty(pod.get("metadata")).get("deletionTimestamp")
            yield _parse_pod(pod), parse_rfc3339_time(str(deadline))


def _parse_pod(pod: Body) -> DrainBlocker:
    metadata, spec, status = (dict_or_empty(pod.get(k)) for k in ("metadata", "spec", "status"))
    owners = [owner.get("kind") for owner in dicts_or_empty(metadata.get("ownerReferences"))]
    has_data = any(_ENDS_WITH_POD & one.keys() for one in dicts_or_empty(spec.get("volumes")))
    return DrainBlocker(
        namespace=str(metadata.get("namespace")),
        pod=str(metadata.get("name")),
        is_ready=any(
            (each.get("type"), each.get("status")) == ("Ready", "True")
            for each in dicts_or_empty(status.get("conditions"))
        ),
        is_replaceable=owners == ["ReplicaSet"] and not has_data,
    )


def _ask_about_pod(api: ApiClient, pod: DrainBlocker, deadline: Timestamp) -> DrainBlocker | None:
    """Return the pod with what holds it; None if a drain can remove it."""
    if not (is_shell_safe_name(pod.namespace) and is_shell_safe_name(pod.pod)):
        return None
    if deadline:
        is_stuck = seconds_between(deadline, api.server_time()) >= _STUCK_AFTER
        return replace(pod, why="it is still terminating") if is_stuck else None
    # Either option makes it a dry run. Both are sent, so that no proxy can drop the only one.
    eviction = {
        "apiVersion": "policy/v1",
        "kind": "Eviction",
        "metadata": {"name": pod.pod},
        "deleteOptions": {"dryRun": ["All"]},
    }
    path = f"/api/v1/namespaces/{pod.namespace}/pods/{pod.pod}/eviction?dryRun=All"
    return _parse_answer(pod, api.request("POST", path, eviction))


def _parse_answer(pod: DrainBlocker, answer: ApiResponse) -> DrainBlocker | None:
    """Return the pod with the reason of a refusal. Raises `ClusterError` if the server is away."""
    if answer.status < http.client.MULTIPLE_CHOICES or answer.status in _NO_OBSTACLE:
        return None
    for cause in dicts_or_empty(dict_or_empty(answer.body.get("details")).get("causes")):
        said = _BUDGET.fullmatch(str(cause.get("message")))
        if cause.get("reason") == "DisruptionBudget" and said and is_shell_safe_name(said[1]):
            return replace(pod, budget=said[1], why=shorten_text(f"it {said[2]}", _LONGEST_REASON))
    is_away = answer.status > http.client.INTERNAL_SERVER_ERROR or answer.again_in
    if is_away or answer.status == http.client.UNAUTHORIZED:
        raise_for_status(answer)
    return replace(pod, why=shorten_text(answer.message, _LONGEST_REASON))
