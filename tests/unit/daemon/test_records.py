"""The daemon's pause before a second trial, its clock of being behind, and observed boots."""

from dataclasses import replace

from tests.unit.core.trial.samples import (
    AT,
    BLESSED,
    FRESH,
    GOOD,
    HERE,
    NEW,
    PAUSED,
    RECOVERED,
    SOUND,
    WAITING,
    WORSE,
    judged,
)
from tests.unit.daemon.rig import Rig, outlook_of
from trialboot.core.trial.execution.observed import Observed, ObservedBoot, Would
from trialboot.core.trial.queries.behind import Behind, Wait
from trialboot.core.trial.state import Trial
from trialboot.daemon.behind import BehindClock
from trialboot.records import node_records, status_records

UPDATED = outlook_of(GOOD, NEW)
BEHIND = Behind(since=AT, release="6.1-new", reason=Wait.FLEET, why="wait")


def test_snapshot_follows_the_pause(start) -> None:
    rig = start(PAUSED)
    rig.process(UPDATED)
    assert rig.runner.second_trial_at == "2026-01-01T01:00:00Z"
    assert rig.starts_after(3601, "snapshot")
    rig.switch_to("observe")
    assert rig.runner.second_trial_at == ""


def test_final_failure_has_no_pause(start) -> None:
    rig = start(RECOVERED)
    rig.process(UPDATED)
    assert (rig.runner.second_trial_at, rig.later(86400)) == ("", [])


def test_behind_clock_survives_restarts_and_ignores_rewording(start) -> None:
    host = start(WAITING).host
    assert BehindClock(host).update(WAITING, UPDATED, "wait")
    clock = BehindClock(host)
    assert not clock.update(WAITING, replace(UPDATED, taken_at="2026-02-01T00:00:00Z"), "soon")
    assert (status_records.load_behind(host), clock.behind) == (
        BEHIND,
        replace(BEHIND, why="soon"),
    )
    assert clock.update(BLESSED, outlook_of(NEW, NEW), "")
    assert not host.exists(status_records.BEHIND)


def test_behind_clock_runs_in_memory_until_it_can_be_stored(start) -> None:
    host = start(WAITING).host
    host.path(status_records.BEHIND).mkdir()
    clock = BehindClock(host)
    assert (clock.update(WAITING, UPDATED, "wait"), clock.behind) == (False, BEHIND)
    host.path(status_records.BEHIND).rmdir()
    assert (clock.update(WAITING, UPDATED, "wait"), status_records.load_behind(host)) == (
        True,
        BEHIND,
    )


def observing(start) -> Rig:
    """Return a daemon in observe mode that has found a changed boot."""
    start(FRESH, mode="observe").process(judged(SOUND))
    rig = start(Trial(), mode="observe")
    rig.runner.outlook = outlook_of(NEW, NEW, good_entry="Linux 6.1-good")
    rig.identify(rig.runner.outlook)
    return rig


def test_observed_failure_is_stored_and_nothing_is_done(start) -> None:
    rig = observing(start)
    rig.process(judged(WORSE))
    boot = ObservedBoot(
        boot=HERE,
        at=AT,
        choice=NEW,
        good=GOOD.boot_set,
        result=Would.ROLL_BACK,
        why="verdict worse: because worse",
        reasons=WORSE.reasons,
    )
    stored = Observed(good=GOOD.boot_set, entry="Linux 6.1-good", unproven=HERE, boots=(boot,))
    assert status_records.load_observed(rig.host) == stored
    assert (rig.pinned, rig.bus.reboots, node_records.load_desired_state(rig.host)) == (
        [],
        [],
        None,
    )


def test_observed_boot_gets_another_verification_after_a_dead_worker(start) -> None:
    rig = observing(start)
    rig.judging.verifications.request()
    rig.settle()
    rig.bus.end("verify", "failed")
    rig.settle()
    assert (rig.trial.judged, rig.runner.observed.boots[-1].result) == (None, Would.PENDING)


def test_unchanged_observation_is_not_stored_again(start) -> None:
    rig = observing(start)
    status_records.OBSERVED.remove(rig.host)
    rig.identify(rig.runner.outlook)
    rig.process(rig.runner.outlook)
    assert not rig.host.exists(status_records.OBSERVED)
