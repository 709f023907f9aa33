"""Checks that a node still starts pods after a package run.

Containers from before a run prove nothing about the runtime and the CNI's plugins that it has
left. One application may be stuck through its own fault, so it takes two to blame the node.
"""

from dataclasses import replace

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.baseline.cluster_items import RunningPods
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.pod_state import (
    describe_container_failure,
    has_got_sandbox,
    has_run,
    is_stopped_by_runtime,
    lacks_sandbox,
    list_pods_of_pod_network,
)
from trialboot.core.packages.run_times_and_restarts import RunTimes
from trialboot.core.sample.cluster_view import ClusterView, NodePod
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.verdict import Check, CheckAnswer


def find_last_container_start(view: ClusterView) -> Timestamp:
    """Return when a container has last started, in a new pod or in an old one."""
    starts = (
        max(pod.started_at, pod.bound_at if pod.is_ready or has_run(pod) else NEVER)
        for pod in (*view.pods, *view.tasks, *view.agents)
    )
    return max(starts, default=NEVER)


def has_container_started_since(view: ClusterView, since: Timestamp) -> bool:
    """Return whether a container has started since a time."""
    return find_last_container_start(view) >= since


def add_failure_of_new_pods(
    check: Check, baseline: Baseline, view: ClusterView | Unknown | None, runs: RunTimes
) -> Check:
    """Return the check of workloads as failed work, if no pod has started since a package run."""
    if not isinstance(view, ClusterView):
        return check
    stuck = [*_list_refused_pods(baseline, view, runs), *_list_pods_without_sandbox(view, runs)]
    if len({pod.workload or pod.application for pod in stuck}) <= 1:
        return check
    subject, first = RunningPods.SUBJECT, stuck[0]
    fault = describe_container_failure(first) if has_got_sandbox(first) else " gets no sandbox"
    words = f"no pod starts since a package run, and {len(stuck)} are stuck: {first.name}{fault}"
    broken = check.broken if subject in check.broken else (subject, *check.broken)
    return replace(
        check,
        answer=CheckAnswer.FAIL,
        reasons=(words, *check.reasons),
        broken=broken,
        clear=(*check.clear, subject),
        stops_work=broken,
        may_recover=False,
    )


def _list_refused_pods(baseline: Baseline, view: ClusterView, runs: RunTimes) -> list[NodePod]:
    """Return the pods that the runtime has refused since a run after which nothing has started."""
    untested = [began for began, ended in runs if not has_container_started_since(view, ended)]
    ran = {uid for one in baseline.running_pods for uid in one.uids}
    return [
        pod
        for pod in view.pods
        if untested and is_stopped_by_runtime(pod, ran)
        if pod.bound_at >= min(untested) or pod.uid in ran
    ]


def _list_pods_without_sandbox(view: ClusterView, runs: RunTimes) -> list[NodePod]:
    """Return the pods that lack a sandbox since a run after which no new pod has got one.

    A restarted container proves nothing here, because it keeps its sandbox. If a pod lacked one
    before the run, the cause is older, such as a pool without free addresses.
    """
    pods = [pod for pod in list_pods_of_pod_network(view) if pod.bound_at]
    stuck = [] if view.hides_sandboxes else list(filter(_is_denied_sandbox, pods))
    served = [pod.bound_at for pod in pods if has_got_sandbox(pod)]
    is_since_run = any(
        all(at < ended for at in served) and all(pod.bound_at >= began for pod in stuck)
        for began, ended in runs
    )
    return stuck if is_since_run else []


def _is_denied_sandbox(pod: NodePod) -> bool:
    """Return whether a pod lacks a sandbox, and nothing that it has asked for can explain that."""
    return lacks_sandbox(pod) and not (pod.awaits_mounts or pod.may_break_its_sandbox)
