"""doctor --set and --unset: on request, a file each, taken back where it does not come out."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import pytest

from tests.unit.boot_hosts import fedora, protected, systemd_boot
from tests.unit.cli.shell import Shell
from tests.unit.loaders.host_folder import PLAIN
from trialboot.core.errors import HostError
from trialboot.loaders.safety_facts import WATCHDOG_IN_INITRD
from trialboot.writers.dropins import DROP_INS, DoctorSetting

PANIC: Final = DROP_INS[DoctorSetting.PANIC].path
WATCHDOG: Final = DROP_INS[DoctorSetting.WATCHDOG].path
EARLY: Final = DROP_INS[DoctorSetting.WATCHDOG_IN_INITRD].path
BARE: Final = PLAIN.replace(" panic=10", "")


class Machine(Shell):
    """A GRUB host whose grub-mkconfig reads the drop-in."""

    obeys = True
    """Nothing replaces GRUB_CMDLINE_LINUX after our file."""
    refuse = ""
    runtime = 0

    def __init__(self, root: Path) -> None:
        super().__init__(protected(root))
        self.ran: list[str] = []
        self.write("/boot/grub/grub.cfg", BARE)

    def has(self, path: str) -> bool:
        return self.host.exists(path)

    def menu(self) -> str:
        return (self.root / "boot/grub/grub.cfg").read_text()

    def cli(self, *argv: str) -> int:
        return self.run("doctor", *argv)

    def _call(self, *words: Any, **_: Any) -> Any:
        return self.runtime if words[-1] == "RuntimeWatchdogUSec" else 0

    def _run(self, argv: Sequence[str], **_: object) -> str:
        self.ran.append(argv[0])
        if argv[0] == self.refuse:
            raise HostError(f"«{argv[0]}» exited with 1")
        if argv[0] == "grub-mkconfig":
            self.write(argv[2], PLAIN if self.obeys and self.has(PANIC) else BARE)
        return ""

    def with_watchdog(self) -> None:
        self.write("/sys/class/watchdog/watchdog0/identity", "iTCO_wdt\n")


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


# --- panic= -------------------------------------------------------------------------------------


@pytest.mark.parametrize("dracut", [True, False])
def test_dracut_host_is_warned_that_panic_does_not_cover_a_lost_root(
    machine: Machine, *, dracut: bool
) -> None:
    if dracut:
        machine.write("/usr/bin/dracut", "")
    assert machine.cli("--set", "panic") == 0
    assert ("rd.emergency=reboot" in machine.err) is dracut


def test_panic_is_set_in_a_file_of_its_own_and_the_menu_made_anew(machine: Machine) -> None:
    assert machine.cli("--set", "panic") == 0
    assert machine.has(PANIC)
    assert machine.menu() == PLAIN
    said = machine.err
    assert f"written: {PANIC}" in said
    assert "the next boot is a trial" in said
    assert machine.cli("--unset", "panic") == 0
    assert not machine.has(PANIC)
    assert machine.menu() == BARE


def test_what_is_set_already_is_not_set_twice(machine: Machine) -> None:
    machine.write("/boot/grub/grub.cfg", PLAIN)
    assert machine.cli("--set", "panic") == 0
    assert "nothing to do" in machine.err
    assert not machine.has(PANIC)
    assert machine.ran == []


def test_what_does_not_come_out_is_taken_back(machine: Machine) -> None:
    machine.obeys = False
    assert machine.cli("--set", "panic") == 74
    assert "another file sets GRUB_CMDLINE_LINUX after ours" in machine.err
    assert not machine.has(PANIC)
    assert machine.menu() == BARE


@pytest.mark.parametrize("command", ["grub-mkconfig", "grub-script-check"])
def test_where_the_menu_cannot_be_made_nothing_has_changed(machine: Machine, command: str) -> None:
    machine.refuse = command
    assert machine.cli("--set", "panic") == 74
    assert f"«{command}» exited with 1" in machine.err
    assert not machine.has(PANIC)
    assert machine.menu() == BARE


def test_a_setting_stays_where_the_menu_cannot_be_made_without_it(machine: Machine) -> None:
    machine.cli("--set", "panic")
    machine.refuse = "grub-mkconfig"
    assert machine.cli("--unset", "panic") == 74
    assert machine.has(PANIC)
    assert machine.menu() == PLAIN


@pytest.mark.parametrize("make", [fedora, systemd_boot])
def test_a_command_line_that_is_not_ours_is_proposed_for(shell: Shell, make: Any) -> None:
    make(shell.root)
    assert shell.run("doctor", "--set", "panic") == 74
    assert "/etc/kernel/cmdline" in shell.err
    assert "grubby --update-kernel=/boot/vmlinuz-RELEASE --args=panic=10" in shell.err
    assert not shell.host.exists(PANIC)


# --- watchdogs ----------------------------------------------------------------------------------


def test_without_hardware_there_is_nothing_to_arm(machine: Machine) -> None:
    for setting in ("watchdog", "watchdog-in-initrd"):
        assert machine.cli("--set", setting) == 74
        said = machine.err
        assert "there is no hardware watchdog" in said
        assert "first" not in said, "no other command helps either"
    assert not machine.has(WATCHDOG)
    assert not machine.has(EARLY)


def test_the_watchdog_is_set_for_running_and_for_reboots(machine: Machine) -> None:
    machine.with_watchdog()
    assert machine.cli("--set", "watchdog") == 0
    assert "systemctl daemon-reexec" in machine.err
    text = (machine.root / WATCHDOG.lstrip("/")).read_text()
    assert "[Manager]\nRuntimeWatchdogSec=60\nRebootWatchdogSec=10min\n" in text
    assert machine.ran == [], "nothing is restarted silently"
    assert machine.cli("--unset", "watchdog") == 0
    assert not machine.has(WATCHDOG)


@pytest.mark.parametrize(
    ("path", "text", "code"),
    [
        ("/usr/lib/systemd/system.conf.d/90-vendor.conf", "RuntimeWatchdogSec = off", 74),
        ("/usr/lib/systemd/system.conf.d/10-vendor.conf", "RuntimeWatchdogSec=off", 0),
        ("/run/systemd/system.conf.d/90-vendor.conf", "#RuntimeWatchdogSec=off", 0),
    ],
)
def test_a_watchdog_that_another_file_sets_after_ours_is_not_set(
    machine: Machine, path: str, text: str, code: int
) -> None:
    machine.with_watchdog()
    machine.write(path, f"[Manager]\n{text}\n")
    assert machine.cli("--set", "watchdog") == code
    assert (f"{path} sets RuntimeWatchdogSec after ours" in machine.err) is bool(code)
    assert machine.has(WATCHDOG) is not bool(code)


def test_an_initrd_arms_no_watchdog_that_systemd_would_not_feed(machine: Machine) -> None:
    machine.with_watchdog()
    assert machine.cli("--set", "watchdog-in-initrd") == 74
    assert "first «trialboot doctor --set watchdog», then «systemctl daemon-reexec»" in machine.err
    machine.runtime = 60_000_000
    assert machine.cli("--set", "watchdog-in-initrd") == 0
    assert "update-initramfs -u -k all" in machine.err
    assert "SECONDS=120\n" in (machine.root / EARLY.lstrip("/")).read_text()
    assert EARLY == WATCHDOG_IN_INITRD


def test_systemd_feeds_the_watchdog_as_long_as_initrds_are_to_arm_it(machine: Machine) -> None:
    machine.with_watchdog()
    machine.runtime = 60_000_000
    machine.cli("--set", "watchdog")
    machine.cli("--set", "watchdog-in-initrd")
    assert machine.cli("--unset", "watchdog") == 74
    assert "first «trialboot doctor --unset watchdog-in-initrd»" in machine.err
    assert machine.has(WATCHDOG)
    assert machine.cli("--unset", "watchdog-in-initrd") == 0
    assert machine.cli("--unset", "watchdog") == 0
    assert not machine.has(WATCHDOG)
    assert machine.ran == []


@pytest.mark.parametrize("setting", DoctorSetting)
def test_what_is_not_there_need_not_be_removed(machine: Machine, setting: DoctorSetting) -> None:
    assert machine.cli("--unset", str(setting)) == 0
    assert "is not there: nothing to remove" in machine.err
    assert machine.ran == []
