"""Checks that the node can do its work: it is Ready, its pods run, and its resources are there.

Pods and resources also depend on the cluster, which changes all the time. So they fail only a boot
that lacks them from its start, or a package run after which they are gone. Any other loss is a
note, and the next baseline no longer has its line. A runtime that starts nothing always fails.
"""

from collections import Counter
from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.baseline.baseline import Baseline, item_matches_any_pattern
from trialboot.core.baseline.cluster_items import (
    BaselineWorkload,
    ExtendedResource,
    NodeReady,
    RunningPods,
    has_recently_started_container,
    is_crash_looping,
    is_pod_up,
)
from trialboot.core.baseline.network_items import BaselineItem
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.check_table import CheckName
from trialboot.core.checks.pod_state import (
    describe_container_failure,
    has_crashed,
    has_exited,
    has_got_sandbox,
    has_run,
    has_running_container,
    is_denied_sandbox,
    is_pulling_or_building,
    is_refused,
    is_stopped_by_runtime,
    lacks_sandbox,
    list_pods_of_pod_network,
    pending_containers,
    why_pod_blocked_externally,
)
from trialboot.core.checks.started_templates import list_pods_of_baseline
from trialboot.core.failure_cause import describe_resource_shortfall
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.verdict import (
    NOT_IN_BASELINE,
    NOT_TRIED,
    BrokenItemFinding,
    Check,
    CheckAnswer,
    make_check,
)

CHECKS: Final = (CheckName.NODE, CheckName.WORKLOADS, CheckName.RESOURCES)
_POLL_AT_REST: Final = 30.0
"""The fewest seconds between two polls outside a trial: a whole fleet may be failing."""
_STALE: Final = "the kubelet has not reported in this boot"
_AT_REST: Final = "it was there earlier in this boot"


def build_cluster_checks(
    baseline: Baseline,
    view: ClusterView | Unknown | None,
    *,
    strict: Collection[str],
    pinned: tuple[str, ...] = (),
) -> tuple[Check, ...]:
    """Compare the API server's view with an amended baseline; `view` is None if it is not read.

    `strict` are the checks whose losses came with this boot.
    """
    if not isinstance(view, ClusterView):
        return tuple(_check_without_cluster_view(name, baseline, view, strict) for name in CHECKS)
    node = _check_node_ready(baseline, view)
    if not view.is_of_this_boot:
        stale = Unknown(_STALE)
        return node, *(_check_without_cluster_view(x, baseline, stale, strict) for x in CHECKS[1:])
    workloads, resources = (("*",) if name in strict else pinned for name in CHECKS[1:])
    return (
        node,
        _check_workloads(baseline, view, workloads, pinned),
        _check_resources(baseline, view, resources),
    )


def is_cluster_view_refresh_due(
    view: ClusterView | Unknown | None, last: Sequence[Check], age: float, *, on_trial: bool
) -> bool:
    """Return whether a view of this age must be read again; `last` are the checks made with it."""
    if view is None:
        return True
    if not on_trial and age < _POLL_AT_REST:
        return False
    if isinstance(view, Unknown) or view.unready or (on_trial and view.is_of_this_boot):
        return True
    return any(check.answer is not CheckAnswer.PASS for check in last)


def is_other_node_known_to_be_up(view: ClusterView | Unknown | None) -> bool:
    """Return whether a ready DNS pod runs on another node."""
    if not (isinstance(view, ClusterView) and view.dns_service):
        return False
    nodes = {one.node for one in view.dns_service.backends if one.node}
    return len(nodes) > int(any(pod.is_dns for pod in view.pods))


def mark_pods_and_resources_as_awaited(checks: Sequence[Check]) -> tuple[Check, ...]:
    """Return the checks with pods and resources that are not up marked as merely awaited.

    They explain no lost packets, because a dead Service may be why they are not up. But a pod that
    its controller delays does: it may be the one that forwards the packets.
    """
    return tuple(
        replace(check, waits=True)
        if check.name in CHECKS[1:]
        and check.answer is not CheckAnswer.PASS
        and not (check.answer is CheckAnswer.NO_VERDICT and check.is_busy)
        else check
        for check in checks
    )


def with_node_ready_item_if_unready(
    baseline: Baseline, view: ClusterView | Unknown | None
) -> Baseline:
    """Return the baseline with the line «node: Ready» if the Node is known not to be Ready.

    An older baseline may lack the line, but none was learned from such a Node.
    """
    is_unready = isinstance(view, ClusterView) and view.unready
    return replace(baseline, node_ready=(NodeReady(),)) if is_unready else baseline


def _check_without_cluster_view(
    name: CheckName, baseline: Baseline, view: Unknown | None, strict: Collection[str]
) -> Check:
    """Return a check that has nothing to compare with. Only a strict one waits for the server."""
    if not any(getattr(baseline, part) for part in name.parts):
        return make_check(name, idle=NOT_IN_BASELINE)
    if view is None:
        return make_check(name, idle="«node.enabled» is off")
    why = f"{name}: {view.why}"
    if name in strict:
        return make_check(name, undecided=[why])
    return replace(make_check(name), untried=(f"{NOT_TRIED}{why}",))


def _check_node_ready(baseline: Baseline, view: ClusterView) -> Check:
    if not baseline.node_ready:
        return make_check(CheckName.NODE, idle=NOT_IN_BASELINE)
    why = view.unready or ("" if view.is_of_this_boot else _STALE)
    lost = BrokenItemFinding(NodeReady().subject, f"the Node is not Ready, it was before: {why}")
    return make_check(CheckName.NODE, [lost] if why else [])


def _split_into_failures_and_notes(
    losses: Sequence[tuple[BaselineItem, str]], strict: tuple[str, ...]
) -> tuple[list[BrokenItemFinding], list[str]]:
    """Split losses into failures, for the lines that `strict` names, and notes."""
    return (
        [
            BrokenItemFinding(one.subject, words)
            for one, words in losses
            if item_matches_any_pattern(one, strict)
        ],
        [
            f"{words} ({_AT_REST})"
            for one, words in losses
            if not item_matches_any_pattern(one, strict)
        ],
    )


def find_resource_shortfalls(
    items: Sequence[ExtendedResource], view: ClusterView
) -> list[tuple[BaselineItem, str]]:
    """Return the resources of which fewer are allocatable than expected, each with a sentence."""
    now = Counter(dict(view.resources))
    return [
        (one, describe_resource_shortfall(one.name, now[one.name], one.amount))
        for one in items
        if now[one.name] < one.amount
    ]


def _check_resources(baseline: Baseline, view: ClusterView, strict: tuple[str, ...]) -> Check:
    losses = find_resource_shortfalls(baseline.resources, view)
    idle = "" if baseline.resources else NOT_IN_BASELINE
    return make_check(
        CheckName.RESOURCES, *_split_into_failures_and_notes(losses, strict), idle=idle
    )


# --- pods ---------------------------------------------------------------------------------------


def _check_workloads(
    baseline: Baseline, view: ClusterView, strict: tuple[str, ...], pinned: tuple[str, ...]
) -> Check:
    """Check the DaemonSets' and static pods, and that containers start at all."""
    losses: list[tuple[BaselineItem, str]] = list(
        _find_container_start_failures(baseline.running_pods, view)
    )
    excused, untried, young, up = [], [], [], []
    delayed = {
        one: f"{one.name} waits for its controller, after the shutdown"
        for one in baseline.workloads
        if _awaits_controller(one, view) and item_matches_any_pattern(one, strict)
    }
    for expected in (one for one in baseline.workloads if one not in delayed):
        pods = [pod for pod in view.pods if pod.workload == expected.name]
        healthy = [pod for pod in pods if is_pod_up(pod) and not is_crash_looping(pod)]
        if healthy:
            up.append(expected.name)
            if all(map(has_recently_started_container, healthy)) and item_matches_any_pattern(
                expected, strict
            ):
                young.append(f"{expected.name} has just started")
        elif any(map(_is_pod_blocked_until_verdict, pods)):
            excused.append(f"{expected.name} waits for the end of the trial")
        elif item_matches_any_pattern(expected, pinned):
            losses.append((expected, f"{expected.name} {_describe_workload_fault(pods)}"))
        elif excuse := why_workload_excused(expected, pods):
            excused.append(f"{expected.name} {excuse}")
        elif cause := _why_left_to_soak(pods[0], view):
            untried.append(f"{NOT_TRIED}{expected.name} is left to the soak: {cause}")
        else:
            losses.append((expected, f"{expected.name} {_describe_workload_fault(pods)}"))
    is_stopped = _does_node_stop_all_containers(baseline, view)
    failed, notes = _split_into_failures_and_notes(losses, ("*",) if is_stopped else strict)
    check = make_check(
        CheckName.WORKLOADS,
        failed,
        [*notes, *excused],
        [*young, *delayed.values()],
        idle="" if baseline.workloads or baseline.running_pods else NOT_IN_BASELINE,
        state=", ".join(up) if "*" in strict else "",
    )
    lost = {one.subject: _pods_of_item(one.subject, baseline, view) for one in failed}
    refused = tuple(subject for subject, pods in lost.items() if any(map(is_refused, pods)))
    late = [pod for pods in lost.values() for pod in pods]
    blame = _blame_runtime_for_all_sandboxes(view) if failed else ()
    return replace(
        check,
        reasons=(*blame, *check.reasons),
        refusals=blame,
        may_recover=bool(young) and not failed,
        untried=tuple(untried),
        clear=refused,
        is_proof=bool(refused),
        stops_work=check.broken if is_stopped else (),
        is_busy=bool(delayed)
        or any(map(is_pulling_or_building, late))
        or _is_driver_due(late, baseline, view),
    )


def _awaits_controller(expected: BaselineWorkload, view: ClusterView) -> bool:
    """Return whether a DaemonSet has only pods that a graceful shutdown has ended.

    Its controller replaces them after a pause, which doubles with each one, up to 15 minutes.
    """
    ended = {pod.is_shut_down for pod in view.pods if pod.workload == expected.name}
    return expected.name.startswith("daemonset ") and ended == {True}


def _is_driver_due(late: Sequence[NodePod], baseline: Baseline, view: ClusterView) -> bool:
    """Return whether devices are missing while pods start up, as when one downloads a driver."""
    is_starting = any(map(has_running_container, late)) and not any(map(has_crashed, late))
    return is_starting and bool(find_resource_shortfalls(baseline.resources, view))


def _is_pod_blocked_until_verdict(pod: NodePod) -> bool:
    """Return whether a pod cannot be ready before the verdict, so that waiting would deadlock."""
    return any(one.is_gate and one.age is not None for one in pod.containers)


def why_workload_excused(expected: BaselineWorkload, pods: Sequence[NodePod]) -> str:
    """Return why it is not this boot's fault that a workload is not up; empty if it may be."""
    if not pods:
        return "has no pod on this node any more"
    if any(pod.revision != expected.revision for pod in pods):
        return "is not ready, but its image or template has changed"
    return next((lack for pod in pods if (lack := why_pod_blocked_externally(pod))), "")


def _describe_workload_fault(pods: Sequence[NodePod]) -> str:
    """Return what is wrong with the pods of a workload, as the end of a sentence."""
    if not pods:
        return "has no pod on this node, it had before"
    pod, *_ = pods
    if is_pod_up(pod):
        return "does not stay up, it did before"
    return f"is not ready, it was before{describe_container_failure(pod)}"


def _find_container_start_failures(
    items: Sequence[RunningPods], view: ClusterView
) -> Iterator[tuple[BaselineItem, str]]:
    """Yield a loss if pods that ran before are still here, and none in the pod network starts."""
    pods = list_pods_of_pod_network(view)
    if any(map(has_run, pods)):
        return
    for expected in items:
        known = [
            pod for pod in pods if pod.uid in expected.uids and not why_pod_blocked_externally(pod)
        ]
        if known:
            words = f"no container of the pod network starts, {len(known)} of its pods ran before"
            first, *_ = known
            yield expected, f"{words}: {first.name}{describe_container_failure(first)}"


def _does_node_stop_all_containers(baseline: Baseline, view: ClusterView) -> bool:
    """Return whether no container of the pod network has run, and the node is to blame for one."""
    pods = list_pods_of_pod_network(view)
    ran = list_pods_of_baseline(baseline, view)
    return not any(map(has_run, pods)) and any(
        is_stopped_by_runtime(pod, ran) or is_denied_sandbox(pod, ran) for pod in pods
    )


def _blame_runtime_for_all_sandboxes(view: ClusterView) -> tuple[str, ...]:
    """Return a reason if a Ready node starts no sandbox, not even one that needs no CNI."""
    if view.unready or any(map(has_got_sandbox, view.pods)):
        return ()
    pods = (pod for pod in view.pods if pod.in_host_network and not pod.is_shut_down)
    words = "the container runtime starts no pod, not even {} in the host's network"
    return tuple(words.format(pod.name) for pod in pods if lacks_sandbox(pod))[:1]


def _pods_of_item(subject: str, baseline: Baseline, view: ClusterView) -> list[NodePod]:
    names = {one.name for one in baseline.workloads if one.subject == subject}
    uids = {uid for one in baseline.running_pods if one.subject == subject for uid in one.uids}
    return [pod for pod in view.pods if pod.workload in names or pod.uid in uids]


# --- what the cordon causes ---------------------------------------------------------------------


def update_pods_checked_only_in_soak(view: ClusterView, *, is_control: bool) -> tuple[str, ...]:
    """Return the workloads that trials leave to the soak, after a verdict under the cordon.

    A pod may need one that was drained and cannot return. The known-good's boot after a rollback
    (`is_control`) shows that: the pod is not ready there either. One that is ready counts again.
    """
    waiting = {pod.workload for pod in view.pods if is_control and _may_wait_for_others(pod)}
    ready = {pod.workload for pod in view.pods if is_pod_up(pod) and not is_crash_looping(pod)}
    return tuple(sorted({*view.left_to_soak, *waiting} - ready - {""}))


def _why_left_to_soak(pod: NodePod, view: ClusterView) -> str:
    """Return the evidence that the cordon keeps a pod from being ready; empty without any."""
    if pod.workload in view.left_to_soak and _may_wait_for_others(pod):
        return "under the cordon it was not ready on the known-good either"
    has_no_dns = view.dns_service is not None and not view.dns_service.backends
    is_dns_drained = has_no_dns and not any(other.is_dns for other in view.pods)
    if is_dns_drained and _has_run_in_pod_network(pod):
        return "the cluster's DNS has no ready pod"
    return ""


def _has_run_in_pod_network(pod: NodePod) -> bool:
    return has_run(pod) and not pod.in_host_network and not is_refused(pod)


def _may_wait_for_others(pod: NodePod) -> bool:
    """Return whether the node has done its part for a pod. Init containers load drivers."""
    has_failed_init = any(
        one.restarts or has_exited(one) for one in pending_containers(pod) if not one.is_lasting
    )
    return _has_run_in_pod_network(pod) and not (has_failed_init or is_pulling_or_building(pod))
