"""Finds the folders of this host's kubelet, which k3s, RKE2 or its own service may have moved.

Only files are read, so the answer is the same early in a boot and at a shutdown, when neither the
kubelet nor the system bus may run. k3s also erases its options from /proc.
"""

import os
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from fnmatch import fnmatchcase
from json import detect_encoding
from typing import Final

from trialboot.core.formats.environment_file import parse_environment_file
from trialboot.core.formats.kubelet_options import (
    KubeletOptions,
    find_config_file,
    parse_plain_kubelet_options,
    parse_rancher_options,
    starts_node,
)
from trialboot.core.formats.service_command import parse_service_command, replace_variables
from trialboot.host.file_systems.size_limited_reads import read_with_size_limit
from trialboot.host.host import Host

_UNIT_FOLDERS: Final = tuple(
    f"{prefix}/systemd/system" for prefix in ("/etc", "/run", "/usr/local/lib", "/usr/lib", "/lib")
)
"""The first one that has a name wins."""
_ENABLED: Final = "/etc/systemd/system/multi-user.target.wants"
_MAX_BYTES: Final = 1 << 18


@dataclass(frozen=True, slots=True, kw_only=True)
class KubeletFolders:
    """Where the kubelet and the program around it keep their files. None of them need exist."""

    k3s: str = "/var/lib/rancher/k3s"
    """The `data-dir` of k3s."""
    rke2: str = "/var/lib/rancher/rke2"
    root: str = "/var/lib/kubelet"
    """The kubelet's `root-dir`."""
    kubeconfig: str = ""
    """The file that a plain kubelet's service names."""
    unusable: tuple[str, ...] = ()
    """The `data-dir` folders that are configured, but empty, or hidden from this process."""
    unread: tuple[str, ...] = ()
    """Why a configuration file was not read, for each that may have moved a folder."""


USUAL_FOLDERS: Final = KubeletFolders()


def read_kubelet_folders(host: Host) -> KubeletFolders:
    """Return the folders that are configured and in use, and otherwise the usual ones.

    A folder is not in use while a new setting waits for a restart.
    """
    units = _list_units(host)
    unread: list[str] = []
    k3s, rke2 = (list(_read_rancher_options(host, units, x, unread)) for x in ("k3s", "rke2"))
    plain = parse_plain_kubelet_options(_read_command(host, units, "kubelet.service")[0])
    data = {_make_absolute(one.data_dir) for one in (*k3s, *rke2) if one.data_dir}
    roots = (one.root_dir for one in (*k3s, *rke2, plain))
    return KubeletFolders(
        k3s=_find_in_use(host, (x.data_dir for x in k3s), "agent") or USUAL_FOLDERS.k3s,
        rke2=_find_in_use(host, (x.data_dir for x in rke2), "agent") or USUAL_FOLDERS.rke2,
        root=_find_in_use(host, roots, "pods") or USUAL_FOLDERS.root,
        kubeconfig=plain.kubeconfig and _make_absolute(plain.kubeconfig),
        unusable=tuple(sorted(x for x in data if not _find_in_use(host, [x], "agent"))),
        unread=tuple(dict.fromkeys(unread)),
    )


def _find_in_use(host: Host, folders: Iterable[str], content: str) -> str:
    """Return the first folder in which this process sees the subfolder; empty if there is none."""
    named = map(_make_absolute, filter(None, folders))
    # `Path.is_dir` raises an error in a folder that the sandbox hides.
    return next((x for x in named if os.path.isdir(host.path(f"{x}/{content}"))), "")  # noqa: PTH112


def _make_absolute(path: str) -> str:
    """Return a path as a service sees it, whose working directory is the root."""
    return os.path.normpath(f"/{path.lstrip('/')}")


def _read_rancher_options(
    host: Host, units: Mapping[str, str], program: str, unread: list[str]
) -> Iterator[KubeletOptions]:
    """Yield the options of each service of `k3s` or `rke2`; without one, those of its files.

    If one is enabled, the others are left over from an earlier installation.
    """
    names = [x for x in sorted(units) if fnmatchcase(x, f"{program}*.service")]
    commands = {name: _read_command(host, units, name) for name in names}
    nodes = {name: command for name, command in commands.items() if starts_node(command[0])}
    enabled = [nodes[name] for name in _list_names(host, _ENABLED) if name in nodes]
    for words, environment in enabled or nodes.values() or [([], {})]:
        files = _read_config_files(host, find_config_file(program, words, environment), unread)
        yield parse_rancher_options(program, words, environment, files)


def _read_config_files(
    host: Host, path: str, unread: list[str]
) -> Iterator[Mapping[object, object]]:
    """Yield each key of a configuration file and its drop-ins, if any of them moves a folder.

    Why a file cannot be read is added to `unread`.
    """
    names = (x for x in _list_names(host, f"{path}.d") if x.lower().endswith((".yaml", ".yml")))
    texts = {}
    for file in (path, *(f"{path}.d/{name}" for name in names)):
        try:
            raw = read_with_size_limit(host.path(_make_absolute(file)), _MAX_BYTES)
        except (FileNotFoundError, ValueError):  # noqa: PERF203  there are few files
            continue
        except OSError as error:
            unread.append(f"{file} cannot be read: {error.strerror}")
        else:
            texts[file] = raw.decode(detect_encoding(raw), errors="replace")
    if not any("data-dir" in text or "root-dir" in text for text in texts.values()):
        return
    from trialboot.host.kubernetes.yaml_tables import parse_yaml_pairs  # noqa: PLC0415  PyYAML is heavy

    for file, text in texts.items():
        try:
            yield from ({key: value} for key, value in parse_yaml_pairs(text))
        except ValueError as error:  # noqa: PERF203  likewise
            unread.append(f"{file} {error}")


def _list_units(host: Host) -> dict[str, str]:
    """Return the path of each unit's file by its name."""
    folders = reversed(_UNIT_FOLDERS)
    return {name: f"{folder}/{name}" for folder in folders for name in _list_names(host, folder)}


def _read_command(
    host: Host, units: Mapping[str, str], name: str
) -> tuple[Sequence[str], Mapping[str, str]]:
    """Return the command line and the environment of a service; both empty if there is none."""
    if name not in units:
        return (), {}
    folders = (f"{folder}/{name}.d" for folder in reversed(_UNIT_FOLDERS))
    drop_ins = {x: f"{folder}/{x}" for folder in folders for x in _list_names(host, folder)}
    paths = (units[name], *(drop_ins[x] for x in sorted(drop_ins) if x.endswith(".conf")))
    command = parse_service_command(name, (_read_text(host, path) for path in paths))
    environment = dict(command.environment)
    for path in command.environment_files:
        environment |= parse_environment_file(_read_text(host, path))
    return replace_variables(command.words, environment), environment


def _list_names(host: Host, folder: str) -> list[str]:
    try:
        return sorted(os.listdir(host.path(_make_absolute(folder))))  # noqa: PTH208  it is quicker
    except (OSError, ValueError):
        return []


def _read_text(host: Host, path: str) -> str:
    """Return the text of a file; empty if it is missing, masked or unreadable."""
    try:
        raw = read_with_size_limit(host.path(_make_absolute(path)), _MAX_BYTES)
    except (OSError, ValueError):
        return ""
    return raw.decode(errors="replace")
