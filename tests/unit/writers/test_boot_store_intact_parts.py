"""Tests which parts of a damaged boot set count as intact."""

import os
import shutil
from dataclasses import replace
from hashlib import sha256

from tests.unit.answers import known, why_not
from tests.unit.loaders.disk import make_unreadable
from tests.unit.loaders.host_folder import failing_once, kept, never_listed
from tests.unit.writers.kept_sets import TREE, change_manifest, folder_of, keep_with_modules
from trialboot.writers.boot_store import intact_parts, manifest


def intact(node, boot_set, sources):
    return intact_parts.find_intact_copy_of_each_part(node.host, boot_set, [sources], {})


def test_unreadable_boot_set_parts_are_reported_as_lost(node):
    boot_set = keep_with_modules(node)
    sources = intact_parts.locate_kept_boot_set_parts(node.host, boot_set)

    def lost():
        return why_not(
            intact_parts.find_intact_copy_of_each_part(node.host, boot_set, [sources], {})
        )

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


def test_changed_boot_set_parts_are_reported_as_lost(node):
    boot_set, sources = keep_with_modules(node), replace(node.sources(), modules=TREE)
    assert known(intact(node, boot_set, sources)) == sources
    node.write(sources.initrds[0], "rebuilt")
    node.write("/lib/firmware/nic/fw.bin", "new firmware")
    assert why_not(intact(node, boot_set, sources)) == "initrd, firmware files"


def test_device_node_is_rejected_as_kernel_source(node):
    boot_set = replace(keep_with_modules(node), kernel=sha256(b"").hexdigest())
    node.host.path("/boot/device").symlink_to(os.devnull)
    sources = replace(node.sources(), kernel="/boot/device", modules=TREE)
    assert why_not(intact(node, boot_set, sources)) == "kernel"


def test_firmware_tree_is_not_reported_as_lost_if_it_was_never_stored(node):
    kept(node)
    change_manifest(node, node.boot_set(), firmware=False)
    sources = replace(node.sources(), firmware="")
    assert known(intact(node, node.boot_set(), sources)) == sources


def test_empty_firmware_tree_is_intact_even_if_host_folder_is_missing(node):
    shutil.rmtree(node.host.path("/lib/firmware/nic"))
    kept(node)
    boot_set = node.boot_set()
    node.host.path("/lib/firmware").rmdir()
    assert known(intact(node, boot_set, node.sources())) == node.sources()


def test_boot_store_paths_of_boot_set_include_device_tree(node):
    boot_set = replace(node.boot_set(), devicetree=sha256(b"tree").hexdigest())
    assert intact_parts.locate_kept_boot_set_parts(node.host, boot_set).devicetree.endswith(
        "/devicetree.dtb"
    )
