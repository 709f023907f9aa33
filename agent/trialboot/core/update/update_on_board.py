"""Defines an update as other nodes know it."""

from dataclasses import dataclass, field, replace
from typing import ClassVar, Final

_MAX_STORED: Final = 1000
"""The most `unmerged` parts in a record. The daemon holds several copies of it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BoardUpdate:
    """A changed boot set, named by values that are equal on all nodes with the same packages.

    Nodes of older releases must get the same values. Up to 0.2.0 no node group has an
    architecture, so x86-64 still has none. Up to 0.5.0 new microcode is only a new initrd, so it
    still has that part too.
    """

    STORED_AS: ClassVar[str] = "Candidate"
    STORED_KEYS: ClassVar[dict[str, str]] = {"node_group": "like"}
    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"cni", "unmerged", "loads_firmware"})

    parts: tuple[str, ...]
    """What it changes on this node, sorted: `kernel 6.12.1 #1 SMP ...`, `firmware PATH HASH`."""
    node_group: str
    """The node group: nodes with the same value have the same hardware, CNI and operator's label.

    Empty for a node that does not know its node group yet. The id of processor, disk controllers
    and GPUs follows after a dot; releases up to 0.5.0 have none.
    """
    cni: tuple[str, ...] = field(default=(), compare=False)
    """The images of the asking node's CNI, as in `Rejected.depends_on`."""
    unmerged: tuple[str, ...] = field(default=(), compare=False)
    """What its merged parts stand for. Only the node itself knows that."""
    loads_firmware: bool = field(default=False, compare=False)
    """Its trial loads the firmware files that it names. Up to 0.7.0 a stale copy could pass."""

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
