"""Lays out the routes, rules, links and services that nodes lack, and how to accept their loss."""

import re
import shlex
from collections.abc import Iterable, Iterator
from typing import Final

from trialboot.features.fleet.kubectl.status_headline import format_node_names
from trialboot.features.fleet.rules.overview.node_summary import MAX_LOSSES
from trialboot.features.fleet.rules.overview.rollout_overview import NodeRolloutStatus
from trialboot.report.layout.screen_layout import Block, SuggestedCommand, Table

_MAX_GROUPS: Final = 3
_PLAIN_LINE: Final = re.compile(
    r"(link|route|rule|remote routes|neighbours|tunnels|service): [\w .:/@=,+-]{1,200}", re.ASCII
)
"""A node writes its own summary. A pattern in it could make other nodes accept any loss."""
_ON_ALL_NODES: Final = (
    "If that is intended, run this as root on all nodes. It spares each node that has yet to "
    "reboot a failed trial and an extra reboot:"
)


def advise_on_harmless_losses(found: Iterable[NodeRolloutStatus]) -> Iterator[Block]:
    """Yield each set of losses with its nodes, and the command that accepts it."""
    groups: dict[tuple[str, ...], list[str]] = {}
    for node in (each.node for each in found):
        if node.summary and node.summary.losses:
            groups.setdefault(node.summary.losses, []).append(node.name)
    for losses, names in sorted(groups.items(), key=lambda x: -len(x[1]))[:_MAX_GROUPS]:
        more = " and more" if len(losses) > 1 else ""
        text = f"«{losses[0]}»{more} on {format_node_names(names)}, while all work goes on"
        yield from ("", Table([("lost", text)]))
        if len(losses) < MAX_LOSSES and all(map(_PLAIN_LINE.fullmatch, losses)):
            yield SuggestedCommand(shlex.join(["trialboot", "accept", *losses]), _ON_ALL_NODES)
        else:
            yield SuggestedCommand("trialboot why", f"On {min(names)}, run:")
