"""Keeping a boot set: device trees, unified images, and files that only the boot store has."""

import hashlib
from dataclasses import replace

import pytest

from tests.unit.boot_hosts import controlled_systemd_boot, image_parts
from tests.unit.loaders.host_folder import OLD
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.boot_set import BootSet
from trialboot.core.errors import BootStoreError
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import file_sha256, hash_tree
from trialboot.loaders.grub import Grub
from trialboot.loaders.systemd_boot import SystemdBoot
from trialboot.workers.keep_boot_sets import keep_menu_entry_files, repair_kept_boot_set
from trialboot.writers.boot_store import boot_sets, kept_parts


def test_device_tree_of_boot_entry_is_stored_in_boot_store(node):
    tree = node.write("/boot/board.dtb", "tree")
    menu = node.host.read_text("/boot/grub/grub.cfg")
    node.write("/boot/grub/grub.cfg", menu.replace("initrd\t", "devicetree /board.dtb\ninitrd\t"))
    boot_set = replace(node.boot_set(), devicetree=file_sha256(tree))
    keep_menu_entry_files(
        node.host, Grub(node.host), BootSetWithEntry(entry=EntryId(OLD), boot_set=boot_set), {}
    )
    kept = kept_parts.boot_files(node.host, boot_set.fingerprint)
    assert node.host.read_text(kept.devicetree) == "tree"


def test_uki_is_stored_in_boot_store_despite_leftover_unpacked_files(tmp_path):
    made = controlled_systemd_boot(tmp_path)
    image = image_parts(linux=b"kernel", initrd=b"initrd", cmdline=b"ro\0", osrel=b"ID=debian\n")
    made.write("/boot/efi/EFI/Linux/a.efi", image)
    made.write(f"{daemon_paths.STATE}/unpacked/half", "left over")
    boot_set = BootSet(
        release="7.0",
        kernel=hashlib.sha256(b"kernel").hexdigest(),
        initrd=hashlib.sha256(b"initrd").hexdigest(),
        modules="",
        firmware=hash_file_tree(hash_tree(tmp_path / "lib/firmware")),
        command_line="ro",
    )
    keep_menu_entry_files(
        made.host,
        SystemdBoot(made.host),
        BootSetWithEntry(entry=EntryId("a.efi"), boot_set=boot_set),
        {},
    )
    assert boot_sets.list_kept_fingerprints(made.host) == (boot_set.fingerprint,)


def test_repair_rebuilds_boot_set_from_boot_store_files_and_caches_hashes(node):
    boot_set, grub, cache = node.boot_set(), Grub(node.host), {}
    keep_menu_entry_files(
        node.host, grub, BootSetWithEntry(entry=EntryId(OLD), boot_set=boot_set), {}
    )
    (
        kept_parts.kept_boot_files_folder(node.host, boot_set.fingerprint) / kept_parts.SECOND
    ).unlink()
    for kernel in (node.root / "boot").glob("vmlinuz-*"):
        kernel.unlink()
    repair_kept_boot_set(node.host, grub, boot_set, cache, "its second initrd is gone")
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    assert hashlib.sha256(b"old firmware").hexdigest() in cache.values()


def test_storing_boot_set_evicts_no_other_if_error_is_not_lack_of_space(node):
    other, changed = node.boot_set("6.12.117-amd64"), node.boot_set()
    boot_sets.keep_boot_set(node.host, other, node.sources(other.release))
    node.write(f"/boot/vmlinuz-{changed.release}", "replaced after the snapshot")
    with pytest.raises(BootStoreError, match="it changed"):
        keep_menu_entry_files(
            node.host, Grub(node.host), BootSetWithEntry(entry=EntryId(OLD), boot_set=changed), {}
        )
    assert boot_sets.list_kept_fingerprints(node.host) == (other.fingerprint,)
