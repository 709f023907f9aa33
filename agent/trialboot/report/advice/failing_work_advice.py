"""Decides the situation of a sound node whose applications or agents fail since a change.

The plugin sends its reader to this node, so the advice needs nothing from the plugin.
"""

from collections.abc import Iterator
from typing import Final

from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.report.advice.status_with_advice import (
    ATTENTION,
    FLEET,
    RETRY,
    ROLL_BACK_IN_TURN,
    WATCH,
    WHY,
    StatusWithAdvice,
)
from trialboot.report.state.state_json_types import StateJson

_IF_INNOCENT: Final = f"repair them, or let the rollout go on with «{RETRY}»"
_FOR_UPDATE: Final = (
    "look at this node's pods. If the update is to blame, drain this node and run "
    f"«{ROLL_BACK_IN_TURN}». If it is not, {_IF_INNOCENT}"
)
_FOR_PACKAGES: Final = f"look at this node's pods. If no package is to blame, {_IF_INNOCENT}"


def advise_on_failing_work(state: StateJson) -> Iterator[StatusWithAdvice]:
    """Yield what to do. Packages need no answer of the board, because the node remembers them."""
    lasting = [x for x in state["package_failures"] if x["lasts"] and x["applications"]]
    fleet, texts = state["fleet"], [f"unhealthy since a package run: {x['why']}" for x in lasting]
    if texts and find_end_of_wait_for_recovery(state):
        todo = "wait for the applications to recover from the downgrade"
        yield StatusWithAdvice(ATTENTION, texts[-1], todo, WATCH)
    if fleet and fleet["soak_trouble"] and not fleet["trouble_of_packages"]:
        text = f"unhealthy since an update: {fleet['soak_trouble']}"
        yield StatusWithAdvice(ATTENTION, text, _FOR_UPDATE, FLEET)
    if texts:
        yield StatusWithAdvice(ATTENTION, texts[-1], _FOR_PACKAGES, WHY, label="For the repair:")


def find_end_of_wait_for_recovery(state: StateJson) -> Timestamp:
    """Return until when applications may still recover from a downgrade; empty if that is over."""
    ends = (each["awaited_until"] or NEVER for each in state["package_failures"])
    return max((end for end in ends if end > state["at"]), default=NEVER)
