"""Starts verifications of this boot's network: regularly, and after what may have broken it.

Package runs and restarts of network services can break it: when networkd starts, it deletes
foreign rules and routes (kubernetes/kops#17433, k0sproject/k0s#5623). Only one verification runs
at a time; one that is requested meanwhile follows it.
"""

from collections.abc import Callable, Collection
from math import inf
from typing import Final

from trialboot.core.trial.execution.judging import SHORTEST_PAUSE
from trialboot.daemon.loop import Loop
from trialboot.host.door import Host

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
CHECK_AGAIN: Final = 30.0
"""Seconds between two checks whether a verification that must wait can begin."""
LONGEST_RUN: Final = 1830.0
"""Seconds to wait for a worker whose end may be missed: a little more than the unit's limit."""
TRY_AGAIN: Final = 300.0
"""Seconds between two attempts if systemd refuses to start the worker."""


class VerificationScheduler:
    """Schedules the verify worker."""

    def __init__(
        self,
        host: Host,
        loop: Loop,
        *,
        start: Callable[[], bool],
        must_wait: Callable[[], bool],
        first_delay: Callable[[], float],
    ) -> None:
        """Store the callbacks.

        `start` starts the worker and returns whether systemd accepted the job; `must_wait` returns
        whether a verification has to wait now; `first_delay` returns for how many seconds the
        first one waits for system startup to finish.
        """
        self._host = host
        self._next = loop.create_timer(self.start)
        self._after_jobs = loop.create_timer(self._start_after_network_jobs)
        self._start = start
        self._must_wait = must_wait
        self._first_delay = first_delay
        self._any_begun = False
        self._running_until = 0.0
        self._another = False
        """One more verification was requested while one was running."""
        self._last_end = -SHORTEST_PAUSE
        self._routine_at = inf
        self.is_routine = False
        """The last verification began only because the pause before it was over."""

    def start_first_verification(self) -> None:
        """Start the first verification of this daemon, or set its timer; afterwards do nothing.

        It waits until the system has started, because systemd would count its job as part of the
        startup.
        """
        if self._any_begun or self._is_first_run_delayed():
            return
        delay = self._first_delay()
        if delay > 0:
            self._next.set(delay)
        else:
            self.start()

    def end_startup_delay(self) -> None:
        """Start the first verification now, if it still waits: the system has started."""
        if self._is_first_run_delayed():
            self.request()

    def _is_first_run_delayed(self) -> bool:
        return not self._any_begun and self._next.is_set

    def request(self) -> None:
        """Start a verification in the next turn of the loop."""
        self._routine_at = inf
        self._next.set(0)

    def request_rerun_if_started(self) -> None:
        """Repeat the verification if one has begun: it may not have known about the trial."""
        if self._any_begun:
            self.request()

    def start(self) -> None:
        """Start a verification, unless one is running or it must wait; then it follows later."""
        self._any_begun = True
        if self._is_running():
            self._another = True
            self._next.set(self._running_until - self._host.monotonic())
        elif self._must_wait():
            self._next.set(CHECK_AGAIN)
        else:
            self._after_jobs.cancel()
            self.is_routine = self._host.monotonic() >= self._routine_at
            started = self._start()
            self._running_until = self._host.monotonic() + LONGEST_RUN if started else 0.0
            self._next.set(LONGEST_RUN if started else TRY_AGAIN)

    def _is_running(self) -> bool:
        return self._host.monotonic() < self._running_until

    def record_end(self, pause: float) -> None:
        """Record the end of a run. The next begins after `pause` seconds, or now if requested."""
        another, self._another = self._another, False
        self._running_until, self._last_end = 0.0, self._host.monotonic()
        self._routine_at = inf if another else self._last_end + pause
        self._next.set(0 if another else pause)

    def request_after_network_jobs(self, ended: Collection[str], units: Collection[str]) -> str:
        """Request a verification if jobs of network services have ended, after the last of them.

        `units` are the services that the operator has added to `NETWORK_UNITS`. Return the name of
        a service if this is the first job of a burst, otherwise an empty string.
        """
        services = sorted(unit for unit in ended if unit in NETWORK_UNITS or unit in units)
        if not services:
            return ""
        is_first = not self._after_jobs.is_set
        self._after_jobs.debounce(QUIET_AFTER_NETWORK)
        return services[0] if is_first else ""

    def _start_after_network_jobs(self) -> None:
        """Start what `request_after_network_jobs` has requested, not too soon after the last."""
        if not self._any_begun:  # the first one follows the snapshot that shows what runs
            return
        pause = self._last_end + SHORTEST_PAUSE - self._host.monotonic()
        if self._is_running():
            self._after_jobs.set(QUIET_AFTER_NETWORK)
        elif pause > 0:
            self._after_jobs.set(pause)
        else:
            self.start()
