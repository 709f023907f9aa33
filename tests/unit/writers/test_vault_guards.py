"""What the vault does in FIPS mode, with what older versions kept, and with damaged files."""

import gzip
import json
import os
import shutil
from dataclasses import replace

import pytest

from tests.unit.answers import known, why_not
from tests.unit.loaders.disk import make_unreadable
from tests.unit.loaders.host_folder import failing_once, kept, never_listed
from trialboot.core.errors import VaultError
from trialboot.core.file_tree import tree_identity
from trialboot.host.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.writers.vault import (
    boot_sets,
    manifest,
    module_trees,
    parts,
    remains,
    room,
    second_initrd,
)

RELEASE = "6.1.0-56-amd64"
TREE = f"/lib/modules/{RELEASE}"
HMAC = f"/boot/.vmlinuz-{RELEASE}.hmac"


def folder_of(node, boot_set):
    return parts.boot_folder(node.host, boot_set.fingerprint)


def change_manifest(node, boot_set, **changes):
    present = known(parts.read_manifest(node.host, boot_set.fingerprint))
    manifest.write(folder_of(node, boot_set), replace(present, **changes), node.host.now())


def keep_in_fips_mode(node):
    boot_set = replace(node.boot_set(), command_line="ro fips=1")
    boot_sets.keep_boot_set(node.host, boot_set, node.sources())
    return boot_set


def keep_with_modules(node):
    node.write(f"{TREE}/kernel/net/toy.ko", "toy")
    node.write(f"{TREE}/modules.dep", "")
    (node.host.path(TREE) / "alias").symlink_to("modules.dep")
    tree = hash_tree(node.host.path(TREE), endings=MODULE_ENDINGS)
    boot_set = replace(node.boot_set(), modules=tree_identity(tree))
    boot_sets.keep_boot_set(node.host, boot_set, replace(node.sources(), modules=TREE))
    return boot_set


def test_damaged_hmac_is_replaced_only_by_the_same_one(node):
    node.write(HMAC, 64 * "a")
    boot_set = keep_in_fips_mode(node)
    copy = folder_of(node, boot_set) / ".vmlinuz.hmac"
    copy.write_text("damaged")
    node.write(HMAC, 64 * "b")
    with pytest.raises(VaultError, match="would halt in FIPS mode"):
        keep_in_fips_mode(node)
    node.write(HMAC, 64 * "a")
    keep_in_fips_mode(node)
    assert copy.read_text() == 64 * "a" + "\n"


def test_boot_set_without_the_hmac_of_its_own_kernel_is_damaged(node):
    boot_set = keep_in_fips_mode(node)
    node.write(HMAC, 64 * "a")
    with pytest.raises(VaultError, match="would halt in FIPS mode"):
        boot_sets.verify(node.host, boot_set.fingerprint)
    node.host.path(f"/boot/vmlinuz-{RELEASE}").unlink()
    node.write(f"/boot/vmlinuz-{RELEASE}", "another build")
    boot_sets.verify(node.host, boot_set.fingerprint)


def test_parts_are_listed_with_their_hashes_if_the_manifest_is_complete(node):
    files, boot_set = kept(node), node.boot_set()
    listed = dict(parts.boot_file_hashes(node.host, boot_set.fingerprint))
    paths = (files.kernel, *files.initrds)
    assert listed == {path: file_sha256(node.host.path(path)) for path in paths}
    assert parts.kept_initrd_paths(node.host, boot_set) == files.initrds[:1]
    file = folder_of(node, boot_set) / manifest.NAME
    file.write_text(json.dumps({"format": json.loads(file.read_text())["format"]}))
    assert "incomplete" in why_not(parts.boot_file_hashes(node.host, boot_set.fingerprint))
    assert "incomplete" in why_not(parts.kept_initrd_paths(node.host, boot_set))
    with pytest.raises(VaultError, match="incomplete"):
        parts.boot_files(node.host, boot_set.fingerprint)


def test_plain_second_initrd_is_compressed_if_the_kernel_would_miss_it(node):
    node.write(f"/boot/initrd.img-{RELEASE}", "odd")
    boot_set = node.boot_set()
    assert not second_initrd.is_second_initrd_misaligned(node.host, boot_set.fingerprint)
    kept(node)
    second = folder_of(node, boot_set) / parts.SECOND
    plain = gzip.decompress(second.read_bytes())
    second.write_bytes(plain)
    change_manifest(node, boot_set, second=file_sha256(second))
    for _ in range(2):
        second_initrd.compress_if_misaligned(node.host, boot_set.fingerprint)
        assert gzip.decompress(second.read_bytes()) == plain
    boot_sets.verify(node.host, boot_set.fingerprint)


def test_keeping_again_deletes_stray_files(node):
    kept(node)
    folder = folder_of(node, node.boot_set())
    (folder / parts.SECOND).write_text("damaged")
    (folder / "initrd-2.img").touch()
    kept(node)
    assert not (folder / "initrd-2.img").exists()


def test_trees_whose_replacement_was_interrupted_are_put_back(node):
    kept(node)
    fingerprint = node.boot_set().fingerprint
    tree = parts.tree_folder(node.host, fingerprint)
    tree.rename(tree.with_name(f".{tree.name}.damaged.draft"))
    boot_sets.clean_up_after_interruption(node.host)
    boot_sets.verify(node.host, fingerprint)


@pytest.mark.parametrize(
    ("size", "free", "is_in_the_way"), [(2, 0, True), (2, 9, False), (0, 0, False)]
)
def test_earlier_boot_set_is_in_the_way_if_it_is_large_and_room_is_short(
    node, monkeypatch, size, free, is_in_the_way
):
    good = node.write("/good/vmlinuz", "k").parent
    before = node.write("/before/vmlinuz", "k" * (size << 20)).parent
    status = os.statvfs_result((4096, 1 << 20, 99, free, free, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: status)
    assert room.free_bytes(node.host, "/not/there") == free << 20
    assert bool(room.why_no_space_for_updates(good, before)) is is_in_the_way


def test_links_are_restored_and_marked_trees_stay_marked(node):
    boot_set = keep_with_modules(node)
    shutil.rmtree(node.host.path(f"{TREE}/kernel/net"))
    node.host.path(f"{TREE}/alias").unlink()
    assert module_trees.missing_modules(node.host, boot_set, ("alias",)) == ("alias",)
    assert "2 files were gone" in module_trees.restore_modules(node.host, boot_set)
    assert str(node.host.path(f"{TREE}/alias").readlink()) == "modules.dep"
    (folder_of(node, boot_set) / parts.SECOND).write_text("damaged")
    boot_sets.keep_boot_set(node.host, boot_set, replace(node.sources(), modules=TREE))
    assert (parts.tree_folder(node.host, boot_set.fingerprint) / "modules-restored").exists()


def test_unreadable_parts_count_as_lost(node):
    boot_set = keep_with_modules(node)
    sources = remains.kept_sources(node.host, boot_set)

    def lost():
        return why_not(remains.find_intact_sources(node.host, boot_set, [sources], {}))

    with failing_once(node.root, set(), at="vmlinuz"):
        assert lost() == "kernel"
    with never_listed(node.host.path(sources.firmware)):
        assert lost() == "firmware files"
    with never_listed(node.host.path(sources.modules)):
        assert lost() == "module tree"
    make_unreadable(node.host.path(sources.initrds[0]))
    shutil.rmtree(node.host.path(sources.firmware))
    (folder_of(node, boot_set) / manifest.NAME).unlink()
    assert lost() == "initrd, firmware files"
