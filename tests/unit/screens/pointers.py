"""Follows the screens' pointers to one another, as a reader does who types what they name."""

import re
from collections.abc import Callable
from typing import Final, NamedTuple

_POINTER: Final = re.compile(
    r"(?:(?:On|Repair|fail on|culprit with) (?P<where>[\w-]+)[^:]{0,40}: )?"
    r"(?P<command>kubectl trialboot (?:status|why [\w-]+)|(?<!kubectl )trialboot (?:status|why))"
    r"(?! --|' again)"
)
"""A command that only waits, shows more of the same, or follows a step leads nowhere else."""


class Place(NamedTuple):
    """A command that shows a screen, and the node on which it is typed; empty for the plugin."""

    command: str
    node: str = ""


def list_pointers(screen: str, node: str = "") -> list[Place]:
    """Return where a screen sends its reader. A command for an unnamed node is for `node`."""
    return [
        Place(found["command"])
        if found["command"].startswith("kubectl")
        else Place(found["command"], found["where"] or node or "a node")
        for found in _POINTER.finditer(" ".join(screen.split()))
    ]


def find_last_screens(place: Place, show: Callable[[Place], str], *seen: Place) -> set[Place]:
    """Return the screens at which all ways from one screen end. No way may have a circle."""
    assert place not in seen, f"the advice goes in a circle: {[*seen, place]}"
    following = list_pointers(show(place), place.node)
    return {x for each in following for x in find_last_screens(each, show, *seen, place)} or {
        place
    }
