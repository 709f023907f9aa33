"""Compares the installed firmware with its copies in an initrd, which early drivers load instead.

Some firmware packages rebuild no initrd. A boot with such an initrd has not tested the new file.
"""

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cached_property

from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.firmware_changes import index_firmware_files
from trialboot.core.update.firmware_lookup import NOWHERE, FirmwareFiles, firmware_name_for_path
from trialboot.core.update.host_snapshot import BootSetDetails


@dataclass(frozen=True)
class BootSetWithInitrdFirmware:
    """A boot set, with the firmware and the modules in its initrds."""

    detail: BootSetDetails
    copies: HashedFileTree
    early_modules: frozenset[str] = frozenset()
    is_unread: bool = False
    """An initrd cannot be read, and may have any file. `copies` are those of later initrds."""

    @cached_property
    def installed(self) -> FirmwareFiles:
        """What its kernel finds on the root file system."""
        return index_firmware_files(self.detail)

    @cached_property
    def in_initrd(self) -> FirmwareFiles:
        """What its kernel finds before that."""
        return index_firmware_files(replace(self.detail, firmware=self.copies))

    def has_stale_copy(self, name: str) -> bool:
        """Return whether a file is installed, and has another content in the initrd."""
        copy, file = self.in_initrd.find_content(name), self.installed.find_content(name)
        return bool(copy and file) and copy != file

    def has_only_copy(self, name: str) -> bool:
        """Return whether a file is in the initrd, and is not installed."""
        is_installed = self.installed.resolve_firmware_name(name)
        return bool(self.in_initrd.find_content(name)) and not is_installed

    def lacks_copy(self, name: str) -> bool:
        """Return whether a file is installed, and is not in the initrd."""
        has_copy = self.in_initrd.resolve_firmware_name(name)
        return bool(self.installed.find_content(name)) and not has_copy

    def list_early_requests(self, drivers: Mapping[str, Sequence[str]]) -> Iterator[str]:
        """Yield the names that drivers may ask for in the initrd."""
        for driver, asked in drivers.items():
            names = [name for each in asked for name in self.in_initrd.expand_name(each)]
            if driver in self.early_modules or any(map(self.in_initrd.find_content, names)):
                yield from names


@dataclass(frozen=True, slots=True)
class LoadedFirmware:
    """A boot set whose firmware tree is what its drivers really load."""

    detail: BootSetDetails
    from_initrd: Mapping[str, str]
    """The paths in that tree which are not as installed, each with its path in the initrd.

    That is empty for a file that the drivers do not find.
    """


def find_loaded_firmware(
    boot: BootSetWithInitrdFirmware,
    other: BootSetWithInitrdFirmware,
    drivers: Mapping[str, Sequence[str]],
) -> LoadedFirmware:
    """Return a boot set as it loads, for a comparison with the `other` one.

    A file that both initrds add or both omit is taken as the intention of their generator.
    """
    sources: dict[str, str] = {}
    for name in boot.list_early_requests(drivers):
        file, copy = (
            "".join(index.resolve_firmware_name(name)[-1:])
            for index in (boot.installed, boot.in_initrd)
        )
        place, is_in_other = boot.in_initrd.find_place(name), other.in_initrd.find_content(name)
        if boot.has_stale_copy(name):
            is_in_place = place == boot.installed.find_place(name)
            sources |= {file: copy} if is_in_place else {file: "", place: copy}
        elif boot.has_only_copy(name) and not (is_in_other or other.is_unread):
            sources[place] = copy
        elif boot.lacks_copy(name) and is_in_other and not boot.is_unread:
            sources[file] = ""
    if not sources:
        return LoadedFirmware(boot.detail, sources)
    tree, copies = boot.detail.firmware, dict(boot.copies.files)
    files = dict(tree.files) | {path: copies.get(copy, "") for path, copy in sources.items()}
    loaded = HashedFileTree(
        files=tuple(sorted(pair for pair in files.items() if pair[1])),
        links=tuple(pair for pair in tree.links if pair[0] not in sources),
    )
    return LoadedFirmware(replace(boot.detail, firmware=loaded), sources)


def find_outdated_firmware_in_initrd(
    boot: BootSetWithInitrdFirmware,
    good: BootSetWithInitrdFirmware,
    drivers: Mapping[str, Sequence[str]],
) -> set[str]:
    """Return the paths that an initrd must get as installed, for a trial to load those files.

    What the known-good's initrd has got counts even while its driver is not loaded. Otherwise the
    wanted boot set would change whenever a module comes or goes.
    """
    if boot.is_unread:
        return _find_changed_paths(boot, good, drivers)
    copies, hidden = dict(boot.copies.files), dict(good.copies.links)
    replaced = (
        path for path, content in good.copies.files if copies.get(path, content) != content
    )
    paths: set[str] = set()
    for name in {*boot.list_early_requests(drivers), *map(firmware_name_for_path, replaced)}:
        place = boot.in_initrd.find_place(name)
        was_installed = good.installed.find_content(name)
        is_removed = boot.has_only_copy(name) and (was_installed or hidden.get(place) == NOWHERE)
        is_new = was_installed != boot.installed.find_content(name)
        is_added = boot.lacks_copy(name) and (is_new or _was_added(name, boot, good))
        if boot.has_stale_copy(name) or is_removed or is_added:
            paths.update(boot.installed.resolve_firmware_name(name), filter(None, [place]))
    # A link of the initrd must not be left with a target that is replaced or hidden.
    links = (x for x, _ in boot.copies.links if paths.intersection(boot.in_initrd.follow_links(x)))
    paths |= {path for link in links for path in boot.installed.follow_links(link)}
    installed = dict(boot.detail.firmware.files) if paths else {}
    return {path for path in paths if installed.get(path) != copies.get(path)}


def _find_changed_paths(
    boot: BootSetWithInitrdFirmware,
    good: BootSetWithInitrdFirmware,
    drivers: Mapping[str, Sequence[str]],
) -> set[str]:
    """Return each path that an unread initrd may have in the known-good's version.

    What the known-good has got after the same initrd stays, or the older copy would be back.
    """
    old, new = good.installed, boot.installed
    asked = {name for names in drivers.values() for name in names}
    paths: set[str] = set()
    for name in {
        name for each in asked for index in (old, new) for name in index.expand_name(each)
    }:
        before, after = ((x.resolve_firmware_name(name), x.find_content(name)) for x in (old, new))
        if before != after or good.has_stale_copy(name):
            paths.update(new.resolve_firmware_name(name), filter(None, [old.find_place(name)]))
    if good.is_unread and boot.detail.has_kept_initrd:
        paths.update(path for path, _ in {*good.copies.files}.difference(boot.copies.files))
    return paths


def _was_added(
    name: str, boot: BootSetWithInitrdFirmware, good: BootSetWithInitrdFirmware
) -> bool:
    """Return whether the known-good's initrd for the same kernel has a file."""
    is_same_kernel = boot.detail.boot_set.release == good.detail.boot_set.release
    return is_same_kernel and bool(good.in_initrd.find_content(name))
