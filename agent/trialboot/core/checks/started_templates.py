"""Finds the control for a pod that does not start: the same settings have started here before.

Without one the pod may have a mistake of its own. It is then left to the soak, whose control is
another node.
"""

from collections.abc import Collection, Iterable
from dataclasses import replace

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.sample.cluster_view import ClusterView, NodePod


def list_started_settings(view: ClusterView) -> list[str]:
    """Return the digests of the pods that are ready, and of the Jobs that have run in this boot.

    A pod that only runs shows too little: its mistake may be in the container that comes next.
    """
    ready = (digest for pod in view.pods if pod.is_ready for digest in pod.settings)
    return sorted({*ready, *(view.jobs.started_settings if view.jobs else ())})


def with_earlier_starts(view: ClusterView, remembered: Collection[str]) -> ClusterView:
    """Return the view in which each pod says whether its settings have started on this node."""
    started = {*remembered, *list_started_settings(view)}

    def mark(pods: Iterable[NodePod]) -> tuple[NodePod, ...]:
        return tuple(
            replace(
                pod,
                has_template_started=pod.template in started,
                may_break_its_sandbox=pod.may_break_its_sandbox
                and pod.sandbox_settings not in started,
            )
            for pod in pods
        )

    jobs = view.jobs and replace(
        view.jobs, waiting=mark(view.jobs.waiting), failed=mark(view.jobs.failed)
    )
    return replace(view, pods=mark(view.pods), jobs=jobs)


def list_pods_of_baseline(baseline: Baseline, view: ClusterView) -> set[str]:
    """Return the UIDs of the pods that worked on the last good boot, and of their successors.

    A graceful shutdown makes each DaemonSet replace its pod.
    """
    workloads = {(one.name, one.revision) for one in baseline.workloads}
    return {
        *(uid for one in baseline.running_pods for uid in one.uids),
        *(pod.uid for pod in view.pods if (pod.workload, pod.revision) in workloads),
    }
