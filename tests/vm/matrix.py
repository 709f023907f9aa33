"""One cell of the matrix faults x hosts: an armed node, a fault, and what came of it.

Each cell leaves a file in build/matrix; ``python3 -m tests.vm.matrix`` makes the table of them.
"""

from __future__ import annotations

import json
import re
import time
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from types import MappingProxyType

from tests.vm import atrest, loaderfiles, stories
from tests.vm.faults import FAULTS, WORDS, Fault
from tests.vm.hosts import BASE, HOSTS, Host
from tests.vm.image import Image
from tests.vm.node import KNOWN_GOOD, REPOSITORY, Node, Say, steady_disk
from tests.vm.stories import armed_disk, nic_disk

RESULTS = REPOSITORY / "build" / "matrix"
_BELOW_BOOT = {
    **{name: ("ext4", "raid1") for name in HOSTS if name.startswith("mdraid")},
    "rented": ("ext3", "raid1"),
    "lvm": ("ext4", "lvm"),
    "btrfs": ("btrfs", "part"),
}
"""The file system of /boot and the type of its device, unless it is ext4 on a partition."""
_START = re.compile(
    r"Linux version (\S+)(?:(?:(?!Linux version ).)*?Command line: ([^\n]*))?", re.DOTALL
)


@dataclass(kw_only=True)
class Seen:
    """What a cell showed. A file of these words is all that is kept of it."""

    host: str
    fault: str
    boot: str = ""
    """The id of the boot that it ended in."""
    starts: list[str] = field(default_factory=list)
    """Each start of a kernel, in order: its release, and whether the known-good entry did it."""
    back_seconds: float = 0.0
    """From power-on of the trial until the known-good answers for good."""
    end_seconds: float = 0.0
    """From there until the end phase."""
    phase: str = ""
    fine: bool = False
    why: str = "it was not finished"

    def keep(self, folder: Path = RESULTS) -> None:
        """Write it where the table is made from."""
        folder.mkdir(parents=True, exist_ok=True)
        name = f"{self.host}--{self.fault}.json"
        (folder / name).write_text(json.dumps(asdict(self), indent=1) + "\n")


def kernel_starts(serial: str) -> list[str]:
    """Tell each start of a kernel from the serial console.

    One that died before it told its command line counts: no known-good entry is seen.
    """
    return [
        f"{release} {'known-good' if 'trialboot.boot=' in line else 'candidate'}"
        for release, line in _START.findall(serial)
    ]


@dataclass(frozen=True)
class Cell:
    """A host and what goes wrong with it."""

    host: Host
    fault: Fault

    def play(self, image: Image, package: Path, folder: Path, say: Say) -> None:
        """Bring the fault about on this host, and see it to its end."""
        begin = _BEGINNINGS[self.fault.begin](image, package, say, self.host)
        hardware = self.host.hardware(serial_number=self.fault.switch)
        seen = Seen(host=self.host.name, fault=self.fault.name)
        with Node(image, folder, say, begin, hardware) as node:
            try:
                _Play(self, node, seen).to_the_end()
            except Exception as error:
                seen.why = next(iter(str(error).splitlines()), repr(error))[:300]
                raise
            finally:
                seen.keep()
                say(f"seen: {seen}")


_BEGINNINGS: Mapping[str, Callable[[Image, Path, Say, Host], Path]] = MappingProxyType(
    {"armed": armed_disk, "steady": steady_disk, "nic": lambda *words: nic_disk(*words[:3])}
)


class _Play:
    """One cell as it is played."""

    def __init__(self, cell: Cell, node: Node, seen: Seen) -> None:
        self._host, self._fault, self._node, self._seen = cell.host, cell.fault, node, seen
        self._last = node.newer if cell.fault.blessed else node.good
        self._left = ""
        self._told_before = 0
        self._began = 0.0

    def to_the_end(self) -> None:
        """Begin, wait, and look."""
        node, fault = self._node, self._fault
        if fault.at_rest:
            script = WORDS.format(release=node.newer) + fault.at_rest
            atrest.change(node, self._host, script)
            node.say(f"changed at rest: {fault.name}")
        if fault.prepare:
            stories.boot_known_good(node)
            fault.prepare(node)
            self._told_before = len(node.serial())
            self._began = time.monotonic()
            self._left = node.begin_reboot()
            node.say(f"prepared, and rebooted: {fault.name}")
        else:
            self._began = time.monotonic()
            node.start()
        try:
            if fault.act:
                if self._left:  # the boot that goes down still answers for a moment
                    node.wait_reboot(self._left)
                fault.act(node)
            if not node.wait_until(self._is_the_end, fault.patience):
                node.fail(f"after {fault.patience:.0f} s not the end: phase {self._seen.phase}")
        finally:
            self._seen.starts = kernel_starts(node.serial()[self._told_before :])
        self._check()

    def _is_the_end(self) -> bool:
        """The kernel that is to stay has its verdict, and the phase is one to end in.

        If a fault has changed the candidate's files, `recovered` lasts only until the next
        snapshot, which may end before the cluster knows. So `_check` waits for the cluster.
        """
        node, seen = self._node, self._seen
        boot, release, state = node.boot_id(), node.release(), node.state()
        if boot == self._left or state["boot"] != boot or release != self._last:
            return False
        if boot != seen.boot and (self._fault.blessed or _is_kept(node)):
            seen.boot, seen.back_seconds = boot, round(time.monotonic() - self._began)
        seen.phase = state["phase"]
        if boot != seen.boot or not state["verdict"]:
            return False
        seen.end_seconds = round(time.monotonic() - self._began - seen.back_seconds)
        return seen.phase in self._fault.ends

    def _check(self) -> None:
        """The common end: whole, where it should be, nothing pending, and no loop."""
        node, seen, fault = self._node, self._seen, self._fault
        candidates = [start for start in seen.starts if start.endswith(" candidate")]
        as_often = len(seen.starts) == len(candidates) + (0 if fault.blessed else 1)
        if not as_often or len(candidates) not in fault.starts:
            node.fail(f"kernels started: {seen.starts}")
        if fault.default_lost:  # the daemon puts it back at a look
            node.wait_until(lambda: node.grubenv().get("saved_entry") == KNOWN_GOOD, 120)
        _assert_layout(node, self._host)
        stories.end_probation(node)
        loaderfiles.assert_default_is_whole(node, self._last)
        pending = loaderfiles.pending(node)
        assert seen.phase == "armed" or not pending, f"pending: {pending}"
        before = node.read(stories.BOOT_ORDER) if fault.begin == "armed" else ""
        assert before in {"", loaderfiles.boot_order(node)}, "the firmware's boot order changed"
        assert node.state()["counters"].get("reboots", 0) <= 1
        rest = self._began + fault.patience - time.monotonic()
        node.wait_state("the cluster knows", lambda s: not s["cluster"]["waiting"], rest)
        node.wait_uncordoned()
        if fault.blessed:
            node.reboot_into(self._last)
            assert _is_kept(node), node.command_line()
            node.say("and the blessed one boots, from the known-good entry")
        seen.fine, seen.why = True, ""


def _assert_layout(node: Node, host: Host) -> None:
    """Check that the cell has run on the firmware, loader and disks that its host names."""
    assert node.exists("/sys/firmware/efi") is (host.firmware == "uefi")
    assert node.exists("/boot/grub") is (host.loader == "grub")
    kind, device = node.exec("findmnt -n -o FSTYPE,SOURCE -T /boot").stdout.split()
    below = node.exec(f"lsblk -n -o TYPE {device.partition('[')[0]}").stdout.strip()
    assert (kind, below) == _BELOW_BOOT.get(host.name, ("ext4", "part"))


def _is_kept(node: Node) -> bool:
    return "trialboot.boot=" in node.command_line()


# --- the table ----------------------------------------------------------------------------------


def table(folder: Path = RESULTS) -> str:
    """Make the table of all results in a folder, a line a cell, in Markdown."""
    cells = [json.loads(path.read_text()) for path in sorted(folder.glob("*.json"))]
    cells.sort(key=lambda cell: (list(HOSTS).index(cell["host"]), cell["fault"]))
    lines = [
        "| host | fault | kernels that started | back after | end after | phase | |",
        "|---|---|---|---|---|---|---|",
        *map(_line, cells),
    ]
    return "\n".join(lines) + "\n"


def _line(cell: dict[str, object]) -> str:
    starts = ", ".join(cell["starts"]) if isinstance(cell["starts"], list) else ""
    told = "as it should" if cell["fine"] else f"**{cell['why']}**"
    return (
        f"| {cell['host']} | {cell['fault']} | {starts} | {cell['back_seconds']:.0f} s "
        f"| {cell['end_seconds']:.0f} s | {cell['phase']} | {told} |"
    )


def write_table() -> Path:
    """Write the table beside the results."""
    RESULTS.mkdir(parents=True, exist_ok=True)
    path = RESULTS.with_suffix(".md")
    path.write_text(table())
    return path


if __name__ == "__main__":
    print(write_table().read_text())


EVERYWHERE = ("nothing", "panic-early")
"""The faults of the hosts other than the base host, which has all but what it is not made for."""
UNPROTECTED = "unprotected"
BOOT_FULL = "boot-full-at-arming"
MORE = {
    "separate-boot": (BOOT_FULL,),
    **dict.fromkeys(
        ("systemd-boot", "mdraid-plain", "mdraid", "lvm", "mdraid-uefi-end"), ("vmlinuz-missing",)
    ),
}
"""A kernel that the loader cannot load is tried once for each other kind of one-shot."""


def _faults_of(host: Host) -> tuple[str, ...]:
    if host is BASE:
        return tuple(name for name in FAULTS if name not in {UNPROTECTED, BOOT_FULL})
    if host.level == "none":
        return (UNPROTECTED,)
    return (*EVERYWHERE, *MORE.get(host.name, ()))


CELLS = [Cell(host, FAULTS[name]) for host in HOSTS.values() for name in _faults_of(host)]
