"""dracut on a booted machine: it writes the next initrd into the file of the last one.

Debian's own dracut makes the initrd of the kernel that runs anew, twice: once well, and once so
that it panics. What is kept must stay what it was. On Debian 13 dracut replaces initramfs-tools,
and makes the first initrd in the run that installs it.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.vm import loaderfiles, packages, stories
from tests.vm.image import Image
from tests.vm.node import Node

pytestmark = pytest.mark.vm

PACKAGES = {"bookworm": ("dracut-core", "kpartx"), "trixie": ("dracut-core", "dracut")}
"""The package «dracut» takes initramfs-tools away; dracut(8) itself is in the other one."""
CRASH = "#!/bin/sh\necho 1 > /proc/sys/kernel/sysrq\necho c > /proc/sysrq-trigger\n"


@pytest.fixture(scope="module")
def dracut(image: Image, tmp_path_factory: pytest.TempPathFactory) -> list[Path]:
    """Debian's packages of it."""
    folder = tmp_path_factory.mktemp("dracut")
    return packages.download(folder, *PACKAGES[image.release.suite], release=image.release)


def test_dracut_rebuilds_never_overwrite_kept_initrd(node: Node, dracut: list[Path]) -> None:
    """S16: a kept initrd becomes a copy, one of dracut's is proven and kept, a bad one left."""
    initrd = f"/boot/initrd.img-{node.good}"
    stories.boot_known_good(node)
    assert _links(node, initrd) == "2"
    kept = node.kept_initrd()
    _install(node, dracut)
    assert node.sha256(initrd) != kept
    assert node.kept_initrd() == kept
    stories.reboot_into_trial(node, node.good)
    assert _by_dracut(node)
    stories.wait_blessed(node, node.good)
    node.say("the initrd that dracut made has proven itself")

    kept = node.sha256(initrd)
    assert (node.kept_initrd(), _links(node, initrd)) == (kept, "1")
    node.reboot_into(node.good)
    _assert_known_good_of_dracut(node)

    node.write("/root/crash.sh", CRASH, 0o755)
    _make_initrd(node, "--include /root/crash.sh /lib/dracut/hooks/pre-mount/00-crash.sh")
    assert node.kept_initrd() == kept
    node.reboot_into(node.good, timeout=420)
    assert "sysrq triggered crash" in node.serial().lower()
    _assert_known_good_of_dracut(node)
    stories.recover(node)
    assert node.kept_initrd() == kept
    loaderfiles.assert_default_is_whole(node, node.good)


def _install(node: Node, files: list[Path]) -> None:
    """Install dracut, and wait until its first initrd is armed; where none came, make one."""
    for file in files:
        node.write(f"/root/{file.name}", file.read_bytes())
    node.install(" ".join(f"--no-install-recommends /root/{file.name}" for file in files))
    assert _links(node, f"/boot/initrd.img-{node.good}") == "1"
    node.say("dracut is installed: the kept initrd is no longer a link to the host's")
    if node.exists("/usr/sbin/update-initramfs"):
        _make_initrd(node, "")
    else:
        node.wait_armed()


def _make_initrd(node: Node, words: str) -> None:
    """Run dracut as an administrator does, and wait until the change is armed."""
    node.exec(f"dracut --force {words} /boot/initrd.img-{node.good} {node.good}", timeout=900)
    node.wait_armed()


def _assert_known_good_of_dracut(node: Node) -> None:
    assert "trialboot.boot=" in node.command_line()
    assert _by_dracut(node)
    assert "trialboot: firmware: " in node.exec("dmesg").stdout
    node.say("the known-good entry boots the kept initrd of dracut, which runs our script")


def _by_dracut(node: Node) -> bool:
    """Ask for a unit that runs in dracut's initrds alone."""
    return "dracut-cmdline.service" in node.exec("journalctl -b --no-pager").stdout


def _links(node: Node, path: str) -> str:
    return node.exec(f"stat -c %h {path}").stdout.strip()
