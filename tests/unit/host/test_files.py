"""Records are replaced whole."""

import errno
import os
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.unit.loaders.host_folder import PowerCutError, power_for
from trialboot.core.errors import BootStoreError
from trialboot.host.file_systems.hashes import file_sha256
from trialboot.host.files import (
    lock_for_update,
    make_folder,
    remove_durably,
    remove_folder_if_empty,
    reraise_oserror_as,
    write_durably,
)


def test_durable_write_sets_mode_regardless_of_umask(tmp_path: Path) -> None:
    before = os.umask(0o077)
    try:
        write_durably(tmp_path / "a", b"1", mode=0o644)
    finally:
        os.umask(before)
    assert (tmp_path / "a").stat().st_mode & 0o777 == 0o644
    write_durably(tmp_path / "a", b"2")
    assert (tmp_path / "a").read_bytes() == b"2"
    assert (tmp_path / "a").stat().st_mode & 0o777 == 0o600


@pytest.mark.parametrize("effects", range(4))
def test_durable_write_is_atomic_across_power_cut(tmp_path: Path, effects: int) -> None:
    file = tmp_path / "a"
    write_durably(file, b"old")
    try:
        with power_for(effects, tmp_path):
            write_durably(file, b"new" * 1000)
    except PowerCutError:
        pass
    assert file.read_bytes() in {b"old", b"new" * 1000}
    write_durably(file, b"later")
    assert [path.name for path in tmp_path.iterdir()] == ["a"]


def test_durable_write_syncs_file_before_rename_and_folder_after(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    file, synced = tmp_path / "a", []

    def record(descriptor: int) -> None:
        opened = Path(f"/proc/self/fd/{descriptor}")
        synced.append(("folder" if opened.is_dir() else opened.read_bytes(), file.read_bytes()))

    file.write_bytes(b"old")
    monkeypatch.setattr(os, "fsync", record)
    write_durably(file, b"new")
    assert synced == [(b"new", b"old"), ("folder", b"new")]


def test_leftover_temp_file_does_not_block_write(tmp_path: Path) -> None:
    (tmp_path / ".a.draft").write_bytes(b"half of something longer")
    write_durably(tmp_path / "a", b"x")
    assert {path.name: path.read_bytes() for path in tmp_path.iterdir()} == {"a": b"x"}


def test_concurrent_writers_neither_fail_nor_tear_the_file(tmp_path: Path) -> None:
    file, contents = tmp_path / "a", (b"a" * 90_000, b"b" * 50_000, b"c")

    def write_and_read(content: bytes) -> bytes:
        write_durably(file, content)
        return file.read_bytes()

    with ThreadPoolExecutor(3) as writers:
        assert set(writers.map(write_and_read, contents * 30)) <= set(contents)
    assert list(tmp_path.iterdir()) == [file]


def test_concurrent_updates_under_the_lock_are_all_kept(tmp_path: Path) -> None:
    file = tmp_path / "a"
    file.touch()

    def append(number: int) -> None:
        with lock_for_update(file):
            write_durably(file, file.read_bytes() + bytes([number]))

    with ThreadPoolExecutor(3) as writers:
        list(writers.map(append, range(60)))
    assert sorted(file.read_bytes()) == list(range(60))


def test_removing_concurrently_deleted_file_succeeds(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(Path, "exists", lambda _: True)
    assert remove_durably(tmp_path / "a")


def test_fsync_and_read_errors_include_file_name(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    def full(_: int) -> None:
        raise OSError(errno.ENOSPC, "No space left on device")

    (tmp_path / "damaged").symlink_to("/proc/self/mem")
    monkeypatch.setattr(os, "fsync", full)
    with (
        pytest.raises(BootStoreError, match=rf"^{tmp_path}/new: No space"),
        reraise_oserror_as(BootStoreError),
    ):
        write_durably(tmp_path / "new", b"x")
    with (
        pytest.raises(BootStoreError, match=rf"^{tmp_path}/damaged: Inp"),
        reraise_oserror_as(BootStoreError),
    ):
        file_sha256(tmp_path / "damaged")


# --- folders ------------------------------------------------------------------------------------


def test_folder_is_removed_only_if_empty_and_not_a_symlink(tmp_path: Path) -> None:
    empty, full, link = (tmp_path / name for name in ("parent/empty", "full", "link"))
    for _ in range(2):
        make_folder(empty)
    (full / "x").mkdir(parents=True)
    link.symlink_to(empty)
    for folder in (full, link, tmp_path / "gone", empty):
        remove_folder_if_empty(folder)
    assert {path.name for path in tmp_path.iterdir()} == {"parent", "full", "link"}
    assert list(empty.parent.iterdir()) == []
