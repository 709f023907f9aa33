"""Which links of a module tree lead to the module of another kernel, and which module that is."""

from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.host.kernel.module_symlinks import (
    find_symlinks_leaving_module_tree,
    resolve_symlinks_leaving_module_tree,
)

TREE = "/lib/modules/6.2"


@pytest.mark.parametrize(
    ("target", "module"),
    [
        ("../../6.1/extra/nic.ko", "lib/modules/6.1/extra/nic.ko"),
        ("/lib/modules/6.1/extra/nic.ko", "lib/modules/6.1/extra/nic.ko"),
        ("/usr/lib/modules/6.1/extra/nic.ko", "lib/modules/6.1/extra/nic.ko"),
        ("/opt/vendor/nic.ko", "opt/vendor/nic.ko"),
        ("../../../../opt/vendor/nic.ko", "opt/vendor/nic.ko"),
        ("../../6.0/extra/nic.ko", None),
        ("/opt/gone/nic.ko", None),
    ],
)
def test_symlink_out_of_module_tree_is_hashed_as_its_target(
    tmp_path: Path, target: str, module: str | None
) -> None:
    write(tmp_path, "lib/modules/6.2/kernel/a.ko", "a")
    for name in ("lib/modules/6.1/extra/nic.ko", "opt/vendor/nic.ko"):
        write(tmp_path, name, f"module {name}")
    link = tmp_path / "lib/modules/6.2/weak-updates/nic.ko"
    link.parent.mkdir()
    link.symlink_to(target)
    tree = hash_tree(tmp_path / TREE.lstrip("/"), endings=MODULE_ENDINGS)
    host = folder_host(tmp_path)
    place = tmp_path / module if module else None
    found = find_symlinks_leaving_module_tree(host, TREE, tree)["weak-updates/nic.ko"]
    assert (found and found.resolve()) == place
    whole = resolve_symlinks_leaving_module_tree(host, TREE, tree, {})
    linked = [("weak-updates/nic.ko", file_sha256(place))] if place else []
    own = ("kernel/a.ko", file_sha256(tmp_path / "lib/modules/6.2/kernel/a.ko"))
    assert whole.files == (own, *linked)
    assert whole.links == ()


def test_tree_hash_is_unchanged_if_no_module_symlink_points_outside_tree(tmp_path: Path) -> None:
    write(tmp_path, "lib/modules/6.2/kernel/a.ko")
    write(tmp_path, "usr/src/headers/x.ko")
    for name, target in {
        "kernel/b.ko": "a.ko",
        "kernel/c.ko": "/lib/modules/6.2/kernel/a.ko",
        "kernel/gone.ko": "nowhere.ko",
        "build": "/usr/src/headers",
    }.items():
        (tmp_path / "lib/modules/6.2" / name).symlink_to(target)
    tree = hash_tree(tmp_path / "lib/modules/6.2")
    assert len(tree.files) == 5
    assert resolve_symlinks_leaving_module_tree(folder_host(tmp_path), TREE, tree, {}) is tree


def test_newer_symlink_target_advances_tree_change_time(tmp_path: Path) -> None:
    module = write(tmp_path, "lib/modules/6.1/extra/nic.ko")
    write(tmp_path, "lib/modules/6.2/kernel/a.ko")
    (tmp_path / "lib/modules/6.2/nic.ko").symlink_to("../6.1/extra/nic.ko")
    old = hash_tree(tmp_path / "lib/modules/6.2")
    while int(module.stat().st_ctime) <= old.newest_change:
        module.touch()
    whole = resolve_symlinks_leaving_module_tree(folder_host(tmp_path), TREE, old, {})
    assert whole.newest_change == int(module.stat().st_ctime)
