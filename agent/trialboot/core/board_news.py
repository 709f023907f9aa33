"""Defines what a person at one node should know of the others. No rule reads it."""

from dataclasses import dataclass

from trialboot.core.timestamp import Timestamp


@dataclass(frozen=True, slots=True, kw_only=True)
class FailedVersions:
    """The suspects of one failure on another node."""

    node: str
    at: Timestamp
    why: str
    versions: tuple[str, ...]
    in_doubt: bool = False


@dataclass(frozen=True, slots=True, kw_only=True)
class BoardNews:
    """What one poll has seen of the other nodes."""

    failures: tuple[FailedVersions, ...] = ()
    broken: tuple[str, ...] = ()
    checking: tuple[str, ...] = ()
    """The nodes that have no result yet of a trial, another reboot, or a turn to upgrade."""
    rolling_back: tuple[str, ...] = ()
    """The nodes that have their turn to reboot into their known-good, and are not back yet."""
