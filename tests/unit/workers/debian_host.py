"""A folder that looks like a Debian host with two kernels, GRUB, firmware and a /proc."""

import time
from collections.abc import Sequence
from dataclasses import dataclass, field
from datetime import datetime, timezone
from pathlib import Path
from typing import Any, Final

from tests.fakes import module_files
from tests.fakes.kernel_images import kernel_image, plain_image
from tests.unit.loaders.host_folder import INITRAMFS, PLAIN
from trialboot.host.host import Host

OLD: Final = "6.1.0-56-amd64"
NEW: Final = "6.12.117-amd64"
BOOT: Final = "11111111-1111-1111-1111-111111111111"
NEXT_BOOT: Final = "22222222-2222-2222-2222-222222222222"
ARGUMENTS: Final = 'root=/dev/sda2 ro "dyndbg=file x.c +p" quiet panic=10'
FIRMWARE: Final = "bnx2/bnx2-mips-09-6.2.1b.fw"


def menu_of(release: str) -> str:
    """Give a generated menu with both releases, this one on top."""
    other = OLD if release == NEW else NEW
    return PLAIN.replace(NEW, "TOP").replace(OLD, other).replace("TOP", release)


@dataclass
class Debian:
    """The host, with a clock of its own and a systemd that knows no watchdog."""

    root: Path
    clock: float = 0.0
    machine: str = "x86_64"
    ran: list[str] = field(default_factory=list)
    called: list[tuple[Any, ...]] = field(default_factory=list)
    unit_states: dict[str, str] = field(default_factory=dict)

    @property
    def host(self) -> Host:
        return Host(
            root=self.root,
            run=self._run,
            call=self._call,
            now=lambda: datetime(2026, 1, 2, 12, 30, 15, 999, tzinfo=timezone.utc),
            sleep=self._sleep,
            monotonic=lambda: self.clock,
            machine=self.machine,
        )

    def _run(self, argv: Sequence[str], **_: object) -> str:
        self.ran.append(" ".join(argv))
        return ""

    def _call(self, *words: Any, **_: object) -> Any:
        self.called.append(words)
        member, last = words[3], words[-1]
        if member == "LoadUnit":
            return f"/unit/{last}"
        if last == "ActiveState":
            return self.unit_states.get(words[1].removeprefix("/unit/"), "inactive")
        return 0

    def _sleep(self, seconds: float) -> None:
        self.clock += seconds

    def write(self, path: str, content: str | bytes) -> Path:
        """Replace a file as dpkg does: a new inode under the old name."""
        place = self.root / path.lstrip("/")
        place.parent.mkdir(parents=True, exist_ok=True)
        draft = place.with_name(f"{place.name}.dpkg-new")
        draft.write_bytes(content.encode() if isinstance(content, str) else content)
        draft.replace(place)
        return place

    def install_kernel(self, release: str, *modules: str) -> None:
        image = kernel_image if self.machine == "x86_64" else plain_image
        self.write(f"/boot/vmlinuz-{release}", image(release))
        asks = {"bnx2": (f"firmware={FIRMWARE}",)}
        files = {
            f"kernel/{name}.ko": module_files.module("license=GPL", *asks.get(name, ()))
            for name in modules or ("bnx2", "nf-tables")
        }
        module_files.install(self.root, release, files, "kernel/fs/ext4.ko\n")
        self.write(f"/boot/initrd.img-{release}", f"initrd of {release}")

    def menu(self, release: str) -> None:
        self.write("/boot/grub/grub.cfg", menu_of(release))

    def boots(
        self,
        release: str,
        *,
        boot: str = BOOT,
        command_line: str = "",
        started: float | None = None,
    ) -> None:
        """Write /proc; what is on disk by now counts as older than this boot."""
        line = command_line or f"BOOT_IMAGE=/vmlinuz-{release} {ARGUMENTS}"
        begun = int(time.time() + 3600 if started is None else started)
        self.write("/proc/version", f"Linux version {release} (debian-kernel@x) (gcc) #1 SMP\n")
        self.write("/proc/cmdline", f"{line}\n")
        self.write("/proc/stat", f"cpu  1 2 3\nbtime {begun}\nprocesses 1\n")
        self.write("/proc/uptime", "100.25 200.50\n")
        self.write("/proc/modules", "nf_tables 1 0 - Live 0x0\nbnx2 1 0 - Live 0x0\n")
        self.write("/proc/sys/kernel/random/boot_id", f"{boot}\n")
        self.write("/proc/sys/kernel/tainted", "0\n")
        self.write("/proc/self/mountinfo", "1 0 8:2 / / rw - ext4 /dev/sda2 rw\n")


def debian(root: Path, machine: str = "x86_64") -> Debian:
    """Make a host that runs OLD, its only kernel, with nothing pinned."""
    made = Debian(root, machine=machine)
    made.install_kernel(OLD)
    made.write(f"/lib/firmware/{FIRMWARE}", "firmware 1")
    made.write("/lib/firmware/other/unused.bin", "unused 1")
    made.write("/var/lib/dpkg/status", "Package: a\nStatus: install ok installed\nVersion: 1\n")
    (root / "sys/dev/block/8:2").mkdir(parents=True)
    for file in (path for path in INITRAMFS.rglob("*") if path.is_file()):
        made.write(f"/usr/lib/trialboot/initramfs/{file.relative_to(INITRAMFS)}", file.read_text())
    made.menu(OLD)
    made.boots(OLD)
    return made
