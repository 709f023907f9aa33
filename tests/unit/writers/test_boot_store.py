"""The boot store: what it keeps is whole, verified, and stays so."""

import gzip
import json
import os
import resource
import shutil
from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from tests.unit.file_systems import other_file_system
from tests.unit.loaders.host_folder import (
    Node,
    PowerCutError,
    failing_once,
    make_node,
    never_listed,
    power_for,
    refuse_links,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, Fingerprint, combine_initrd_hashes
from trialboot.core.errors import BootStoreError, BootStoreFullError
from trialboot.core.formats.kernel_command_line import normalize_command_line
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, file_sha256, hash_tree
from trialboot.writers.boot_store import (
    boot_sets,
    file_layout,
    free_space,
    initrd_hard_links,
    intact_parts,
    kept_parts,
    module_trees,
)
from trialboot.writers.boot_store.boot_sets import BootSetSources


def kept(node: Node) -> Fingerprint:
    boot_sets.keep_boot_set(node.host, node.boot_set(), node.sources())
    return node.boot_set().fingerprint


def folder_of(node: Node, fingerprint: Fingerprint) -> Path:
    return node.root / "boot/trialboot" / fingerprint


def leftovers(node: Node) -> list[Path]:
    return list(node.root.rglob(".*.draft"))


def test_boot_set_is_stored_as_hard_links_and_loads_back(node: Node) -> None:
    fingerprint = kept(node)
    folder = folder_of(node, fingerprint)
    assert (folder / "vmlinuz").samefile(node.root / "boot/vmlinuz-6.1.0-56-amd64")
    assert (folder / "initrd.img").samefile(node.root / "boot/initrd.img-6.1.0-56-amd64")
    assert gzip.decompress((folder / "firmware.cpio").read_bytes()).startswith(b"070701")
    firmware = node.root / file_layout.kept_firmware_path(fingerprint).lstrip("/")
    assert (firmware / "nic/fw.bin").samefile(node.root / "lib/firmware/nic/fw.bin")
    assert str((firmware / "nic/link.bin").readlink()) == "fw.bin"
    assert boot_sets.list_kept_fingerprints(node.host) == (fingerprint,)
    assert boot_sets.load_kept_boot_set(node.host, fingerprint) == node.boot_set()
    boot_sets.verify_kept_boot_set(node.host, fingerprint)
    assert leftovers(node) == []


def test_second_initrd_contains_dracut_hook_under_both_usr_lib_and_var_lib(node: Node) -> None:
    archive = gzip.decompress((folder_of(node, kept(node)) / "firmware.cpio").read_bytes())
    for top in (b"usr", b"var"):
        assert archive.count(top + b"/lib/dracut/hooks/pre-pivot/99-trialboot.sh\0") == 1


# --- dracut writes over the old initrd ----------------------------------------------------------


def run_dracut(root: Path, content: str = "the next initrd") -> None:
    """Do what dracut ends with: cp(1) onto the file that is there."""
    with (root / "boot/initrd.img-6.1.0-56-amd64").open("w", encoding="utf-8") as file:
        file.write(content)


@pytest.mark.parametrize("place", ["usr/bin/dracut", "usr/sbin/dracut", "sbin/dracut"])
def test_initrd_is_copied_not_linked_on_dracut_host(node: Node, place: str) -> None:
    node.write(place, "")
    fingerprint = kept(node)
    run_dracut(node.root)
    boot_sets.verify_kept_boot_set(node.host, fingerprint)
    folder = folder_of(node, fingerprint)
    assert (folder / "initrd.img").read_text() == "initrd 6.1.0-56-amd64"
    assert (folder / "vmlinuz").samefile(node.root / "boot/vmlinuz-6.1.0-56-amd64")


def test_hard_linked_initrd_becomes_copy_if_stored_again_after_dracut_install(
    node: Node,
) -> None:
    fingerprint = kept(node)
    manifest = folder_of(node, fingerprint) / "manifest.json"
    before = manifest.stat().st_mtime_ns
    assert initrd_hard_links.find_hard_linked_initrds(node.host, fingerprint) == ()
    node.write("usr/bin/dracut", "")
    initrd = folder_of(node, fingerprint) / "initrd.img"
    assert initrd_hard_links.find_hard_linked_initrds(node.host, fingerprint) == (initrd,)
    cut_short = initrd.with_name(".initrd.img.package-hook")
    cut_short.write_text("half")
    kept(node)
    assert not cut_short.exists()
    assert initrd_hard_links.find_hard_linked_initrds(node.host, fingerprint) == ()
    assert manifest.stat().st_mtime_ns == before  # not kept anew
    run_dracut(node.root)
    boot_sets.verify_kept_boot_set(node.host, fingerprint)
    assert leftovers(node) == []


def test_copying_hard_linked_initrd_fails_if_dracut_has_overwritten_it(node: Node) -> None:
    fingerprint = kept(node)
    node.write("usr/bin/dracut", "")
    run_dracut(node.root)
    with pytest.raises(BootStoreError, match=r"initrd\.img is not what .* holds: it changed"):
        initrd_hard_links.break_hard_links_of_initrds(node.host, fingerprint)
    assert len(initrd_hard_links.find_hard_linked_initrds(node.host, fingerprint)) == 1
    assert leftovers(node) == []


def test_free_space_is_checked_before_copying_initrds(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    fingerprint = kept(node)
    node.write("usr/bin/dracut", "")
    free = 2 << 20
    os.truncate(node.root / "boot/initrd.img-6.12.117-amd64", free)
    status = os.statvfs_result((4096, 1, free, free, free, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: status)
    initrd_hard_links.break_hard_links_of_initrds(node.host, fingerprint)
    new = node.boot_set("6.12.117-amd64")
    with pytest.raises(
        BootStoreFullError, match="the kept files need 3 MiB, /boot has 2 MiB free"
    ):
        boot_sets.keep_boot_set(node.host, new, node.sources("6.12.117-amd64"))
    node.host.path("/usr/bin/dracut").unlink()
    monkeypatch.undo()
    boot_sets.keep_boot_set(node.host, new, node.sources("6.12.117-amd64"))
    node.write("usr/bin/dracut", "")
    monkeypatch.setattr(os, "statvfs", lambda _: status)
    with pytest.raises(BootStoreFullError, match="the kept files need 3 MiB"):
        initrd_hard_links.break_hard_links_of_initrds(node.host, new.fingerprint)
    boot_sets.verify_kept_boot_set(node.host, new.fingerprint)


def test_storing_same_boot_set_again_does_not_rewrite_manifest(node: Node) -> None:
    fingerprint = kept(node)
    before = (folder_of(node, fingerprint) / "manifest.json").stat().st_mtime_ns
    kept(node)
    assert (folder_of(node, fingerprint) / "manifest.json").stat().st_mtime_ns == before


def test_kept_boot_set_survives_package_replacing_source_files(node: Node) -> None:
    fingerprint = kept(node)
    for path in ("boot/vmlinuz-6.1.0-56-amd64", "lib/firmware/nic/fw.bin"):
        new = node.write(f"{path}.dpkg-new", "new")
        new.replace(node.root / path)
    boot_sets.verify_kept_boot_set(node.host, fingerprint)


def test_symlinked_kernel_is_stored_as_regular_file(node: Node) -> None:
    (node.root / "boot/vmlinuz").symlink_to("vmlinuz-6.1.0-56-amd64")
    boot_sets.keep_boot_set(
        node.host, node.boot_set(), replace(node.sources(), kernel="/boot/vmlinuz")
    )
    assert not (folder_of(node, node.boot_set().fingerprint) / "vmlinuz").is_symlink()


def test_boot_set_without_initrd_or_firmware_can_be_stored_and_verified(node: Node) -> None:
    boot_set = replace(node.boot_set(), initrd="", firmware="")
    sources = BootSetSources(kernel="/boot/vmlinuz-6.1.0-56-amd64")
    boot_sets.keep_boot_set(node.host, boot_set, sources)
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    names = {path.name for path in folder_of(node, boot_set.fingerprint).iterdir()}
    assert names == {"vmlinuz", "manifest.json"}


def test_empty_firmware_tree_is_stored_and_named_on_kernel_command_line(node: Node) -> None:
    none = replace(
        node.boot_set(), firmware=hash_file_tree(HashedFileTree(files=(), newest_change=0))
    )
    shutil.rmtree(node.root / "lib/firmware")
    boot_sets.keep_boot_set(node.host, none, node.sources())
    boot_sets.verify_kept_boot_set(node.host, none.fingerprint)
    files = kept_parts.boot_files(node.host, none.fingerprint)
    assert f"trialboot.firmware={file_layout.kept_firmware_path(none.fingerprint)}" in files.words


@pytest.mark.parametrize(
    ("part", "why"),
    [("kernel", "vmlinuz"), ("initrd", "initrd.img"), ("firmware", "firmware tree")],
)
def test_source_changed_since_hashing_is_rejected(node: Node, part: str, why: str) -> None:
    other = replace(node.boot_set(), **{part: "0" * 64})
    with pytest.raises(BootStoreError, match=why):
        boot_sets.keep_boot_set(node.host, other, node.sources())
    assert boot_sets.list_kept_fingerprints(node.host) == ()
    assert leftovers(node) == []
    assert not (node.root / "boot/trialboot").exists()


def overwrite(path: Path) -> None:
    with path.open("a", encoding="utf-8") as file:
        file.write("in place")


@pytest.mark.parametrize(
    ("name", "damage", "why"),
    [
        ("boot/trialboot/{}/vmlinuz", overwrite, "vmlinuz"),
        ("boot/trialboot/{}/initrd.img", Path.unlink, "initrd.img"),
        ("boot/trialboot/{}/firmware.cpio", overwrite, "firmware.cpio"),
        ("boot/trialboot/{}/manifest.json", overwrite, "manifest"),
        ("boot/trialboot/{}/manifest.json", Path.unlink, "not kept"),
        ("usr/lib/trialboot/kept/{}/firmware/nic/fw.bin", Path.unlink, "firmware tree"),
    ],
)
def test_damaged_boot_store_file_is_detected_and_repaired(
    node: Node, name: str, damage: Callable[[Path], None], why: str
) -> None:
    fingerprint = kept(node)
    boot_set, place = node.boot_set(), node.root / name.format(fingerprint)
    content = place.read_bytes()
    damage(place)
    with pytest.raises(BootStoreError, match=why):
        boot_sets.verify_kept_boot_set(node.host, fingerprint)
    if damage is overwrite and "vmlinuz" in name:
        node.write("/boot/vmlinuz-6.1.0-56-amd64.new", content.decode()).replace(
            node.root / "boot/vmlinuz-6.1.0-56-amd64"
        )
    boot_sets.keep_boot_set(node.host, boot_set, node.sources())
    boot_sets.verify_kept_boot_set(node.host, fingerprint)


def test_transient_io_error_is_not_treated_as_damage(node: Node) -> None:
    fingerprint, seen = kept(node), set[object]()
    failed = []
    while not failed or failed[-1]:
        with failing_once(node.root, seen) as failure:
            boot_sets.verify_kept_boot_set(node.host, fingerprint)
            kept_parts.boot_files(node.host, fingerprint)
        failed.append(failure.what)
    assert {Path(what).name for what in failed} >= {"manifest.json", "vmlinuz", "fw.bin"}


def test_verification_rejects_manifest_of_another_boot_set(node: Node) -> None:
    folder = folder_of(node, kept(node))
    other = folder.with_name("0" * 64)
    folder.rename(other)
    with pytest.raises(BootStoreError, match="another boot set"):
        boot_sets.verify_kept_boot_set(node.host, Fingerprint(other.name))


def test_unsupported_manifest_format_loads_as_unknown(node: Node) -> None:
    fingerprint = kept(node)
    manifest = folder_of(node, fingerprint) / "manifest.json"
    manifest.write_text(json.dumps({"format": 2}), encoding="utf-8")
    assert isinstance(boot_sets.load_kept_boot_set(node.host, fingerprint), Unknown)


def test_missing_source_file_raises_boot_store_error(node: Node) -> None:
    with pytest.raises(BootStoreError, match="gone"):
        boot_sets.keep_boot_set(
            node.host, node.boot_set(), replace(node.sources(), initrds=("/boot/gone",))
        )
    assert leftovers(node) == []


def test_file_on_other_filesystem_is_copied_if_space_allows(
    node: Node, monkeypatch: pytest.MonkeyPatch
) -> None:
    refuse_links(monkeypatch)
    boot_sets.verify_kept_boot_set(node.host, kept(node))
    os.truncate(node.host.path(node.sources().kernel), 20 << 20)
    ten_mebibytes = os.statvfs_result((4096, 1 << 20, 99, 10, 10, 0, 0, 0, 0, 255))
    monkeypatch.setattr(os, "statvfs", lambda _: ten_mebibytes)
    with pytest.raises(BootStoreError, match="the kept files need 22 MiB, /boot has 10 MiB free"):
        kept(node)
    assert leftovers(node) == []


def test_boot_store_size_excludes_files_shared_with_host(node: Node) -> None:
    kept(node)
    beside = free_space.count_bytes_used_only_by_boot_store(
        node.host
    )  # the second initrd and the manifest
    new = node.write("lib/firmware/nic/fw.bin.dpkg-new", "new")
    new.replace(node.root / "lib/firmware/nic/fw.bin")
    assert free_space.count_bytes_used_only_by_boot_store(node.host) - beside == 4096


def test_copies_over_boot_store_size_limit_are_refused(tmp_path: Path) -> None:
    host = make_node(tmp_path).host
    free_space.check_boot_store_size_limit(host, free_space.MAX_BYTES)
    with pytest.raises(
        BootStoreFullError, match=r"they have 0 MiB, and copies would add 4097 MiB"
    ):
        free_space.check_boot_store_size_limit(host, free_space.MAX_BYTES + 1)


def test_deleting_boot_set_fails_while_known_good_entry_uses_it(node: Node) -> None:
    fingerprint = kept(node)
    node.write("/boot/trialboot/known-good.sh", f"FINGERPRINT='{fingerprint}'\n")
    with pytest.raises(BootStoreError, match="known-good"):
        boot_sets.delete_boot_set(node.host, fingerprint)
    (node.root / "boot/trialboot/known-good.sh").unlink()
    for _ in range(2):
        boot_sets.delete_boot_set(node.host, fingerprint)
    assert boot_sets.list_kept_fingerprints(node.host) == ()
    assert not (node.root / "usr/lib/trialboot/kept").exists()
    assert not (node.root / "boot/trialboot").exists()
    assert (node.root / "lib/firmware/nic/fw.bin").exists()


# --- the module tree ----------------------------------------------------------------------------

RELEASE = "6.1.0-56-amd64"
TREE = f"lib/modules/{RELEASE}"
MODULES = {
    "kernel/net/toy.ko": "module toy",
    "kernel/fs/squash.ko.xz": "module squash",
    "updates/dkms/own.ko.zst": "module own",
    "modules.dep": "kernel/net/toy.ko:\nkernel/fs/squash.ko.xz:\nupdates/dkms/own.ko.zst:\n",
    "modules.builtin": "kernel/fs/ext4.ko\n",
}


def with_modules(node: Node) -> tuple[BootSet, BootSetSources]:
    for name, content in MODULES.items():
        node.write(f"{TREE}/{name}", content)
    (node.root / TREE / "build").symlink_to(f"/usr/src/linux-headers-{RELEASE}")
    tree = hash_tree(node.root / TREE, endings=MODULE_ENDINGS)
    boot_set = replace(node.boot_set(), modules=hash_file_tree(tree))
    return boot_set, replace(node.sources(), modules=f"/{TREE}")


def kept_with_modules(node: Node) -> tuple[BootSet, Path]:
    boot_set, sources = with_modules(node)
    boot_sets.keep_boot_set(node.host, boot_set, sources)
    return boot_set, node.root / file_layout.kept_modules_path(boot_set).lstrip("/")


def content_of(tree: Path) -> dict[str, str]:
    files = (path for path in tree.rglob("*") if path.is_file())
    return {path.relative_to(tree).as_posix(): path.read_text() for path in files}


@pytest.mark.parametrize("name", ["boot/trialboot/{}", "usr/lib/trialboot/kept/{}"])
def test_unlistable_boot_store_directory_is_replaced_without_error(node: Node, name: str) -> None:
    boot_set, sources = with_modules(node)
    boot_sets.keep_boot_set(node.host, boot_set, sources)
    with never_listed(node.root / name.format(boot_set.fingerprint)):
        intact_parts.locate_kept_boot_set_parts(node.host, boot_set)
        boot_sets.keep_boot_set(node.host, boot_set, sources)
        boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
        boot_sets.clean_up_after_interruption(node.host)
        assert module_trees.restore_missing_modules(node.host, boot_set) == ""
        other = replace(node.boot_set(), command_line="root=/dev/sda1")
        boot_sets.keep_boot_set(node.host, other, node.sources())
        boot_sets.delete_boot_set(node.host, other.fingerprint)
        assert boot_sets.list_kept_and_leftover_fingerprints(node.host) == (boot_set.fingerprint,)
    assert len(leftovers(node)) == 1
    boot_sets.clean_up_after_interruption(node.host)
    assert leftovers(node) == []


def test_entire_module_tree_is_stored_as_hard_links(node: Node) -> None:
    boot_set, tree = kept_with_modules(node)
    assert content_of(tree) == MODULES
    assert (tree / "kernel/net/toy.ko").samefile(node.root / TREE / "kernel/net/toy.ko")
    assert (tree / "modules.dep").samefile(node.root / TREE / "modules.dep")
    assert str((tree / "build").readlink()) == f"/usr/src/linux-headers-{RELEASE}"
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    assert leftovers(node) == []


def test_kept_module_folders_preserve_permissions(node: Node) -> None:
    before = os.umask(0o077)
    try:
        boot_set, sources = with_modules(node)
        (node.root / TREE / "kernel").chmod(0o755)
        boot_sets.keep_boot_set(node.host, boot_set, sources)
    finally:
        os.umask(before)
    kept_tree = node.root / file_layout.kept_modules_path(boot_set).lstrip("/")
    assert (kept_tree / "kernel").stat().st_mode & 0o777 == 0o755


def test_module_tree_changed_since_hashing_is_rejected(node: Node) -> None:
    boot_set, sources = with_modules(node)
    node.write(f"{TREE}/kernel/net/new.ko", "not in the boot set")
    with pytest.raises(BootStoreError, match="module tree"):
        boot_sets.keep_boot_set(node.host, boot_set, sources)
    assert boot_sets.list_kept_fingerprints(node.host) == ()
    assert leftovers(node) == []


@pytest.mark.parametrize("damage", [overwrite, Path.unlink])
def test_verification_detects_damaged_module_in_boot_store(
    node: Node, damage: Callable[[Path], None]
) -> None:
    boot_set, tree = kept_with_modules(node)
    damage(tree / "kernel/net/toy.ko")
    with pytest.raises(BootStoreError, match="module tree"):
        boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


def test_changed_depmod_output_does_not_fail_verification(node: Node) -> None:
    boot_set, tree = kept_with_modules(node)
    overwrite(tree / "modules.dep")
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


def test_legacy_manifest_without_modules_key_still_verifies(node: Node) -> None:
    fingerprint = kept(node)
    manifest = folder_of(node, fingerprint) / "manifest.json"
    old = json.loads(manifest.read_text())
    del old["modules"]
    manifest.write_text(json.dumps(old))
    boot_sets.verify_kept_boot_set(node.host, fingerprint)
    boot_sets.keep_boot_set(node.host, node.boot_set(), node.sources())
    assert boot_sets.load_kept_boot_set(node.host, fingerprint) == node.boot_set()


def test_boot_set_without_firmware_still_gets_kernel_argument_for_kept_modules(node: Node) -> None:
    boot_set, sources = with_modules(node)
    boot_set = replace(boot_set, firmware="")
    boot_sets.keep_boot_set(node.host, boot_set, replace(sources, firmware=""))
    found = kept_parts.boot_files(node.host, boot_set.fingerprint)
    assert [Path(path).name for path in found.initrds] == ["initrd.img", "firmware.cpio"]
    assert found.words == (
        f"trialboot.boot={boot_set.fingerprint}",
        f"trialboot.modules={file_layout.kept_modules_path(boot_set)}",
    )
    assert normalize_command_line(found.command_line) == boot_set.command_line
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


def test_boot_set_without_initrd_gets_no_module_or_firmware_arguments(node: Node) -> None:
    boot_set, sources = with_modules(node)
    boot_set = replace(boot_set, initrd="")
    boot_sets.keep_boot_set(node.host, boot_set, replace(sources, initrds=()))
    found = kept_parts.boot_files(node.host, boot_set.fingerprint)
    assert (found.initrds, found.words) == ((), (f"trialboot.boot={boot_set.fingerprint}",))


def test_legacy_manifest_without_initrds_key_still_verifies(node: Node) -> None:
    fingerprint = kept(node)
    manifest = folder_of(node, fingerprint) / "manifest.json"
    now = json.loads(manifest.read_text())
    words = kept_parts.boot_files(node.host, fingerprint)
    manifest.write_text(
        json.dumps({key: now[key] for key in now if key not in {"initrds", "firmware"}})
    )
    boot_sets.verify_kept_boot_set(node.host, fingerprint)
    assert kept_parts.boot_files(node.host, fingerprint) == words


@pytest.mark.parametrize("part", [0, 1])
def test_each_of_several_initrds_is_verified(node: Node, part: int) -> None:
    paths = ("/boot/microcode.img", f"/boot/initrd.img-{RELEASE}")
    node.write(paths[0], "microcode")
    both = combine_initrd_hashes([file_sha256(node.root / path.lstrip("/")) for path in paths])
    boot_set = replace(node.boot_set(), initrd=both)
    boot_sets.keep_boot_set(node.host, boot_set, replace(node.sources(), initrds=paths))
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    turned = replace(node.sources(), initrds=paths[::-1])
    with pytest.raises(BootStoreError, match=r"initrd-1.img \+ initrd-2.img is not what"):
        boot_sets.keep_boot_set(
            node.host, replace(boot_set, kernel=boot_set.kernel, modules="x"), turned
        )
    overwrite(node.root / paths[part].lstrip("/"))
    with pytest.raises(BootStoreError, match=f"initrd-{part + 1}.img is not what"):
        boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


@pytest.mark.parametrize("release", ["../../etc", "..", ".hidden", "a/b"])
def test_kernel_release_containing_path_is_rejected(node: Node, release: str) -> None:
    boot_set, sources = with_modules(node)
    with pytest.raises(BootStoreError, match="not the name of a module tree"):
        boot_sets.keep_boot_set(node.host, replace(boot_set, release=release), sources)
    assert leftovers(node) == []


def test_delete_removes_kept_modules_but_not_host_modules(node: Node) -> None:
    boot_set, tree = kept_with_modules(node)
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    assert not tree.exists()
    assert content_of(node.root / TREE) == MODULES


# --- what was hashed is not hashed again --------------------------------------------------------


def hashed(node: Node) -> dict[str, str]:
    """Give the cache as a snapshot leaves it."""
    cache: dict[str, str] = {}
    hash_tree(node.root / "lib/firmware", cache=cache)
    hash_tree(node.root / TREE, cache=cache, endings=MODULE_ENDINGS)
    hash_tree(node.root / "boot", cache=cache, endings=RELEASE)
    return cache


def test_hash_cache_stays_valid_when_boot_set_is_stored_and_deleted(node: Node) -> None:
    boot_set, sources = with_modules(node)
    cache = hashed(node)
    contents = sorted(cache.values())
    boot_sets.keep_boot_set(node.host, boot_set, sources, cache)
    assert sorted(cache.values()) == contents
    assert hashed(node) == cache  # the same keys: a snapshot hashes nothing
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint, cache)
    assert sorted(cache.values()) == contents
    assert hashed(node) == cache


def test_cached_module_metadata_stays_valid_when_boot_set_is_stored(node: Node) -> None:
    boot_set, sources = with_modules(node)
    cache = {f"module:{key}": "{}" for key in hashed(node)}
    boot_sets.keep_boot_set(node.host, boot_set, sources, cache)
    assert {f"module:{key}" for key in hashed(node)} <= cache.keys()


def test_storing_boot_set_fails_if_cached_hashes_are_wrong(node: Node) -> None:
    boot_set, sources = with_modules(node)
    cache = dict.fromkeys(hashed(node), "0" * 64)
    with pytest.raises(BootStoreError, match="firmware tree"):
        boot_sets.keep_boot_set(node.host, boot_set, sources, cache)


def test_file_modified_in_place_is_rehashed_despite_cache(node: Node) -> None:
    boot_set, sources = with_modules(node)
    cache = hashed(node)
    overwrite(node.root / TREE / "kernel/net/toy.ko")
    with pytest.raises(BootStoreError, match="module tree"):
        boot_sets.keep_boot_set(node.host, boot_set, sources, cache)


def test_verify_detects_corruption_with_unchanged_size_and_mtime(node: Node) -> None:
    """A disk that returns other bytes changes no time stamp."""
    boot_set, sources = with_modules(node)
    boot_sets.keep_boot_set(node.host, boot_set, sources, hashed(node))
    kept_module = (
        node.root / file_layout.kept_modules_path(boot_set).lstrip("/") / "kernel/net/toy.ko"
    )
    status = kept_module.stat()
    kept_module.write_text("m0dule toy")
    os.utime(kept_module, ns=(status.st_atime_ns, status.st_mtime_ns))
    with pytest.raises(BootStoreError, match="module tree"):
        boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)


# --- putting the modules back -------------------------------------------------------------------


def remove_kernel(root: Path) -> None:
    """Do what dpkg does to a removed kernel: the index stays, and what dpkg does not know."""
    shutil.rmtree(root / TREE / "kernel")


def test_restore_does_nothing_when_no_module_is_missing(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    (node.root / TREE / "build").unlink()  # the headers' package went: no boot needs it
    assert module_trees.list_missing_module_files(node.host, boot_set) == ()
    assert module_trees.restore_missing_modules(node.host, boot_set) == ""
    assert node.mkconfig.ran == []


def test_purged_module_tree_is_fully_restored(node: Node) -> None:
    boot_set, tree = kept_with_modules(node)
    shutil.rmtree(node.root / TREE)
    assert set(module_trees.list_missing_module_files(node.host, boot_set)) == set(MODULES)
    told = module_trees.restore_missing_modules(node.host, boot_set)
    assert told == f"/{TREE} was gone and is put back: 3 modules"
    assert content_of(node.root / TREE) == MODULES
    assert (node.root / TREE / "modules.dep").samefile(tree / "modules.dep")
    assert module_trees.restore_missing_modules(node.host, boot_set) == ""
    assert node.mkconfig.ran == []
    assert leftovers(node) == []


def test_missing_files_of_partly_removed_module_tree_are_restored(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    remove_kernel(node.root)
    told = module_trees.restore_missing_modules(node.host, boot_set)
    assert told == f"2 files were gone from /{TREE} and are put back"
    assert content_of(node.root / TREE) == MODULES
    assert node.mkconfig.ran == []  # modules.dep was the kept one still


def test_interrupted_module_copy_is_redone_on_next_restore(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    with TemporaryDirectory(dir=other_file_system(node.root)) as other:  # no link leads there
        folder = node.root / TREE / "kernel/net"
        shutil.rmtree(folder)
        folder.symlink_to(other)
        before = resource.getrlimit(resource.RLIMIT_FSIZE)
        resource.setrlimit(resource.RLIMIT_FSIZE, (3, before[1]))
        try:
            with pytest.raises(BootStoreError, match="File too large"):
                module_trees.restore_missing_modules(node.host, boot_set)
        finally:
            resource.setrlimit(resource.RLIMIT_FSIZE, before)
        module_trees.restore_missing_modules(node.host, boot_set)
        assert (folder / "toy.ko").read_text() == MODULES["kernel/net/toy.ko"]


def test_removed_dkms_module_is_restored_only_if_kernel_was_uninstalled(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    (node.root / TREE / "updates/dkms/own.ko.zst").unlink()
    assert module_trees.list_missing_module_files(node.host, boot_set) == ()
    (node.root / f"boot/vmlinuz-{RELEASE}").unlink()
    assert module_trees.list_missing_module_files(node.host, boot_set) == (
        "updates/dkms/own.ko.zst",
    )
    module_trees.restore_missing_modules(node.host, boot_set)
    assert content_of(node.root / TREE) == MODULES


def test_restore_runs_depmod_if_modules_dep_has_changed(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    (node.root / TREE / "kernel/net/toy.ko").unlink()
    index = node.root / TREE / "modules.dep.new"
    index.write_text("kernel/fs/squash.ko.xz:\n")
    index.replace(node.root / TREE / "modules.dep")
    told = module_trees.restore_missing_modules(node.host, boot_set)
    assert told == f"1 files were gone from /{TREE} and are put back"
    assert node.mkconfig.ran == ["depmod"]


def test_depmod_failure_raises_boot_store_error(tmp_path: Path) -> None:
    node = make_node(tmp_path, refuse="depmod")
    boot_set, _ = kept_with_modules(node)
    (tmp_path / TREE / "kernel/net/toy.ko").unlink()
    new = node.write(f"{TREE}/modules.dep.new", "")
    new.replace(tmp_path / TREE / "modules.dep")
    with pytest.raises(BootStoreError, match="depmod"):
        module_trees.restore_missing_modules(node.host, boot_set)


def test_restore_does_not_overwrite_module_updated_by_package(node: Node) -> None:
    boot_set, tree = kept_with_modules(node)
    new = node.write(f"{TREE}/kernel/net/toy.ko.dpkg-new", "a newer build")
    new.replace(node.root / TREE / "kernel/net/toy.ko")
    (node.root / TREE / "kernel/fs/squash.ko.xz").unlink()
    told = module_trees.restore_missing_modules(node.host, boot_set)
    assert "others there are not those of" in told
    assert content_of(node.root / TREE) == {**MODULES, "kernel/net/toy.ko": "a newer build"}
    assert (tree / "kernel/net/toy.ko").read_text() == "module toy"


def test_damaged_kept_module_tree_is_not_restored(node: Node) -> None:
    boot_set, tree = kept_with_modules(node)
    shutil.rmtree(node.root / TREE)
    overwrite(tree / "kernel/net/toy.ko")
    with pytest.raises(BootStoreError, match="is not what"):
        module_trees.restore_missing_modules(node.host, boot_set)
    assert not (node.root / TREE).exists()
    assert leftovers(node) == []


def test_restore_without_kept_modules_advises_reinstalling_kernel(node: Node) -> None:
    boot_set = node.boot_set()
    kept(node)
    node.write(f"{TREE}/modules.dep", "")
    assert module_trees.restore_missing_modules(node.host, boot_set) == ""
    shutil.rmtree(node.root / TREE)
    with pytest.raises(BootStoreError, match="install its kernel's package again"):
        module_trees.restore_missing_modules(node.host, boot_set)


# --- what was put back is removed again ---------------------------------------------------------

DRAFTS = (f"lib/modules/.{RELEASE}.draft", f"lib/modules/.{RELEASE}.package-hook")
FOREIGN = "lib/modules/.6.1.0-own.draft"


def leave_drafts(node: Node) -> None:
    """Leave what a killed worker and a killed hook leave, and a folder of somebody else."""
    for draft in (*DRAFTS, FOREIGN):
        node.write(f"{draft}/kernel/half.ko", "half")


def drafts(node: Node) -> list[str]:
    return [draft for draft in (*DRAFTS, FOREIGN) if (node.root / draft).exists()]


@pytest.mark.parametrize("missing", [True, False])
def test_restore_removes_temp_directories_left_by_killed_processes(
    node: Node, *, missing: bool
) -> None:
    boot_set, _ = kept_with_modules(node)
    leave_drafts(node)
    if missing:
        shutil.rmtree(node.root / TREE)
    assert bool(module_trees.restore_missing_modules(node.host, boot_set)) is missing
    assert drafts(node) == [FOREIGN]


def test_delete_removes_leftover_temp_module_directories(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    leave_drafts(node)
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    assert drafts(node) == [FOREIGN]


def test_undeletable_temp_directory_raises_boot_store_error(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    (node.root / DRAFTS[0]).write_text("no folder")
    with pytest.raises(BootStoreError, match="Not a directory"):
        module_trees.restore_missing_modules(node.host, boot_set)


LIST = f"var/lib/dpkg/info/linux-image-{RELEASE}.list"


def restored(node: Node) -> BootSet:
    """Purge the kernel of a kept boot set, and put its modules back."""
    boot_set, _ = kept_with_modules(node)
    shutil.rmtree(node.root / TREE)
    (node.root / f"boot/vmlinuz-{RELEASE}").unlink()
    node.write("/proc/sys/kernel/osrelease", "6.12.117-amd64\n")
    module_trees.restore_missing_modules(node.host, boot_set)
    return boot_set


def test_restored_module_tree_is_deleted_with_boot_set(node: Node) -> None:
    boot_set = restored(node)
    node.write(LIST, "/.\n/lib\n/lib/modules\n")  # removed, and its configuration left
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    assert not (node.root / TREE).exists()
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint)


def test_delete_spares_module_tree_installed_by_packages(node: Node) -> None:
    boot_set, _ = kept_with_modules(node)
    (node.root / f"boot/vmlinuz-{RELEASE}").unlink()
    node.write("/proc/sys/kernel/osrelease", "6.12.117-amd64\n")
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    assert content_of(node.root / TREE) == MODULES


@pytest.mark.parametrize(
    ("path", "content"),
    [
        ("proc/sys/kernel/osrelease", f"{RELEASE}\n"),
        (f"boot/vmlinuz-{RELEASE}", "installed again"),
        (LIST, f"/.\n/lib/modules/{RELEASE}/kernel/net/toy.ko\n"),
        (
            f"var/lib/dpkg/info/linux-modules-{RELEASE}:amd64.list",
            f"/usr/{TREE}/modules.builtin\n",
        ),
        (f"usr/lib/trialboot/kept/{'b' * 64}/modules/{RELEASE}/modules.dep", "another boot set"),
    ],
)
def test_delete_spares_restored_module_tree_still_in_use(
    node: Node, path: str, content: str
) -> None:
    boot_set = restored(node)
    node.write(path, content)
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    assert content_of(node.root / TREE) == MODULES


def test_delete_spares_modules_of_kernel_referenced_only_by_boot_entry(node: Node) -> None:
    """kernel-install puts it into a folder of its own: BOOT/TOKEN/RELEASE/linux."""
    boot_set = restored(node)
    menu = node.host.read_text("/boot/grub/grub.cfg")
    place = f"/token/{RELEASE}/linux"
    node.write("/boot/grub/grub.cfg", menu.replace(f"/vmlinuz-{RELEASE}", place))
    node.write(f"/boot{place}", "installed again")
    (node.root / TREE / "updates/dkms/own.ko.zst").unlink()
    assert module_trees.list_missing_module_files(node.host, boot_set) == ()
    boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    assert (node.root / TREE / "kernel/net/toy.ko").exists()


def test_delete_fails_and_spares_modules_if_running_release_is_unreadable(node: Node) -> None:
    boot_set = restored(node)
    (node.root / "proc/sys/kernel/osrelease").unlink()
    with pytest.raises(BootStoreError, match="osrelease"):
        boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    assert content_of(node.root / TREE) == MODULES


@pytest.mark.parametrize("effects", range(25))
@pytest.mark.parametrize("remove", ["purge", "remove"])
def test_module_restore_interrupted_by_power_cut_completes_on_retry(
    node: Node, effects: int, remove: str
) -> None:
    boot_set, _ = kept_with_modules(node)
    gone = node.root / TREE if remove == "purge" else node.root / TREE / "kernel"
    shutil.rmtree(gone)
    with suppress(PowerCutError), power_for(effects, node.root):
        module_trees.restore_missing_modules(node.host, boot_set)
    module_trees.restore_missing_modules(node.host, boot_set)
    assert content_of(node.root / TREE) == MODULES
    assert leftovers(node) == []


@pytest.mark.parametrize("effects", range(0, 80, 2))
def test_power_cut_never_leaves_partial_boot_set_in_boot_store(node: Node, effects: int) -> None:
    boot_set, sources = with_modules(node)
    with suppress(PowerCutError), power_for(effects, node.root):
        boot_sets.keep_boot_set(node.host, boot_set, sources, hashed(node))
        boot_sets.delete_boot_set(node.host, boot_set.fingerprint)
    for fingerprint in boot_sets.list_kept_fingerprints(node.host):
        boot_sets.verify_kept_boot_set(node.host, fingerprint)
    boot_sets.keep_boot_set(node.host, boot_set, sources)
    boot_sets.verify_kept_boot_set(node.host, boot_set.fingerprint)
    assert leftovers(node) == []
