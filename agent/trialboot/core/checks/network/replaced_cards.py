"""Finds the network cards that somebody has replaced: new hardware does the old card's job.

A card that is still in the machine was not replaced, and one that was there before is only a
fallback. A card that has lost its driver has no link either: the check of devices fails that.

The same job means that an uplink has the former address and default route, a port is in the same
bond or bridge, and any other card has all the former routes.
"""

from collections.abc import Iterable, Sequence
from dataclasses import replace

from trialboot.core.baseline.baseline import Baseline
from trialboot.core.baseline.network_items import NodeLink, NodeRoute
from trialboot.core.baseline.network_summary import NetworkSummary
from trialboot.core.basic_host_facts import empty_if_unknown
from trialboot.core.sample.network_facts import MAIN, Network


def find_replaced_cards(
    baseline: Baseline, now: NetworkSummary, network: Network
) -> dict[str, str]:
    """Map the name of each replaced card to that of its successor."""
    gone, new = _find_only_in(baseline.cards, now.cards), _find_only_in(now.cards, baseline.cards)
    free = [link for link in empty_if_unknown(now.links) if link.name in new]
    replaced = {}
    for old in (link for link in baseline.links if link.name in gone):
        for link in free:
            if _does_job_of(old, link, baseline, now, network):
                replaced[old.name] = link.name
                free.remove(link)
                break
    return replaced


def _find_only_in(cards: Sequence[NodeLink], others: Sequence[NodeLink]) -> set[str]:
    """Return the names of the cards that are not among the others.

    A card is known by its MAC. One without a fixed MAC, or without a driver, is known by its slot.
    """
    own, their = ({card.mac for card in side if card.mac} for side in (cards, others))
    slots = {card.bus or card.name for card in others if card.mac not in own}
    return {x.name for x in cards if x.mac not in their and (x.bus or x.name) not in slots}


def _does_job_of(
    old: NodeLink, new: NodeLink, baseline: Baseline, now: NetworkSummary, network: Network
) -> bool:
    """Return whether a link is in the old one's bond or bridge, or has its routes.

    An uplink needs a former default route and address. Its other routes are compared afterwards.
    """
    if (old.kind, old.master) != (new.kind, new.master):
        return False
    if old.master:
        return True
    had, has = _list_routes(baseline.routes, old), _list_routes(empty_if_unknown(now.routes), new)
    defaults = {route for route in had if (route.destination, route.table) == ("default", MAIN)}
    if not defaults:
        return bool(had) and had <= has
    addresses = (one for one in empty_if_unknown(network.addresses) if one.link == new.name)
    return bool(defaults & has) and any(
        one.address.partition("/")[0] in baseline.addresses for one in addresses
    )


def _list_routes(routes: Iterable[NodeRoute], link: NodeLink) -> set[NodeRoute]:
    """Return the routes over a link, without its name and their extra attributes."""
    return {replace(route, link="", more=()) for route in routes if route.link == link.name}
