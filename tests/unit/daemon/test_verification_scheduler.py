"""When the network is verified again: never twice at a time, and not too often for one service."""

from pathlib import Path

import pytest

from tests.unit.daemon.desk import Desk
from trialboot.core.trial.execution.verdict_timing import SHORTEST_PAUSE
from trialboot.daemon.event_loop import LONGEST_BURST
from trialboot.daemon.scheduler import Worker
from trialboot.daemon.verification_scheduler import QUIET_AFTER_NETWORK, VerificationScheduler

NETWORKD = "systemd-networkd.service"
PAUSE = 600.0


class VerifyDesk(Desk):
    """It only writes down that a verification was started: the test ends it."""

    def begins(self) -> None:
        super().begins()
        self.clock.seconds = 1000.0
        self.early = 0.0
        self.verifications = times = VerificationScheduler(self.host, lambda: self.early)
        self.scheduler.add_worker(
            Worker(
                "verify", times.due, lambda _: times.record_end(PAUSE), on_start=times.record_start
            )
        )

    def turn(self) -> None:
        self.scheduler.run_due_work()

    def begin(self) -> None:
        self.verifications.request()
        self.turn()

    def first(self) -> None:
        self.verifications.request_first()
        self.turn()

    def judge(self) -> None:
        """Have a verification begin and end, and forget it."""
        self.begin()
        self.end("done")
        self.starts.clear()

    def hear(self, unit: str) -> None:
        self.verifications.request_after_job(unit, ())


@pytest.fixture
def desk(tmp_path: Path) -> VerifyDesk:
    return VerifyDesk(tmp_path)


def test_first_verification_starts_only_once(desk: VerifyDesk) -> None:
    desk.first()
    desk.end("done")
    desk.first()
    assert len(desk.starts) == 1


def test_first_verification_waits_for_system_startup_to_finish(desk: VerifyDesk) -> None:
    desk.early = 40.0
    desk.first()
    desk.later(5)
    desk.first()  # after a second look
    desk.later(5)
    assert desk.starts == []
    desk.verifications.end_startup_delay()
    desk.later(1)
    assert desk.starts == [1011.0]
    desk.end("done")
    desk.verifications.end_startup_delay()
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_network_restart_before_first_verification_adds_no_extra_run(
    desk: VerifyDesk,
) -> None:
    desk.early = 40.0
    desk.first()
    desk.hear(NETWORKD)
    desk.later(39)
    assert desk.starts == []
    desk.later(PAUSE - 1)
    assert desk.starts == [1040.0]


def test_network_restart_starts_no_verification_before_first_snapshot(desk: VerifyDesk) -> None:
    desk.hear(NETWORKD)
    desk.later(30)
    assert desk.starts == []
    desk.first()
    assert desk.starts == [1030.0]


def test_several_requests_during_a_verification_cause_only_one_more(desk: VerifyDesk) -> None:
    desk.begin()
    for _ in range(3):
        desk.verifications.request()
        desk.later(1)
    assert len(desk.starts) == 1
    desk.end("done")
    desk.later(1)
    assert len(desk.starts) == 2
    desk.end("done")
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 2


def test_burst_of_service_restarts_causes_one_verification_after_it_ends(desk: VerifyDesk) -> None:
    desk.judge()
    desk.later(SHORTEST_PAUSE)
    desk.hear("cron.service")
    assert desk.later(PAUSE / 2) == 0
    desk.hear(NETWORKD)
    desk.later(QUIET_AFTER_NETWORK - 1)
    desk.hear("systemd-udevd.service")
    desk.later(QUIET_AFTER_NETWORK - 1)
    assert desk.starts == []
    desk.later(1)
    assert len(desk.starts) == 1
    desk.end("done")
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_verification_scheduled_by_service_restart_is_dropped_if_another_starts(
    desk: VerifyDesk,
) -> None:
    desk.judge()
    desk.hear(NETWORKD)
    desk.begin()
    desk.end("done")
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_continuous_service_restarts_do_not_postpone_verification_forever(
    desk: VerifyDesk,
) -> None:
    desk.judge()
    for _ in range(int(LONGEST_BURST) + 1):
        desk.hear(NETWORKD)
        desk.later(1)
    desk.later(QUIET_AFTER_NETWORK)
    assert len(desk.starts) == 1


@pytest.mark.parametrize("every", [1, 5, 11, 45])
def test_crash_looping_service_triggers_at_most_one_verification_per_minute(
    desk: VerifyDesk, every: int
) -> None:
    desk.judge()
    took = 30
    for second in range(3600):
        if second % every == 0:
            desk.hear(NETWORKD)
        desk.later(1)
        if desk.starts and desk.clock.seconds - desk.starts[-1] == took:
            desk.end("done")
    gaps = [after - before for before, after in zip(desk.starts, desk.starts[1:], strict=False)]
    assert all(gap >= took + SHORTEST_PAUSE for gap in gaps)
    assert all(gap <= took + SHORTEST_PAUSE + LONGEST_BURST + QUIET_AFTER_NETWORK for gap in gaps)
    assert len(gaps) > 10
