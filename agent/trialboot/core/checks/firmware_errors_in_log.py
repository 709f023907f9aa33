"""Recognises the kernel's lines in which a device reports that its firmware has failed."""

import re
from enum import IntEnum
from typing import Final

_FIRMWARE: Final = r"\b(?:firmware|fw|ucode|microcode)\b"
_STARTING: Final = r"(?:(?:down|up)?load|request|fetch|init|start|boot|auth|verif|valid)\w*"
_GAVE_UP: Final = re.compile(
    r"declaring it wedged|declared device \S+ as wedged|entering safe mode"
    r"|firmware recovery mode detected|RmInitAdapter failed",
    re.IGNORECASE,
)
"""What i915, xe, Intel's NIC drivers and nvidia log when they stay bound to a useless device."""
_NOT_STARTED: Final = re.compile(
    rf"(?:failed to|unable to|cannot|can't|could not|couldn't) {_STARTING} (?:\S+ )?{_FIRMWARE}"
    rf"|{_FIRMWARE}:? (?:\S+ )?{_STARTING} (?:for \S+ )?(?:failed|failure|error|timed out)"
    rf"|{_FIRMWARE}:? (?:failed to {_STARTING}|(?:\S+ )?(?:is corrupt|is invalid|has wrong size))",
    re.IGNORECASE,
)
_OPTIONAL: Final = re.compile(
    r"fall(?:ing)? ?back|optional|retry|\b(?:DMC|LLDP)\b"
    rf"|{_FIRMWARE} (?:log|trac|dump|debug|version|health|reporter)",
    re.IGNORECASE,
)
"""The driver goes on with another file, or without a side function. DMC is for displays."""
_LOADER: Final = re.compile(r"Direct firmware load for |firmware: failed to load ")
"""The kernel's firmware loader; the second form is Debian's."""
_MISSING: Final = re.compile(r"(?<![\w.])-2(?![\w.]?\w)|ENOENT|not found|[Nn]o such file")


class FirmwareFault(IntEnum):
    """What a line says about a device's firmware, from harmless to fatal."""

    NONE = 0
    LOOKUP = 1
    """The loader did not find a file. Many drivers try several names, so that may be normal."""
    FAILED = 2
    """The firmware could not be loaded or started."""
    GAVE_UP = 3
    """The driver has given the device up, or most of its functions."""


def classify_firmware_fault(line: str) -> FirmwareFault:
    """Return what a kernel's line says about a device's firmware."""
    if _GAVE_UP.search(line):
        return FirmwareFault.GAVE_UP
    if _OPTIONAL.search(line) or not _NOT_STARTED.search(line):
        return FirmwareFault.NONE
    is_lookup = _LOADER.search(line) and is_file_not_found_message(line)
    return FirmwareFault.LOOKUP if is_lookup else FirmwareFault.FAILED


def is_file_not_found_message(line: str) -> bool:
    """Return whether a kernel's line says that a file was not found."""
    return bool(_MISSING.search(line))
