"""`trialboot install` and `uninstall` on a host that is a folder: what they write and refuse."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.samples import RECOVERED
from trialboot.cli import install as command
from trialboot.core.errors import HostError, RemovalRefusedError, TrialbootError
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.trial.state import Decision
from trialboot.features.install import install_system_files
from trialboot.features.install.install_system_files import (
    COMMAND,
    LIST,
    ORIGIN,
    REMOVE,
    PythonEnvironment,
)
from trialboot.host.host import Host
from trialboot.records.trial_records import save_decision
from trialboot.writers import doctor_setting_files

ROOT = Path(__file__).parents[4]
PYTHON = "/opt/trialboot/bin/python3"
# The files of the wheel have the paths that they have in the repository.
OURS = PythonEnvironment(files=ROOT, python=PYTHON, base="/usr/bin/python3.11", build="one")
DAEMON = "/etc/systemd/system/trialbootd.service"
CONFIGURATION = "/etc/trialboot/trialboot.toml"
APT = "/etc/apt/apt.conf.d/02trialboot"
GRUB = "/etc/grub.d/09_trialboot"


@dataclass
class Machine:
    """A folder with a systemd in it, and the commands that were run there."""

    root: Path
    refused: str = ""
    ran: list[str] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.write("/usr/lib/systemd/systemd", "")
        (self.root / "run/systemd/system").mkdir(parents=True)
        (self.root / "etc").mkdir()

    @property
    def host(self) -> Host:
        return folder_host(self.root, run=self._run, call=lambda *words, **_: self._note(words[3]))

    def write(self, path: str, text: str) -> None:
        write(self.root, path, text)

    def read(self, path: str) -> str:
        return (self.root / path[1:]).read_text()

    def files(self) -> set[str]:
        return {f"/{p.relative_to(self.root)}" for p in self.root.rglob("*") if p.is_file()}

    def install(self, environment: PythonEnvironment = OURS) -> list[str]:
        """Install, and give what was run for it."""
        self.ran.clear()
        assert command.install_command(self.host, environment, dry_run=False) == 0
        return self.ran[1:]

    def uninstall(self) -> None:
        self.ran.clear()
        assert command.uninstall_command(self.host, OURS) == 0

    def _note(self, word: str) -> str:
        self.ran.append(word)
        return ""

    def _run(self, argv: Sequence[str], **_: object) -> str:
        line = " ".join(argv)
        self._note(line)
        if self.refused and self.refused in line:
            raise HostError(f"«{line}» exited with 1: not now")
        if argv == (REMOVE,):
            remove_local_files(self.root)
        return ""


def remove_local_files(root: Path) -> str:
    """Run the script that was installed, on the files of another root and without a systemd."""
    text = (root / REMOVE[1:]).read_text()
    text = text.replace("list=/var", f"list={root}/var").replace(
        "=/etc/systemd", f"={root}/etc/systemd"
    )
    text = text.replace("/run/systemd/system", f"{root}/no-systemd")
    text = text.replace("    /etc/*)", f"    {root}/etc/*)")
    text = text.replace("command -v systemctl", "false")
    # The list has the paths of the host.
    listed = root / LIST[1:]
    listed.write_text(listed.read_text().replace(" /", f" {root}/"))
    done = subprocess.run(
        [shutil.which("dash") or "sh", "-c", text],
        stdout=subprocess.PIPE,
        stderr=subprocess.STDOUT,
        text=True,
        check=False,
    )
    assert done.returncode == 0
    return done.stdout


@pytest.fixture
def machine(tmp_path: Path) -> Machine:
    return Machine(tmp_path / "root")


def test_install_writes_files_then_enables_and_starts_the_daemon(machine: Machine) -> None:
    machine.write("/etc/apt/apt.conf.d/01autoremove", "")
    ran = machine.install()
    unit = machine.read(DAEMON)
    assert f"\nExecStart={PYTHON} -I -m trialboot.daemon\n" in unit
    hook = "/usr/lib/systemd/system-shutdown/trialboot-kexec"
    assert machine.read(hook).startswith("#!/usr/bin/python3.11 -IS\n")
    assert machine.read(COMMAND) == f'#!/bin/sh\nexec {PYTHON} -I -m trialboot "$@"\n'
    for path in (COMMAND, hook, REMOVE):
        assert (machine.root / path[1:]).stat().st_mode & 0o777 == 0o755
    assert (machine.root / DAEMON[1:]).stat().st_mode & 0o777 == 0o644
    assert (machine.root / "etc/trialboot/checks.d/required.d").is_dir()
    left = [path for path in machine.files() if "/usr/bin/python3 " in machine.read(path)]
    assert left == []
    enabled = next(line for line in ran if " enable " in line).split()
    assert {"trialbootd.service", "trialboot-metrics.socket"} <= {*enabled}
    assert "trialboot-pin.service" not in enabled
    assert ran[-1].startswith("systemctl start trialbootd.service ")


def test_hooks_are_installed_only_for_tools_present_on_host(machine: Machine) -> None:
    machine.write("/etc/apt/apt.conf.d/01autoremove", "")
    machine.install()
    files = machine.files()
    assert APT in files
    assert GRUB not in files
    assert not any("dnf" in path or "dpkg.cfg.d" in path for path in files)


def test_second_install_changes_nothing(
    machine: Machine, capsys: pytest.CaptureFixture[str]
) -> None:
    machine.install()
    before = {path: machine.read(path) for path in machine.files()}
    capsys.readouterr()
    assert machine.install() == []
    assert capsys.readouterr().out == "all is in place\n"
    assert {path: machine.read(path) for path in machine.files()} == before


def test_upgrade_restarts_daemon_without_enabling_units_again(machine: Machine) -> None:
    machine.install()
    ran = machine.install(replace(OURS, build="two"))
    assert not any(" enable " in line or " start " in line for line in ran)
    assert ran[-1] == "systemctl try-restart trialbootd.service trialboot-metrics.socket"


def test_files_installed_by_another_build_are_detected(machine: Machine) -> None:
    assert install_system_files.is_installed_by_this_build(machine.host, OURS) is None
    machine.install()
    assert install_system_files.is_installed_by_this_build(machine.host, OURS) is True
    assert (
        install_system_files.is_installed_by_this_build(machine.host, replace(OURS, build="two"))
        is False
    )


def test_install_from_source_checkout_is_refused(machine: Machine) -> None:
    with pytest.raises(HostError, match="has no files"):
        machine.install(command.current_python_environment())


def test_second_install_enables_and_starts_units_if_first_failed_to_enable_them(
    machine: Machine,
) -> None:
    machine.refused = "systemctl --no-reload enable"
    with pytest.raises(HostError, match="not now"):
        machine.install()
    machine.refused = ""
    ran = machine.install()
    assert any(line.startswith("systemctl start ") for line in ran)
    assert any(" enable " in line and "trialbootd.service" in line for line in ran)


def test_failed_daemon_start_is_retried_ignoring_dependencies(machine: Machine) -> None:
    machine.refused = "systemctl start trialbootd.service"  # as after its time is over
    anyway = "systemctl start --job-mode=ignore-dependencies trialbootd.service "
    assert machine.install()[-1].startswith(anyway)
    machine.refused = "systemctl try-restart"
    assert machine.install(replace(OURS, build="two"))[-1].startswith(anyway)


def test_modified_configuration_is_kept_and_reported(
    machine: Machine, capsys: pytest.CaptureFixture[str]
) -> None:
    machine.install()
    machine.write(CONFIGURATION, 'mode = "armed"\n')
    capsys.readouterr()
    machine.install(replace(OURS, build="two"))
    assert f"leave   {CONFIGURATION}" in capsys.readouterr().out
    assert machine.read(CONFIGURATION) == 'mode = "armed"\n'


def test_a_dry_run_writes_nothing(machine: Machine, capsys: pytest.CaptureFixture[str]) -> None:
    before = machine.files()
    assert command.install_command(machine.host, OURS, dry_run=True) == 0
    assert machine.files() == before
    assert f"write   {DAEMON}\n" in capsys.readouterr().out


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"python": "/root/venv/bin/python3"}, "/root/venv/bin/python3 is closed to services"),
        ({"base": "/home/a/.local/python3.12"}, "is closed to services"),
        ({"python": "/opt/a b/bin/python3"}, "cannot be used in a unit"),
        ({"files": Path("/nowhere")}, "has no files"),
    ],
)
def test_python_environment_unusable_by_systemd_units_is_refused(
    machine: Machine, change: dict[str, str], why: str
) -> None:
    before = machine.files()
    with pytest.raises(HostError, match=why):
        machine.install(replace(OURS, **change))
    assert machine.files() == before


def test_install_is_refused_if_python_environment_lacks_a_library(machine: Machine) -> None:
    machine.refused = "import trialboot.daemon"
    with pytest.raises(HostError, match="the daemon could not start from this environment"):
        machine.install()
    assert DAEMON not in machine.files()


@pytest.mark.parametrize(
    ("path", "why"),
    [
        ("/usr/lib/systemd/system/trialbootd.service", "package is installed"),
        ("/var/lib/dpkg/info/trialboot.list", "apt purge trialboot"),
    ],
)
def test_install_is_refused_if_distro_package_is_installed_or_not_purged(
    machine: Machine, path: str, why: str
) -> None:
    machine.write(path, "")
    with pytest.raises(HostError, match=why):
        machine.install()


def test_a_host_without_systemd_is_refused(machine: Machine) -> None:
    (machine.root / "usr/lib/systemd/systemd").unlink()
    with pytest.raises(HostError, match="no systemd"):
        machine.install()


# --- removal ------------------------------------------------------------------------------------


def test_uninstall_restores_the_original_file_tree(machine: Machine) -> None:
    machine.write("/etc/apt/apt.conf.d/01autoremove", "")
    machine.write("/etc/grub.d/10_linux", "")
    machine.write("/etc/systemd/system.conf.d/theirs.conf", "")
    machine.write("/var/lib/trialboot/contracts.json", "")
    before = {str(path) for path in machine.root.rglob("*")}
    machine.install()
    doctor_setting_files.write_drop_in(machine.host, DoctorSetting.WATCHDOG)
    machine.uninstall()
    assert {str(path) for path in machine.root.rglob("*")} == before
    order = [
        machine.ran.index(line)
        for line in machine.ran
        if "workers.uninstall" in line or line == REMOVE
    ]
    assert machine.ran[0] == "systemctl stop trialboot*"
    assert order == [1, 2]


def test_uninstall_keeps_modified_config_but_removes_modified_unit(machine: Machine) -> None:
    machine.install()
    machine.write(CONFIGURATION, 'mode = "armed"\n')
    machine.write(DAEMON, "[Service]\nExecStart=/opt/another\n")
    machine.uninstall()
    assert machine.read(CONFIGURATION) == 'mode = "armed"\n'
    assert DAEMON not in machine.files()


def test_removal_script_keeps_and_reports_modified_files(machine: Machine) -> None:
    machine.install()
    machine.write(CONFIGURATION, 'mode = "armed"\n')
    said = remove_local_files(machine.root)
    assert said == f"trialboot: {machine.root}{CONFIGURATION} was changed, and stays\n"


def test_uninstall_removes_nothing_if_boot_loader_restore_fails(machine: Machine) -> None:
    machine.install()
    before = machine.files()
    machine.refused = "trialboot.workers.uninstall"
    with pytest.raises(TrialbootError, match="nothing was removed"):
        machine.uninstall()
    assert machine.files() == before
    assert machine.ran[-1].startswith("systemctl start trialbootd.service")


def test_uninstall_stops_nothing_while_the_host_would_boot_what_has_failed(
    machine: Machine,
) -> None:
    machine.install()
    save_decision(machine.host, Decision(trial=RECOVERED))
    before, ran = machine.files(), [*machine.ran]
    with pytest.raises(RemovalRefusedError, match="disarm --force"):
        command.uninstall_command(machine.host, OURS)
    assert (machine.files(), machine.ran) == (before, ran)


def test_uninstall_without_installation_only_prints_a_notice(
    machine: Machine, capsys: pytest.CaptureFixture[str]
) -> None:
    machine.uninstall()
    assert machine.ran == []
    assert "nothing on this host" in capsys.readouterr().err


def test_corrupt_file_list_aborts_install(machine: Machine) -> None:
    machine.install()
    machine.write(LIST, "\0\0\0\n")
    with pytest.raises(HostError, match="cannot be read"):
        machine.install()
    assert ORIGIN in machine.files()


def test_selinux_labels_are_added_and_removed_with_the_files(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    machine.write("/etc/selinux/config", "SELINUX=enforcing\n")
    assert "/usr/lib/trialboot/selinux-labels add" in machine.install()
    machine.uninstall()
    assert "/usr/lib/trialboot/selinux-labels remove" in machine.ran
