"""Finds the credential of this host's kubelet, and notices when it is renewed.

A path in the configuration wins over the known paths of the common distributions, and those win
over the option `--kubeconfig` of the kubelet's service. Files that anyone but root could have
written are refused.
"""

import os
from collections.abc import Iterable
from contextlib import suppress
from dataclasses import dataclass, replace
from json import detect_encoding
from math import inf
from pathlib import PurePosixPath
from typing import Final, TypeAlias

from trialboot.cluster.kubeconfig import Kubeconfig, NoKubeconfigError, Source, parse_kubeconfig
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ClusterError, HostError
from trialboot.core.formats.certificate import Certificate, parse_certificate
from trialboot.core.status_enums import Outcome
from trialboot.host.file_systems.root_only_files import find_unsafe_path_component
from trialboot.host.host import Host
from trialboot.host.kubernetes.kubelet_folders import (
    USUAL_FOLDERS,
    KubeletFolders,
    read_kubelet_folders,
)

_K0S, _K0S_DIRECT = "/var/lib/k0s/kubelet.conf", "/run/k0s/kubelet-direct.conf"
"""A k0s controller that is also a worker has both files.

Its kubelet uses the second one to reach the API server on its own host.
"""
_DEVICE_PLUGINS: Final = "/var/lib/kubelet/device-plugins"
"""Each kubelet creates this folder, whatever its `root-dir` (kubernetes/kubernetes#120626)."""
CURRENT: Final = PurePosixPath("/var/lib/kubelet/pki/kubelet-client-current.pem")
"""The kubelet's newest certificate and key in one file, which is a link."""
_MAX_BYTES: Final = 1 << 18
"""The maximum size of a kubeconfig.

One with inline certificates has 10 KiB, and PyYAML takes seconds for a megabyte.
"""
_MICROK8S: Final = PurePosixPath("/var/snap/microk8s")
"""The folder of MicroK8s, in which the group `microk8s` can write the credentials by design.

Its members are trusted: the same folder has the credential of the cluster's administrator, which
lets them start a privileged pod on this node. They are root here with or without us.
"""

_Version: TypeAlias = tuple[int, int, str]
"""The mtime, inode and real path of a file. A rotation changes at least one of them."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeletCredential:
    """A kubeconfig as it was read, and the versions of its files at that time."""

    path: PurePosixPath
    kubeconfig: Kubeconfig
    versions: tuple[_Version, ...]
    until: float = inf
    """Unix time until which it is used: 0 if a plugin has to issue it first."""


def list_known_paths(folders: KubeletFolders = USUAL_FOLDERS) -> tuple[str, ...]:
    """Return where the common distributions keep the kubelet's kubeconfig."""
    return (
        "/etc/kubernetes/kubelet.conf",  # kubeadm; on OpenShift, the kubelet's settings
        f"{folders.k3s}/agent/kubelet.kubeconfig",
        f"{folders.rke2}/agent/kubelet.kubeconfig",
        _K0S_DIRECT,
        _K0S,
        "/var/snap/microk8s/current/credentials/kubelet.config",
        "/var/lib/kubelet/kubeconfig",  # EKS, GKE, AKS, OpenShift
    )


def has_kubelet_ever_run(host: Host) -> bool:
    """Return whether a kubelet has a credential on this host, or has ever run on it."""
    folders = read_kubelet_folders(host)
    traces = (f"{folders.root}/pods", str(CURRENT.parent), _DEVICE_PLUGINS)
    return bool(_list_present_kubeconfigs(host, folders) or _list_existing(host, traces))


def find_kubeconfig(host: Host, configured: str | None = None) -> PurePosixPath:
    """Return the path of the kubelet's kubeconfig. Raises `ClusterError` for none or several.

    Two known paths that link to the same file count as one.
    """
    path = PurePosixPath(
        _find_kubeconfig_in_known_paths(host) if configured is None else configured
    )
    require_writable_only_by_root(host, path)
    return path


def _list_present_kubeconfigs(host: Host, folders: KubeletFolders) -> list[str]:
    present = _list_existing(host, list_known_paths(folders))
    if _K0S_DIRECT in present:
        present = [path for path in present if path != _K0S]
    if len(present) > 1:
        present = [path for path in present if _is_kubeconfig(host, PurePosixPath(path))]
    return present or _list_existing(host, filter(None, [folders.kubeconfig]))


def _list_existing(host: Host, paths: Iterable[str]) -> list[str]:
    """Return the paths that this process sees. `Host.exists` raises an error for a hidden one."""
    return [path for path in paths if os.path.exists(host.path(path))]  # noqa: PTH110


def _find_kubeconfig_in_known_paths(host: Host) -> str:
    folders = read_kubelet_folders(host)
    present = _list_present_kubeconfigs(host, folders)
    if not present:
        raise ClusterError(_explain_missing_credential(folders))
    if len({os.path.realpath(host.path(path)) for path in present}) > 1:
        raise ClusterError(
            f"more than one kubelet credential found: {', '.join(present)}; "
            "set `kubeconfig` in the configuration to the right one"
        )
    if present[0] not in list_known_paths() and _has_unreported_failure(host):
        raise ClusterError(
            "the kubelet's credential is not used yet, because this node has a failure that its "
            "cluster has never heard of. Reporting it can cordon this node, and stop a rollout. "
            f"To do that, set «node.kubeconfig» to {present[0]}"
        )
    return present[0]


def _explain_missing_credential(folders: KubeletFolders) -> str:
    if folders.unread:
        return (
            f"no kubelet credential found, and {'; '.join(folders.unread)}. That may hide a "
            "data-dir: correct the file, or set «node.kubeconfig»"
        )
    if folders.unusable:
        return (
            f"no kubelet credential found in the data-dir {', '.join(folders.unusable)}: it is "
            "not mounted, or trialboot's services may not read it, as below /home and /root; see "
            "MOVED FOLDERS in trialboot.toml(5), or set «node.enabled = false» if this host "
            "has left its cluster"
        )
    return (
        "no kubelet credential found: set «node.kubeconfig», or «node.enabled = false» if "
        f"this host has left its cluster; looked in {', '.join(list_known_paths(folders))}"
    )


def _has_unreported_failure(host: Host) -> bool:
    """Return whether this node's first contact with its cluster could cordon or stop anything.

    The node may have failed before its credential was found, and an upgrade of trialboot that
    finds it must stop nothing by itself.
    """
    from trialboot.records import node_object_records  # noqa: PLC0415  slow, and rarely needed

    if node_object_records.load_delivered_state(host) is not None:
        return False
    from trialboot.records import package_result_records, trial_records  # noqa: PLC0415  likewise

    trial, desired = trial_records.read_trial(host), node_object_records.load_desired_state(host)
    return bool(
        (desired and not isinstance(desired, Unknown) and desired.cordoned)
        or trial.condemned
        or trial.outcome is Outcome.WORSE
        or package_result_records.load_package_facts(host).results.failures
    )


def _is_kubeconfig(host: Host, path: PurePosixPath) -> bool:
    """Return False if a file declares another kind. `read_credential` reports any other error."""
    try:
        parse_kubeconfig(_read_kubeconfig_text(host, path), path.parent)
    except ClusterError as error:
        return not isinstance(error, NoKubeconfigError)
    return True


def read_credential(host: Host, path: PurePosixPath) -> KubeletCredential:
    """Read the kubeconfig, with the client certificate that the kubelet currently uses.

    Raises `ClusterError` if anyone but root can write its files.
    """
    version = _read_mtime_inode_and_real_path(host, path)
    require_writable_only_by_root(host, path)
    text = _read_kubeconfig_text(host, path)
    try:
        kubeconfig = parse_kubeconfig(text, path.parent)
    except ClusterError as error:
        raise ClusterError(f"{path}: {error}") from error
    if kubeconfig.plugin:
        require_writable_only_by_root(host, path, by_root_alone=True)
    if kubeconfig.certificate and _kubelet_has_newer_certificate(host, kubeconfig.certificate):
        kubeconfig = replace(kubeconfig, certificate=CURRENT, key=CURRENT)
    for file in kubeconfig.files():
        require_writable_only_by_root(host, file)
    return KubeletCredential(
        path=path,
        kubeconfig=kubeconfig,
        versions=(
            version,
            *(_read_mtime_inode_and_real_path(host, file) for file in kubeconfig.files()),
        ),
        until=0.0 if kubeconfig.plugin else inf,
    )


def is_credential_rotated(host: Host, credential: KubeletCredential) -> bool:
    """Return whether a file of the credential has changed since it was read."""
    files = (credential.path, *credential.kubeconfig.files())
    return (
        tuple(_read_mtime_inode_and_real_path(host, file) for file in files) != credential.versions
    )


def _kubelet_has_newer_certificate(host: Host, certificate: Source) -> bool:
    """Return whether the kubelet itself has a newer certificate for the same node.

    The kubelet stores renewed certificates in its own folder. It never rewrites a kubeconfig that
    embeds the first certificate, as kubeadm created them before 1.17, and that certificate expires
    after a year.
    """
    with suppress(OSError, ValueError, ClusterError):
        named, current = read_certificate(host, certificate), read_certificate(host, CURRENT)
        if current.common_name == named.common_name and current.until > named.until:
            require_writable_only_by_root(host, CURRENT)
            return True
    return False


def read_certificate(host: Host, source: Source) -> Certificate:
    """Return a client certificate. Raises `OSError` and `ValueError`."""
    text = source if isinstance(source, bytes) else host.path(str(source)).read_bytes()
    return parse_certificate(text)


def _read_kubeconfig_text(host: Host, path: PurePosixPath) -> str:
    try:
        with host.path(str(path)).open("rb") as file:
            raw = file.read(_MAX_BYTES + 1)
        text = raw.decode(detect_encoding(raw))
    except (OSError, UnicodeDecodeError) as error:
        raise ClusterError(f"{path} cannot be read: {error}") from error
    if len(raw) > _MAX_BYTES:
        raise ClusterError(f"{path} is larger than {_MAX_BYTES} bytes: too large for a kubeconfig")
    return text


def _read_mtime_inode_and_real_path(host: Host, path: PurePosixPath) -> _Version:
    real_path = os.path.realpath(host.path(str(path)))
    try:
        status = os.stat(real_path)  # noqa: PTH116  the same string is stored
    except OSError:
        return 0, 0, real_path
    return status.st_mtime_ns, status.st_ino, real_path


# --- who could have written it -------------------------------------------------------------------


def require_writable_only_by_root(
    host: Host, path: PurePosixPath, *, by_root_alone: bool = False
) -> None:
    """Raise `ClusterError` if anyone but root can write the file, or anything on the path to it.

    The group of MicroK8s is an exception in its own folder, unless `by_root_alone`.
    """
    if not path.is_absolute():
        raise ClusterError(f"{path} is not an absolute path")
    file = host.path(str(path))
    is_shared = _MICROK8S in path.parents and not by_root_alone
    try:
        unsafe = find_unsafe_path_component(
            host.root, file, _microk8s_group_ids(host) if is_shared else ()
        )
    except OSError as error:
        raise ClusterError(f"{path} cannot be read: {error.filename}: {error.strerror}") from error
    if unsafe is not None:
        raise ClusterError(
            f"{path} is not trusted: {unsafe} belongs to, or can be written by, somebody other "
            "than root"
        )
    if not file.is_file():
        raise ClusterError(f"{path} is not a file")


def _microk8s_group_ids(host: Host) -> tuple[int, ...]:
    """Return the ids of the groups of classic and of strictly confined MicroK8s on this host."""
    try:
        rows = [row.split(":") for row in host.read_text("/etc/group").splitlines()]
    except HostError:
        return ()
    names = {"microk8s", "snap_microk8s"}
    numbers = [number for row in rows if row[0] in names for number in row[2:3]]
    return tuple(int(number) for number in numbers if number.isdecimal())
