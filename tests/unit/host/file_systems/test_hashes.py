"""Trees by content."""

import hashlib
import json
import time
from pathlib import Path

import pytest

from tests.unit.host.file_trees import make_tree
from trialboot.host.file_systems.file_trees import hard_link_tree, list_tree_files
from trialboot.host.file_systems.hashes import Links, file_sha256, hash_tree


def sha(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def test_files_and_symlinks_in_a_tree_are_hashed(tmp_path: Path) -> None:
    make_tree(tmp_path)
    tree = hash_tree(tmp_path)
    assert tree.files == (("a", sha("2")), ("b/c/one.ko.xz", sha("1")), ("z", sha("-> b")))
    assert tree.links == (("z", "b"),)
    assert tree.newest_change == int(max(p.lstat().st_ctime for p in tmp_path.rglob("*")))
    assert list_tree_files(tmp_path) == ("a", "b/c/one.ko.xz", "z")


def test_deleting_a_file_advances_tree_change_time(tmp_path: Path) -> None:
    make_tree(tmp_path)
    before = hash_tree(tmp_path).newest_change
    while time.time() < before + 1.1:  # the stamps of files are those of the last tick
        time.sleep(0.05)
    (tmp_path / "b/c/one.ko.xz").unlink()
    assert hash_tree(tmp_path).newest_change == int((tmp_path / "b/c").stat().st_ctime) > before


def test_suffix_filter_excludes_other_files(tmp_path: Path) -> None:
    make_tree(tmp_path)
    tree = hash_tree(tmp_path, endings=".ko.xz")
    assert [name for name, _ in tree.files] == ["b/c/one.ko.xz"]


def test_cached_hash_is_used_until_file_changes(tmp_path: Path) -> None:
    make_tree(tmp_path)
    cache: dict[str, str] = {}
    before = hash_tree(tmp_path, cache=cache)
    assert len(cache) == 2
    cache = json.loads(json.dumps(dict.fromkeys(cache, "remembered")))
    assert dict(hash_tree(tmp_path, cache=cache).files)["a"] == "remembered"
    (tmp_path / "a").write_text("two", encoding="utf-8")
    after = dict(hash_tree(tmp_path, cache=cache).files)
    assert after["a"] == file_sha256(tmp_path / "a") != dict(before.files)["a"]


def test_reusing_stat_results_of_hard_linked_files_gives_same_hashes(tmp_path: Path) -> None:
    (tmp_path / "one").mkdir()
    (tmp_path / "one/alone").write_text("1", encoding="utf-8")
    (tmp_path / "one/shared").write_text("2", encoding="utf-8")
    hard_link_tree(tmp_path / "one", tmp_path / "two")
    (tmp_path / "one/alone").unlink()
    (tmp_path / "two/new").write_text("3", encoding="utf-8")
    links: Links = {}
    hash_tree(tmp_path / "one", links=links)
    assert [len(linked) for linked in links.values()] == [1]
    assert hash_tree(tmp_path / "two", links=links) == hash_tree(tmp_path / "two")


def test_missing_tree_raises_file_not_found(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        hash_tree(tmp_path / "gone")
