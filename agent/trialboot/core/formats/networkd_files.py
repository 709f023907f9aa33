"""Parses what decides the fate of routes in systemd.network(5) and networkd.conf(5).

Like networkd, it skips a value that is invalid.
"""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass
from ipaddress import IPv4Interface, IPv6Interface, ip_interface
from typing import Final, TypeAlias

from trialboot.core.formats.systemd_sections import (
    ConfigSection,
    parse_systemd_boolean,
    parse_systemd_sections,
)

_Address: TypeAlias = IPv4Interface | IPv6Interface

FOREIGN_ROUTES: Final = "ManageForeignRoutes"
FOREIGN_RULES: Final = "ManageForeignRoutingPolicyRules"
_LONGEST_WITH_BROADCAST: Final = 30


@dataclass(frozen=True, slots=True, kw_only=True)
class NetworkFile:
    """One .network file with its drop-ins."""

    path: str
    uses_dhcp4: bool = False
    keeps: str = "no"
    """`KeepConfiguration=`, with `yes` and `no` for all their spellings."""
    derives_broadcast: bool = False
    """It leaves it to networkd to work out the broadcast address of a static address."""
    gateways: tuple[str, ...] = ()
    """The gateways that networkd uses only once it knows a route to them, and sets none to."""
    peer_gateways: tuple[str, ...] = ()
    """Those of them that only an address with `Peer=` can lead to."""

    @property
    def name(self) -> str:
        """The name by which its drop-ins are found."""
        return self.path.rpartition("/")[2]


def parse_cleanup_settings(files: Mapping[str, str]) -> Iterator[tuple[str, str, bool]]:
    """Yield path, key and value of each line that says whether to delete what others have set."""
    for path, text in files.items():
        for key, value in _join_sections(parse_systemd_sections(text), "Network"):
            is_on = parse_systemd_boolean(value)
            if key in {FOREIGN_ROUTES, FOREIGN_RULES} and is_on is not None:
                yield path, key, is_on


def find_enabled_cleanup(files: Mapping[str, str]) -> dict[str, str]:
    """Return the keys that are on in the end, each with its file, which is empty by default."""
    last = dict.fromkeys((FOREIGN_ROUTES, FOREIGN_RULES), ("", True))
    last |= {key: (path, is_on) for path, key, is_on in parse_cleanup_settings(files)}
    return {key: path for key, (path, is_on) in last.items() if is_on}


def parse_network_file(path: str, texts: Iterable[str]) -> NetworkFile:
    """Parse the text of a file, followed by those of its drop-ins."""
    sections = [section for text in texts for section in parse_systemd_sections(text)]
    network = _join_sections(sections, "Network")
    addresses = [{key: value} for key, value in network if key == "Address"]
    addresses += [dict(each.settings) for each in sections if each.name == "Address"]
    plain = [each for each in addresses if not each.get("Peer")]
    peers = _parse_addresses(each.get("Peer", "") for each in addresses)
    prefixes = _parse_addresses(each.get("Address", "") for each in plain if _adds_route(each))
    routed = _parse_addresses(_list_routed_prefixes(sections))
    gateways = [
        gateway
        for gateway in _parse_addresses(_list_gateways(sections))
        if not _is_covered(gateway, routed)
        and not (isinstance(gateway, IPv6Interface) and gateway.is_link_local)
    ]
    dhcp = dict(network).get("DHCP", "")
    return NetworkFile(
        path=path,
        uses_dhcp4=dhcp in {"ipv4", "v4", "both"} or bool(parse_systemd_boolean(dhcp)),
        keeps=_find_kept_configuration(sections),
        derives_broadcast=any(map(_derives_broadcast, plain)),
        gateways=tuple(str(gateway.ip) for gateway in gateways),
        peer_gateways=tuple(
            str(gateway.ip)
            for gateway in gateways
            if any(peer.version == gateway.version for peer in peers)
            and not _is_covered(gateway, prefixes)
        ),
    )


def _join_sections(sections: Iterable[ConfigSection], *names: str) -> list[tuple[str, str]]:
    return [setting for each in sections if each.name in names for setting in each.settings]


def _list_gateways(sections: Iterable[ConfigSection]) -> Iterator[str]:
    """Yield the gateways that are not declared to be on the link."""
    for name, settings in sections:
        on_link = [v for key, v in settings if key in {"GatewayOnLink", "GatewayOnlink", "OnLink"}]
        if name == "Network" or (
            name in {"Route", "NextHop"} and not any(map(parse_systemd_boolean, on_link[-1:]))
        ):
            for key, value in settings:
                if key in {"Gateway", "MultiPathRoute"}:  # the latter: ADDRESS[@LINK] [WEIGHT]
                    yield value.replace("@", " ").partition(" ")[0]


def _list_routed_prefixes(sections: Iterable[ConfigSection]) -> Iterator[str]:
    """Yield the destinations of the routes that need no gateway, other than a default route."""
    for route in (dict(each.settings) for each in sections if each.name == "Route"):
        destination = route.get("Destination", "")
        is_direct = not route.keys() & {"Gateway", "MultiPathRoute", "NextHop"}
        if is_direct and route.get("Type", "unicast") == "unicast" and destination[-2:] != "/0":
            yield destination


def _find_kept_configuration(sections: list[ConfigSection]) -> str:
    # netplan's «critical: true» still writes the older key.
    older = dict(_join_sections(sections, "DHCP", "DHCPv4")).get("CriticalConnection", "no")
    value = dict(_join_sections(sections, "Network")).get("KeepConfiguration", older)
    return {True: "yes", False: "no", None: value}[parse_systemd_boolean(value)]


def _adds_route(address: Mapping[str, str]) -> bool:
    return parse_systemd_boolean(address.get("AddPrefixRoute", "")) is not False


def _derives_broadcast(address: Mapping[str, str]) -> bool:
    text = address.get("Address", "")
    # Without a length, an IPv4 address gets that of its historical class.
    own = _parse_address(text if "/" in text else f"{text}/24")
    return (
        isinstance(own, IPv4Interface)
        and own.network.prefixlen <= _LONGEST_WITH_BROADCAST
        and bool(parse_systemd_boolean(address.get("Broadcast") or "yes"))
    )


def _is_covered(gateway: _Address, prefixes: Iterable[_Address]) -> bool:
    return any(gateway.ip in prefix.network for prefix in prefixes)


def _parse_addresses(texts: Iterable[str]) -> list[_Address]:
    return [address for address in map(_parse_address, texts) if address]


def _parse_address(text: str) -> _Address | None:
    try:
        return ip_interface(text)
    except ValueError:
        return None
