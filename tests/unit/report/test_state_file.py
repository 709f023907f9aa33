"""The age of the state file, and the copy of the login message."""

from collections.abc import Sequence
from datetime import datetime, timedelta, timezone
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.released import samples
from trialboot.host.host import Host
from trialboot.report.daemon_down import describe_daemon_down
from trialboot.report.state_file import (
    MESSAGE_OF_THE_DAY,
    stale_state_warning_lines,
    write_state_and_login_message,
)

WRITTEN = datetime(2026, 12, 1, 12, 0, tzinfo=timezone.utc)
STATE = {"at": "2026-12-01T12:00:00Z", "boot": ""}
COPY = "/run/motd.d/trialboot"


def host_after(root: Path, age: timedelta) -> Host:
    return folder_host(root, now=lambda: WRITTEN + age)


@pytest.mark.parametrize(
    ("age", "words"),
    [
        (timedelta(seconds=-5), "less than a minute"),
        (timedelta(seconds=70), "1 minute"),
        (timedelta(minutes=90), "90 minutes"),
        (timedelta(hours=30), "30 hours"),
        (timedelta(days=9), "9 days"),
    ],
)
@pytest.mark.parametrize("place", ["system.slice", "unified/system.slice"])
def test_stopped_daemon_is_reported_with_age_of_state(
    tmp_path: Path, place: str, age: timedelta, words: str
) -> None:
    (tmp_path / "sys/fs/cgroup" / place).mkdir(parents=True)
    assert stale_state_warning_lines(host_after(tmp_path, age), STATE) == [
        f"trialbootd does not run: this is {words} old.",
        "to do: «systemctl start trialbootd»; why: «journalctl -u trialbootd»",
        "",
    ]


@pytest.mark.parametrize(("job", "state"), [("4711", "inactive"), ("", "active")])
def test_starting_the_daemon_is_not_suggested_during_shutdown(
    tmp_path: Path, job: str, state: str
) -> None:
    def run(argv: Sequence[str], **_: object) -> str:
        assert argv[-1] == "shutdown.target"
        return f"{job if '--property=Job' in argv else state}\n"

    (tmp_path / "sys/fs/cgroup/system.slice").mkdir(parents=True)
    host = folder_host(tmp_path, run=run, now=lambda: WRITTEN)
    ended = "trialbootd has ended, as this host is shutting down"
    assert stale_state_warning_lines(host, STATE) == [
        f"{ended}. This is less than a minute old.",
        "",
    ]
    assert describe_daemon_down(host) == ended


def test_no_stale_state_warning_while_daemon_is_running(tmp_path: Path) -> None:
    host = host_after(tmp_path, timedelta(days=9))
    assert stale_state_warning_lines(host, STATE) == []  # no systemd that we know
    (tmp_path / "sys/fs/cgroup/system.slice/trialbootd.service").mkdir(parents=True)
    assert stale_state_warning_lines(host, STATE) == []


def test_state_from_previous_boot_gets_stale_warning(tmp_path: Path) -> None:
    host = host_after(tmp_path, timedelta())
    write(tmp_path, "/proc/sys/kernel/random/boot_id", "boot-2\n")
    assert stale_state_warning_lines(host, {**STATE, "boot": "boot-1"}) == [
        "trialbootd has not looked at this boot yet: this is the state of the previous one.",
        "",
    ]
    assert stale_state_warning_lines(host, {**STATE, "boot": "boot-2"}) == []
    assert stale_state_warning_lines(host, {**STATE, "boot": ""}) == []


def test_login_message_is_also_written_to_motd_file_installed_by_rpm(tmp_path: Path) -> None:
    host, copy = folder_host(tmp_path), write(tmp_path, COPY, "stale\n")
    messages = set()
    for state in samples.states():
        write_state_and_login_message(host, state)
        assert copy.read_text() == host.read_text(MESSAGE_OF_THE_DAY)
        messages.add(copy.read_text())
    assert len(messages) > 1


def test_extra_motd_file_is_not_created_if_rpm_did_not_install_it(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    host.path(COPY).parent.mkdir(parents=True)
    write_state_and_login_message(host, next(iter(samples.states())))
    assert not host.exists(COPY)


def test_writing_state_succeeds_even_if_extra_motd_file_cannot_be_written(tmp_path: Path) -> None:
    host = folder_host(tmp_path)
    host.path(COPY).mkdir(parents=True)
    write_state_and_login_message(host, next(iter(samples.states())))
    assert host.exists(MESSAGE_OF_THE_DAY)
