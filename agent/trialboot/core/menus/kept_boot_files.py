"""Defines a kept boot set as boot loaders see it."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import EntryId
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.menu import KNOWN_GOOD


@dataclass(frozen=True, slots=True, kw_only=True)
class KeptBootFiles:
    """The parts of a kept boot set that a loader needs, independent of the boot store's layout."""

    boot_set: BootSet
    kernel: str
    """The path on the host, on a file system that the boot loader can read."""
    initrds: tuple[str, ...] = ()
    """The paths, in loading order. With kept trees, the last one is the second initrd."""
    devicetree: str = ""
    """The path; empty if the boot set has no device tree."""
    words: tuple[str, ...] = ()
    """Our kernel arguments: `panic=`, the fingerprint, and the location of the kept trees."""
    entry: EntryId = KNOWN_GOOD
    """Which of our entries it is for."""

    @property
    def bls_key_path_pairs(self) -> tuple[tuple[str, str], ...]:
        """Its files, each with the key that it has in a boot entry."""
        return (
            ("linux", self.kernel),
            *(("initrd", initrd) for initrd in self.initrds),
            *([("devicetree", self.devicetree)] if self.devicetree else []),
        )

    @property
    def command_line(self) -> str:
        """The whole command line of its entry."""
        return " ".join((self.boot_set.command_line, *self.words)).strip()
