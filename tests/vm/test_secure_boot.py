"""Secure Boot: the incident on a machine that starts nothing unsigned, and what differs there.

Debian's own chain, from Microsoft's keys in the firmware: shim, GRUB and kernels as Debian signed
them. docs/operations/secure-boot.md says what was seen here.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.vm import command, loaderfiles, packages, stories
from tests.vm.disklayout import ROOT_UUID
from tests.vm.node import Node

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


def test_secure_boot_host_rolls_back_after_cni_failure_or_bad_signature(
    node: Node, signed: Path
) -> None:
    """S12: known-good, candidate, way back and a kernel whose signature is broken."""
    _install_chain(node, signed)
    node.say("shim and GRUB as Debian signed them are on the ESP; Secure Boot is switched on")
    node.start(firmware="secure")
    node.wait_agent(timeout=600)
    _assert_locked_down(node)
    node.wait_sound()
    node.say("its network is proven: our readers of eBPF work under the kernel's lockdown")

    stories.upgrade(node)
    trial = stories.reboot_into_trial(node)
    assert "Secure boot enabled" in node.exec("dmesg").stdout
    assert not node.grubenv().get("next_entry")
    node.say("the one-shot was cleared by the signed GRUB: it writes its environment block")
    stories.fall_back(node, trial)
    stories.recover(node)
    loaderfiles.assert_default_is_whole(node, node.good)

    _break_signature(node)
    node.say("GRUB said:")
    for line in node.serial().splitlines():
        if line.startswith("error:"):
            node.say(f"  {line}")


def _install_chain(node: Node, signed: Path) -> None:
    node.boot()
    node.exec("mountpoint -q /boot/efi || mount /dev/vda1 /boot/efi")
    for source, target in FILES.items():
        # The guest's agent takes no more than so many bytes at once.
        content = (signed / source).read_bytes()
        node.write(target, content[: 1 << 20])
        for at in range(1 << 20, len(content), 1 << 20):
            node.exec(f"cat >> {target}", given=content[at : at + (1 << 20)])
        assert node.exec(f"stat -c %s {target}").stdout.strip() == str(len(content))
    node.write("/boot/efi/EFI/debian/grub.cfg", STUB)
    node.exec("umount /boot/efi")
    node.power_off()


def _assert_locked_down(node: Node) -> None:
    node.assert_runs(node.good)
    assert loaderfiles.efi_variable(node, f"SecureBoot-{loaderfiles.GLOBAL}") == "01"
    kernel_log = node.exec("dmesg").stdout
    assert "Secure boot enabled" in kernel_log
    assert "[integrity]" in node.read("/sys/kernel/security/lockdown")
    node.say("Secure Boot is on, and the kernel is locked down (integrity)")
    assert "trialboot.boot=" in node.command_line()
    assert "trialboot: firmware: " in kernel_log
    node.say("the kept kernel's signature is accepted, and the second initrd is taken")
    refused = node.exec("insmod /lib/modules/*/updates/toynic.ko", check=False)
    assert refused.code != 0
    node.say(f"an unsigned module is refused: {refused.stderr.strip()}")


def _break_signature(node: Node) -> None:
    """Boot a kernel once that is shorter than what was signed: the known-good comes up."""
    node.exec(f"truncate -s -4096 /boot/vmlinuz-{node.newer}")
    stories.choose_once(node, node.newer)
    starts = node.starts_of(node.newer)
    node.reboot_into(node.good, timeout=420)
    assert "trialboot.boot=" in node.command_line()
    assert node.starts_of(node.newer) == starts
    node.say("a kernel whose signature is broken is not started; GRUB fell back to the known-good")
