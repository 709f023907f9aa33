"""Lays out what follows an inconclusive trial, and whether a person is needed for that."""

from collections.abc import Iterable, Iterator
from typing import Final

from trialboot.features.fleet.kubectl.status_headline import format_node_names
from trialboot.features.fleet.rules.overview.rollout_overview import (
    WORSE_REASONS,
    NodeRolloutStatus,
    RolloutStage,
)
from trialboot.report.layout.screen_layout import Block, SuggestedCommand, Table

_FOLLOWS: Final = "a second trial on {}, at the first reboot after a pause, normally of an hour"
_REBOOT: Final = (
    "nothing, if kured or a timer reboots your nodes. Otherwise run the play again after that "
    "pause, or drain and reboot by hand"
)
_FOLLOWS_LATER: Final = "a second trial on {}, which is not sound on its known-good either"
_REPAIR: Final = "repair the fault, or accept the loss if you intend it"


def advise_on_inconclusive_trials(found: Iterable[NodeRolloutStatus]) -> Iterator[Block]:
    """Yield that for the nodes that have a fault on their known-good, and then for the others."""
    nodes = [each.node for each in found if each.stage is RolloutStage.IN_DOUBT]
    unhealthy = sorted(each.name for each in nodes if each.reason in WORSE_REASONS)
    if unhealthy:
        follows = _FOLLOWS_LATER.format(format_node_names(unhealthy))
        yield from ("", Table([("follows", follows), ("to do", _REPAIR)]))
        yield SuggestedCommand("trialboot why", f"On {unhealthy[0]}, run:")
    if others := [each.name for each in nodes if each.name not in unhealthy]:
        follows = _FOLLOWS.format(format_node_names(others))
        yield from ("", Table([("follows", follows), ("to do", _REBOOT)]))
