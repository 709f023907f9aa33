"""What a person or a play does to one node after the other: ask, drain, reboot, and wait."""

from collections.abc import Generator, Iterator
from functools import partial
from typing import Any, Final, TypeAlias

from tests.fleet.agenda import HOUR, MINUTE, WEEK
from tests.fleet.hosts import Host
from tests.fleet.rebooters import NIGHT, is_reboot_due, may_reboot_repair
from tests.fleet.site import Site
from trialboot.cli.may_reboot import SERVER_WAITS, may_reboot_command
from trialboot.core.status_enums import Phase

Step: TypeAlias = Generator[float, None, bool]
"""It yields the seconds of each pause, and returns whether it has succeeded."""
FRIDAY_AT_NINE: Final = NIGHT + 7 * HOUR
WORKING_DAY: Final = 8 * HOUR
_DRAIN_TIMEOUT: Final = 30 * MINUTE


def follow(site: Site, pauses: Iterator[float]) -> None:
    """Run a generator on a site's agenda. It yields the seconds for which it pauses."""
    if (pause := next(pauses, None)) is not None:
        site.agenda.after(pause, partial(follow, site, pauses))


def is_reached(site: Site, host: Host) -> bool:
    return host in site.hosts and host.is_up and not host.is_cut_off


def ask_for_reboot(host: Host, *, reserves: bool) -> int:
    """Return the exit code of «may-reboot --detailed»."""
    node: Any = host.node
    options = {"as_json": True, "wait": 0, "no_reserve": not reserves, "detailed": True}
    return node._run(partial(may_reboot_command, **options))


def drain(site: Site, host: Host) -> Step:
    """Drain as kubectl does, which gives up if a disruption budget keeps a pod for too long."""
    until = site.agenda.seconds + _DRAIN_TIMEOUT
    if host.is_drained and not host.pods:
        return True
    while host in site.hosts and not site.api.is_away() and site.agenda.seconds < until:
        if not site.drain(host):
            yield MINUTE
            return True
        yield 5 * MINUTE
    site.note(host.name, "is not drained in time")
    return False


def await_verdict(site: Site, host: Host) -> Step:
    """Wait until a host has its verdict and no trial or rollback is under way, for an hour."""
    until = site.agenda.seconds + HOUR
    while not _has_verdict(host) or host.is_verifying or host.node.is_going_back:
        if site.agenda.seconds >= until:
            return False
        yield MINUTE
    return is_reached(site, host)


def _has_verdict(host: Host) -> bool:
    trial = host.node.trial
    return host.is_at_rest or bool(host.is_up and trial.judged and trial.phase is Phase.STRANDED)


def uncordon(site: Site, host: Host) -> None:
    if host.is_drained and host in site.hosts:
        site.uncordon(host)


def reboot_on_fridays(site: Site) -> None:
    """Send a person each Friday from 9 to 17, who reboots each node that «may-reboot» allows."""
    site.agenda.every(WEEK, FRIDAY_AT_NINE, lambda: follow(site, _work_for_a_day(site)))


def _work_for_a_day(site: Site) -> Iterator[float]:
    """Ask each half hour, except on a server that has been told to wait for a day."""
    until, hosts = site.agenda.seconds + WORKING_DAY, [*site.hosts]
    while site.agenda.seconds < until and any(map(is_reboot_due, hosts)):
        for host in (one for one in [*hosts] if site.agenda.seconds < until):
            answer = _ask_if_due(site, host, reserves=False)
            if answer == 0:
                yield from _reboot_by_hand(site, host)
            elif answer == SERVER_WAITS:
                hosts.remove(host)
        yield 30 * MINUTE


def _reboot_by_hand(site: Site, host: Host) -> Iterator[float]:
    if not (yield from drain(site, host)) and host.is_drained and may_reboot_repair(host):
        site.free_drain(host)
    if host.is_drained and not host.pods and _ask_if_due(site, host, reserves=True) == 0:
        site.reboot_at_rest(host)
        yield from await_verdict(site, host)
    uncordon(site, host)


def _ask_if_due(site: Site, host: Host, *, reserves: bool) -> int | None:
    is_ready = is_reached(site, host) and host.is_at_rest and is_reboot_due(host)
    return ask_for_reboot(host, reserves=reserves) if is_ready else None
