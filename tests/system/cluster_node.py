"""A node in a container: it runs the kernel that its boot loader's files choose."""

import json
import re
import shutil
import time
from collections.abc import Iterator, Sequence
from contextlib import closing, contextmanager
from dataclasses import dataclass
from pathlib import Path
from typing import Any, Final

import pytest

from tests.fakes.folder import write
from tests.system import roots, toys
from tests.system.nspawn import Machine
from tests.system.packages import Installed, apt
from tests.system.switch import Switch
from tests.vm import command
from tests.vm.errors import InfrastructureError
from trialboot.core.formats.cpio_archive import build_archive

_FILES: Final = Path(__file__).with_name("noderoot")
_TESTCNI_FILES: Final = Path(__file__).with_name("testcniroot")
_TESTCNI: Final = _FILES.parents[1] / "vm/guest/rootfs/usr/local/lib/testcni"
_OUR_UNITS: Final = _FILES.parents[2] / "systemd"
TOOLS: Final = "/usr/local/lib/testnode"
_TELLS_KERNEL: Final = {
    "version": "/proc/version",
    "cmdline": "/proc/cmdline",
    "osrelease": "/proc/sys/kernel/osrelease",
    "boot_id": "/proc/sys/kernel/random/boot_id",
    "modules": "/proc/modules",
}
"""What the played boot tells, and where the kernel does; one without modules lacks the last."""
_GRUBENV: Final = "/boot/grub/grubenv"
_BANNER: Final = 0x400
"""Where the kernels of `tests.system.toys` tell their release."""
_UPTIME: Final = 1.0
"""Seconds at the start of a container: a kernel has run for a while by then."""
_OLD: Final = 2 * _UPTIME + 1.0
"""Seconds after which a file is certainly older than the boot that begins then."""
CONFIGURATION: Final = """\
mode = "armed"
[verify]
minimum_settle_seconds = 2
settle_seconds = 2
deadline_seconds = 90
interval_seconds = 1
check_seconds = 100
"""
MAY_REBOOT: Final = ("sh", "-c", "trialboot may-reboot; echo code=$?")
_HELD: Final = "srv/held"
_HOLD: Final = f"while [ -e /{_HELD} ]; do sleep 0.1; done"


@dataclass(frozen=True)
class Booted:
    """What GRUB has started, and its words."""

    release: str = ""
    line: str = ""

    @property
    def is_known_good(self) -> bool:
        """Whether it was the entry of trialboot's own."""
        return "trialboot.boot=" in self.line


class Node:
    """A container that is started again as GRUB would start its host."""

    def __init__(
        self,
        place: Path,
        folder: Path,
        name: str,
        switch: Switch,
        *,
        options: Sequence[str] = (),
        runs_containers: bool = False,
    ) -> None:
        self.name = name
        self.place = place
        self.machine = Machine(
            place,
            folder,
            may_bpf=True,
            uptime=_UPTIME,
            name=name,
            switch=switch,
            options=options,
            runs_containers=runs_containers,
        )
        self.boots = 0
        """How often it has booted."""
        self.booted = Booted()

    def boot(self) -> None:
        """Boot what GRUB chooses, and wait no longer than for the bus."""
        kernels = [path.stat().st_ctime for path in (self.place / "boot").glob("vmlinuz-*")]
        while time.time() < max(kernels) + _OLD:
            time.sleep(0.1)
        self.booted = _play_grub(self.place)
        self.boots += 1
        self.machine.begin()

    def order_reboot(self) -> None:
        """Have it reboot, and do not wait."""
        self.machine.run(("systemctl", "--no-block", "reboot"), fine=(0, -9, 137))

    def shut_down(self, timeout: float = 60) -> None:
        """Have it go down in order, and leave it off."""
        self.order_reboot()
        self.wait_until_down(timeout)

    def wait_until_down(self, timeout: float) -> None:
        """Wait until it has gone down for a reboot, and leave it off."""
        end = time.monotonic() + timeout
        while not self.machine.asks_for_reboot():
            assert time.monotonic() < end, f"{self.name} does not go down"
            time.sleep(0.1)

    def state(self) -> dict[str, Any]:
        """Read the state file; empty while it does not speak of this boot."""
        run = self.machine.inside() / "run"
        try:
            found: dict[str, Any] = json.loads((run / "trialboot/state.json").read_text())
            boot = (run / "played/boot_id").read_text().strip()
        except (OSError, ValueError):
            return {}
        return found if found["boot"] == boot else {}

    def ask(self, *words: str) -> tuple[int, str]:
        """Run trialboot's command; give its exit code, and what it said."""
        return self.machine.try_run(("trialboot", *words))

    @contextmanager
    def held(self) -> Iterator[None]:
        """Keep the trials of this node from their verdict: a check of the operator's waits."""
        Installed(self.place).add_check("required.d/hold", _HOLD)
        (self.place / _HELD).touch()
        try:
            yield
        finally:
            (self.place / _HELD).unlink()
            (self.place / "etc/trialboot/checks.d/required.d/hold").unlink()

    def rebuild_initrd(self) -> None:
        """Do what a package has done on nearly every server since its last boot."""
        rebuilt = build_archive({"rebuilt": (0o644, b"")})
        (self.place / f"boot/initrd.img-{self.booted.release}").write_bytes(rebuilt)

    def install(self, *packages: str) -> None:
        self.machine.run(apt("install", *packages), timeout=120)


def _play_grub(place: Path) -> Booted:
    """Choose as GRUB does: the one-shot, which is gone with that, or the default.

    noderoot/usr/local/lib/testnode/lay-boot has the node find it.
    """
    values = {}
    if (place / _GRUBENV[1:]).exists():
        lines = roots.chroot_run(place, ("grub-editenv", _GRUBENV, "list")).splitlines()
        values = dict(line.split("=", 1) for line in lines if "=" in line)
    if values.get("next_entry"):
        roots.chroot_run(place, ("grub-editenv", _GRUBENV, "unset", "next_entry"))
    entry = values.get("next_entry") or values.get("saved_entry") or ""
    menu = (place / "boot/grub/grub.cfg").read_text()
    # A menu's first entry boots where nothing else is named.
    start = menu.index(f"'{entry.rpartition('>')[2]}'") if entry else menu.index("menuentry ")
    found = re.compile(r"^\s*linux\s+(\S+)(.*)", re.MULTILINE).search(menu, start)
    assert found, f"no kernel in the entry «{entry}»"
    kernel, words = found.groups()
    image = (place / "boot" / kernel.lstrip("/")).read_bytes()
    banner = image[_BANNER:].partition(b"\0")[0].decode()
    own = re.sub(r"\$\{\w+\}", "", words).split()
    booted = Booted(release=banner.split()[0], line=" ".join((f"BOOT_IMAGE={kernel}", *own)))
    write(place, "srv/boot/version", f"Linux version {banner}\n")
    write(place, "srv/boot/osrelease", f"{booted.release}\n")
    write(place, "srv/boot/cmdline", f"{booted.line}\n")
    return booted


@contextmanager
def bootable(installed: Path, folder: Path, files: Path) -> Iterator[Path]:
    """Lend a root with GRUB's menu, a kernel, and a tree of files whose services are enabled."""
    with roots.copy(installed, folder / "copy") as place, _with_boot(place, folder):
        # An upgrade of GRUB leaves ours alone.
        divert = ("dpkg-divert", "--quiet", "--local", "--rename", "--add", "/usr/sbin/grub-probe")
        roots.chroot_run(place, divert)
        for tree in (_FILES, files):
            shutil.copytree(tree, place, dirs_exist_ok=True)
            services = [unit.name for unit in tree.glob("etc/systemd/system/*.service")]
            roots.chroot_run(place, ("systemctl", "enable", *services))
        _show_played_boot_to_our_units(place)
        (place / "boot/grub").mkdir()
        (place / "usr/lib/firmware").mkdir()
        Installed(place).apt("install", f"linux-image-{toys.KERNELS[0]}")
        yield place


def _show_played_boot_to_our_units(place: Path) -> None:
    """Bind the played boot into the /proc that each unit of trialboot has of its own."""
    told = ((name, at) for name, at in _TELLS_KERNEL.items() if Path(at).exists())
    binds = (f"BindReadOnlyPaths=/run/played/{name}:{at}\n" for name, at in told)
    drop_in = "".join(("[Service]\n", *binds))
    for unit in _OUR_UNITS.glob("trialboot*.service"):
        # Such a /proc has none of these files, and the unit would not start.
        if "\nProcSubset=pid\n" not in unit.read_text():
            write(place, f"etc/systemd/system/{unit.name}.d/played-boot.conf", drop_in)


@contextmanager
def furnished(installed: Path, folder: Path) -> Iterator[Path]:
    """Lend a bootable root with the test CNI, for tests that need no cluster."""
    with bootable(installed, folder, _TESTCNI_FILES) as place:
        shutil.copytree(_TESTCNI, place / "usr/local/lib/testcni")
        shutil.copy(place / "usr/bin/sleep", place / f"{TOOLS[1:]}/kubelet")
        yield place


@contextmanager
def copied(original: Path, folder: Path) -> Iterator[Path]:
    """Lend a copy of a node that is switched off, with a /boot of its own."""
    command.output("sync", "--file-system", original / "boot")
    folder.mkdir(exist_ok=True)
    shutil.copy(original.parents[1] / "boot.ext4", folder)
    with roots.copy(original, folder / "copy") as place, _with_boot(place, folder):
        yield place


@contextmanager
def running(place: Path, folder: Path, name: str, switch: Switch, number: int) -> Iterator[Node]:
    """Boot a node that has the address 10.0.2.NUMBER."""
    (place / "etc/default/uplink").write_text(f"ADDRESS=10.0.2.{number}\n")
    node = Node(place, folder, name, switch)
    with closing(node.machine):
        node.boot()
        yield node


@contextmanager
def proven(joining: Path, folder: Path) -> Iterator[Path]:
    """Lend an armed node that has learned its baseline and has a known-good, switched off."""
    with copied(joining, folder) as place, Switch() as switch:
        Installed(place).hasten("baseline", 5.0)
        write(place, "etc/trialboot/trialboot.d/alone.toml", "node.enabled = false\n")
        with running(place, folder, "proven", switch, 9) as node:
            node.machine.wait_for(("trialboot", "status"), "known-good  6", timeout=120)
            node.machine.wait_for(("trialboot", "contract"), "agent: cilium-agent")
            node.shut_down()
        yield place


@contextmanager
def _with_boot(place: Path, folder: Path) -> Iterator[None]:
    """Mount a file system as /boot: GRUB writes its one-shot on none that lies on another."""
    image = folder / "boot.ext4"
    if not image.exists():
        command.output("truncate", "--size=64M", image)
        command.output("mke2fs", "-q", "-t", "ext4", image)
    try:
        command.output("mount", "-o", "loop", image, place / "boot")
    except InfrastructureError as error:
        pytest.skip(f"no loop device: {error}")
    try:
        yield
    finally:
        command.output("umount", "--lazy", place / "boot")
