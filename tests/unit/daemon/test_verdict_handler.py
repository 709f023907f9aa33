"""Tests which results of the verify worker reach the trial, and when the next one starts."""

from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.core.trial.samples import (
    GOOD,
    LATER,
    LEAVING,
    NEW,
    SOUND,
    STEADY,
    TRYING,
    UNSURE,
    WAITING,
    WORSE,
    judged,
)
from tests.unit.daemon.rig import Rig, next_boot_of
from trialboot.config import VerifyConfig
from trialboot.core.checks.no_baseline_reason import NoBaselineReason
from trialboot.core.errors import ConfigError
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.trial.execution.verdict_timing import SHORTEST_PAUSE, WHILE_BROKEN
from trialboot.core.verdict import Verdict
from trialboot.daemon.scheduler import CANCELED
from trialboot.records import duration_and_counter_records, verdict_records

TIMES = VerifyConfig()


def begin(rig: Rig) -> None:
    rig.judging.verifications.request()
    assert rig.later() == ["verify"]


def end(rig: Rig, verdict: Verdict | None, result: str = "done") -> None:
    if verdict:
        verdict_records.JUDGEMENT.save(rig.host, judged(verdict))
    rig.bus.end("verify", result)
    rig.settle()


def verify(rig: Rig, verdict: Verdict | None, result: str = "done") -> None:
    begin(rig)
    end(rig, verdict, result)


def test_verifying_flag_in_state_is_set_only_while_verification_runs(start) -> None:
    rig = start(STEADY)
    begin(rig)
    assert rig.state["verifying"]
    end(rig, SOUND)
    assert not rig.state["verifying"]


def test_sound_verdict_blesses_candidate_and_stores_cni_programs(start, caplog) -> None:
    rig = start(TRYING)
    verify(rig, SOUND)
    assert (rig.trial.known_good, rig.snapshots.stale) == (NEW.boot_set, True)
    assert rig.later() == ["pin", "snapshot", "keep-objects"]
    assert "verdict sound: because sound" in caplog.messages
    assert rig.starts_after(TIMES.repeat_seconds, "verify")


def test_worse_verdict_at_rest_triggers_only_a_snapshot(start) -> None:
    rig = start(STEADY)
    verify(rig, WORSE)
    assert (rig.trial.judged, rig.snapshots.stale, rig.later()) == (WORSE, False, ["snapshot"])


def test_node_is_verified_sooner_from_the_verdict_that_breaks_it_until_the_one_that_ends_it(start):
    rig = start(STEADY)
    verify(rig, WORSE)
    rig.later()
    assert rig.starts_after(WHILE_BROKEN, "verify")
    end(rig, SOUND)
    rig.later()
    assert rig.starts_after(TIMES.repeat_seconds, "verify")


def test_broken_node_that_rolls_back_is_not_verified_sooner(start) -> None:
    rig = start(LEAVING)
    verify(rig, WORSE)
    rig.later()
    assert rig.trial.broken
    assert "verify" not in rig.later(WHILE_BROKEN)


@pytest.mark.parametrize("later", [WORSE, UNSURE])
def test_last_sound_verdict_stays_stored_after_another_outcome(start, later) -> None:
    rig = resting(start)
    verify(rig, later)
    assert verdict_records.LAST_SOUND.load(rig.host) == judged(SOUND)


def resting(start) -> Rig:
    rig: Rig = start(STEADY)
    rig.runner.next_boot = next_boot_of(GOOD, GOOD, changes=())
    verify(rig, SOUND)
    rig.later()
    return rig


def next_round(rig: Rig, verdict: Verdict = SOUND) -> list[str]:
    assert rig.later(TIMES.repeat_seconds) == ["verify"]
    end(rig, verdict)
    return rig.later()


def test_quiet_node_takes_a_snapshot_after_every_third_verdict(start) -> None:
    rig = resting(start)
    assert [next_round(rig) for _ in range(6)] == 2 * [[], [], ["snapshot", "keep-objects"]]


def test_each_request_trouble_or_new_verdict_is_followed_by_a_snapshot(start) -> None:
    rig = resting(start)
    rig.judging.verifications.request()
    assert "snapshot" in next_round(rig)
    assert "snapshot" in next_round(rig, WORSE)
    assert "snapshot" in next_round(rig)
    assert next_round(rig) == []
    rig.publisher.set_trouble("known-good", "it is not whole")
    assert "snapshot" in next_round(rig)


def test_next_verification_comes_earlier_if_baseline_could_not_be_learned_yet(start) -> None:
    rig = start(STEADY)
    verdict_records.UNLEARNED.save(
        rig.host, NoBaselineReason(why="the agent is young", seconds=200)
    )
    verify(rig, SOUND)
    assert rig.starts_after(200, "verify")


@pytest.mark.parametrize(("running", "started"), [(GOOD, []), (None, ["snapshot"])])
def test_package_run_delays_the_snapshot_only_if_the_running_boot_set_is_known(
    start, running, started
) -> None:
    rig = start(replace(STEADY, running=running))
    rig.begin_package_run()
    rig.snapshots.process_hook_notes()
    verify(rig, UNSURE)
    assert rig.later() == started


@pytest.mark.parametrize(("trial", "started"), [(STEADY, []), (TRYING, ["verify"])])
def test_package_run_delays_a_repeated_verification_only_at_rest(start, trial, started) -> None:
    rig = start(replace(trial, judged=UNSURE))
    rig.begin_package_run()
    rig.snapshots.process_hook_notes()
    rig.judging.verifications.request()
    assert rig.later() == started


def test_boot_duration_is_measured_until_first_verdict(start) -> None:
    rig = start(STEADY)
    verify(rig, UNSURE)
    rig.later()
    rig.set_uptime(700)
    verify(rig, UNSURE)
    assert duration_and_counter_records.BOOT_DURATION.load(rig.host) == 105


def test_verdict_is_recorded_even_if_boot_duration_is_unknown(start, caplog) -> None:
    rig = start(STEADY)
    rig.bus.before_kernel = None
    verify(rig, SOUND)
    assert rig.trial.judged == SOUND
    assert "not known how long this boot took: systemd does not answer" in caplog.messages


# --- results that do not count


def test_dead_worker_is_restarted_before_the_deadline(start) -> None:
    rig = start(TRYING)
    rig.set_uptime(TIMES.deadline_seconds - 1)
    rig.leave_trouble("verify", ConfigError("contract.toml:3"))
    verify(rig, WORSE, "failed")
    assert (rig.trial, verdict_records.JUDGEMENT.load(rig.host)) == (TRYING, None)
    assert rig.troubles == {"verify": "contract.toml:3"}
    assert rig.starts_after(SHORTEST_PAUSE, "verify")
    end(rig, SOUND)
    assert rig.troubles == {}


def test_dead_worker_after_the_deadline_makes_the_verdict_unsure(start) -> None:
    rig = start(TRYING)
    rig.set_uptime(TIMES.deadline_seconds)
    rig.leave_trouble("verify", ConfigError("contract.toml:3"))
    verify(rig, None, "failed")
    assert rig.trial.judged.outcome is Outcome.UNSURE
    assert rig.trial.judged.reasons == ("this boot was not judged: contract.toml:3",)
    assert (rig.trial.condemned[-1].in_doubt, rig.bus.reboots) == (True, [1])


def test_corrupt_judgement_record_gives_unsure_verdict(start) -> None:
    rig = start(STEADY)
    write(rig.root, verdict_records.JUDGEMENT, "{")
    verify(rig, None)
    assert rig.trial.judged.outcome is Outcome.UNSURE


def test_verdict_is_unsure_if_verification_is_cancelled_twice_in_a_row(start) -> None:
    rig, outcomes = start(replace(STEADY, judged=SOUND)), []
    for result in (CANCELED, "done", CANCELED, CANCELED):
        rig.later()
        verify(rig, SOUND, result)
        outcomes.append(rig.trial.judged.outcome)
    assert outcomes == [Outcome.SOUND, Outcome.SOUND, Outcome.SOUND, Outcome.UNSURE]


def test_one_failed_and_one_cancelled_verification_give_no_verdict_yet(start) -> None:
    rig = start(TRYING)
    for result in ("failed", CANCELED):
        verify(rig, None, result)
    assert rig.trial.judged is None
    rig.set_uptime(TIMES.deadline_seconds)
    verify(rig, None, "failed")
    assert rig.trial.judged.outcome is Outcome.UNSURE


def test_worse_verdict_during_shutdown_is_ignored(start, caplog) -> None:
    rig = start(TRYING)
    rig.bus.leaving = True
    verify(rig, WORSE)
    assert rig.trial == TRYING
    assert "the system goes down: what was being verified is not judged" in caplog.messages


@pytest.mark.parametrize("leaving", [True, False])
def test_only_a_shutdown_leaves_the_last_verdict_stored(start, leaving) -> None:
    rig = start(TRYING)
    verify(rig, SOUND)
    rig.bus.leaving = leaving
    rig.later()
    verify(rig, None, CANCELED)
    stored = verdict_records.JUDGEMENT.load(rig.host)
    assert (stored and stored.verdict) == (SOUND if leaving else None)


@pytest.mark.parametrize("trial", [TRYING, replace(WAITING, boot=LATER, judged=SOUND)])
def test_shutdown_stores_no_verdict_that_this_boot_did_not_get(start, trial) -> None:
    rig = start(trial)
    rig.bus.leaving = True
    verify(rig, WORSE)
    assert verdict_records.JUDGEMENT.load(rig.host) is None


def test_last_verdict_replaces_one_that_saw_the_shutdown(start) -> None:
    rig = start(replace(STEADY, judged=SOUND))
    rig.bus.leaving = True
    verify(rig, WORSE)
    assert verdict_records.JUDGEMENT.load(rig.host).verdict == SOUND


def test_sound_verdict_during_shutdown_blesses_candidate(start) -> None:
    rig = start(TRYING)
    rig.bus.leaving = True
    verify(rig, SOUND)
    assert rig.trial.known_good == NEW.boot_set


def test_verification_from_before_the_trial_is_repeated_at_once(start, caplog) -> None:
    rig = start(replace(WAITING, boot=LATER))
    begin(rig)
    rig.identify(next_boot_of(NEW, NEW))
    end(rig, SOUND)
    assert (rig.trial.phase, verdict_records.JUDGEMENT.load(rig.host)) == (Phase.TRIAL, None)
    assert rig.later() == ["verify"]
    assert "what runs was not known when this verification began: once more" in caplog.messages


def test_verification_started_by_previous_daemon_is_repeated(start) -> None:
    rig = start(TRYING)
    rig.bus.running = {"verify"}
    rig.judging.verifications.request()
    assert rig.later() == []
    end(rig, SOUND)
    assert (rig.trial.phase, rig.later()) == (Phase.TRIAL, ["verify"])


# --- when it starts


def end_node_worker(rig: Rig, *, answered: bool) -> None:
    rig.runner.node.worker.on_end("done" if answered else "failed")


def test_verification_at_rest_is_repeated_once_the_running_boot_set_is_known(start) -> None:
    rig = start(replace(STEADY, boot=LATER))
    verify(rig, SOUND)
    assert "verify" not in rig.later()
    rig.identify(next_boot_of(GOOD, GOOD))
    assert rig.later() == ["verify"]


@pytest.mark.parametrize(
    ("verdict", "answers", "is_repeated"),
    [
        (WORSE, (False, True), True),
        (SOUND, (False, True), False),
        (WORSE, (True, True), False),
        (WORSE, (False, False), False),
    ],
)
def test_unsound_boot_is_verified_again_when_the_api_server_is_back(
    start, caplog, verdict, answers, is_repeated
) -> None:
    rig = start(replace(STEADY, judged=verdict))
    for answered in answers:
        end_node_worker(rig, answered=answered)
    assert ("the API server answers again" in caplog.text) is is_repeated
    assert rig.later() == (["verify"] if is_repeated else [])


def test_running_verification_is_not_repeated_when_the_api_server_is_back(start) -> None:
    rig = start(replace(STEADY, judged=WORSE))
    begin(rig)
    for answered in (False, True):
        end_node_worker(rig, answered=answered)
    rig.later()
    end(rig, WORSE)
    assert "verify" not in rig.later()


def test_first_verification_waits_for_startup_without_delaying_verdict(start) -> None:
    rig = start(STEADY)
    rig.bus.starting = True
    rig.set_uptime(5)
    rig.judging.verifications.request_first()
    assert rig.starts_after(TIMES.minimum_settle_seconds - TIMES.settle_seconds - 5, "verify")


@pytest.mark.parametrize(("starting", "running"), [(False, set()), (True, {"boot-check"})])
def test_first_verification_is_immediate_if_startup_is_done_or_boot_check_runs(
    start, starting, running
) -> None:
    rig = start(STEADY)
    rig.bus.starting, rig.bus.running = starting, running
    rig.set_uptime(5)
    rig.judging.verifications.request_first()
    assert rig.later() == ["verify"]
