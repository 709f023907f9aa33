"""Measures time by this host's clock. Only a correct clock may make anything expire."""

from contextlib import suppress
from dataclasses import replace
from datetime import datetime, timedelta

from trialboot.core.errors import StoreError
from trialboot.core.timestamp import to_timestamp
from trialboot.core.trial.clock_trust import ClockState, is_clock_trusted, update_clock_state
from trialboot.host.host import Host
from trialboot.readers.clock_sync import is_ntp_synchronised
from trialboot.records import next_and_past_boot_records


class ClockTrustTracker:
    """Tracks how the clock has run since this process first checked it."""

    def __init__(self, host: Host) -> None:
        self._host = host
        self._run: ClockState | None = None

    def is_trustworthy(self) -> bool:
        """Return whether the clock is synchronised, or has run evenly for hours."""
        now = self._host.monotonic()
        run = update_clock_state(self._run, clock=self._host.now().timestamp(), monotonic=now)
        if not run.synchronised:  # otherwise it has not jumped since it was seen synchronised
            run = replace(run, synchronised=is_ntp_synchronised(self._host) is True)
        self._run = run
        return is_clock_trusted(run, monotonic=now)


class UnknownBootSetTimer:
    """Measures for how long the wanted boot set has been unknown, across restarts of the daemon.

    Time before this process started counts only while the clock is correct. Otherwise a node that
    boots with its clock ahead would give its boot loader back at once.
    """

    def __init__(self, host: Host) -> None:
        self._host = host
        self._clock = ClockTrustTracker(host)
        self._since = 0.0
        """When this process first found it unknown, by `Host.monotonic`; 0 while it is known."""

    def elapsed_seconds(self) -> float:
        """Return the seconds counted so far. The first call starts the count."""
        self._since = self._since or self._host.monotonic()
        in_process = self._host.monotonic() - self._since
        if not self._clock.is_trustworthy():
            return in_process
        since = next_and_past_boot_records.UNKNOWN_SINCE.load(self._host)
        try:
            began = datetime.fromisoformat(str(since).replace("Z", "+00:00"))
            passed = (self._host.now() - began).total_seconds()
        except (ValueError, TypeError):  # the record is missing or damaged
            passed = -1.0
        if passed < 0:  # or it was stored by a clock that was ahead
            began = self._host.now() - timedelta(seconds=in_process)
            with suppress(StoreError):  # on a full disk the next process counts from zero
                next_and_past_boot_records.UNKNOWN_SINCE.save(self._host, to_timestamp(began))
        return max(in_process, passed)

    def reset(self) -> None:
        """Stop counting, because the wanted boot set is known again."""
        self._since = 0.0
        with suppress(StoreError):
            next_and_past_boot_records.UNKNOWN_SINCE.remove(self._host)
