"""Defines how a candidate gets other firmware than the host's own entry would load."""

from dataclasses import dataclass
from typing import ClassVar

from trialboot.core.basic_host_facts import EntryId
from trialboot.core.boot_set import BootSet


@dataclass(frozen=True, slots=True, kw_only=True)
class FirmwareSubstitution:
    """How to make a candidate of the host's own entry and other firmware than that would load."""

    STORED_AS: ClassVar[str] = "Substitution"

    entry: EntryId
    source: BootSet
    files: tuple[str, ...]
    """The paths in the firmware tree that are as in `source`, which may lack them."""
    linked: tuple[str, ...] = ()
    """The paths that the initrd gets as installed: those linked with `files`, and stale ones."""
    microcode: tuple[str, ...] = ()
    """The vendors' files that are taken from the initrd of `source`."""
    from_initrd: tuple[tuple[str, str], ...] = ()
    """The `files` that `source` has loaded from its initrd, as in `LoadedFirmware`."""
