"""Our panic= reaches the host's own entries, and leaves them again."""

from pathlib import Path

import pytest

from tests.unit.boot_hosts import MACHINE, NEW, controlled_systemd_boot
from tests.unit.cli.shell import Shell
from tests.unit.features.doctor.machines import (
    BARE,
    PANIC,
    WITH_OURS,
    Fedora,
    Machine,
)
from tests.unit.loaders.disk import Disk
from tests.unit.loaders.host_folder import PLAIN
from trialboot.core.formats.kernel_command_line import OUR_PANIC


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path)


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


def test_unset_panic_does_not_replace_a_menu_that_was_edited_by_hand(machine: Machine) -> None:
    machine.cli("--set", "panic")
    edited = WITH_OURS.replace(" quiet", " quiet nomodeset")
    machine.write("/boot/grub/grub.cfg", edited)
    assert machine.cli("--unset", "panic") == 0
    assert (machine.has(PANIC), machine.menu()) == (False, edited)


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


def test_set_panic_keeps_the_operators_arguments_for_new_kernels(tmp_path: Path) -> None:
    shell = Shell(tmp_path)
    controlled_systemd_boot(shell.root)
    shell.write("/etc/kernel/cmdline", "root=UUID=a rw\n")
    assert shell.run("doctor", "--set", "panic") == 0, shell.err
    assert shell.host.read_text("/etc/kernel/cmdline") == f"root=UUID=a rw {OUR_PANIC}\n"


def test_set_panic_reaches_present_and_later_entries_of_systemd_boot(tmp_path: Path) -> None:
    shell = Shell(tmp_path)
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


def test_set_panic_leaves_a_value_of_the_operator_and_the_files_of_an_unused_grub(
    tmp_path: Path,
) -> None:
    shell = Shell(tmp_path)
    controlled_systemd_boot(shell.root)
    kept = {
        "/boot/efi/loader/entries/debug.conf": "options root=UUID=a panic=60\nlinux /debug\n",
        "/etc/default/grub": 'GRUB_CMDLINE_LINUX="quiet"\n',
    }
    for name, text in kept.items():
        shell.write(name, text)
    assert shell.run("doctor", "--set", "panic") == 0, shell.err
    assert {name: shell.host.read_text(name) for name in kept} == kept


def test_new_kernels_get_no_arguments_from_an_entry_that_has_none(tmp_path: Path) -> None:
    shell = Shell(tmp_path)
    controlled_systemd_boot(shell.root)
    for entry in (tmp_path / "boot/efi/loader/entries").iterdir():
        entry.write_text(entry.read_text().replace("options", "# options"))
    assert shell.run("doctor", "--set", "panic") == 74
    assert not shell.host.exists("/etc/kernel/cmdline")


def test_grub_can_read_its_edited_entries_after_a_power_cut_and_needs_no_new_file(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    host = Fedora(tmp_path)
    (tmp_path / "etc/kernel/cmdline").unlink()
    disk = Disk(monkeypatch)
    assert host.run("doctor", "--set", "panic") == 0
    assert disk.was_checkpointed(tmp_path / "etc/default")
    assert not host.host.exists("/etc/kernel/cmdline")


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
