"""Decides whether the words of a recall name a part of an update."""

from dataclasses import replace
from fnmatch import fnmatchcase

from trialboot.core.update.firmware_lookup import firmware_name_for_path
from trialboot.core.update.part import PartKind, parse_part


def matches_recall(recall: str, text: str) -> bool:
    """Return whether a recall names a part: by its first words, or a release's start.

    A firmware file also has the name by which drivers ask for it, without `.zst` or `.xz`.
    """
    part, names = parse_part(text), [text]
    if part.kind is PartKind.FIRMWARE:
        names.append(str(replace(part, subject=firmware_name_for_path(part.subject))))
    ends = "[ .+~_-]*" if parse_part(recall).kind is PartKind.KERNEL else " *"
    return any(
        f"{name} ".startswith(f"{recall} ") or fnmatchcase(f"{name} ", f"{recall}{ends}")
        for name in names
    )
