"""What no reset may cut off is found among the processes of the host itself."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.fakes.locks import held
from trialboot.core.basic_host_facts import Unknown
from trialboot.readers.uninterruptible_work import find_work_unsafe_to_interrupt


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
def test_critical_work_is_detected_by_process_name(tmp_path: Path, name: str, told: str) -> None:
    process(tmp_path, 1, "systemd")
    process(tmp_path, 20, name)
    assert find_work_unsafe_to_interrupt(folder_host(tmp_path)) == told


def test_process_in_container_is_ignored(tmp_path: Path) -> None:
    process(tmp_path, 20, "dpkg", pids="20\t7")
    assert find_work_unsafe_to_interrupt(folder_host(tmp_path)) == ""


def test_zombie_or_exited_process_is_ignored(tmp_path: Path) -> None:
    process(tmp_path, 20, "dpkg", state="Z (zombie)")
    process(tmp_path, 21, "dpkg")
    (tmp_path / "proc/21/status").unlink()
    assert find_work_unsafe_to_interrupt(folder_host(tmp_path)) == ""


@pytest.mark.parametrize("lock", ["var/lib/rpm/.rpm.lock", "usr/lib/sysimage/rpm/.rpm.lock"])
def test_rpm_transaction_is_detected_by_its_lock(tmp_path: Path, lock: str) -> None:
    (tmp_path / "proc").mkdir()
    with held(write(tmp_path, lock)):
        assert find_work_unsafe_to_interrupt(folder_host(tmp_path)) == "a package manager (rpm)"
    assert find_work_unsafe_to_interrupt(folder_host(tmp_path)) == ""


def test_missing_proc_makes_result_unknown(tmp_path: Path) -> None:
    assert find_work_unsafe_to_interrupt(folder_host(tmp_path)) == Unknown(
        "/proc: No such file or directory"
    )
