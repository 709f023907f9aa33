"""Announces a failing soak, and unblocks kured's drain of a node with dead pods."""

import http.client
from typing import Final

from trialboot.cluster.api import Api, Body, dicts_or_empty, raise_for_status
from trialboot.cluster.kured import find_start_of_kured_cordon
from trialboot.cluster.node import build_event_body
from trialboot.cluster.pod_list import read_pod_pages
from trialboot.core.errors import ClusterError
from trialboot.core.gate.board import Asked
from trialboot.core.timestamp import seconds_between
from trialboot.core.trial.node import Notice
from trialboot.features.fleet.rules.dead_pods import (
    DRAIN_PATIENCE,
    Drain,
    find_drain_to_unblock,
    is_dead_and_replaceable,
)
from trialboot.features.fleet.rules.own_entry import ThisNode
from trialboot.host.output import print_error

_EVENTS: Final = "/api/v1/namespaces/default/events"


def handle_bad_soak(api: Api, this: ThisNode, asked: Asked) -> None:
    """Do what a poll's answer calls for. An error is only logged: the next poll tries again."""
    try:
        if asked.soak_trouble:
            message = f"this node is unhealthy since its update: {asked.soak_trouble}"
            _warn(api, this.node, "SoakFailing", this.trial.boot, message)
        if drain := find_drain_to_unblock(this.trial, this.work, asked):
            _unblock_drain(api, this.node, drain)
    except ClusterError as error:
        print_error(f"an Event or the deletion of a dead pod has to wait: {error}")


def _unblock_drain(api: Api, node: str, drain: Drain) -> None:
    """Delete the dead pods that kured could not evict. Another cordon may not mean a drain."""
    since, now = find_start_of_kured_cordon(api.get(f"/api/v1/nodes/{node}")), api.server_time()
    if not since or seconds_between(since, now) < DRAIN_PATIENCE:
        return
    for page in read_pod_pages(api, f"spec.nodeName={node}"):
        for pod in dicts_or_empty(page["items"]):
            if is_dead_and_replaceable(pod, drain, now):
                _delete_pod(api, node, pod["metadata"], drain)


def _delete_pod(api: Api, node: str, metadata: Body, drain: Drain) -> None:
    """Delete a pod with its usual grace period, unless it has changed: it may be Ready by now."""
    namespace, name = metadata["namespace"], metadata["name"]
    options = {"preconditions": {"resourceVersion": metadata["resourceVersion"]}}
    answer = api.request("DELETE", f"/api/v1/namespaces/{namespace}/pods/{name}", options)
    if answer.status in {http.client.CONFLICT, http.client.NOT_FOUND}:
        return
    raise_for_status(answer)
    message = f"deleted the dead pod {namespace}/{name}, which blocked the drain for {drain}"
    print_error(message)
    _warn(api, node, "DeadPodDeleted", metadata["resourceVersion"], message)


def _warn(api: Api, node: str, reason: str, key: str, message: str) -> None:
    """Create an Event, unless it is there."""
    notice = Notice(
        key=f"{reason}-{key}", kind="Warning", reason=reason, message=message, at=api.server_time()
    )
    answer = api.request("POST", _EVENTS, build_event_body(node, notice))
    if answer.status != http.client.CONFLICT:
        raise_for_status(answer)
