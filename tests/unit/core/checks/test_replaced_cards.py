"""A replaced network card is no loss. A lost card is one, whichever old link takes over."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.checks.host_states import card, pci
from tests.unit.core.checks.node_changes import renamed
from tests.unit.core.checks.nodes import ALL, CALICO, CILIUM, KIND, Node, nic
from tests.unit.core.checks.samples import KERNEL, link, route
from tests.unit.core.checks.stories import (
    SOUND,
    WORSE,
    Story,
    expected,
    learned_from,
    same,
    told,
    worse,
)
from trialboot.core.baseline.route_summary import uplink_names
from trialboot.core.checks.network.baseline_comparison import build_comparison_context
from trialboot.core.sample.devices_and_mounts import BusDevice, HostState
from trialboot.core.sample.network_facts import Address

OLD, NEW = nic(), nic("ens3", 7)
REPLACED = "new link ens3 has replaced eth0"
NOTES = (REPLACED, f"MAC of ens3 is {NEW.mac}, was {OLD.mac}")
GONE = "link eth0 (device) is gone or has no carrier"


def moved(node: Node, old: str = "eth0", new: str = "ens3", number: int = 7, **more: Any) -> Node:
    """Show all that a link has carried on another card."""
    other = nic(new, number)
    node = renamed(node, old, new).changed(
        "links", new, **{"mac": other.mac, "permanent_mac": other.mac, "bus": other.bus, **more}
    )
    for part in ("addresses", "gateways"):
        node = node.mapped(part, lambda x: replace(x, link=new) if x.link == old else x)
    return node


def with_devices(node: Node, *devices: BusDevice) -> Node:
    return replace(node, host=HostState(devices=devices))


def other_model(driver: str) -> BusDevice:
    return pci("15b3:1017", "0200", driver, NEW.bus)


def bonded(*ports: tuple[str, int], master: str = "eth0") -> Node:
    links = tuple(replace(nic(name, number), master=master) for name, number in ports)
    return CALICO.changed("links", "eth0", kind="bond", bus="").plus(links=links)


def with_storage(name: str, number: int, *subnets: str) -> Node:
    routes = tuple(route(subnet, device=name, protocol=KERNEL) for subnet in subnets)
    return CALICO.with_card(nic(name, number)).plus(routes=routes)


ON_VLAN = CALICO.changed("links", "eth0", kind="vlan", bus="").plus(links=(nic("eno1"),))
WITH_SPARE = CALICO.plus(links=(nic("eth1", 2),))
STORIES = {
    "the uplink": same(CILIUM, moved(CILIUM), notes=NOTES),
    "by a card of another model and driver": same(
        with_devices(CILIUM, card()),
        with_devices(moved(CILIUM), other_model("mlx5_core")),
        notes=(*NOTES, "device network 8086:1572: 1 of 1 are gone"),
    ),
    "on a kernel that shows no slots": same(
        CILIUM.changed("links", bus=""), moved(CILIUM, bus=""), notes=NOTES
    ),
    "the uplink of a container": same(KIND, moved(KIND, bus=""), notes=(REPLACED,)),
    "a spare card takes the old name": same(
        WITH_SPARE,
        renamed(moved(WITH_SPARE), "eth1", "eth0"),
        notes=(REPLACED, "link eth1 is now eth0", NOTES[1]),
    ),
    "a spare card has moved out of the new card's slot": same(
        WITH_SPARE.changed("links", "eth1", bus=NEW.bus), moved(WITH_SPARE), notes=NOTES
    ),
    "the new card has no program": worse(
        CILIUM,
        moved(CILIUM).less("attachments", "dev:ens3 ingress *"),
        "eBPF cil_from_netdev is missing at dev:ens3 ingress (skb)",
        notes=NOTES,
    ),
    "the new card lacks a route": worse(
        CALICO,
        moved(CALICO).less("routes", "10.0.0.0/24 *"),
        "route 10.0.0.0/24 dev ens3 table 254 is gone",
        notes=NOTES,
    ),
    "the gateway does not answer on the new card": worse(
        CALICO,
        moved(CALICO).changed("gateways", answers=False),
        "gateway 10.0.0.1 does not answer on ens3, it did before",
        notes=NOTES,
    ),
}


@pytest.mark.parametrize("story", STORIES.values(), ids=STORIES)
def test_new_card_is_compared_in_place_of_the_old_one(story: Story) -> None:
    assert told(story) == expected(story)


@pytest.mark.parametrize("node", ALL.values(), ids=ALL)
def test_uplink_can_be_replaced_under_each_cni(node: Node) -> None:
    (uplink,) = uplink_names(node.network)
    verdict = told(same(node, moved(node, uplink)))
    assert verdict.outcome is SOUND
    assert f"new link ens3 has replaced {uplink}" in verdict.notes


RANDOM: dict[str, Any] = {"mac": "06:00:00:00:00:09", "permanent_mac": ""}
ADDRESS = Address(link="lo", address="10.0.0.5/32", scope=0)
LOSSES = {
    "a spare card takes over": (CALICO.plus(links=(NEW,)), moved(CALICO)),
    "a card that was down takes over": (
        CALICO.plus(links=(replace(NEW, up=False),)),
        moved(CALICO),
    ),
    "it has a new name and slot": (
        CALICO.plus(links=(replace(NEW, name="eth1", bus="0000:09:00.0", up=False),)),
        moved(CALICO),
    ),
    "it has a new name and a random MAC": (
        CALICO.plus(links=(replace(NEW, name="eth1", up=False, **RANDOM),)),
        moved(CALICO),
    ),
    "it has a random MAC and no slot": (
        CALICO.plus(links=(replace(NEW, bus="", up=False, **RANDOM),)),
        moved(CALICO, bus=""),
    ),
    "it had no driver": (with_devices(CALICO, other_model("")), moved(CALICO)),
    "the old card has no carrier": (
        CALICO,
        moved(CALICO).plus(links=(replace(OLD, carrier=False),)),
    ),
    "the old card is down, with a random MAC": (
        CALICO,
        moved(CALICO).plus(links=(replace(OLD, up=False, **RANDOM),)),
    ),
    "the new card has no carrier": (CALICO, moved(CALICO, carrier=False)),
    "the new card has another address": (
        CALICO,
        replace(
            moved(CALICO), addresses=(ADDRESS, replace(ADDRESS, link="ens3", address="10.0.0.6/8"))
        ),
    ),
    "the new card has another gateway": (
        CALICO,
        moved(CALICO).changed("routes", "default *", gateway="10.0.0.2"),
    ),
    "the new link is no card": (CALICO, moved(CALICO, kind="veth")),
}


@pytest.mark.parametrize(("before", "after"), LOSSES.values(), ids=LOSSES)
def test_lost_uplink_still_fails(before: Node, after: Node) -> None:
    verdict = told(same(before, after))
    assert (verdict.outcome, verdict.reasons[0]) == (WORSE, GONE)


def test_old_card_that_is_there_without_its_driver_still_fails() -> None:
    after = with_devices(moved(CALICO), card(""), other_model("mlx5_core"))
    verdict = told(same(with_devices(CALICO, card()), after))
    assert verdict.reasons == ("device network 8086:1572 at 0000:3b:00.0 has no driver, had i40e",)


def test_baseline_that_does_not_list_the_cards_knows_no_replacement() -> None:
    older = replace(learned_from(CALICO), cards=())
    assert not build_comparison_context(older, moved(CALICO).network).renames


def test_baseline_lists_cards_but_no_pods_tunnels_or_other_devices() -> None:
    devices = (card(), other_model(""), pci("10de:20b5", "0302", ""))
    node = with_devices(ALL["flannel"], *devices).plus(links=(link("eth1", up=False),))
    assert [(one.name, one.kind) for one in learned_from(node).cards] == [
        (name, "") for name in (NEW.bus, "eth0", "eth1", "lo")
    ]


@pytest.mark.parametrize(("permanent", "known_by"), [(NEW.mac, NEW.mac), ("", OLD.mac)])
def test_card_is_known_by_its_permanent_mac_if_it_has_one(permanent: str, known_by: str) -> None:
    node = CALICO.changed("links", "eth0", permanent_mac=permanent)
    assert learned_from(node).cards[0].mac == known_by


SUCCESSORS = {
    "both ports of a bond": (
        bonded(("eno1", 2), ("eno2", 3)),
        bonded(("ens3", 7), ("ens4", 8)),
        {"eno1": "ens3", "eno2": "ens4"},
    ),
    "one new port for two": (
        bonded(("eno1", 2), ("eno2", 3)),
        bonded(("ens3", 7)),
        {"eno1": "ens3"},
    ),
    "more new ports than old ones": (
        bonded(("eno1", 2)),
        bonded(("ens3", 7), ("ens4", 8), ("ens5", 9)),
        {"eno1": "ens3"},
    ),
    "a port of another bond": (bonded(("eno1", 2)), bonded(("ens3", 7), master="bond1"), {}),
    "a VLAN on a new card": (
        ON_VLAN,
        moved(moved(ON_VLAN, "eno1", "eno7"), bus=""),
        {"eth0": "ens3"},
    ),
    "a VLAN on a card that was there": (
        ON_VLAN.plus(links=(nic("eno7", 7),)),
        moved(moved(ON_VLAN, "eno1", "eno7"), bus=""),
        {},
    ),
    "a second card with all its routes": (
        with_storage("eth1", 2, "10.7.0.0/24"),
        with_storage("ens3", 7, "10.7.0.0/24").plus(links=(nic("ens1", 8),)),
        {"eth1": "ens3"},
    ),
    "a second card with some of its routes": (
        with_storage("eth1", 2, "10.7.0.0/24", "10.8.0.0/24"),
        with_storage("ens3", 7, "10.7.0.0/24"),
        {},
    ),
    "a second card without routes": (with_storage("eth1", 2), with_storage("ens3", 7), {}),
    "an uplink whose route has another MTU": (
        CALICO,
        moved(CALICO).changed("routes", "default *", more=("mtu 1400",)),
        {"eth0": "ens3"},
    ),
}


@pytest.mark.parametrize(("before", "after", "names"), SUCCESSORS.values(), ids=SUCCESSORS)
def test_successor_does_the_same_job(before: Node, after: Node, names: dict[str, str]) -> None:
    assert dict(build_comparison_context(learned_from(before), after.network).renames) == names


@pytest.mark.parametrize(("is_virtual", "listed"), [(True, (NEW.bus,)), (False, ())])
def test_baseline_lists_the_cards_that_are_virtual_functions(is_virtual, listed) -> None:
    device = replace(other_model("mlx5_core"), is_virtual_function=is_virtual)
    assert learned_from(with_devices(moved(CALICO), device)).virtual_functions == listed
