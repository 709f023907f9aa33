"""Reads which pod, container or service a process belongs to, and which image it runs."""

import json
import re
from contextlib import suppress
from dataclasses import dataclass
from typing import Any, Final

from trialboot.host.file_systems.size_limited_reads import read_with_size_limit, sanitize_line
from trialboot.host.host import Host

_POD: Final = re.compile(
    r"pod([0-9a-f]{8}(?:[-_][0-9a-f]{4}){3}[-_][0-9a-f]{12}|[0-9a-f]{32})(?![0-9a-f])"
)
"""`pod` and the UID. Slices have `_` for `-`; the UID of a static pod is the hash of its file."""
_CONTAINER: Final = re.compile(r"(?<![0-9a-f])[0-9a-f]{64}(?![0-9a-f])")
_UNIT: Final = re.compile(r"/([^/]+\.service)(?=/|$)")
_TASKS: Final = "io.containerd.runtime.v2.task/k8s.io"
_SPECIFICATIONS: Final = (
    f"/run/containerd/{_TASKS}/{{}}/config.json",
    f"/run/k3s/containerd/{_TASKS}/{{}}/config.json",  # and RKE2
    f"/run/k0s/containerd/{_TASKS}/{{}}/config.json",
    f"/var/snap/microk8s/common/run/containerd/{_TASKS}/{{}}/config.json",
    "/run/containers/storage/overlay-containers/{}/userdata/config.json",  # CRI-O
    "/var/lib/docker/containers/{}/config.v2.json",
)
_NAMES: Final = ("io.kubernetes.cri.container-name", "io.kubernetes.container.name")
_IMAGES: Final = (
    "io.kubernetes.cri.image-name",
    "io.kubernetes.cri-o.ImageName",
    "io.kubernetes.cri-o.ImageRef",
    "Image",
)
_NAME: Final = re.compile(r"[a-z0-9](?:[-a-z0-9]{0,61}[a-z0-9])?")
"""A container's name that Kubernetes allows (RFC 1123); it is never a path."""
_MAX_BYTES: Final = 1 << 20


@dataclass(frozen=True, slots=True, kw_only=True)
class CgroupMembership:
    """Pod, container and service of a process, from its control groups; empty if none."""

    pod: str = ""
    container: str = ""
    unit: str = ""


@dataclass(frozen=True, slots=True, kw_only=True)
class Container:
    """Name and image of a container; empty if its runtime does not report them."""

    name: str = ""
    image: str = ""


def read_cgroup_membership(host: Host, pid: int) -> CgroupMembership | None:
    """Read the control groups of a process; None if it has ended."""
    path = str(host.path(f"/proc/{pid}/cgroup"))
    try:
        return parse_cgroup_membership(
            read_with_size_limit(path, 64 << 10).decode(errors="replace")
        )
    except (FileNotFoundError, ProcessLookupError):
        return None
    except OSError:
        return CgroupMembership()


def parse_cgroup_membership(text: str) -> CgroupMembership:
    """Parse /proc/PID/cgroup (cgroups(7)): one line, or with v1 one line for each hierarchy."""
    pod = ["", *_POD.findall(text)][-1].replace("_", "-")
    container = ["", *_CONTAINER.findall(text)][-1]
    paths = (line.split(":", 2)[-1] for line in text.splitlines())
    system = (path for path in paths if not path.startswith("/user.slice/"))
    units = [sanitize_line(unit) for path in system for unit in _UNIT.findall(path)]
    return CgroupMembership(
        pod=pod, container=container, unit="" if pod or container else ["", *units][-1]
    )


def read_container_name_and_image(host: Host, identity: str) -> Container:
    """Read name and image of a container from the first runtime that has a file for its id."""
    for specification in _SPECIFICATIONS if identity else ():
        with suppress(OSError):
            path = str(host.path(specification.format(identity)))
            return parse_container_name_and_image(read_with_size_limit(path, _MAX_BYTES))
    return Container()


def parse_container_name_and_image(raw: bytes) -> Container:
    """Parse name and image from an OCI runtime specification, or from docker's own file."""
    try:
        specification = json.loads(raw)
    except (ValueError, RecursionError):
        return Container()
    docker = _dict_or_empty(specification, "Config")
    labels = {**_dict_or_empty(docker, "Labels"), **_dict_or_empty(specification, "annotations")}
    labels.setdefault("Image", docker.get("Image"))
    names = (name for name in _nonempty_label_values(labels, _NAMES) if _NAME.fullmatch(name))
    images = sorted(
        _nonempty_label_values(labels, _IMAGES), key=lambda image: "@" not in image
    )  # digests first
    return Container(name=next(names, ""), image=sanitize_line(next(iter(images), "")))


def _dict_or_empty(parent: Any, key: str) -> dict[str, Any]:
    value = parent.get(key) if isinstance(parent, dict) else None
    return value if isinstance(value, dict) else {}


def _nonempty_label_values(labels: dict[str, Any], keys: tuple[str, ...]) -> list[str]:
    return [labels[key] for key in keys if isinstance(labels.get(key), str) and labels[key]]
