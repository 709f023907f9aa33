"""An ESP behind an automount that cannot be mounted, as under a kernel without vfat.

Such a boot has to be judged like any other. systemd answers with ENODEV whoever looks behind it.
"""

import errno
import os
from pathlib import Path

import pytest

from tests.unit.daemon.desk import Desk
from tests.unit.scenarios.node import node
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.daemon.event_loop import DueTime, Loop
from trialboot.daemon.scheduler import Worker
from trialboot.daemon.snapshot_scheduler import SnapshotScheduler


class _Path(type(Path())):  # type: ignore[misc]  # it is PosixPath here
    away = "/boot/efi/"

    def stat(self, **options: bool) -> os.stat_result:
        if self.away in str(self):
            raise OSError(errno.ENODEV, os.strerror(errno.ENODEV), str(self))
        return super().stat(**options)  # type: ignore[no-any-return]


def test_watching_boot_files_causes_no_error_if_esp_cannot_be_mounted(tmp_path: Path) -> None:
    desk = Desk(_Path(tmp_path))
    for path in ("/boot/grub/grub.cfg", "/var/lib/trialboot/spool/1.ev"):
        desk.write(path, "")
    snapshots = SnapshotScheduler(desk.begins(), print)
    snapshots.watch_boot_and_package_files(Loop(), Worker("pin", DueTime(desk.host)))
    assert desk.publisher.trouble_lines == ()


def test_running_boot_set_is_identified_even_if_esp_cannot_be_mounted(tmp_path: Path) -> None:
    assert isinstance(node(_Path(tmp_path)).look().running, BootSetWithEntry)


@pytest.mark.parametrize("part", ["vmlinuz", "firmware"])
def test_inaccessible_boot_store_file_is_not_reported_as_damage(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, part: str
) -> None:
    made = node(_Path(tmp_path))
    good = made.prove().known_good
    assert good is not None
    before = made.look().damage
    monkeypatch.setattr(_Path, "away", f"/{good.fingerprint}/{part}")
    assert made.look().damage == before
