"""Reads the compiled programs of this node's CNI: on the host, or inside its agent's image.

The file system of an agent is untrusted input: each folder is opened relative to its parent, no
symbolic link is followed, and size and number of files are limited.
"""

import os
import re
import stat
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from fnmatch import fnmatchcase
from itertools import islice
from pathlib import Path
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.sample.cni_profiles import PROFILES, CniProfile
from trialboot.host.host import Host
from trialboot.readers.cni.agent_processes import find_agent_processes
from trialboot.readers.cni.pods import read_pods_with_logs

LARGEST: Final = 16 << 20
MAX_BYTES: Final = 128 << 20
MAX_FILES: Final = 512  # Calico's image has up to 384, in the order of their names
_MAX_NAMES: Final = 10_000  # of one folder
_FOLDER: Final = os.O_RDONLY | os.O_DIRECTORY | os.O_NOFOLLOW | os.O_CLOEXEC
_FILE: Final = os.O_RDONLY | os.O_NOFOLLOW | os.O_NONBLOCK | os.O_CLOEXEC
_CAPABILITIES: Final = re.compile(rb"^CapEff:\s*([0-9a-f]+)$", re.MULTILINE)
_SYS_ADMIN: Final = 1 << 21  # CAP_SYS_ADMIN in CapEff
_WILD: Final = frozenset("*?[")


@dataclass(frozen=True, slots=True)
class CompiledObject:
    """One whole object file."""

    name: str
    content: bytes
    shipped: bool
    """Whether it comes from an agent's image instead of being compiled on this node."""


def read_compiled_objects(host: Host) -> tuple[tuple[CompiledObject, ...], tuple[str, ...]]:
    """Return the objects, and sentences about those that were left out."""
    objects: list[CompiledObject] = []
    left_out: list[str] = []
    bytes_left, over = MAX_BYTES, 0
    for name, descriptor in _open_object_files(host, left_out):
        try:
            status = os.fstat(descriptor)
            if not stat.S_ISREG(status.st_mode):
                continue
            if status.st_size > LARGEST:
                left_out.append(f"{name}: it is larger than {LARGEST >> 20} MiB")
                continue
            if len(objects) == MAX_FILES or status.st_size > bytes_left:
                over += 1
                continue
            with os.fdopen(descriptor, "rb", closefd=False) as stream:
                content = stream.read(status.st_size)
        finally:
            os.close(descriptor)
        bytes_left -= len(content)
        objects.append(CompiledObject(name, content, shipped=not name.startswith("/")))
    if over:
        left_out.append(f"{over} more: {MAX_FILES} files and {MAX_BYTES >> 20} MiB are read")
    return tuple(objects), tuple(left_out)


def _open_object_files(host: Host, left_out: list[str]) -> Iterator[tuple[str, int]]:
    """Open possible object files: `/PATH` of the host, or `AGENT:/PATH` in an agent's image."""
    try:
        agents = find_agent_processes(host, read_pods_with_logs(host))
    except HostError:  # no /proc
        agents = []
    for profile in (one for one in PROFILES if one.objects):
        pids = [one.process.pid for one in agents if one.agent in profile.agents]
        has_any = False
        for opened in _open_objects_of_cni(host, profile, pids, left_out):
            has_any = True
            yield opened
        if pids and not has_any:
            left_out.append(
                f"{profile.agents[0]} runs, but no {' or '.join(profile.objects)} is readable"
            )


def _open_objects_of_cni(
    host: Host, profile: CniProfile, pids: list[int], left_out: list[str]
) -> Iterator[tuple[str, int]]:
    for pattern in profile.host_objects:
        parts = pattern.strip("/").split("/")
        wild = next(number for number, part in enumerate(parts) if _WILD & set(part))
        # /var/run is a link on every host.
        base = Path(os.path.realpath(host.path("/".join(parts[:wild]))))
        yield from _open_matching_files_in_folder(base, parts[wild:], pattern, left_out)
    if profile.agent_objects and (root := _find_privileged_root(host, pids)):
        for pattern in profile.agent_objects:
            parts = pattern.strip("/").split("/")
            yield from _open_matching_files_in_folder(
                root, parts, f"{profile.agents[0]}:{pattern}", left_out
            )


def _find_privileged_root(host: Host, pids: list[int]) -> Path | None:
    """Return the root folder of the first of these processes that has CAP_SYS_ADMIN.

    Any pod may use the name of an agent. A process with CAP_SYS_ADMIN could load programs itself,
    so it gains nothing from us.
    """
    for pid in pids:
        process = host.path(f"/proc/{pid}")
        with suppress(OSError):
            has = _CAPABILITIES.search((process / "status").read_bytes())
            if has and int(has[1], 16) & _SYS_ADMIN:
                return process / "root"
    return None


def _open_matching_files_in_folder(
    base: Path, parts: list[str], shown: str, left_out: list[str]
) -> Iterator[tuple[str, int]]:
    """Open the files below a folder that match; `shown` is the whole pattern, for people."""
    above = shown.removesuffix("/".join(parts))
    try:
        with _open_descriptor(
            str(base), os.O_RDONLY | os.O_DIRECTORY | os.O_CLOEXEC, None
        ) as folder:
            for path, descriptor in _open_matching_files_recursively(folder, parts, above):
                yield os.fsencode(path).decode(errors="replace"), descriptor
    except (FileNotFoundError, NotADirectoryError):
        return
    except OSError as error:
        left_out.append(f"{shown}: {error.strerror}")


def _open_matching_files_recursively(
    folder: int, parts: list[str], above: str
) -> Iterator[tuple[str, int]]:
    """Open the files that match; those with a debug log come last, as they are seldom in use."""
    part, *rest = parts
    for name in sorted(
        _list_matching_file_names(folder, part), key=lambda name: ("debug" in name, name)
    ):
        with suppress(OSError):  # gone meanwhile, or a link
            if not rest:
                yield f"{above}{name}", os.open(name, _FILE, dir_fd=folder)
                continue
            with _open_descriptor(name, _FOLDER, folder) as below:
                yield from _open_matching_files_recursively(below, rest, f"{above}{name}/")


def _list_matching_file_names(folder: int, part: str) -> list[str]:
    if not _WILD & set(part):
        return [part]
    with os.scandir(folder) as entries:
        names = (entry.name for entry in entries if fnmatchcase(entry.name, part))
        return list(islice(names, _MAX_NAMES))


@contextmanager
def _open_descriptor(name: str, flags: int, folder: int | None) -> Iterator[int]:
    descriptor = os.open(name, flags, dir_fd=folder)
    try:
        yield descriptor
    finally:
        os.close(descriptor)
