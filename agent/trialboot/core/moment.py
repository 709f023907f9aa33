"""Defines a moment by both of a node's clocks, for durations that no step of the date changes."""

from dataclasses import dataclass

from trialboot.core.timestamp import Timestamp, add_seconds, seconds_between


@dataclass(frozen=True, slots=True, kw_only=True)
class Moment:
    """One moment on a node. Its date is for people, and its uptime for decisions."""

    at: Timestamp
    boot: str
    """Empty if a record has only the date."""
    uptime: float
    """Seconds since the kernel of `boot` started."""

    def seconds_since(self, earlier: "Moment") -> float:
        """Return the seconds since an earlier moment.

        No clock runs through a reboot, so then the dates tell, unless they give less than this
        boot has lasted. A time that must have passed for certain begins anew in each boot.
        """
        if earlier.boot and earlier.boot == self.boot:
            return self.uptime - earlier.uptime
        by_date = seconds_between(earlier.at, self.at)
        return max(self.uptime, by_date) if earlier.boot else abs(by_date)

    def redate(self, earlier: "Moment") -> Timestamp:
        """Return the date that an earlier moment has by the clock as it is set now."""
        return add_seconds(self.at, -round(self.seconds_since(earlier)))
