"""Defines a candidate as other nodes know it."""

from dataclasses import dataclass, field, replace
from typing import ClassVar


@dataclass(frozen=True, slots=True, kw_only=True)
class Candidate:
    """A changed boot set, named by values that are equal on all nodes with the same packages."""

    LEFT_OUT: ClassVar[frozenset[str]] = frozenset({"cni"})

    parts: tuple[str, ...]
    """What it changes on this node, sorted: `kernel 6.12.1 #1 SMP ...`, `firmware PATH HASH`."""
    like: str
    """The cohort: nodes with the same value have the same hardware, CNI and operator's label.

    Empty for a node that does not know its cohort yet. The id of processor, disk controllers and
    GPUs follows after a dot; releases up to 0.5.0 have none.
    """
    cni: tuple[str, ...] = field(default=(), compare=False)
    """The images of the asking node's CNI, as in `Rejected.depends_on`."""

    def to_stored_form(self) -> "Candidate":
        """Return it without `cni`, which each snapshot reads anew."""
        return replace(self, cni=())

    @property
    def network_cohort(self) -> str:
        """The cohort without that hardware."""
        return self.like.partition(".")[0]
