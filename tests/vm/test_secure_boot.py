"""Secure Boot: trials on a machine that starts nothing unsigned.

Debian's own chain, from Microsoft's keys in the firmware: shim, GRUB and kernels as Debian signed
them. docs/operations/platforms.md says what was seen here.
"""

from __future__ import annotations

import base64
import re
from collections.abc import Callable
from pathlib import Path

import pytest

from tests.vm import atrest, command, emulation, loaderfiles, packages, stories
from tests.vm.disklayout import ROOT_UUID
from tests.vm.hosts import BASE
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import Node, Say

pytestmark = pytest.mark.vm

# What grub-install puts beside a signed GRUB, whose own folder is fixed.
STUB = f"""\
search.fs_uuid {ROOT_UUID} root
set prefix=($root)/boot/grub
configfile $prefix/grub.cfg
"""
FILES = {
    "usr/lib/shim/shimx64.efi.signed": "/boot/efi/EFI/BOOT/BOOTX64.EFI",
    "usr/lib/grub/x86_64-efi-signed/grubx64.efi.signed": "/boot/efi/EFI/BOOT/grubx64.efi",
}


@pytest.fixture(scope="module")
def signed(tmp_path_factory: pytest.TempPathFactory) -> Path:
    """Debian's signed shim and GRUB, unpacked."""
    folder = tmp_path_factory.mktemp("signed")
    for package in packages.download(folder, "shim-signed", "grub-efi-amd64-signed"):
        command.output("dpkg-deb", "-x", package, folder / "tree")
    return folder / "tree"


@pytest.fixture
def secure(
    image: Image, package: Path, signed: Path, tmp_path: Path, say: Say
) -> Callable[..., Node]:
    """Makes the armed node with Debian's signed chain, after a script at rest. Still off."""

    def make(script: str = "", switch: str = "") -> Node:
        hardware = Hardware(firmware="secure", serial_number=switch)
        disk = stories.armed_disk(image, package, say)
        node = Node(image, tmp_path / "node", say, disk, hardware)
        prepare = _chain_script(signed) + emulation.FAST_LOCKED_DOWN_BOOTS
        atrest.change(node, BASE, prepare + script.format(release=node.newer))
        return node

    return make


def _chain_script(signed: Path) -> str:
    """Return shell commands that put shim, GRUB and its stub on the ESP."""
    files = {target: (signed / source).read_bytes() for source, target in FILES.items()}
    files["/boot/efi/EFI/debian/grub.cfg"] = STUB.encode()
    return "mkdir -p /boot/efi/EFI/debian\n" + "".join(
        f"base64 -d > {target} << 'FILE'\n{base64.encodebytes(content).decode()}FILE\n"
        for target, content in files.items()
    )


def test_good_upgrade_is_blessed(secure: Callable[..., Node]) -> None:
    """Our readers of eBPF work under the kernel's lockdown, and the kept kernel is accepted."""
    with secure(stories.GOOD_CNI) as node:
        node.boot()
        node.assert_runs(node.newer)
        _assert_locked_down(node)
        assert not node.grubenv().get("next_entry"), "the signed GRUB writes its block"
        stories.wait_blessed(node)
        loaderfiles.assert_default_is_whole(node, node.newer)
        stories.reboot_into_blessed(node)


def test_panic_is_rolled_back(secure: Callable[..., Node]) -> None:
    with secure(switch="panic-early") as node:
        node.boot()
        node.assert_runs(node.good)
        _assert_locked_down(node)
        assert node.exec("insmod /lib/modules/*/updates/toynic.ko", check=False).code != 0
        stories.assert_panic_was_answered(node)


def test_kernel_with_broken_signature_is_not_started(secure: Callable[..., Node]) -> None:
    with secure("truncate -s -4096 /boot/vmlinuz-{release}") as node:
        node.boot()
        node.assert_runs(node.good)
        assert "trialboot.boot=" in node.command_line()
        assert node.starts_of(node.newer) == 0
        assert re.search("(?m)error: .*signature", node.serial())


def _assert_locked_down(node: Node) -> None:
    assert loaderfiles.efi_variable(node, f"SecureBoot-{loaderfiles.GLOBAL}") == "01"
    assert "Secure boot enabled" in node.exec("dmesg").stdout
    assert "[integrity]" in node.read("/sys/kernel/security/lockdown")
