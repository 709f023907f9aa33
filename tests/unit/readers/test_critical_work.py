"""What no reset may cut off is found among the processes of the host itself."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.fakes.locks import held
from trialboot.core.facts import Unknown
from trialboot.readers.critical_work import read_work


def process(
    root: Path, pid: int, name: str, *, state: str = "S (sleeping)", pids: str = ""
) -> None:
    place = root / f"proc/{pid}"
    place.mkdir(parents=True)
    (place / "comm").write_text(f"{name}\n")
    (place / "status").write_text(f"Name:\t{name}\nState:\t{state}\nNSpid:\t{pids or pid}\n")


@pytest.mark.parametrize(
    ("name", "told"),
    [
        ("dpkg", "a package manager (dpkg)"),
        ("e2fsck", "a file system check (e2fsck)"),
        ("xfs_repair", "a file system check (xfs_repair)"),
        ("setfiles", "an SELinux relabelling (setfiles)"),
        ("apt-get", ""),
        ("dpkg-query", ""),
    ],
)
def test_a_process_is_known_by_its_name(tmp_path: Path, name: str, told: str) -> None:
    process(tmp_path, 1, "systemd")
    process(tmp_path, 20, name)
    assert read_work(folder_host(tmp_path)) == told


def test_what_runs_in_a_container_holds_up_nothing(tmp_path: Path) -> None:
    process(tmp_path, 20, "dpkg", pids="20\t7")
    assert read_work(folder_host(tmp_path)) == ""


def test_a_process_that_has_ended_holds_up_nothing(tmp_path: Path) -> None:
    process(tmp_path, 20, "dpkg", state="Z (zombie)")
    process(tmp_path, 21, "dpkg")
    (tmp_path / "proc/21/status").unlink()
    assert read_work(folder_host(tmp_path)) == ""


@pytest.mark.parametrize("lock", ["var/lib/rpm/.rpm.lock", "usr/lib/sysimage/rpm/.rpm.lock"])
def test_rpm_is_known_by_its_lock_in_whatever_program(tmp_path: Path, lock: str) -> None:
    (tmp_path / "proc").mkdir()
    with held(write(tmp_path, lock)):
        assert read_work(folder_host(tmp_path)) == "a package manager (rpm)"
    assert read_work(folder_host(tmp_path)) == ""


def test_no_processes_to_be_seen_is_not_known(tmp_path: Path) -> None:
    assert read_work(folder_host(tmp_path)) == Unknown("/proc: No such file or directory")
