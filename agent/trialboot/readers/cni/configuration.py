"""Reads the CNI configuration that the container runtime of this node uses.

Runtimes differ if the first file by name is broken or empty. containerd then has no network at
all (containerd/go-cni: opts.go). CRI-O and cri-dockerd skip it and use the next one
(cri-o/ocicni: pkg/ocicni/ocicni.go; Mirantis/cri-dockerd: network/cni/cni.go).

Multus sets up no network itself: it calls the plugins of a delegate, which its configuration
contains or names (k8snetworkplumbingwg/multus-cni: docs/configuration.md). These plugins are read
too.
"""

import hashlib
import json
import os
from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import islice
from typing import Any, Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.sample.network_facts import CniConfiguration
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit, sanitize_line
from trialboot.host.host import Host
from trialboot.host.kubernetes.kubelet_folders import read_kubelet_folders

_K3S: Final = "/agent/etc/cni/net.d"
"""The folder of k3s, below its `data-dir`. It comes before all others."""
_K3S_RUNTIME: Final = "/agent/etc/containerd/config.toml"
"""k3s writes this file at each start, and names its own folder there only if it runs flannel."""
_FOLDERS: Final = (
    # On a distribution that has its own folder, /etc/cni/net.d is only used by podman, if at all.
    "/var/snap/microk8s/current/args/cni-network",
    "/etc/kubernetes/cni/net.d",
    "/etc/cni/net.d",
)
_SKIPPING_RUNTIMES: Final = ("/run/crio/crio.sock", "/run/cri-dockerd.sock")
"""Sockets of the runtimes that skip a broken file; they exist once it has run in this boot."""
_ENDINGS: Final = (".conf", ".conflist", ".json")
_MAX_FILES: Final = 10_000
_MAX_BYTES: Final = 1 << 20
_MULTUS: Final = frozenset({"multus", "multus-shim"})
_MULTUS_FOLDER: Final = "/etc/cni/multus/net.d"
_IN_POD: Final = "/host"
"""Where Multus' pod mounts the host's folders; its paths may have this prefix."""


def read_cni_configuration(host: Host) -> CniConfiguration | Unknown | None:
    """Read the first file by name in the first folder that has any; None if there is none.

    An invalid file is Unknown, unless the runtime skips it and a later file is valid.
    """
    k3s = read_kubelet_folders(host).k3s
    folders = (k3s + _K3S, *_FOLDERS) if _might_k3s_cni_folder_be_in_use(host, k3s) else _FOLDERS
    configurations = (_read_first_config_in_folder(host, folder) for folder in folders)
    return next(filter(None, configurations), None)


def parse_cni_configuration(path: str, raw: bytes) -> CniConfiguration | Unknown:
    """Parse one file: a `.conflist` has a list of plugins, any other file is a single plugin."""
    shown = sanitize_line(path)
    try:
        plugins = _parse_plugin_list(path, raw)
        types = tuple(_plugin_type(plugin) for plugin in plugins)
    except (ValueError, RecursionError) as error:
        return Unknown(f"{shown}: it is not JSON: {sanitize_line(str(error))}")
    except (KeyError, TypeError):
        return Unknown(f"{shown}: it is not a CNI configuration")
    if not types:
        return Unknown(f"{shown}: it names no plugin")
    held = (kind for plugin in plugins for kind in _multus_delegate_types(plugin))
    digest = hashlib.sha256(raw).hexdigest()
    return CniConfiguration(path=shown, plugins=_append_delegate_types(types, held), digest=digest)


def _parse_plugin_list(path: str, raw: bytes) -> Any:
    content = json.loads(raw)
    return content["plugins"] if path.endswith(".conflist") else [content]


def _append_delegate_types(types: tuple[str, ...], delegates: Iterable[str]) -> tuple[str, ...]:
    """Return the plugin types, followed by the delegates' types without duplicates."""
    return (*types, *(kind for kind in dict.fromkeys(delegates) if kind not in types))


def _multus_delegate_types(plugin: Mapping[str, Any]) -> Iterator[str]:
    """Yield the types of the delegates in Multus' configuration, if it uses them."""
    delegates = plugin.get("delegates")
    if _plugin_type(plugin) not in _MULTUS or plugin.get("clusterNetwork"):
        return
    for delegate in delegates if isinstance(delegates, list) else ():
        with suppress(KeyError, TypeError):
            chain = [delegate] if "type" in delegate else delegate["plugins"]
            yield from [_plugin_type(one) for one in chain]


def _might_k3s_cni_folder_be_in_use(host: Host, k3s: str) -> bool:
    """Return False if k3s has left its folder for another CNI; flannel's file stays behind."""
    try:
        return _K3S.encode() in read_with_size_limit(host.path(k3s + _K3S_RUNTIME), _MAX_BYTES)
    except OSError:
        return True


def _read_first_config_in_folder(host: Host, folder: str) -> CniConfiguration | Unknown | None:
    try:
        names = _list_config_files(host, folder)
    except OSError as error:
        return Unknown(f"{sanitize_line(folder)}: {error.strerror}")
    first = _read_config_with_delegate(host, folder, names[0]) if names else None
    skips_broken = any(host.path(socket).exists() for socket in _SKIPPING_RUNTIMES)
    if not isinstance(first, Unknown) or not skips_broken:
        return first
    others = (_read_config_with_delegate(host, folder, name) for name in names[1:])
    return next((found for found in others if not isinstance(found, Unknown)), first)


def _read_config_with_delegate(host: Host, folder: str, name: str) -> CniConfiguration | Unknown:
    path = f"{folder}/{name}"
    try:
        raw = read_with_size_limit(str(host.path(path)), _MAX_BYTES)
    except OSError as error:
        return Unknown(f"{sanitize_line(path)}: {error.strerror}")
    found = parse_cni_configuration(path, raw)
    if isinstance(found, Unknown) or _MULTUS.isdisjoint(found.plugins):
        return found
    multus = next(
        plugin for plugin in _parse_plugin_list(path, raw) if _plugin_type(plugin) in _MULTUS
    )
    delegate = _read_multus_delegate_config(host, folder, multus)
    if delegate is None:
        return found
    both = hashlib.sha256(f"{found.digest} {delegate.digest}".encode()).hexdigest()
    return replace(
        found, plugins=_append_delegate_types(found.plugins, delegate.plugins), digest=both
    )


def _read_multus_delegate_config(
    host: Host, folder: str, multus: Mapping[str, Any]
) -> CniConfiguration | None:
    """Read the configuration that `clusterNetwork` names; None if this host does not have it.

    It may also be the name of a network attachment, which only the API server knows.
    """
    wanted = multus.get("clusterNetwork")
    if not isinstance(wanted, str) or not wanted:
        return None
    by_path = "/" in wanted
    own = multus.get("confDir")
    folders = (own if isinstance(own, str) else _MULTUS_FOLDER, folder)
    for path in (
        _translate_multus_path_to_host(host, wanted, folder)
        if by_path
        else _config_paths_in_folders(host, *folders)
    ):
        with suppress(OSError, ValueError, RecursionError):
            raw = read_with_size_limit(str(host.path(path)), _MAX_BYTES)
            found = parse_cni_configuration(path, raw)
            if isinstance(found, Unknown) or not _MULTUS.isdisjoint(found.plugins):
                continue
            if by_path or json.loads(raw).get("name") == wanted:
                return found
    return None


def _translate_multus_path_to_host(host: Host, wanted: str, folder: str) -> Iterator[str]:
    """Yield the possible host paths of a file or folder path in Multus' pod."""
    for path in (wanted, wanted.removeprefix(_IN_POD)):
        yield path
        yield from islice(_config_paths_in_folders(host, path), 1)
    yield f"{folder}/{wanted.rpartition('/')[2]}"


def _config_paths_in_folders(host: Host, *folders: str) -> Iterator[str]:
    """Yield the paths of all configurations in these folders; skip unreadable folders."""
    for folder in folders:
        with suppress(OSError, ValueError):
            yield from (f"{folder}/{name}" for name in _list_config_files(host, folder))


def _plugin_type(plugin: Any) -> str:
    """Return a plugin's type. Raises `KeyError` or `TypeError` if it has none."""
    kind = plugin["type"]
    if not isinstance(kind, str) or not kind:
        raise TypeError
    return sanitize_line(kind)


def _list_config_files(host: Host, folder: str) -> list[str]:
    """Return a folder's configuration files, sorted; empty if missing. Raises `OSError`."""
    try:
        entries = os.scandir(host.path(folder))
    except (FileNotFoundError, NotADirectoryError):
        return []
    with entries:
        names = (
            entry.name
            for entry in islice(entries, _MAX_FILES)
            if entry.name.endswith(_ENDINGS) and not entry.is_dir(follow_symlinks=False)
        )
        return sorted(names, key=os.fsencode)
