"""What a host can survive, from what its folders say."""

import math
import os
import re
import time
from pathlib import Path
from typing import Final

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.boot_hosts import FEDORA_OLD
from tests.unit.loaders.asked import protection_of
from tests.unit.loaders.host_folder import make_node
from tests.unit.loaders.machines import fedora
from trialboot.core.errors import HostError
from trialboot.core.status_enums import ProtectionLevel
from trialboot.host.file_systems.file_system_journals import checkpoint_file_system_journal
from trialboot.host.host import Host
from trialboot.loaders.grub import Grub
from trialboot.loaders.panic_and_watchdog_settings import WATCHDOG_IN_INITRD, read_watchdog_timeout

FUTURE: Final = time.time() + 86400
MOUNTS = "22 1 8:2 / / rw - {} /dev/sda2 rw\n23 22 0:5 / /proc rw - proc proc rw\n"


def node_host(root, *, file_system="ext4", usec=30_000_000):
    node = make_node(root)

    def call(*_):
        if usec < 0:
            raise HostError("no bus")
        return usec

    node.write("/proc/self/mountinfo", MOUNTS.format(file_system))
    node.write("/proc/cmdline", "BOOT_IMAGE=/vmlinuz ro panic=10\n")
    node.write("/sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n")
    node.write(WATCHDOG_IN_INITRD, "SECONDS=120\n")
    for initrd in (root / "boot").glob("initrd*"):
        os.utime(initrd, (FUTURE, FUTURE))
    return folder_host(root, call=call)


def test_plain_partition_with_panic_and_watchdog_gives_full_protection(tmp_path):
    found = protection_of(Grub(node_host(tmp_path)))
    assert (found.level, found.reasons) == (ProtectionLevel.FULL, ())


def test_missing_hmac_of_running_kernel_is_an_obstacle_only_until_one_is_kept(tmp_path):
    machine = fedora(tmp_path)
    write(tmp_path, "/proc/cmdline", f"BOOT_IMAGE=/vmlinuz-{FEDORA_OLD} ro fips=1\n")
    write(tmp_path, f"/boot/.vmlinuz-{FEDORA_OLD}.hmac", "")
    assert "would halt in FIPS mode" in " ".join(protection_of(machine.loader).reasons)
    assert "FIPS" not in " ".join(protection_of(machine.pin()).reasons)


def test_protection_is_panic_only_without_watchdog_in_initrd(tmp_path):
    host = node_host(tmp_path)
    for initrd in (tmp_path / "boot").glob("initrd*"):
        os.utime(initrd, (1, 1))
    found = protection_of(Grub(host))
    assert found.level is ProtectionLevel.PANIC_ONLY
    assert found.reasons == ("the initrd starts no watchdog: an early hang needs a manual reset",)
    (tmp_path / WATCHDOG_IN_INITRD.lstrip("/")).unlink()
    assert protection_of(Grub(host)).level is ProtectionLevel.PANIC_ONLY


WATCHDOG = "/sys/class/watchdog/watchdog0/identity"


@pytest.mark.parametrize(
    ("path", "content", "level", "why"),
    [
        (WATCHDOG, "Software Watchdog\n", ProtectionLevel.PANIC_ONLY, ""),
        ("/proc/self/mountinfo", MOUNTS.format("btrfs"), ProtectionLevel.NONE, "btrfs"),
        ("/proc/self/mountinfo", MOUNTS.format("zfs"), ProtectionLevel.NONE, "zfs"),
        ("/proc/self/mountinfo", MOUNTS.format("f2fs"), ProtectionLevel.NONE, "f2fs"),
        ("/sys/devices/sda/sda2/dm/uuid", "LVM-abc\n", ProtectionLevel.NONE, "through lvm"),
        (
            "/sys/devices/sda/sda2/dm/uuid",
            "CRYPT-LUKS2-abc\n",
            ProtectionLevel.NONE,
            "through crypt",
        ),
        ("/sys/devices/sda/sda2/dm/name", "x\n", ProtectionLevel.NONE, "through device mapper"),
        ("/sys/devices/sda/sda2/md/level", "raid1\n", ProtectionLevel.NONE, "through md"),
        ("/sys/devices/sda/md/level", "raid1\n", ProtectionLevel.NONE, "through md"),
    ],
)
def test_each_missing_safeguard_lowers_protection_with_reason(tmp_path, path, content, level, why):
    host = node_host(tmp_path)
    write(tmp_path, path, content)
    found = protection_of(Grub(host))
    assert found.level is level
    assert why in found.reasons[0]


@pytest.mark.parametrize("line", ["ro quiet", "ro panic=0", "ro panic=x"])
def test_lack_of_panic_argument_in_this_boot_is_no_risk_of_a_trial(tmp_path, line):
    host = node_host(tmp_path)
    write(tmp_path, "/proc/cmdline", line)
    found = protection_of(Grub(host))
    assert (found.level, found.reasons) == (ProtectionLevel.FULL, ())
    assert "running command line" in found.this_boot_only[0]


@pytest.mark.parametrize("usec", [0, -1])
def test_unarmed_watchdog_gives_panic_only_protection(tmp_path, usec):
    found = protection_of(Grub(node_host(tmp_path, usec=usec)))
    assert found.level is ProtectionLevel.PANIC_ONLY
    assert "RuntimeWatchdogSec" in found.reasons[0]


def test_protection_is_none_if_host_data_is_unreadable(tmp_path):
    host = node_host(tmp_path)
    (tmp_path / "sys/dev/block/8:2").unlink()
    (tmp_path / "proc/cmdline").unlink()
    (tmp_path / "sys/class/watchdog/watchdog0/identity").unlink()
    (tmp_path / "sys/class/watchdog/watchdog0/identity").mkdir()
    found = protection_of(Grub(host))
    assert found.level is ProtectionLevel.NONE
    assert len(found.reasons) == 3
    (tmp_path / "proc/self/mountinfo").write_text("29 1 0:25 / /\n\nx - y", encoding="utf-8")
    assert "no mount" in protection_of(Grub(host)).reasons[0]
    (tmp_path / "proc/self/mountinfo").unlink()
    assert "mountinfo" in protection_of(Grub(host)).reasons[0]


def test_watchdog_with_non_utf8_identity_is_accepted(tmp_path):
    host = node_host(tmp_path)
    identity = tmp_path / "sys/class/watchdog/watchdog0/identity"
    identity.unlink()
    identity.write_bytes(b"caf\xe9\n")
    assert protection_of(Grub(host)).level is ProtectionLevel.FULL


def test_xfs_adds_note_without_lowering_protection(tmp_path):
    found = protection_of(Grub(node_host(tmp_path, file_system="xfs")))
    assert found.level is ProtectionLevel.FULL
    assert "xfs" in found.notes[0]
    assert protection_of(Grub(node_host(tmp_path / "b", file_system="vfat"))).notes == ()


def test_failed_flush_of_filesystem_journal_returns_explanation():
    assert "could not be checkpointed" in checkpoint_file_system_journal(Host(), Path("/proc"))


def test_boot_folder_is_not_frozen_for_journal_flush_if_it_is_no_mount_point(tmp_path):
    host = folder_host(tmp_path)
    host.path("/boot").mkdir()
    host.path("/proc/self").mkdir(parents=True)
    host.path("/proc/self/mountinfo").write_text("23 22 8:2 / /boot rw - xfs /dev/sda2 rw\n")
    assert "no file system of its own" in checkpoint_file_system_journal(host, host.path("/boot"))


@pytest.mark.parametrize(
    ("version", "seconds"),
    [("249.11-0ubuntu3.16", 0.0), ("250", math.inf), ("257.9-1~deb13u1", math.inf), ("", 0.0)],
)
def test_infinite_watchdog_timeout_means_disabled_before_systemd_250(tmp_path, version, seconds):
    def call(*words):
        return version if words[-1] == "Version" else (1 << 64) - 1

    assert read_watchdog_timeout(folder_host(tmp_path, call=call)) == seconds


def test_only_main_initrd_decides_whether_watchdog_starts_early(tmp_path):
    host = node_host(tmp_path)
    menu = host.path("/boot/grub/grub.cfg")
    text = re.sub(r"(initrd\t\S+)", r"\1 /tuned-initrd.img", menu.read_text())
    menu.write_text(text)
    (tmp_path / "boot/tuned-initrd.img").write_text("new")
    assert protection_of(Grub(host)).level is ProtectionLevel.FULL
    for initrd in (tmp_path / "boot").glob("initrd*"):
        os.utime(initrd, (1, 1))
    assert "the initrd starts no watchdog" in str(protection_of(Grub(host)).reasons)


def test_watchdog_timeout_is_converted_to_seconds(tmp_path):
    assert read_watchdog_timeout(node_host(tmp_path, usec=90_000_000)) == pytest.approx(90)
