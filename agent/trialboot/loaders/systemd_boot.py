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

from trialboot.core.command_line import is_fips
from trialboot.core.errors import HostError, LoaderError
from trialboot.core.facts import EntryId, Unknown
from trialboot.core.loaders.bls import is_bad
from trialboot.core.loaders.kept_boot import KeptBoot
from trialboot.core.loaders.menu import KNOWN_GOOD, SYSTEMD_BOOT, Menu, MenuEntry
from trialboot.core.loaders.systemd_boot import (
    ENTRY_DEFAULT,
    ENTRY_ONE_SHOT,
    OURS,
    format_before,
    known_good_file,
    pattern_of,
)
from trialboot.host.efi_variables import VARIABLES
from trialboot.host.files import make_folder, remove_durably, remove_if_empty, write_durably
from trialboot.host.mounts import mount_of, mounts_of
from trialboot.loaders.after_failure import against_fallback
from trialboot.loaders.boot_files import ENTRIES, has_dracut
from trialboot.loaders.entries import (
    check_bootable,
    check_kept,
    listed_known_good,
    replaced_file,
)
from trialboot.loaders.errors import known, naming
from trialboot.loaders.interface import Loader
from trialboot.loaders.known_good_file import remove_file, write_for_hook
from trialboot.loaders.menu_files import boot_sets
from trialboot.loaders.one_shots.efi_variable import (
    ONE_SHOT,
    forget_once,
    set_once,
    set_variable,
)
from trialboot.loaders.systemd_boot_files import (
    BEFORE_FILE,
    boot_partition,
    has_secure_boot,
    prefers_entries,
    read_before,
    read_loader_features,
    read_loader_info,
    read_variable,
    started_from,
)

_DEFAULT: Final = "LoaderEntryDefault"
_PREFERRED: Final = "LoaderEntryPreferred"
_LAST: Final = "LoaderEntryLastBooted"
_FAT: Final = "vfat"
_FEATURES: Final = {ENTRY_DEFAULT: _DEFAULT, ENTRY_ONE_SHOT: ONE_SHOT}
_NOTE: Final = (
    "systemd-boot cannot distinguish a manual choice of the known-good from a candidate that "
    "panicked: either way the candidate did not prove itself"
)


class SystemdBoot(Loader):
    """The systemd-boot of a host. Each variable is one write; each write is read back."""

    name: ClassVar[str] = SYSTEMD_BOOT

    def _set_default(self, _: Menu, entry: MenuEntry) -> None:
        if entry.id == KNOWN_GOOD:
            self._store_before()
        set_variable(self.host, _DEFAULT, entry.name)
        if prefers_entries(self.host):
            set_variable(self.host, _PREFERRED, entry.name)

    def _set_once(self, menu: Menu, entry: MenuEntry) -> None:
        super()._set_once(menu, entry)
        pattern = pattern_of(menu.entries, entry, self._value("LoaderInfo"))
        set_once(self.host, pattern, entry.id)

    def forget_once(self) -> None:
        """Delete a one-shot."""
        self.state()
        forget_once(self.host)

    def install(self, kept: KeptBoot) -> EntryId:
        """Make a kept boot set the known-good entry."""
        for why in (*self._against_partition(), *self._against_fips(kept.command_line)):
            raise LoaderError(why)
        path = self._entry_path()
        with replaced_file(path, self._entry(kept)):
            with naming(str(path)):
                write_for_hook(self.host, kept.boot_set)
            check_bootable(self.host, listed_known_good(self.state(), kept.boot_set.fingerprint))
        return KNOWN_GOOD

    def remove(self) -> None:
        """Restore the host's own menu and default: first the variables, then delete our entry."""
        self.state()
        before = known(read_before(self.host))
        if self._value(_DEFAULT).lower() == OURS:
            if not self._value(_LAST):
                set_variable(self.host, _LAST, before.last)
            set_variable(self.host, _DEFAULT, before.default)
        if self._value(_PREFERRED).lower() == OURS:
            set_variable(self.host, _PREFERRED, before.preferred)
        try:
            for path in (self._entry_path(), self._before_path()):
                remove_durably(path)
            remove_if_empty(self._before_path().parent)
            remove_file(self.host)
        except OSError as error:
            raise LoaderError(f"{error.filename}: {error.strerror}") from error

    # --- what a one-shot needs

    def _one_shot(self) -> tuple[str, tuple[str, ...]]:
        return ONE_SHOT, tuple(self._against_one_shot())

    def _notes(self, _menu: Menu, _carrier: str) -> tuple[str, ...]:
        return (_NOTE, *against_fallback(self.host))

    def _against_entry(self, menu: Menu, entry: EntryId) -> Iterator[str]:
        if menu.waits:
            yield menu.waits
        for named in (each for each in menu.entries if each.id == entry):
            if is_bad(named.name):
                yield f"«{named.name}» has no tries left: systemd-boot considers it bad"
            if named.image is not None and has_secure_boot(self.host):
                yield (
                    "under Secure Boot a unified image is verified as a whole: its kernel and "
                    "initrd cannot be kept apart from it"
                )

    def _against_one_shot(self) -> Iterator[str]:
        """Yield why a one-shot would not be reliable."""
        info = read_loader_info(self.host)
        if isinstance(info, Unknown):
            yield f"the EFI variables cannot be read: {info.why}"
        elif not info:
            yield "the loader did not say that it is systemd-boot: this boot was not by UEFI"
        yield from self._against_variables()
        features = read_loader_features(self.host)
        if isinstance(features, Unknown):
            yield f"what this systemd-boot can do is not known: {features.why}"
        else:
            lacking = [name for bit, name in _FEATURES.items() if not features & bit]
            yield from (f"this systemd-boot does not support {name}" for name in lacking)
        yield from self._against_partition()
        with suppress(HostError):  # `install` checks the command line of what is kept
            yield from self._against_fips(self.host.read_text("/proc/cmdline"))

    def _against_fips(self, command_line: str) -> Iterator[str]:
        """Yield why a kept kernel would halt: systemd-boot passes no `BOOT_IMAGE=` to name it."""
        if is_fips(command_line) and has_dracut(self.host):
            yield (
                "in FIPS mode dracut's initrd finds a kept kernel only under GRUB: under "
                "systemd-boot the known-good would halt"
            )

    def _against_variables(self) -> Iterator[str]:
        """Check the file system's own options: the snapshot worker's /sys is always read-only."""
        mounts = mounts_of(self.host)
        if isinstance(mounts, Unknown):
            yield f"whether {VARIABLES} may be written is not known: {mounts.why}"
            return
        mounted = [mount for mount in mounts if mount.place == VARIABLES]
        if not mounted:
            yield f"{VARIABLES} is not mounted"
        elif mounted[-1].is_read_only:
            yield f"{VARIABLES} is mounted read-only"

    def _against_partition(self) -> Iterator[str]:
        folder = boot_partition(self.host)
        mount = mount_of(self.host, folder)
        if isinstance(mount, Unknown):
            yield f"the file system of {folder} is not known: {mount.why}"
        elif mount.place != folder or mount.file_system != _FAT:
            yield f"{folder} is not a mounted partition that systemd-boot reads"
        elif started := started_from(self.host):
            yield f"systemd-boot was started from the partition {started}, which is not mounted"

    # --- variables

    def _value(self, name: str) -> str:
        """Return the value of a variable; empty if it is not set."""
        return known(read_variable(self.host, name))

    def _store_before(self) -> None:
        """Store the host's own settings on disk, before ours replace them."""
        default, preferred = self._value(_DEFAULT), self._value(_PREFERRED)
        before = stored = known(read_before(self.host))
        if default.lower() != OURS:
            before = replace(before, default=default, last=self._value(_LAST))
        if preferred.lower() != OURS:
            before = replace(before, preferred=preferred)
        if before == stored:
            return
        path = self._before_path()
        with naming(str(path)):
            make_folder(path.parent)
            write_durably(path, format_before(before).encode(), mode=0o644)

    # --- files

    def _entry_path(self) -> Path:
        return self.host.path(f"{boot_partition(self.host)}/{ENTRIES}/{OURS}")

    def _before_path(self) -> Path:
        return self.host.path(f"{boot_sets(self.host)}/{BEFORE_FILE}")

    def _entry(self, kept: KeptBoot) -> bytes:
        check_kept(self.host, kept)
        # The loader's paths begin at the partition.
        partition = boot_partition(self.host)
        files = [(key, path.removeprefix(partition)) for key, path in kept.named_files]
        try:
            text = known_good_file(kept.boot_set.release, files, kept.command_line)
            return text.encode("utf-8", "surrogateescape")
        except ValueError as error:
            raise LoaderError(str(error)) from error
