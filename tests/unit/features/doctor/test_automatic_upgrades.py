"""Tests the setting that makes automatic upgrades take turns; tests/system runs it in systemd."""

from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.features.doctor.old_drop_in import DROP_IN_OF_0_9_0
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.workers import renew_drop_in
from trialboot.writers.doctor_setting_files import list_drop_in_paths

DNF = ["dnf-automatic-install", "dnf-automatic", "dnf5-automatic"]


def services(root: Path) -> list[str]:
    folders = sorted(x.parent.name for x in root.glob("etc/systemd/system/*/*take-turns.conf"))
    return [name.removesuffix(".service.d") for name in folders]


@pytest.mark.parametrize(
    ("files", "expected"),
    [
        (["/var/lib/dpkg/status"], ["apt-daily-upgrade"]),
        (["/var/lib/dpkg/status", "/etc/dnf/dnf.conf"], ["apt-daily-upgrade"]),
        (["/etc/dnf/dnf.conf"], DNF),
    ],
)
def test_setting_covers_the_services_of_the_hosts_package_manager(
    tmp_path: Path, files: list[str], expected: list[str]
) -> None:
    shell = Shell(tmp_path)
    for path in files:
        shell.write(path, "")
    assert (shell.run("doctor", "--set", "upgrades"), services(tmp_path)) == (0, expected)
    assert shell.run("doctor", "--set", "upgrades") == 0
    assert "nothing to do" in shell.err
    assert (shell.run("doctor", "--unset", "upgrades"), services(tmp_path)) == (0, [])


def test_nothing_is_written_if_one_of_the_files_is_somebody_elses(tmp_path: Path) -> None:
    shell = Shell(tmp_path)
    shell.write("/etc/dnf/dnf.conf", "")
    shell.write("/etc/systemd/system/dnf5-automatic.service.d/50-trialboot-take-turns.conf", "")
    assert (shell.run("doctor", "--set", "upgrades"), services(tmp_path)) == (74, DNF[-1:])


@pytest.mark.parametrize("manager", ["/var/lib/dpkg/status", "/etc/dnf/dnf.conf"])
@pytest.mark.parametrize("is_edited", [False, True])
def test_upgrade_renews_the_drop_in_of_0_9_0_unless_it_was_edited(
    tmp_path: Path, capsys: pytest.CaptureFixture[str], manager: str, *, is_edited: bool
) -> None:
    shell = Shell(tmp_path)
    shell.write(manager, "")
    renew_drop_in.work(shell.host)
    assert services(tmp_path) == []
    paths = list_drop_in_paths(shell.host, DoctorSetting.UPGRADES)
    old = DROP_IN_OF_0_9_0.replace("690m", "60m") if is_edited else DROP_IN_OF_0_9_0
    for path in paths:
        shell.write(path, old)
    renew_drop_in.work(shell.host)
    assert ("doctor --set upgrades" in capsys.readouterr().err) is is_edited
    assert {shell.host.read_text(path) == old for path in paths} == {is_edited}
    shell.run("doctor", "--set", "upgrades")
    assert ("nothing to do" not in shell.err) is is_edited
