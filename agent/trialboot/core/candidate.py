"""Defines a candidate as other nodes know it."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Candidate:
    """A changed boot set, named by values that are equal on all nodes with the same packages."""

    parts: tuple[str, ...]
    """What it changes on this node, sorted: `kernel 6.12.1 #1 SMP ...`, `firmware PATH HASH`."""
    like: str
    """The cohort: nodes with the same value have the same hardware, CNI and operator's label.

    Empty for a node that does not know its cohort yet.
    """
