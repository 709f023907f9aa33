"""The clock of one simulated machine. Its date may step, and its uptime cannot."""

from datetime import datetime, timedelta

from tests.fakes.folder import NOON
from tests.fleet.agenda import Agenda
from tests.fleet.recording import Recording
from trialboot.core.timestamp import Timestamp, to_timestamp


class OwnClock:
    """The agenda as one machine sees it: `seconds` are true, and dates are its own."""

    def __init__(self, agenda: Agenda) -> None:
        self._agenda = agenda
        self.after, self.record, self.monotonic = agenda.after, agenda.record, agenda.monotonic
        self.ahead = 0
        """The seconds by which it is wrong."""
        self.steps: list[tuple[float, int]] = []
        """When it has stepped, and by how much."""

    @property
    def seconds(self) -> float:
        return self._agenda.seconds

    @property
    def recording(self) -> Recording | None:
        return self._agenda.recording

    def step(self, seconds: int) -> None:
        self.ahead += seconds
        self.steps.append((self.seconds, seconds))

    def now(self) -> datetime:
        return self._agenda.now() + timedelta(seconds=self.ahead)

    def timestamp(self) -> Timestamp:
        return to_timestamp(self.now()) if self.ahead else self._agenda.timestamp()

    def shown_at(self, seconds: float) -> float:
        """Return what it showed at a true time, as in a date that was written then."""
        return seconds + sum(step for at, step in self.steps if at <= seconds)

    def count_back_to(self, seconds: float) -> Timestamp:
        """Return the date of a true time, as one gets it by subtracting an uptime from now."""
        return to_timestamp(NOON + timedelta(seconds=seconds + self.ahead))
