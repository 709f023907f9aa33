"""Reads what trialboot and the kubelet have used on a node: CPU time, starts, and delays."""

import json
import re
from collections import Counter
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

from tests.fakes import kured
from tests.fakes.folder import write
from tests.system.cluster_node import Node

_STARTING: Final = "7d4958e842da4a758f6c1cdc7b36dcc5"
_STARTED: Final = "39f53479d3a045ac8e11786248231fbf"
_STOPPING: Final = "de5b426a63be47a7b6ac3eaac82e2f6f"
_STOPPED: Final = "9d1aaa27d60140bd96365438aad20286"
_SKIPPED: Final = "0e4284a0caca4bfc81c0bb6786972673"
"""systemd's message ids."""
_STARTS_PYTHON: Final = frozenset(
    unit.stem.rstrip("@")
    for unit in (Path(__file__).parents[3] / "systemd").glob("*.service")
    if re.search(r"^ExecStart=.*(python3|trialbootd)", unit.read_text(), re.MULTILINE)
)
_MEAN_CPU_SECONDS: Final = """
import resource, subprocess, sys
runs = [subprocess.run(sys.argv[1:], capture_output=True) for _ in range(10)]
assert all(run.returncode == 1 and run.stdout for run in runs), runs
used = resource.getrusage(resource.RUSAGE_CHILDREN)
print((used.ru_utime + used.ru_stime) / len(runs))
"""


@dataclass(frozen=True)
class Usage:
    """What was used in this boot so far, or between two readings."""

    microseconds: Counter[str]
    """The CPU time of each unit of trialboot, with its child processes."""
    starts: Counter[str]
    """How often each unit has started Python."""
    kubelet_seconds: float

    @property
    def seconds(self) -> float:
        return self.microseconds.total() / 1e6

    def since(self, before: "Usage") -> "Usage":
        return Usage(
            self.microseconds - before.microseconds,
            self.starts - before.starts,
            self.kubelet_seconds - before.kubelet_seconds,
        )

    def __str__(self) -> str:
        return "\n".join(
            f"{used / 1e6:6.2f} s {self.starts[unit]:3} starts  {unit}"
            for unit, used in self.microseconds.most_common()
        )


def start_accounting(node: Node) -> None:
    """Give each worker a slice, because the CPU time of a service ends with the service."""
    drop_in = "etc/systemd/system/trialboot-.service.d/slice.conf"
    write(node.place, drop_in, "[Service]\nSlice=%p.slice\n")
    node.machine.run(("systemctl", "daemon-reload"))


def read_usage(node: Node) -> Usage:
    """Return what was used in this boot; the workers' CPU time only since `start_accounting`."""
    top = node.machine.inside() / "sys/fs/cgroup"
    top = top / "unified" if (top / "unified").exists() else top
    groups = (*top.glob("trialboot.slice/**/*.slice"), top / "system.slice/trialbootd.service")
    used = {one.stem: _microseconds(one) for one in groups if not any(one.glob("*.slice"))}
    return Usage(
        Counter(used),
        _count_units(node, _STARTING) - _count_units(node, _SKIPPED),
        _microseconds(top / "system.slice/kubelet.service") / 1e6,
    )


def measure_sentinel_seconds(node: Node) -> float:
    """Return the mean CPU time of kured's sentinel, on a node where it answers no."""
    argv = ("python3", "-c", _MEAN_CPU_SECONDS, *kured.sentinel())
    return float(node.machine.run(argv, timeout=300))


def _count_units(node: Node, message: str) -> Counter[str]:
    units = (re.split(r"[@.]", one["UNIT"])[0] for one in _messages(node, 0, message))
    return Counter(unit for unit in units if unit in _STARTS_PYTHON)


def read_shutdown_delay(node: Node) -> float:
    """Return for how many seconds of the last shutdown a unit of trialboot was being stopped."""
    return _busy_seconds(_messages(node, -1, _STOPPING, _STOPPED), _STOPPING)


def read_runtime_delay(node: Node) -> float:
    """Return for how many seconds of this boot units ran that containerd waits for."""
    after = node.machine.run(("systemctl", "show", "--value", "-p", "After", "containerd"))
    units = {"trialboot-mark.service", *after.split()}
    messages = _messages(node, 0, _STARTING, _STARTED)
    return _busy_seconds([one for one in messages if one["UNIT"] in units], _STARTING)


def _busy_seconds(messages: list[dict[str, Any]], begin: str) -> float:
    """Return the seconds in which at least one job had begun and not ended."""
    busy: set[str] = set()
    total = last = 0
    for message in messages:
        at = int(message["_SOURCE_REALTIME_TIMESTAMP"])
        total, last = total + (at - last if busy else 0), at
        (busy.add if message["MESSAGE_ID"] == begin else busy.discard)(message["UNIT"])
    return total / 1e6


def _messages(node: Node, boot: int, *ids: str) -> list[dict[str, Any]]:
    """Return systemd's messages about trialboot's services, in this boot (0) or the last (-1)."""
    wanted = (f"MESSAGE_ID={one}" for one in ids)
    said = node.machine.run(("journalctl", "--quiet", "--output=json", f"--boot={boot}", *wanted))
    found = map(json.loads, said.splitlines())
    return [one for one in found if re.fullmatch(r"trialboot.*\.service", one.get("UNIT", ""))]


def _microseconds(group: Path) -> int:
    return int((group / "cpu.stat").read_text().split()[1])
