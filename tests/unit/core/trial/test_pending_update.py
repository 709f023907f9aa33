"""Since when a node has had an update that it does not run, and why."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial import next_boots
from tests.unit.core.trial.samples import (
    AT,
    BACK,
    BLESSED,
    BLIND,
    FRESH,
    GOOD,
    NEW,
    OTHER,
    PAUSED,
    RECOVERED,
    REFUSED,
    STEADY,
    STRANDED,
    TRYING,
    WAITING,
    condemned,
)
from trialboot.core.trial.queries.pending_update import (
    PendingUpdate,
    PendingUpdateReason,
    track_pending_update,
)
from trialboot.core.trial.state import Trial

NEXT_BOOT = replace(next_boots.NEXT_BOOT, taken_at=AT)
FIRST = PendingUpdate(
    since=AT, release="6.1-new", reason=PendingUpdateReason.REBOOT, why="it waits for a reboot"
)
OLDER = PendingUpdate(
    since="2025-12-01T00:00:00Z", release="6.0", reason=PendingUpdateReason.HOLD, why=""
)


@pytest.mark.parametrize("trial", [FRESH, WAITING, replace(FRESH, refused=REFUSED)])
def test_clock_starts_with_the_update_in_both_modes(trial: Trial) -> None:
    assert track_pending_update(None, trial, NEXT_BOOT) == FIRST


@pytest.mark.parametrize(
    ("trial", "reason", "why"),
    [
        (
            replace(WAITING, condemned=(condemned(OTHER),)),
            PendingUpdateReason.FLEET,
            "not its turn",
        ),
        (next_boots.HELD, PendingUpdateReason.HOLD, "the operator holds it: freeze"),
        (replace(STEADY, refused=REFUSED), PendingUpdateReason.REFUSED, "ice is missing"),
        (
            replace(STEADY, refused=replace(REFUSED, obstacles=("full",))),
            PendingUpdateReason.OBSTACLE,
            "full",
        ),
        (replace(FRESH, report_only="no record"), PendingUpdateReason.OBSTACLE, "no record"),
        (TRYING, PendingUpdateReason.TRIAL, "a trial is under way"),
        (BACK, PendingUpdateReason.TRIAL, "a trial is under way"),
        (PAUSED, PendingUpdateReason.DOUBT, "bad"),
        (RECOVERED, PendingUpdateReason.FAILED, "bad"),
        (replace(RECOVERED, running=NEW), PendingUpdateReason.FAILED, "bad"),
        (
            replace(STEADY, condemned=(replace(condemned(NEW), recalled=True),)),
            PendingUpdateReason.RECALLED,
            "bad",
        ),
        (STRANDED, PendingUpdateReason.STRANDED, "this node is stranded, and tries nothing"),
    ],
)
def test_newer_update_or_reason_keeps_the_clock(
    trial: Trial, reason: PendingUpdateReason, why: str
) -> None:
    next_boot = replace(NEXT_BOOT, running=trial.running)
    behind = track_pending_update(OLDER, trial, next_boot, no_permission="not its turn")
    assert behind == PendingUpdate(since=OLDER.since, release="6.1-new", reason=reason, why=why)


@pytest.mark.parametrize(("trial", "runs"), [(BLESSED, NEW), (FRESH, NEW), (STEADY, GOOD)])
def test_clock_stops_when_the_update_runs_or_is_removed(trial: Trial, runs: Any) -> None:
    assert (
        track_pending_update(OLDER, trial, replace(NEXT_BOOT, running=runs, wanted=runs)) is None
    )


@pytest.mark.parametrize(("field", "release"), [("wanted", ""), ("running", "6.1-new")])
def test_unknown_boot_set_counts_if_an_update_may_wait(field: str, release: str) -> None:
    next_boot = replace(NEXT_BOOT, **{field: BLIND})
    unknown = PendingUpdate(
        since=AT, release=release, reason=PendingUpdateReason.UNKNOWN, why=BLIND.why
    )
    assert track_pending_update(None, FRESH, next_boot) is None
    assert track_pending_update(FIRST, FRESH, next_boot) == unknown
    assert track_pending_update(None, STEADY, next_boot) == unknown
    assert (
        track_pending_update(None, FRESH, replace(next_boot, evidence=("reboot-required",)))
        == unknown
    )


def test_only_a_trusted_clock_corrects_a_start_in_the_future() -> None:
    ahead = replace(FIRST, since="2036-01-01T00:00:00Z")
    assert track_pending_update(ahead, WAITING, NEXT_BOOT) == FIRST
    assert track_pending_update(ahead, WAITING, NEXT_BOOT, clock_is_right=False) == ahead
