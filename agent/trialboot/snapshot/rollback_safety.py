"""Checks whether a reboot of this machine starts an intact known-good.

A bad kernel may lack the module for the file system that holds the boot loader's files. In that
case, what the previous shutdown read from them is used: see
`core.trial.queries.boot_marker_evidence`.
"""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, Fingerprint
from trialboot.core.errors import BootStoreError
from trialboot.core.menus.menu import Menu, without_one_shot
from trialboot.core.trial.execution.stuck_trial import why_reset_may_not_boot_known_good
from trialboot.core.trial.queries import boot_marker_evidence
from trialboot.core.trial.state import Trial
from trialboot.host.file_systems.hashes import cached_sha256
from trialboot.host.file_systems.mounts import Mount, find_mount_for_path
from trialboot.host.host import Host
from trialboot.loaders import known_good_entry_edits
from trialboot.loaders.boot_files import list_file_names
from trialboot.loaders.detection import read_writable_loader_and_menu
from trialboot.loaders.menu_files import find_path_on_menu_file_system, kept_boot_sets_dir
from trialboot.loaders.systemd_boot_files import why_efi_vars_select_other_entry
from trialboot.readers.uefi_boot_next import describe_efi_boot_next
from trialboot.records.expected_boot_records import FORETOLD
from trialboot.snapshot.boot_marker_files import (
    list_boot_ids_with_marker,
    read_predicted_boot_entry,
)
from trialboot.snapshot.read_errors import try_read, value_or_raise_host_error
from trialboot.writers import hash_cache
from trialboot.writers.boot_store import boot_sets as boot_store
from trialboot.writers.boot_store import kept_parts

_AUTOMOUNT: Final = "autofs"


def read_menu_if_loader_writable(host: Host) -> Menu | Unknown:
    """Return the menu, if trialboot writes its boot loader."""
    found = read_writable_loader_and_menu(host)
    return found if isinstance(found, Unknown) else found[1]


def why_known_good_damaged(host: Host, trial: Trial | Unknown | None) -> str:
    """Return what is wrong with the known-good, or an empty string. Compares its files by hash."""
    if not isinstance(trial, Trial) or trial.known_good is None:
        return "there is no known-good"
    try:
        boot_store.verify_kept_boot_set(host, trial.known_good.fingerprint)
    except BootStoreError as error:
        return f"the known-good is not whole: {error}"
    return ""


# --- at a shutdown --------------------------------------------------------------------------


def list_boot_partition_mount_points(host: Host) -> tuple[str, ...]:
    """Return where menu and kept boot sets are mounted, unless that is the root file system."""
    mounts = [
        find_mount_for_path(host, path)
        for path in (kept_boot_sets_dir(host), find_path_on_menu_file_system(host))
    ]
    places = dict.fromkeys(mount.place for mount in mounts if isinstance(mount, Mount))
    return tuple(place for place in places if place != "/")


def fallback_fingerprint_if_intact(
    host: Host, menu: Menu, good: BootSet | None
) -> Fingerprint | None:
    """Return the known-good if it boots after the one-shot, intact and unchanged."""
    if good is None or not menu.once:
        return None
    return (
        good.fingerprint
        if try_read(lambda: _is_default_an_intact_known_good(host, menu, good)) is True
        else None
    )


def _is_default_an_intact_known_good(host: Host, menu: Menu, good: BootSet) -> bool:
    """Return whether the default boots a kept boot set. Cached hashes are trusted."""
    try:
        kept = kept_parts.boot_files(host, good.fingerprint)
    except BootStoreError:
        return False
    files, cache = (
        value_or_raise_host_error(
            kept_parts.read_expected_boot_file_hashes(host, good.fingerprint)
        ),
        hash_cache.load(host),
    )
    if any(cached_sha256(host.path(path), cache) != sha256 for path, sha256 in files):
        return False
    edits = known_good_entry_edits.find_foreign_edits_in_menu(host, menu, kept)
    return not (edits or why_reset_may_not_boot_known_good(without_one_shot(menu), "", good))


# --- in the boot after it -------------------------------------------------------------------


def find_unmounted_boot_partition(host: Host) -> str:
    """Return which boot partition was mounted at the last shutdown and is not now; or empty."""
    foretold = FORETOLD.load(host)
    places = (
        foretold.partitions if isinstance(foretold, boot_marker_evidence.PredictedBoot) else ()
    )
    return next((place for place in places if _is_unmounted(host, place)), "")


def _is_unmounted(host: Host, place: str) -> bool:
    list_file_names(host, place, "")  # an automount mounts it now, if it can
    mount = find_mount_for_path(host, place)
    if isinstance(mount, Unknown):
        return False
    return mount.place != place or mount.file_system == _AUTOMOUNT


def why_rollback_unsafe_without_menu(host: Host, good: BootSet | None) -> str:
    """Return why a reboot may not start the known-good, without reading the boot loader's files.

    Empty if the last shutdown confirmed that it does. The firmware's variables are read now.
    """
    boot, next_by_firmware = host.boot_id(), describe_efi_boot_next(host)
    if isinstance(next_by_firmware, Unknown):
        return next_by_firmware.why
    if next_by_firmware:
        return f"{next_by_firmware} is to be booted once"
    foretold = read_predicted_boot_entry(host, boot)
    return boot_marker_evidence.why_default_unconfirmed_at_shutdown(
        foretold, good, boot, list_boot_ids_with_marker(host)
    ) or why_efi_vars_select_other_entry(host)
