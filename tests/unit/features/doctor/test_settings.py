"""doctor --set and --unset: on request, a file each, taken back where it does not come out."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any, Final

import pytest

from tests.unit.boot_hosts import (
    FEDORA_NEW,
    FEDORA_OLD,
    MACHINE,
    controlled_fedora,
    protected,
    systemd_boot,
)
from tests.unit.cli.shell import Shell
from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import PLAIN
from tests.unit.loaders.machines import of_fedora
from trialboot.core.errors import HostError
from trialboot.core.trial.state import Decision
from trialboot.loaders.panic_and_watchdog_settings import WATCHDOG_IN_INITRD
from trialboot.records import trial_records
from trialboot.writers.doctor_setting_files import DROP_INS, DoctorSetting

PANIC: Final = DROP_INS[DoctorSetting.PANIC].path
WATCHDOG: Final = DROP_INS[DoctorSetting.WATCHDOG].path
EARLY: Final = DROP_INS[DoctorSetting.WATCHDOG_IN_INITRD].path
METRICS: Final = DROP_INS[DoctorSetting.METRICS].path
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
def test_set_panic_mentions_rd_emergency_only_on_dracut_hosts(
    machine: Machine, *, dracut: bool
) -> None:
    if dracut:
        machine.write("/usr/bin/dracut", "")
    assert machine.cli("--set", "panic") == 0
    assert ("rd.emergency=reboot" in machine.err) is dracut


def test_set_panic_and_unset_panic_update_drop_in_and_regenerate_menu(machine: Machine) -> None:
    assert machine.cli("--set", "panic") == 0
    assert machine.has(PANIC)
    assert machine.menu() == PLAIN
    said = machine.err
    assert f"written: {PANIC}" in said
    assert "the next boot is a trial" in said
    assert machine.cli("--unset", "panic") == 0
    assert not machine.has(PANIC)
    assert machine.menu() == BARE


def test_set_panic_does_nothing_if_already_on_command_line(machine: Machine) -> None:
    machine.write("/boot/grub/grub.cfg", PLAIN)
    assert machine.cli("--set", "panic") == 0
    assert "nothing to do" in machine.err
    assert not machine.has(PANIC)
    assert machine.ran == []


def test_set_panic_is_reverted_if_another_file_overrides_it(machine: Machine) -> None:
    machine.obeys = False
    assert machine.cli("--set", "panic") == 74
    assert "another file sets GRUB_CMDLINE_LINUX after ours" in machine.err
    assert not machine.has(PANIC)
    assert machine.menu() == BARE


@pytest.mark.parametrize("command", ["grub-mkconfig", "grub-script-check"])
def test_set_panic_changes_nothing_if_menu_generation_fails(
    machine: Machine, command: str
) -> None:
    machine.refuse = command
    assert machine.cli("--set", "panic") == 74
    assert f"«{command}» exited with 1" in machine.err
    assert not machine.has(PANIC)
    assert machine.menu() == BARE


def test_unset_panic_keeps_drop_in_if_menu_generation_fails(machine: Machine) -> None:
    machine.cli("--set", "panic")
    machine.refuse = "grub-mkconfig"
    assert machine.cli("--unset", "panic") == 74
    assert machine.has(PANIC)
    assert machine.menu() == PLAIN


def test_set_panic_is_refused_on_systemd_boot(shell: Shell) -> None:
    systemd_boot(shell.root)
    assert shell.run("doctor", "--set", "panic") == 74
    assert "/etc/kernel/cmdline" in shell.err
    assert not shell.host.exists(PANIC)


# --- panic= with boot entries -------------------------------------------------------------------


class Fedora(Shell):
    """An armed host with boot entries. Its grubby changes the entries of one kernel file."""

    fails_at = ""

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        machine = of_fedora(controlled_fedora(root, "xfs", saved_entry=f"{MACHINE}-{FEDORA_OLD}"))
        machine.pin()
        trial = flat_trial(known_good=machine.boot_set, pinned=True)
        trial_records.save_decision(self.host, Decision(trial=trial))
        self.write("/usr/lib/sysimage/rpm/rpmdb.sqlite", "")
        self.write("/usr/sbin/grubby", "")
        self.write("/etc/kernel/cmdline", "root=/dev/mapper/fedora-root ro rhgb quiet \n")
        self.write("/etc/default/grub", 'GRUB_CMDLINE_LINUX="rhgb quiet"\nGRUB_DEFAULT=saved\n')

    def files(self) -> dict[str, str]:
        entries = (self.root / "boot/loader/entries").iterdir()
        paths = (*entries, self.root / "etc/default/grub", self.root / "etc/kernel/cmdline")
        return {path.name: path.read_text() for path in paths}

    def _run(self, argv: Sequence[str], **_: object) -> str:
        program, kernel, change = argv
        line = f"linux {kernel.removeprefix('--update-kernel=/boot')}\n"
        entries = (self.root / "boot/loader/entries").iterdir()
        matching = [entry for entry in entries if line in entry.read_text()]
        if program != "grubby" or not matching or line == f"linux /vmlinuz-{self.fails_at}\n":
            raise HostError("«grubby» exited with 1")
        option, _equals, argument = change.partition("=")
        end = {"--args": f" {argument}", "--remove-args": ""}[option]
        for entry in matching:
            text = entry.read_text().replace(f" {argument}", "")
            entry.write_text(text.replace("\ngrub_users", f"{end}\ngrub_users"))
        return ""


def test_set_panic_updates_bls_entries_and_defaults_but_not_known_good(
    tmp_path: Path,
) -> None:
    host = Fedora(tmp_path)
    before = host.files()
    assert host.run("doctor", "--set", "panic") == 0
    after = host.files()
    assert {name for name in after if after[name] == before[name]} == {"trialboot-known-good.conf"}
    assert after["grub"] == 'GRUB_CMDLINE_LINUX="rhgb quiet panic=10"\nGRUB_DEFAULT=saved\n'
    assert after["cmdline"].split()[-2:] == ["quiet", "panic=10"]
    assert host.run("doctor", "--set", "panic") == 0
    assert "nothing to do" in host.err
    assert host.run("doctor", "--unset", "panic") == 0
    assert host.files() == before


def test_set_panic_is_undone_if_grubby_fails_halfway(tmp_path: Path) -> None:
    host = Fedora(tmp_path)
    host.fails_at, before = FEDORA_NEW, host.files()
    assert host.run("doctor", "--set", "panic") == 74
    assert host.files() == before
    assert not host.host.exists(PANIC)


def test_doctor_suggests_only_commands_that_work_on_a_bls_host(tmp_path: Path) -> None:
    host = Fedora(tmp_path)
    assert host.run("doctor", "--verbose") == 0
    assert "doctor --set panic" in host.out
    (tmp_path / "usr/sbin/grubby").unlink()
    assert host.run("doctor", "--verbose") == 0
    for command in ("update-grub", "update-initramfs", "apt-get", "apt ", "--set panic"):
        assert command not in host.out
    assert host.run("doctor", "--set", "panic") == 74
    assert "«dnf install grubby»" in host.err


# --- metrics ------------------------------------------------------------------------------------


class Socket(Shell):
    """A host whose systemd has the metrics socket."""

    state = "active"
    is_port_taken = False

    def __init__(self, root: Path) -> None:
        super().__init__(root)
        self.ran: list[str] = []
        (root / "run/systemd/system").mkdir(parents=True)

    def _call(self, *words: Any, **_: Any) -> Any:
        return {"ActiveState": self.state, "Listen": []}.get(words[-1], "")

    def _run(self, argv: Sequence[str], **_: object) -> str:
        self.ran.append(argv[1])
        if argv[1] == "start" and self.is_port_taken and self.host.exists(METRICS):
            raise HostError("Address already in use")
        return ""


def test_metrics_socket_is_restarted_only_if_setting_changed(tmp_path: Path) -> None:
    host, restart = Socket(tmp_path), ["daemon-reload", "stop", "start"]
    assert host.run("doctor", "--set", "metrics") == 0
    assert host.host.read_text(METRICS).endswith("ListenStream=\nListenStream=9477\n")
    assert host.run("doctor", "--set", "metrics") == 0
    assert "nothing to do" in host.err
    assert host.ran == restart
    host.state = "failed"
    assert host.run("doctor", "--set", "metrics") == 0
    assert host.run("doctor", "--unset", "metrics") == 0
    assert not host.host.exists(METRICS)
    assert host.ran == restart * 3


def test_metrics_setting_is_undone_if_the_socket_does_not_start(tmp_path: Path) -> None:
    host = Socket(tmp_path)
    host.is_port_taken = True
    assert host.run("doctor", "--set", "metrics") == 74
    assert not host.host.exists(METRICS)
    assert host.ran == ["daemon-reload", "stop", "start"] * 2


# --- watchdogs ----------------------------------------------------------------------------------


def test_set_watchdog_is_refused_without_hardware_watchdog(machine: Machine) -> None:
    for setting in ("watchdog", "watchdog-in-initrd"):
        assert machine.cli("--set", setting) == 74
        said = machine.err
        assert "there is no hardware watchdog" in said
        assert "first" not in said, "no other command helps either"
    assert not machine.has(WATCHDOG)
    assert not machine.has(EARLY)


def test_set_watchdog_writes_runtime_and_reboot_timeouts(machine: Machine) -> None:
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
def test_set_watchdog_is_refused_if_later_drop_in_overrides_it(
    machine: Machine, path: str, text: str, code: int
) -> None:
    machine.with_watchdog()
    machine.write(path, f"[Manager]\n{text}\n")
    assert machine.cli("--set", "watchdog") == code
    assert (f"{path} sets RuntimeWatchdogSec after ours" in machine.err) is bool(code)
    assert machine.has(WATCHDOG) is not bool(code)


def test_initrd_watchdog_requires_systemd_runtime_watchdog(machine: Machine) -> None:
    machine.with_watchdog()
    assert machine.cli("--set", "watchdog-in-initrd") == 74
    assert "first «trialboot doctor --set watchdog», then «systemctl daemon-reexec»" in machine.err
    machine.runtime = 60_000_000
    assert machine.cli("--set", "watchdog-in-initrd") == 0
    assert "update-initramfs -u -k all" in machine.err
    assert "SECONDS=120\n" in (machine.root / EARLY.lstrip("/")).read_text()
    assert EARLY == WATCHDOG_IN_INITRD


def test_unset_watchdog_is_refused_while_initrd_watchdog_is_set(machine: Machine) -> None:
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
def test_unset_of_absent_setting_succeeds_without_changes(
    machine: Machine, setting: DoctorSetting
) -> None:
    assert machine.cli("--unset", str(setting)) == 0
    assert "is not there: nothing to remove" in machine.err
    assert machine.ran == []
