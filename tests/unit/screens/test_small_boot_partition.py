"""Updates on a /boot that holds five and a half boot sets, as 1 GiB does on Ubuntu."""

import os
from pathlib import Path

import pytest

from tests.unit.scenarios.node import ICE, NEW, OLD
from tests.unit.screens.life import Life, life
from tests.unit.screens.verdicts import SOUND

INITRD = 2 << 20
SIZE = INITRD * 11 // 2


def free_bytes(node: Life) -> int:
    files = (file.lstat() for file in node.host.path("/boot").rglob("*"))
    return SIZE - sum({file.st_ino: file.st_size for file in files}.values())


def update_firmware(node: Life, version: str, *releases: str) -> None:
    """Rebuild each initrd beside the old one, as update-initramfs does."""
    node.install_firmware({ICE: version})
    for release in releases:
        assert free_bytes(node) >= INITRD, "No space left on device"
        node.make_initrd(release, content=version * INITRD)
    node.observe_changes()


def test_previous_known_good_makes_room_for_a_kernel_and_rebuilt_initrds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node, real = life(tmp_path), os.statvfs

    def statvfs(path: Path) -> os.statvfs_result:
        if not Path(path).is_relative_to(node.host.path("/boot")):
            return real(path)
        return os.statvfs_result((1, 1, SIZE, *[free_bytes(node)] * 2, 0, 0, 0, 0, 255))

    monkeypatch.setattr(os, "statvfs", statvfs)
    node.probation_seconds = 7 * 86400
    node.arm()
    node.observe_changes()
    node.judge(SOUND)
    for version in "12":
        update_firmware(node, version, OLD, "older")
        node.observe_changes()  # the first snapshot may only have ended the guard of a probation
        node.restart()
        node.judge(SOUND)
    assert node.state()["next"]["boot_shortfall_bytes"] == 0
    node.install_next()
    update_firmware(node, "3", NEW, OLD, "older")
    assert node.state()["next"]["boot_shortfall_bytes"] > 0, "a further kernel would not fit"
