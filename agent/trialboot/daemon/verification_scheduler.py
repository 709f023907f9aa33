"""Decides when this boot's network is verified: regularly, and after what may have broken it.

Package runs and restarts of network services can break it: when networkd starts, it deletes
foreign rules and routes (kubernetes/kops#17433, k0sproject/k0s#5623).
"""

from collections.abc import Callable, Collection
from math import inf
from typing import Final

from trialboot.core.trial.execution.verdict_timing import SHORTEST_PAUSE
from trialboot.daemon import journal_logging
from trialboot.daemon.event_loop import DueTime
from trialboot.host.host import Host

NETWORK_UNITS: Final = frozenset(
    {
        "NetworkManager.service",
        "networking.service",
        "systemd-networkd.service",
        "systemd-sysctl.service",
        "systemd-udevd.service",
    }
)
"""Services that set links, addresses, routes, rules or sysctls when they start."""
QUIET_AFTER_NETWORK: Final = 10.0
"""Seconds without another job of such a service before the network is verified."""


class VerificationScheduler:
    """Sets the due time of the verify worker."""

    def __init__(self, host: Host, first_delay: Callable[[], float]) -> None:
        """`first_delay` returns how long the first verification waits for system startup."""
        self._host = host
        self.due = DueTime(host)
        self._first_delay = first_delay
        self._any_begun = False
        self._last_end = -inf
        self._routine_at = inf
        self.is_routine = False
        """The last verification began only because the pause before it was over."""

    def request_first(self) -> None:
        """Schedule the first verification of this daemon; afterwards do nothing.

        It waits until the system has started, because systemd would count its job as part of the
        startup.
        """
        if not self._any_begun:
            self.due.mark(self._first_delay())

    def end_startup_delay(self) -> None:
        """Make the first verification due, if it still waits: the system has started."""
        if not self._any_begun and self.due.at < inf:
            self.request()

    def request(self) -> None:
        """Make a verification due."""
        self._routine_at = inf
        self.due.mark()

    def record_start(self) -> None:
        """Record that a verification has begun."""
        self._any_begun = True
        self.is_routine = self._host.monotonic() >= self._routine_at

    def record_end(self, pause: float) -> None:
        """Record the end of a run. The next one begins after `pause` seconds at the latest."""
        self._last_end = self._host.monotonic()
        self._routine_at = self._last_end + pause
        self.due.mark(pause)
        if self.due.is_planned:
            self.due.plan(SHORTEST_PAUSE)

    def request_after_job(self, unit: str, more_units: Collection[str]) -> None:
        """Plan a verification if a network service has had a job, not too soon after the last."""
        if not self._any_begun or (unit not in NETWORK_UNITS and unit not in more_units):
            return
        if not self.due.is_planned:
            journal_logging.log(
                f"a job of {unit} has ended: the network is verified once it has settled"
            )
        pause = self._last_end + SHORTEST_PAUSE - self._host.monotonic()
        self.due.debounce(max(QUIET_AFTER_NETWORK, pause))
