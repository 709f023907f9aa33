"""The way to a file is trusted only where nobody but root could have changed it."""

import os
from pathlib import Path

import pytest

from trialboot.host.file_systems.root_only_files import find_unsafe_path_component


@pytest.fixture
def file(tmp_path: Path) -> Path:
    made = tmp_path / "a" / "b" / "file"
    made.parent.mkdir(parents=True)
    made.touch()
    return made


def test_path_writable_only_by_root_is_safe(tmp_path: Path, file: Path) -> None:
    assert find_unsafe_path_component(tmp_path, file) is None
    assert find_unsafe_path_component(tmp_path, tmp_path / "a" / ".." / "a" / "b" / "file") is None


@pytest.mark.parametrize("part", [".", "a", "a/b", "a/b/file"])
def test_any_world_writable_path_component_is_unsafe(
    tmp_path: Path, file: Path, part: str
) -> None:
    unsafe = tmp_path / part
    unsafe.chmod(0o777)
    assert find_unsafe_path_component(tmp_path, file) == unsafe


def test_world_writable_sticky_folder_is_safe(tmp_path: Path, file: Path) -> None:
    file.parent.chmod(0o1777)
    assert find_unsafe_path_component(tmp_path, file) is None


def test_intermediate_symlink_in_world_writable_folder_is_unsafe(
    tmp_path: Path, file: Path
) -> None:
    """The second of three links lies where everybody can replace it."""
    loose = tmp_path / "loose"
    loose.mkdir()
    (loose / "second").symlink_to(file)
    first = tmp_path / "first"
    first.symlink_to("loose/second")
    assert find_unsafe_path_component(tmp_path, first) is None
    loose.chmod(0o777)
    assert find_unsafe_path_component(tmp_path, first) == loose


def test_symlink_loop_raises_error(tmp_path: Path) -> None:
    (tmp_path / "a").symlink_to("b")
    (tmp_path / "b").symlink_to("a")
    with pytest.raises(OSError, match="Too many levels"):
        find_unsafe_path_component(tmp_path, tmp_path / "a")


def test_missing_file_raises_file_not_found(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        find_unsafe_path_component(tmp_path, tmp_path / "a")


@pytest.mark.skipif(os.getuid() != 0, reason="only root can give a file away")
def test_path_is_unsafe_if_not_owned_by_root_or_writable_by_untrusted_group(
    tmp_path: Path, file: Path
) -> None:
    file.chmod(0o664)
    os.chown(file, 0, 998)
    assert find_unsafe_path_component(tmp_path, file) == file
    assert find_unsafe_path_component(tmp_path, file, [998]) is None
    os.chown(file, 65534, 998)
    assert find_unsafe_path_component(tmp_path, file, [998]) == file
    os.chown(file, 0, 0)
    link = tmp_path / "link"
    link.symlink_to(file)
    os.chown(link, 65534, 65534, follow_symlinks=False)
    assert find_unsafe_path_component(tmp_path, link) == link
