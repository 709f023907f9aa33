"""When the network is verified again: never twice at a time, and not too often for one service."""

from pathlib import Path

import pytest

from tests.unit.daemon.desk import Desk
from trialboot.core.trial.execution.judging import SHORTEST_PAUSE
from trialboot.daemon.loop import LONGEST_BURST
from trialboot.daemon.verifications import (
    CHECK_AGAIN,
    LONGEST_RUN,
    QUIET_AFTER_NETWORK,
    TRY_AGAIN,
    VerificationScheduler,
)

NETWORKD = "systemd-networkd.service"
PAUSE = 600.0


class VerifyDesk(Desk):
    """It only writes down that a verification was started: the test ends it."""

    def begins(self) -> None:
        super().begins()
        self.clock.seconds = 1000.0
        self.held, self.early = False, 0.0
        self.verifications = VerificationScheduler(
            self.host,
            self.loop,
            start=self.start,
            must_wait=lambda: self.held,
            first_delay=lambda: self.early,
        )

    def start(self) -> bool:
        self.starts.append(self.clock.seconds)
        return not self.refuses_jobs

    def judge(self) -> None:
        """Have a verification begin and end, and forget it."""
        self.verifications.start()
        self.verifications.record_end(PAUSE)
        self.starts.clear()

    def hear(self, *units: str) -> str:
        return self.verifications.request_after_network_jobs(units, ())


@pytest.fixture
def desk(tmp_path: Path) -> VerifyDesk:
    return VerifyDesk(tmp_path)


def test_first_verification_starts_only_once(desk: VerifyDesk) -> None:
    desk.verifications.start_first_verification()
    desk.verifications.record_end(PAUSE)
    desk.verifications.start_first_verification()
    assert len(desk.starts) == 1


def test_first_verification_waits_for_system_startup_to_finish(desk: VerifyDesk) -> None:
    desk.early = 40.0
    desk.verifications.start_first_verification()
    desk.later(5)
    desk.verifications.start_first_verification()  # after a second look
    desk.later(5)
    assert desk.starts == []
    desk.verifications.end_startup_delay()
    desk.later(1)
    assert desk.starts == [1011.0]
    desk.verifications.record_end(PAUSE)
    desk.verifications.end_startup_delay()
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_network_restart_before_first_verification_adds_no_extra_run(
    desk: VerifyDesk,
) -> None:
    desk.early = 40.0
    desk.verifications.start_first_verification()
    desk.hear(NETWORKD)
    desk.later(39)
    assert desk.starts == []
    desk.later(PAUSE - 1)
    assert desk.starts == [1040.0]


def test_network_restart_starts_no_verification_before_first_snapshot(desk: VerifyDesk) -> None:
    desk.hear(NETWORKD)
    desk.later(30)
    assert desk.starts == []
    desk.verifications.start_first_verification()
    assert desk.starts == [1030.0]


def test_several_requests_during_a_verification_cause_only_one_more(desk: VerifyDesk) -> None:
    desk.verifications.start()
    for _ in range(3):
        desk.verifications.request()
        desk.later(1)
    assert len(desk.starts) == 1
    desk.verifications.record_end(PAUSE)
    desk.later(1)
    assert len(desk.starts) == 2
    desk.verifications.record_end(PAUSE)
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 2


@pytest.mark.parametrize("is_asked_for", [False, True])
def test_verification_is_restarted_if_its_exit_was_missed(
    desk: VerifyDesk, *, is_asked_for: bool
) -> None:
    desk.verifications.start()
    if is_asked_for:
        desk.verifications.request()
    desk.later(LONGEST_RUN)
    assert len(desk.starts) == 2


def test_verification_start_refused_by_systemd_is_retried(desk: VerifyDesk) -> None:
    desk.refuses_jobs = True
    desk.verifications.start()
    desk.later(TRY_AGAIN)
    assert len(desk.starts) == 2


def test_blocked_verification_starts_once_unblocked(desk: VerifyDesk) -> None:
    desk.held = True
    desk.verifications.request()
    desk.later(10 * CHECK_AGAIN)
    assert desk.starts == []
    desk.held = False
    desk.later(CHECK_AGAIN)
    assert len(desk.starts) == 1


def test_burst_of_service_restarts_causes_one_verification_after_it_ends(desk: VerifyDesk) -> None:
    desk.judge()
    desk.later(SHORTEST_PAUSE)
    assert desk.hear("cron.service") == ""
    assert desk.hear("cron.service", NETWORKD) == NETWORKD
    desk.later(QUIET_AFTER_NETWORK - 1)
    assert desk.hear("systemd-udevd.service") == ""
    desk.later(QUIET_AFTER_NETWORK - 1)
    assert desk.starts == []
    desk.later(1)
    assert len(desk.starts) == 1
    desk.verifications.record_end(PAUSE)
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_verification_scheduled_by_service_restart_is_dropped_if_another_starts(
    desk: VerifyDesk,
) -> None:
    desk.hear(NETWORKD)
    desk.verifications.start()
    desk.verifications.record_end(PAUSE)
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
            desk.verifications.record_end(PAUSE)
    gaps = [after - before for before, after in zip(desk.starts, desk.starts[1:], strict=False)]
    assert all(gap >= took + SHORTEST_PAUSE for gap in gaps)
    assert all(gap <= took + SHORTEST_PAUSE + LONGEST_BURST + QUIET_AFTER_NETWORK for gap in gaps)
    assert len(gaps) > 10
