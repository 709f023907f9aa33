"""The plain way: an ordinary server that gets the README's two commands, and no setting."""

from __future__ import annotations

import time
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from tests.vm import emulation, loaderfiles, stories
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import Node, Say
from trialboot.core.baseline.baseline import STABLE_SECONDS

_SECONDS = 1500
"""Enough for a package run, a shutdown, or a trial with the default deadline."""


@contextmanager
def plainly_armed(image: Image, package: Path, folder: Path, say: Say) -> Iterator[Node]:
    """Lend a server with a watchdog, on which somebody has installed trialboot and armed it."""
    with Node(image, folder, say, hardware=Hardware(watchdog=True)) as node:
        _bring_into_service(node)
        node.install_trialboot(package)
        # On a real server the CNI has run for weeks. No baseline is learned from a young one.
        say("the CNI has to be five minutes old")
        while _age_of_cni(node) < STABLE_SECONDS:
            time.sleep(5)
        node.show("arm")
        yield node


def _bring_into_service(node: Node) -> None:
    node.boot()
    assert "panic=" not in node.command_line()
    node.exec(emulation.FAST_BOOTS)
    node.write("/etc/systemd/network/50-toynic.network", stories.TOYNIC_NETWORK)
    node.write("/etc/modules-load.d/toynic.conf", "toynic\n")
    node.exec("networkctl reload && modprobe toynic")
    node.say(f"{node.release()} runs; its NIC has the firmware {firmware(node)}")
    node.rebuild_initrd()


def _age_of_cni(node: Node) -> float:
    show = "systemctl show --value --property=ActiveEnterTimestampMonotonic testcni"
    return float(node.read("/proc/uptime").split()[0]) - int(node.exec(show).stdout) / 1e6


def firmware(node: Node) -> str:
    """Return the firmware that the NIC runs; empty if its driver has refused it."""
    return node.exec(f"cat {stories.TOYNIC_FIRMWARE}", check=False).stdout.strip()


def upgrade_and_reboot(node: Node, words: str) -> str:
    """Type `apt-get WORDS && reboot`, and return the id of the boot that this ends."""
    boot, line = node.boot_id(), f"apt-get -y {words} && reboot"
    node.say(line)
    node.exec(f"systemd-run --setenv=DEBIAN_FRONTEND=noninteractive sh -c '{line}'")
    return boot


def survive_bad_firmware(node: Node) -> None:
    """Get the first firmware update after arming, which is bad, and roll it back."""
    trial = node.wait_release(node.good, upgrade_and_reboot(node, "upgrade"), _SECONDS)
    assert not firmware(node), "the reboot has not tried the new firmware"
    node.say("the host is up, and its NIC is gone: the driver has refused the new firmware")
    node.wait_release(node.good, trial, _SECONDS)
    assert firmware(node) == "GOOD 1.0"
    node.say(f"the host has rebooted by itself; its NIC has the firmware {firmware(node)}")
    stories.recover(node)
    assert "firmware" in node.show("why")
    assert not loaderfiles.pending(node)
    loaderfiles.assert_default_is_whole(node, node.good)


def survive_dying_kernel(node: Node, fault: str) -> None:
    """Get a kernel in whose initrd the shell commands `fault` run, and come back from it."""
    stories.break_initrd(node, fault)
    before = upgrade_and_reboot(node, f"install linux-image-{node.newer}")
    node.wait_serial(f"Linux version {node.newer}", _SECONDS)
    node.say(f"{node.newer} starts")
    node.wait_release(node.good, before, _SECONDS)
    node.say(f"the host was reset, and {node.good} is up")
    stories.recover(node)
    assert "was started, and ended before" in " ".join(node.show("why").split())
    stories.assert_left_once(node)
