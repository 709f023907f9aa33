"""Trees are copied by links, and removed."""

import os
from pathlib import Path

import pytest

from tests.unit.file_systems import other_file_system
from tests.unit.host.file_trees import make_tree
from trialboot.host.file_systems.file_trees import hard_link_file, hard_link_tree, remove_tree
from trialboot.host.file_systems.hashes import file_sha256, hash_tree


def test_hard_linked_tree_has_same_files_and_modes(tmp_path: Path) -> None:
    make_tree(tmp_path / "from")
    (tmp_path / "from/b").chmod(0o711)
    assert hard_link_tree(tmp_path / "from", tmp_path / "to") == []
    assert hash_tree(tmp_path / "to").files == hash_tree(tmp_path / "from").files
    assert (tmp_path / "to/a").samefile(tmp_path / "from/a")
    assert (tmp_path / "to/b").stat().st_mode & 0o777 == 0o711


def test_linking_does_not_overwrite_existing_files(tmp_path: Path) -> None:
    make_tree(tmp_path / "from")
    (tmp_path / "to").mkdir()
    (tmp_path / "to/a").write_text("mine", encoding="utf-8")
    with pytest.raises(FileExistsError):
        hard_link_tree(tmp_path / "from", tmp_path / "to")
    with pytest.raises(FileExistsError):
        hard_link_file(tmp_path / "from/a", tmp_path / "to/a", {})
    assert (tmp_path / "to/a").read_text(encoding="utf-8") == "mine"


def test_cached_hashes_survive_adding_and_removing_hard_links(tmp_path: Path) -> None:
    make_tree(tmp_path / "from")
    cache: dict[str, str] = {}
    tree = hash_tree(tmp_path / "from", cache=cache)
    marked = {key: f"known {content}" for key, content in cache.items()}
    hard_link_tree(tmp_path / "from", tmp_path / "to", marked)
    for place in ("to", "from"):
        read = dict(hash_tree(tmp_path / place, cache=marked).files)
        assert read["a"] == f"known {dict(tree.files)['a']}"
    remove_tree(tmp_path / "to", marked)
    assert not (tmp_path / "to").exists()
    assert dict(hash_tree(tmp_path / "from", cache=marked).files)["a"].startswith("known")
    assert len(marked) == 2


def test_cached_hash_is_dropped_for_file_modified_before_linking(tmp_path: Path) -> None:
    make_tree(tmp_path / "from")
    cache: dict[str, str] = {}
    hash_tree(tmp_path / "from", cache=cache)
    cache = dict.fromkeys(cache, "remembered")
    with (tmp_path / "from/a").open("a", encoding="utf-8") as file:
        file.write("more")
    hard_link_tree(tmp_path / "from", tmp_path / "to", cache)
    assert dict(hash_tree(tmp_path / "to", cache=cache).files)["a"] == file_sha256(
        tmp_path / "from/a"
    )


def test_files_that_cannot_be_hard_linked_across_file_systems_are_returned(tmp_path: Path) -> None:
    far = other_file_system(tmp_path) / f"trialboot-content-{os.getpid()}"
    make_tree(far)
    try:
        refused = hard_link_tree(far, tmp_path / "to")
    finally:
        remove_tree(far, {})
    assert {target.relative_to(tmp_path).as_posix() for _, target in refused} == {
        "to/a",
        "to/b/c/one.ko.xz",
    }
