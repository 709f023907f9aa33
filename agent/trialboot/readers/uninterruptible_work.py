"""Finds work that a reset must not interrupt: packages, file system checks, relabelling.

The hooks of package managers report their runs, but not in an offline update, and not every
manager has one. Only work that writes counts: a download that waits for a broken network must not
delay the rollback.
"""

from collections.abc import Mapping
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.host.files import is_file_locked
from trialboot.host.host import Host
from trialboot.host.processes import find_pids_by_name, truncate_process_name

_PACKAGES: Final = "a package manager"
_CHECKS: Final = (
    *("e2fsck", "fsck.ext2", "fsck.ext3", "fsck.ext4", "fsck.f2fs", "fsck.fat", "fsck.vfat"),
    "xfs_repair",
)
_PROGRAMS: Final[Mapping[str, str]] = {
    "dpkg": _PACKAGES,
    **dict.fromkeys(_CHECKS, "a file system check"),
    **dict.fromkeys(("fixfiles", "setfiles", "restorecon"), "an SELinux relabelling"),
}
"""Maps a process name to a description of its work."""
_RPM_LOCKS: Final = ("/var/lib/rpm/.rpm.lock", "/usr/lib/sysimage/rpm/.rpm.lock")
"""librpm holds one of these locks while it installs, whichever program uses it."""


def find_work_unsafe_to_interrupt(host: Host) -> str | Unknown:
    """Return the work in progress, such as `a file system check (e2fsck)`; empty if none."""
    if any(is_file_locked(host.path(lock)) for lock in _RPM_LOCKS):
        return f"{_PACKAGES} (rpm)"
    try:
        found = find_pids_by_name(host, _PROGRAMS)
    except HostError as error:
        return Unknown(str(error))
    kinds = {truncate_process_name(name): kind for name, kind in _PROGRAMS.items()}
    at_work = (name for pid, name in found.items() if _is_live_host_process(host, pid))
    return next((f"{kinds[name]} ({name})" for name in at_work), "")


def _is_live_host_process(host: Host, pid: int) -> bool:
    """Return whether a process runs on the host itself: containers install packages, too.

    A process in its own pid namespace has a second pid (NSpid in proc_pid_status(5)).
    """
    try:
        lines = host.read_text(f"/proc/{pid}/status").splitlines()
    except HostError:
        return False  # it has ended
    status = {key: value.split() for key, _, value in (line.partition(":") for line in lines)}
    return status.get("State", [""])[0] != "Z" and status.get("NSpid", [])[1:] == []
