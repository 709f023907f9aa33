"""Defines a moment by both of a node's clocks, for durations that no step of the date changes."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import BootId
from trialboot.core.timestamp import Timestamp, seconds_between


@dataclass(frozen=True, slots=True, kw_only=True)
class Moment:
    """One moment on a node. Its date is for people, and its uptime for decisions."""

    at: Timestamp
    boot: BootId
    uptime: float
    """Seconds since the kernel of `boot` started."""

    def seconds_since(self, earlier: "Moment") -> float:
        """Return the seconds since an earlier moment.

        No clock runs through a reboot, so then the dates tell, unless they give less than this
        boot has lasted. A time that must have passed for certain begins anew in each boot.
        """
        if earlier.boot == self.boot:
            return self.uptime - earlier.uptime
        return max(self.uptime, seconds_between(earlier.at, self.at))
