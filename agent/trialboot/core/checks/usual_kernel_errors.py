"""Compares the kernel's errors of a boot with the usual ones: those of the last good boot."""

import re
from collections import Counter
from collections.abc import Collection, Iterable
from typing import Final, NamedTuple

from trialboot.core.checks.firmware_errors_in_log import FirmwareFault, classify_firmware_fault

MAX_ERRORS: Final = 256
_MAX_OF_A_KIND: Final = 8
"""Enough for one line from each port of a NIC."""
_NUMBER: Final = re.compile(r"\b(?:0x[0-9a-f]+|\d[0-9a-f]*|[0-9a-f]{8,})\b")
_PCI_ADDRESS: Final = re.compile(r"\b[0-9a-f]{4,5}:[0-9a-f]{2}:[0-9a-f]{2}\.[0-7]\b")
_FILE: Final = re.compile(r"[\w#./+-]+\.[a-z]{2,5}\b")
_WORD: Final = re.compile(r"\b[a-z_]{2,}\b(?!:#)")
"""Not the name of a function before its line number."""
_FILLERS: Final = frozenset({
    "can", "cannot", "could", "couldn", "err", "error", "fail", "failed", "failure", "for", "in",
    "is", "not", "of", "on", "the", "to", "unable", "with",
})  # fmt: skip


class _Message(NamedTuple):
    """The parts of a line that survive a rewording."""

    source: str
    files: frozenset[str]
    fault: FirmwareFault
    words: frozenset[str]


def normalize_kernel_error(line: str) -> str:
    """Return a line without the numbers and addresses that differ from boot to boot."""
    return _NUMBER.sub("#", line)


def error_source(line: str) -> str:
    """Return the first word of a line, which usually names a driver or a subsystem."""
    return re.split(r"[: ]", normalize_kernel_error(line).lower(), maxsplit=1)[0]


def limit_kernel_error_lines(lines: Iterable[str]) -> tuple[str, ...]:
    """Return at most `MAX_ERRORS` different lines, in their order.

    Repetitions of one kind are dropped first, and lines about firmware last.
    """
    counts: Counter[str] = Counter()
    ranks = {}
    for line in dict.fromkeys(lines):
        kind = normalize_kernel_error(line)
        counts[kind] += 1
        if line and counts[kind] <= _MAX_OF_A_KIND:
            ranks[line] = (-classify_firmware_fault(line), counts[kind])
    kept = set(sorted(ranks, key=ranks.__getitem__)[:MAX_ERRORS])
    return tuple(line for line in ranks if line in kept)


def select_new_errors(errors: Collection[str], usual: Collection[str]) -> list[str]:
    """Return the errors that the `usual` ones do not have, not even in other words.

    Failed firmware is also new if it now affects more devices.
    """
    known = set(map(_parse_message, usual))
    now, before = _list_failed_devices(errors), _list_failed_devices(usual)
    more = now - before if len(now) > len(before) else set()
    return [
        line
        for line in errors
        if not _is_among(_parse_message(line), known) or more & _list_failed_devices([line])
    ]


def _list_failed_devices(lines: Iterable[str]) -> set[str]:
    failures = (line for line in lines if classify_firmware_fault(line) >= FirmwareFault.FAILED)
    return {address for line in failures for address in _PCI_ADDRESS.findall(line)}


def _parse_message(line: str) -> _Message:
    source, text = error_source(line), normalize_kernel_error(line).lower()
    words = frozenset(_WORD.findall(_FILE.sub("", text))) - _FILLERS - {source}
    return _Message(source, frozenset(_FILE.findall(text)), classify_firmware_fault(line), words)


def _is_among(message: _Message, known: Iterable[_Message]) -> bool:
    """Return whether a known message is on the same subject, and has at least half the words."""
    return any(
        (message.source, message.files) == (other.source, other.files)
        and message.fault <= other.fault
        and len(message.words & other.words) >= len(message.words ^ other.words)
        for other in known
    )
