"""Names the parts in which two boot sets differ, by values that survive unrelated updates.

A fingerprint changes with each file, even with firmware for a device that this host lacks.
"""

import hashlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.kernel_command_line import find_removed_arguments
from trialboot.core.status_enums import SHOWN_DIGITS
from trialboot.core.update.firmware_changes import (
    index_firmware_files,
    list_firmware_names_by_driver,
)
from trialboot.core.update.firmware_lookup import firmware_name_for_path
from trialboot.core.update.firmware_parts import path_or_processor_of_part
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.modules_and_devices import Module
from trialboot.core.update.name_changed_firmware import (
    identify_changed_firmware_in_use,
    identify_changed_microcode,
    identify_firmware_file_by_hash,
)
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.part import (
    GONE,
    Part,
    PartKind,
    mask_argument,
    parse_part,
    select_parts,
)
from trialboot.core.update.update import FailureDependency, FirmwareRequest, PlainNames, Update

_FOREIGN: Final = ("updates/", "extra/", "weak-updates/", "ubuntu/dkms/")
"""Folders of a module tree whose modules do not come with the kernel."""


def describe_update(
    before: BootSetDetails,
    after: BootSetDetails,
    rows: Iterable[Change],
    loaded: tuple[Module, ...] | Unknown,
    dependencies: Iterable[str],
) -> Update:
    """Return the update from one boot set to another; `rows` are the changes between them."""
    parts = list_changed_parts(before, after, rows)
    asked = tuple(_list_requests(before, after, parts, loaded)) if parts else ()
    # Without the list of loaded modules a file is still found by its own name.
    requests = {each.name: each for each in (*list_requests_for_changed_firmware(parts), *asked)}
    plain_names, repacked = _compare_contents(before, after, asked) if asked else ((), ())
    return Update(
        parts=parts,
        requests=tuple(requests.values()),
        dependencies=tuple(dependencies),
        plain_names=plain_names,
        repacked=repacked,
    )


def list_changed_parts(
    before: BootSetDetails, after: BootSetDetails, rows: Iterable[Change]
) -> tuple[str, ...]:
    """Name all changed parts, sorted. A rebuilt initrd is a part only if there is no other."""
    old, new = before.boot_set, after.boot_set
    parts = [
        part
        for found in list_changed_parts_outside_initrd(before, after, rows).values()
        for part in found
    ]
    parts += identify_changed_microcode(before, after)
    if old.devicetree != new.devicetree:
        parts.append(_name(PartKind.DEVICE_TREE, "", new.devicetree[:SHOWN_DIGITS] or GONE))
    if old.kernel == new.kernel and old.modules != new.modules:
        parts.append(_name(PartKind.MODULES, new.release, new.modules[:SHOWN_DIGITS]))
    if not parts and old.initrd != new.initrd:
        parts.append(_name(PartKind.INITRD, new.release, new.initrd[:SHOWN_DIGITS]))
    return tuple(sorted(parts))


def list_changed_parts_outside_initrd(
    before: BootSetDetails, after: BootSetDetails, rows: Iterable[Change]
) -> dict[PartKind, list[str]]:
    """Name the parts outside the initrd that are equal on all hosts with the same packages."""
    return {
        PartKind.KERNEL: _name_kernel_changes(before, after),
        PartKind.FIRMWARE: identify_changed_firmware_in_use(after, rows),
        PartKind.MODULE: _name_module_changes(before, after),
        PartKind.ARGUMENT: _name_cmdline_changes(before, after),
    }


def list_current_dependency_versions(
    own: BootSetDetails, loaded: tuple[Module, ...] | Unknown, images: Iterable[tuple[str, str]]
) -> Iterator[str]:
    """Yield the present dependencies of the host's `own` entry; `images` are those of the CNI."""
    for agent, image in images:  # runtimes differ in how they write all before the digest
        yield f"{FailureDependency.CNI} {agent} {short_digest([image.rpartition('@')[2]])}"
    files, index, find_content = own.boot_set, index_firmware_files(own), _make_content_finder(own)
    yield (
        f"{FailureDependency.KERNEL} "
        f"{short_digest((files.kernel, files.modules, own.initrd_damage))}"
    )
    yield describe_initrd_as_dependency(own)
    for driver, asked in list_firmware_names_by_driver(own, loaded).items():
        names = (name for each in asked for name in index.expand_name(each))
        yield f"{FailureDependency.DRIVER} {driver} {short_digest(map(find_content, names))}"


def describe_initrd_as_dependency(own: BootSetDetails) -> str:
    """Name the initrd of the host's own entry as a dependency."""
    return f"{FailureDependency.INITRD} {short_digest([own.boot_set.initrd])}"


def short_digest(texts: Iterable[str]) -> str:
    """Return the first digits of a hash over some texts."""
    return hashlib.sha256("\n".join(texts).encode("utf-8", "replace")).hexdigest()[:SHOWN_DIGITS]


def _name(kind: PartKind, subject: str, version: str = "") -> str:
    return str(Part(kind, subject, version))


def _name_kernel_changes(before: BootSetDetails, after: BootSetDetails) -> list[str]:
    """Name the kernel by its banner: an image that the host has signed has another hash."""
    old, new = before.boot_set, after.boot_set
    is_same_build = bool(after.build) and before.build == after.build
    if old.kernel == new.kernel or (old.release == new.release and is_same_build):
        return []
    return [_name(PartKind.KERNEL, new.release, after.build or new.kernel[:SHOWN_DIGITS])]


def _name_module_changes(before: BootSetDetails, after: BootSetDetails) -> list[str]:
    """Name changed out-of-tree modules in use, and module files that were added or removed."""
    old, new = _out_of_tree_modules(before), _out_of_tree_modules(after)
    changed = [_name(PartKind.MODULE, x, new[x]) for x in new if old.get(x) != new[x]]
    gone = [_name(PartKind.NO_MODULE, name) for name in old.keys() - new.keys()]
    is_same_kernel = before.boot_set.release == after.boot_set.release
    if is_same_kernel and before.modules.names != after.modules.names:
        names = short_digest(after.modules.names)
        changed.append(_name(PartKind.MODULES, after.boot_set.release, names))
    return [*changed, *gone]


def _out_of_tree_modules(boot: BootSetDetails) -> Mapping[str, str]:
    """Map each module in use that does not come with the kernel's package to its version."""
    return {
        file.name: file.version or file.srcversion
        for file in boot.modules.used
        if file.path.startswith(_FOREIGN)
    }


def _name_cmdline_changes(before: BootSetDetails, after: BootSetDetails) -> list[str]:
    """Name the added and removed kernel arguments. The others differ from host to host."""
    old, new = ({*_public_words(boot.boot_set.command_line)} for boot in (before, after))
    return [
        *(_name(PartKind.ARGUMENT, word) for word in new - old),
        *(_name(PartKind.NO_ARGUMENT, word) for word in old - new),
    ]


def _public_words(command_line: str) -> Iterator[str]:
    """Yield the words of a command line. An argument with a secret is one word."""
    for argument in find_removed_arguments(command_line, ""):
        masked = mask_argument(argument)
        yield from argument.split() if masked == argument else (masked,)


# --- the names that drivers ask for -------------------------------------------------------------


def _list_requests(
    before: BootSetDetails,
    after: BootSetDetails,
    parts: Sequence[str],
    loaded: tuple[Module, ...] | Unknown,
) -> Iterator[FirmwareRequest]:
    indexes = old, new = index_firmware_files(before), index_firmware_files(after)
    by_path = {
        path_or_processor_of_part(part): part for part in select_parts(parts, PartKind.FIRMWARE)
    }
    known, asked = (
        {name for names in list_firmware_names_by_driver(boot, loaded).values() for name in names}
        for boot in (before, after)
    )
    for pattern in sorted(asked):
        for name in sorted({*old.expand_name(pattern), *new.expand_name(pattern)}):
            paths = {path for index in indexes for path in index.resolve_firmware_name(name)}
            changed = tuple(sorted(by_path[path] for path in paths if path in by_path))
            is_installed = bool(new.resolve_firmware_name(name))
            if changed or (is_installed and pattern not in known):
                yield FirmwareRequest(name=name, parts=changed, is_installed=is_installed)


def _compare_contents(
    before: BootSetDetails, after: BootSetDetails, requests: Sequence[FirmwareRequest]
) -> tuple[PlainNames, tuple[str, ...]]:
    """Return the `plain_names` and the `repacked` parts of an `Update`."""
    old, new = map(_make_content_finder, (before, after))
    pairs: set[tuple[str, str]] = set()
    changed: set[str] = set()
    for each in requests:
        if content := new(each.name) if each.is_installed else GONE:
            plain = identify_firmware_file_by_hash(each.name, content)
            pairs.update((part, plain) for part in each.parts)
        if not content or content != old(each.name):
            changed.update(each.parts)
    renamed = {part for part, plain in pairs if part != plain}
    repacked = {part for part, _ in pairs} - changed
    return tuple(sorted(x for x in pairs if x[0] in renamed)), tuple(sorted(repacked))


def _make_content_finder(boot: BootSetDetails) -> Callable[[str], str]:
    """Return a function from a requested name to the hash of what the driver gets, or empty."""
    index, unpacked = index_firmware_files(boot), dict(boot.unpacked)
    return lambda name: unpacked.get(stored := index.find_content(name), stored)


def list_requests_for_changed_firmware(parts: Iterable[str]) -> tuple[FirmwareRequest, ...]:
    """Return the requests that lead to changed files without a link."""
    found: dict[str, list[str]] = {}
    for part in select_parts(parts, PartKind.FIRMWARE):
        found.setdefault(firmware_name_for_path(path_or_processor_of_part(part)), []).append(part)
    return tuple(
        FirmwareRequest(
            name=name,
            parts=tuple(same),
            is_installed=any(parse_part(each).version != GONE for each in same),
        )
        for name, same in found.items()
    )


def find_firmware_needed_by_new_drivers(
    before: BootSetDetails, after: BootSetDetails, loaded: tuple[Module, ...] | Unknown
) -> Iterator[str]:
    """Yield the new files that a new version of a driver may not work without."""
    known, old, new = (
        list_firmware_names_by_driver(before, loaded),
        *map(index_firmware_files, (before, after)),
    )
    for driver, names in list_firmware_names_by_driver(after, loaded).items():
        lacking = [name for name in names if not old.resolve_firmware_name(name)]
        asked = known.get(driver, ())
        has_lost_fallback = names != asked and len(lacking) == len(names)
        for name in lacking:
            if has_lost_fallback or name not in asked:
                yield from new.resolve_firmware_name(name)
