"""A node's reports keep the ages that its uptime has measured, however a clock steps."""

from dataclasses import replace

import pytest

from tests.unit.features.fleet.rules.nodes import BLESSED
from tests.unit.features.fleet.rules.samples import NEW
from trialboot.core.rollout.board import Board, BoardSettings
from trialboot.core.rollout.board_entries import (
    PACKAGES_FAILED,
    QUORUM,
    UPGRADE,
    ControlPlaneTurn,
    Failed,
    PackagesFailed,
    Proven,
    Soaking,
)
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.timestamp import add_seconds, seconds_between
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.own_report_dates import (
    OwnDates,
    follow_server_clock,
    remember_dates,
    with_true_dates,
)
from trialboot.package_rollout.failures.package_results import PackageFacts
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn

BOOTED, HOUR, YEAR = "2026-01-01T12:00:00Z", 3600, 365 * 86400
WRITTEN = add_seconds(BOOTED, 1000)
THIS = OwnNodeFacts(node="a", trial=BLESSED, last_turn=None)
SOAKING = Soaking(node="a", at=WRITTEN, update=NEW)
GOOD = short_fingerprint(BLESSED.known_good.fingerprint)


class Polls:
    """A node whose first poll has written these reports."""

    def __init__(self, *reports, this=THIS):
        self.this, self.entry = this, replace(reports[0], earlier=reports[1:])
        self.dates = follow_server_clock(OwnDates(), WRITTEN, 1000)
        self.dates = remember_dates(self.dates, None, None, (self.entry,), WRITTEN)

    def poll(self, later, *, ahead, writes=True, stores=True):
        """Poll so many seconds after the first; return the age of each report."""
        now = add_seconds(WRITTEN, later + ahead)
        dates = follow_server_clock(self.dates, now, 1000 + later)
        board = Board(rules=BoardSettings(), entries=(self.entry,), version="")
        board, self.dated = with_true_dates(board, self.this, dates, now)
        if stores:
            turn = self.this.packages.turn
            self.dates = remember_dates(dates, self.entry, turn, board.entries, now)
        if writes:
            (self.entry,) = board.entries
        return [seconds_between(each.at, now) for each in board.reports]


@pytest.mark.parametrize("ahead", [120, -120, 3 * HOUR, -3 * HOUR, YEAR, -YEAR])
@pytest.mark.parametrize(
    "report",
    [
        SOAKING,
        SOAKING.as_kind(Failed, boot_set=GOOD),
        ControlPlaneTurn(node="a", at=WRITTEN, update=QUORUM),
    ],
)
def test_age_survives_a_step_and_its_correction(report, ahead):
    node = Polls(report)
    steps = ((100, ahead), (200, ahead), (300, 0))
    assert [node.poll(later, ahead=x) for later, x in steps] == [[100], [200], [300]]
    assert node.entry == report


def test_success_does_not_run_for_a_day_in_a_minute():
    node = Polls(SOAKING.as_kind(Proven, since=add_seconds(BOOTED, -HOUR)))
    node.poll(60, ahead=24 * HOUR)
    assert node.entry.since == add_seconds(BOOTED, 23 * HOUR)


@pytest.mark.parametrize("lost", [{"writes": False}, {"stores": False}])
@pytest.mark.parametrize("ahead", [HOUR, -HOUR])
def test_date_moves_once_if_a_poll_is_cut_short(lost, ahead):
    node = Polls(SOAKING)
    node.poll(100, ahead=ahead, **lost)
    assert node.poll(200, ahead=ahead) == [200]


def test_slow_answer_moves_nothing_but_a_drift_adds_up():
    node = Polls(SOAKING)
    assert [node.poll(100, ahead=ahead) for ahead in (-60, 60, 61)] == [[40], [160], [100]]


def test_dates_that_name_a_failure_stay():
    failed = SOAKING.as_kind(Failed, boot_set="other")
    node = Polls(SOAKING, failed, PackagesFailed(node="a", at=WRITTEN, update=PACKAGES_FAILED))
    assert node.poll(100, ahead=HOUR) == [100, HOUR + 100, HOUR + 100]


def test_date_of_an_earlier_boot_is_no_later_than_now():
    node = Polls(SOAKING.as_kind(Proven), SOAKING.as_kind(Proven, at=add_seconds(BOOTED, -YEAR)))
    node.dates = OwnDates()
    assert node.poll(0, ahead=-HOUR) == [0, YEAR - HOUR + 1000]


def test_turn_and_its_soak_keep_their_ages_beside_a_failure_of_the_same_second():
    soak = replace(SOAKING, update=UPGRADE)
    turn = UpgradeTurn(at=WRITTEN, plan=("vim@2",), soak=soak, server_time=WRITTEN)
    failure = PackagesFailed(node="a", at=WRITTEN, update=PACKAGES_FAILED)
    node = Polls(failure, this=replace(THIS, packages=PackageFacts(turn=turn)))
    for later in (100, 200):
        node.poll(later, ahead=YEAR)
        dated = node.dated.packages.turn
        assert dated.soak.at == dated.server_time == add_seconds(WRITTEN, YEAR)


def test_reset_is_dated_by_the_clock_of_the_reports_that_it_is_compared_with():
    far = add_seconds(BOOTED, YEAR)
    reset = BootEnd(boot="b", found_in=BLESSED.boot, at=far, release="", how=BootEndKind.UNKNOWN)
    node = Polls(SOAKING, this=replace(THIS, ends=(replace(reset, found_in="b"), reset)))
    node.poll(100, ahead=0)
    assert [end.at for end in node.dated.ends] == [far, BOOTED]
