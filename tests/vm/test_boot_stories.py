"""Stories of unusual boots: a start that never ends, kexec, a human at the menu, a watchdog."""

from __future__ import annotations

import time
from contextlib import suppress
from pathlib import Path

import pytest

from tests.vm import stories
from tests.vm.errors import AgentGone, CommandFailed
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import Node, Say, steady_disk

pytestmark = pytest.mark.vm

# kexec-tools is not in the guest: the two calls that it makes. kexec_file_load(2), reboot(2).
KEXEC = """\
import ctypes, os, sys
libc = ctypes.CDLL(None, use_errno=True)
kernel, initrd = (os.open(path, os.O_RDONLY) for path in sys.argv[1:3])
line = sys.argv[3].encode() + b"\\0"
if libc.syscall(320, kernel, initrd, len(line), line, 0):
    sys.exit(os.strerror(ctypes.get_errno()))
os.sync()
open("/proc/sysrq-trigger", "w").write("u")
libc.syscall(169, 0xfee1dead, 672274793, 0x45584543, None)
"""


def test_trial_is_rolled_back_even_if_network_online_is_never_reached(node: Node) -> None:
    """S9: network-online.target, which trialbootd is ordered after, is never reached."""
    stories.boot_known_good(node)
    # As a wait-online without a limit, on a candidate whose network does not come up.
    stories.spoil_start(node, "network-online.target", "/bin/sleep infinity")
    stories.upgrade(node)
    trial = stories.reboot_into_trial(node)
    node.wait_state("the daemon runs on the candidate", lambda s: s["boot"] == trial)
    assert "spoiler.service" in node.exec("systemctl list-jobs --no-legend").stdout
    said = node.exec("journalctl -b -o cat -u trialboot-late-start.service").stdout
    assert "trialbootd.service is started now" in said
    node.say("trialbootd was started although network-online.target is still waited for")
    stories.fall_back(node, trial)
    stories.recover(node)
    stories.assert_left_once(node)


def test_manual_kexec_into_candidate_is_not_treated_as_trial(node: Node) -> None:
    """S10: under an armed trial the very candidate is started by kexec, with its entry's line."""
    stories.boot_known_good(node)
    stories.upgrade(node)
    _kexec(node, node.newer)
    node.say("kexec has started the candidate")
    state = node.wait_judged()
    assert state["verdict"]["outcome"] != "sound"
    assert state["phase"] == "armed"
    assert not state["condemned"]
    assert any("kexec" in moment["text"] for moment in node.trial()["story"])
    assert node.once_kernel() == f"/boot/vmlinuz-{node.newer}"
    assert node.default_release() == node.good
    node.say("nothing was concluded: the trial is still to come")
    stories.reboot_into_trial(node)
    node.wait_phase("trial")
    node.say("and it comes")


def _kexec(node: Node, release: str) -> None:
    """Start the kernel of an entry of GRUB's without GRUB."""
    menu = node.read("/boot/grub/grub.cfg")
    kernel = f"/boot/vmlinuz-{release}"
    words = next(line.split() for line in menu.splitlines() if f"linux\t{kernel}" in line)
    line = " ".join([f"BOOT_IMAGE={kernel}", *words[2:]])
    node.write("/root/kexec.py", KEXEC)
    left = node.boot_id()
    with suppress(AgentGone, CommandFailed):
        files = f"{kernel} /boot/initrd.img-{release}"
        node.exec(f"python3 /root/kexec.py {files} '{line}'", timeout=60)
    node.wait_release(release, left)
    assert int(node.read("/proc/sys/kernel/bootloader_type")) >> 4 == 0xD
    assert node.command_line() == line


def test_choosing_known_good_in_boot_menu_does_not_fail_candidate(armed: Node) -> None:
    """S12: somebody at the console takes our entry while the candidate is to boot once."""
    armed.start()
    _take_the_first_entry(armed)
    armed.say("at the menu: Home, Return")
    armed.wait_agent()
    armed.assert_runs(armed.good)
    assert "trialboot.instead=picked" in armed.command_line()
    assert not armed.wait_judged("armed")["condemned"]
    said = armed.exec("journalctl -b -o cat -t trialboot").stdout
    assert "was picked in the boot menu" in said
    assert armed.starts_of(armed.newer) == 0
    armed.say("respected: nothing is condemned, and the candidate is armed again")
    stories.reboot_into_trial(armed)


def _take_the_first_entry(node: Node) -> None:
    """Press keys until a kernel starts: the menu is there for a second, and says not when."""
    until = time.monotonic() + 120
    while "Linux version" not in node.serial():
        assert time.monotonic() < until, "no kernel has started"
        if "GRUB" in node.serial():
            for key in ("home", "ret"):
                node.qmp("send-key", keys=[{"type": "qcode", "data": key}])
                time.sleep(0.3)
        time.sleep(0.05)


def test_healthy_boot_hands_watchdog_over_from_initrd_to_systemd(
    image: Image, package: Path, tmp_path: Path, say: Say
) -> None:
    hardware = Hardware(watchdog=True)
    with Node(image, tmp_path / "node", say, steady_disk(image, package, say), hardware) as node:
        stories.boot_known_good(node)
        assert "i6300ESB" in node.read("/sys/class/watchdog/watchdog0/identity")
        # The operator's wish, with times that a test can wait for.
        stories.feed_watchdog(node)
        node.write("/etc/trialboot/watchdog-in-initrd", "SECONDS=30\nLIMIT=20\n")
        _hand_over(node)


def _hand_over(node: Node) -> None:
    """The initrd that arms it is a change like any other: it is tried, and blessed."""
    node.exec(f"update-initramfs -u -k {node.good}", timeout=400)
    node.wait_armed()
    trial = stories.reboot_into_trial(node, node.good)
    kernel_log = node.exec("dmesg").stdout
    assert "trialboot: the watchdog is started" in kernel_log
    assert "trialboot: the watchdog runs on until systemd takes it over" in kernel_log
    assert node.read("/sys/class/watchdog/watchdog0/state").strip() == "active"
    assert node.read("/sys/class/watchdog/watchdog0/timeout").strip() == "60"
    stories.wait_blessed(node, node.good)
    # Far longer than the 30 seconds for which it was armed in the initrd, and no reset.
    assert float(node.read("/proc/uptime").split()[0]) > 60
    assert node.boot_id() == trial
    node.say("systemd has taken the watchdog over; the boot is blessed")
