"""Names the parts of a kept boot set, and checks them against its manifest."""

from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import BootSet, Fingerprint, combine_initrd_hashes
from trialboot.core.daemon_paths import PANIC_SETTING
from trialboot.core.errors import BootStoreError
from trialboot.core.formats.kernel_command_line import OUR_PANIC
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import (
    BOOT_WORD,
    CANDIDATE_WORD,
    FIRMWARE_WORD,
    KNOWN_GOOD,
    MODULES_WORD,
)
from trialboot.core.protection.protection_assessment import obstacles_to_reboot_after_panic
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.update.file_tree import hash_file_tree
from trialboot.host.file_systems.hashes import MODULE_ENDINGS, Cache, file_sha256, hash_tree
from trialboot.host.files import read_with_one_retry
from trialboot.host.host import Host
from trialboot.loaders.boot_files import path_exists
from trialboot.loaders.menu_files import KEPT_FIRMWARE, kept_boot_sets_dir
from trialboot.writers.boot_store import manifest
from trialboot.writers.boot_store.file_layout import (
    DEVICETREE,
    HMAC,
    KERNEL,
    kept_firmware_path,
    kept_initrd_names,
    kept_modules_path,
)
from trialboot.writers.boot_store.manifest import KeptBootSet

SECOND: Final = "firmware.cpio"
"""The second initrd. It mounts the module tree, too, but names on disk do not change."""


def kept_boot_files_folder(host: Host, fingerprint: Fingerprint) -> Path:
    """Return the folder of a kept boot set that the boot loader reads."""
    return host.path(f"{kept_boot_sets_dir(host)}/{fingerprint}")


def kept_firmware_and_modules_folder(host: Host, fingerprint: Fingerprint) -> Path:
    """Return the folder of the firmware and module trees of a kept boot set."""
    return host.path(f"{KEPT_FIRMWARE}/{fingerprint}")


def read_manifest(host: Host, fingerprint: Fingerprint) -> KeptBootSet | Unknown:
    """Return the manifest of a kept boot set."""
    try:
        return read_with_one_retry(
            lambda: manifest.read(kept_boot_files_folder(host, fingerprint))
        )
    except OSError as error:
        return Unknown(
            f"the boot set {short_fingerprint(fingerprint)} is not kept: {error.strerror}"
        )
    except ValueError as error:
        return Unknown(f"the manifest of {short_fingerprint(fingerprint)} cannot be read: {error}")


def boot_files(host: Host, fingerprint: Fingerprint, entry: EntryId = KNOWN_GOOD) -> KeptBootFiles:
    """Return what a boot loader needs to boot a kept boot set. Raises `BootStoreError`."""
    kept = read_manifest(host, fingerprint)
    if isinstance(kept, Unknown):
        raise BootStoreError(kept.why)
    folder = f"{kept_boot_sets_dir(host)}/{fingerprint}"
    names = kept_initrd_names(len(kept.initrds))
    # Only an initrd of the boot set itself runs the scripts of the second one.
    uses_second = bool(kept.second and names)
    words = {
        BOOT_WORD if entry == KNOWN_GOOD else CANDIDATE_WORD: fingerprint,
        FIRMWARE_WORD: kept_firmware_path(fingerprint) if kept.firmware and uses_second else "",
        MODULES_WORD: kept_modules_path(kept.boot_set) if kept.modules and uses_second else "",
    }
    lacks_panic = obstacles_to_reboot_after_panic("kept", kept.boot_set.command_line)
    panic = [OUR_PANIC] if lacks_panic and path_exists(host, PANIC_SETTING) else []
    return KeptBootFiles(
        boot_set=kept.boot_set,
        kernel=f"{folder}/{KERNEL}",
        initrds=tuple(f"{folder}/{name}" for name in (*names, *([SECOND] if uses_second else []))),
        devicetree=f"{folder}/{DEVICETREE}" if kept.boot_set.devicetree else "",
        words=(*panic, *(f"{word}={value}" for word, value in words.items() if value)),
        entry=entry,
    )


def read_expected_boot_file_hashes(
    host: Host, fingerprint: Fingerprint
) -> tuple[tuple[str, str], ...] | Unknown:
    """Return the files of a kept boot set that the loader reads, each with its SHA-256."""
    kept = read_manifest(host, fingerprint)
    if isinstance(kept, Unknown):
        return kept
    folder = f"{kept_boot_sets_dir(host)}/{fingerprint}"
    return tuple((f"{folder}/{name}", sha256) for name, sha256 in _expected_file_hashes(kept))


def kept_initrd_paths(host: Host, boot_set: BootSet) -> tuple[str, ...] | Unknown:
    """Return the initrds of a kept boot set in the order of loading, without the second initrd."""
    kept = read_manifest(host, boot_set.fingerprint)
    if isinstance(kept, Unknown):
        return kept
    folder = f"{kept_boot_sets_dir(host)}/{boot_set.fingerprint}"
    return tuple(f"{folder}/{name}" for name in kept_initrd_names(len(kept.initrds)))


def verify_hashes(boot: Path, tree: Path, kept: KeptBootSet, cache: Cache) -> None:
    """Check the parts of a boot set against their hashes. Raises `BootStoreError`, `OSError`."""
    label = short_fingerprint(kept.boot_set.fingerprint)
    for name, sha256 in _expected_file_hashes(kept):
        if file_sha256(boot / name) != sha256:
            raise BootStoreError(f"{name} is not what the boot set {label} holds: it changed")
    if combine_initrd_hashes(kept.initrds) != kept.boot_set.initrd:
        names = " + ".join(kept_initrd_names(len(kept.initrds))) or "no initrd"
        raise BootStoreError(f"{names} is not what the boot set {label} holds: it changed")
    if kept.firmware:
        firmware = hash_tree(tree / "firmware", cache=cache)
        if hash_file_tree(firmware) != kept.boot_set.firmware:
            raise BootStoreError(f"the firmware tree is not what {label} holds: it changed")
    if kept.modules:
        modules = hash_tree(tree / "modules" / kept.modules, cache=cache, endings=MODULE_ENDINGS)
        if hash_file_tree(modules) not in {kept.boot_set.modules, kept.module_files}:
            raise BootStoreError(f"the module tree is not what {label} holds: it changed")


def _expected_file_hashes(kept: KeptBootSet) -> list[tuple[str, str]]:
    """Return the names of the files below /boot, each with its SHA-256."""
    initrds = zip(kept_initrd_names(len(kept.initrds)), kept.initrds, strict=True)
    second = [(SECOND, kept.second)] if kept.second else []
    devicetree = [(DEVICETREE, kept.boot_set.devicetree)] if kept.boot_set.devicetree else []
    hmac = [(HMAC, kept.hmac)] if kept.hmac else []
    return [(KERNEL, kept.boot_set.kernel), *initrds, *devicetree, *second, *hmac]
