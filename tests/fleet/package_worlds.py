"""A cluster that is written by hand, in which one night brings four packages. One may be bad."""

from dataclasses import dataclass
from pathlib import Path
from typing import Final

from tests.fleet.apt import APT_TIMER, FIXED, LIBC, NEW, OLD
from tests.fleet.bad_packages import BadPackage, BadPackageSite, Repair
from tests.fleet.true_node import Setup

__all__ = ["APT_TIMER", "FIXED", "NEW", "OLD", "PackageLayout", "PackageWorld", "Repair"]
_EACH_TIME: Final = ("systemd", "pam", "tzdata")


@dataclass(frozen=True, slots=True, kw_only=True)
class PackageLayout(BadPackage):
    """A cluster and its packages. The first hosts are servers."""

    nodes: int
    rebooter: str
    servers: int = 0
    takes_turns: bool = True
    leaves_out: bool = True
    has_libc: bool = True
    """The packages ask for a reboot."""
    seed: int = 1

    @property
    def budget(self) -> int:
        """The shipped budget, computed apart from the product."""
        return max(2, (self.nodes + 9) // 10)


class PackageWorld(BadPackageSite):
    """The hosts of one layout. Its user publishes the packages, and lets the time pass."""

    def __init__(self, layout: PackageLayout, folder: Path) -> None:
        sources = (*_EACH_TIME, "curl")
        super().__init__(layout.seed, bad=layout, sources=sources, folder=folder, setup=Setup())
        self.layout = layout
        self.takes_turns, self.leaves_out = layout.takes_turns, layout.leaves_out
        self.add_hosts(layout.nodes, layout.servers)
        self.start_rebooter(layout.rebooter)

    def publish_packages(self) -> None:
        self.note("cluster", "new packages come out")
        self.archive |= dict.fromkeys((*_EACH_TIME, LIBC if self.layout.has_libc else "curl"), NEW)
        self.updates[-1].at = self.agenda.seconds
