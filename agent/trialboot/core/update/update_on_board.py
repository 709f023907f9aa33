"""Defines an update as other nodes know it."""

from dataclasses import dataclass, field, replace
from typing import ClassVar, Final

_MAX_STORED: Final = 1000
"""The most `unmerged` parts in a record. The daemon holds several copies of it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BoardUpdate:
    """A changed boot set, named by values that are equal on all nodes with the same packages.

    The values are a format, because the board stores them: a node group names every architecture
    but x86-64, and new microcode also has the part of its new initrd.
    """

    STORED_AS: ClassVar[str] = "Candidate"
    STORED_KEYS: ClassVar[dict[str, str]] = {"node_group": "like"}

    parts: tuple[str, ...]
    """What it changes on this node, sorted: `kernel 6.12.1 #1 SMP ...`, `firmware PATH HASH`."""
    node_group: str
    """The node group: nodes with the same value have the same hardware, CNI and operator's label.

    Empty for a node that does not know its node group yet. The id of processor, disk controllers
    and GPUs follows after a dot, but an entry may lack it.
    """
    cni: tuple[str, ...] = field(default=(), compare=False)
    """The images of the asking node's CNI, as in `Rejected.depends_on`."""
    unmerged: tuple[str, ...] = field(default=(), compare=False)
    """What its merged parts stand for. Only the node itself knows that."""
    loads_firmware: bool = field(default=False, compare=False)
    """Its trial loads the firmware files that it names. Otherwise a stale copy may pass."""

    def to_stored_form(self) -> "BoardUpdate":
        """Return it without `cni`, which each snapshot reads anew."""
        unmerged = self.unmerged if len(self.unmerged) <= _MAX_STORED else ()
        return replace(self, cni=(), unmerged=unmerged)

    @property
    def all_parts(self) -> tuple[str, ...]:
        """Each name by which a failure or a recall can concern it."""
        return (*self.parts, *self.unmerged)

    @property
    def network_group(self) -> str:
        """The node group without that hardware."""
        return self.node_group.partition(".")[0]
