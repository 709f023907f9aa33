"""The watchdog in the initrd: when it is armed there, and when not, on a host that is a folder."""

import os
import subprocess
import time
import tty
from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.unit.packaging.scripts import ROOT, SILENT, run

PATH = "/usr/sbin:/usr/bin:/sbin:/bin"
PROGRAM = ROOT / "packaging/node/watchdog/trialboot-watchdog"
DEVICE = "sys/class/watchdog/watchdog0"
SWITCH = "etc/trialboot/watchdog-in-initrd"
HOLDERS = "sys/module/watchdog/holders"
CONFIGURATION = "etc/systemd/system.conf.d/50-watchdog.conf"
TAKEN_OVER = "[Manager]\nRuntimeWatchdogSec=60\n"


@pytest.fixture
def host(tmp_path: Path) -> Path:
    """A host with a hardware watchdog that systemd takes over."""
    write(tmp_path, SWITCH)
    write(tmp_path, "etc/systemd/system.conf", "[Manager]\n#RuntimeWatchdogSec=off\n")
    write(tmp_path, CONFIGURATION, TAKEN_OVER)
    write(tmp_path, f"{DEVICE}/identity", "i6300ESB timer\n")
    write(tmp_path, f"{DEVICE}/nowayout", "0\n")
    module = tmp_path / "sys/module/no_such_driver"
    module.mkdir(parents=True)
    driver = tmp_path / DEVICE / "device/driver"
    driver.mkdir(parents=True)
    (driver / "module").symlink_to(module)
    return tmp_path


def settings(host: Path) -> tuple[int, str, str]:
    return run("/bin/sh", PROGRAM, "settings", "6.12", TRIALBOOT_HOST=str(host), PATH=PATH)


@pytest.mark.parametrize(
    ("files", "is_taken"),
    [
        ({"usr/lib/systemd/system.conf.d/60-off.conf": "0"}, False),
        ({"usr/lib/systemd/system.conf.d/40-off.conf": "0"}, True),
        ({"run/systemd/system.conf.d/90-off.conf": "off"}, False),
        ({"usr/lib/systemd/system.conf.d/50-watchdog.conf": "0"}, True),
        ({"etc/systemd/system.conf.d/90-default.conf": "default"}, True),
    ],
)
def test_system_conf_drop_ins_follow_systemd_precedence(
    host: Path, files: dict[str, str], is_taken: object
) -> None:
    """Whatever folder they are in, as systemd reads them; of one name that in /etc counts."""
    for path, value in files.items():
        write(host, path, f"[Manager]\nRuntimeWatchdogSec={value}\n")
    assert (settings(host)[0] == 0) is is_taken


NOT_TAKEN_OVER = "systemd does not take it over (RuntimeWatchdogSec)"
NO_REPORT = "which driver has i6300ESB timer is not told"
DRIVER = f"{DEVICE}/device"
TOLD = "MODULE='{}' OPTION='' LIMIT={}\n"
WITH_MODULE = TOLD.format("no_such_driver", 600)


@pytest.mark.parametrize(
    ("renamed", "files", "taken", "why"),
    [
        ("", {}, WITH_MODULE, ""),
        (
            "",
            {SWITCH: "# mine\nLIMIT=60\nLIMIT=; reboot\n"},
            TOLD.format("no_such_driver", 60),
            "",
        ),
        # A driver that is built in needs no module.
        (f"{DRIVER}/driver/module", {}, TOLD.format("", 600), ""),
        # One that names no device is the one that uses the core.
        (
            *(DRIVER, {f"{HOLDERS}/{name}/x": "" for name in ("no_such_driver", "softdog")}),
            *(WITH_MODULE, ""),
        ),
        (
            DRIVER,
            {f"{HOLDERS}/{name}/x": "" for name in ("i6300esb", "iTCO_wdt")},
            "",
            NO_REPORT,
        ),
        (DRIVER, {}, "", NO_REPORT),
        # What follows could reset a healthy host.
        ("", {CONFIGURATION: f"{TAKEN_OVER}RuntimeWatchdogSec=0\n"}, "", NOT_TAKEN_OVER),
        ("", {CONFIGURATION: f"{TAKEN_OVER}WatchdogDevice=/dev/watchdog1\n"}, "", NOT_TAKEN_OVER),
        (DEVICE, {}, "", "this machine shows none"),
        (
            "",
            {f"{DEVICE}/identity": "Software Watchdog\n"},
            "",
            "Software Watchdog is no hardware",
        ),
        ("", {f"{DEVICE}/nowayout": "1\n"}, "", "it cannot be stopped once it runs (nowayout)"),
        ("", {SWITCH: "SECONDS=10\n"}, "", "SECONDS=10"),
    ],
)
def test_driver_is_added_to_initrd_only_if_systemd_can_take_over_watchdog(
    host: Path, renamed: str, files: dict[str, str], taken: str, why: str
) -> None:
    if renamed:
        (host / renamed).rename((host / renamed).with_name("watchdog7"))
    for path, text in files.items():
        write(host, path, text)
    code, told, said = settings(host)
    assert (code, told) == (0 if taken else 1, taken)
    assert why in said


# --- in the initrd ------------------------------------------------------------------------------


class Initrd:
    """A folder that looks like an initrd; its watchdog is a terminal, so that it can be read."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.watchdog, self._slave = os.openpty()
        tty.setraw(self._slave)
        os.set_blocking(self.watchdog, False)
        (root / "dev").mkdir()
        (root / "dev/watchdog0").symlink_to(os.ttyname(self._slave))
        write(root, "run/nothing")
        write(root, "proc/cmdline", "root=UUID=x ro quiet\n")
        write(root, "etc/trialboot-watchdog", "MODULE='' OPTION='' LIMIT=600\n")
        self.real = root / "real"
        write(self.real, SWITCH)
        write(self.real, CONFIGURATION, TAKEN_OVER)

    def do(self, *words: str) -> None:
        environment = {"TRIALBOOT_HOST": str(self.root), "PATH": PATH}
        words = ("/bin/sh", str(PROGRAM), *words)
        subprocess.run(words, env=environment, check=True, timeout=20)

    def heard(self) -> bytes:
        """Give what the watchdog was told since the last time."""
        time.sleep(0.3)
        try:
            return os.read(self.watchdog, 100)
        except BlockingIOError:
            return b""

    def said(self) -> str:
        log = self.root / "dev/kmsg"
        return log.read_text() if log.exists() else ""

    def keeper_runs(self) -> bool:
        keeper = (self.root / "run/trialboot-watchdog").read_text().strip()
        time.sleep(0.3)
        comm = Path(f"/proc/{keeper}/stat")
        return comm.exists() and comm.read_text().rpartition(")")[2].split()[0] != "Z"

    def keeper_ends(self) -> bool:
        """It was sent a signal; on a busy machine it takes a moment to die of it."""
        until = time.monotonic() + 10
        while self.keeper_runs() and time.monotonic() < until:
            time.sleep(0.05)
        return not self.keeper_runs()

    def close(self) -> None:
        if (self.root / "run/trialboot-watchdog").exists():
            self.do("end", str(self.real))
        os.close(self.watchdog)
        os.close(self._slave)


@pytest.fixture
def initrd(tmp_path: Path) -> Iterator[Initrd]:
    made = Initrd(tmp_path)
    yield made
    made.close()


def test_watchdog_is_armed_kept_alive_and_handed_over_to_systemd(initrd: Initrd) -> None:
    initrd.do("begin")
    assert initrd.heard() == b"\n"
    assert initrd.keeper_runs()
    initrd.do("end", str(initrd.real))
    assert initrd.keeper_ends()
    # Without the magic word it runs on.
    assert initrd.heard() == b""
    assert "runs on until systemd takes it over" in initrd.said()


@pytest.mark.parametrize("gone", [SWITCH, CONFIGURATION])
def test_watchdog_is_disarmed_if_systemd_on_real_root_would_not_take_it_over(
    initrd: Initrd, gone: str
) -> None:
    """Also in the initrd of a known-good that was kept long ago."""
    initrd.do("begin")
    assert initrd.heard() == b"\n"
    (initrd.real / gone).unlink()
    initrd.do("end", str(initrd.real))
    assert initrd.keeper_ends()
    assert initrd.heard() == b"V"
    assert "is stopped" in initrd.said()


def test_keepalive_stops_when_initrd_exceeds_time_limit(initrd: Initrd) -> None:
    write(initrd.root, "etc/trialboot-watchdog", "MODULE='' OPTION='' LIMIT=1\n")
    initrd.do("begin")
    time.sleep(5.5)
    assert initrd.keeper_ends()
    assert initrd.heard() == b"\n"
    assert "will reset this machine" in initrd.said()


@pytest.mark.parametrize("program", ["e2fsck", "cryptsetup", "askpass"])
def test_fsck_and_passphrase_prompt_do_not_count_toward_time_limit(
    initrd: Initrd, program: str
) -> None:
    write(initrd.root, "etc/trialboot-watchdog", "MODULE='' OPTION='' LIMIT=1\n")
    write(initrd.root, "proc/77/comm", f"{program}\n")
    initrd.do("begin")
    time.sleep(5.5)
    assert initrd.keeper_runs()


@pytest.mark.parametrize("line", ["ro init=/bin/sh", "ro break=mount", "ro rd.break"])
def test_watchdog_is_not_armed_when_cmdline_requests_debug_shell(
    initrd: Initrd, line: str
) -> None:
    write(initrd.root, "proc/cmdline", f"{line}\n")
    initrd.do("begin")
    assert not (initrd.root / "run/trialboot-watchdog").exists()
    initrd.do("end", str(initrd.real))
    assert initrd.heard() == b""


def test_watchdog_is_not_armed_in_crash_kernel(initrd: Initrd) -> None:
    write(initrd.root, "proc/vmcore")
    initrd.do("begin")
    assert initrd.heard() == b""


def test_missing_watchdog_device_is_silently_ignored(initrd: Initrd) -> None:
    (initrd.root / "dev/watchdog0").unlink()
    initrd.do("begin")
    initrd.do("end", str(initrd.real))
    assert initrd.said() == ""


def test_initramfs_hook_does_nothing_unless_enabled() -> None:
    if Path("/", SWITCH).exists():
        pytest.skip("this machine has asked for it")
    hook = ROOT / "packaging/node/watchdog/hooks/trialboot-watchdog"
    assert run("/bin/sh", hook) == SILENT
