"""What GRUB reads from a real XFS right after a write, and that no freeze is left behind."""

import fcntl
import os
import shutil
import signal
import subprocess
from collections.abc import Callable
from pathlib import Path
from typing import TypeVar

import pytest

from tests.host.conftest import Inside, sh
from tests.unit.boot_hosts import FEDORA_OLD, MACHINE, controlled_fedora
from tests.unit.loaders.machines import Machine, of_fedora
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.host.file_systems import file_system_journals

pytestmark = [
    pytest.mark.host,
    pytest.mark.skipif(not shutil.which("mkfs.xfs"), reason="xfsprogs is not installed"),
]

_T = TypeVar("_T")
BLOCK = "/grub2/grubenv"


class Disk:
    """A host with boot entries whose /boot is on an XFS image."""

    def __init__(self, folder: Path) -> None:
        self.made = controlled_fedora(folder / "host", saved_entry=f"{MACHINE}-{FEDORA_OLD}")
        self.boot, self.image = self.made.root / "boot", folder / "image"

    def run(self, inside: Inside, then: Callable[[Machine], _T], root: str = "/") -> _T:
        """Install and mount it; `root` is the folder of it that the mount table shows at /boot."""

        def mounted() -> _T:
            boot, image = self.boot, self.image
            # Debian 12's GRUB knows no large extent counters.
            sh(
                f"""
                truncate --size=320M {image}
                mkfs.xfs -q -i nrext64=0 {image}
                mount -o loop {image} /mnt
                cp -a {boot}/. /mnt
                umount /mnt
                mount -o loop {image} {boot}
                """
            )
            mounts = self.made.root / "proc/self/mountinfo"
            ours = f"{root} /boot rw - xfs"
            mounts.write_text(mounts.read_text().replace("/ /boot rw - ext4", ours))
            try:
                return then(of_fedora(self.made))
            finally:
                self.thaw()

        found: _T = inside(mounted)
        return found

    def thaw(self) -> bool:
        """Thaw it; return whether it was frozen."""
        argv = ["fsfreeze", "--unfreeze", str(self.boot)]
        return subprocess.run(argv, capture_output=True, check=False).returncode == 0

    def stale(self, *paths: str) -> list[str]:
        """Return the files that GRUB does not read as Linux does."""
        return [path for path in paths if self._read(path) != (self.boot / path[1:]).read_bytes()]

    def _read(self, path: str) -> bytes:
        argv = ["grub-fstest", str(self.image), "cat", path]
        return subprocess.run(argv, capture_output=True, check=False).stdout


@pytest.fixture
def disk(tmp_path: Path) -> Disk:
    return Disk(tmp_path)


def test_grub_sees_boot_files_on_xfs_right_after_they_are_written(
    inside: Inside, disk: Disk
) -> None:
    def arm(machine: Machine) -> tuple[list[str], bool, str]:
        machine.pin()
        entry = machine.boots()
        stale = disk.stale(BLOCK, f"/loader/entries/{KNOWN_GOOD}.conf", *entry.files)
        machine.loader.boot_once(EntryId(machine.new))
        return (
            stale + disk.stale(BLOCK),
            disk.thaw(),
            file_system_journals.why_grub_may_read_stale_data(machine.host, "/boot"),
        )

    assert disk.run(inside, arm) == ([], False, "")


def test_xfs_root_is_not_frozen_but_grub_still_sees_grubenv_writes(
    inside: Inside, disk: Disk
) -> None:
    def arm(machine: Machine) -> tuple[list[str], str]:
        machine.pin().boot_once(EntryId(machine.new))
        stale = disk.stale(BLOCK, f"/loader/entries/{KNOWN_GOOD}.conf")
        return stale, file_system_journals.why_grub_may_read_stale_data(machine.host, "/boot")

    stale, note = disk.run(inside, arm, root="/boot")
    assert stale == [f"/loader/entries/{KNOWN_GOOD}.conf"]
    assert "may miss a new kernel or entry" in note


def test_file_system_frozen_by_another_process_is_not_thawed(inside: Inside, disk: Disk) -> None:
    def checkpoint(machine: Machine) -> tuple[str, bool]:
        sh(f"fsfreeze --freeze {disk.boot}")
        return file_system_journals.checkpoint_file_system_journal(
            machine.host, disk.boot
        ), disk.thaw()

    assert disk.run(inside, checkpoint) == ("", True)


@pytest.mark.parametrize(
    ("victim", "number"),
    [
        ("worker", signal.SIGKILL),
        ("child", signal.SIGKILL),
        ("both", signal.SIGTERM),
        ("both", signal.SIGINT),
    ],
)
def test_signal_during_freeze_does_not_leave_file_system_frozen(
    inside: Inside, disk: Disk, monkeypatch: pytest.MonkeyPatch, victim: str, number: int
) -> None:
    real, sent = fcntl.ioctl, disk.made.root / "sent"

    def ioctl(descriptor: int, request: int, argument: int) -> None:
        real(descriptor, request, argument)
        if not sent.exists():
            sent.touch()
            worker, child = os.getppid(), os.getpid()
            for each in {"worker": [worker], "child": [child], "both": [worker, child]}[victim]:
                os.kill(each, number)

    def checkpoint(machine: Machine) -> bool:
        monkeypatch.setattr(fcntl, "ioctl", ioctl)
        ended, running = os.pipe()
        if os.fork() == 0:
            try:
                file_system_journals.checkpoint_file_system_journal(machine.host, disk.boot)
            finally:
                os._exit(0)
        os.close(running)
        os.read(ended, 1)  # until both processes have ended
        return disk.thaw()

    assert disk.run(inside, checkpoint) is False
    assert sent.exists()
