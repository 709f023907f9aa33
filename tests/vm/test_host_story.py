"""A host with a data disk and a mirror: a healthy trial, one that loses disks, and an oops.

The candidates differ from the known-good by a kernel argument, so no initrd has to be made.
"""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest

from tests.vm import command, packages, stories
from tests.vm.image import Image
from tests.vm.machine import Extra, Hardware
from tests.vm.node import Node, Say, steady_disk

pytestmark = [pytest.mark.vm, pytest.mark.long]

HOST_CHECKS = ("devices", "mounts", "raids", "kernel")
DISK = "/dev/disk/by-id/virtio-"
FAULT = "fault=disks"
UNBIND_UNIT = f"""\
[Unit]
DefaultDependencies=no
Before=systemd-udevd.service systemd-udev-trigger.service
ConditionKernelCommandLine={FAULT}
[Service]
Type=oneshot
ExecStart=/bin/sh /root/unbind data right
[Install]
WantedBy=sysinit.target
"""
UNBIND = """\
for serial in "$@"; do
    disk=$(dirname "$(grep -lx "$serial" /sys/block/vd*/serial)")
    basename "$(readlink "$disk/device")" > /sys/bus/virtio/drivers/virtio_blk/unbind
done
"""
CALL, INVALID_OPCODE = b"\xe8\0\0\0\0", b"\x06"


@pytest.fixture
def server(image: Image, package: Path, tmp_path: Path, say: Say) -> Iterator[Node]:
    """A running, armed node with /data in its fstab and a RAID1 in its mdadm.conf."""
    (tmp_path / "empty").mkdir()
    packages.write_disk(tmp_path / "data", 16, tmp_path / "empty")
    command.output("truncate", "--size=16M", tmp_path / "left", tmp_path / "right")
    extras = tuple(Extra(name, tmp_path / name) for name in ("data", "left", "right"))
    (mdadm,) = packages.download(tmp_path, "mdadm", release=image.release)
    disk = steady_disk(image, package, say)
    with Node(image, tmp_path / "node", say, disk, Hardware(extras=extras)) as node:
        stories.boot_known_good(node)
        node.write("/root/mdadm.deb", mdadm.read_bytes())
        # Only unpacked: in the initrd it would assemble the array before a disk is lost.
        node.exec("dpkg-deb --fsys-tarfile /root/mdadm.deb | tar -xC / --keep-directory-symlink")
        node.exec("udevadm control --reload && mkdir -p /etc/mdadm")
        members = f"--raid-devices=2 --assume-clean {DISK}left {DISK}right"
        node.exec(f"mdadm --create /dev/md0 --name=mirror --run --level=1 {members}")
        # With a name in place of its number, the array is md127 from the next boot on.
        node.exec("mdadm --detail --scan | sed s,/md0,/md/mirror, > /etc/mdadm/mdadm.conf")
        node.exec(f"echo '{DISK}data /data ext4 nofail 0 0' >> /etc/fstab")
        node.exec("mkdir /data && systemctl daemon-reload && mount /data")
        node.exec("mkdir /by-hand && mount -t tmpfs none /by-hand")
        node.write("/root/unbind", UNBIND)
        node.write("/etc/systemd/system/unbind.service", UNBIND_UNIT)
        node.exec("systemctl enable unbind.service")
        yield node


def test_lost_disks_cause_rollback_but_oops_outside_trial_causes_no_reboot(server: Node) -> None:
    server.exec("systemctl restart systemd-sysctl.service")  # the daemon verifies after it
    baselines = "/var/lib/trialboot/contracts.json"
    assert server.wait_until(lambda: "RaidMembers" in server.read(baselines), 300)
    assert_items(server)

    reboot_with_argument(server, "harmless=1")
    server.wait_judged("steady")
    stories.wait_blessed(server, server.good)
    assert "harmless=1" in server.read("/boot/trialboot/known-good.sh")
    assert server.exists("/sys/block/md127")
    assert_host_checks_pass(server)

    stories.fall_back(server, reboot_with_argument(server, FAULT))
    stories.recover(server)
    reasons = "\n".join(stories.reasons(server))
    assert re.search(r"virtio-blk at virtio\d, virtio\d has no driver, had virtio_blk", reasons)
    assert "file system /data (ext4) is not mounted" in reasons
    assert re.search(r"RAID md\d+ \(raid1\) has 1 of 2 members in sync", reasons)
    server.show("why")

    boot = server.boot_id()
    server.exec("mount -o remount,ro /data")
    cause_oops(server)
    server.exec("systemctl restart systemd-sysctl.service")  # the daemon verifies after it
    server.wait_state("a worse verdict", lambda state: state["verdict"]["outcome"] == "worse")
    checks = last_checks(server)
    assert checks["kernel"]["reasons"] == [
        "kernel oops in this boot (taint bit 7 is set, oops_count is 1): see «journalctl -k»"
    ]
    assert checks["mounts"]["notes"] == ["file system /data (ext4) is read-only, was writable"]
    assert (server.boot_id(), server.state()["phase"]) == (boot, "recovered")


def assert_items(node: Node) -> None:
    """Check that the baseline has a line of each kind, and none for the mount made by hand."""
    baseline = node.show("contract")
    for line in (
        "device: storage virtio-blk: 4 with virtio_blk",
        "mount: /data: ext4",
        "mount: /boot/efi: vfat",
        "raid1 with 2 in sync",
        "kernel: no oops",
    ):
        assert line in baseline
    assert "/by-hand" not in baseline


def reboot_with_argument(node: Node, argument: str) -> str:
    """Add a kernel argument and reboot into its trial. Return the boot id."""
    line = f'GRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX {argument}"'
    node.exec(f"echo '{line}' >> /etc/default/grub && update-grub", timeout=600)
    node.wait_armed()
    boot = stories.reboot_into_trial(node, node.good)
    assert argument in node.command_line()
    return boot


def last_checks(node: Node) -> dict[str, Any]:
    """Return the checks of the last verdict, by name."""
    return {check["name"]: check for check in node.trial()["judged"]["checks"]}


def assert_host_checks_pass(node: Node) -> None:
    checks = last_checks(node)
    found = {name: (checks[name]["answer"], checks[name]["notes"]) for name in HOST_CHECKS}
    assert found == dict.fromkeys(HOST_CHECKS, ("pass", []))


def cause_oops(node: Node) -> None:
    """Load a copy of the toy driver whose first function runs into an invalid opcode."""
    module = node.folder / "toynic.ko"
    encoded = node.exec(f"od -An -v -tx1 /lib/modules/{node.good}/updates/toynic.ko").stdout
    code = bytes.fromhex(encoded)
    module.write_bytes(code)
    sections = command.output("readelf", "--sections", "--wide", module)
    (offset,) = re.findall(r" \.init\.text +PROGBITS +\w+ (\w+)", sections)
    # Each function begins with a call for ftrace, which the kernel checks when it loads a module.
    at = code.index(CALL, int(offset, 16)) + len(CALL)
    node.write("/root/oops.ko", code[:at] + INVALID_OPCODE + code[at + len(INVALID_OPCODE) :])
    node.exec("insmod /root/oops.ko", check=False)
    assert "invalid opcode" in node.exec("dmesg").stdout
