"""Lists the running processes with psutil, finds them by name, and reads how long each has run."""

import os
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.files import open_fd
from trialboot.host.host import Host

_COMM: Final = 15
"""The length to which the kernel truncates a process name, in bytes (TASK_COMM_LEN)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class RunningProcess:
    """One running process."""

    pid: int
    name: str
    """/proc/PID/comm: 15 characters at most."""
    age: float
    """Seconds since its start; a change of the clock has no effect."""


def list_pids(host: Host) -> list[int]:
    """Return the ids of all processes, sorted, including zombies. Raises `HostError`."""
    import psutil  # noqa: PLC0415  3 MiB: only if it is needed

    with _override_psutil_procfs_path(str(host.path("/proc"))):
        try:
            return psutil.pids()
        except IndexError:  # psutil expects at least one
            return []
        except OSError as error:
            raise HostError(f"/proc: {error.strerror}") from error


def find_live_processes_by_name(host: Host, names: Collection[str]) -> tuple[RunningProcess, ...]:
    """Return the processes with these names, without zombies. Raises `HostError`.

    psutil needs four reads for each process object, so only processes with such a name get one.
    """
    wanted = {truncate_process_name(name) for name in names}
    proc = str(host.path("/proc"))
    return (
        find_live_processes_matching(
            host, lambda pid: _read_process_name(f"{proc}/{pid}/comm") in wanted
        )
        if names
        else ()
    )


def find_pids_by_name(host: Host, names: Collection[str]) -> dict[int, str]:
    """Return the processes with these names, by pid, including zombies. Raises `HostError`."""
    wanted = {truncate_process_name(name) for name in names}
    proc = host.path("/proc")
    found = {pid: _read_process_name(f"{proc}/{pid}/comm") for pid in list_pids(host)}
    return {pid: name for pid, name in found.items() if name in wanted}


def find_live_processes_matching(
    host: Host, is_wanted: Callable[[int], bool]
) -> tuple[RunningProcess, ...]:
    """Return the processes whose pid is wanted, without zombies. Raises `HostError`."""
    import psutil  # noqa: PLC0415  see above

    proc = str(host.path("/proc"))
    if not (listed := list_pids(host)):
        raise HostError("/proc shows no processes")
    with _override_psutil_procfs_path(proc):
        try:
            pids = [pid for pid in listed if is_wanted(pid)]
            booted = psutil.boot_time()
        except (psutil.Error, OSError, RuntimeError) as error:  # RuntimeError: no boot time
            raise HostError(f"/proc: {error}") from error
        now = booted + host.uptime()  # psutil adds the same boot time: clock errors cancel
        ages = [
            (pid, _read_process_name(f"{proc}/{pid}/comm"), _process_age_seconds(pid, now))
            for pid in pids
        ]
    return tuple(RunningProcess(pid=p, name=n, age=age) for p, n, age in ages if age is not None)


def read_cpu_seconds(host: Host, pid: int) -> float:
    """Return the CPU time of a process and of its children that have ended; 0 if it is gone."""
    try:
        # utime, stime, cutime and cstime of proc_pid_stat(5)
        ticks = host.read_text(f"/proc/{pid}/stat").rpartition(")")[2].split()[11:15]
    except HostError:
        return 0.0
    return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK")


@contextmanager
def _override_psutil_procfs_path(proc: str) -> Iterator[None]:
    """Point psutil to this folder, and restore it afterwards: the setting is global."""
    import psutil  # noqa: PLC0415  see above

    before = psutil.PROCFS_PATH
    psutil.PROCFS_PATH = proc
    try:
        yield
    finally:
        psutil.PROCFS_PATH = before


def truncate_process_name(name: str) -> str:
    """Return a name as the kernel truncates it."""
    return name[:_COMM]


def _read_process_name(path: str) -> str:
    """Return a process's name; empty if it has ended."""
    try:
        with open_fd(path) as descriptor:
            return os.read(descriptor, 64).decode(errors="replace").rstrip("\n")
    except OSError:
        return ""


def _process_age_seconds(pid: int, now: float) -> float | None:
    """Return how long a process has run; None if it has exited or is a zombie."""
    import psutil  # noqa: PLC0415  see above

    try:
        process = psutil.Process(pid)
        if process.status() == psutil.STATUS_ZOMBIE:
            return None
        return max(0.0, now - process.create_time())
    except (psutil.Error, OSError):
        return None
