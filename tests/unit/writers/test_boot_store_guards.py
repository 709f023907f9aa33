"""What the boot store does in FIPS mode, with what older versions kept, and with damaged files."""

import gzip
import json
import os
import shutil
from dataclasses import replace

import pytest

from tests.unit.answers import why_not
from tests.unit.loaders.disk import make_unreadable
from tests.unit.loaders.host_folder import install, kept, make_node, refuse_links
from tests.unit.writers.kept_sets import (
    RELEASE,
    TREE,
    change_manifest,
    folder_of,
    keep_with_linked_module,
    keep_with_modules,
)
from trialboot.core.errors import BootStoreError, BootStoreFullError
from trialboot.core.menus.menu import MODULES_WORD
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.host.files import free_bytes
from trialboot.loaders.menu_files import KEPT_FIRMWARE
from trialboot.writers.boot_store import (
    boot_sets,
    free_space,
    initrd_hard_links,
    kept_parts,
    linked_modules,
    manifest,
    module_trees,
    second_initrd,
)

HMAC = f"/boot/.vmlinuz-{RELEASE}.hmac"
FULL = os.statvfs_result((4096, 4096, 99, 0, 0, 0, 0, 0, 0, 255))


def keep_in_fips_mode(node):
    boot_set = replace(node.boot_set(), command_line="ro fips=1")
    boot_sets.keep_boot_set(node.host, boot_set, node.sources())
    return boot_set


def test_damaged_hmac_is_repaired_only_from_matching_host_file(node):
    node.write(HMAC, 64 * "a")
    boot_set = keep_in_fips_mode(node)
    copy = folder_of(node, boot_set) / ".vmlinuz.hmac"
    copy.write_text("damaged")
    node.write(HMAC, 64 * "b")
    with pytest.raises(BootStoreError, match="would halt in FIPS mode"):
        keep_in_fips_mode(node)
    node.write(HMAC, 64 * "a")
    keep_in_fips_mode(node)
    assert copy.read_text() == 64 * "a" + "\n"


def test_verification_fails_if_boot_store_lacks_hmac_that_host_has_for_same_kernel(node):
    boot_set = keep_in_fips_mode(node)
    node.write(HMAC, 64 * "a")
    with pytest.raises(BootStoreError, match="would halt in FIPS mode"):
        boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    node.host.path(f"/boot/vmlinuz-{RELEASE}").unlink()
    node.write(f"/boot/vmlinuz-{RELEASE}", "another build")
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


def test_listing_boot_file_hashes_requires_complete_manifest(node):
    files, boot_set = kept(node), node.boot_set()
    listed = dict(kept_parts.read_expected_boot_file_hashes(node.host, boot_set.fingerprint))
    paths = (files.kernel, *files.initrds)
    assert listed == {path: file_sha256(node.host.path(path)) for path in paths}
    assert kept_parts.kept_initrd_paths(node.host, boot_set) == files.initrds[:1]
    file = folder_of(node, boot_set) / manifest.NAME
    file.write_text(json.dumps({"format": json.loads(file.read_text())["format"]}))
    assert "incomplete" in why_not(
        kept_parts.read_expected_boot_file_hashes(node.host, boot_set.fingerprint)
    )
    assert "incomplete" in why_not(kept_parts.kept_initrd_paths(node.host, boot_set))
    with pytest.raises(BootStoreError, match="incomplete"):
        kept_parts.boot_files(node.host, boot_set.fingerprint)


def test_misaligned_uncompressed_second_initrd_is_compressed(node):
    node.write(f"/boot/initrd.img-{RELEASE}", "odd")
    boot_set = node.boot_set()
    assert not second_initrd.is_second_initrd_misaligned(node.host, boot_set.fingerprint)
    kept(node)
    second = folder_of(node, boot_set) / kept_parts.SECOND
    plain = gzip.decompress(second.read_bytes())
    second.write_bytes(plain)
    change_manifest(node, boot_set, second=file_sha256(second))
    for _ in range(2):
        second_initrd.compress_initrd_if_misaligned(node.host, boot_set.fingerprint)
        assert gzip.decompress(second.read_bytes()) == plain
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


def test_storing_boot_set_again_deletes_stray_files(node):
    kept(node)
    folder = folder_of(node, node.boot_set())
    (folder / kept_parts.SECOND).write_text("damaged")
    (folder / "initrd-2.img").touch()
    kept(node)
    assert not (folder / "initrd-2.img").exists()


def test_cleanup_restores_trees_after_interrupted_replacement(node):
    kept(node)
    fingerprint = node.boot_set().fingerprint
    tree = kept_parts.kept_firmware_and_modules_folder(node.host, fingerprint)
    tree.rename(tree.with_name(f".{tree.name}.damaged.draft"))
    boot_sets.clean_up_after_interruption(node.host)
    boot_sets.verify_kept_boot_set(node.host, fingerprint)


@pytest.mark.parametrize(
    ("size", "free", "is_in_the_way"), [(2, 0, True), (2, 9, False), (0, 0, False)]
)
def test_previous_boot_set_is_reported_if_it_leaves_no_room_for_a_new_kernel(
    node, monkeypatch, size, free, is_in_the_way
):
    good = node.write("/kept/good/vmlinuz", "k").parent
    before = node.write("/kept/before/vmlinuz", "k" * (size << 20)).parent
    status = os.statvfs_result((4096, 1 << 20, 99, free, free, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: status)
    assert free_bytes(node.host.path("/not/there")) == free << 20
    assert bool(free_space.why_old_boot_set_takes_needed_space(good, before)) is is_in_the_way


@pytest.mark.parametrize(("free", "lacking"), [(5, 1), (6, 0), (7, 0)])
def test_linked_file_counts_once_against_the_room_of_a_package_run(
    node, monkeypatch, free, lacking
):
    initrd = node.write("/boot/large", "i" * (2 << 20))
    good, before = (node.write(f"/boot/trialboot/{name}/empty", "").parent for name in "ab")
    for folder in (good, before):
        os.link(initrd, folder / "initrd.img")
    status = os.statvfs_result((4096, 1 << 20, 99, free, free, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: status)
    assert free_space.count_bytes_lacking_for_package_run(good) == lacking << 20
    assert free_space.why_old_boot_set_takes_needed_space(good, before) == "", (
        "it has no file of its own"
    )
    assert free_space.count_bytes_kept_on_boot_partition(node.host) == 0
    initrd.unlink()
    assert free_space.count_bytes_lacking_for_package_run(good) == 0
    assert free_space.count_bytes_kept_on_boot_partition(node.host) == 2 << 20


def test_module_restore_recreates_symlinks_and_is_remembered_after_boot_store_repair(node):
    boot_set = keep_with_modules(node)
    shutil.rmtree(node.host.path(f"{TREE}/kernel/net"))
    node.host.path(f"{TREE}/alias").unlink()
    assert module_trees.list_missing_module_files(node.host, boot_set, ("alias",)) == ("alias",)
    assert "2 files were gone" in module_trees.restore_missing_modules(node.host, boot_set)
    assert str(node.host.path(f"{TREE}/alias").readlink()) == "modules.dep"
    (folder_of(node, boot_set) / kept_parts.SECOND).write_text("damaged")
    boot_sets.keep_boot_set(node.host, boot_set, replace(node.sources(), modules=TREE))
    assert (
        kept_parts.kept_firmware_and_modules_folder(node.host, boot_set.fingerprint)
        / "modules-restored"
    ).exists()


def test_verify_detects_lost_hmac_even_if_host_copy_is_gone(node):
    node.write(HMAC, 64 * "a")
    boot_set = keep_in_fips_mode(node)
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    (folder_of(node, boot_set) / ".vmlinuz.hmac").unlink()
    node.host.path(HMAC).unlink()
    with pytest.raises(BootStoreError, match="would halt in FIPS mode"):
        keep_in_fips_mode(node)


def test_hmac_is_searched_only_in_kernel_folder(tmp_path):
    node = make_node(tmp_path / "root")
    (tmp_path / ".root.hmac").write_text(64 * "a")
    boot_sets.verify_kept_boot_set(node.host, keep_in_fips_mode(node).fingerprint)
    node.write("/boot/token/linux", f"kernel {RELEASE}")
    node.write("/boot/token/.linux.hmac", 64 * "b")
    boot_set = replace(node.boot_set(), command_line="fips=1")
    sources = replace(node.sources(), kernel="/boot/token/linux")
    boot_sets.keep_boot_set(node.host, boot_set, sources)
    assert (folder_of(node, boot_set) / ".vmlinuz.hmac").read_text() == 64 * "b" + "\n"


def test_fingerprint_list_includes_partially_stored_boot_sets(node):
    node.write(f"{KEPT_FIRMWARE}/abcd/firmware/fw.bin", "left")
    node.write(f"{KEPT_FIRMWARE}/notes", "no folder")
    assert boot_sets.list_kept_and_leftover_fingerprints(node.host) == ("abcd",)


def test_unreadable_menu_does_not_block_deleting_unused_boot_set(node):
    install(node)
    other = node.boot_set("6.12.117-amd64")
    boot_sets.keep_boot_set(node.host, other, node.sources(other.release))
    make_unreadable(node.host.path("/boot/grub/grub.cfg"))
    boot_sets.delete_boot_set(node.host, other.fingerprint)
    assert boot_sets.list_kept_fingerprints(node.host) == (node.boot_set().fingerprint,)


def test_manifest_with_wrong_format_or_json_type_is_rejected(node):
    kept(node)
    file = folder_of(node, node.boot_set()) / manifest.NAME
    for values in ({**json.loads(file.read_text()), "format": 2}, []):
        file.write_text(json.dumps(values))
        assert "of format 1" in why_not(
            boot_sets.load_kept_boot_set(node.host, node.boot_set().fingerprint)
        )


def test_manifest_without_initrd_or_devicetree_is_backward_compatible(node):
    boot_set = replace(node.boot_set(), initrd="")
    boot_sets.keep_boot_set(node.host, boot_set, replace(node.sources(), initrds=()))
    file = folder_of(node, boot_set) / manifest.NAME
    values = json.loads(file.read_text())
    assert "devicetree" not in values["boot_set"]
    del values["initrds"]
    file.write_text(json.dumps(values))
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


def test_storing_boot_set_fails_if_initrd_source_is_missing(node):
    with pytest.raises(BootStoreError, match="no initrd is not what"):
        boot_sets.keep_boot_set(node.host, node.boot_set(), replace(node.sources(), initrds=()))


def test_boot_entry_references_only_parts_stored_in_boot_store(node):
    files, boot_set = kept(node), node.boot_set()
    assert not any(word.startswith(MODULES_WORD) for word in files.words)
    change_manifest(node, boot_set, second="")
    assert kept_parts.boot_files(node.host, boot_set.fingerprint).initrds == files.initrds[:1]


def test_boot_store_maintenance_skips_boot_set_without_manifest(node):
    boot_set = keep_with_linked_module(node)
    fingerprint = boot_set.fingerprint
    node.write("/usr/bin/dracut", "")
    (folder_of(node, boot_set) / manifest.NAME).unlink()
    linked_modules.add_symlinked_modules_to_boot_store(node.host, boot_set, {})
    second_initrd.compress_initrd_if_misaligned(node.host, fingerprint)
    assert not (folder_of(node, boot_set) / manifest.NAME).exists()
    assert initrd_hard_links.find_hard_linked_initrds(node.host, fingerprint) == ()
    tree = hash_tree(node.host.path(TREE), endings=MODULE_ENDINGS)
    identity = linked_modules.compute_module_tree_identity(
        node.host, [fingerprint], RELEASE, tree, tree
    )
    assert identity == boot_set.modules


def test_missing_initrd_is_not_copied_and_needs_no_disk_space(node, monkeypatch):
    kept(node)
    node.write("/usr/bin/dracut", "")
    (folder_of(node, node.boot_set()) / "initrd.img").unlink()
    monkeypatch.setattr(os, "statvfs", lambda _: FULL)
    initrd_hard_links.break_hard_links_of_initrds(node.host, node.boot_set().fingerprint)
    assert initrd_hard_links.find_hard_linked_initrds(node.host, node.boot_set().fingerprint) == ()


def test_kernel_is_assumed_installed_if_image_exists_or_menu_is_unreadable(node):
    boot_set = keep_with_modules(node)
    kernel, menu = node.host.path(f"/boot/vmlinuz-{RELEASE}"), "/boot/grub/grub.cfg"

    def is_installed():
        return not module_trees.list_missing_module_files(node.host, boot_set, ("dkms/own.ko",))

    ours = f"/trialboot/{node.boot_set().fingerprint}/vmlinuz"
    install(node)
    text = node.host.read_text(menu).replace(f"/vmlinuz-{RELEASE}", "/vmlinuz-other")
    node.write(menu, text.replace(ours, f"/{RELEASE}/linux"))
    node.write(f"/boot/{RELEASE}/linux", "somebody has edited our entry")
    assert is_installed()
    kernel.unlink()
    assert not is_installed()
    make_unreadable(node.host.path(menu))
    assert is_installed()


def test_restore_without_hard_links_keeps_symlinks_and_modes_and_caches_hashes(node, monkeypatch):
    folder, cache = node.host.path(f"{TREE}/kernel/net"), {}
    folder.mkdir(parents=True, mode=0o710)
    boot_set = keep_with_modules(node)
    shutil.rmtree(folder)
    node.host.path(f"{TREE}/alias").unlink()
    refuse_links(monkeypatch)
    module_trees.restore_missing_modules(node.host, boot_set, cache)
    assert node.host.path(f"{TREE}/alias").is_symlink()
    assert folder.stat().st_mode & 0o777 == 0o710
    assert cache


@pytest.mark.parametrize(
    ("place", "why"),
    [(KEPT_FIRMWARE, f"8 MiB, {KEPT_FIRMWARE} has"), ("/boot/trialboot", "1 MiB, /boot has")],
)
def test_out_of_space_error_names_path_and_required_size(node, monkeypatch, place, why):
    monkeypatch.setattr(os, "statvfs", lambda _: FULL)
    with pytest.raises(BootStoreFullError, match=why):
        free_space.check_free_space(node.host, place, 0)


def test_boot_store_over_size_limit_allows_hard_links_but_not_copies(node, monkeypatch):
    kept(node)
    monkeypatch.setattr(free_space, "MAX_BYTES", 1)
    free_space.check_free_space(node.host, KEPT_FIRMWARE, 0)
    with pytest.raises(BootStoreFullError, match="the kept files may take"):
        free_space.check_free_space(node.host, KEPT_FIRMWARE, 1)


def test_free_space_for_missing_path_is_measured_on_existing_parent(node):
    assert free_bytes(node.host.path("/boot/not/there")) > 0


def test_second_initrd_duplicates_only_dracut_hooks_under_var_lib(node):
    kept(node)
    archive = gzip.decompress((folder_of(node, node.boot_set()) / kept_parts.SECOND).read_bytes())
    assert b"var/lib/dracut/hooks/pre-pivot/" in archive
    assert b"var/lib/dracut/hooks/scripts" not in archive


@pytest.mark.parametrize(("initrd", "has_second"), [("even", True), ("odd", False)])
def test_aligned_or_absent_second_initrd_passes_alignment_check(node, initrd, has_second):
    node.write(f"/boot/initrd.img-{RELEASE}", initrd)
    kept(node)
    second = folder_of(node, node.boot_set()) / kept_parts.SECOND
    second.write_bytes(gzip.decompress(second.read_bytes()))
    change_manifest(node, node.boot_set(), second=file_sha256(second) if has_second else "")
    assert not second_initrd.is_second_initrd_misaligned(node.host, node.boot_set().fingerprint)
