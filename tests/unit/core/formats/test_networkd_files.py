"""Tests the parsers of networkd's files."""

import pytest

from trialboot.core.formats.networkd_files import (
    FOREIGN_ROUTES,
    FOREIGN_RULES,
    find_enabled_cleanup,
    parse_network_file,
)
from trialboot.core.formats.systemd_sections import parse_systemd_sections

GATEWAY = "[Network]\nGateway=192.0.2.1\n"
PEER = "[Address]\nAddress=192.0.2.50\nPeer=192.0.2.1/32\n"
PEER6 = "[Address]\nAddress=2001:db8::50/128\nPeer=2001:db8::1/128\n"
ROUTE = "[Route]\nGateway=192.0.2.1\n"
TO_GATEWAY = "[Route]\nDestination=192.0.2.1/32\n"
V4 = ("192.0.2.1",)


def test_sections_are_parsed_with_comments_and_continued_lines() -> None:
    text = "Early=1\n[A]\n # x=\\\n K = a\\\n;note\n b\nnonsense\n[A]\nK=c=d"
    assert parse_systemd_sections(text) == [("A", [("K", "a b")]), ("A", [("K", "c=d")])]


@pytest.mark.parametrize(
    ("main", "late", "found"),
    [
        (f"[Network]\n#{FOREIGN_ROUTES}=no\n", "", {FOREIGN_ROUTES: "", FOREIGN_RULES: ""}),
        (
            f"[DHCPv4]\n{FOREIGN_ROUTES}=no\n",
            f"{FOREIGN_RULES}=no\n",
            {FOREIGN_ROUTES: "", FOREIGN_RULES: ""},
        ),
        (
            f"[Network]\n{FOREIGN_ROUTES} = False\nSpeedMeter=yes\n",
            f"[Network]\n{FOREIGN_ROUTES}=perhaps\n",
            {FOREIGN_RULES: ""},
        ),
        (
            f"[Network]\n{FOREIGN_ROUTES}=no\n{FOREIGN_RULES}=0\n",
            f"[Network]\n{FOREIGN_ROUTES}=yes\n",
            {FOREIGN_ROUTES: "late"},
        ),
    ],
)
def test_last_valid_assignment_in_the_network_section_counts(
    main: str, late: str, found: dict[str, str]
) -> None:
    assert find_enabled_cleanup({"main": main, "late": late}) == found


@pytest.mark.parametrize(
    ("text", "gateways"),
    [
        (GATEWAY + PEER, V4),
        (ROUTE + PEER, V4),
        (f"[Route]\nMultiPathRoute=192.0.2.1@up0 10\n{PEER}", V4),
        (f"[NextHop]\nGateway=192.0.2.1\n{PEER}", V4),
        (f"[Network]\nGateway=2001:db8::1\n{PEER6}", ("2001:db8::1",)),
        (f"[Network]\nGateway=fe80::1\n{PEER6}", ()),
        (GATEWAY + PEER6, ()),
        (f"[Route]\nGateway=_dhcp4\n{PEER}", ()),
        (f"{ROUTE}GatewayOnLink=yes\n{PEER}", ()),
        (f"{ROUTE}GatewayOnlink=true\n{PEER}", ()),
        (f"[NextHop]\nGateway=192.0.2.1\nOnLink=yes\n{PEER}", ()),
        (f"{ROUTE}GatewayOnLink=yes\nGatewayOnLink=no\n{PEER}", V4),
        (f"{ROUTE}[Route]\nGatewayOnLink=yes\n{PEER}", V4),
        (f"{GATEWAY}GatewayOnLink=yes\n{PEER}", V4),
        (f"{GATEWAY}Address=192.0.2.51/24\n{PEER}", ()),
        (f"{GATEWAY}Address=198.51.100.1/24\n{PEER}", V4),
        (f"{GATEWAY}{PEER}[Address]\nAddress=192.0.2.51/24\nAddPrefixRoute=no\n", V4),
        (f"{GATEWAY}[Address]\nAddress=192.0.2.0/31\nPeer=192.0.2.1/31\n", V4),
        (GATEWAY + PEER + TO_GATEWAY, ()),
        (f"{GATEWAY}{PEER}{TO_GATEWAY}Type=blackhole\n", V4),
        (f"{PEER}{TO_GATEWAY}Gateway=192.0.2.1\n", V4),
        (f"{GATEWAY}{PEER}[Route]\nDestination=0.0.0.0/0\n", V4),
    ],
)
def test_gateways_that_only_a_peer_leads_to(text: str, gateways: tuple[str, ...]) -> None:
    assert parse_network_file("/x", [text]).peer_gateways == gateways


def test_drop_in_adds_to_its_file_but_does_not_continue_its_section() -> None:
    file = parse_network_file("/a/b.network", [ROUTE, f"GatewayOnLink=yes\n{PEER}"])
    assert (file.name, file.gateways, file.peer_gateways) == ("b.network", V4, V4)


@pytest.mark.parametrize(
    ("value", "uses"),
    [("yes", True), ("true", True), ("ipv4", True), ("v4", True), ("ipv6", False), ("no", False)],
)
def test_last_value_of_dhcp_counts(value: str, uses: bool) -> None:
    texts = ["[Network]\nDHCP=ipv4\n", f"[Network]\nDHCP={value}\n"]
    assert parse_network_file("/x", texts).uses_dhcp4 is uses


@pytest.mark.parametrize(
    ("text", "keeps"),
    [
        ("", "no"),
        ("[Network]\nKeepConfiguration=true\n", "yes"),
        ("[Network]\nKeepConfiguration=static\n", "static"),
        ("[DHCP]\nCriticalConnection=true\n", "yes"),
        ("[Network]\nKeepConfiguration=off\n[DHCPv4]\nCriticalConnection=true\n", "no"),
    ],
)
def test_spellings_of_keep_configuration(text: str, keeps: str) -> None:
    assert parse_network_file("/x", [text]).keeps == keeps


@pytest.mark.parametrize(
    ("lines", "derives"),
    [
        ("Address=192.0.2.50/30", True),
        ("Address=192.0.2.50", True),
        ("Address=192.0.2.50/24\nBroadcast=yes", True),
        ("Address=192.0.2.50/24\nBroadcast=no", False),
        ("Address=192.0.2.50/24\nBroadcast=192.0.2.255", False),
        ("Address=192.0.2.50/24\nPeer=192.0.2.1/24", False),
        ("Address=192.0.2.50/31", False),
        ("Address=2001:db8::50/24", False),
    ],
)
def test_addresses_whose_broadcast_address_networkd_derives(lines: str, derives: bool) -> None:
    assert parse_network_file("/x", [f"[Address]\n{lines}\n"]).derives_broadcast is derives
