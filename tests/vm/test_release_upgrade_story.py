"""An armed machine goes from Debian 12 to 13 in one run, and boots Debian 13's kernel on trial."""

from __future__ import annotations

import re
from pathlib import Path

import pytest

from tests.system import next_release
from tests.vm import image as images
from tests.vm import loaderfiles, packages, stories
from tests.vm.machine import Extra, Hardware
from tests.vm.node import Node, Say, steady_disk
from tests.vm.releases import BOOKWORM, TRIXIE

pytestmark = [pytest.mark.vm, pytest.mark.long]

KERNEL = "linux-image-cloud-amd64"
UPGRADE = f"""\
systemd-run --quiet --unit=upgrade --setenv=DEBIAN_FRONTEND=noninteractive \\
    --property=StandardOutput=file:/root/upgrade.log --property=StandardError=inherit \\
    apt-get -o Dpkg::Options::=--force-confold -y full-upgrade {KERNEL}
"""
"""A unit of its own, for the guest's agent is upgraded too, and restarted."""


def test_armed_host_upgrades_to_debian_13_and_new_kernel_is_blessed(
    package: Path, tmp_path: Path, say: Say
) -> None:
    """Its kernel, its GRUB, its systemd and the Python below the daemon change in one run."""
    image = images.build(BOOKWORM)
    begin = steady_disk(image, package, say)
    status = tmp_path / "status"
    with Node(image, tmp_path / "asked", say, begin) as node:
        node.boot()
        status.write_text(node.read("/var/lib/dpkg/status"))
    # What this machine's full upgrade wants: it has no network.
    disk = Extra("next", tmp_path / "next.ext4", read_only=True)
    packages.write_disk(disk.path, 1024, next_release.repository(status, TRIXIE, KERNEL))
    with Node(image, tmp_path / "node", say, begin, Hardware(extras=(disk,))) as node:
        stories.boot_known_good(node)
        node.exec("mkdir /next && mount /dev/disk/by-id/virtio-next /next")
        node.write("/etc/apt/sources.list", "deb [trusted=yes] file:/next ./\n")
        node.exec("apt-get -q update")
        say(f"apt-get full-upgrade {KERNEL}")
        _upgrade(node)
        assert node.read("/etc/debian_version").startswith("13.")
        assert node.exec("dpkg --audit").stdout == ""
        say("Debian 13 is installed")

        node.wait_armed()
        told = node.show("next")
        new = re.search(rf"{re.escape(node.good)} → (\S+\+deb13\S*-amd64)", told)
        assert new, told
        assert node.default_release() == node.good

        stories.reboot_into_trial(node, new[1])
        stories.wait_blessed(node, new[1])
        loaderfiles.assert_default_is_whole(node, new[1])
        node.reboot_into(new[1])
        assert "trialboot.boot=" in node.command_line()
        say("rebooted: the known-good is Debian 13's")


def _upgrade(node: Node) -> None:
    """Upgrade to the end of the run. While libc and systemd change, commands may fail."""
    node.exec(UPGRADE)

    def ended() -> str:
        found = node.exec("systemctl is-active upgrade.service", check=False).stdout.strip()
        return found if found in {"inactive", "failed"} else ""

    found = node.wait_until(ended, 3600)
    assert found, "the upgrade does not end"
    assert found == "inactive", node.read("/root/upgrade.log")[-3000:]
