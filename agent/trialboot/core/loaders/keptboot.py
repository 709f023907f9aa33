"""Defines a kept boot set as boot loaders know it."""

from trialboot.core.bootset import BootSet
from trialboot.core.dataclass import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class KeptBoot:
    """What a boot loader needs to know of a kept boot set, so that it need not know the vault."""

    boot_set: BootSet
    kernel: str
    """The path on the host, on a file system that the boot loader can read."""
    initrds: tuple[str, ...] = ()
    """Their paths, in the order of loading. With kept trees, the last is the second initrd."""
    devicetree: str = ""
    """Its path, if the boot set has one."""
    words: tuple[str, ...] = ()
    """`trialboot.*` words for the command line: the fingerprint, and where the kept trees are."""

    @property
    def named_files(self) -> tuple[tuple[str, str], ...]:
        """Its files, each with the key that it has in a boot entry."""
        return (
            ("linux", self.kernel),
            *(("initrd", initrd) for initrd in self.initrds),
            *([("devicetree", self.devicetree)] if self.devicetree else []),
        )

    @property
    def command_line(self) -> str:
        """The whole command line of the known-good entry."""
        return " ".join((self.boot_set.command_line, *self.words)).strip()
