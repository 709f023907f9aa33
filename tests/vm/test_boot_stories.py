"""Stories of boots that no daemon of ours sees, that no packet reaches, or that no loader made.

Emergency mode, a start that never ends, kexec, a human at the menu, and a hang before userspace.
As all stories, each on a fresh overlay of one image, on a really booted machine.
"""

from __future__ import annotations

import time
from contextlib import suppress
from pathlib import Path

import pytest

from tests.vm import stories
from tests.vm.errors import AgentGone, CommandFailed
from tests.vm.image import Image
from tests.vm.machine import Hardware
from tests.vm.node import CONFIGURATION, Node, Say, steady_disk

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


def test_trial_stuck_in_emergency_mode_is_rolled_back(node: Node) -> None:
    """S8: local-fs.target fails on the candidate; trialbootd never starts."""
    stories.boot_known_good(node)
    # What a mandatory file system that the candidate cannot mount does to a boot.
    stories.spoil_start(node, "local-fs.target", "/bin/false")
    stories.upgrade(node)
    left = node.begin_reboot()
    node.wait_serial("this boot is a trial, and it is stuck", 300)
    node.say("the candidate is in emergency mode, and says what will be done")
    node.wait_release(node.good, left, timeout=400)
    assert "trialboot.boot=" in node.command_line()
    node.say("back on the known-good")
    state = node.wait_phase("recovered")
    assert [c["release"] for c in state["condemned"]] == [node.newer]
    assert state["counters"].get("reboots", 0) == 0  # none that a verdict asked for
    serial = node.serial()
    assert "Emergency Mode" in serial
    assert "systemctl stop trialboot-standstill.service" in serial
    assert serial.count("rebooting into the known-good") == 1
    stories.assert_left_once(node)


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


# All is up, and no packet arrives: as a driver does that lost its interrupts, or a broken switch.
DEAF = """\
[Unit]
BindsTo=sys-subsystem-net-devices-eth0.device
After=sys-subsystem-net-devices-eth0.device
ConditionKernelVersion=7.*
[Service]
Type=oneshot
ExecStart=/usr/sbin/tc qdisc add dev eth0 ingress
ExecStart=/usr/sbin/tc filter add dev eth0 ingress pref 1 matchall action drop
[Install]
WantedBy=multi-user.target
"""


def test_candidate_dropping_all_incoming_packets_is_rolled_back(node: Node) -> None:
    """S9: bond and cards say «up», the CNI has made everything, and nothing passes."""
    stories.boot_known_good(node)
    stories.repair_cni(node)
    node.write("/etc/systemd/system/deaf.service", DEAF)
    node.exec("systemctl enable deaf.service")
    node.exec(f"sed -i 's/^deadline_seconds = .*/deadline_seconds = 90/' {CONFIGURATION}")
    stories.upgrade(node)
    trial = stories.reboot_into_trial(node)
    stories.fall_back(node, trial)
    stories.recover(node)
    told = stories.reasons(node)
    assert told[0] == "gateway 10.0.2.2 does not answer on eth0, it did before"
    assert not any("tcni" in reason for reason in told), told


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


def test_watchdog_resets_candidate_hanging_in_initrd(
    image: Image, package: Path, tmp_path: Path, say: Say
) -> None:
    """S11: a healthy boot hands the watchdog over to systemd; a candidate that hangs is reset."""
    hardware = Hardware(watchdog=True)
    with Node(image, tmp_path / "node", say, steady_disk(image, package, say), hardware) as node:
        stories.boot_known_good(node)
        assert "i6300ESB" in node.read("/sys/class/watchdog/watchdog0/identity")
        # The operator's wish, with times that a test can wait for.
        stories.feed_watchdog(node)
        node.write("/etc/trialboot/watchdog-in-initrd", "SECONDS=30\nLIMIT=20\n")
        _hand_over(node)
        _hang(node)


def _hand_over(node: Node) -> None:
    """The initrd that arms it is a change like any other: it is tried, and blessed."""
    node.exec(f"update-initramfs -u -k {node.good}", timeout=400)
    node.wait_phase("armed")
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


def _hang(node: Node) -> None:
    stories.break_initrd(node, stories.HANG)
    stories.upgrade(node)
    left = node.begin_reboot()
    node.wait_serial(stories.HANGS, 240)
    node.say("the candidate hangs in its initrd")
    node.wait_release(node.good, left, timeout=420)
    node.say("the watchdog has reset the machine: it is back on the known-good")
    state = node.wait_phase("recovered")
    assert [c["release"] for c in state["condemned"]] == [node.newer]
    assert "the watchdog will reset this machine" in node.serial()
    stories.assert_left_once(node)
