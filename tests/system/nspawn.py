"""Machines with a real systemd, without a virtual machine: systemd-nspawn boots a Debian root."""

from __future__ import annotations

import itertools
import os
import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from pathlib import Path

from tests.system import roots
from tests.system.polling import attempts
from tests.system.switch import Switch
from tests.vm import command
from tests.vm.errors import CommandFailed, InfrastructureError
from trialboot.core.basic_host_facts import BootId

# A container that asks nspawn for a reboot makes it end with this code.
_REBOOT = 133
_STARTED = ("running\n", "degraded\n")
_BUS = "run/dbus/system_bus_socket"
# What is started is unshare; below it, each the only child of the one before:
_CHAIN = ("sh", "systemd-nspawn", "the container's first process")
_NUMBERS = itertools.count()
_RUNTIME = Path("/run/systemd/nspawn")
# What nspawn keeps from containers and a host has: the call, and the rights that go with it.
BPF = ("--system-call-filter=bpf", "--capability=CAP_BPF,CAP_PERFMON,CAP_NET_ADMIN")
# A process id is reused, but not with the same start time, and an open folder of /proc stays with
# its process. The file in $0 has both numbers.
_IN_FOLDER_OF_LEADER = """\
{ read -r pid started <"$0" && cd "/proc/$pid" && read -r stat <stat; } 2>/dev/null
is_leader() { [ "${20:-gone}" = "$started" ]; }
is_leader ${stat##*)} && exec "$@"
echo "the machine is down" >&2
exit 1"""


class Machine:
    """One container with systemd as its first process; give it a root of its own.

    It has a network namespace with nothing but a loopback, and the kernel of this machine; of that
    kernel's eBPF it sees all where it may call bpf(2).
    """

    def __init__(
        self,
        place: Path,
        folder: Path,
        *,
        may_bpf: bool = False,
        uptime: float | None = None,
        name: str = "node-a",
        switch: Switch | None = None,
        options: Sequence[str] = (),
        runs_containers: bool = False,
    ) -> None:
        """Give it a root and a folder for its console.

        ``uptime`` is what its first process finds the kernel's to be; None: that of this machine.
        With a ``switch`` it has a cable there, which is called host0 inside.
        ``options`` are those of systemd-nspawn. A machine that ``runs_containers`` gets a group of
        its own in each hierarchy of control groups, and sees them as this machine has them.
        """
        self.place = place
        self.uptime = uptime
        self.name = name
        self._switch = switch
        self._options = (*(BPF if may_bpf else ()), *options)
        self._runs_containers = runs_containers
        self.log = folder / "console.log"
        self._nspawn: subprocess.Popen[bytes] | None = None
        self.leader_file = folder / f"leader-{next(_NUMBERS)}"
        """Has the id and the start time of the first process of its last boot."""
        self._leader = (0, "")
        self._group = _ControlGroup(controllers=runs_containers)

    def __enter__(self) -> Machine:  # noqa: PYI034  Self came with Python 3.11
        try:
            self.start()
        except BaseException:
            self.close()
            raise
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def close(self) -> None:
        """Cut the power, and leave nothing behind."""
        self._stop()
        self._group.remove()

    def start(self, timeout: float = 180) -> None:
        """Boot, and wait until systemd has nothing left to start. A boot takes about 2 s.

        A verification may be under way still: it takes minutes, and where it began before the
        last other job had ended, systemd calls itself «starting» until it ends.
        """
        self.begin(timeout)
        # Asked anew each time: «--wait» can miss the end of a start that it was told of too early.
        for _ in attempts(timeout):
            if self.try_run(("systemctl", "is-system-running"), timeout=10)[1] in _STARTED:
                return
            code, jobs = self.try_run(("systemctl", "list-jobs", "--no-legend"), timeout=10)
            if code == 0 and {line.split()[1] for line in jobs.splitlines()} == {
                "trialboot-verify.service"
            }:
                return
        raise CommandFailed(f"still starting after {timeout:.0f} s:\n{jobs}")

    def begin(self, timeout: float = 180) -> None:
        """Boot, and wait no longer than for the bus: jobs may be waiting still."""
        self._launch()
        pid = self._wait_for_bus(time.monotonic() + timeout)
        self._leader = pid, _start_time(pid)
        self.leader_file.write_text(f"{pid} {self._leader[1]}\n")

    def start_in_vain(self, timeout: float = 180) -> None:
        """Boot what goes down before its bus is there; wait until it asks for a reboot."""
        self._launch()
        self._wait_for_reboot("its start", timeout)

    def _launch(self) -> None:
        _make_reboots_possible()
        self._group.clear()
        nspawn = (
            *("systemd-nspawn", f"--directory={self.place}", "--boot", "--register=no"),
            # The console of a machine that reads nothing; its name shows in no list.
            *("--keep-unit", "--private-network", f"--machine={self.name}", "--console=pipe"),
            *(self._switch.options if self._switch else ()),
            *self._options,
        )
        # systemd 258 and newer want this of a host that still has the old control groups.
        unified = () if self._runs_containers else ("SYSTEMD_NSPAWN_UNIFIED_HIERARCHY=1",)
        network = self._switch.enter if self._switch else ()
        # A process namespace around it: killing the container's manager would spare its processes.
        fence = ("unshare", "--pid", "--mount-proc", "--fork", "--kill-child=KILL", *self._clock())
        inside = ("sh", "-c", '"$@"; exit $?', "sh", "env", *unified, *nspawn)
        words = self._group.words((*network, *fence, *inside))
        self._nspawn = command.start(words, self.log)

    def _clock(self) -> tuple[str, ...]:
        """Words for a time namespace: the kernel's uptime is an offset there."""
        if self.uptime is None:
            return ()
        offset = round(self.uptime - time.clock_gettime(time.CLOCK_BOOTTIME))
        return ("--time", f"--monotonic={offset}", f"--boottime={offset}")

    def _stop(self) -> None:
        if self._nspawn:
            # All that runs in it ends with it: see the fence.
            self._nspawn.kill()
            self._nspawn.wait()
        self._nspawn = None

    def reboot(self, how: Sequence[str] = ("systemctl", "reboot"), timeout: float = 90) -> None:
        """Reboot by a command inside, and wait for the next boot."""
        assert self._nspawn, "not started"
        self.run(how, fine=(0, 1, -9, 137))
        self._wait_for_reboot(" ".join(how), timeout)
        self.start()

    def asks_for_reboot(self) -> bool:
        """Tell whether it has gone down for a reboot; :meth:`begin` is its next boot."""
        return self._nspawn is not None and self._nspawn.poll() == _REBOOT

    def _wait_for_reboot(self, after: str, timeout: float) -> None:
        assert self._nspawn, "not started"
        if not command.ended(self._nspawn, timeout):
            raise CommandFailed(f"still up {timeout:.0f} s after {after}: read {self.log}")
        if self._nspawn.returncode != _REBOOT:
            code = self._nspawn.returncode
            raise CommandFailed(f"ended with {code} instead of a reboot: read {self.log}")

    def run(self, argv: Sequence[str], *, timeout: float = 60, fine: Sequence[int] = (0,)) -> str:
        """Run a command inside and return what it said on both streams.

        Raises CommandFailed if it ends with another code than those that are fine, or takes more
        seconds than given.
        """
        code, said = self.try_run(argv, timeout=timeout)
        if code not in fine:
            raise CommandFailed(f"{' '.join(argv)} ended with {code}:\n{said}")
        return said

    def try_run(self, argv: Sequence[str], *, timeout: float = 60) -> tuple[int, str]:
        """Do as :meth:`run` does, but give the exit code whatever it is, and what was said."""
        # nsenter stops, and would stay so, if the machine reboots under it: only KILL ends that.
        return roots.said_by(self.words(argv), timeout)

    def words(self, argv: Sequence[str]) -> list[str]:
        """Return a command that runs inside, in any boot; it fails while the machine is down."""
        clock = () if self.uptime is None else ("time",)
        return [
            *("sh", "-c", _IN_FOLDER_OF_LEADER, str(self.leader_file)),
            *("nsenter", "--mount=ns/mnt", "--root=root", "--wd=cwd"),
            *(f"--{kind}=ns/{kind}" for kind in ("uts", "ipc", "net", "pid", "cgroup", *clock)),
            *(*roots.CLEAN, *argv),
        ]

    def wait_for(self, argv: Sequence[str], text: str, timeout: float = 30) -> str:
        """Repeat a command until it says a text, whatever its exit code."""
        for _ in attempts(timeout):
            # A systemd that executes itself anew can leave one who asked it just then waiting.
            _, said = self.try_run(argv, timeout=10)
            if text in said:
                return said
        raise CommandFailed(f"{' '.join(argv)} never said «{text}», at last:\n{said}")

    def boot_id(self) -> BootId:
        """Give the boot that protected services of it are in.

        nspawn lays an id of its own over the kernel's; systemd 252 mounts a fresh /proc for them.
        """
        protected = ("systemd-run", "--quiet", "--wait", "--pipe", "-p", "ProtectKernelTunables=1")
        return BootId(self.run((*protected, "cat", "/proc/sys/kernel/random/boot_id")).strip())

    def inside(self) -> Path:
        """Where the files of the running machine are seen, those in /run too."""
        pid, started = self._leader
        return Path(f"/proc/{pid if _start_time(pid) == started else 'gone'}/root")

    def _wait_for_bus(self, end: float) -> int:
        assert self._nspawn, "not started"
        while self._nspawn.poll() is None and time.monotonic() < end:
            leader = self._nspawn.pid
            for _ in _CHAIN:
                leader = _only_child(leader)
            if leader and Path(f"/proc/{leader}/root/{_BUS}").exists():
                return leader
            time.sleep(0.05)
        code = self._nspawn.poll()
        self._stop()
        tail = self.log.read_text(errors="replace")[-2000:]
        raise InfrastructureError(f"the container did not come up ({code}):\n{tail}")


def _make_reboots_possible() -> None:
    """Give nspawn's folder a tmpfs where /run is on a disk: it refuses a second start there."""
    _RUNTIME.mkdir(parents=True, exist_ok=True)
    kind = command.output("stat", "--file-system", "--format=%T", _RUNTIME).strip()
    if kind != "tmpfs":
        command.output("mount", "-t", "tmpfs", "tmpfs", _RUNTIME)


def _start_time(pid: int) -> str:
    """Return the clock tick in which a process started; empty if it is gone."""
    try:
        return Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()[19]
    except OSError:
        return ""


def _only_child(pid: int) -> int:
    """Give the first child of a process, or 0: for 0, too, and for one that is gone."""
    try:
        children = Path(f"/proc/{pid}/task/{pid}/children").read_text().split()
    except OSError:
        return 0
    return int(children[0]) if children else 0


class _ControlGroup:
    """A new group below our own in each hierarchy that systemd uses: v2, or the one of its name.

    systemd-nspawn makes «payload» below the group that it is started in: two containers in one
    group would end each other's processes. With ``controllers`` the hierarchies of v1 count too.
    """

    def __init__(self, *, controllers: bool) -> None:
        name = f"trialboot-{os.getpid()}-{next(_NUMBERS)}"
        self._folders = [place / name for place in _own_groups(controllers=controllers)]
        for folder in self._folders:
            folder.mkdir()
            for setting in ("cpuset.cpus", "cpuset.mems"):  # v1 admits no process without them
                if (folder / "tasks").exists() and (folder / setting).exists():
                    (folder / setting).write_text((folder.parent / setting).read_text())

    def words(self, argv: Sequence[str]) -> list[str]:
        joins = "".join(f'echo $$ >"{folder}/cgroup.procs"; ' for folder in self._folders)
        return ["sh", "-ec", f'{joins} exec "$@"', "sh", *argv]

    def clear(self) -> None:
        """Remove the groups of the last boot: a kubelet stalls on those of its old pods."""
        _remove_groups([group for folder in self._folders for group in folder.rglob("*/")])

    def remove(self) -> None:
        """Remove the group and those below it."""
        self.clear()
        _remove_groups(self._folders)


def _remove_groups(groups: Sequence[Path]) -> None:
    """Remove control groups from the bottom up, once their last processes are gone."""
    end = time.monotonic() + 5.0
    for group in sorted(groups, reverse=True):
        while group.is_dir() and time.monotonic() < end:
            with suppress(OSError):
                group.rmdir()
                break
            time.sleep(0.02)


def _own_groups(*, controllers: bool) -> list[Path]:
    """Find where our own group is mounted, in the hierarchies that matter."""
    groups = {}
    for line in Path("/proc/self/cgroup").read_text().splitlines():
        _, names, path = line.split(":", 2)
        groups[names.partition(",")[0]] = path.lstrip("/")
    found = []
    for line in Path("/proc/self/mounts").read_text().splitlines():
        _, place, kind, options = line.split()[:4]
        if kind == "cgroup2" and "" in groups:
            found.append(Path(place) / groups[""])
        elif kind == "cgroup":
            wanted = groups.keys() if controllers else {"name=systemd"}
            found += [Path(place) / groups[name] for name in wanted & set(options.split(","))]
    return found
