"""Interprets the kubelet's report on a pod: how far it has come, and what stops it."""

import re
from collections.abc import Collection
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.checks.start_errors import is_fault_of_content, is_fault_of_node
from trialboot.core.sample.cluster_view import ClusterView, NodePod, PodContainer

_LACKS_IMAGE: Final = frozenset(
    {"ErrImagePull", "ImagePullBackOff", "ErrImageNeverPull", "RegistryUnavailable"}
)
"""The kubelet's reasons for a container whose image cannot be pulled."""
_LACKS_OBJECT: Final = re.compile(r"^(?:configmap|secret) \S+ not found| find key \S+ in ")
"""The kubelet's messages for a container whose ConfigMap or Secret is gone or incomplete.

A mask may hide the quotes around its name.
"""
RUNTIME_REFUSES: Final = frozenset({"StartError", "RunContainerError", "ContainerCannotRun"})
"""The kubelet's reasons for a container whose program was never started."""
_NOT_CREATABLE: Final = "CreateContainerError"
_EXITED: Final = "Error"
"""The kubelet's reason for a program that has started, and has failed by itself."""
_BACKS_OFF: Final = "CrashLoopBackOff"
_ENDED: Final = (_EXITED, "Completed", "Unknown")
NOT_CREATED: Final = frozenset({"ContainerCreating", "PodInitializing", "Unknown"})
"""The kubelet's reasons while it sets up a pod and pulls an image; the last after a reboot."""
_BUSY_CORES: Final = 0.25
"""The average CPU use from which a container that is not ready counts as working."""


def pending_containers(pod: NodePod) -> list[PodContainer]:
    """Return the containers of a pod without the init containers that are done."""
    return [
        one
        for one in pod.containers
        if one.is_lasting or one.age is not None or one.last_end != "Completed"
    ]


def has_running_container(pod: NodePod) -> bool:
    """Return whether any container of a pod has a process."""
    return any(one.age is not None for one in pod.containers)


def has_crashed(pod: NodePod) -> bool:
    """Return whether a container of a pod was restarted in this boot, or waits for that."""
    return any(one.restarts or one.trouble == _BACKS_OFF for one in pod.containers)


def has_exited(container: PodContainer) -> bool:
    """Return whether a container's program ran in this boot, and failed by itself."""
    is_down = container.trouble in {_EXITED, _BACKS_OFF}
    return is_down and container.has_started and container.last_end == _EXITED


def has_run(pod: NodePod) -> bool:
    """Return whether the runtime has started a program of a pod in this boot."""
    return has_running_container(pod) or any(map(has_exited, pod.containers))


def is_pulling_or_building(pod: NodePod) -> bool:
    """Return whether a pod that has not crashed pulls an image, or keeps a CPU busy."""
    pending = pending_containers(pod)
    # The kubelet pulls an image after it has set up the sandbox, and reports nothing meanwhile.
    is_pulling = pod.has_sandbox and all(one.trouble in NOT_CREATED for one in pending)
    is_building = any(one.age and one.cpu_seconds >= one.age * _BUSY_CORES for one in pending)
    return (is_pulling or is_building) and not has_crashed(pod)


def why_pod_blocked_externally(pod: NodePod) -> str:
    """Return what a pod waits for that only others can provide; empty if nothing."""
    for container in pod.containers:
        if container.trouble in _LACKS_IMAGE or _LACKS_OBJECT.search(container.message):
            return f"waits for its image or its configuration ({container.trouble})"
    return ""


def describe_container_failure(pod: NodePod) -> str:
    """Return the kubelet's words on the first container that does not run, after a colon."""
    for one in pod.containers:
        if one.trouble in _ENDED and not one.has_started:  # the last shutdown ended it
            return f": container {one.name} has not been started in this boot"
        if one.trouble:
            return f": container {one.name}: {one.trouble}{one.message and f': {one.message}'}"
    return ""


def is_refused(pod: NodePod) -> bool:
    """Return whether the runtime could not start a container, and names no image or Secret."""
    return any(
        _has_failed_to_start(one) and not is_fault_of_content(one.message)
        for one in pod.containers
    )


def _has_failed_to_start(container: PodContainer) -> bool:
    reasons = {container.trouble, container.last_end}
    return container.age is None and not reasons.isdisjoint(RUNTIME_REFUSES)


def is_stopped_by_runtime(pod: NodePod, ran: Collection[str]) -> bool:
    """Return whether the runtime cannot create or start a container, and the node is to blame.

    That needs a control: its template has started here, or it is among the UIDs that `ran` on the
    last good boot. Without one, the error must name the node.
    """
    has_control = pod.has_template_started or pod.uid in ran
    errors = (
        one.message
        for one in pod.containers
        if _has_failed_to_start(one) or one.trouble == _NOT_CREATABLE
    )
    return any(
        is_fault_of_node(error) or (has_control and not is_fault_of_content(error))
        for error in errors
    )


def has_got_sandbox(pod: NodePod) -> bool:
    """Return whether a pod has a sandbox. That of CRI-O has no process, so a start counts too."""
    has_started = any(one.has_started and one.trouble not in NOT_CREATED for one in pod.containers)
    return pod.has_sandbox or has_started or has_running_container(pod)


def lacks_sandbox(pod: NodePod) -> bool:
    """Return whether a pod has got no sandbox, although it waits for nothing outside the node.

    It gets none until its volumes are mounted, and their server may be down.
    """
    return not (has_got_sandbox(pod) or pod.has_volumes or why_pod_blocked_externally(pod))


def is_denied_sandbox(pod: NodePod, ran: Collection[str]) -> bool:
    """Return whether a pod lacks a sandbox, and none of its own settings can explain that."""
    return lacks_sandbox(pod) and (pod.uid in ran or not pod.may_break_its_sandbox)


def list_pods_of_pod_network(view: ClusterView) -> list[NodePod]:
    """Return the pods that need the CNI, and are meant to run."""
    return [pod for pod in view.pods if not (pod.in_host_network or pod.is_shut_down)]


def is_first_sandbox_awaited(view: ClusterView) -> bool:
    """Return whether the pod network has pods, and none has got a sandbox in this boot."""
    pods = list_pods_of_pod_network(view)
    return bool(pods) and not any(map(has_got_sandbox, pods))


def with_causes_of_back_offs(
    view: ClusterView | Unknown | None, before: ClusterView | Unknown | None
) -> ClusterView | Unknown | None:
    """Return the view with each back-off replaced by its cause in the view `before`.

    Between two attempts to pull or create a container that ran in the last boot, the kubelet
    reports a crash loop, although the container has not started in this one.
    """
    if not (isinstance(view, ClusterView) and isinstance(before, ClusterView)):
        return view
    causes = {
        (pod.uid, one.name): one
        for pod in before.pods
        for one in pod.containers
        if one.trouble in {*_LACKS_IMAGE, _NOT_CREATABLE} or _LACKS_OBJECT.search(one.message)
    }

    def explain(pod: NodePod) -> NodePod:
        containers = (
            causes.get((pod.uid, one.name), one)
            if one.trouble == _BACKS_OFF and not one.has_started
            else one
            for one in pod.containers
        )
        return replace(pod, containers=tuple(containers))

    return replace(view, pods=tuple(map(explain, view.pods)))
