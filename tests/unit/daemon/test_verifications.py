"""When the network is verified again: never twice at a time, and not too often for one service."""

from pathlib import Path

import pytest

from tests.unit.daemon.desk import Desk
from trialboot.core.trial.judging import SHORTEST_PAUSE
from trialboot.daemon.loop import LONGEST_BURST
from trialboot.daemon.verifications import (
    CHECK_AGAIN,
    LONGEST_RUN,
    QUIET_AFTER_NETWORK,
    TRY_AGAIN,
    Verifications,
)

NETWORKD = "systemd-networkd.service"
PAUSE = 600.0


class VerifyDesk(Desk):
    """It only writes down that a verification was started: the test ends it."""

    def begins(self) -> None:
        super().begins()
        self.clock.seconds = 1000.0
        self.held, self.early = False, 0.0
        self.verifications = Verifications(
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
        self.verifications.begin()
        self.verifications.end(PAUSE)
        self.starts.clear()

    def hear(self, *units: str) -> str:
        return self.verifications.request_after_jobs(units, ())


@pytest.fixture
def desk(tmp_path: Path) -> VerifyDesk:
    return VerifyDesk(tmp_path)


def test_the_first_one_begins_once(desk: VerifyDesk) -> None:
    desk.verifications.begin_first()
    desk.verifications.end(PAUSE)
    desk.verifications.begin_first()
    assert len(desk.starts) == 1


def test_the_first_one_lets_the_start_of_the_system_end(desk: VerifyDesk) -> None:
    desk.early = 40.0
    desk.verifications.begin_first()
    desk.later(5)
    desk.verifications.begin_first()  # after a second look
    desk.later(5)
    assert desk.starts == []
    desk.verifications.end_first_delay()
    desk.later(1)
    assert desk.starts == [1011.0]
    desk.verifications.end(PAUSE)
    desk.verifications.end_first_delay()
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_the_network_is_not_verified_apart_while_the_first_one_is_to_come(
    desk: VerifyDesk,
) -> None:
    desk.early = 40.0
    desk.verifications.begin_first()
    desk.hear(NETWORKD)
    desk.later(39)
    assert desk.starts == []
    desk.later(PAUSE - 1)
    assert desk.starts == [1040.0]


def test_what_is_asked_for_meanwhile_follows_once(desk: VerifyDesk) -> None:
    desk.verifications.begin()
    for _ in range(3):
        desk.verifications.request()
        desk.later(1)
    assert len(desk.starts) == 1
    desk.verifications.end(PAUSE)
    desk.later(1)
    assert len(desk.starts) == 2
    desk.verifications.end(PAUSE)
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 2


@pytest.mark.parametrize("is_asked_for", [False, True])
def test_one_whose_end_was_lost_is_begun_again(desk: VerifyDesk, *, is_asked_for: bool) -> None:
    desk.verifications.begin()
    if is_asked_for:
        desk.verifications.request()
    desk.later(LONGEST_RUN)
    assert len(desk.starts) == 2


def test_what_systemd_refuses_is_tried_again(desk: VerifyDesk) -> None:
    desk.refuses_jobs = True
    desk.verifications.begin()
    desk.later(TRY_AGAIN)
    assert len(desk.starts) == 2


def test_what_is_held_back_begins_as_soon_as_nothing_holds_it(desk: VerifyDesk) -> None:
    desk.held = True
    desk.verifications.request()
    desk.later(10 * CHECK_AGAIN)
    assert desk.starts == []
    desk.held = False
    desk.later(CHECK_AGAIN)
    assert len(desk.starts) == 1


def test_a_burst_is_named_once_and_verified_once_it_rests(desk: VerifyDesk) -> None:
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
    desk.verifications.end(PAUSE)
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_a_verification_that_begins_answers_the_burst_before_it(desk: VerifyDesk) -> None:
    desk.hear(NETWORKD)
    desk.verifications.begin()
    desk.verifications.end(PAUSE)
    desk.later(PAUSE - 1)
    assert len(desk.starts) == 1


def test_restarts_without_rest_are_not_waited_for_for_ever(desk: VerifyDesk) -> None:
    for _ in range(int(LONGEST_BURST) + 1):
        desk.hear(NETWORKD)
        desk.later(1)
    desk.later(QUIET_AFTER_NETWORK)
    assert len(desk.starts) == 1


@pytest.mark.parametrize("every", [1, 5, 11, 45])
def test_a_service_that_crashes_for_an_hour_has_it_verified_once_a_minute_at_most(
    desk: VerifyDesk, every: int
) -> None:
    took = 30
    for second in range(3600):
        if second % every == 0:
            desk.hear(NETWORKD)
        desk.later(1)
        if desk.starts and desk.clock.seconds - desk.starts[-1] == took:
            desk.verifications.end(PAUSE)
    gaps = [after - before for before, after in zip(desk.starts, desk.starts[1:], strict=False)]
    assert all(gap >= took + SHORTEST_PAUSE for gap in gaps)
    assert all(gap <= took + SHORTEST_PAUSE + LONGEST_BURST + QUIET_AFTER_NETWORK for gap in gaps)
    assert len(gaps) > 10
