"""Trees by content."""

import hashlib
import json
import time
from pathlib import Path

import pytest

from tests.unit.host.file_trees import make_tree
from trialboot.host.hashes import Links, file_sha256, read_tree
from trialboot.host.trees import link_tree, paths_of


def sha(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def test_a_tree_is_its_files_and_links(tmp_path: Path) -> None:
    make_tree(tmp_path)
    tree = read_tree(tmp_path)
    assert tree.files == (("a", sha("2")), ("b/c/one.ko.xz", sha("1")), ("z", sha("-> b")))
    assert tree.links == (("z", "b"),)
    assert tree.newest_change == int(max(p.lstat().st_ctime for p in tmp_path.rglob("*")))
    assert paths_of(tmp_path) == ("a", "b/c/one.ko.xz", "z")


def test_a_file_that_is_gone_is_a_change_of_its_folder(tmp_path: Path) -> None:
    make_tree(tmp_path)
    before = read_tree(tmp_path).newest_change
    while time.time() < before + 1.1:  # the stamps of files are those of the last tick
        time.sleep(0.05)
    (tmp_path / "b/c/one.ko.xz").unlink()
    assert read_tree(tmp_path).newest_change == int((tmp_path / "b/c").stat().st_ctime) > before


def test_a_choice_keeps_the_others_out(tmp_path: Path) -> None:
    make_tree(tmp_path)
    tree = read_tree(tmp_path, endings=".ko.xz")
    assert [name for name, _ in tree.files] == ["b/c/one.ko.xz"]


def test_the_cache_saves_reading_until_a_file_changes(tmp_path: Path) -> None:
    make_tree(tmp_path)
    cache: dict[str, str] = {}
    before = read_tree(tmp_path, cache=cache)
    assert len(cache) == 2
    cache = json.loads(json.dumps(dict.fromkeys(cache, "remembered")))
    assert dict(read_tree(tmp_path, cache=cache).files)["a"] == "remembered"
    (tmp_path / "a").write_text("two", encoding="utf-8")
    after = dict(read_tree(tmp_path, cache=cache).files)
    assert after["a"] == file_sha256(tmp_path / "a") != dict(before.files)["a"]


def test_trees_that_share_files_look_at_each_once(tmp_path: Path) -> None:
    (tmp_path / "one").mkdir()
    (tmp_path / "one/alone").write_text("1", encoding="utf-8")
    (tmp_path / "one/shared").write_text("2", encoding="utf-8")
    link_tree(tmp_path / "one", tmp_path / "two")
    (tmp_path / "one/alone").unlink()
    (tmp_path / "two/new").write_text("3", encoding="utf-8")
    links: Links = {}
    read_tree(tmp_path / "one", links=links)
    assert [len(linked) for linked in links.values()] == [1]
    assert read_tree(tmp_path / "two", links=links) == read_tree(tmp_path / "two")


def test_a_tree_that_is_not_there_is_an_error(tmp_path: Path) -> None:
    with pytest.raises(FileNotFoundError):
        read_tree(tmp_path / "gone")
