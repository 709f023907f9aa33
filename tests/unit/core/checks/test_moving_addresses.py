"""An address that moves between nodes is no loss; the node's own addresses and routes are."""

from dataclasses import replace
from typing import Final

import pytest

from tests.unit.core.checks.nodes import FLANNEL, Node
from tests.unit.core.checks.samples import INET6, KERNEL, link, route
from tests.unit.core.checks.stories import SOUND, WORSE, Story, told
from trialboot.core.sample.network_facts import Address, Route
from trialboot.core.status_enums import Outcome


def with_address(node: Node, address: str, prefix: str, *, deprecated: bool = False) -> Node:
    """Add an address to the uplink, with the route that the kernel makes for it."""
    made = route(prefix, protocol=KERNEL)
    return node.plus(
        addresses=(Address(link="eth0", address=address, scope=0, deprecated=deprecated),),
        routes=(replace(made, family=INET6) if ":" in address else made,),
    )


def in_table(protocol: int) -> tuple[Route, ...]:
    return tuple(route(f"192.0.2.{n}/32", table=198, protocol=protocol) for n in (1, 2))


def verdict(before: Node, after: Node) -> Outcome | None:
    return told(Story(learned=before, shows=(after,), outcome=SOUND)).outcome


VIP: Final = "2001:db8::100/128"
NODE: Final = with_address(FLANNEL, "2001:db8::5/64", "2001:db8::/64")


HOLDERS: Final = {
    "IPv6 /128": with_address(NODE, VIP, VIP),
    "deprecated": with_address(NODE, "192.0.2.10/29", "192.0.2.8/29", deprecated=True),
    "macvlan": NODE.plus(
        links=(link("vip-1a2b3c4d", "macvlan"),),
        routes=(route("10.0.0.0/24", device="vip-1a2b3c4d", protocol=KERNEL),),
    ),
    "routing table": NODE.plus(routes=in_table(248)),
}
LINK_LOCAL: Final = FLANNEL.plus(
    addresses=(Address(link="eth0", address="fe80::1/64", scope=253),)
)
STATIC_TOO: Final = NODE.plus(routes=(route("192.0.2.8/29"),))
LOSSES: Final = {
    "the only IPv6 address": (with_address(LINK_LOCAL, VIP, VIP), LINK_LOCAL),
    "a subnet": (with_address(NODE, "192.0.2.10/29", "192.0.2.8/29"), NODE),
    "another macvlan": (NODE.plus(links=(link("shim0", "macvlan"),)), NODE),
    "another protocol": (NODE.plus(routes=in_table(12)), NODE),
    "a subnet shared with a deprecated address": (
        with_address(NODE, "2001:db8::6/64", "2001:db8::/64", deprecated=True),
        FLANNEL,
    ),
    "a static route to the subnet of a deprecated address": (
        with_address(STATIC_TOO, "192.0.2.10/29", "192.0.2.8/29", deprecated=True),
        NODE,
    ),
}


@pytest.mark.parametrize("name", list(HOLDERS))
def test_losing_virtual_ip_address_gives_sound_verdict(name: str) -> None:
    assert verdict(HOLDERS[name], NODE) is SOUND


@pytest.mark.parametrize("name", list(LOSSES))
def test_loss_of_fixed_address_link_or_route_is_worse(name: str) -> None:
    assert verdict(*LOSSES[name]) is WORSE


def test_virtual_ip_route_in_older_baseline_passes_while_node_holds_address() -> None:
    holder = with_address(NODE, VIP, VIP)
    learned = replace(holder, addresses=NODE.addresses)  # so that the route is expected
    assert verdict(learned, holder) is SOUND
