"""Notes of the package manager's hooks: read in order, and gone once they are remembered."""

import errno
import fcntl
import os
import subprocess
import time
import tracemalloc
from pathlib import Path

import pytest

from tests.fakes.folder import write
from tests.fakes.locks import held
from tests.fakes.spooled import take_notes
from tests.unit.readers.package_records import WHOLE
from trialboot.core.packages.hook_note import HookNote, PackageManagerProcess
from trialboot.host.host import Host, utc_now
from trialboot.readers import package_hook_notes

MTIME = 1_700_000_000


def left(root: Path, **notes: str) -> Host:
    folder = root / package_hook_notes.FOLDER.lstrip("/")
    folder.mkdir(parents=True)
    for name, text in notes.items():
        (folder / f"{name}.ev").write_text(text, encoding="utf-8")
        os.utime(folder / f"{name}.ev", (MTIME, MTIME))
    return Host(root=root, now=utc_now)


def names(root: Path) -> list[str]:
    return sorted(path.name for path in (root / package_hook_notes.FOLDER.lstrip("/")).iterdir())


def test_all_fields_of_hook_note_are_parsed() -> None:
    assert package_hook_notes.parse_package_hook_note(WHOLE, "2026-11-25T12:00:00Z") == HookNote(
        event="begin",
        boot="abc",
        packages=("linux-image 1 < 2", "firmware - < 1"),
        whole=True,
        at=12.34,
        time="2026-11-25T12:00:00Z",
        pid=103,
        chain=(
            PackageManagerProcess(pid=102, name="sh"),
            PackageManagerProcess(pid=100, name="apt-get"),
            PackageManagerProcess(pid=90, name="bash"),
        ),
        action="install",
        user="ann",
        command="apt-get install x=1",
    )


@pytest.mark.parametrize(
    "text",
    ["", "\n", "event=begin\n", "event=begin\nboot=a\npkg=linux-im", "end\nevent=begin\n", "end"],
)
def test_note_without_end_marker_is_parsed_as_incomplete(text: str) -> None:
    assert not package_hook_notes.parse_package_hook_note(text).whole


def test_unknown_keys_in_hook_note_are_ignored() -> None:
    assert package_hook_notes.parse_package_hook_note(
        "event=end\nmood=good\nboot=b\nend\n"
    ) == HookNote(event="end", boot="b", packages=(), whole=True)


@pytest.mark.parametrize(
    "line",
    ["up=nan", "up=-1", "up=1e9", "up=", "pid=-3", "pid=x", "pid=" + "9" * 5000, "up=\u0663"],
)
def test_invalid_time_or_pid_in_hook_note_defaults_to_zero(line: str) -> None:
    note = package_hook_notes.parse_package_hook_note(f"{line}\nend\n")
    assert (note.at, note.pid) == (0.0, 0)


@pytest.mark.parametrize("chain", ["", "apt", ":", "x:apt -4:sh 0:init", "=:= 99999999999:y"])
def test_malformed_list_of_parent_processes_is_parsed_as_empty(chain: str) -> None:
    assert package_hook_notes.parse_package_hook_note(f"chain={chain}\nend\n").chain == ()


def test_notes_are_consumed_in_order_and_only_once(tmp_path: Path) -> None:
    host = left(tmp_path, b="event=end\nend\n", a="event=begin\nend\n", c="event=dpkg-end\n")
    assert [note.event for note in take_notes(host)] == ["begin", "end", "dpkg-end"]
    assert take_notes(host) == ()
    assert names(tmp_path) == []


def test_notes_stay_in_spool_until_explicitly_removed(tmp_path: Path) -> None:
    host = left(tmp_path, a=WHOLE, b=WHOLE)
    spooled = package_hook_notes.read_package_hook_notes(host)
    assert spooled == package_hook_notes.read_package_hook_notes(host)
    assert [note.time for note in spooled.notes] == ["2023-11-14T22:13:20Z"] * 2
    (tmp_path / package_hook_notes.FOLDER.lstrip("/") / "c.ev").write_text(WHOLE)
    (tmp_path / package_hook_notes.FOLDER.lstrip("/") / "a.ev").unlink()
    package_hook_notes.remove_package_hook_notes(host, spooled.files)
    assert names(tmp_path) == ["c.ev"]


def test_notes_are_sorted_by_boot_then_uptime() -> None:
    def of(boot: str, at: float, time: str, pid: int = 1) -> HookNote:
        return HookNote(event="end", boot=boot, whole=True, at=at, time=time, pid=pid)

    right = (
        of("b", 90000, "2026-01-01"),
        of("b", 90001, "2026-01-02"),
        of("a", 3, "2026-01-03", 9),
        of("a", 3, "2026-01-03", 10),
        of("a", 4, "2026-01-02"),
    )
    assert package_hook_notes.sort_notes_chronologically(
        reversed(right)
    ) == package_hook_notes.sort_notes_chronologically(right)
    assert [
        note.boot for note in package_hook_notes.sort_notes_chronologically(reversed(right))
    ] == [
        "b",
        "b",
        "a",
        "a",
        "a",
    ]
    assert [note.pid for note in package_hook_notes.sort_notes_chronologically(right)] == [
        1,
        1,
        9,
        10,
        1,
    ]


def test_non_note_files_are_neither_read_nor_removed(tmp_path: Path) -> None:
    host = left(tmp_path)
    (tmp_path / package_hook_notes.FOLDER.lstrip("/") / ".draft").write_text("event=begin")
    (tmp_path / package_hook_notes.FOLDER.lstrip("/") / "README").write_text("not a note")
    assert take_notes(host) == ()
    assert names(tmp_path) == [".draft", "README"]


def test_non_regular_files_in_spool_are_skipped(tmp_path: Path) -> None:
    host = left(tmp_path, b="event=end\nend\n")
    (tmp_path / package_hook_notes.FOLDER.lstrip("/") / "a.ev").mkdir()
    os.mkfifo(tmp_path / package_hook_notes.FOLDER.lstrip("/") / "c.ev")
    (tmp_path / package_hook_notes.FOLDER.lstrip("/") / "d.ev").symlink_to("/dev/zero")
    (tmp_path / package_hook_notes.FOLDER.lstrip("/") / "e.ev").symlink_to("nowhere")
    assert [note.event for note in take_notes(host)] == ["end"]
    assert names(tmp_path) == ["a.ev", "c.ev", "d.ev", "e.ev"]


def test_note_with_invalid_utf8_is_still_read(tmp_path: Path) -> None:
    host = left(tmp_path)
    place = tmp_path / package_hook_notes.FOLDER.lstrip("/") / "a.ev"
    place.write_bytes(b"event=end\npkg=" + os.urandom(3).replace(b"\n", b"x") + b"\xff\nend\n")
    assert [note.event for note in take_notes(host)] == ["end"]


@pytest.mark.parametrize(("ending", "whole"), [("end\n", True), ("", False), ("xend\n", False)])
def test_end_marker_is_still_checked_when_huge_note_is_truncated(
    tmp_path: Path, ending: str, *, whole: bool
) -> None:
    steps = "".join(f"pkg=package{n} 1.0 amd64 same < 1.1 amd64 same\n" for n in range(200_000))
    host = left(tmp_path, a=f"event=begin\n{steps}{ending}")
    tracemalloc.start()
    (note,) = package_hook_notes.read_package_hook_notes(host).notes
    peak = tracemalloc.get_traced_memory()[1]
    tracemalloc.stop()
    assert (note.event, note.whole) == ("begin", whole)
    assert 1000 < len(note.packages) < 2000
    assert set(note.packages) <= {line[4:] for line in steps.splitlines()}, "no half lines"
    assert peak < 4 << 20


def test_old_temp_files_are_removed_and_recent_ones_kept(tmp_path: Path) -> None:
    folder = tmp_path / package_hook_notes.FOLDER.lstrip("/")
    folder.mkdir(parents=True)
    for name, age in (("old.tmp", 120), ("new.tmp", 0)):
        (folder / name).touch()
        os.utime(folder / name, (time.time() - age,) * 2)
    assert take_notes(Host(root=tmp_path, now=utc_now)) == ()
    assert [path.name for path in folder.iterdir()] == ["new.tmp"]


def test_missing_spool_folder_yields_no_notes(tmp_path: Path) -> None:
    assert take_notes(Host(root=tmp_path, now=utc_now)) == ()


# --- processes ---------------------------------------------------------------------------------


def stat(state: str, started: int, name: str = "apt-get") -> str:
    """Write a line of /proc/PID/stat; `started` is in seconds."""
    ticks = started * os.sysconf("SC_CLK_TCK")
    return f"100 ({name}) {state} 1 {'0 ' * 17}{ticks} 0 0\n"


@pytest.mark.parametrize(
    ("text", "alive"),
    [
        (stat("S", 40), True),
        (stat("R", 40, "a) Z 1 (b"), True),
        (stat("Z", 40), False),
        (stat("X", 40), False),
        (stat("S", 60), False),  # a later one with the same number
        ("", True),
        ("100 (apt", True),
        (stat("S", 40).replace("4000 ", "soon "), True),
        (None, False),
    ],
)
def test_zombie_exited_or_reused_pid_is_not_reported_alive(
    tmp_path: Path, text: str | None, *, alive: bool
) -> None:
    if text is not None:
        (tmp_path / "proc/100").mkdir(parents=True)
        (tmp_path / "proc/100/stat").write_text(text)
    found = package_hook_notes.find_live_pids(Host(root=tmp_path), [(100, 50.0), (101, 50.0)])
    assert found == (frozenset({100}) if alive else frozenset())


def test_process_with_unreadable_stat_is_assumed_alive(tmp_path: Path) -> None:
    (tmp_path / "proc/100/stat").mkdir(parents=True)
    assert package_hook_notes.find_live_pids(Host(root=tmp_path), [(100, 50.0)]) == {100}


def test_real_running_process_is_alive_and_exited_child_is_not() -> None:
    host = Host()
    now = float(host.read_text("/proc/uptime").split()[0])
    child = subprocess.Popen(["/bin/cat"], stdin=subprocess.PIPE)
    us = [(os.getpid(), now), (child.pid, now)]
    assert package_hook_notes.find_live_pids(host, us) == {os.getpid(), child.pid}
    child.communicate()
    assert package_hook_notes.find_live_pids(host, us) == {os.getpid()}
    assert package_hook_notes.find_live_pids(host, [(os.getpid(), 0.0)]) == frozenset(), (
        "it was started later"
    )


# --- locks --------------------------------------------------------------------------------------

LOCKS = (
    "var/lib/dpkg/lock-frontend",
    "var/lib/dpkg/lock",
    "var/lib/rpm/.rpm.lock",
    "usr/lib/sysimage/rpm/.rpm.lock",
)


@pytest.mark.parametrize("mode", ["LOCK_EX", "LOCK_SH"])
@pytest.mark.parametrize("name", LOCKS)
def test_package_database_is_locked_until_lock_holder_exits(
    tmp_path: Path, name: str, mode: str
) -> None:
    for each in LOCKS:
        write(tmp_path, each).chmod(0o640)
    with held(tmp_path / name, mode):
        assert package_hook_notes.is_package_database_locked(Host(root=tmp_path))
        assert package_hook_notes.is_package_database_locked(Host(root=tmp_path)), (
            "to ask did not let it go"
        )
    assert not package_hook_notes.is_package_database_locked(Host(root=tmp_path))


def test_lock_check_does_not_acquire_the_lock(tmp_path: Path) -> None:
    path = write(tmp_path, LOCKS[0])
    assert not package_hook_notes.is_package_database_locked(Host(root=tmp_path))
    with path.open("r+") as file:
        fcntl.lockf(file, fcntl.LOCK_EX | fcntl.LOCK_NB)


def test_missing_package_database_is_not_locked(tmp_path: Path) -> None:
    assert not package_hook_notes.is_package_database_locked(Host(root=tmp_path))
    (tmp_path / "var").write_text("no folder")
    assert not package_hook_notes.is_package_database_locked(Host(root=tmp_path))


def test_package_database_is_assumed_locked_if_lock_file_cannot_be_opened(tmp_path: Path) -> None:
    path = tmp_path / LOCKS[0]
    path.parent.mkdir(parents=True)
    path.symlink_to(path.name)
    with pytest.raises(OSError, match=os.strerror(errno.ELOOP)):
        path.open()
    assert package_hook_notes.is_package_database_locked(Host(root=tmp_path))


def test_fifo_in_place_of_lock_file_does_not_block(tmp_path: Path) -> None:
    path = write(tmp_path, LOCKS[0])
    path.unlink()
    os.mkfifo(path)
    assert not package_hook_notes.is_package_database_locked(Host(root=tmp_path))
