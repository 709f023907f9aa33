"""The result of a step of install.yml on the operator's machine."""

from typing import NamedTuple


class Outcome(NamedTuple):
    """What the operator is told at the play's end, and whether the step has changed something."""

    notes: tuple[str, ...] = ()
    is_changed: bool = False
