"""Checks that a node still starts pods after a package run.

Containers from before a run prove nothing about the runtime and the CNI's plugins that it has
left. One application may be stuck through its own fault, so it takes two to blame the node. The
parts of one Helm release share their Secrets and their mistakes, so they are one. On a quiet night
the only new pods may be those of CronJobs, so each of these is an application too.
"""

from dataclasses import replace

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.baseline.cluster_items import RunningPods
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.container_starts import has_container_started_since
from trialboot.core.checks.pod_state import (
    describe_container_failure,
    has_got_sandbox,
    is_denied_sandbox,
    is_stopped_by_runtime,
    list_pods_of_pod_network,
)
from trialboot.core.checks.started_templates import list_pods_of_baseline
from trialboot.core.packages.run_times_and_restarts import RunTimes
from trialboot.core.sample.cluster_view import ClusterView, JobPods, NodePod
from trialboot.core.timestamp import Timestamp
from trialboot.core.verdict import Check, CheckAnswer


def add_failure_of_new_pods(
    check: Check, baseline: Baseline, view: ClusterView | Unknown | None, runs: RunTimes
) -> Check:
    """Return the check of workloads as failed work, if no pod has started since a package run."""
    if not isinstance(view, ClusterView):
        return check
    stuck = [*_list_refused_pods(baseline, view, runs), *_list_pods_without_sandbox(view, runs)]
    if len({pod.release or pod.workload or pod.application for pod in stuck}) <= 1:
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
    if not untested:
        return []
    since, jobs = min(untested), view.jobs or JobPods()
    ran = list_pods_of_baseline(baseline, view)
    # Nothing retries a pod that has ended, so it cannot show whether a later run was the repair.
    failed = (pod for pod in jobs.failed if pod.bound_at >= max(untested))
    pods = (
        *(pod for pod in view.pods if pod.bound_at >= since or pod.uid in ran),
        *(pod for pod in (*jobs.waiting, *failed) if _is_wait_new(pod, jobs, since)),
    )
    return [pod for pod in pods if is_stopped_by_runtime(pod, ran)]


def _list_pods_without_sandbox(view: ClusterView, runs: RunTimes) -> list[NodePod]:
    """Return the pods that lack a sandbox since a run after which no new pod has got one.

    A restarted container proves nothing here, because it keeps its sandbox. If a pod lacked one
    before the run, the cause is older, such as a pool without free addresses. A Job that lacked
    one then excuses only other Jobs.
    """
    if view.hides_sandboxes:
        return []
    jobs = view.jobs or JobPods()
    pods = [pod for pod in list_pods_of_pod_network(view) if pod.bound_at]
    of_jobs = [x for x in (*jobs.waiting, *jobs.failed, *jobs.started) if not x.in_host_network]
    served = [pod.bound_at for pod in (*pods, *of_jobs) if has_got_sandbox(pod)]
    stuck, stuck_jobs = (list(filter(_waits_only_for_sandbox, each)) for each in (pods, of_jobs))
    suspect = [
        began
        for began, ended in runs
        if all(at < ended for at in served) and all(pod.bound_at >= began for pod in stuck)
    ]
    if not suspect:
        return []
    do_jobs_count = all(_is_wait_new(pod, jobs, min(suspect)) for pod in stuck_jobs)
    return [*stuck, *stuck_jobs] if do_jobs_count else stuck


def _is_wait_new(pod: NodePod, jobs: JobPods, since: Timestamp) -> bool:
    """Return whether the first of the pods of a Job that have not started came after a time."""
    return any(
        wait.since >= since and not wait.precedes_first_poll
        for wait in jobs.waits
        if wait.application == pod.application
    )


def _waits_only_for_sandbox(pod: NodePod) -> bool:
    return is_denied_sandbox(pod, ()) and not pod.awaits_mounts
