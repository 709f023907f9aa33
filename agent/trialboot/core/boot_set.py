"""Defines what one boot loads, and the fingerprint by which two boot sets are compared."""

from collections.abc import Sequence
from dataclasses import dataclass
from hashlib import sha256
from typing import ClassVar, Final, NewType

Fingerprint = NewType("Fingerprint", str)
"""SHA-256 in hex over the identities of a boot set. Screens show its first 12 digits."""

ANY_NAME: Final = "surrogatepass"
"""Names and command lines may hold bytes that are not UTF-8, as surrogates (PEP 383)."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootSet:
    """What one boot loads: kernel image, initrd, module and firmware tree, command line."""

    release: str
    """The kernel release (`uname -r`), which is also the name of its module tree."""
    kernel: str
    """SHA-256 of the kernel image."""
    initrd: str
    """SHA-256 of the initrd, or `combine_initrd_hashes` of several; empty if there is none."""
    modules: str
    """The `hash_file_tree` of the module tree."""
    firmware: str
    """The `hash_file_tree` of the firmware tree."""
    command_line: str
    """The command line without arguments that only name places (`normalize_command_line`)."""
    devicetree: str = ""
    """SHA-256 of the device tree that the entry loads; empty if the kernel gets the firmware's."""

    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"devicetree"})
    """Fields that a manifest and the fingerprint omit while empty, so that stored ones match."""

    @property
    def fingerprint(self) -> Fingerprint:
        """The hash over all fields. They hold no paths, so a copy has the same fingerprint."""
        files = (self.kernel, self.initrd, self.modules, self.firmware)
        always = (self.release, *files, self.command_line)
        identities = "\0".join((*always, self.devicetree) if self.devicetree else always)
        return Fingerprint(sha256(identities.encode("utf-8", ANY_NAME)).hexdigest())


UNREAD: Final = BootSet(release="", kernel="", initrd="", modules="", firmware="", command_line="")
"""The boot set of an entry that cannot be read as Linux, such as memtest or firmware setup."""


def combine_initrd_hashes(initrds: Sequence[str]) -> str:
    """Return one identity for all initrds of an entry, in the order in which they are loaded."""
    if len(initrds) < 2:  # noqa: PLR2004  a single initrd is its own identity
        return "".join(initrds)
    return sha256("\n".join(initrds).encode()).hexdigest()
