"""Each step of a soak, and of the watch after it, with the whole report that follows."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.features.fleet.rules.nodes import BLESSED, this_node
from tests.unit.features.fleet.rules.own_entries import BROKEN, SOUND, soaking
from tests.unit.features.fleet.rules.samples import altered, at, board
from trialboot.core.basic_host_facts import BootId
from trialboot.core.rollout.board import BoardSettings
from trialboot.features.fleet.rules.board.board_format import boot_id_on_board
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.soaks.soak import (
    SoakObservation,
    advance_soak,
    recheck_success,
)

REBOOTED = replace(BLESSED, boot=BootId("another"))
WELL, STUCK = SoakObservation(), SoakObservation(trouble="stuck")
CORDONED = SoakObservation(out_of_service="cordoned")
BEGUN = replace(soaking(20), boot=boot_id_on_board(BLESSED))
CONFIRMED = altered(BEGUN, soaking=False)
STALLED = altered(BEGUN, why="stuck")
NOW = at(100)
BEGUN_AGAIN = replace(soaking(100), boot=boot_id_on_board(REBOOTED))
STEPS = {
    "it is confirmed": (BEGUN, BLESSED, WELL, CONFIRMED),
    "a cordon stops it": (BEGUN, BLESSED, CORDONED, replace(soaking(100), why="cordoned")),
    "the cordon lasts": (soaking(20), BLESSED, CORDONED, replace(soaking(20), why="cordoned")),
    "a longer soak finds a cordon": (
        replace(SOUND, days=2),
        BLESSED,
        CORDONED,
        replace(soaking(100), why="cordoned"),
    ),
    "a longer soak finds another boot": (replace(CONFIRMED, days=2), REBOOTED, WELL, BEGUN_AGAIN),
    "trouble is not idleness": (
        BEGUN,
        BLESSED,
        replace(STUCK, missing_work="none"),
        replace(STALLED, at=at(70)),
    ),
    "the trouble lasts": (STALLED, BLESSED, STUCK, STALLED),
    "the trouble is over": (STALLED, BLESSED, WELL, replace(CONFIRMED, at=at(70))),
}
WATCHES = {
    "trouble takes it back": (
        replace(CONFIRMED, days=2),
        REBOOTED,
        STUCK,
        altered(BEGUN_AGAIN, at=at(70), why="stuck", days=2, relapsed=True, since=at(20)),
    ),
    "not on another kernel": (CONFIRMED, replace(REBOOTED, running=trials.GOOD), STUCK, CONFIRMED),
    "nor if it never soaked": (SOUND, BLESSED, STUCK, SOUND),
    "load arrives": (
        replace(CONFIRMED, idle=True, rechecked=True),
        REBOOTED,
        WELL,
        replace(BEGUN_AGAIN, since=at(20)),
    ),
}


@pytest.mark.parametrize(("before", "trial", "seen", "after"), STEPS.values(), ids=STEPS)
def test_step_of_a_soak(before, trial, seen, after):
    assert advance_soak(before, trial, seen, BoardSettings(), NOW) == after


@pytest.mark.parametrize(("before", "trial", "seen", "after"), WATCHES.values(), ids=WATCHES)
def test_step_of_a_watch(before, trial, seen, after):
    assert recheck_success(board(), before, trial, seen, NOW) == after


def test_soak_of_zero_ends_stall_and_watch():
    rules = BoardSettings(soak=0)
    assert advance_soak(STALLED, BLESSED, STUCK, rules, NOW) == CONFIRMED
    assert recheck_success(board(rules=rules), CONFIRMED, BLESSED, STUCK, NOW) == CONFIRMED


def test_days_under_load_are_counted_up_to_six():
    assert recheck_success(board(), CONFIRMED, BLESSED, WELL, "2026-01-11T00:00:00Z") == replace(
        CONFIRMED, days=6
    )


def test_fault_after_the_watch_is_not_blamed_on_an_idle_success():
    idle = replace(CONFIRMED, idle=True, rechecked=True)
    assert build_own_entry(board(idle), this_node(BROKEN), now="2026-02-01T00:00:00Z") == idle


WEEKS_LATER = "2026-02-01T00:00:00Z"
DB_FAILS = SoakObservation(trouble="db fails", risk="db fails")


def test_node_reports_applications_without_a_rollback_after_weeks():
    found = recheck_success(board(), CONFIRMED, BLESSED, DB_FAILS, WEEKS_LATER)
    assert found == replace(CONFIRMED, is_unhealthy=True, why="db fails")
    assert recheck_success(board(), found, BLESSED, WELL, WEEKS_LATER) == CONFIRMED


def test_watch_ends_when_the_node_does_not_run_the_update():
    trial = replace(BLESSED, running=None)
    assert recheck_success(board(), CONFIRMED, trial, DB_FAILS, WEEKS_LATER) == CONFIRMED
