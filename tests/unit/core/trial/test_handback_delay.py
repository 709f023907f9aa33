"""A disarmed host gets its boot loader back, unless it would then boot what has failed."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import probations, updates
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    AT,
    BLIND,
    GIVEN_BACK,
    GOOD,
    INCONCLUSIVE,
    LACKING,
    LEAVING,
    NEW,
    OTHER,
    RECOVERED,
    RETRY,
    SOUND,
    STEADY,
    TRYING,
    UNSURE,
    WAITING,
    WORSE,
    condemned,
    last_line,
    seen,
    todo_of,
    with_other_firmware,
)
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import KnownGoodComparison, Phase
from trialboot.core.trial.actions import BootOnce, PinKnownGood, Repair
from trialboot.core.trial.events import Allowed, Damaged
from trialboot.core.trial.execution.armed_mode import is_daemon_armed, may_run_pin_worker
from trialboot.core.trial.queries.wait_reasons import WaitKind, list_reasons_why_update_waits
from trialboot.core.trial.state import Decision, LoaderState, Trial, desired_loader_state
from trialboot.core.trial.state_machine.operator_requests import why_request_refused
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import (
    BootSetWithEntry,
    HandbackFacts,
    Hold,
    KnownGoodComparisonState,
)
from trialboot.core.trial.trial_settings import TrialSettings

OBSERVING, ARMED = TrialSettings(armed=False), TrialSettings(armed=True)
NONE, FORCED = HandbackFacts(), HandbackFacts(is_forced=True)
STOPPED = HandbackFacts(stopped=NEW.boot_set.fingerprint)
FIRMWARE = HandbackFacts(held_firmware=("ice.pkg",))
REBUILT = with_other_firmware(NEW)
RECALLED = step(probations.BLESSED, probations.RECALL, ARMED).trial
KERNEL = updates.update(updates.KERNEL)
NEW_CNI = updates.update(updates.KERNEL, cni=2)
TRIED_AGAIN = updates.after(updates.rolled_back(KERNEL, updates.failing("agents")), seen(NEW_CNI))
BAD_FIRMWARE = updates.rolled_back(updates.update(updates.NIC))
SAME_FAULT = KnownGoodComparisonState(result=KnownGoodComparison.NODE)
SHARED = replace(condemned(NEW), comparison=SAME_FAULT)
BAD_PAIR = updates.rolled_back(updates.update(updates.KERNEL, updates.NIC))


def disarm(
    trial: Trial, wanted: BootSetWithEntry | Unknown = NEW, facts: HandbackFacts = NONE
) -> Decision:
    return step(trial, replace(seen(wanted), handback=facts), OBSERVING)


DELAYED = disarm(RECOVERED).trial


@pytest.mark.parametrize(
    ("trial", "wanted", "facts", "why"),
    [
        (RECOVERED, NEW, NONE, "which has failed here: bad"),
        (RECOVERED, REBUILT, NONE, "which has failed here"),
        (RECOVERED, BLIND, NONE, "may load"),
        (replace(LEAVING, cordon=True), NEW, NONE, "which has failed here"),
        (replace(WAITING, forgiven=(INCONCLUSIVE,)), NEW, NONE, "which did not pass here"),
        (TRIED_AGAIN, NEW_CNI, NONE, "which has failed here"),
        (BAD_FIRMWARE, updates.update(updates.NIC, updates.KERNEL), NONE, "an earlier update"),
        (BAD_PAIR, updates.update(updates.NIC), NONE, "an earlier update"),
        (replace(TRYING, judged=WORSE), NEW, NONE, "did not pass here: because worse"),
        (replace(TRYING, judged=UNSURE), BLIND, NONE, "did not pass here: because unsure"),
        (RECALLED, probations.NEW, NONE, "which was recalled"),
        (STEADY, LACKING, NONE, "failed a pre-check: ice is missing"),
        (WAITING, NEW, STOPPED, "has failed on another node"),
        (STEADY, GOOD, FIRMWARE, "the installed ice.pkg"),
        (replace(WAITING, hold=Hold(at=AT, why="freeze")), NEW, FIRMWARE, "the installed ice.pkg"),
    ],
)
def test_only_the_known_good_default_stays_while_the_own_one_has_failed(
    trial: Trial, wanted: BootSetWithEntry | Unknown, facts: HandbackFacts, why: str
) -> None:
    decision = disarm(trial, wanted, facts)
    after = decision.trial
    assert after.delayed_handback
    assert why in after.delayed_handback.why
    assert desired_loader_state(after) == LoaderState(trial.known_good)
    forget = {Phase.ARMED: "ForgetOnce, ", Phase.TRIAL: "ForgetOnce spent, "}.get(trial.phase, "")
    assert todo_of(decision) == f"{forget}uncordon"
    assert (after.phase, after.wants_reboot, after.hold) == (Phase.STEADY, "", None)
    assert disarm(after, wanted, replace(facts, stopped=None)) == Decision(trial=after)
    assert disarm(after, BLIND).trial.delayed_handback
    assert todo_of(disarm(after, OTHER)) == GIVEN_BACK
    assert todo_of(disarm(after, wanted, replace(facts, is_forced=True))) == GIVEN_BACK


@pytest.mark.parametrize(
    ("trial", "wanted", "facts"),
    [
        (WAITING, NEW, NONE),
        (WAITING, BLIND, NONE),
        (TRYING, NEW, NONE),
        (replace(TRYING, judged=SOUND), NEW, NONE),
        (RECOVERED, GOOD, NONE),
        (BAD_PAIR, updates.update(updates.GPU), NONE),
        (RECOVERED, with_other_firmware(GOOD), NONE),
        (replace(RECOVERED, condemned=(SHARED,)), NEW, NONE),
        (step(RECOVERED, RETRY, OBSERVING).trial, NEW, NONE),
        (step(TRIED_AGAIN, RETRY, OBSERVING).trial, NEW_CNI, NONE),
        (replace(STEADY, allowed=(NEW.boot_set.fingerprint,)), LACKING, NONE),
        (flat_replace(WAITING, alone=NEW.boot_set.fingerprint), NEW, STOPPED),
        (flat_replace(WAITING, candidate=OTHER), OTHER, STOPPED),
        (probations.GUARDED, probations.NEW, NONE),
    ],
)
def test_boot_loader_is_given_back_at_once_if_nothing_in_the_own_default_has_failed(
    trial: Trial, wanted: BootSetWithEntry | Unknown, facts: HandbackFacts
) -> None:
    assert todo_of(disarm(trial, wanted, facts)) == GIVEN_BACK


def test_kernel_that_failed_elsewhere_stays_out_after_its_initrd_is_rebuilt() -> None:
    assert disarm(disarm(WAITING, NEW, STOPPED).trial, REBUILT).trial.delayed_handback


def test_host_that_has_its_boot_loader_is_never_pinned_for_a_failure() -> None:
    assert disarm(flat_replace(RECOVERED, pinned=False)).todo == ()


def test_guard_of_a_probation_ends_with_the_boot_set_that_runs_as_the_default() -> None:
    on_new = disarm(probations.GUARDED, probations.NEW, FIRMWARE)
    assert todo_of(on_new) == "ForgetOnce, PinKnownGood new, uncordon"
    on_old = disarm(probations.DISPLACED, probations.NEW, FIRMWARE)
    assert todo_of(on_old) == "ForgetOnce, uncordon"
    assert desired_loader_state(on_old.trial) == LoaderState(probations.OLD.boot_set)


def test_one_shot_for_what_has_failed_is_deleted_with_a_word() -> None:
    decision = step(DELAYED, seen(NEW, NEW), OBSERVING)
    assert todo_of(decision) == "ForgetOnce"
    assert "deleted" in last_line(decision)


def test_known_good_that_stays_the_default_is_repaired_but_nothing_is_tried() -> None:
    assert todo_of(step(DELAYED, Damaged(at=AT, why=("gone",)), OBSERVING)) == "Repair good"
    pins = (PinKnownGood(GOOD.boot_set), Repair(GOOD.boot_set))
    assert may_run_pin_worker(pins, armed=False, stays_pinned=True)
    assert not may_run_pin_worker(pins, armed=False)
    assert not may_run_pin_worker((BootOnce(NEW.entry),), armed=False, stays_pinned=True)


def test_no_request_for_a_trial_lets_such_a_host_boot_a_failure_without_one() -> None:
    for request in (RETRY, Allowed(at=AT)):
        assert "without a trial" in why_request_refused(DELAYED, request, OBSERVING)
        assert not why_request_refused(DELAYED, request, ARMED)
        assert not why_request_refused(STEADY, request, OBSERVING)


def test_accepted_losses_withdraw_the_failure_of_such_a_host() -> None:
    accepted = replace(RETRY, only=NEW.boot_set.fingerprint)
    assert not why_request_refused(DELAYED, accepted, OBSERVING)
    assert todo_of(disarm(step(DELAYED, accepted, OBSERVING).trial)) == GIVEN_BACK


def test_only_the_operator_arms_such_a_host_again() -> None:
    assert not is_daemon_armed(DELAYED, None, says_armed=False, has_mode=False)
    assert step(DELAYED, seen(NEW), ARMED).trial.is_of_armed_host


def test_update_of_such_a_host_is_promised_no_second_trial() -> None:
    trial = disarm(replace(RECOVERED, condemned=(INCONCLUSIVE,))).trial
    assert [x.kind for x in list_reasons_why_update_waits(trial, NEW)] == [WaitKind.DISARMED]
