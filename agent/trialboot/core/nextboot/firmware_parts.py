"""Names changed firmware and microcode by content: `firmware PATH HASH`, `microcode CPU REV`.

These names are equal on all hosts, and stay the same from one kernel to the next.
"""

import hashlib
from collections.abc import Iterable
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.nextboot.change import Change, Kind
from trialboot.core.nextboot.snapshot import BootDetail
from trialboot.core.part import GONE, Part, PartKind, parse_part, select_parts
from trialboot.core.update import PlainNames
from trialboot.core.words import SHOWN_DIGITS

_MAY_BE_USED: Final = frozenset({Kind.FIRMWARE_USED, Kind.FIRMWARE_NOT_KNOWN})


def name_used_firmware(after: BootDetail, rows: Iterable[Change]) -> list[str]:
    """Name the changed files that a driver of either boot requests, or may request."""
    return name_firmware_files(after, (row.subject for row in rows if row.kind in _MAY_BE_USED))


def name_firmware_files(boot: BootDetail, paths: Iterable[str]) -> list[str]:
    """Name these files as a boot set has them."""
    files = dict(boot.firmware.files)
    return [name_firmware_file(path, files.get(path, GONE)) for path in paths]


def name_firmware_file(path: str, content: str) -> str:
    """Name a file by the hash of its content."""
    return str(Part(PartKind.FIRMWARE, path, content[:SHOWN_DIGITS]))


def name_microcode_revision(boot: BootDetail) -> str:
    """Name the revision that a boot set has for this processor."""
    processor, _, revision = boot.microcode_revision.rpartition(" ")
    return str(Part(PartKind.MICROCODE, processor, revision))


def find_changed_microcode_files(before: BootDetail, after: BootDetail) -> dict[str, str]:
    """Return each vendor's file that differs between two initrds, with its new hash."""
    if isinstance(before.microcode, Unknown) or isinstance(after.microcode, Unknown):
        return {}
    new = dict(after.microcode)
    changed = sorted({*before.microcode} ^ {*after.microcode})
    return {name: new.get(name, GONE)[:SHOWN_DIGITS] for name, _ in changed}


def name_changed_microcode(before: BootDetail, after: BootDetail) -> list[str]:
    """Name this processor's new revision or, if that is not known, each changed file."""
    files, revision = find_changed_microcode_files(before, after), after.microcode_revision
    if files and revision:
        return [] if revision == before.microcode_revision else [name_microcode_revision(after)]
    return [str(Part(PartKind.MICROCODE, name, content)) for name, content in files.items()]


def select_firmware_parts(parts: Iterable[str]) -> tuple[str, ...]:
    """Return those parts of a change that are firmware or microcode."""
    return select_parts(parts, PartKind.FIRMWARE, PartKind.MICROCODE)


def group_by_content(parts: Iterable[str], plain_names: PlainNames = ()) -> dict[str, set[str]]:
    """Group parts by a digest of what they load, which stays the same if a file is repacked."""
    wanted = {*parts}
    plain = wanted.difference(part for part, _ in plain_names)
    groups: dict[str, set[str]] = {}
    for part, name in (*plain_names, *((each, each) for each in plain)):
        if part in wanted:
            digest = hashlib.sha256(name.encode(errors="replace")).hexdigest()
            groups.setdefault(digest[:SHOWN_DIGITS], set()).add(part)
    return groups


def is_merged_part(part: str) -> bool:
    """Return whether a part stands for more firmware files than the board has room for."""
    found = parse_part(part)
    return found.kind is PartKind.FIRMWARE and bool(found.merged)


def part_subject(part: str) -> str:
    """Return the path or the processor that a part is about; empty for a merged one."""
    return parse_part(part).subject


def prefer_named_files(parts: Iterable[str]) -> tuple[str, ...]:
    """Return the firmware and microcode among some parts, merged only if no file is named."""
    firmware = select_firmware_parts(parts)
    named = tuple(part for part in firmware if not is_merged_part(part))
    return named if select_parts(named, PartKind.FIRMWARE) else firmware


def has_other_version(parts: Iterable[str], failed: Iterable[str]) -> bool:
    """Return whether a change has another version of some firmware or microcode that failed."""
    own = {part_subject(part): part for part in select_firmware_parts(parts)}
    return any(own.get(part_subject(part), part) != part for part in prefer_named_files(failed))


def name_file_or_microcode(part: str) -> str:
    """Return the path that a firmware part is about, or `microcode`."""
    found = parse_part(part)
    return found.subject if found.kind is PartKind.FIRMWARE else str(found.kind)
