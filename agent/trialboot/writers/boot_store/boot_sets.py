"""Keeps boot sets in the boot store, verifies them against their fingerprint, and deletes them."""

import shutil
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.errors import BootStoreError, HostError
from trialboot.core.menus.menu import Menu
from trialboot.core.status_enums import short_fingerprint
from trialboot.host.file_systems.file_trees import hard_link_file, list_tree_files, remove_tree
from trialboot.host.file_systems.hashes import Cache, file_sha256
from trialboot.host.files import (
    read_with_one_retry,
    remove_folder_if_empty,
    reraise_oserror_as,
    sync_folder,
)
from trialboot.host.host import Host
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.loaders.menu_files import KEPT_FIRMWARE, kept_boot_sets_dir, read_menu
from trialboot.writers.boot_store import fips, manifest
from trialboot.writers.boot_store.file_layout import (
    DEVICETREE,
    KERNEL,
    copy_files,
    draft_path,
    host_overwrites_initrds_in_place,
    kept_initrd_names,
    link_or_copy_tree,
    sync_file_system,
    validated_kept_modules_folder,
)
from trialboot.writers.boot_store.initrd_hard_links import break_hard_links_of_initrds
from trialboot.writers.boot_store.kept_parts import (
    kept_boot_files_folder,
    kept_firmware_and_modules_folder,
    read_manifest,
    verify_hashes,
)
from trialboot.writers.boot_store.linked_modules import replace_module_symlinks_in_draft
from trialboot.writers.boot_store.manifest import KeptBootSet
from trialboot.writers.boot_store.module_trees import (
    copy_marker_of_restored_modules,
    delete_module_drafts,
    delete_restored_modules,
)
from trialboot.writers.boot_store.second_initrd import write_second_initrd

_DAMAGED: Final = ".damaged.draft"
"""The suffix of damaged trees while they are being replaced."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootSetSources:
    """Where the parts of a boot set are now, as paths of the host; empty for a part it lacks."""

    kernel: str
    initrds: tuple[str, ...] = ()
    """In the order of loading."""
    devicetree: str = ""
    firmware: str = ""
    modules: str = ""
    """The folder of its kernel release in /lib/modules."""
    substitutes: tuple[tuple[str, str], ...] = ()
    """Paths in the firmware tree, each with the file that takes its place; that may be missing."""


def keep_boot_set(
    host: Host, boot_set: BootSet, sources: BootSetSources, cache: Cache | None = None
) -> None:
    """Keep a boot set. If it is kept already, verify it, and replace it only if it is damaged.

    Files in the cache are not read again, and their new hard links are added to it. Raises
    `BootStoreError`; then nothing incomplete stays under the name of the boot set.
    """
    fingerprint = boot_set.fingerprint
    if fingerprint in list_kept_fingerprints(host):
        with suppress(BootStoreError):
            verify_kept_boot_set(host, fingerprint)
            break_hard_links_of_initrds(host, fingerprint)
            return
    try:
        _assemble_boot_set_in_boot_store(host, boot_set, sources, {} if cache is None else cache)
    except OSError as error:
        why = f"{error.filename or kept_boot_sets_dir(host)}: {error.strerror}"
        raise BootStoreError(
            f"the boot set {short_fingerprint(fingerprint)} is not kept: {why}"
        ) from error
    finally:
        _delete_drafts(host)


def verify_kept_boot_set(host: Host, fingerprint: Fingerprint) -> None:
    """Read all files of a kept boot set, and check their hashes. Raises `BootStoreError`.

    A failed read is retried once: without an intact known-good, no reboot ends a failed trial.
    """
    kept_set = read_manifest(host, fingerprint)
    if isinstance(kept_set, Unknown):
        raise BootStoreError(kept_set.why)
    if kept_set.boot_set.fingerprint != fingerprint:
        raise BootStoreError(
            f"the manifest of {short_fingerprint(fingerprint)} is of another boot set"
        )
    folders = (
        kept_boot_files_folder(host, fingerprint),
        kept_firmware_and_modules_folder(host, fingerprint),
    )
    with reraise_oserror_as(BootStoreError):
        read_with_one_retry(lambda: verify_hashes(*folders, kept_set, {}))
        if why := fips.why_fips_boot_would_halt(host, kept_set):
            raise BootStoreError(why)


def load_kept_boot_set(host: Host, fingerprint: Fingerprint) -> BootSet | Unknown:
    """Return the boot set that is kept under a fingerprint."""
    kept_set = read_manifest(host, fingerprint)
    return kept_set if isinstance(kept_set, Unknown) else kept_set.boot_set


def list_kept_fingerprints(host: Host) -> tuple[Fingerprint, ...]:
    """Return the fingerprints of all kept boot sets."""
    manifests = host.path(kept_boot_sets_dir(host)).glob(f"*/{manifest.NAME}")
    names = (path.parent.name for path in manifests)
    return tuple(sorted(Fingerprint(name) for name in names if not name.startswith(".")))


def list_kept_and_leftover_fingerprints(host: Host) -> tuple[Fingerprint, ...]:
    """Return the fingerprints of all boot sets that have any files in the boot store.

    A power cut while a boot set is stored or deleted can leave its trees behind.
    """
    trees = (path.name for path in host.path(KEPT_FIRMWARE).glob("[!.]*") if path.is_dir())
    return tuple(sorted({*list_kept_fingerprints(host), *(Fingerprint(name) for name in trees)}))


def delete_boot_set(host: Host, fingerprint: Fingerprint, cache: Cache | None = None) -> None:
    """Delete a boot set, unless the menu's known-good entry boots it. Raises `BootStoreError`."""
    try:
        with reraise_oserror_as(BootStoreError):
            if _is_used_by_known_good_entry(host, fingerprint):
                raise BootStoreError(
                    f"{short_fingerprint(fingerprint)} is what the known-good entry boots"
                )
            folder, tree = (
                kept_boot_files_folder(host, fingerprint),
                kept_firmware_and_modules_folder(host, fingerprint),
            )
            delete_module_drafts(host)
            delete_restored_modules(host, tree)
            # The folder below /boot first: a boot set that has one is complete.
            for draft in [_rename_to_draft(path) for path in (folder, tree) if path.exists()]:
                remove_tree(draft, {} if cache is None else cache)
            _delete_drafts(host)
    except HostError as error:
        raise BootStoreError(str(error)) from error


def _is_used_by_known_good_entry(host: Host, fingerprint: Fingerprint) -> bool:
    """Return whether the menu's known-good entry boots it, by our own file or by the menu itself.

    The two differ after a power cut between their writes.
    """
    known_good = host.path(KNOWN_GOOD_FILE)
    if known_good.exists() and fingerprint.encode() in known_good.read_bytes():
        return True
    menu = read_menu(host)
    return isinstance(menu, Menu) and menu.known_good == fingerprint


def _assemble_boot_set_in_boot_store(
    host: Host, boot_set: BootSet, sources: BootSetSources, cache: Cache
) -> None:
    """Keep a boot set: create drafts of its folders, check them, and rename them into place."""
    _delete_drafts(host)
    final_boot = kept_boot_files_folder(host, boot_set.fingerprint)
    final_tree = kept_firmware_and_modules_folder(host, boot_set.fingerprint)
    boot, tree = draft_path(final_boot), draft_path(final_tree)
    boot.mkdir(parents=True, mode=0o700)
    (tree / "firmware").mkdir(parents=True)
    copy_marker_of_restored_modules(final_tree, tree)
    _link_or_copy_boot_files(host, sources, boot, cache)
    # A host without firmware may not have the folder: then an empty one is kept.
    if sources.firmware and host.exists(sources.firmware):
        link_or_copy_tree(host, host.path(sources.firmware), tree / "firmware", cache)
    for path, source in sources.substitutes:
        _substitute_file(host, host.path(source), tree / "firmware" / path, cache)
    module_files = ""
    if sources.modules:
        validated_kept_modules_folder(
            host, boot_set
        )  # raises if the release is not a valid folder name
        modules = tree / "modules" / boot_set.release
        link_or_copy_tree(host, host.path(sources.modules), modules, cache)
        module_files = replace_module_symlinks_in_draft(
            host, boot_set, sources.modules, modules, cache
        )
    earlier = read_manifest(host, boot_set.fingerprint)
    hmac = "" if isinstance(earlier, Unknown) else earlier.hmac
    kept_set = KeptBootSet(
        boot_set=boot_set,
        initrds=tuple(
            file_sha256(boot / name) for name in kept_initrd_names(len(sources.initrds))
        ),
        second=write_second_initrd(host, boot, len(sources.initrds))
        if sources.firmware or sources.modules
        else "",
        firmware=bool(sources.firmware),
        modules=boot_set.release if sources.modules else "",
        module_files=module_files,
        hmac=fips.write_hmac_file(host, boot_set, (sources.kernel, sources.modules), boot, hmac),
    )
    verify_hashes(boot, tree, kept_set, cache)
    manifest.write(boot, kept_set, host.now())
    sync_file_system(tree)
    sync_file_system(boot)
    _rename_draft_trees_into_place(tree, final_tree)
    _replace_boot_files(boot, final_boot)


def _substitute_file(host: Host, source: Path, target: Path, cache: Cache) -> None:
    """Replace a file of a draft. It is a hard link to the package's, so it is never written to."""
    target.unlink(missing_ok=True)
    target.parent.mkdir(parents=True, exist_ok=True)
    if source.is_symlink():
        target.symlink_to(source.readlink())
    elif source.exists() and not hard_link_file(source, target, cache):
        copy_files(host, KEPT_FIRMWARE, [(source, target)])


def _link_or_copy_boot_files(
    host: Host, sources: BootSetSources, boot: Path, cache: Cache
) -> None:
    names = (KERNEL, *kept_initrd_names(len(sources.initrds)))
    files = [*zip((sources.kernel, *sources.initrds), names, strict=True)]
    files += [(sources.devicetree, DEVICETREE)] if sources.devicetree else []
    # /boot/vmlinuz may be a symbolic link: the file itself is kept.
    pairs = [(host.path(source).resolve(strict=True), boot / name) for source, name in files]
    linked = 1 if host_overwrites_initrds_in_place(host) else len(pairs)
    refused = [pair for pair in pairs[:linked] if not hard_link_file(*pair, cache)]
    copy_files(host, kept_boot_sets_dir(host), [*refused, *pairs[linked:]])


def _rename_draft_trees_into_place(draft: Path, final: Path) -> None:
    """Rename finished trees into place. `_delete_drafts` deletes the damaged ones."""
    damaged = final.with_name(f".{final.name}{_DAMAGED}")
    if final.exists():
        final.rename(damaged)  # `_delete_drafts` undoes this if the next rename does not happen
    draft.rename(final)
    sync_folder(final.parent)


def _replace_boot_files(draft: Path, final: Path) -> None:
    """Rename the files for the boot loader into place; one by one if the folder exists.

    The menu may name them already, so none is missing at any time. A power cut may leave new files
    next to old ones: each is intact, or its hash shows that it is damaged.
    """
    try:
        before = list_tree_files(final)
    except OSError:  # missing or unlistable: either way no boot loader finds files in it
        if final.exists():
            final.rename(final.with_name(f".{final.name}{_DAMAGED}"))
        draft.rename(final)
        sync_folder(final.parent)
        return
    names = sorted(list_tree_files(draft), key=lambda name: name == manifest.NAME)
    for name in names:
        (draft / name).replace(final / name)
    sync_folder(final)
    for name in set(before).difference(names):
        (final / name).unlink()


def _rename_to_draft(final: Path) -> Path:
    """Rename a folder to a draft, which `_delete_drafts` deletes if its removal is interrupted."""
    draft = final.rename(draft_path(final))
    sync_folder(final.parent)
    return draft


def clean_up_after_interruption(host: Host) -> None:
    """Clean up after a power cut during a change of the boot store. Raises `BootStoreError`."""
    with reraise_oserror_as(BootStoreError):
        _delete_drafts(host)


def _delete_drafts(host: Host) -> None:
    """Delete what an interrupted change of the boot store left, but not the only copy of a tree.

    A draft that cannot be deleted is left, and blocks nothing. An empty boot store is deleted too:
    `keep_boot_set` creates its folders again.
    """
    for damaged in host.path(KEPT_FIRMWARE).glob(f".*{_DAMAGED}"):
        final = damaged.with_name(damaged.name[1 : -len(_DAMAGED)])
        # It was never replaced, and its intact files may exist nowhere else.
        if not final.exists():
            damaged.rename(final)
            sync_folder(final.parent)
    for root in (kept_boot_sets_dir(host), KEPT_FIRMWARE):
        for draft in host.path(root).glob(".*.draft"):
            shutil.rmtree(draft, ignore_errors=True)
        remove_folder_if_empty(host.path(root))
