"""Tests the setting that makes automatic upgrades take turns; tests/system runs it in systemd."""

from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell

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
