"""Selects and compares the firmware and microcode among the parts of a change."""

from collections.abc import Iterable
from hashlib import sha256

from trialboot.core.status_enums import SHOWN_DIGITS
from trialboot.core.update.part import PartKind, parse_part, select_parts
from trialboot.core.update.update import PlainNames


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
            digest = sha256(name.encode(errors="replace")).hexdigest()
            groups.setdefault(digest[:SHOWN_DIGITS], set()).add(part)
    return groups


def stands_for_many_firmware_files(part: str) -> bool:
    """Return whether a part stands for more firmware files than the board has room for."""
    found = parse_part(part)
    return found.kind is PartKind.FIRMWARE and bool(found.merged)


def path_or_processor_of_part(part: str) -> str:
    """Return the path or the processor that a part is about; empty for a merged one."""
    return parse_part(part).subject


def select_most_specific_firmware_parts(parts: Iterable[str]) -> tuple[str, ...]:
    """Return the firmware and microcode among some parts, merged only if no file is named."""
    firmware = select_firmware_parts(parts)
    named = tuple(part for part in firmware if not stands_for_many_firmware_files(part))
    return named if select_parts(named, PartKind.FIRMWARE) else firmware


def has_other_version(parts: Iterable[str], failed: Iterable[str]) -> bool:
    """Return whether a change has another version of some firmware or microcode that failed."""
    own = {path_or_processor_of_part(part): part for part in select_firmware_parts(parts)}
    return any(
        own.get(path_or_processor_of_part(part), part) != part
        for part in select_most_specific_firmware_parts(failed)
    )


def firmware_part_display_name(part: str) -> str:
    """Return the path that a firmware part is about, or `microcode`."""
    found = parse_part(part)
    return found.subject if found.kind is PartKind.FIRMWARE else str(found.kind)
