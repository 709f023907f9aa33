"""Reads the state of the files on which the plan of an upgrade rests, without making a plan."""

from collections.abc import Iterator
from dataclasses import dataclass
from stat import S_ISDIR
from typing import Final

from trialboot.host.host import Host

_DPKG: Final = "/var/lib/dpkg/status"
_APT_LISTS: Final = "/var/lib/apt/lists"
_APT_INPUTS: Final = ("/etc/apt", _DPKG, "/var/lib/dpkg/arch", "/var/lib/apt/extended_states")
_DNF_INPUTS: Final = (
    *("/etc/dnf", "/etc/yum.repos.d", "/etc/yum/repos.d", "/etc/distro.repos.d"),
    # Without the -shm and -wal files, which each query touches.
    *("/usr/lib/sysimage/rpm/rpmdb.sqlite", "/var/lib/rpm/rpmdb.sqlite"),
)


@dataclass(frozen=True, slots=True, kw_only=True)
class PlanInputs:
    """The state of the local files on which a plan rests. Read it before the plan."""

    files: frozenset[tuple[str, int, int, int]]
    """Path, inode, size and time of the last write."""
    is_complete: bool
    """Whether these files alone decide the plan. dnf fetches its lists itself."""


def read_plan_inputs(host: Host) -> PlanInputs:
    """Return a value that changes with the lists, the settings and the installed packages."""
    try:
        has_apt = host.exists(_DPKG)
        places = _APT_INPUTS if has_apt else _DNF_INPUTS
        files = {file for place in places for file in _stat_files(host, place, depth=2)}
        found = _stat_files(host, _APT_LISTS, depth=1) if has_apt else ()
        lists = {file for file in found if file[0] != f"{_APT_LISTS}/lock"}
    except OSError:
        return PlanInputs(files=frozenset(), is_complete=False)
    return PlanInputs(files=frozenset(files | lists), is_complete=bool(lists))


def _stat_files(host: Host, path: str, *, depth: int) -> Iterator[tuple[str, int, int, int]]:
    """Yield a file, or those up to `depth` levels below a folder. Raises `OSError`."""
    try:
        found = host.path(path).stat()
    except FileNotFoundError:
        return
    if not S_ISDIR(found.st_mode):
        yield path, found.st_ino, found.st_size, found.st_mtime_ns
    elif depth:
        for child in host.path(path).iterdir():
            yield from _stat_files(host, f"{path}/{child.name}", depth=depth - 1)
