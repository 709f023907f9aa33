"""Each kind of link and of policy rule is made again once, with what a kernel may refuse of it."""

import json

import pytest

from trialboot.features.rehearsal.rules.network_link_tests import (
    build_link_test_steps,
    build_routing_rule_test_steps,
)


def _link(kind: str, **data: object) -> dict[str, object]:
    return {"ifname": "any", "linkinfo": {"info_kind": kind, "info_data": data}}


@pytest.mark.parametrize(
    ("link", "name", "made"),
    [
        (_link("vxlan", id=1, learning=False), "vxlan nolearning", "id 1 dstport 8472 nolearning"),
        (_link("vxlan", external=True, learning=False), "vxlan external", "dstport 8472 external"),
        (
            _link("vxlan", id=5, learning=True, udp_zero_csum6_rx=True),
            "vxlan udp6zerocsumrx",
            "id 1 dstport 8472 udp6zerocsumrx",
        ),
        (_link("geneve", external=True), "geneve external", "external"),
        (_link("ipip", local="10.0.0.1"), "ipip", "local 192.0.2.1 remote 192.0.2.2"),
        (_link("bridge", vlan_filtering=1, stp_state=0), "bridge vlan_filtering 1", None),
        (_link("bond", mode="802.3ad"), "bond mode 802.3ad", None),
        (_link("wireguard"), "wireguard", None),
    ],
)
def test_link_is_recreated_with_the_options_that_need_kernel_support(
    link: dict[str, object], name: str, made: str | None
) -> None:
    (step,) = build_link_test_steps(json.dumps([link, link]))
    kind = f"{name.split(maxsplit=1)[0]} {made}" if made else name
    assert step.name == f"link of type {name}"
    assert step.text == f"link add name trialboot0 type {kind}\nlink set trialboot0 up\n"
    assert step.command[:2] == ("unshare", "--net")


def test_vlan_link_is_created_on_a_veth_parent() -> None:
    (step,) = build_link_test_steps(json.dumps([_link("vlan", protocol="802.1ad", id=7)]))
    assert step.text.splitlines() == [
        "link add trialboot1 type veth",
        "link set trialboot1 up",
        "link add link trialboot1 name trialboot0 type vlan id 100 protocol 802.1ad",
        "link set trialboot0 up",
    ]


def test_physical_nics_and_unsupported_link_types_are_skipped() -> None:
    links = [{"ifname": "eth0"}, _link("openvswitch"), {"linkinfo": {"info_kind": "veth"}}]
    assert [step.name for step in build_link_test_steps(json.dumps(links))] == [
        "link of type veth"
    ]


@pytest.mark.parametrize("text", ["", "no JSON", "7", '["eth0"]'])
def test_invalid_link_json_gives_no_steps(text: str) -> None:
    assert not build_link_test_steps(text)


def test_ip_rules_are_deduplicated_by_selector_into_one_step() -> None:
    rules = [
        {"priority": 0, "src": "all", "table": "local"},
        {"priority": 9, "src": "all", "fwmark": "0x200", "fwmask": "0xf00", "table": "2004"},
        {"priority": 10, "src": "all", "fwmark": "0xa00", "fwmask": "0xf00", "table": "2005"},
        {"priority": 20, "src": "10.1.0.9", "iif": "eth0", "table": "7"},
    ]
    (step,) = build_routing_rule_test_steps(json.dumps(rules), 4)
    assert step.name == "IPv4 rules by fwmark, iif"
    assert step.text.splitlines()[2:] == [
        "rule add fwmark 0x200/0xf00 table 2004 priority 1",
        "rule add iif lo table 2004 priority 2",
    ]
    assert not build_routing_rule_test_steps(json.dumps(rules[:1]), 6)
