"""Reads what `core/trial/boot_set_to_try.py` needs to give a trial other firmware.

Nothing is written here. The pin worker builds the same files in the boot store.
"""

import shlex
from collections.abc import Callable, Iterable, Iterator, Sequence
from dataclasses import dataclass, replace
from functools import partial
from hashlib import sha256
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, combine_initrd_hashes
from trialboot.core.errors import HostError
from trialboot.core.menus.menu import CANDIDATE, FIRMWARE_WORD, GRUB, Menu, MenuEntry
from trialboot.core.trial.boot_set_to_try import FirmwareFacts, WantedBoot, derive_wanted_boot
from trialboot.core.trial.state import Trial, usable_previous_known_good
from trialboot.core.update import firmware_parts, with_known_good_firmware
from trialboot.core.update.change_summary import format_truncated_name_list
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree
from trialboot.core.update.firmware_changes import (
    index_firmware_files,
    list_firmware_names_by_driver,
)
from trialboot.core.update.firmware_in_initrd import BootSetWithInitrdFirmware
from trialboot.core.update.firmware_lookup import PACKED
from trialboot.core.update.firmware_substitution import FirmwareSubstitution
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.host.boot.initrd_padding import read_padding_after_initrd
from trialboot.host.file_systems.bind_mounts import FIRMWARE, did_trialboot_run_in_initrd
from trialboot.host.file_systems.hashes import cached_sha256
from trialboot.host.host import Host
from trialboot.loaders.boot_files import has_dracut
from trialboot.readers import initrd, initrd_firmware
from trialboot.readers.firmware_files import hash_unpacked_firmware
from trialboot.readers.initrd_firmware import InitrdContents
from trialboot.records.failed_firmware_on_board import load_fleet_firmware_failures
from trialboot.records.migrations import with_suspects_of_older_failures
from trialboot.snapshot.boot_set_details import (
    NextBootContext,
    entry_file_paths,
    read_kept_boot_set_details,
)
from trialboot.snapshot.read_errors import try_read, value_or_raise_host_error
from trialboot.writers.boot_store import file_layout, kept_parts

_MAX_BYTES: Final = 64 << 20
"""The most firmware for one initrd. It is built in memory, of which a worker has 512 MiB."""
_GRUB_SCRIPT: Final = "/etc/grub.d/09_trialboot"
_MICROCODE_FOLDERS: Final = {"GenuineIntel.bin": "intel-ucode", "AuthenticAMD.bin": "amd-ucode"}


@dataclass(frozen=True, slots=True)
class WantedFirmware:
    """The boot set to try, and what becomes of failed or untested firmware in it."""

    base: BootSetDetails
    """As in `WantedBoot`."""
    detail: BootSetDetails
    plan: FirmwareSubstitution | None = None
    held: tuple[str, ...] = ()
    sentence: str = ""
    command: str = ""
    """What a person can run if this host cannot leave the firmware behind."""
    untested: str = ""
    """Why the trial loads older firmware than is installed; or empty."""
    unread: tuple[str, ...] = ()
    """The initrd and the compressed files whose content is not known, each with the reason."""
    obstacle: str = ""
    """Why no trial can be made, because it might pass without the changed files; or empty."""


def read_wanted_firmware(
    context: NextBootContext,
    trial: Trial,
    entry: MenuEntry,
    boots: tuple[BootSetDetails, BootSetDetails],
    identify: Callable[[BootSetDetails, BootSetDetails, tuple[Change, ...]], BoardUpdate | None],
) -> WantedFirmware:
    """Return what to try for the host's own entry. `boots` are the known-good and that entry."""
    host, contents = context.host, [*_hash_compressed_firmware(context, *boots)]
    unpacked = tuple((stored, x if isinstance(x, str) else stored) for _, stored, x in contents)
    good, own = (replace(each, unpacked=unpacked) for each in boots)
    own = replace(own, has_kept_initrd=_has_kept_initrd(host, good.boot_set, own.boot_set))
    copies = _read_copies(context, own, entry)
    facts = FirmwareFacts(
        entry=entry.id,
        own=_with_copies(own, copies),
        good=_with_copies(good, _read_copies(context, good)),
        loaded=context.snapshot.modules,
        elsewhere=load_fleet_firmware_failures(host),
        read_previous=partial(_read_previous, context, trial),
        identify=identify,
        hash_initrds=partial(_hash_initrds, context, entry, own),
    )
    wanted = derive_wanted_boot(with_suspects_of_older_failures(host, trial), facts)
    found = _describe(host, wanted, good)
    unread = {f"the content of {x}: {y.why}" for x, _, y in contents if isinstance(y, Unknown)}
    why = copies.why if isinstance(copies, Unknown) else copies.unread
    if why and wanted.plan and wanted.plan.linked:
        unread.add(f"the firmware in the initrd: {why}")
        is_stale = wanted.obstacle and _may_be_older(host, entry, own, wanted.plan.linked)
        obstacle = (
            f"the initrd may have older firmware than is installed, and {wanted.obstacle}; "
            f"run «{shlex.join(_rebuild_command(host, own))}»"
        )
        found = replace(found, untested="", obstacle=obstacle if is_stale else "")
    return replace(found, unread=tuple(sorted(unread)))


def _has_kept_initrd(host: Host, good: BootSet, own: BootSet) -> bool:
    """Return whether the known-good has an entry's initrds, at most between two of ours."""
    kept = kept_parts.read_manifest(host, good.fingerprint)
    hashes = () if isinstance(kept, Unknown) else kept.initrds
    inner = (hashes[first:last] for first in (0, 1) for last in (None, -1))
    return own.initrd in map(combine_initrd_hashes, inner)


def _may_be_older(host: Host, entry: MenuEntry, own: BootSetDetails, paths: Iterable[str]) -> bool:
    """Return whether an entry's initrd may have been built before these files were installed.

    A package gives its files the time of its build, but replacing them dates their folder.
    """

    def read() -> bool:
        kernel, *initrds = (host.path(x).stat() for x in entry_file_paths(host, entry))
        largest = max(initrds, key=lambda each: each.st_size, default=kernel)
        files = [host.path(f"{FIRMWARE}/{path}") for path in paths]
        places = {*files, *(next(x for x in file.parents if x.exists()) for file in files)}
        return any(x.lstat().st_mtime_ns > largest.st_mtime_ns for x in places if x.exists())

    return own.has_kept_initrd or try_read(read) is not False


def _hash_compressed_firmware(
    context: NextBootContext, good: BootSetDetails, own: BootSetDetails
) -> Iterator[tuple[str, str, str | Unknown]]:
    """Yield name, stored hash and unpacked hash for both boot sets: a trial may mix them."""
    if good.boot_set == own.boot_set:
        return
    kept = file_layout.kept_firmware_path(good.boot_set.fingerprint)
    for boot, folder in ((good, kept), (own, FIRMWARE)):
        index = index_firmware_files(boot)
        asked = list_firmware_names_by_driver(boot, context.snapshot.modules).values()
        for name in (x for names in asked for each in names for x in index.expand_name(each)):
            if index.find_place(name).endswith(PACKED) and (stored := index.find_content(name)):
                path = f"{folder}/{index.resolve_firmware_name(name)[-1]}"
                yield (
                    name,
                    stored,
                    hash_unpacked_firmware(context.host, path, stored, context.cache),
                )


def _read_copies(
    context: NextBootContext, boot: BootSetDetails, entry: MenuEntry | None = None
) -> InitrdContents | Unknown:
    """Read the firmware in the initrds of an entry, or else in those of a kept boot set."""
    host = context.host

    def locate() -> list[initrd_firmware.Initrd]:
        if entry is None:
            return _locate_kept_initrds(host, boot.boot_set)
        kernel, *files = entry_file_paths(host, entry)
        if entry.image:
            return [(kernel, at, size) for at, size in [*entry.image.files.values()][1:]]
        return [(file, 0, None) for file in files]

    if isinstance(initrds := try_read(locate), Unknown):
        return initrds
    return initrd_firmware.read_initrd_contents(host, initrds, boot.boot_set.initrd, context.cache)


def _locate_kept_initrds(host: Host, kept: BootSet) -> list[initrd_firmware.Initrd]:
    return [
        (x, 0, None) for x in value_or_raise_host_error(kept_parts.kept_initrd_paths(host, kept))
    ]


def _with_copies(
    boot: BootSetDetails, copies: InitrdContents | Unknown
) -> BootSetWithInitrdFirmware:
    if isinstance(copies, Unknown):
        return BootSetWithInitrdFirmware(boot, HashedFileTree(files=()), is_unread=True)
    return BootSetWithInitrdFirmware(
        boot, copies.firmware, copies.modules, is_unread=bool(copies.unread)
    )


def _read_previous(context: NextBootContext, trial: Trial) -> BootSetWithInitrdFirmware | None:
    kept = usable_previous_known_good(trial)
    found = kept and read_kept_boot_set_details(context, kept)
    return (
        _with_copies(found, _read_copies(context, found))
        if isinstance(found, BootSetDetails)
        else None
    )


def _describe(host: Host, wanted: WantedBoot, good: BootSetDetails) -> WantedFirmware:
    """Add the words for screens, and what to do by hand if the plan has an obstacle."""
    plan, own = wanted.plan, wanted.detail
    held = tuple(dict.fromkeys(map(firmware_parts.firmware_part_display_name, wanted.held)))
    found = WantedFirmware(wanted.base, own, None if wanted.obstacle else plan, held)
    if plan and (plan.files or plan.microcode):
        what, node = format_truncated_name_list(held), min(wanted.held.values())
        failed = f"the installed {what} was in a boot that failed on {node}"
        if wanted.obstacle:
            sentence = f"{failed}, and cannot be left behind: {wanted.obstacle}"
            command = "" if plan.from_initrd else _format_command(host, plan, good, own)
            return replace(found, sentence=sentence, command=command)
        version = "the known-good's" if plan.source == good.boot_set else "an earlier"
        return replace(
            found, sentence=f"{failed}; {own.boot_set.release} gets {version} version instead"
        )
    if plan and wanted.obstacle:
        untested = (
            f"whether the installed {format_truncated_name_list(plan.linked)} works: the initrd "
            f"is older, and {wanted.obstacle}; run «{shlex.join(_rebuild_command(host, own))}»"
        )
        return replace(found, untested=untested)
    return found


def read_files_from_initrd(host: Host, plan: FirmwareSubstitution) -> dict[str, bytes | None]:
    """Return the files of a plan that only its source's initrd has; None for those it lacks.

    Raises `OSError` and `HostError`.
    """
    initrds, copies = _locate_kept_initrds(host, plan.source), dict(plan.from_initrd)
    found = initrd_firmware.read_firmware_files(host, initrds, {*copies.values()}, _MAX_BYTES)
    return {path: found.get(copy) for path, copy in copies.items()}


def build_extra_initrds(
    host: Host, plan: FirmwareSubstitution, own: Sequence[str]
) -> tuple[bytes, bytes]:
    """Return the initrds that go before and after the entry's `own`; empty where none is needed.

    Raises `OSError` and `HostError`.
    """
    kept = file_layout.kept_firmware_path(plan.source.fingerprint)
    places = {path: host.path(f"{kept}/{path}") for path in plan.files}
    places |= {path: host.path(f"{FIRMWARE}/{path}") for path in plan.linked}
    links = {path: str(place.readlink()) for path, place in places.items() if place.is_symlink()}
    regular = {path: at for path, at in places.items() if path not in links and at.exists()}
    if sum(place.stat().st_size for place in regular.values()) > _MAX_BYTES:
        raise HostError(f"it is larger than {_MAX_BYTES >> 20} MiB")
    contents = {path: place.read_bytes() for path, place in regular.items()}
    files: dict[str, bytes | str | None] = {**dict.fromkeys(places), **links, **contents}
    files |= read_files_from_initrd(host, plan)
    initrds = value_or_raise_host_error(kept_parts.kept_initrd_paths(host, plan.source))
    starts = [(path, 0) for path in initrds]
    microcode = {name: initrd.read_microcode_file(host, starts, name) for name in plan.microcode}
    gap = read_padding_after_initrd(host.path(own[-1])) if own else b""
    return (
        with_known_good_firmware.build_microcode_initrd(microcode),
        gap + with_known_good_firmware.build_firmware_initrd(files) if files else b"",
    )


def _hash_initrds(
    context: NextBootContext,
    entry: MenuEntry,
    detail: BootSetDetails,
    plan: FirmwareSubstitution,
    source: BootSetDetails,
) -> str | Unknown:
    def read() -> str:
        if obstacle := next(_find_obstacles(context, entry, source, detail, plan), ""):
            raise HostError(obstacle)
        own = entry_file_paths(context.host, entry)[1:]
        extra = build_extra_initrds(context.host, plan, own)
        first, last = ([sha256(content).hexdigest()] if content else [] for content in extra)
        hashes = (cached_sha256(context.host.path(path), context.cache) for path in own)
        return combine_initrd_hashes([*first, *hashes, *last])

    return try_read(read)


def _find_obstacles(
    context: NextBootContext,
    entry: MenuEntry,
    good: BootSetDetails,
    own: BootSetDetails,
    plan: FirmwareSubstitution,
) -> Iterator[str]:
    """Yield why the boot would not get the planned firmware. Raises `HostError`."""
    host, menu = context.host, context.menu
    if entry.image:
        yield "the kernel is a unified image"
    if not own.boot_set.initrd:
        yield "the kernel starts without an initrd"
    if (plan.files or plan.microcode) and hash_file_tree(good.firmware) != good.boot_set.firmware:
        yield "the kept firmware is damaged"
    runs_kept = f"{FIRMWARE_WORD}=" in context.kernel.command_line
    if plan.files and runs_kept and not did_trialboot_run_in_initrd(host):
        yield "the initrd runs no hook of initramfs-tools or dracut"
    if plan.files and "firmware_class.path=" in own.boot_set.command_line:
        yield "firmware_class.path is set"
    if path := with_known_good_firmware.find_path_that_changed_type(
        own.firmware, good.firmware, plan.files
    ):
        yield f"{path} is a folder in only one version"
    has_script = isinstance(menu, Menu) and menu.loader == GRUB and host.exists(_GRUB_SCRIPT)
    if has_script and CANDIDATE not in host.read_text(_GRUB_SCRIPT):
        yield f"{_GRUB_SCRIPT} is that of an older release"


def _format_command(
    host: Host, plan: FirmwareSubstitution, good: BootSetDetails, own: BootSetDetails
) -> str:
    """Return the command that copies the known-good's files over those of the package."""
    kept = file_layout.kept_firmware_path(plan.source.fingerprint)
    paths = [*plan.files, *filter(None, map(_MICROCODE_FOLDERS.get, plan.microcode))]
    there = {name for path, _ in good.firmware.files for name in (path, path.partition("/")[0])}
    restored = [path for path in paths if path in there]
    copy = ["env", "-C", kept, "cp", "-a", "--parents", *restored, FIRMWARE]
    commands = (
        ["rm", "-rf", *(f"{FIRMWARE}/{path}" for path in paths)],
        *([copy] if restored else []),
        _rebuild_command(host, own),
    )
    return " && ".join(map(shlex.join, commands))


def _rebuild_command(host: Host, own: BootSetDetails) -> list[str]:
    tool = ["dracut", "-f", "--kver"] if has_dracut(host) else ["update-initramfs", "-u", "-k"]
    return [*tool, own.boot_set.release]
