"""Tests that the boot store syncs files before it renames them, and folders after that."""

import ctypes
import errno
import os
import re
import shutil
from pathlib import Path

import pytest

from tests.unit.loaders.host_folder import kept, refuse_links
from tests.unit.writers.kept_sets import (
    RELEASE,
    TREE,
    folder_of,
    keep_with_linked_module,
    keep_with_modules,
)
from trialboot.core.errors import BootStoreError
from trialboot.host.c_library import LIBC
from trialboot.loaders.menu_files import KEPT_FIRMWARE
from trialboot.writers.boot_store import (
    boot_sets,
    initrd_hard_links,
    kept_parts,
    linked_modules,
    module_trees,
)


@pytest.fixture
def calls(node, monkeypatch):
    """Record each sync and the target of each rename, with ID in place of a fingerprint."""
    found = []

    def record(call, path):
        name = str(Path(path).resolve().relative_to(node.root.resolve()))
        name = name.replace(KEPT_FIRMWARE[1:], "trees").replace("boot/trialboot", "boot")
        found.append(f"{call} {re.sub('[0-9a-f]{12,}', 'ID', name)}")
        return 0

    def renaming(real):
        def rename(source, target):
            record("rename", target)
            return real(source, target)

        return rename

    monkeypatch.setattr(os, "fsync", lambda fd: record("fsync", f"/proc/self/fd/{fd}"))
    monkeypatch.setattr(LIBC, "syncfs", lambda fd: record("syncfs", f"/proc/self/fd/{fd}"))
    monkeypatch.setattr(Path, "rename", renaming(Path.rename))
    monkeypatch.setattr(Path, "replace", renaming(Path.replace))
    return found


def test_new_boot_set_is_synced_before_its_folders_are_renamed_into_place(node, calls):
    kept(node)
    assert calls[-6:] == [
        *("syncfs trees/.ID.draft", "syncfs boot/.ID.draft"),
        *("rename trees/ID", "fsync trees", "rename boot/ID", "fsync boot"),
    ]


def test_boot_set_is_not_kept_if_its_sync_fails(node, monkeypatch):
    def fail(_):
        ctypes.set_errno(errno.EIO)
        return -1

    monkeypatch.setattr(LIBC, "syncfs", fail)
    with pytest.raises(BootStoreError, match="Input/output error"):
        kept(node)
    assert boot_sets.list_kept_fingerprints(node.host) == ()


def test_repair_replaces_the_manifest_last(node, calls):
    kept(node)
    (folder_of(node, node.boot_set()) / kept_parts.SECOND).write_text("damaged")
    kept(node)
    assert calls[-2:] == ["rename boot/ID/manifest.json", "fsync boot/ID"]


def test_delete_removes_boot_files_before_module_and_firmware_trees(node, calls):
    kept(node)
    calls.clear()
    boot_sets.delete_boot_set(node.host, node.boot_set().fingerprint)
    assert calls[:3] == ["rename boot/.ID.draft", "fsync boot", "rename trees/.ID.draft"]


def test_module_and_firmware_trees_are_synced_when_cleanup_recovers_them(node, calls):
    kept(node)
    tree = kept_parts.kept_firmware_and_modules_folder(node.host, node.boot_set().fingerprint)
    tree.rename(tree.with_name(f".{tree.name}.damaged.draft"))
    boot_sets.clean_up_after_interruption(node.host)
    assert calls[-2:] == ["rename trees/ID", "fsync trees"]


def test_copy_of_a_hard_linked_initrd_is_synced(node, calls):
    kept(node)
    node.write("/usr/bin/dracut", "")
    initrd_hard_links.break_hard_links_of_initrds(node.host, node.boot_set().fingerprint)
    draft = "boot/ID/.initrd.img.draft"
    assert calls[-3:] == [f"fsync {draft}", "rename boot/ID/initrd.img", "fsync boot/ID"]


def test_restored_module_tree_is_synced(node, calls):
    boot_set = keep_with_modules(node)
    shutil.rmtree(node.host.path(TREE))
    module_trees.restore_missing_modules(node.host, boot_set)
    draft = f"lib/modules/.{RELEASE}.draft"
    assert calls[-3:] == [f"syncfs {draft}", f"rename {TREE[1:]}", "fsync lib/modules"]


def test_copied_module_is_synced_before_and_after_rename(node, calls, monkeypatch):
    boot_set, module = keep_with_modules(node), f"{TREE}/kernel/net/toy.ko"
    node.host.path(module).unlink()
    refuse_links(monkeypatch)
    module_trees.restore_missing_modules(node.host, boot_set)
    assert calls[-3:] == [f"syncfs {TREE[1:]}", f"rename {module[1:]}", f"syncfs {TREE[1:]}"]


def test_boot_store_is_synced_after_symlinked_modules_are_added(node, calls):
    linked_modules.add_symlinked_modules_to_boot_store(
        node.host, keep_with_linked_module(node), {}
    )
    assert calls[-1] == f"syncfs trees/ID/modules/{RELEASE}"
