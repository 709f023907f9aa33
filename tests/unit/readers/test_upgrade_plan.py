"""Tests how answers and settings become the plan of an upgrade; tests/system asks apt and dnf."""

import os
from collections.abc import Sequence
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.host.host import Host
from trialboot.host.run_programs import ProgramResult
from trialboot.package_rollout.plan.automatic_upgrades import AutomaticReboot
from trialboot.readers.plan_inputs import read_plan_inputs
from trialboot.readers.upgrade_plan import (
    has_automatic_upgrades,
    read_automatic_reboot,
    read_upgrade_plan,
)


def apt_host(root: Path, *, periodic: str = "b='1'\n", simulation: str | None = "") -> Host:
    def run(argv: Sequence[str], **_: object) -> str:
        if simulation is None:
            raise HostError("apt has failed")
        return periodic if argv[0] == "apt-config" else simulation

    write(root, "/var/lib/dpkg/status")
    write(root, "/usr/bin/unattended-upgrade")
    return folder_host(root, run=run)


def enable(root: Path, timer: str) -> None:
    folder = root / "etc/systemd/system/timers.target.wants"
    folder.mkdir(parents=True)
    (folder / f"{timer}.timer").symlink_to(f"/usr/lib/systemd/system/{timer}.timer")


def test_source_counts_as_removed_only_if_nothing_of_it_is_installed(tmp_path: Path) -> None:
    host = apt_host(tmp_path, simulation="openssl\nopenssl 3.5\nopenssl 3.5\nntp\n")
    assert read_upgrade_plan(host, automatic=False) == {
        ("ntp", ""): set(),
        ("openssl", "3.5"): set(),
    }


def test_rebuilt_source_has_both_of_its_names_and_its_packages(tmp_path: Path) -> None:
    host = apt_host(tmp_path, simulation="go 1-3 tool 2:1-3+b6\ngo 1-3 tool-data 1-3\n")
    assert read_upgrade_plan(host, automatic=False) == {
        ("go", "1-3"): {"tool", "tool-data"},
        ("go", "1-3+b6"): {"tool"},
    }


def test_failure_of_the_package_manager_is_not_an_empty_plan(tmp_path: Path) -> None:
    host = apt_host(tmp_path, simulation=None)
    enable(tmp_path, "apt-daily-upgrade")
    assert read_upgrade_plan(host, automatic=False) == Unknown("apt has failed")
    assert has_automatic_upgrades(host) == Unknown("apt has failed")
    assert read_automatic_reboot(host) == Unknown("apt has failed")


@pytest.mark.parametrize(
    ("periodic", "is_on"),
    [("", False), ("b='0'\n", False), ("a='0'\nb='1'\n", False), ("b='always'\n", True)],
)
def test_apt_installs_by_itself_only_if_its_periodic_settings_say_so(
    tmp_path: Path, periodic: str, *, is_on: bool
) -> None:
    host = apt_host(tmp_path, periodic=periodic, simulation="a 1\n")
    assert read_upgrade_plan(host, automatic=True) == ({("a", "1"): set()} if is_on else {})
    assert has_automatic_upgrades(host) is False
    enable(tmp_path, "apt-daily-upgrade")
    assert has_automatic_upgrades(host) is is_on
    (tmp_path / "usr/bin/unattended-upgrade").unlink()
    assert (read_upgrade_plan(host, automatic=True), has_automatic_upgrades(host)) == ({}, False)


@pytest.mark.parametrize(
    ("timer", "settings", "is_on"),
    [
        ("dnf-automatic", "# apply_updates = yes\napply_updates = no\n", False),
        ("dnf5-automatic", "apply_updates=True\n", True),
        ("dnf-automatic", 'apply_updates = "yes"\n', True),
        ("dnf-automatic-install", "apply_updates = no\n", True),
        ("dnf-automatic-download", "apply_updates = yes\n", False),
    ],
)
def test_dnf_installs_by_itself_if_its_timer_or_its_settings_say_so(
    tmp_path: Path, timer: str, settings: str, *, is_on: bool
) -> None:
    enable(tmp_path, timer)
    write(tmp_path, "/etc/dnf/automatic.conf", f"[commands]\n{settings}")
    assert has_automatic_upgrades(folder_host(tmp_path)) is is_on


@pytest.mark.parametrize(
    ("answers", "reboots"),
    [("b='1'\nr='true'\n", True), ("b='1'\nr='false'\n", False), ("b='0'\nr='true'\n", False)],
)
def test_apt_reboots_only_if_its_upgrades_run(
    tmp_path: Path, answers: str, *, reboots: bool
) -> None:
    host = apt_host(tmp_path, periodic=answers)
    assert read_automatic_reboot(host) is None
    enable(tmp_path, "apt-daily-upgrade")
    setting = "Unattended-Upgrade::Automatic-Reboot"
    found = AutomaticReboot(program="unattended-upgrades", setting=setting, off="false")
    assert read_automatic_reboot(host) == (found if reboots else None)


def test_only_dnf_5_reads_the_files_of_its_plugin(tmp_path: Path) -> None:
    host, file = folder_host(tmp_path), "/etc/dnf/dnf5-plugins/automatic.conf"
    enable(tmp_path, "dnf-automatic")
    write(tmp_path, "/usr/share/dnf5/dnf5-plugins/automatic.conf", "[commands]\nreboot=never\n")
    write(tmp_path, file, "[commands]\nreboot = when-needed\n")
    write(tmp_path, "/etc/dnf/automatic.conf", "[commands]\napply_updates = yes\n")
    assert read_automatic_reboot(host) is None
    write(tmp_path, "/usr/bin/dnf5")
    found = AutomaticReboot(program="dnf-automatic", setting="reboot", off="never", file=file)
    assert read_automatic_reboot(host) == found
    write(tmp_path, "/etc/dnf/automatic.conf", "[commands]\napply_updates = no\n")
    assert read_automatic_reboot(host) is None


def test_settings_that_dnf_refuses_are_not_an_empty_plan(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    enable(tmp_path, "dnf-automatic")
    write(tmp_path, "/etc/dnf/automatic.conf", "apply_updates = yes\n")
    unknown = Unknown("/etc/dnf/automatic.conf: line 1 is neither a section nor a setting in one")
    assert read_upgrade_plan(host, automatic=True) == unknown
    assert read_automatic_reboot(host) == unknown


def test_dnf_5_that_takes_too_long_or_fails_gives_no_empty_plan(tmp_path: Path) -> None:
    def plan(code: int | None, output: bytes) -> object:
        done = ProgramResult(code=code, output=output, seconds=1)
        host = folder_host(tmp_path, run_check=lambda *_, **__: done)
        return read_upgrade_plan(host, automatic=False)

    write(tmp_path, "/usr/bin/dnf5")
    assert plan(0, b"Nothing to do.\n") == {}
    assert plan(None, b"") == Unknown("dnf5 took more than 600 s")
    assert plan(-9, b"") == Unknown("dnf5 has no plan, and says: nothing")


LIST = "/var/lib/apt/lists/mirror_Packages"


@pytest.mark.parametrize(
    ("has_apt", "path", "matters"),
    [
        (True, LIST, True),
        (True, "/var/lib/dpkg/status", True),
        (True, "/var/lib/dpkg/arch", True),
        (True, "/etc/apt/preferences", True),
        (True, "/etc/apt/apt.conf.d/50unattended-upgrades", True),
        (True, "/var/lib/apt/lists/lock", False),
        (True, "/var/lib/apt/lists/partial/mirror_Packages", False),
        (False, "/etc/dnf/automatic.conf", True),
        (False, "/etc/dnf/plugins/versionlock.list", True),
        (False, "/etc/yum.repos.d/a.repo", True),
        (False, "/var/lib/rpm/rpmdb.sqlite", True),
        (False, "/var/lib/rpm/rpmdb.sqlite-shm", False),
    ],
)
def test_inputs_change_with_each_file_that_a_plan_reads(
    tmp_path: Path, path: str, *, has_apt: bool, matters: bool
) -> None:
    host = apt_host(tmp_path) if has_apt else folder_host(tmp_path)
    write(tmp_path, LIST)
    before = read_plan_inputs(host)
    write(tmp_path, path, "new")
    assert (read_plan_inputs(host) != before, before.is_complete) == (matters, has_apt)


def test_inputs_change_with_a_list_of_the_same_size(tmp_path: Path) -> None:
    host, old, new = apt_host(tmp_path), write(tmp_path, LIST, "1"), write(tmp_path, "/new", "2")
    seen = {read_plan_inputs(host)}
    for file in (old, new):  # apt gives a list the time that the server names
        os.utime(file, (0, 0))
    seen.add(read_plan_inputs(host))
    new.replace(old)
    assert len({*seen, read_plan_inputs(host)}) == 3


def test_inputs_are_incomplete_if_apts_lists_or_settings_cannot_be_seen(tmp_path: Path) -> None:
    host = apt_host(tmp_path)
    assert not read_plan_inputs(host).is_complete
    write(tmp_path, "/var/lib/apt/lists/lock")
    assert not read_plan_inputs(host).is_complete
    write(tmp_path, LIST)
    assert read_plan_inputs(host).is_complete
    (tmp_path / "etc").symlink_to("etc")
    assert not read_plan_inputs(host).is_complete
