"""Names changed firmware and microcode by content: `firmware PATH HASH`, `microcode CPU REV`.

These names are equal on all hosts, and stay the same from one kernel to the next.
"""

from collections.abc import Iterable
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import SHOWN_DIGITS
from trialboot.core.update.host_snapshot import BootSetDetails
from trialboot.core.update.next_boot_change import Change, ChangeKind
from trialboot.core.update.part import GONE, Part, PartKind

_MAY_BE_USED: Final = frozenset({ChangeKind.FIRMWARE_USED, ChangeKind.FIRMWARE_NOT_KNOWN})


def identify_changed_firmware_in_use(after: BootSetDetails, rows: Iterable[Change]) -> list[str]:
    """Name the changed files that a driver of either boot requests, or may request."""
    return identify_firmware_files_by_hash(
        after, (row.subject for row in rows if row.kind in _MAY_BE_USED)
    )


def identify_firmware_files_by_hash(boot: BootSetDetails, paths: Iterable[str]) -> list[str]:
    """Name these files as a boot set has them."""
    files = dict(boot.firmware.files)
    return [identify_firmware_file_by_hash(path, files.get(path, GONE)) for path in paths]


def identify_firmware_file_by_hash(path: str, content: str) -> str:
    """Name a file by the hash of its content."""
    return str(Part(PartKind.FIRMWARE, path, content[:SHOWN_DIGITS]))


def identify_microcode_revision(boot: BootSetDetails) -> str:
    """Name the revision that a boot set has for this processor."""
    processor, _, revision = boot.microcode_revision.rpartition(" ")
    return str(Part(PartKind.MICROCODE, processor, revision))


def find_changed_microcode_files(before: BootSetDetails, after: BootSetDetails) -> dict[str, str]:
    """Return each vendor's file that differs between two initrds, with its new hash."""
    if isinstance(before.microcode, Unknown) or isinstance(after.microcode, Unknown):
        return {}
    new = dict(after.microcode)
    changed = sorted({*before.microcode} ^ {*after.microcode})
    return {name: new.get(name, GONE)[:SHOWN_DIGITS] for name, _ in changed}


def identify_changed_microcode(before: BootSetDetails, after: BootSetDetails) -> list[str]:
    """Name this processor's new revision or, if that is not known, each changed file."""
    files, revision = find_changed_microcode_files(before, after), after.microcode_revision
    if files and revision:
        return (
            [] if revision == before.microcode_revision else [identify_microcode_revision(after)]
        )
    return [str(Part(PartKind.MICROCODE, name, content)) for name, content in files.items()]
