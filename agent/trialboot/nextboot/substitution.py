"""Works out the boot set that has the known-good's version of firmware which has failed.

Nothing but a record is written here. The pin worker builds the same files in the vault.
"""

import shlex
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import Final

from trialboot.core.boot_set import BootSet, combine_initrd_hashes
from trialboot.core.candidate import Candidate
from trialboot.core.errors import HostError, StoreError
from trialboot.core.facts import Unknown
from trialboot.core.file_tree import hash_file_tree
from trialboot.core.loaders.menu import CANDIDATE, FIRMWARE_WORD, GRUB, Menu, MenuEntry
from trialboot.core.nextboot import firmware_parts, substitution
from trialboot.core.nextboot.change import Change
from trialboot.core.nextboot.firmware_changes import firmware_changes
from trialboot.core.nextboot.sentence import format_truncated_name_list
from trialboot.core.nextboot.snapshot import BootDetail
from trialboot.core.places import STATE
from trialboot.core.trial import failed_firmware
from trialboot.core.trial.failed_firmware import (
    BroughtFirmware,
    InstalledFirmware,
    Substitution,
)
from trialboot.core.trial.state import Trial
from trialboot.host.bind_mounts import FIRMWARE, did_trialboot_run_in_initrd
from trialboot.host.door import Host
from trialboot.host.hashes import cached_sha256
from trialboot.host.records import Record
from trialboot.loaders.boot_files import has_dracut
from trialboot.nextboot.detail import NextBootContext, entry_file_paths
from trialboot.nextboot.read_errors import try_read, value_or_raise_host_error
from trialboot.readers import initrd
from trialboot.writers.fleet_firmware import load_fleet_firmware_failures
from trialboot.writers.vault import layout, parts

_BROUGHT: Final = Record(f"{STATE}/brought-firmware.json", tuple[BroughtFirmware, ...])
_MAX_BYTES: Final = 64 << 20
"""The most firmware for one initrd. It is built in memory, of which a worker has 512 MiB."""
_GRUB_SCRIPT: Final = "/etc/grub.d/09_trialboot"
_MICROCODE_FOLDERS: Final = {"GenuineIntel.bin": "intel-ucode", "AuthenticAMD.bin": "amd-ucode"}


@dataclass(frozen=True, slots=True)
class WantedFirmware:
    """The boot set to try, and what becomes of failed firmware in it."""

    detail: BootDetail
    plan: Substitution | None = None
    sentence: str = ""
    command: str = ""
    """What a person can run if this host cannot leave the firmware behind."""


def leave_failed_firmware_behind(
    context: NextBootContext,
    trial: Trial,
    entry: MenuEntry,
    boots: tuple[BootDetail, BootDetail],
    identify: Callable[[tuple[Change, ...]], Candidate | None],
    *,
    remember: bool,
) -> WantedFirmware:
    """Return what to try for the host's own entry. `boots` are the known-good and that entry.

    With `remember`, store which firmware they bring, for the case that they fail.
    """
    (good, own), host = boots, context.host
    if good.boot_set == own.boot_set:
        return WantedFirmware(own)
    rows = tuple(firmware_changes(good, own, context.snapshot.modules))
    installed, stored = _name_installed_firmware(good, own, rows), _BROUGHT.load(host)
    before = stored if isinstance(stored, tuple) else ()
    seen = [_describe_brought(good.boot_set, own.boot_set, installed.used)]
    known = failed_firmware.update_brought_firmware(before, trial, seen)
    elsewhere = load_fleet_firmware_failures(host)
    if elsewhere and (change := identify(rows)):
        installed = replace(installed, on_board=frozenset(change.parts), cohort=change.like)
    failures = (*failed_firmware.list_own_failures(trial, known), *elsewhere)
    sets, wanted = (good.boot_set, own.boot_set), WantedFirmware(own)
    if chosen := failed_firmware.choose_parts_to_replace(failures, installed, *sets):
        found = _substitute(context, entry, good, own, chosen)
        result = found.detail.boot_set
        if result == good.boot_set or failed_firmware.is_rest_worth_a_trial(
            trial, chosen, installed, *sets
        ):
            wanted = found
            seen.insert(0, _describe_brought(sets[0], result, installed.used - chosen.keys()))
    known = failed_firmware.update_brought_firmware(before, trial, seen)
    if remember and known != (stored or ()):
        with suppress(StoreError):  # the next snapshot tries again, also after a rollback
            if isinstance(stored, Unknown):
                _BROUGHT.set_aside(host)
            _BROUGHT.save(host, known)
    return wanted


def build_extra_initrds(host: Host, plan: Substitution) -> tuple[bytes, bytes]:
    """Return the initrds that go before and after the entry's own; empty where none is needed.

    Raises `OSError` and `HostError`.
    """
    kept = layout.kept_firmware_path(plan.source.fingerprint)
    places = {path: host.path(f"{kept}/{path}") for path in plan.files}
    places |= {path: host.path(f"{FIRMWARE}/{path}") for path in plan.linked}
    links = {path: str(place.readlink()) for path, place in places.items() if place.is_symlink()}
    regular = {path: at for path, at in places.items() if path not in links and at.exists()}
    if sum(place.stat().st_size for place in regular.values()) > _MAX_BYTES:
        raise HostError(f"it is larger than {_MAX_BYTES >> 20} MiB")
    contents = {path: place.read_bytes() for path, place in regular.items()}
    files: dict[str, bytes | str | None] = {**dict.fromkeys(places), **links, **contents}
    initrds = value_or_raise_host_error(parts.kept_initrd_paths(host, plan.source))
    starts = [(path, 0) for path in initrds]
    microcode = {name: initrd.read_microcode_file(host, starts, name) for name in plan.microcode}
    return (
        substitution.build_microcode_initrd(microcode),
        substitution.build_firmware_initrd(files) if files else b"",
    )


def _name_installed_firmware(
    good: BootDetail, own: BootDetail, rows: tuple[Change, ...]
) -> InstalledFirmware:
    microcode = firmware_parts.name_changed_microcode(good, own)
    paths = {row.subject for row in rows}
    added = paths.difference(dict(good.firmware.files))
    return InstalledFirmware(
        changed=frozenset((*firmware_parts.name_firmware_files(own, paths), *microcode)),
        used=frozenset((*firmware_parts.name_used_firmware(own, rows), *microcode)),
        added=frozenset(firmware_parts.name_firmware_files(own, added)),
    )


def _describe_brought(good: BootSet, new: BootSet, used: Iterable[str]) -> BroughtFirmware:
    is_alone = failed_firmware.differs_only_in_firmware(good, new)
    return BroughtFirmware(
        fingerprint=new.fingerprint, parts=tuple(sorted(used)), is_alone=is_alone
    )


def _substitute(
    context: NextBootContext,
    entry: MenuEntry,
    good: BootDetail,
    own: BootDetail,
    chosen: Mapping[str, str],
) -> WantedFirmware:
    """Return the boot set without the chosen parts; or the host's own, with what to do by hand."""
    named = (part for part in chosen if part.startswith(firmware_parts.FIRMWARE))
    files = tuple(map(firmware_parts.part_subject, named))
    has_microcode = len(files) < len(chosen)
    tree = substitution.substitute_files(own.firmware, good.firmware, frozenset(files))
    plan = Substitution(
        entry=entry.id,
        source=good.boot_set,
        files=files,
        linked=substitution.find_linked_paths(tree, files),
        microcode=(*firmware_parts.find_changed_microcode_files(good, own),) * has_microcode,
    )
    what = format_truncated_name_list([*["microcode"] * has_microcode, *files])
    failed = f"the installed {what} was in a boot that failed on {min(chosen.values())}"
    obstacle = try_read(lambda: next(_find_obstacles(context, entry, good, own, plan), ""))
    if isinstance(obstacle, str) and obstacle:
        obstacle = Unknown(obstacle)
    initrds = obstacle if isinstance(obstacle, Unknown) else _hash_initrds(context, entry, plan)
    if isinstance(initrds, Unknown):
        sentence = f"{failed}, and cannot be left behind: {initrds.why}"
        return WantedFirmware(own, None, sentence, _format_command(context.host, plan, good, own))
    offered = good if has_microcode else own
    detail = replace(
        own,
        boot_set=replace(own.boot_set, initrd=initrds, firmware=hash_file_tree(tree)),
        firmware=tree,
        microcode=offered.microcode,
        microcode_revision=offered.microcode_revision,
    )
    sentence = f"{failed}; {own.boot_set.release} gets the known-good's version instead"
    return WantedFirmware(detail, plan, sentence)


def _hash_initrds(context: NextBootContext, entry: MenuEntry, plan: Substitution) -> str | Unknown:
    def read() -> str:
        extra = build_extra_initrds(context.host, plan)
        first, last = ([sha256(content).hexdigest()] if content else [] for content in extra)
        own = map(context.host.path, entry_file_paths(context.host, entry)[1:])
        hashes = (cached_sha256(path, context.cache) for path in own)
        return combine_initrd_hashes([*first, *hashes, *last])

    return try_read(read)


def _find_obstacles(
    context: NextBootContext,
    entry: MenuEntry,
    good: BootDetail,
    own: BootDetail,
    plan: Substitution,
) -> Iterator[str]:
    """Yield why the boot would not get the known-good's version. Raises `HostError`."""
    host, menu = context.host, context.menu
    if entry.image:
        yield "the kernel is a unified image"
    if not own.boot_set.initrd:
        yield "the kernel starts without an initrd"
    if hash_file_tree(good.firmware) != good.boot_set.firmware:
        yield "the kept firmware is damaged"
    runs_kept = f"{FIRMWARE_WORD}=" in context.kernel.command_line
    if plan.files and runs_kept and not did_trialboot_run_in_initrd(host):
        yield "the initrd runs no hook of initramfs-tools or dracut"
    if plan.files and "firmware_class.path=" in own.boot_set.command_line:
        yield "firmware_class.path is set"
    if path := substitution.find_path_that_changed_type(own.firmware, good.firmware, plan.files):
        yield f"{path} is a folder in only one version"
    has_script = isinstance(menu, Menu) and menu.loader == GRUB and host.exists(_GRUB_SCRIPT)
    if has_script and CANDIDATE not in host.read_text(_GRUB_SCRIPT):
        yield f"{_GRUB_SCRIPT} is that of an older release"


def _format_command(host: Host, plan: Substitution, good: BootDetail, own: BootDetail) -> str:
    """Return the command that copies the known-good's files over those of the package."""
    kept = layout.kept_firmware_path(plan.source.fingerprint)
    paths = [*plan.files, *filter(None, map(_MICROCODE_FOLDERS.get, plan.microcode))]
    there = {name for path, _ in good.firmware.files for name in (path, path.partition("/")[0])}
    restored, release = [path for path in paths if path in there], own.boot_set.release
    copy = ["env", "-C", kept, "cp", "-a", "--parents", *restored, FIRMWARE]
    commands = (
        ["rm", "-rf", *(f"{FIRMWARE}/{path}" for path in paths)],
        *([copy] if restored else []),
        ["dracut", "-f", "--kver", release]
        if has_dracut(host)
        else ["update-initramfs", "-u", "-k", release],
    )
    return " && ".join(map(shlex.join, commands))
