"""Brings this Node to the desired state: cordon, condition, Events and labels.

Each kubelet is allowed these writes. If the Node is already in the desired state, only one
GET is sent.
"""

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any, Final

from trialboot.cluster import cordon
from trialboot.cluster.api import (
    MANAGER,
    MERGE,
    STRATEGIC,
    ApiClient,
    Body,
    ConflictError,
    raise_for_status,
)
from trialboot.cluster.drain_detection import DrainProgress
from trialboot.cluster.load_balancer_label import (
    Exclusion,
    get_exclusion_label,
    write_exclusion_label,
)
from trialboot.cluster.node_digest import digest_node
from trialboot.core.errors import ClusterAwayError, ClusterError, RefusedError
from trialboot.core.formats.json_tables import dict_or_empty
from trialboot.core.text.safe_text import escape_to_single_line
from trialboot.core.trial.desired_node_state import CONDITION, DesiredNodeState, NodeEvent

LabelPatch = Callable[[Body], Body | None]

OWNERSHIP: Final = cordon.OWNERSHIP
REPORTER: Final = "trialboot.io"

_USER_PREFIX: Final = "system:node:"
_REVIEWS: Final = "/apis/authentication.k8s.io/v1/selfsubjectreviews"
_EVENTS: Final = "/api/v1/namespaces/default/events"
_NODE_SHAPE: Final = {
    "metadata": {"annotations": {}, "managedFields": [{"fieldsV1": {"f:spec": {}}}]},
    "spec": {},
    "status": {"conditions": [{}]},
}
"""The types that we rely on in an answer."""
_FOR_A_DRAIN: Final = "for a drain that has begun, until it ends or this boot is 30 minutes old"
_NO_ROOM: Final = (
    "; it is not cordoned, because fewer than half of the nodes would stay in service"
)
_ROUNDS: Final = 5
_NAME_CAP: Final = 253
_MESSAGE_CAP: Final = 1024


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeWriteResult:
    """The state of the Node after the writes, and what the cluster did not accept."""

    cordoned: bool
    """The server's `spec.unschedulable`, whoever set it."""
    whose: str = ""
    """Who else has cordoned the node, and how to uncordon it. We do not undo such a cordon."""
    ready: bool | None = None
    """Whether the node is ready; None if the API server has no Ready condition."""
    notices: frozenset[str] = frozenset()
    """Keys of the Events that are now in the cluster."""
    trouble: tuple[ClusterError, ...] = ()
    """Why the condition or an Event could not be written. The cordon is settled nevertheless."""
    unlabelled: str = ""
    """Why the API server refuses the labels. Nothing depends on them, so this is no `trouble`."""
    awaits_drain: bool = False
    """Our cordon is no longer desired, but stays because a drain has begun."""
    lacks_room: bool = False
    """The desired cordon is not set, because pods could not go elsewhere."""
    is_excluded: bool = False
    """The Node has our label that keeps it out of the load balancers."""
    retry: bool = False
    """An operator has requested a retry."""
    digest: str = field(default="", compare=False)
    """The digest of the Node before the condition and the labels were written."""


def resolve_node_name(api: ApiClient, configured: str | None = None) -> str:
    """Return the name of the node to which the credential belongs; the host name may differ.

    Raises `ClusterError` if the configuration names another node, or if the credential does not
    belong to a node.
    """
    user = _resolve_credential_user_name(api)
    name = user.removeprefix(_USER_PREFIX)
    if name == user or not name:
        raise ClusterError(f"the credential is that of {user!r}, not of a node ({_USER_PREFIX}…)")
    if configured is not None and configured != name:
        raise ClusterError(
            f"the configuration says node {configured!r}, but the credential is that of {name!r}"
        )
    return name


def reconcile_node(
    api: ApiClient,
    name: str,
    desired: DesiredNodeState,
    *,
    boot: str,
    done: frozenset[str],
    drain: Callable[[], DrainProgress] = lambda: DrainProgress.NONE,
    labels: LabelPatch = lambda _: None,
    asks_retry: Callable[[Body], bool] = lambda _: False,
    has_left: bool = False,
    has_room: Callable[[], bool] = lambda: True,
    cordon_notice: NodeEvent | None = None,
    exclusion: Callable[[Body], Exclusion] = lambda _: Exclusion(),
) -> NodeWriteResult:
    """Write the cordon, then the condition, the Events that are not in `done`, and the labels.

    `boot` is the running boot. `drain` checks whether somebody drains the node while it has our
    cordon. `labels` returns the patch for a Node's labels, and `asks_retry` reads an operator's
    request from it. `has_left` means that the node is disarmed: its condition is removed.
    `has_room` is asked before a cordon that `needs_room`. `cordon_notice` is sent if the node is
    cordoned. `exclusion` says whether a Node with the desired cordon leaves the load balancers.
    Raises `ClusterError` if the cordon fails. Later errors are returned as `trouble`.
    """
    node = _write_cordon(api, name, desired, boot, drain, has_room)
    node, desired, trouble = _write_exclusion(api, name, node, desired, exclusion)
    if lacks_room := _lacks_room(node, desired, has_room):
        desired = with_message_suffix(desired, _NO_ROOM)
    if cordon_notice and cordon.is_cordoned(node):
        desired = replace(desired, notices=(*desired.notices, cordon_notice))
    awaits_drain = cordon.is_cordoned_by_us(node) and not desired.cordoned
    who = _FOR_A_DRAIN if awaits_drain else cordon.describe_foreign_cordon(node)
    advice = "" if awaits_drain else f"; {cordon.advise_on_foreign_cordon(node, name)}"
    whose = f"cordoned {who}{advice}" if who else ""
    if whose and not desired.cordoned:
        is_sound = desired.condition == "True"
        desired = with_message_suffix(
            desired, f"; the node stays cordoned {who}{advice * is_sound}"
        )
    try:
        _write_condition(api, name, node, None if has_left else desired)
    except ClusterError as error:
        trouble.append(type(error)(f"condition {CONDITION}: {error}"))
    notices, refused = _create_unsent_events(api, name, desired, done)
    unlabelled = ""
    try:
        _write_labels(api, name, labels(node))
    except RefusedError as error:
        unlabelled = str(error)
    except ClusterError as error:
        trouble.append(type(error)(f"labels: {error}"))
    return NodeWriteResult(
        cordoned=cordon.is_cordoned(node),
        whose=whose,
        ready=is_node_ready(node),
        notices=notices,
        trouble=(*trouble, *refused),
        unlabelled=unlabelled,
        awaits_drain=awaits_drain,
        lacks_room=lacks_room,
        is_excluded=get_exclusion_label(node) == MANAGER,
        retry=asks_retry(node),
        digest=digest_node(node),
    )


def _write_exclusion(
    api: ApiClient,
    name: str,
    node: Body,
    desired: DesiredNodeState,
    exclusion: Callable[[Body], Exclusion],
) -> tuple[Body, DesiredNodeState, list[ClusterError]]:
    """Set or remove our label. Return the Node, a message on why it has none, and any error."""
    decided = Exclusion()

    def is_wanted(node: Body) -> bool:
        nonlocal decided
        decided = exclusion(node) if desired.cordoned and cordon.is_cordoned(node) else Exclusion()
        return decided.is_wanted

    try:
        node = _validate_node(write_exclusion_label(api, name, node, is_wanted))
    except ClusterError as error:
        return node, desired, [type(error)(f"load balancers: {error}")]
    why = decided.why_not and f"; it keeps its load balancer addresses, because {decided.why_not}"
    return node, with_message_suffix(desired, why), []


def was_node_uncordoned(api: ApiClient, name: str) -> bool:
    """Return whether a Node has lost its cordon. One that was registered again never had it."""
    node = _validate_node(api.get(f"/api/v1/nodes/{name}"))
    return not cordon.is_cordoned(node) and bool(_find_condition(node, CONDITION))


def remove_condition_and_labels(api: ApiClient, name: str, labels: LabelPatch) -> bool:
    """Remove our condition and labels; return whether the Node has our cordon, which stays."""
    node = _validate_node(api.get(f"/api/v1/nodes/{name}"))
    write_exclusion_label(api, name, node, lambda _: False)
    _write_condition(api, name, node, None)
    _write_labels(api, name, labels(node))
    return cordon.is_cordoned_by_us(node)


def _write_labels(api: ApiClient, name: str, patch: Body | None) -> None:
    """Write the labels apart from the cordon, which a policy on labels must not block."""
    if patch:
        api.patch(f"/api/v1/nodes/{name}", patch, MERGE)


def _write_condition(
    api: ApiClient, name: str, node: Body, desired: DesiredNodeState | None
) -> None:
    """Write the condition of a desired state; without one, remove it."""
    removal = {"status": {"conditions": [{"type": CONDITION, "$patch": "delete"}]}}
    stale = removal if _find_condition(node, CONDITION) else None
    if patch := decide_condition_patch(node, desired) if desired else stale:
        api.patch(f"/api/v1/nodes/{name}/status", patch, STRATEGIC)


def with_message_suffix(desired: DesiredNodeState, suffix: str) -> DesiredNodeState:
    """Append text to the message of a desired state, and to each Event with the same message."""
    notices = tuple(
        replace(notice, message=notice.message + suffix)
        if notice.message == desired.message
        else notice
        for notice in desired.notices
    )
    return replace(desired, message=desired.message + suffix, notices=notices)


def decide_condition_patch(node: Body, desired: DesiredNodeState) -> Body | None:
    """Return the strategic merge patch for our condition, or None if it needs no change."""
    old = _find_condition(node, CONDITION)
    values = {
        "status": desired.condition,
        "reason": desired.reason,
        "message": escape_to_single_line(desired.message),
    }
    if all(old.get(key) == value for key, value in values.items()):
        return None
    is_same = old.get("status") == desired.condition
    since = old.get("lastTransitionTime") if is_same else None
    condition = {
        "type": CONDITION,
        **values,
        "lastHeartbeatTime": desired.at,
        "lastTransitionTime": since or desired.at,
    }
    return {"status": {"conditions": [condition]}}


def is_node_ready(node: Body) -> bool | None:
    """Return whether the node is ready; None without a Ready condition.

    If its kubelet is silent, the condition is `Unknown`, and the node is not ready.
    """
    condition = _find_condition(node, "Ready")
    return condition.get("status") == "True" if condition else None


def _find_condition(node: Body, kind: str) -> Mapping[str, Any]:
    """Return a condition of the node, or an empty one."""
    conditions = (node.get("status") or {}).get("conditions") or ()
    return next((condition for condition in conditions if condition.get("type") == kind), {})


def build_event_name(node: str, key: str) -> str:
    """Return the name of an Event: a valid DNS subdomain, and always the same for one notice."""
    tail = re.sub(r"[^a-z0-9]+", "-", key.lower()).strip("-") or "notice"
    return f"{node}.trialboot-{tail}"[:_NAME_CAP].rstrip("-.")


def build_event_body(node: str, notice: NodeEvent) -> Body:
    """Return the core/v1 Event for a notice, which `kubectl describe node` shows."""
    return {
        "apiVersion": "v1",
        "kind": "Event",
        "metadata": {"name": build_event_name(node, notice.key), "namespace": "default"},
        # As in the kubelet's Events, the uid of the Node is its name.
        "involvedObject": {"apiVersion": "v1", "kind": "Node", "name": node, "uid": node},
        "type": notice.kind,
        "reason": notice.reason,
        "message": escape_to_single_line(notice.message)[:_MESSAGE_CAP],
        "source": {"component": MANAGER, "host": node},
        "reportingComponent": REPORTER,
        "reportingInstance": node,
        "firstTimestamp": notice.at,
        "lastTimestamp": notice.at,
        "count": 1,
    }


def create_event(api: ApiClient, node: str, notice: NodeEvent) -> None:
    """Create an Event, unless an earlier attempt has. Raises `ClusterError`."""
    answer = api.request("POST", _EVENTS, build_event_body(node, notice))
    if answer.body.get("reason") != "AlreadyExists":
        raise_for_status(answer)


def _resolve_credential_user_name(api: ApiClient) -> str:
    """Return the user name that the credential has in the cluster.

    For a client certificate this is its common name, which needs no request.
    """
    if common_name := api.read_client_common_name():
        return common_name
    review = {"apiVersion": "authentication.k8s.io/v1", "kind": "SelfSubjectReview"}
    answer = api.request("POST", _REVIEWS, review)
    if answer.status not in {403, 404}:
        info = dict_or_empty(
            dict_or_empty(raise_for_status(answer).body.get("status")).get("userInfo")
        )
        return str(info.get("username") or "")
    raise RefusedError(  # Kubernetes before 1.28 has no such reviews
        f"the API server does not say who we are ({answer.status}: {answer.message}), and "
        "the credential has no client certificate that names the node"
    )


def _lacks_room(node: Body, desired: DesiredNodeState, has_room: Callable[[], bool]) -> bool:
    return desired.needs_room and not cordon.is_cordoned(node) and not has_room()


def _write_cordon(  # noqa: PLR0917  all that decides the cordon
    api: ApiClient,
    name: str,
    desired: DesiredNodeState,
    boot: str,
    drain: Callable[[], DrainProgress],
    has_room: Callable[[], bool],
) -> Body:
    """Write cordon and annotation; return the Node.

    If somebody else changes the Node meanwhile, or if the connection breaks once, this reads the
    Node again and decides again.
    """
    path = f"/api/v1/nodes/{name}"
    has_failed = False
    for _ in range(_ROUNDS):
        node = _validate_node(api.get(path))
        progress = drain() if cordon.is_cordoned_by_us(node) else DrainProgress.NONE
        is_kept = progress is DrainProgress.BEGUN and not desired.cordoned
        if is_kept or _lacks_room(node, desired, has_room):
            return node
        patch = cordon.decide_cordon_patch(
            node, desired, boot, drained=progress is DrainProgress.DONE
        )
        if patch is None:
            return node
        try:
            return _validate_node(api.patch(path, patch, MERGE))
        except ConflictError:
            continue
        except ClusterAwayError:
            if has_failed:
                raise
            has_failed = True
    raise ClusterAwayError(f"node {name} was changed by others {_ROUNDS} times while we cordoned")


def _validate_node(node: Body) -> Body:
    has_version = "resourceVersion" in dict_or_empty(node.get("metadata"))
    if node.get("kind") != "Node" or not has_version or not _matches_schema(node, _NODE_SHAPE):
        raise ClusterAwayError("what answered under the API server's address sent no Node")
    return node


def _matches_schema(value: object, shape: Any) -> bool:
    """Return whether each part that `shape` names is either missing or of the same type."""
    if isinstance(shape, list):
        return isinstance(value, list) and all(_matches_schema(item, shape[0]) for item in value)
    return isinstance(value, dict) and all(
        value.get(key) is None or _matches_schema(value[key], part) for key, part in shape.items()
    )


def _create_unsent_events(
    api: ApiClient, name: str, desired: DesiredNodeState, done: frozenset[str]
) -> tuple[frozenset[str], list[ClusterError]]:
    """Create the Events that are not in `done`; return the keys of those created, and errors."""
    created: set[str] = set()
    trouble: list[ClusterError] = []
    for notice in desired.notices:
        if notice.key in done:
            continue
        try:
            create_event(api, name, notice)
            created.add(notice.key)
        except ClusterError as error:
            trouble.append(type(error)(f"event {notice.reason}: {error}"))
            if isinstance(error, ClusterAwayError):
                break
    return frozenset(created), trouble
