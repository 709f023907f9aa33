"""Reads the pods that have logs, and how often their containers were restarted in this boot.

The kubelet names logs `/var/log/pods/NAMESPACE_POD_UID/CONTAINER/N.log`. N is how often the
container was restarted since the pod was created, across reboots; only the newest two are kept.
For each start it also creates a file for the container's termination message, and keeps these
files until the pod is deleted (kubernetes/kubernetes#121180), so they can be counted.
"""

import os
import re
from collections.abc import Collection
from contextlib import suppress
from dataclasses import dataclass
from itertools import islice
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit
from trialboot.host.host import Host
from trialboot.host.kubernetes.kubelet_folders import read_kubelet_folders

_LOGS: Final = "/var/log/pods"
_OTHER_POD_FOLDERS: Final = (
    "/var/lib/k0s/kubelet/pods",
    "/var/snap/microk8s/common/var/lib/kubelet/pods",
)
"""Where k0s and MicroK8s keep what other kubelets have in `pods` below their `root-dir`."""
_IN_HOST_NETWORK: Final = b"# Kubernetes-managed hosts file (host network)."
"""The start of a host-network pod's /etc/hosts (kubernetes/kubernetes,
pkg/kubelet/kubelet_pods.go)."""
_FOLDER: Final = re.compile(r"([-a-z0-9]+)_[-.a-z0-9]+_([-0-9a-f]{32,36})")
_LOG: Final = re.compile(r"(\d{1,9})\.log")
_MAX_PODS: Final = 4096
_MAX_LOGS: Final = 1000
_MAX_STARTS: Final = 10_000
_MAX_HOSTS_BYTES: Final = 1 << 20
_SLACK: Final = 30.0
"""Seconds that may pass between reading the clock and reading a file."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootTimeSpan:
    """The time from the start of this boot until now, by the wall clock, in Unix seconds.

    Logs of earlier boots are kept, and the kubelet keeps counting across reboots.
    """

    began: float
    now: float

    def includes(self, moment: float) -> bool:
        """Return whether a moment is within this boot.

        A future timestamp was written before the reboot, by a clock that was ahead of ours.
        """
        return self.began <= moment <= self.now + _SLACK


@dataclass(frozen=True, slots=True, kw_only=True)
class PodWithLogs:
    """One pod that has logs on this host."""

    namespace: str
    uid: str
    folder: str
    """The folder of its logs."""
    kubelet_folders: tuple[str, ...]
    """As from `list_pod_folders`."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class ContainerLog:
    """The log of one run of a container."""

    attempt: int
    this_boot: bool
    path: str


def read_time_range_since_boot(host: Host) -> BootTimeSpan:
    """Read the wall clock and the uptime. Raises `HostError`."""
    now = host.now().timestamp()
    return BootTimeSpan(began=now - host.uptime(), now=now)


def read_pods_with_logs(host: Host) -> dict[str, PodWithLogs]:
    """Return the pods that have logs, by their UID; empty if the folder cannot be read."""
    root = os.fspath(host.path(_LOGS))
    pods, kubelet = {}, list_pod_folders(host)
    for name in _list_subfolders(root, _MAX_PODS):
        parts = _FOLDER.fullmatch(name)
        if parts:
            pods[parts[2]] = PodWithLogs(
                namespace=parts[1], uid=parts[2], folder=f"{root}/{name}", kubelet_folders=kubelet
            )
    return pods


def list_pod_folders(host: Host) -> tuple[str, ...]:
    """Return where the kubelet may keep a folder for each pod that is bound to this node."""
    return (f"{read_kubelet_folders(host).root}/pods", *_OTHER_POD_FOLDERS)


def count_pods_on_pod_network(host: Host) -> int | Unknown:
    """Count the pods of the pod network that are bound to this node, by the kubelet's folders.

    The API server is not asked. A pod that has not started yet has no /etc/hosts, and counts.
    If no pod with logs has a folder, the kubelet keeps its folders elsewhere.
    """
    roots = [root for root in list_pod_folders(host) if host.path(root).is_dir()]
    folders = {
        uid: root for root in roots for uid in _list_subfolders(str(host.path(root)), _MAX_PODS)
    }
    with_logs = read_pods_with_logs(host).keys()
    if not roots or (with_logs and with_logs.isdisjoint(folders)):
        return Unknown("the kubelet's folders of pods were not found")
    return sum(not _is_in_host_network(host, f"{folders[uid]}/{uid}") for uid in folders)


def _is_in_host_network(host: Host, folder: str) -> bool:
    try:
        hosts = read_with_size_limit(str(host.path(f"{folder}/etc-hosts")), _MAX_HOSTS_BYTES)
    except OSError:
        return False
    return hosts.startswith(_IN_HOST_NETWORK)


def list_container_names(pod: PodWithLogs) -> list[str]:
    """Return the names of the containers of a pod that have logs."""
    return _list_subfolders(pod.folder, _MAX_LOGS)


def list_container_logs(
    pod: PodWithLogs, container: str, boot: BootTimeSpan
) -> tuple[ContainerLog, ...]:
    """Return the logs of a container by attempt. A log belongs to the boot that last wrote to it.

    No container outlives a reboot, so no log has lines of two boots. After a rotation the newest
    part has the plain name. Docker's logs are links, created when the container started.
    """
    folder = f"{pod.folder}/{container}"
    logs = []
    for name, changed in _list_entries_with_mtime(folder, _MAX_LOGS):
        number = _LOG.fullmatch(name)
        if number:
            path = f"{folder}/{name}"
            logs.append(
                ContainerLog(attempt=int(number[1]), this_boot=boot.includes(changed), path=path)
            )
    return tuple(sorted(logs))


def count_container_starts(
    host: Host, pod: PodWithLogs, container: str, boot: BootTimeSpan
) -> int | None:
    """Count the starts of a container in this boot; None if the kubelet's files do not show it."""
    for root in pod.kubelet_folders:
        folder = os.fspath(host.path(f"{root}/{pod.uid}/containers/{container}"))
        changes = [changed for _, changed in _list_entries_with_mtime(folder, _MAX_STARTS)]
        if changes:
            return sum(map(boot.includes, changes)) if len(changes) < _MAX_STARTS else None
    return None


def count_restarts(logs: Collection[ContainerLog], starts: int | None) -> int | None:
    """Return how often a container was restarted in this boot; None if nothing shows it.

    Exact if the last log of the previous boot still exists. Otherwise the logs give a lower bound;
    `starts` may be too high, because the runtime may have refused some starts.
    """
    now = [log.attempt for log in logs if log.this_boot]
    if not now:
        return max(starts - 1, 0) if starts else None
    least = max(now) - min(now)
    known = any(log.attempt == min(now) - 1 and not log.this_boot for log in logs)
    if known or starts is None:
        return least
    return max(least, min(starts - 1, max(now)))


def _list_subfolders(folder: str, most: int) -> list[str]:
    try:
        with os.scandir(folder) as entries:
            return [e.name for e in islice(entries, most) if e.is_dir(follow_symlinks=False)]
    except OSError:
        return []


def _list_entries_with_mtime(folder: str, most: int) -> list[tuple[str, float]]:
    """Return name and mtime of each entry of a folder; links are not followed."""
    changes = []
    try:
        with os.scandir(folder) as entries:
            for entry in islice(entries, most):
                with suppress(OSError):  # removed meanwhile
                    changes.append((entry.name, entry.stat(follow_symlinks=False).st_mtime))
    except OSError:
        return []
    return changes
