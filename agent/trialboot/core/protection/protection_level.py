"""Defines which failures of a trial a host undoes by itself."""

from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import ProtectionLevel

FIRST_REBOOT: Final = "reboot once by hand, with a console in reach: that boot has no fallback"
"""The advice for a host on which only a reboot can bring a known-good."""
_BEST_FIRST: Final = tuple(ProtectionLevel)


def is_below_minimum_protection(level: ProtectionLevel, least: ProtectionLevel) -> bool:
    """Return whether a level is lower than the required minimum."""
    return _BEST_FIRST.index(level) > _BEST_FIRST.index(least)


@dataclass(frozen=True, slots=True, kw_only=True)
class Protection:
    """Which failures of a trial this host undoes by itself."""

    level: ProtectionLevel
    reasons: tuple[str, ...] = ()
    """Why the level is not higher. The operator can act on each reason."""
    this_boot_only: tuple[str, ...] = ()
    """What the running boot lacks. The level is that of a trial, which is a later boot."""
    notes: tuple[str, ...] = ()
    """Remarks that do not lower the level, but are good to know."""
    against_once: tuple[str, ...] = ()
    """Why no one-shot can be relied on; empty if one can."""
    carrier: str = ""
    """What holds the one-shot, and is cleared before the kernel starts; or empty."""


def minimum_protection_errors(
    protection: Protection | Unknown, least: ProtectionLevel
) -> tuple[str, ...]:
    """Return why a host does not reach the minimum protection that its operator requires."""
    if isinstance(protection, Unknown):
        return (f"what this host can survive is not known: {protection.why}",)
    if protection.level is ProtectionLevel.NONE:
        reasons = protection.against_once or protection.reasons
        return reasons or ("no one-shot can be relied on",)
    if not is_below_minimum_protection(protection.level, least):
        return ()
    why = "; ".join(protection.reasons)
    return (f"protection {protection.level} is below boot.least_protection «{least}»: {why}",)
