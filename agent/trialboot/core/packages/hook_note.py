"""Defines the note that a package manager's hook writes, and finds the leader of its run."""

from collections.abc import Mapping
from dataclasses import dataclass
from itertools import dropwhile, takewhile
from typing import ClassVar, Final

from trialboot.core.timestamp import NEVER, Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageManagerProcess:
    """The process from which all cycles of a transaction descend."""

    STORED_AS: ClassVar[str] = "Leader"

    pid: int
    """0 if it is not known."""
    name: str
    """The comm of the process: 15 characters at most."""


NOBODY: Final = PackageManagerProcess(pid=0, name="")


@dataclass(frozen=True, slots=True, kw_only=True)
class HookNote:
    """The note of one hook. The event is `begin` or `end`, prefixed by `dpkg-` for bare dpkg."""

    event: str
    boot: str
    packages: tuple[str, ...] = ()
    """The planned steps. Each line begins with the name of the package."""
    whole: bool
    """It has its last line. If not, the hook was killed, or the disk was full."""
    at: float = 0.0
    """Seconds since the kernel started (first word of /proc/uptime)."""
    time: Timestamp = NEVER
    """When it was written: RFC 3339, UTC."""
    pid: int = 0
    """The process id of the hook."""
    chain: tuple[PackageManagerProcess, ...] = ()
    """The ancestors of the hook, its parent first."""
    action: str = ""
    """DPKG_HOOK_ACTION; or `trigger`, or `kernel:HOOK:RELEASE`."""
    user: str = ""
    """SUDO_USER."""
    command: str = ""
    """The command line, if the hook knows it."""


_MANAGERS: Final[Mapping[str, str]] = {
    "apt": "apt",
    "apt-get": "apt",
    "aptd": "aptdaemon",
    "aptitude": "aptitude",
    "aptitude-curses": "aptitude",
    "dnf": "dnf",
    "dnf-3": "dnf",
    "dnf-automatic": "dnf-automatic",
    "dnf5": "dnf5",
    "dnf5daemon-serv": "dnf5daemon",
    "dpkg": "dpkg",
    "microdnf": "microdnf",
    "nala": "nala",
    "packagekitd": "PackageKit",
    "rpm": "rpm",
    "synaptic": "synaptic",
    "unattended-upgr": "unattended-upgrades",
    "yum": "yum",
    "zypper": "zypper",
}
_SHELLS: Final = frozenset({"sh", "dash", "bash", "busybox"})


def find_package_manager_process(note: HookNote) -> PackageManagerProcess:
    """Return the leader of the run that a note belongs to.

    It is the topmost ancestor with the name of a package manager. A program that uses a package
    library has a different name. In that case the leader is the first ancestor that is not a shell
    or, if that is a fork, the topmost one of the same name. Each hook has new shells and forks.
    """
    managers = [process for process in note.chain if process.name in _MANAGERS]
    if managers:
        return managers[-1]
    others = list(dropwhile(lambda process: process.name in _SHELLS, note.chain))
    forks = takewhile(lambda process: process.name == others[0].name, others)
    return [NOBODY, *forks][-1]


def package_manager_name(note: HookNote) -> str:
    """Return the name by which people know the package manager of a run."""
    leader = find_package_manager_process(note)
    by_event = "dpkg" if note.event.startswith("dpkg-") else "apt"
    return _MANAGERS.get(leader.name, leader.name or by_event)
