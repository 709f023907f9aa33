"""Reports an application's pod to the fake API server, as its kubelet does."""

from tests.fakes.kube_cluster import Pods
from trialboot.core.timestamp import Timestamp, add_seconds


def add_working_pod(pods: Pods, name: str, node: str, now: Timestamp) -> None:
    """Create a pod that has worked for an hour."""
    pods.add(name, node)
    started = add_seconds(now, -3600)
    pods.change(name, {"status": {"startTime": started}})
    report_running(pods, name, started)


def report_running(pods: Pods, name: str, since: Timestamp) -> None:
    """Report that a pod's container has started, and is ready."""
    container = {"name": "main", "state": {"running": {"startedAt": since}}}
    pods.change(name, {"status": {"containerStatuses": [container]}})
    pods.report_ready(name)


def report_crash_loop(pods: Pods, name: str, now: Timestamp) -> None:
    """Report that a pod's container keeps ending at once."""
    ended = {"exitCode": 1, "reason": "Error", "startedAt": now, "finishedAt": now}
    container = {
        "name": "main",
        "restartCount": 5,
        "state": {"waiting": {"reason": "CrashLoopBackOff"}},
        "lastState": {"terminated": ended},
    }
    unready = {"type": "Ready", "status": "False"}
    pods.change(name, {"status": {"containerStatuses": [container], "conditions": [unready]}})


def add_job_pod(pods: Pods, job: str, node: str, now: Timestamp) -> str:
    """Create a pod of a Job that the kubelet has just accepted, and return its name."""
    name = f"{job}-x7k2p"
    pods.add(name, node, owner="Job")
    owner = {"apiVersion": "batch/v1", "kind": "Job", "name": job, "uid": "1"}
    container = {"name": "main", "state": {"waiting": {"reason": "ContainerCreating"}}}
    status = {"phase": "Pending", "startTime": now, "containerStatuses": [container]}
    pods.change(name, {"metadata": {"uid": name, "ownerReferences": [owner]}, "status": status})
    return name


def report_end(pods: Pods, name: str, reason: str, started: Timestamp, message: str = "") -> None:
    """Report that the container of a pod which never restarts has ended, or could not start."""
    has_failed = reason != "Completed"
    ended = {"reason": reason, "exitCode": int(has_failed), "startedAt": started}
    container = {"name": "main", "state": {"terminated": ended | {"message": message}}}
    phase = "Failed" if has_failed else "Succeeded"
    pods.change(name, {"status": {"phase": phase, "containerStatuses": [container]}})
