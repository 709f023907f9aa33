"""Writes systemd-boot's EFI variables, and our entry on the partition that it reads.

The default is LoaderEntryDefault, the one-shot LoaderEntryOneShot, which the loader deletes before
it starts anything (https://systemd.io/BOOT_LOADER_INTERFACE/). The default is the id of the
known-good, never a pattern: with a pattern systemd-boot also chooses entries without tries left.
"""

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import ClassVar, Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import HostError, LoaderError
from trialboot.core.formats.kernel_command_line import is_fips_enabled
from trialboot.core.menus.bls import has_no_tries_left
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.menus.menu import CANDIDATE, KNOWN_GOOD, SYSTEMD_BOOT, Menu, MenuEntry
from trialboot.core.menus.systemd_boot import (
    ENTRY_DEFAULT,
    ENTRY_ONE_SHOT,
    OURS,
    format_known_good_entry,
    format_original_settings,
    glob_for_entry_id,
)
from trialboot.host.boot.efi_variables import VARIABLES
from trialboot.host.file_systems.mounts import find_mount_for_path, read_mounts
from trialboot.host.files import make_folder, remove_durably, remove_folder_if_empty, write_durably
from trialboot.loaders.boot_files import ENTRIES, has_dracut
from trialboot.loaders.entry_checks import (
    require_bootable_entry,
    require_kept_files_exist,
    require_known_good_entry,
    write_entry_with_undo_on_error,
    write_or_remove_entry_file,
)
from trialboot.loaders.errors import naming, raise_if_unknown
from trialboot.loaders.failed_load_fallback import firmware_fallback_warnings
from trialboot.loaders.interface import Loader
from trialboot.loaders.known_good_file import (
    remove_known_good_file,
    write_known_good_sh_for_package_hook,
)
from trialboot.loaders.menu_files import kept_boot_sets_dir
from trialboot.loaders.one_shots.efi_variable import (
    ONE_SHOT,
    clear_one_shot,
    set_one_shot,
    set_systemd_boot_variable,
)
from trialboot.loaders.systemd_boot_files import (
    BEFORE_FILE,
    boot_partition_mount_point,
    find_unmounted_loader_partition,
    is_secure_boot_enabled,
    read_efi_variables_backup,
    read_loader_features,
    read_loader_info,
    read_variable,
    supports_preferred_entry,
)

_DEFAULT: Final = "LoaderEntryDefault"
_PREFERRED: Final = "LoaderEntryPreferred"
_LAST: Final = "LoaderEntryLastBooted"
_FAT: Final = "vfat"
_FEATURES: Final = {ENTRY_DEFAULT: _DEFAULT, ENTRY_ONE_SHOT: ONE_SHOT}
_NOTE: Final = (
    "systemd-boot cannot distinguish a manual choice of the known-good from a candidate that "
    "panicked: either way the candidate did not pass"
)


class SystemdBoot(Loader):
    """The systemd-boot of a host. Each variable is one write; each write is read back."""

    name: ClassVar[str] = SYSTEMD_BOOT

    def _set_default(self, _: Menu, entry: MenuEntry) -> None:
        if entry.id == KNOWN_GOOD:
            self._back_up_host_efi_variables()
        set_systemd_boot_variable(self.host, _DEFAULT, entry.name)
        if supports_preferred_entry(self.host):
            set_systemd_boot_variable(self.host, _PREFERRED, entry.name)

    def _write_one_shot(self, menu: Menu, entry: MenuEntry) -> None:
        super()._write_one_shot(menu, entry)
        pattern = glob_for_entry_id(menu.entries, entry, self._read_variable("LoaderInfo"))
        set_one_shot(self.host, pattern, entry.id)

    def clear_one_shot(self) -> None:
        """Delete a one-shot."""
        self.state()
        clear_one_shot(self.host)

    def install(self, kept: KeptBootFiles) -> EntryId:
        """Make a kept boot set the known-good entry."""
        for why in (*self._partition_obstacles(), *self._fips_obstacles(kept.command_line)):
            raise LoaderError(why)
        path = self._known_good_entry_path()
        with write_entry_with_undo_on_error(path, self._format_entry_file(kept)):
            with naming(str(path)):
                write_known_good_sh_for_package_hook(self.host, kept.boot_set)
            require_bootable_entry(
                self.host, require_known_good_entry(self.state(), kept.boot_set.fingerprint)
            )
        return KNOWN_GOOD

    def _write_candidate_entry(self, kept: KeptBootFiles | None) -> None:
        path = self._known_good_entry_path().with_stem(CANDIDATE)
        write_or_remove_entry_file(path, self._format_entry_file(kept) if kept else None)

    def remove(self) -> None:
        """Restore the host's own menu and default: first the variables, then delete our entry."""
        self.state()
        self.remove_candidate()
        before = raise_if_unknown(read_efi_variables_backup(self.host))
        if self._read_variable(_DEFAULT).lower() == OURS:
            if not self._read_variable(_LAST):
                set_systemd_boot_variable(self.host, _LAST, before.last)
            set_systemd_boot_variable(self.host, _DEFAULT, before.default)
        if self._read_variable(_PREFERRED).lower() == OURS:
            set_systemd_boot_variable(self.host, _PREFERRED, before.preferred)
        try:
            for path in (self._known_good_entry_path(), self._efi_variables_backup_path()):
                remove_durably(path)
            remove_folder_if_empty(self._efi_variables_backup_path().parent)
            remove_known_good_file(self.host)
        except OSError as error:
            raise LoaderError(f"{error.filename}: {error.strerror}") from error

    # --- what a one-shot needs

    def _describe_carrier_and_obstacles(self) -> tuple[str, tuple[str, ...]]:
        return ONE_SHOT, tuple(self._one_shot_obstacles())

    def _collect_protection_notes(self, _menu: Menu, _carrier: str) -> tuple[str, ...]:
        return (_NOTE, *firmware_fallback_warnings(self.host))

    def _find_entry_obstacles(self, menu: Menu, entry: EntryId) -> Iterator[str]:
        if menu.waits:
            yield menu.waits
        for named in (each for each in menu.entries if each.id == entry):
            if has_no_tries_left(named.name):
                yield f"«{named.name}» has no tries left: systemd-boot considers it bad"
            if named.image is not None and is_secure_boot_enabled(self.host):
                yield (
                    "under Secure Boot a unified image is verified as a whole: its kernel and "
                    "initrd cannot be kept apart from it"
                )

    def _one_shot_obstacles(self) -> Iterator[str]:
        """Yield why a one-shot would not be reliable."""
        info = read_loader_info(self.host)
        if isinstance(info, Unknown):
            yield f"the EFI variables cannot be read: {info.why}"
        elif not info:
            yield "the loader did not say that it is systemd-boot: this boot was not by UEFI"
        yield from self._efivarfs_obstacles()
        features = read_loader_features(self.host)
        if isinstance(features, Unknown):
            yield f"what this systemd-boot can do is not known: {features.why}"
        else:
            lacking = [name for bit, name in _FEATURES.items() if not features & bit]
            yield from (f"this systemd-boot does not support {name}" for name in lacking)
        yield from self._partition_obstacles()
        with suppress(HostError):  # `install` checks the command line of what is kept
            yield from self._fips_obstacles(self.host.read_text("/proc/cmdline"))

    def _fips_obstacles(self, command_line: str) -> Iterator[str]:
        """Yield why a kept kernel would halt: systemd-boot passes no `BOOT_IMAGE=` to name it."""
        if is_fips_enabled(command_line) and has_dracut(self.host):
            yield (
                "in FIPS mode dracut's initrd finds a kept kernel only under GRUB: under "
                "systemd-boot the known-good would halt"
            )

    def _efivarfs_obstacles(self) -> Iterator[str]:
        """Check the file system's own options: the snapshot worker's /sys is always read-only."""
        mounts = read_mounts(self.host)
        if isinstance(mounts, Unknown):
            yield f"whether {VARIABLES} may be written is not known: {mounts.why}"
            return
        mounted = [mount for mount in mounts if mount.place == VARIABLES]
        if not mounted:
            yield f"{VARIABLES} is not mounted"
        elif mounted[-1].is_read_only:
            yield f"{VARIABLES} is mounted read-only"

    def _partition_obstacles(self) -> Iterator[str]:
        folder = boot_partition_mount_point(self.host)
        mount = find_mount_for_path(self.host, folder)
        if isinstance(mount, Unknown):
            yield f"the file system of {folder} is not known: {mount.why}"
        elif mount.place != folder or mount.file_system != _FAT:
            yield f"{folder} is not a mounted partition that systemd-boot reads"
        elif started := find_unmounted_loader_partition(self.host):
            yield f"systemd-boot was started from the partition {started}, which is not mounted"

    # --- variables

    def _read_variable(self, name: str) -> str:
        """Return the value of a variable; empty if it is not set."""
        return raise_if_unknown(read_variable(self.host, name))

    def _back_up_host_efi_variables(self) -> None:
        """Store the host's own settings on disk, before ours replace them."""
        default, preferred = self._read_variable(_DEFAULT), self._read_variable(_PREFERRED)
        before = stored = raise_if_unknown(read_efi_variables_backup(self.host))
        if default.lower() != OURS:
            before = replace(before, default=default, last=self._read_variable(_LAST))
        if preferred.lower() != OURS:
            before = replace(before, preferred=preferred)
        if before == stored:
            return
        path = self._efi_variables_backup_path()
        with naming(str(path)):
            make_folder(path.parent)
            write_durably(path, format_original_settings(before).encode(), mode=0o644)

    # --- files

    def _known_good_entry_path(self) -> Path:
        return self.host.path(f"{boot_partition_mount_point(self.host)}/{ENTRIES}/{OURS}")

    def _efi_variables_backup_path(self) -> Path:
        return self.host.path(f"{kept_boot_sets_dir(self.host)}/{BEFORE_FILE}")

    def _format_entry_file(self, kept: KeptBootFiles) -> bytes:
        require_kept_files_exist(self.host, kept)
        # The loader's paths begin at the partition.
        partition = boot_partition_mount_point(self.host)
        files = [(key, path.removeprefix(partition)) for key, path in kept.bls_key_path_pairs]
        try:
            text = format_known_good_entry(
                kept.boot_set.release, files, kept.command_line, kept.entry
            )
            return text.encode("utf-8", "surrogateescape")
        except ValueError as error:
            raise LoaderError(str(error)) from error
