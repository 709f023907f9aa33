"""doctor --set and --unset: on request, a file each, taken back where it does not come out."""

from collections.abc import Sequence
from pathlib import Path
from typing import Any

import pytest

from tests.unit.boot_hosts import MACHINE, NEW, controlled_systemd_boot
from tests.unit.cli.shell import Shell
from tests.unit.features.doctor.machines import (
    BARE,
    EARLY,
    METRICS,
    PANIC,
    WATCHDOG,
    WITH_OURS,
    Fedora,
    Machine,
)
from tests.unit.loaders.host_folder import PLAIN
from trialboot.core.errors import HostError
from trialboot.core.formats.kernel_command_line import OUR_PANIC
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.loaders.panic_and_watchdog_settings import WATCHDOG_IN_INITRD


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
    assert machine.menu() == WITH_OURS
    said = machine.err
    assert f"written: {PANIC}" in said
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
    assert machine.menu() == WITH_OURS


def test_menu_that_was_edited_by_hand_is_not_replaced_for_panic(machine: Machine) -> None:
    edited = BARE.replace(" quiet", " quiet nomodeset")
    machine.write("/boot/grub/grub.cfg", edited)
    assert machine.cli("--set", "panic") == 0
    assert (machine.has(PANIC), machine.menu()) == (True, edited)


def test_value_that_the_operator_chooses_later_wins_over_ours(machine: Machine) -> None:
    machine.cli("--set", "panic")
    machine.set_arguments("panic=30")
    assert machine.menu() == PLAIN.replace("panic=10", "panic=30")


def test_unset_panic_removes_the_plain_argument_of_an_earlier_setting(machine: Machine) -> None:
    earlier = '# Written by trialboot\nGRUB_CMDLINE_LINUX="$GRUB_CMDLINE_LINUX panic=10"\n'
    machine.write(PANIC, earlier)
    machine.write("/boot/grub/grub.cfg", PLAIN)
    assert machine.cli("--unset", "panic") == 0
    assert machine.menu() == BARE


# --- panic= with boot entries -------------------------------------------------------------------


def test_set_panic_reaches_present_and_later_entries_of_systemd_boot(shell: Shell) -> None:
    controlled_systemd_boot(shell.root)
    other = "title Arch\noptions root=UUID=other rw\nlinux /arch\n"
    foreign = shell.write("/boot/efi/loader/entries/arch.conf", other)
    entry = foreign.with_name(f"{MACHINE}-{NEW}.conf")
    before = entry.read_text()
    assert shell.run("doctor", "--set", "panic") == 0, shell.err
    line = f"root=UUID=a ro systemd.machine_id={MACHINE} {OUR_PANIC}\n"
    assert f"options    {line}" in entry.read_text()
    assert shell.host.read_text("/etc/kernel/cmdline") == line
    assert foreign.read_text() == other
    assert shell.run("doctor", "--unset", "panic") == 0
    assert entry.read_text() == before
    assert "panic" not in shell.host.read_text("/etc/kernel/cmdline")


def test_set_panic_updates_bls_entries_and_defaults_but_not_known_good(
    tmp_path: Path,
) -> None:
    host = Fedora(tmp_path)
    before = host.files()
    assert host.run("doctor", "--set", "panic") == 0
    after = host.files()
    assert {name for name in after if after[name] == before[name]} == {"trialboot-known-good.conf"}
    assert after["grub"] == f'GRUB_CMDLINE_LINUX="rhgb quiet {OUR_PANIC}"\nGRUB_DEFAULT=saved\n'
    assert after["cmdline"].endswith(f" quiet {OUR_PANIC} \n")
    assert host.run("doctor", "--set", "panic") == 0
    assert "nothing to do" in host.err
    assert host.run("doctor", "--unset", "panic") == 0
    assert host.files() == before


def test_set_panic_is_undone_if_a_file_cannot_be_edited(tmp_path: Path) -> None:
    host = Fedora(tmp_path)
    before = host.files()
    (tmp_path / "etc/kernel/.cmdline.draft").mkdir()
    assert host.run("doctor", "--set", "panic") == 74
    assert host.files() == before
    assert not host.host.exists(PANIC)


def test_unset_panic_removes_the_plain_argument_from_entries(tmp_path: Path) -> None:
    host = Fedora(tmp_path)
    before = host.files()
    host.write(PANIC, "# Written by trialboot\n")
    host.write("/etc/kernel/cmdline", before["cmdline"].replace("quiet", "quiet panic=10"))
    assert host.run("doctor", "--unset", "panic") == 0
    assert host.files() == before


def test_doctor_suggests_only_commands_that_work_on_a_bls_host(tmp_path: Path) -> None:
    host = Fedora(tmp_path)
    assert host.run("doctor", "--verbose") == 0
    for command in ("update-grub", "update-initramfs", "apt-get", "apt "):
        assert command not in host.out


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
    text = (machine.root / WATCHDOG.lstrip("/")).read_text()
    assert "[Manager]\nRuntimeWatchdogSec=60\nRebootWatchdogSec=10min\n" in text
    assert machine.runtime
    assert machine.cli("--unset", "watchdog") == 0
    assert (machine.has(WATCHDOG), machine.runtime) == (False, 0)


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
    assert "first «trialboot doctor --set watchdog»" in machine.err
    machine.runtime = 60_000_000
    assert machine.cli("--set", "watchdog-in-initrd") == 0
    assert "update-initramfs -u -k all" in machine.err
    assert "SECONDS=120\n" in (machine.root / EARLY.lstrip("/")).read_text()
    assert EARLY == WATCHDOG_IN_INITRD


def test_unset_watchdog_also_takes_it_from_the_initrd(machine: Machine) -> None:
    machine.with_watchdog()
    machine.cli("--set", "watchdog")
    machine.cli("--set", "watchdog-in-initrd")
    assert machine.has(EARLY)
    assert machine.cli("--unset", "watchdog") == 0
    assert not machine.has(WATCHDOG)
    assert not machine.has(EARLY)


@pytest.mark.parametrize("setting", DoctorSetting)
def test_unset_of_absent_setting_succeeds_without_changes(
    machine: Machine, setting: DoctorSetting
) -> None:
    assert machine.cli("--unset", str(setting)) == 0
    assert "is not there: nothing to remove" in machine.err
    assert machine.ran == []
