"""The time for which a host's next boot is not known does not depend on a clock that is wrong."""

from collections.abc import Callable
from datetime import datetime, timedelta, timezone
from pathlib import Path
from typing import Any, Final

from trialboot.core.errors import HostError
from trialboot.daemon.expiry_timers import ClockTrustTracker, UnknownBootSetTimer
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import next_and_past_boot_records

NOON: Final = datetime(2026, 3, 1, 12, tzinfo=timezone.utc)
DAY: Final = 86400.0


class Machine:
    """A host whose clock can be wrong, and which knows whether it is synchronised."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.uptime = 10.0
        self.time = NOON
        self.synchronised: bool | None = True
        """None where there is no service that says it."""
        self.asked = 0

    @property
    def host(self) -> Host:
        return Host(
            root=self.root,
            now=lambda: self.time,
            monotonic=lambda: self.uptime,
            call=self._call,
        )

    def _call(self, *words: Any, timeout: float) -> bool:
        assert words[0] == "org.freedesktop.timedate1"
        assert words[-1] == "NTPSynchronized"
        assert timeout <= 10
        self.asked += 1
        if self.synchronised is None:
            raise HostError("the name is not activatable")
        return self.synchronised

    def passes(self, seconds: float) -> None:
        self.uptime += seconds
        self.time += timedelta(seconds=seconds)


def since(machine: Machine) -> object:
    return records.load(machine.host, next_and_past_boot_records.UNKNOWN_SINCE, str)


def test_time_with_unknown_boot_set_is_counted_across_restarts_and_reboots(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    first = UnknownBootSetTimer(machine.host)
    assert first.elapsed_seconds() == 0
    machine.passes(3600)
    assert first.elapsed_seconds() == 3600
    machine.uptime = 5.0
    machine.time += timedelta(hours=1)
    assert UnknownBootSetTimer(machine.host).elapsed_seconds() == 7200


def test_unsynchronised_clock_in_the_future_does_not_add_elapsed_time(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    UnknownBootSetTimer(machine.host).elapsed_seconds()
    machine.uptime, machine.synchronised = 5.0, False
    machine.time += timedelta(days=4000)
    booted = UnknownBootSetTimer(machine.host)
    assert booted.elapsed_seconds() == 0
    machine.passes(30)
    assert booted.elapsed_seconds() == 30
    machine.time, machine.synchronised = NOON + timedelta(minutes=10), True
    assert booted.elapsed_seconds() == 600


def test_clock_jump_from_1970_does_not_add_elapsed_time(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    machine.time, machine.synchronised = datetime(1970, 1, 1, tzinfo=timezone.utc), False
    unknown = UnknownBootSetTimer(machine.host)
    assert unknown.elapsed_seconds() == 0
    assert since(machine) is None
    machine.passes(60)
    machine.time, machine.synchronised = NOON, True
    assert unknown.elapsed_seconds() == 60
    assert since(machine) == "2026-03-01T11:59:00Z"


def test_stored_start_time_in_the_future_is_reset(
    tmp_path: Path,
) -> None:
    machine = Machine(tmp_path)
    records.save(machine.host, next_and_past_boot_records.UNKNOWN_SINCE, "2036-01-01T00:00:00Z")
    assert UnknownBootSetTimer(machine.host).elapsed_seconds() == 0
    assert since(machine) == "2026-03-01T12:00:00Z"


def test_clock_is_trusted_after_six_hours_if_systemd_timedated_is_unavailable(
    tmp_path: Path,
) -> None:
    machine = Machine(tmp_path)
    records.save(machine.host, next_and_past_boot_records.UNKNOWN_SINCE, "2026-02-28T12:00:00Z")
    machine.synchronised = None
    unknown = UnknownBootSetTimer(machine.host)
    assert unknown.elapsed_seconds() == 0
    machine.passes(6 * 3600)
    assert unknown.elapsed_seconds() == DAY + 6 * 3600


def test_ntp_status_is_queried_again_only_after_clock_jump(tmp_path: Path) -> None:
    machine = Machine(tmp_path)
    clock = ClockTrustTracker(machine.host)
    steps: tuple[Callable[[], object], ...] = (
        lambda: None,
        lambda: machine.passes(3600),
        lambda: setattr(machine, "time", NOON + timedelta(days=400)),
    )
    asked = []
    for step in steps:
        step()
        assert clock.is_trustworthy()
        asked.append(machine.asked)
    assert asked == [1, 1, 2]
