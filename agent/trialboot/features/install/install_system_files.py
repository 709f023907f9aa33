"""Installs the non-Python files of trialboot's packages on a host that has no such package.

The list of these files is stored before the first of them is written.
"""

import hashlib
from collections.abc import Iterable, Iterator, Mapping
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError, StoreError
from trialboot.features.install.rules.file_destinations import (
    CHECK_FOLDERS,
    DOCUMENTS,
    PLACES,
    Digests,
    FileChanges,
    FileDestination,
    format_installed_files_list,
    is_dnf5_plugin_version_supported,
    merge_file_digests,
    parse_installed_files_list,
    plan_file_changes,
)
from trialboot.features.install.rules.manual_links import relink_page
from trialboot.host.files import sync_folder, write_durably
from trialboot.host.host import Host

LIST: Final = "/var/lib/trialboot/installed-files"
REMOVE: Final = "/usr/lib/trialboot/remove-local-files"
COMMAND: Final = "/usr/local/bin/trialboot"
ORIGIN: Final = "/usr/lib/trialboot/installed-from"
"""Written last. Its content differs for each installed build."""
_PACKAGED: Final = ("/usr/lib/systemd/system", "/lib/systemd/system")
_KNOWN_TO_DPKG: Final = "/var/lib/dpkg/info/trialboot.list"
_DNF5_VERSION: Final = ("rpm", "-q", "--queryformat", "%{VERSION}", "libdnf5-plugin-actions")
_PYTHON: Final = b"/usr/bin/python3"


@dataclass(frozen=True, slots=True, kw_only=True)
class PythonEnvironment:
    """The Python environment that trialboot is installed in."""

    files: Path
    """The folder with the files of the wheel that are to be put on the host."""
    python: str
    """Its interpreter, with which the units start."""
    base: str
    """Its base interpreter, for programs that run after file systems are unmounted."""
    build: str
    """An identifier of this build of trialboot."""
    is_virtual: bool = True
    """Its commands are in its own folder, outside the shell's PATH."""


def is_package_installed(host: Host) -> bool:
    """Return whether trialboot's package is installed. We never write to its folder of units."""
    return any(host.exists(f"{folder}/trialbootd.service") for folder in _PACKAGED)


def has_dpkg_conffiles(host: Host) -> bool:
    """Return whether dpkg remembers configuration of trialboot's package, until it is purged.

    dpkg would treat a missing conffile as deleted by the operator, and never reinstall it.
    """
    return host.exists(_KNOWN_TO_DPKG)


def collect_files_to_install(host: Host, environment: PythonEnvironment) -> dict[str, bytes]:
    """Return the files that this host is to have, by their path. Raises `HostError`."""
    found = {
        target: _rewrite_python_path(path.read_bytes(), environment)
        for place in _iter_install_locations_for_host(host)
        for path, target in _iter_source_and_target_paths(host, environment.files, place)
    }
    if not found:
        raise HostError(
            f"{environment.files} has no files: install the wheel, or from a git URL; an editable "
            "installation and a checkout have no daemon"
        )
    if environment.is_virtual:
        found[COMMAND] = f'#!/bin/sh\nexec {environment.python} -I -m trialboot "$@"\n'.encode()
    found[ORIGIN] = _format_python_path_and_build_id(environment).encode()
    return found | _relink_manual(found)


def _relink_manual(files: Mapping[str, bytes]) -> dict[str, bytes]:
    """Return the manual's pages, with links that work among these files."""
    names = {path.removeprefix(f"{DOCUMENTS}/") for path in files}
    pages = (path for path in files if path.endswith(".md"))
    return {path: relink_page(files[path].decode(), names).encode() for path in pages}


def _format_python_path_and_build_id(environment: PythonEnvironment) -> str:
    return f"{environment.python}\n{environment.build}\n"


def is_installed_by_this_build(host: Host, environment: PythonEnvironment) -> bool | None:
    """Return whether this build wrote the files of this host; None if no installation did."""
    if not host.exists(ORIGIN):
        return None
    return host.read_text(ORIGIN) == _format_python_path_and_build_id(environment)


def _iter_install_locations_for_host(host: Host) -> Iterator[FileDestination]:
    """Yield the placements for which this host has the program that reads them."""
    for place in PLACES:
        is_dnf5 = "dnf5" in place.needs
        if (not place.needs or host.exists(place.needs)) and (
            not is_dnf5 or _is_dnf5_plugin_new_enough(host)
        ):
            yield place


def _is_dnf5_plugin_new_enough(host: Host) -> bool:
    try:
        return is_dnf5_plugin_version_supported(host.run(_DNF5_VERSION))
    except HostError:  # not known: package runs are seen by inotify as well
        return False


def _iter_source_and_target_paths(
    host: Host, files: Path, place: FileDestination
) -> Iterator[tuple[Path, str]]:
    source = files / place.source
    folders = [place.target]
    if "*" in place.target:
        folders = [f"/{path.relative_to(host.root)}" for path in host.root.glob(place.target[1:])]
    for path in sorted(source.glob(place.files)):
        if path.is_file() and "__pycache__" not in path.parts:
            yield from ((path, f"{folder}/{path.relative_to(source)}") for folder in folders)


def _rewrite_python_path(content: bytes, environment: PythonEnvironment) -> bytes:
    """Return a file that starts the environment's Python instead of the distribution's."""
    shebang = b"#!" + _PYTHON
    if content.startswith(shebang):
        return b"#!" + environment.base.encode() + content.removeprefix(shebang)
    return content.replace(_PYTHON, environment.python.encode())


def read_installed_files_list(host: Host) -> tuple[Digests, frozenset[str]]:
    """Return the files and folders that earlier installations created. Raises `HostError`."""
    if not host.exists(LIST):
        return {}, frozenset()
    listed = parse_installed_files_list(host.read_text(LIST))
    if isinstance(listed, Unknown):
        raise HostError(f"{LIST} cannot be read: {listed.why}; move it away, and install again")
    return listed


def plan_installation(host: Host, wanted: Mapping[str, bytes]) -> FileChanges:
    """Compare the files that this host is to have with the existing ones. Raises `HostError`."""
    listed, _ = read_installed_files_list(host)
    present = {}
    for path in {*wanted, *listed}:
        with suppress(FileNotFoundError):
            present[path] = _sha256_hex(host.path(path).read_bytes())
    return plan_file_changes(
        {path: _sha256_hex(content) for path, content in wanted.items()}, present, listed
    )


def _sha256_hex(content: bytes) -> str:
    return hashlib.sha256(content).hexdigest()


def apply_file_changes(host: Host, changes: FileChanges, wanted: Mapping[str, bytes]) -> None:
    """Write and delete what was planned, all but `ORIGIN`. Raises `StoreError`."""
    listed, ours = read_installed_files_list(host)
    needed = (*changes.write, *(f"{folder}/" for folder in CHECK_FOLDERS))
    folders = ours | {*_find_missing_parent_folders(host, needed)}
    with _reraise_as_store_error():
        _make_folder_with_mode(host.path(LIST).parent, 0o700)
        _write_installed_files_list(
            host, format_installed_files_list(merge_file_digests(listed, changes.listed), folders)
        )
        for folder in sorted(folders):
            _make_folder_with_mode(host.path(folder), 0o755)
        for path in changes.write:
            if path != ORIGIN:
                _write_installed_file(host, path, wanted[path])
        for path in changes.remove:
            host.path(path).unlink(missing_ok=True)
            sync_folder(host.path(path).parent)


def mark_install_complete(host: Host, changes: FileChanges, wanted: Mapping[str, bytes]) -> None:
    """Record that an installation is complete. Raises `StoreError`."""
    _, folders = read_installed_files_list(host)
    with _reraise_as_store_error():
        if ORIGIN in changes.write:
            _write_installed_file(host, ORIGIN, wanted[ORIGIN])
        _write_installed_files_list(host, format_installed_files_list(changes.listed, folders))


@contextmanager
def _reraise_as_store_error() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise StoreError(
            f"{error.filename}: {error.strerror}; repair that, and repeat it"
        ) from error


def _write_installed_file(host: Host, path: str, content: bytes) -> None:
    # Only files with a shebang are executable.
    write_durably(host.path(path), content, mode=0o755 if content.startswith(b"#!") else 0o644)


def _write_installed_files_list(host: Host, text: str) -> None:
    path = host.path(LIST)
    if not path.exists() or path.read_text(encoding="utf-8") != text:
        write_durably(path, text.encode(), mode=0o600)


def _find_missing_parent_folders(host: Host, files: Iterable[str]) -> Iterator[str]:
    for file in files:
        folder = file.rpartition("/")[0]
        while folder and not host.exists(folder):
            yield folder
            folder = folder.rpartition("/")[0]


def _make_folder_with_mode(path: Path, mode: int) -> None:
    """Create a folder with this mode, regardless of the umask."""
    if not path.exists():
        path.mkdir(parents=True)
        path.chmod(mode)
