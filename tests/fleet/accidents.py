"""What happens to healthy clusters. Each accident is aimed at a host whose trial begins."""

from collections.abc import Callable, Mapping
from functools import partial
from typing import Final, TypeAlias

from tests.fleet.agenda import DAY, HOUR, MINUTE
from tests.fleet.faults import Fault
from tests.fleet.hosts import Host
from tests.fleet.site import Site
from tests.fleet.troubles import release_badly

Accident: TypeAlias = Callable[[Site, Host], None]
_IN_TRIAL, _IN_SOAK = 45.0, 12 * MINUTE


def _on_host(fault: Fault, seconds: float) -> Accident:
    return lambda site, host: site.afflict(host, fault, seconds)


def _on_all(fault: Fault, seconds: float) -> Accident:
    def begin(site: Site, _: Host) -> None:
        for host in site.hosts:
            site.afflict(host, fault, seconds)

    return begin


def _after(seconds: float, act: Callable[[Site, Host], object]) -> Accident:
    return lambda site, host: site.in_this_boot(host, seconds, partial(act, site, host))


def _delay_api_server(site: Site, host: Host) -> None:
    site.away_until = site.agenda.seconds + 15 * MINUTE
    site.afflict(host, Fault.API_AWAY, 15 * MINUTE)


def _scale_away(site: Site, host: Host) -> None:
    if not host.is_server and host in site.hosts:
        older = (one for one in host.menu.values() if one is not site.updates[-1])
        site.replace_host(host, [one for one in older if not one.fault][-1])


def _preempt(site: Site, host: Host) -> None:
    site.reboot(host)
    site.agenda.after(30 * MINUTE, partial(_scale_away, site, host))


def _flap_power(site: Site, _: Host) -> None:
    def cut() -> None:
        for host in site.hosts:
            site.reset(host)

    for number in range(3):
        site.agenda.after(2 * DAY + number * 10 * MINUTE, cut)


OF_A_HOST: Final[Mapping[str, Accident]] = {
    "power cut in the trial": _after(_IN_TRIAL, Site.reset),
    "reboot in the trial": _after(_IN_TRIAL, Site.reboot),
    "failed node is scaled away": _after(_IN_TRIAL, _preempt),
    "node is deleted in its soak": _after(_IN_SOAK, _scale_away),
    "driver builds for 11 minutes": _on_host(Fault.BUILD, 11 * MINUTE),
    "image pull of 11 minutes": _on_host(Fault.PULL, 11 * MINUTE),
    "peers boot for 5 minutes": _on_host(Fault.PEERS_SILENT, 5 * MINUTE),
    "switch reboots for 12 minutes": _on_host(Fault.PEERS_SILENT, 12 * MINUTE),
    "DaemonSet needs what was drained": _on_host(Fault.NEEDS_DRAINED, 13 * DAY),
    "DaemonSet exits under the cordon": _on_host(Fault.EXITS_DRAINED, 13 * DAY),
    "only DNS pod is drained": _on_host(Fault.DNS_DRAINED, 13 * DAY),
    "soft lockup in the trial": _on_host(Fault.LOCKUP, 365 * DAY),
    "soft lockup in the soak": _after(_IN_SOAK, _on_host(Fault.LOCKUP, 365 * DAY)),
    "disk dies in the reboot": _on_host(Fault.DEAD_DISK, 10 * DAY),
}
ACCIDENTS: Final[Mapping[str, Accident]] = {
    **OF_A_HOST,
    "API server is 15 minutes late": _delay_api_server,
    "DaemonSet's backend is down for an hour": _on_all(Fault.BACKEND_DOWN, HOUR),
    "bad deployment": lambda site, _: release_badly(site),
    "power fails three times": _flap_power,
}
FIREWALL: Final = "firewall drops pings"
"""The one accident that begins before the update comes out."""


def drop_pings(site: Site) -> None:
    for host in site.hosts:
        site.afflict(host, Fault.PEERS_SILENT, 13 * DAY)
