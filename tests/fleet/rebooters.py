"""Who reboots the hosts of a simulated cluster: kured, timers, a window, a play, or people."""

import re
from collections.abc import Iterator
from functools import cache, partial
from math import inf
from pathlib import Path
from typing import Any, Final

import yaml

from tests.fleet.agenda import DAY, HOUR, MINUTE, WEEK
from tests.fleet.faults import OF_DAEMONSET, Fault
from tests.fleet.hosts import Host
from tests.fleet.member import Member
from tests.fleet.site import Site
from trialboot.core.formats.duration import parse_duration
from trialboot.core.kubernetes.drain_blockers import DRAIN_PAUSE, must_pause_after_blocked_drain
from trialboot.core.python_compat import TextEnum
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.state import is_last_failure_a_shared_fault

PACKAGING: Final = Path(__file__).parents[2] / "packaging"
NIGHT: Final = 14 * HOUR
"""The first 02:00: the clock starts on a Thursday at noon."""
SUNDAY: Final = NIGHT + 2 * DAY
WINDOW: Final = 5 * HOUR
_OPERATOR_COMES: Final = 4 * HOUR
_GAP: Final = 3.0
"""Seconds for which kured's lock is free between a failed drain and the same node's next."""
_YES_TO_SHUTDOWN: Final = MINUTE
"""From a yes to the question in the shutdown, which first waits for the kubelet's lock."""


class Rebooter(TextEnum):
    """Who reboots nodes."""

    KURED = "kured"
    """With the shipped values, and a Prometheus."""
    KURED_WINDOW = "kured on Sundays"
    TIMER = "nightly timer"
    """The shipped reboot-when-safe.timer."""
    WEEKLY = "weekly window"
    """On Sunday all workers with an update at once, unasked; servers after «may-reboot --wait»."""
    NIGHTLY = "unattended-upgrades"
    """At 02:00 all at once, where /run/reboot-required is there."""
    HAND = "by hand"
    """Somebody reboots each node every two days, but none during its trial."""
    PLAY = "a play"
    """Every five minutes, each node where a reboot is of use and nothing speaks against it."""


WITH_WINDOW: Final = frozenset({Rebooter.WEEKLY, Rebooter.KURED_WINDOW})


def start(rebooter: Rebooter, site: Site) -> None:
    """Put a rebooter's work on the agenda, from now on."""
    if rebooter in {Rebooter.KURED, Rebooter.KURED_WINDOW}:
        Kured(site, has_window=rebooter is Rebooter.KURED_WINDOW)
        return
    first, period, visit = {
        Rebooter.TIMER: (NIGHT, DAY, _run_timer),
        Rebooter.WEEKLY: (SUNDAY, WEEK, _open_window),
        Rebooter.NIGHTLY: (NIGHT, DAY, _obey_flag),
        Rebooter.HAND: (0.0, 2 * DAY, _reboot_some_time),
        Rebooter.PLAY: (0.0, 5 * MINUTE, _reboot_if_allowed),
    }[rebooter]
    site.agenda.every(period, first, lambda: [visit(site, host) for host in _outdated(site)])


def wants_reboot_for_new_pods(host: Host) -> bool:
    """Return whether a node asks for a reboot after a vital package. One of 0.10.0 never does."""
    return getattr(host.node, "wants_reboot_for_new_pods", False)


def is_reboot_due(host: Host) -> bool:
    """Return whether a host has a kernel to try or to leave, or a package asks for a reboot."""
    node = host.node
    is_asked_for = node.trial.wants_reboot or node.is_reboot_requested
    return host.is_up and bool(
        node.running is not node.wanted or is_asked_for or wants_reboot_for_new_pods(host)
    )


def may_reboot_repair(host: Host) -> bool:
    """Return whether a person would override a disruption budget to get a host rebooted."""
    return bool(host.node.trial.wants_reboot) or any(pod.state for pod in host.pods)


def _outdated(site: Site) -> Iterator[Host]:
    return filter(is_reboot_due, site.hosts)


def _reboot_if_allowed(site: Site, host: Host, wait: float = 0.0) -> None:
    if host.is_at_rest and host.node.may_reboot(reserve=True):
        site.in_this_boot(host, _YES_TO_SHUTDOWN, partial(site.reboot_at_rest, host))
    elif wait > 0:
        again = partial(_reboot_if_allowed, site, host, wait - 5 * MINUTE)
        site.in_this_boot(host, 5 * MINUTE, again)


def _run_timer(site: Site, host: Host) -> None:
    for hour in range(3):
        site.soon(hour * HOUR, hour * HOUR + 55 * MINUTE, partial(_reboot_if_allowed, site, host))


def _open_window(site: Site, host: Host) -> None:
    if host.is_server:
        site.soon(0, MINUTE, partial(_reboot_if_allowed, site, host, HOUR))
    else:
        site.soon(0, MINUTE, partial(site.reboot_at_rest, host))


def _obey_flag(site: Site, host: Host) -> None:
    if host.node.is_reboot_required():
        site.soon(0, 20, partial(site.reboot_at_rest, host))


def _reboot_some_time(site: Site, host: Host) -> None:
    site.soon(0, 2 * DAY, partial(site.reboot_at_rest, host))


@cache
def kured_values() -> Any:
    return yaml.safe_load((PACKAGING / "cluster/helm/kured-values.yaml").read_text())[
        "configuration"
    ]


def _tell_node(host: Host, *, is_undrainable: bool) -> None:
    """Give a node what its worker would find out about its drain, and let it poll."""
    node = host.node
    if isinstance(node, Member) and host.is_up and node.is_undrainable != is_undrainable:
        node.is_undrainable = is_undrainable
        node.poll()


class Kured:
    """kured: it asks each minute, also outside its window, and then needs no alert and the lock.

    The minute after each change is played, and ever fewer of those in which nothing is new.
    """

    asks_outside_window = True

    def __init__(self, site: Site, *, has_window: bool, has_prometheus: bool = True) -> None:
        self._site = site
        self._has_prometheus = has_prometheus
        self._has_window = has_window
        self._values = kured_values()
        self._period = parse_duration(self._values["period"]) or HOUR
        self._lock: Host | None = None
        self._locked_at = 0.0
        self._blocked: dict[Host, float] = {}
        """Since when each host's drains have failed."""
        self._given_up: dict[Host, Timestamp] = {}
        """When each host's last drain was given up. Only a person ends the pause sooner."""
        self._freed: set[Host] = set()
        """The hosts whose blockers a person removes."""
        self._rebooted: set[Host] = set()
        self._was_broken: set[Host] = set()
        self._alerting: set[Host] = set()
        self._broken_since: dict[Host, float] = {}
        self._returning_since: dict[Host, float] = {}
        self._down: set[Host] = set()
        self._last_boot = -inf
        """When a host last went down or came up."""
        self._due = inf
        self._pause = 0.0
        site.on_change.append(self._on_change)
        if has_window:
            site.agenda.every(WEEK, SUNDAY, partial(self._on_change, None))

    def _on_change(self, host: Host | None) -> None:
        if host:
            self._alerting.add(host)
            self._scrape(host)
        for one in [host] if host else sorted(self._rebooted, key=lambda each: each.name):
            if one in self._rebooted:
                self._resume(one)
        self._pause = 10 * MINUTE
        self._ask_in(MINUTE)

    def _scrape(self, host: Host) -> None:
        """Note what the recording rules of reboot-gate.yml look back on."""
        trial, now = host.node.trial, self._site.agenda.seconds
        if host.is_up == (host in self._down):
            self._down ^= {host}
            self._last_boot = now
        is_worse = trial.judged and trial.judged.outcome is Outcome.WORSE
        is_broken = is_worse or (
            trial.wants_reboot and any(x.in_soak for x in trial.condemned[-1:])
        )
        for since, holds in (
            (self._broken_since, is_broken),
            (self._returning_since, trial.wants_reboot),
        ):
            if holds and host.is_up:
                since.setdefault(host, now)
            else:
                since.pop(host, None)

    def _has_lasted(self, since: float) -> bool:
        return self._site.agenda.seconds - since >= HOUR

    def _awaits_repair(self, host: Host) -> bool:
        is_pending = host.node.trial.phase is Phase.ARMED or bool(host.node.trial.wants_reboot)
        return is_pending and self._has_lasted(self._broken_since.get(host, inf))

    def _is_overlooked(self, host: Host) -> bool:
        return self._awaits_repair(host) or self._has_lasted(self._returning_since.get(host, inf))

    def _are_only_repairs_due(self) -> bool:
        if not (self._broken_since and self._has_lasted(self._last_boot)):
            return False
        healthy = (one for one in _outdated(self._site) if not self._awaits_repair(one))
        return not any(one.is_at_rest and one.node.may_reboot(reserve=False) for one in healthy)

    def _resume(self, host: Host) -> None:
        """End the wait of the init container if «kured wait» does, and give the lock back."""
        site = self._site
        if host.node.trial.broken:
            self._was_broken.add(host)
        if not host.runs_pods or site.api.is_away() or host.node.holds_kured():
            return
        if host is not self._lock and host not in self._was_broken:
            site.excuses.add("kured's lock expired, and a person lifted its cordon")
        self._rebooted.discard(host)
        self._was_broken.discard(host)
        site.uncordon(host)
        if host is self._lock:
            site.soon(30, 90, partial(self._unlock, self._locked_at))

    def _unlock(self, locked_at: float) -> None:
        """Release the lock, or let it expire."""
        if self._lock and self._locked_at == locked_at:
            self._lock = None
            self._on_change(None)

    def _ask_in(self, seconds: float) -> None:
        agenda = self._site.agenda
        if agenda.seconds + seconds < self._due:
            self._due = agenda.seconds + seconds
            agenda.after(seconds, self._ask)

    def _ask(self) -> None:
        site = self._site
        if site.agenda.seconds < self._due:
            return
        self._due = inf
        if self._lock or not (self._is_open or self.asks_outside_window):
            return
        hosts = list(_outdated(site))
        if not hosts:
            return
        first = site.random.randrange(len(hosts))
        host = next(filter(self._ask_sentinel, (*hosts[first:], *hosts[:first])), None)
        if not (host and self._lock_and_drain(host)):
            self._ask_in(self._pause)
            is_recent = site.agenda.seconds - site.updates[-1].at < 2 * DAY
            self._pause = min(3 * self._pause, HOUR if self._is_open and is_recent else 12 * HOUR)

    def _ask_sentinel(self, host: Host) -> bool:
        is_cut_off = host.is_cut_off or self._site.api.is_away()
        if not host.is_at_rest or host.is_drained or is_cut_off:
            return False
        if must_pause_after_blocked_drain(self._given_up.get(host), host.node.clock.timestamp()):
            return False
        return host.node.answers_kured(self._values["rebootSentinelCommand"])

    @property
    def _is_open(self) -> bool:
        return not self._has_window or (self._site.agenda.seconds - SUNDAY) % WEEK < WINDOW

    def _lock_and_drain(self, host: Host) -> bool:
        """Begin a drain, unless the window or an alert forbids it; return whether it has begun."""
        agenda = self._site.agenda
        if not self._is_open or (self._has_prometheus and self._is_paused()):
            return False
        self._lock, self._locked_at = host, agenda.seconds
        lasts = parse_duration(self._values.get("lockTtl", "")) or inf
        agenda.after(lasts, partial(self._unlock, self._locked_at))
        _tell_node(host, is_undrainable=False)
        self._drain(host, self._locked_at)
        return True

    def _drain(self, host: Host, since: float) -> None:
        """Drain a host and reboot it, or give up after the timeout."""
        site = self._site
        waited = site.agenda.seconds - since
        left = (parse_duration(self._values.get("drainTimeout", "")) or inf) - waited
        if site.drain(host) and host in self._freed:
            site.free_drain(host)
        if not host.pods:
            self._blocked.pop(host, None)
            self._freed.discard(host)
            site.soon(MINUTE, 5 * MINUTE + self._period, partial(self._reboot, host))
            return
        if host not in self._blocked:
            self._blocked[host] = since
            self._call_person(host, since)
        if left < 1:
            self._give_up(host, since)
        else:
            pause = min(6 * HOUR, left, max(5 * MINUTE, waited / 2))
            site.agenda.after(pause, partial(self._drain, host, since))

    def _give_up(self, host: Host, since: float) -> None:
        """Free the lock, and uncordon. kured's next tick is overdue, so this host asks first."""
        site = self._site
        site.note(host.name, f"cannot evict {host.pods[0].app.name}")
        site.uncordon(host)
        self._unlock(since)
        self._given_up[host] = host.node.clock.timestamp()
        _tell_node(host, is_undrainable=True)
        site.agenda.after(DRAIN_PAUSE, partial(self._on_change, None))
        others = sum(one is not host for one in _outdated(site))
        is_first = site.random.random() >= others * _GAP / self._period
        if is_first and not self._lock and self._ask_sentinel(host):
            self._lock_and_drain(host)

    def _call_person(self, host: Host, since: float) -> None:
        self._site.agenda.after(_OPERATOR_COMES, partial(self._free_drain, host, since))

    def _free_drain(self, host: Host, since: float) -> None:
        """Let a person free a drain that keeps failing, if the reboot may repair something."""
        site = self._site
        if self._blocked.get(host) != since or host not in site.hosts:
            return
        if not may_reboot_repair(host):
            self._call_person(host, since)
            return
        self._freed.add(host)
        self._given_up.pop(host, None)
        _tell_node(host, is_undrainable=False)
        self._on_change(None)

    def _reboot(self, host: Host) -> None:
        """Run the reboot command. If it fails, kured starts anew, and undoes its cordon."""
        command = self._values.get("rebootCommand", "")
        asks = "kured reserve" in command
        if host.is_at_rest and (not asks or host.node.answers_kured(command)):
            site = self._site
            site.in_this_boot(host, _YES_TO_SHUTDOWN, partial(site.reboot_at_rest, host))
            site.agenda.after(_YES_TO_SHUTDOWN, partial(self._start_anew, host))
        else:
            self._start_anew(host)

    def _start_anew(self, host: Host) -> None:
        self._rebooted.add(host)
        self._resume(host)

    def _is_paused(self) -> bool:
        pattern = self._values["alertFilterRegexp"]
        only = self._values.get("alertFilterMatchOnly", False)
        self._alerting = {
            host
            for host in self._alerting
            if host in self._site.hosts
            and any(bool(re.search(pattern, name)) is only for name in self._alerts(host))
        }
        return not (all(map(self._is_overlooked, self._alerting)) or self._are_only_repairs_due())

    def _alerts(self, host: Host) -> Iterator[str]:
        """Yield the alerts that a host's state fires."""
        trial = host.node.trial
        yield "Watchdog"
        if not host.is_up or host.is_cut_off or Fault.KUBELET in host.faults:
            yield "RebootGateNodeNotReady"
        if self._site.scene(host).faults & (OF_DAEMONSET | {Fault.RUNTIME}):
            yield "RebootGateDaemonSetIncomplete"
        if trial.phase is Phase.STRANDED:
            yield "TrialbootStranded"
        if trial.phase is Phase.RECOVERED:
            is_shared = is_last_failure_a_shared_fault(trial)
            yield "TrialbootUnproven" if is_shared else "TrialbootRecovered"
        if trial.judged and trial.judged.outcome is Outcome.WORSE:
            yield "TrialbootNetworkWorse"
