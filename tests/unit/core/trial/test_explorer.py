"""No accident leads where nobody may be, and the explorer would say so if one did.

Run with `pytest -s` to see how many worlds there are; TRIALBOOT_EXPLORE_DEPTH goes deeper.
"""

import json
from collections.abc import Callable, Iterator, Mapping
from dataclasses import replace
from typing import Any, Final

import pytest

from tests.mutation.mutants import mutants_of
from tests.unit.core.trial import model
from tests.unit.core.trial.explorer import DEPTH, Explorer
from tests.unit.core.trial.firmware_model import FirmwareModel
from tests.unit.core.trial.fleet_model import FleetModel
from tests.unit.core.trial.probation_model import ProbationModel
from tests.unit.core.trial.world import Family
from trialboot.cluster import cordon
from trialboot.core.record_codec import parse_record, to_json_value
from trialboot.core.rollout import armed_update, turn_at_shutdown
from trialboot.core.trial.actions import SecureRollback
from trialboot.core.trial.queries import boot_marker_evidence
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine import (
    after_boot,
    arm_update,
    boot_loader_actions,
    drill,
    failure_list,
    probation,
    probation_one_shot,
    second_trial,
    transitions,
    trial_end,
)
from trialboot.core.update import update

pytestmark = pytest.mark.deep


def test_no_explored_fault_sequence_violates_an_invariant() -> None:
    explorer = Explorer()
    explorer.explore(DEPTH)
    seen = explorer.summary(DEPTH)
    print(seen)
    for decision in explorer.model.shelf.decisions:
        assert parse_record(Decision, json.loads(json.dumps(to_json_value(decision)))) == decision
    assert not explorer.broken, f"{seen}\n{explorer.told()}"


def test_no_explored_fleet_sequence_tries_candidate_without_permission() -> None:
    explorer = Explorer(model=FleetModel())
    explorer.explore(DEPTH - 2)
    seen = explorer.summary(DEPTH - 2)
    print(seen)
    assert not explorer.broken, f"{seen}\n{explorer.told()}"


def test_no_fault_sequence_on_probation_violates_an_invariant() -> None:
    explorer = Explorer(model=ProbationModel())
    explorer.explore(DEPTH - 1)
    seen = explorer.summary(DEPTH - 1)
    print(seen)
    for decision in explorer.model.shelf.decisions:
        assert parse_record(Decision, json.loads(json.dumps(to_json_value(decision)))) == decision
    assert not explorer.broken, f"{seen}\n{explorer.told()}"


def test_no_fault_sequence_with_bad_firmware_violates_an_invariant() -> None:
    explorer = Explorer(model=FirmwareModel())
    explorer.explore(DEPTH - 3)
    seen = explorer.summary(DEPTH - 3)
    print(seen)
    assert not explorer.broken, f"{seen}\n{explorer.told()}"


# --- a wrong law is found out -------------------------------------------------------------------

NEAR: Final = 4
LAW: Final = (
    transitions,
    after_boot,
    arm_update,
    second_trial,
    failure_list,
    update,
    drill,
    trial_end,
    boot_marker_evidence,
    armed_update,
    turn_at_shutdown,
    cordon,
    probation_one_shot,
    boot_loader_actions,
    probation,
)
MUTANTS: Final = {mutant.name: mutant for module in LAW for mutant in mutants_of(module)}
CONDEMNED_ONCE: Final = (
    "isinstance(once, BootSetWithEntry) and find_stopping_failure(trial.condemned, once)"
)
WRONG: Final = {
    Family.LIFE: {
        "a human's choice of the known-good condemns the candidate": (
            "after_boot._on_candidate_one_shot_gone: event.instead == PICKED -> False"
        ),
        "whatever a human picks is on trial": (
            "after_boot._on_boot_while_armed: not _is_armed_candidate_running(trial, event, "
            "running) -> False"
        ),
        "a candidate that was armed is taken for a human's choice": (
            "after_boot._on_boot_while_armed: not _is_armed_candidate_running(trial, event, "
            "running) -> True"
        ),
        "the failure of a one-shot that still waits is held against it": (
            "after_boot._on_known_good_booted_instead: _is_own_one_shot_pending(trial, event) and "
            "untold -> False"
        ),
        "a one-shot is set anew under what may have consumed it": (
            "boot_loader_actions.why_one_shot_is_wrong: not isinstance(event, SnapshotTaken) or "
            "(desired and trial.running is None) -> not isinstance(event, SnapshotTaken)"
        ),
        "a condemned boot set is tried again": (
            "arm_update._on_snapshot_at_rest: trial.hold or "
            "find_stopping_failure(trial.condemned, "
            "wanted) -> trial.hold"
        ),
        "what this host cannot try is tried": (
            "arm_update._on_snapshot_at_rest: list_reasons_not_to_try(trial, wanted) -> False"
        ),
        "a verdict on another boot counts": (
            "trial_end.on_verdict: event.boot != trial.boot -> False"
        ),
        "the generation before the known-good is given up while a trial is on": (
            "trial_end.on_boot_partition_full: not policy.armed or trial.phase not in AT_REST or "
            "before is None -> not policy.armed or before is None"
        ),
        "what runs, or the record still names, is given up": (
            "trial_end.on_boot_partition_full: before.fingerprint != event.fingerprint or before "
            "in needed -> before.fingerprint != event.fingerprint"
        ),
        "a candidate on trial that went down goes on": (
            "after_boot._on_boot_during_trial: candidate and running.boot_set.fingerprint == "
            "candidate.boot_set.fingerprint -> True"
        ),
    },
    Family.OTHERS: {
        "a stray one-shot to a condemned boot set is left alone": (
            f"boot_loader_actions.why_one_shot_is_wrong: {CONDEMNED_ONCE} -> False"
        ),
        "a default that somebody else set is left alone": (
            "transitions._on_known_good_damaged: not (policy.armed or trial.delayed_handback) or "
            "good is None or (not event.why) -> True"
        ),
        "a change is armed over somebody's one-shot": (
            "arm_update._on_snapshot_at_rest: (once := "
            "find_foreign_one_shot(trial, event)) -> False"
        ),
        "a candidate stays armed beside somebody's one-shot": (
            "arm_update._on_snapshot_while_armed: (once := find_foreign_one_shot(trial, event)) ->"
            " False"
        ),
        "our own one-shot is taken for somebody's": (
            "boot_loader_actions.find_foreign_one_shot: as_wanted "
            "or is_own_one_shot(trial, once) or "
            "find_stopping_failure(trial.condemned, once) -> as_wanted "
            "or find_stopping_failure(trial.condemned,"
            " once)"
        ),
        "observe mode takes somebody's one-shot back": (
            "boot_loader_actions.with_loader_actions: () if "
            "find_foreign_one_shot(before, event) else "
            "(ForgetOnce(),) -> (ForgetOnce(),)"
        ),
        "somebody's one-shot is taken for ours": (
            "after_boot._is_own_one_shot_pending: event.once_pending and (not isinstance(once, "
            "BootSetWithEntry) or is_own_one_shot(trial, once)) -> event.once_pending"
        ),
    },
    Family.WISHES: {
        "the word go-alone is for each candidate from then on": (
            "arm_update._arm_candidate: trial.alone == "
            "wanted.boot_set.fingerprint -> trial.alone != "
            "wanted.boot_set.fingerprint"
        ),
        "a power cut during a roll-back leaves the default on what was rolled back": (
            "boot_loader_actions.with_loader_actions: () if default == "
            "desired_loader_state(before).default "
            "else (PinKnownGood(default),) -> ()"
        ),
    },
    Family.CNI: {
        "a boot set is tried twice with the same programs": (
            "update.find_changed_dependency: each not in tried -> each in tried"
        ),
        "it is forgotten for which programs a boot set was cured": (
            "failure_list.add_failure: (*same, *failed.blame.depends_on) -> "
            "(*failed.blame.depends_on,)"
        ),
    },
    Family.FORGETS: {
        "a candidate whose one-shot the firmware has lost is condemned": (
            "after_boot._on_candidate_one_shot_gone: event.unproven -> False"
        ),
    },
    Family.UPDATES: {
        "a candidate whose boot an offline update had is condemned": (
            "after_boot._on_candidate_one_shot_gone: event.needed_by -> False"
        ),
    },
    Family.DRILL: {
        "the boot after it does not end a drill": (
            "after_boot._dispatch_boot_by_phase: trial.drill -> False"
        ),
        "a drill that is called off still boots": (
            "boot_loader_actions._plan: (ForgetOnce(),) if is_unwanted else () -> ()"
        ),
    },
    Family.CUT_OFF: {
        "no verdict ends a boot without a network": (
            "trial_end.on_verdict: is_network_drill_active(trial) -> False"
        ),
        "calling the drill off leaves it without a network": (
            "drill.on_cancel_requested: is_network_drill_active(trial) -> False"
        ),
        "any boot after the failure counts as cut off": (
            "drill.is_network_drill_boot: event.failed == event.boot -> event.failed != event.boot"
        ),
    },
    Family.UNLEARNED: {
        "a change is tried although there is no contract": (
            "arm_update._on_snapshot_at_rest: list_reasons_not_to_try(trial, wanted) -> False"
        ),
        "a candidate stays armed although the contract is lost": (
            "arm_update._on_snapshot_while_armed: list_reasons_not_to_try(trial, wanted) -> False"
        ),
    },
    Family.PERSON: {
        "a sound verdict uncordons a node that a person has drained": (
            "cordon.decide_cordon_patch: drained and is_cordoned_by_us(node) -> False"
        ),
    },
    Family.OUTAGE: {
        "a fault that the known-good shares is laid to the change": (
            "trial_end._on_worse_verdict_after_rollback: candidates and candidates <= own -> False"
        ),
        "a change with a fault of its own is excused by a shared one": (
            "trial_end._on_worse_verdict_after_rollback: candidates and candidates <= own -> True"
        ),
        "a fault of the cluster strands the node": (
            "trial_end._on_worse_verdict_after_rollback: does_work_fail(verdict) -> True"
        ),
        "a node that is broken on both boots gets pods": (
            "trial_end._on_worse_verdict_after_rollback: does_work_fail(verdict) -> False"
        ),
    },
    Family.INCONCLUSIVE: {
        "each inconclusive failure is the first": (
            "second_trial.limit_second_trials: replace(failed, in_doubt=False) "
            "if is_second else failed -> failed"
        ),
        "no pause ever ends": (
            "second_trial.allow_second_trial_if_due: failed is None or not failed.in_doubt or "
            "does_known_good_still_share_fault(trial, failed) -> True"
        ),
    },
    Family.LOST: {
        "each boot relies on what the last shutdown saw, and not only the first": (
            "boot_marker_evidence.why_default_unconfirmed_at_shutdown: "
            "set(marked) != {boot} -> False"
        ),
        "no boot relies on it, and a bad candidate stays": (
            "boot_marker_evidence.why_default_unconfirmed_at_shutdown: "
            "set(marked) != {boot} -> True"
        ),
    },
}
"""What is wrong -> the mutant, by the family in whose worlds it has to break a law."""


def _rows(table: Mapping[Family, Mapping[str, str]]) -> list[Any]:
    return [
        pytest.param(family, mutant, id=words)
        for family, wrong in table.items()
        for words, mutant in wrong.items()
    ]


class _OneFamily(model.Model):
    """Only the worlds of one family: they are few."""

    def __init__(self, family: Family) -> None:
        super().__init__()
        self.family = family

    def roots(self) -> Iterator[model.Step]:
        yield from self._family(self.family)


@pytest.mark.parametrize(("family", "mutant"), _rows(WRONG))
def test_explorer_catches_state_machine_mutant_with_short_trace(
    family: Family, mutant: str
) -> None:
    with MUTANTS[mutant].alive():
        assert _broken(family)


def _broken(family: Family = Family.LIFE) -> dict[str, list[str]]:
    explorer = Explorer(model=_OneFamily(family))
    explorer.explore(NEAR if family is Family.LIFE else NEAR + 1, stop_early=True)
    for story in explorer.broken.values():
        assert 1 <= len(story) <= NEAR + 9, "the shortest story, and what calm makes of it"
    return explorer.broken


ON_PROBATION: Final = {
    "unbootable: the loader's default does not come up": (
        "probation_one_shot.end_probation_or_its_one_shot: "
        "is_previous_known_good_running(trial) -> False"
    ),
    "lost: the record does not name what is pinned": (
        "boot_loader_actions._plan: (BootOnce(once.entry), *move) -> (BootOnce(once.entry),)"
    ),
    "loop: a node stays on a kernel that crashes in each boot": (
        "probation.update_probation_on_boot: is_identified and (failure := "
        "_roll_back_failed_probation(trial, event)) -> False"
    ),
    "a power cut alone has failed a change": (
        "probation._roll_back_failed_probation: not has_failed_probation(probation, repeats) -> "
        "has_failed_probation(probation, repeats)"
    ),
    "a node that crashed as often before blames the change": (
        "probation.has_failed_probation: CRASHES + ALLOWANCE * probation.usual_crashes -> CRASHES"
    ),
}
"""The law -> a mutant that has to break it."""


@pytest.mark.parametrize(("law", "mutant"), ON_PROBATION.items())
def test_explorer_catches_mutants_of_probation_code_by_expected_invariant(
    law: str, mutant: str
) -> None:
    explorer = Explorer(model=ProbationModel())
    with MUTANTS[mutant].alive():
        explorer.explore(NEAR - 2)
    assert law in explorer.broken


class _OneFamilyOfFleet(_OneFamily, FleetModel):
    """The same where reboots need permission."""


REBOOTED: Final = {
    Family.LIFE: {
        "a reboot takes what has no permission": (
            "turn_at_shutdown._why_not_permitted: '' if now.answer.permission.is_granted else "
            "now.answer.permission.why -> ''"
        ),
        "a one-shot from before the fleet stays in the loader": (
            "turn_at_shutdown.decide_trial_at_shutdown: "
            "OneShotAction.TAKE_BACK if once is not None or "
            "needed else OneShotAction.STAY -> OneShotAction.STAY"
        ),
        "a candidate is condemned because a file is lost": (
            "armed_update.is_awaiting_permission: return asks and (last_turn is None or "
            "last_turn.fingerprint != fingerprint) -> return ()"
        ),
        "a candidate that never came up is tried again": (
            "armed_update.is_awaiting_permission: asks and (last_turn is None or "
            "last_turn.fingerprint != "
            "fingerprint) -> asks"
        ),
        "what is only half decided is tried": (
            "turn_at_shutdown._why_update_must_wait: any((isinstance(action, "
            "PIN_ACTIONS) for action in "
            "now.decision.todo)) -> False"
        ),
    },
    Family.OTHERS: {
        "somebody's one-shot is overwritten": (
            "turn_at_shutdown.decide_trial_at_shutdown: once is not None and (not "
            "is_one_shot_for_update(now.decision.trial, once)) -> False"
        ),
    },
}


@pytest.mark.parametrize(("family", "mutant"), _rows(REBOOTED))
def test_explorer_catches_mutants_of_code_that_checks_fleet_permission(
    family: Family, mutant: str
) -> None:
    explorer = Explorer(model=_OneFamilyOfFleet(family))
    with MUTANTS[mutant].alive():
        explorer.explore(NEAR - 1, stop_early=True)
    assert explorer.broken


def test_explorer_catches_permission_reused_for_other_boot_set() -> None:
    """It takes boot sets that share a menu entry, which no family has."""
    explorer = Explorer(model=FleetModel())
    name = (
        "turn_at_shutdown._why_update_files_may_differ: '' if "
        "is_same else 'its files have changed "
        "since it was armed' -> ''"
    )
    with MUTANTS[name].alive():
        explorer.explore(NEAR - 1, stop_early=True)
    assert explorer.broken


def _unsecured(right: Callable[..., Decision]) -> Callable[..., Decision]:
    def wrong(*given: Any) -> Decision:
        decision = right(*given)
        todo = tuple(action for action in decision.todo if not isinstance(action, SecureRollback))
        return replace(decision, todo=todo)

    return wrong


def test_explorer_catches_rollback_that_does_not_verify_the_known_good(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(
        transitions, "with_loader_actions", _unsecured(transitions.with_loader_actions)
    )
    assert any(law.startswith("unbootable:") for law in _broken())


@pytest.mark.parametrize("held", [True, False])
def test_explorer_catches_always_or_never_executing_unsaved_decisions(
    monkeypatch: pytest.MonkeyPatch, *, held: bool
) -> None:
    monkeypatch.setattr(model, "may_execute_unsaved_decision", lambda *_: held)
    assert _broken(Family.DISK)
