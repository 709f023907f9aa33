"""Tests doctor's row on networkd. tests/system/test_networkd.py compares it with the real one."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.features.doctor.rules.hosts import CNI_ROUTE, NETWORKD, UPLINK, WELL, WHY
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.networkd_files import FOREIGN_ROUTES, FOREIGN_RULES
from trialboot.core.sample.network_facts import INET, INET6, RoutingRule
from trialboot.features.doctor.rules.facts_and_rows import NetworkdNetwork, RunningNetworkd
from trialboot.features.doctor.rules.networkd import (
    check_networkd,
    check_setting_suffices,
    parse_systemd_version,
)

BOTH = (FOREIGN_ROUTES, FOREIGN_RULES)
FINE = "fine: its restart leaves the CNI's present routes and rules alone → "
CUT_OFF = "the next boot can cut this host off"
PEER = replace(UPLINK, derives_broadcast=False, peer_gateways=UPLINK.gateways)
DHCP = replace(UPLINK, derives_broadcast=False, uses_dhcp4=True, gateways=())
REPLACED = RunningNetworkd(is_replaced=True)


def rule(priority: int, table: int) -> RoutingRule:
    empty = dict.fromkeys(("source", "destination", "mark", "input_link"), "")
    return RoutingRule(family=INET, priority=priority, table=table, action="lookup", **empty)


def row(file=UPLINK, routes=(CNI_ROUTE,), rules=(), **other: Any) -> str:
    network = NetworkdNetwork(links={"up0": file}, routes=routes, rules=rules)
    networkd = replace(NETWORKD, **{"files": (file,), "network": network, **other})
    made = check_networkd(replace(WELL, networkd=networkd))
    return f"{made.severity}: {made.found} → {made.remedy}" if made else ""


@pytest.mark.parametrize(
    ("text", "version"),
    [
        ("systemd 249 (249.11-0ubuntu3.15)\n+PAM", (249, 11)),
        ("systemd 252 (252-46.el9_5.2)", (252, 0)),
        ("systemd 251 (v251.4-53.fc37)", (251, 4)),
        ("systemd 255 (2024.1)", (255, 0)),
        ("", Unknown("«systemctl --version» names no version")),
    ],
)
def test_version_is_parsed(text: str, version: object) -> None:
    assert parse_systemd_version(text) == version


def test_what_is_absent_is_not_judged_and_what_is_unread_is_unknown() -> None:
    assert check_networkd(replace(WELL, networkd=None)) is None
    assert check_networkd(replace(WELL, networkd=WHY)).found == WHY.why
    assert row(has_cni=False, cleanup=BOTH) == ""
    assert row(network=WHY) == row(running=WHY) == f"not known: {WHY.why} → "
    assert WHY.why in check_setting_suffices(replace(NETWORKD, network=WHY)).found


@pytest.mark.parametrize(
    "version", [(249, 11), (250, 14), (251, 20), (252, 20), (253, 14), (254, 7), (255, 0), WHY]
)
def test_peer_as_gateway_is_a_danger_before_the_fix_even_without_a_cni(version: object) -> None:
    assert CUT_OFF in row(PEER, version=version, has_cni=False)


@pytest.mark.parametrize("version", [(247, 3), (252, 21), (253, 15), (254, 8), (255, 1), (256, 0)])
def test_peer_as_gateway_is_fine_in_other_versions(version: object) -> None:
    assert row(PEER, version=version) == FINE


def test_any_static_gateway_is_a_danger_only_in_the_first_249_or_an_unknown_version() -> None:
    found = [CUT_OFF in row(version=each) for each in ((249, 3), WHY, (249, 4))]
    assert found == [True, True, False]


@pytest.mark.parametrize("has_cni", [True, False])
@pytest.mark.parametrize("route", [{"destination": "default"}, {"protocol": 16}])
def test_link_in_use_whose_file_is_gone_is_a_danger(route: dict[str, Any], has_cni: bool) -> None:
    routes = (replace(CNI_ROUTE, **route),)
    found = row(routes=routes, files=(), has_cni=has_cni)
    assert found.startswith(f"to know: it runs up0 by {UPLINK.path}, which is gone")
    assert "→ restore the configuration of up0; until then do not reboot" in found
    elsewhere = replace(UPLINK, path=f"/usr/lib/systemd/network/{UPLINK.name}")
    assert "is gone" not in row(routes=routes, files=(elsewhere,), has_cni=has_cni)


def test_uplink_without_its_file_is_a_warning_that_is_always_shown() -> None:
    routes = (replace(CNI_ROUTE, destination="default"),)
    network = NetworkdNetwork(links={"up0": UPLINK}, routes=routes)
    made = check_networkd(replace(WELL, networkd=replace(NETWORKD, files=(), network=network)))
    assert (made.is_warning, made.is_urgent) == (True, True)


def test_link_without_routes_of_networkd_may_lose_its_file() -> None:
    assert "is gone" not in row(files=())


def test_way_out_names_each_file_that_has_the_setting() -> None:
    ours = "before the next boot or update of systemd, run «trialboot doctor --unset networkd»"
    assert f"{ours}; or move" in row(PEER, version=(249, 11))
    both = row(PEER, version=(249, 11), set_by_others=("/a",))
    assert f"{ours} and remove that line from /a;" in both
    theirs = row(PEER, version=(249, 11), set_by_others=("/a",), is_set_by_us=False)
    assert "systemd, remove that line from /a;" in theirs


def test_setting_is_advised_only_where_it_does_no_harm() -> None:
    assert row(cleanup=BOTH).endswith("the CNI's routes → trialboot doctor --set networkd")
    endangered = row(PEER, cleanup=BOTH, version=(249, 11))
    assert "--set" not in endangered
    assert "→ first move that gateway to a [Route] section with GatewayOnLink=yes" in endangered
    assert row(PEER, cleanup=BOTH, version=(249, 11), routes=()) == FINE


@pytest.mark.parametrize(
    ("route", "is_in_reach"),
    [
        ({"protocol": 3, "family": INET6}, True),
        ({"protocol": 2}, True),
        ({"link": "", "gateway": "", "kind": "blackhole"}, True),
        ({"link": "flannel.1"}, False),
        ({"protocol": 2, "gateway": ""}, False),
        *(({"protocol": own}, False) for own in (4, 9, 16)),
    ],
)
def test_only_routes_of_others_on_its_links_are_in_its_reach(
    route: dict[str, Any], is_in_reach: bool
) -> None:
    assert (row(cleanup=BOTH, routes=(replace(CNI_ROUTE, **route),)) != FINE) is is_in_reach


def test_rules_count_unless_they_are_the_kernels_or_all_links_keep_everything() -> None:
    assert row(cleanup=(FOREIGN_RULES,), rules=(rule(0, 255), rule(32766, 254))) == FINE
    assert "the CNI's rules →" in row(cleanup=(FOREIGN_RULES,), rules=(rule(9, 2004),))
    assert "the CNI's routes and rules →" in row(cleanup=BOTH, rules=(rule(100, 255),))
    assert row(replace(DHCP, keeps="yes"), cleanup=BOTH, rules=(rule(9, 2004),)) == FINE


@pytest.mark.parametrize(
    ("file", "other", "advised"),
    [
        *((UPLINK, {"version": (release, 39)}, "static") for release in (251, 252, 254)),
        *((UPLINK, {"version": (release, 39)}, "") for release in (249, 250, 255, 257)),
        (replace(UPLINK, gateways=()), {"version": WHY}, "static"),
        (replace(UPLINK, keeps="static"), {"version": (252, 39)}, ""),
        (replace(UPLINK, keeps="dhcp"), {"version": (252, 39)}, "static"),
        (replace(UPLINK, derives_broadcast=False), {"version": (252, 39)}, ""),
        *((DHCP, {"version": each}, "yes") for each in ((249, 11), (256, 9), WHY)),
        (replace(DHCP, keeps="dhcp"), {"version": (255, 4)}, "yes"),
        (replace(DHCP, keeps="yes"), {"version": (255, 4)}, ""),
        (DHCP, {"version": (257, 0)}, ""),
        (DHCP, {"version": (257, 0), "running": REPLACED}, "yes"),
        (DHCP, {"version": (257, 0), "running": WHY}, "yes"),
        (DHCP, {"version": (255, 4), "routes": (replace(CNI_ROUTE, link="flannel.1"),)}, ""),
        (DHCP, {"version": (255, 4), "routes": (replace(CNI_ROUTE, family=INET6),)}, ""),
    ],
)
def test_keep_configuration_is_advised_with_its_side_effect_where_the_address_is_replaced(
    file: object, other: dict[str, Any], advised: str
) -> None:
    found = row(file, **other)
    if advised:
        assert f"KeepConfiguration={advised} under [Network] in /etc/systemd/network/" in found
        assert f"/{UPLINK.name}.d/keep.conf" in found
        assert ("lease has ended" if advised == "yes" else "stays until the next boot") in found
    else:
        assert found == FINE


def test_running_networkd_that_is_older_than_its_files_is_not_called_fine() -> None:
    older = RunningNetworkd(cleanup=BOTH)
    assert row(running=older).startswith("to know: it runs with older settings")
    assert row(running=older, routes=()) == FINE
    assert row(running=REPLACED).startswith("to know: an update has replaced its program")
