"""Judges what systemd-networkd does to a CNI's routes, and what our setting does to networkd.

networkd reads networkd.conf only when it starts, and the new process decides what a restart
deletes. So the files and the installed version count for a restart and for the next boot. The
running process counts until then, and for the state that it hands over.
"""

import re
from collections.abc import Sequence
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.networkd_files import FOREIGN_ROUTES, FOREIGN_RULES, NetworkFile
from trialboot.core.sample.network_facts import INET, Route
from trialboot.features.doctor.rules.facts_and_rows import (
    DoctorFacts,
    DoctorRow,
    NetworkdFacts,
    NetworkdNetwork,
    RunningNetworkd,
    fine,
    note,
    unknown,
    warning,
)

_SEE_NO_ADDRESSES: Final = frozenset((249, point) for point in range(4))
"""In these versions the setting hides the route to any static gateway (systemd/systemd#20201)."""
_FIRST_TO_SEE_PEERS: Final = {252: 21, 253: 15, 254: 8, 255: 1}
"""The point release that has the fix of systemd/systemd#30403."""
_NEVER_SEE_PEERS: Final = range(249, 252)
_REPLACE_STATIC_ADDRESSES: Final = range(251, 255)
"""They compare an address with their file before they have derived its broadcast address."""
_FIRST_TO_HAND_OVER_LEASES: Final = 257

_KERNEL: Final = 2
_NETWORKD_PROTOCOLS: Final = frozenset({4, 9, 16})  # static, ra and dhcp of linux/rtnetlink.h
_DEFAULT_RULES: Final = frozenset({(0, 255), (32766, 254), (32767, 253)})
"""Priority and table of the rules that the kernel starts with."""
_ON_LINK: Final = "move that gateway to a [Route] section with GatewayOnLink=yes: see platforms.md"
_SIDE_EFFECTS: Final = {
    "yes": "the host then keeps its address even after the DHCP lease has ended",
    "static": "an address that you remove from the file then stays until the next boot",
}


def parse_systemd_version(text: str) -> tuple[int, int] | Unknown:
    """Return release and point release from `systemctl --version`; 0 if it names no point."""
    found = re.match(r"systemd (\d+)(?: \(v?\1\.(\d+))?", text)
    if not found:
        return Unknown("«systemctl --version» names no version")
    return int(found[1]), int(found[2] or 0)


def check_networkd(host: DoctorFacts) -> DoctorRow | None:
    """Judge whether the host keeps its gateways at a boot, and the CNI its routes at a restart."""
    networkd = host.networkd
    if networkd is None:
        return None
    if isinstance(networkd, Unknown):
        return unknown(networkd.why)
    if (harm := check_setting_keeps_gateways(networkd)) and FOREIGN_ROUTES not in networkd.cleanup:
        return harm
    if gone := _check_files_in_use_exist(networkd):
        return gone
    return _check_routes_of_cni(networkd, harm) if networkd.has_cni else None


def _check_files_in_use_exist(networkd: NetworkdFacts) -> DoctorRow | None:
    """Warn if networkd runs the uplink, or a link with its routes, by a file that is gone."""
    if isinstance(networkd.network, Unknown):
        return None
    routed = {
        route.link
        for route in networkd.network.routes
        if route.destination == "default" or route.protocol in _NETWORKD_PROTOCOLS
    }
    names = {file.name for file in networkd.files}
    for link, file in networkd.network.links.items():
        if link in routed and file.name not in names:
            return warning(
                f"it runs {link} by {file.path}, which is gone: unless another file covers "
                f"{link}, the next boot or update of systemd can cost that link its address",
                f"restore the configuration of {link}; until then do not reboot, restart "
                "networkd or run «netplan apply»: see platforms.md",
                is_urgent=True,
            )
    return None


def _check_routes_of_cni(networkd: NetworkdFacts, harm: DoctorRow | None) -> DoctorRow:
    if isinstance(networkd.network, Unknown):
        return unknown(networkd.network.why)
    if lost := _name_what_is_deleted(networkd.cleanup, networkd.network):
        text = f"its restart, as in an update of systemd, can delete the CNI's {lost}"
        if harm:
            return warning(f"{text}. Do not prevent that yet: {harm.found}", harm.remedy)
        return warning(text, "trialboot doctor --set networkd")
    return check_setting_suffices(networkd) or _check_running(networkd, networkd.network)


def check_setting_keeps_gateways(networkd: NetworkdFacts) -> DoctorRow | None:
    """Warn if networkd may never set a route of the host itself under `ManageForeignRoutes=no`."""
    for file in networkd.files:
        for gateway in _list_hidden_gateways(file, networkd.version):
            return warning(
                f"with {FOREIGN_ROUTES}=no, {_name_version(networkd.version)} may set no route "
                f"through the gateway {gateway} of {file.name}: the next boot can cut this host "
                "off, and no rollback helps",
                _advise_on_hidden_gateway(networkd),
                is_urgent=True,
            )
    return None


def _advise_on_hidden_gateway(networkd: NetworkdFacts) -> str:
    if FOREIGN_ROUTES in networkd.cleanup:
        return f"first {_ON_LINK}"
    steps = ["run «trialboot doctor --unset networkd»"] if networkd.is_set_by_us else []
    steps += [f"remove that line from {path}" for path in networkd.set_by_others]
    return f"before the next boot or update of systemd, {' and '.join(steps)}; or {_ON_LINK}"


def check_setting_suffices(networkd: NetworkdFacts) -> DoctorRow | None:
    """Warn if a restart removes an address, with which the kernel deletes the CNI's routes."""
    if isinstance(networkd.network, Unknown):
        return unknown(f"it is not known whether the setting suffices: {networkd.network.why}")
    routes = _list_foreign_routes(networkd.network)
    keep = {
        link: value
        for link, file in networkd.network.links.items()
        if any(route.link == link and route.family == INET for route in routes)
        and (value := _choose_what_to_keep(file, networkd))
    }
    if not keep:
        return None
    link, value = next(iter(keep.items()))
    folder = f"/etc/systemd/network/{networkd.network.links[link].name}.d"
    return warning(
        f"even with {FOREIGN_ROUTES}=no, a restart of {_name_version(networkd.version)} can "
        f"replace the address of {', '.join(keep)}, which deletes the CNI's routes there",
        f"put KeepConfiguration={value} under [Network] in {folder}/keep.conf, "
        f"and do not reload networkd; {_SIDE_EFFECTS[value]}: see platforms.md",
    )


def _check_running(networkd: NetworkdFacts, network: NetworkdNetwork) -> DoctorRow:
    running = networkd.running
    if isinstance(running, Unknown):
        return unknown(running.why)
    if lost := _name_what_is_deleted(running.cleanup, network):
        return note(
            "it runs with older settings: until its next start, «netplan apply» or a lost carrier "
            f"can delete the CNI's {lost}",
            is_prominent=True,
        )
    if running.is_replaced:
        return note("an update has replaced its program, and the older one still runs")
    return fine("its restart leaves the CNI's present routes and rules alone")


def _list_hidden_gateways(file: NetworkFile, version: tuple[int, int] | Unknown) -> Sequence[str]:
    if isinstance(version, Unknown) or version in _SEE_NO_ADDRESSES:
        return file.gateways
    release, point = version
    if release in _FIRST_TO_SEE_PEERS:
        return file.peer_gateways if point < _FIRST_TO_SEE_PEERS[release] else ()
    return file.peer_gateways if release in _NEVER_SEE_PEERS else ()


def _choose_what_to_keep(file: NetworkFile, networkd: NetworkdFacts) -> str:
    """Return the `KeepConfiguration=` that a link needs to keep its addresses at a restart."""
    release = None if isinstance(networkd.version, Unknown) else networkd.version[0]
    hands_over_lease = (
        (release or 0) >= _FIRST_TO_HAND_OVER_LEASES
        and isinstance(networkd.running, RunningNetworkd)
        and not networkd.running.is_replaced
    )
    if file.keeps == "yes":
        return ""
    if file.uses_dhcp4 and not hands_over_lease:  # «dhcp» needs the routes that the setting hides
        return "yes"
    replaces_static = release is None or release in _REPLACE_STATIC_ADDRESSES
    return (
        "static" if replaces_static and file.derives_broadcast and file.keeps != "static" else ""
    )


def _name_what_is_deleted(cleanup: Sequence[str], network: NetworkdNetwork) -> str:
    """Return «routes», «rules» or both if these settings let networkd delete any that exist."""
    cleaned = {link for link, file in network.links.items() if file.keeps != "yes"}
    # Rules, and routes without a link such as a blackhole, go when any link is cleaned.
    has_routes = any(route.link in {"", *cleaned} for route in _list_foreign_routes(network))
    has_rules = any((rule.priority, rule.table) not in _DEFAULT_RULES for rule in network.rules)
    kinds = (("routes", FOREIGN_ROUTES, has_routes), ("rules", FOREIGN_RULES, has_rules))
    return " and ".join(kind for kind, key, exist in kinds if cleaned and exist and key in cleanup)


def _list_foreign_routes(network: NetworkdNetwork) -> list[Route]:
    """Return the routes that others have set. Cilium marks its routes as the kernel's."""
    return [
        route
        for route in network.routes
        if route.protocol not in _NETWORKD_PROTOCOLS
        and (route.protocol != _KERNEL or route.gateway)
    ]


def _name_version(version: tuple[int, int] | Unknown) -> str:
    if isinstance(version, Unknown):
        return "a networkd of unknown version"
    return f"networkd {version[0]}"
