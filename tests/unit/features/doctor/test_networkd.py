"""Tests what doctor reads of systemd-networkd, and when it writes its setting."""

import os
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import NOON, folder_host, write
from tests.unit.cli.shell import Screen, Shell
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.networkd_files import FOREIGN_ROUTES, FOREIGN_RULES
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.features.doctor.read_networkd import read_networkd, read_networkd_if_used
from trialboot.features.doctor.rules.facts_and_rows import RunningNetworkd
from trialboot.host.host import Host
from trialboot.writers.doctor_setting_files import drop_in_exists, write_drop_in

BOTH = (FOREIGN_ROUTES, FOREIGN_RULES)
LATE = "/usr/lib/systemd/networkd.conf.d/90-site.conf"
NETPLAN = "/run/systemd/network/10-netplan-up0.network"
GATEWAY = "[Match]\nName=up0\n[Network]\nGateway=192.0.2.1\n"
PEER = "[Address]\nAddress=192.0.2.50\nPeer=192.0.2.1/32\n"
JAMMY, NOBLE = "systemd 249 (249.11-0ubuntu3.15)", "systemd 255 (255.4-1ubuntu8.5)"
SET = ("doctor", "--set", "networkd")


def booted(root: Path, version: str = JAMMY, program: str = "networkd", **unit: Any) -> Host:
    """Return a host whose networkd has run for 60 seconds."""
    properties = {"ActiveState": "active", "UnitFileState": "enabled", "MainPID": 7, **unit}
    properties["ExecMainStartTimestampMonotonic"] = 40_000_000
    write(root, "/run/systemd/system/x")
    link = write(root, "/proc/7/exe")
    link.unlink()
    link.symlink_to(root / program)
    return folder_host(
        root,
        call=lambda *words: properties.get(words[-1]),
        run=lambda _words: version,
        monotonic=lambda: 100.0,
    )


@pytest.mark.parametrize(
    ("state", "file_state", "is_used"),
    [("active", "disabled", True), ("failed", "enabled", True), ("inactive", "disabled", False)],
)
def test_networkd_counts_if_it_runs_or_starts_at_the_next_boot(
    tmp_path: Path, state: str, file_state: str, is_used: bool
) -> None:
    host = booted(tmp_path, ActiveState=state, UnitFileState=file_state)
    assert (read_networkd_if_used(host) is not None) is is_used


@pytest.mark.parametrize(("age", "cleanup"), [(59, BOTH), (61, ())])
def test_running_networkd_has_only_the_settings_from_before_its_start(
    tmp_path: Path, age: int, cleanup: tuple[str, ...]
) -> None:
    file = write(tmp_path, LATE, f"[Network]\n{FOREIGN_ROUTES}=no\n{FOREIGN_RULES}=no\n")
    os.utime(file, (0, NOON.timestamp() - age))
    found = read_networkd(booted(tmp_path))
    assert (found.cleanup, found.running) == ((), RunningNetworkd(cleanup=cleanup))
    assert (found.is_set_by_us, found.set_by_others) == (False, (LATE,))


def test_replaced_program_and_missing_process_are_noticed(tmp_path: Path) -> None:
    assert read_networkd(booted(tmp_path, program="networkd (deleted)")).running.is_replaced
    assert isinstance(read_networkd(booted(tmp_path, MainPID=0)).running, Unknown)
    assert isinstance(read_networkd(booted(tmp_path, MainPID=8)).running, Unknown)


def test_setting_is_written_unless_another_file_overrides_it(tmp_path: Path) -> None:
    shell = Shell(tmp_path)
    assert (shell.run(*SET), read_networkd(shell.host).cleanup) == (0, ())
    assert shell.run("doctor", "--unset", "networkd") == 0
    assert read_networkd(shell.host).cleanup == BOTH
    shell.write(LATE, f"[Network]\n{FOREIGN_RULES}=yes\n")
    assert shell.run(*SET) == 74
    assert shell.err == f"trialboot: {LATE} sets {FOREIGN_RULES} after ours\n"
    assert not drop_in_exists(shell.host, DoctorSetting.NETWORKD)


@pytest.mark.parametrize(("version", "code"), [(JAMMY, 74), ("?", 74), (NOBLE, 0)])
def test_setting_is_refused_for_a_peer_in_a_drop_in_of_netplans_file(
    tmp_path: Path, version: str, code: int
) -> None:
    write(tmp_path, NETPLAN, GATEWAY)
    write(tmp_path, "/etc/systemd/network/10-netplan-up0.network.d/peer.conf", PEER)
    host, screen = booted(tmp_path, version), Screen()
    assert screen.main(host, *SET) == code
    assert drop_in_exists(host, DoctorSetting.NETWORKD) is (code == 0)
    assert ("GatewayOnLink=yes" in screen.err, "netplan-up0" in screen.err) == (code != 0,) * 2


@pytest.mark.parametrize("text", ["", f"{GATEWAY}Address=192.0.2.50/24\n"])
def test_masked_or_overridden_file_does_not_count(tmp_path: Path, text: str) -> None:
    write(tmp_path, NETPLAN, GATEWAY + PEER)
    write(tmp_path, f"{NETPLAN}.d/more.conf", GATEWAY + PEER)
    write(tmp_path, NETPLAN.replace("/run", "/etc"), text)
    assert Screen().main(booted(tmp_path), *SET) == 0


def test_endangered_host_that_has_the_setting_gets_a_warning(tmp_path: Path) -> None:
    write(tmp_path, NETPLAN, GATEWAY + PEER)
    host, screen = booted(tmp_path), Screen()
    write_drop_in(host, DoctorSetting.NETWORKD)
    assert screen.main(host, *SET) == 74
    assert "trialboot doctor --unset networkd" in screen.err
    assert screen.main(host, "doctor", "--unset", "networkd") == 0
    assert not drop_in_exists(host, DoctorSetting.NETWORKD)


def test_nothing_is_written_if_a_network_file_cannot_be_read(tmp_path: Path) -> None:
    write(tmp_path, NETPLAN, "#" * (2 << 20))
    host = booted(tmp_path, NOBLE)
    assert Screen().main(host, *SET) == 74
    assert not drop_in_exists(host, DoctorSetting.NETWORKD)
    assert isinstance(read_networkd_if_used(host), Unknown)
