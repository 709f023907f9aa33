"""Keeps and changes boot sets for the tests of the boot store."""

from dataclasses import replace

from tests.unit.answers import known
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, hash_tree
from trialboot.writers.boot_store import boot_sets, kept_parts, manifest

RELEASE = "6.1.0-56-amd64"
TREE = f"/lib/modules/{RELEASE}"


def folder_of(node, boot_set):
    return kept_parts.kept_boot_files_folder(node.host, boot_set.fingerprint)


def change_manifest(node, boot_set, **changes):
    present = known(kept_parts.read_manifest(node.host, boot_set.fingerprint))
    manifest.write(folder_of(node, boot_set), replace(present, **changes), node.host.now())


def keep_with_modules(node):
    node.write(f"{TREE}/kernel/net/toy.ko", "toy")
    node.write(f"{TREE}/modules.dep", "")
    (node.host.path(TREE) / "alias").symlink_to("modules.dep")
    tree = hash_tree(node.host.path(TREE), endings=MODULE_ENDINGS)
    boot_set = replace(node.boot_set(), modules=hash_file_tree(tree))
    boot_sets.keep_boot_set(node.host, boot_set, replace(node.sources(), modules=TREE))
    return boot_set


def keep_with_linked_module(node):
    """Keep a module tree with a bare link to another kernel's module, as earlier releases did."""
    node.write("/lib/modules/5.10/extra/nic.ko", "nic")
    node.host.path(TREE).mkdir()
    (node.host.path(TREE) / "nic.ko").symlink_to("../5.10/extra/nic.ko")
    return keep_with_modules(node)
