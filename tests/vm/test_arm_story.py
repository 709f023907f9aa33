"""An arm64 server, emulated: an upgrade is blessed, and a panic answered by GRUB."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from tests.vm import command, loaderfiles, small_machine, stories
from tests.vm import image as images
from tests.vm.hosts import HOSTS
from tests.vm.image import Image
from tests.vm.machine import Extra
from tests.vm.node import Node, Say, steady_disk
from tests.vm.releases import TRIXIE_ARM64, USUAL
from trialboot.core.architecture import lookup_architecture
from trialboot.features.rehearsal.rules.virtual_machine import (
    GuestResults,
    VirtualMachineBoot,
    build_qemu_command,
    map_failed_steps_to_errors,
    parse_guest_report,
)
from trialboot.host.run_programs import run_program_with_limits

pytestmark = [pytest.mark.vm, pytest.mark.long]

HOST = HOSTS["grub-uefi"]


@pytest.fixture(scope="session")
def image() -> Image:
    """The disk image of an arm64 machine, built on first use."""
    return images.build(TRIXIE_ARM64)


def test_arm64_good_upgrade_is_blessed_and_panic_is_rolled_back(
    fresh: Node, package: Path
) -> None:
    node = fresh
    node.assert_runs(node.good)
    node.set_up(package)
    stories.repair_cni(node)
    stories.upgrade(node)
    stories.reboot_into_trial(node)
    stories.wait_blessed(node)
    loaderfiles.assert_default_is_whole(node, node.newer)
    stories.survive_panicking_argument(node)


def test_arm64_rehearsal_recreates_node_network_in_guest(
    image: Image, package: Path, tmp_path: Path, say: Say
) -> None:
    """The node prepares the machine, which runs beside it: in it, it would be emulated twice."""
    initramfs = Extra("initramfs", tmp_path / "initramfs")
    command.output("truncate", "--size=128M", initramfs.path)
    disk = steady_disk(image, package, say, HOST)
    hardware = replace(HOST.hardware(), extras=(initramfs,))
    with Node(image, tmp_path / "node", say, disk, hardware) as node:
        stories.boot_known_good(node)
        node.write("/root/prepare.py", Path(small_machine.__file__).read_text())
        node.exec("python3 /root/prepare.py", timeout=300)
        node.exec("cat /root/cpio > /dev/disk/by-id/virtio-initramfs")
        node.power_off()
    say("the node has prepared the machine")
    guest = VirtualMachineBoot(kernel=str(image.kernel(USUAL)), initrd=str(initramfs.path))
    words = build_qemu_command(guest, str(tmp_path), lookup_architecture("aarch64"))
    run_program_with_limits(words, seconds=900, most_bytes=4096, environment={})
    report = parse_guest_report((tmp_path / "result").read_text(), "7")
    assert isinstance(report, GuestResults), (tmp_path / "console").read_text()[-3000:]
    assert any("vxlan" in step.name for step in report.steps), report
    assert not map_failed_steps_to_errors([*report.modules, *report.steps])
