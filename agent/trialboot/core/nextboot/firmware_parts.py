"""Names changed firmware and microcode by content: `firmware PATH HASH`, `microcode CPU REV`.

These names are equal on all hosts, and stay the same from one kernel to the next.
"""

import hashlib
import re
from collections.abc import Iterable
from typing import Final

from trialboot.core.facts import Unknown
from trialboot.core.nextboot.change import Change, Kind
from trialboot.core.nextboot.snapshot import BootDetail
from trialboot.core.update import PlainNames
from trialboot.core.words import SHOWN_DIGITS

FIRMWARE, MICROCODE = "firmware ", "microcode "
GONE: Final = "gone"
_MAY_BE_USED: Final = frozenset({Kind.FIRMWARE_USED, Kind.FIRMWARE_NOT_KNOWN})
_MERGED: Final = re.compile(r"firmware x[0-9]+ [0-9a-f]+")


def name_used_firmware(after: BootDetail, rows: Iterable[Change]) -> list[str]:
    """Name the changed files that a driver of either boot requests, or may request."""
    return name_firmware_files(after, (row.subject for row in rows if row.kind in _MAY_BE_USED))


def name_firmware_files(boot: BootDetail, paths: Iterable[str]) -> list[str]:
    """Name these files as a boot set has them."""
    files = dict(boot.firmware.files)
    return [f"{FIRMWARE}{path} {files.get(path, GONE)[:SHOWN_DIGITS]}" for path in paths]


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
        return [] if revision == before.microcode_revision else [f"{MICROCODE}{revision}"]
    return [f"{MICROCODE}{name} {content}" for name, content in files.items()]


def select_firmware_parts(parts: Iterable[str]) -> tuple[str, ...]:
    """Return those parts of a change that are firmware or microcode."""
    return tuple(part for part in parts if part.startswith((FIRMWARE, MICROCODE)))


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
    return _MERGED.fullmatch(part) is not None


def part_subject(part: str) -> str:
    """Return the path or the processor that a part is about; empty for a merged one."""
    return "" if is_merged_part(part) else part.partition(" ")[2].rpartition(" ")[0]


def has_other_version(parts: Iterable[str], failed: Iterable[str]) -> bool:
    """Return whether a change has another version of some firmware or microcode that failed."""
    own = {part_subject(part): part for part in select_firmware_parts(parts)}
    return any(own.get(part_subject(part), part) != part for part in select_firmware_parts(failed))


def name_file_or_microcode(part: str) -> str:
    """Return the path that a firmware part is about, or `microcode`."""
    return part_subject(part) if part.startswith(FIRMWARE) else MICROCODE.strip()
