"""One cell of the matrix faults x hosts: an armed node, a fault, and what came of it."""

from __future__ import annotations

import re
import time
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field, replace
from pathlib import Path
from types import MappingProxyType

from tests.vm import atrest, loaderfiles, stories
from tests.vm.faults import FAULTS, WORDS, Fault
from tests.vm.hosts import BASE, HOSTS, Host
from tests.vm.image import Image
from tests.vm.node import KNOWN_GOOD, Node, Say, steady_disk
from tests.vm.stories import armed_disk, nic_disk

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
    """What a cell has shown so far."""

    boot: str = ""
    """The id of the boot that it ended in."""
    starts: list[str] = field(default_factory=list)
    """Each start of a kernel, in order: its release, and whether the known-good entry did it."""
    back_seconds: float = 0.0
    """From power-on of the trial until the known-good answers for good."""
    end_seconds: float = 0.0
    """From there until the end phase."""
    phase: str = ""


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
        hardware = replace(hardware, watchdog=self.fault.watchdog)
        seen = Seen()
        with Node(image, folder, say, begin, hardware) as node:
            try:
                _Play(self, node, seen).to_the_end()
            finally:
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

    def _begin(self) -> None:
        """Bring the fault about, and start the machine or reboot it."""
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

    def to_the_end(self) -> None:
        """Begin, wait, and look."""
        node, fault = self._node, self._fault
        self._begin()
        try:
            if fault.act:
                if self._left:  # the boot that goes down still answers for a moment
                    node.wait_reboot(self._left)
                fault.act(node)
            is_over = self._has_known_good_started if fault.loader_only else self._is_the_end
            if not node.wait_until(is_over, fault.patience):
                node.fail(f"after {fault.patience:.0f} s not the end: phase {self._seen.phase}")
        finally:
            self._seen.starts = kernel_starts(node.serial()[self._told_before :])
        self._check_starts()
        if not fault.loader_only:
            self._check_host()

    def _has_known_good_started(self) -> bool:
        """Return whether the console shows the known-good's kernel and initrd at work."""
        self._seen.back_seconds = round(time.monotonic() - self._began)
        _, found, since = self._node.serial().partition(f"Linux version {self._node.good}")
        return bool(found) and "systemd[1]: " in since

    def _is_the_end(self) -> bool:
        """The kernel that is to stay has its verdict, and the phase is one to end in.

        If a fault has changed the candidate's files, `recovered` lasts only until the next
        snapshot, which may end before the cluster knows. So `_check_host` waits for the cluster.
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

    def _check_starts(self) -> None:
        """Check that there was no loop."""
        node, seen, fault = self._node, self._seen, self._fault
        candidates = [start for start in seen.starts if start.endswith(" candidate")]
        as_often = len(seen.starts) == len(candidates) + (0 if fault.blessed else 1)
        if not as_often or len(candidates) not in fault.starts:
            node.fail(f"kernels started: {seen.starts}")

    def _check_host(self) -> None:
        """Check that the default is whole, nothing is pending, and the cluster knows."""
        node, seen, fault = self._node, self._seen, self._fault
        if fault.check:
            fault.check(node)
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
            stories.reboot_into_blessed(node)


def _assert_layout(node: Node, host: Host) -> None:
    """Check that the cell has run on the firmware, loader and disks that its host names."""
    assert node.exists("/sys/firmware/efi") is (host.firmware == "uefi")
    assert node.exists("/boot/grub") is (host.loader == "grub")
    kind, device = node.exec("findmnt -n -o FSTYPE,SOURCE -T /boot").stdout.split()
    below = node.exec(f"lsblk -n -o TYPE {device.partition('[')[0]}").stdout.strip()
    assert (kind, below) == _BELOW_BOOT.get(host.name, ("ext4", "part"))


def _is_kept(node: Node) -> bool:
    return "trialboot.boot=" in node.command_line()


EVERYWHERE = ("nothing", "panic-early")
"""The faults of the hosts other than the base host, which has all but what it is not made for."""
UNPROTECTED = "unprotected"
BOOT_FULL = "boot-full-at-arming"
DEAD_VOLUME = "dead-volume"
MORE = {
    "separate-boot": (BOOT_FULL,),
    "rented": (DEAD_VOLUME,),
    "systemd-boot": ("vmlinuz-missing", "programs-refused"),
    **dict.fromkeys(("mdraid-plain", "mdraid", "lvm", "mdraid-uefi-end"), ("vmlinuz-missing",)),
}
"""A kernel that the loader cannot load is tried once for each other kind of one-shot."""


def _faults_of(host: Host) -> tuple[str, ...]:
    if host is BASE:
        return tuple(name for name in FAULTS if name not in {UNPROTECTED, BOOT_FULL, DEAD_VOLUME})
    if host.level == "none":
        return (UNPROTECTED,)
    return (*EVERYWHERE, *MORE.get(host.name, ()))


CELLS = [Cell(host, FAULTS[name]) for host in HOSTS.values() for name in _faults_of(host)]
