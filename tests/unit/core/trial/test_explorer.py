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
from tests.unit.core.trial.fleet_model import FleetModel
from tests.unit.core.trial.probation_model import ProbationModel
from tests.unit.core.trial.world import Family
from trialboot.cluster import cordon
from trialboot.core.gate import armed, turn
from trialboot.core.record import parse, plain
from trialboot.core.trial import (
    arming,
    booting,
    drill,
    ending,
    guard,
    machine,
    marks,
    probation,
    retry_after_cni_change,
)
from trialboot.core.trial.actions import Secure
from trialboot.core.trial.values import Decision

pytestmark = pytest.mark.deep


def test_no_accident_leads_where_nobody_may_be() -> None:
    explorer = Explorer()
    explorer.explore(DEPTH)
    seen = explorer.summary(DEPTH)
    print(seen)
    for decision in explorer.model.shelf.decisions:
        assert parse(Decision, json.loads(json.dumps(plain(decision)))) == decision
    assert not explorer.broken, f"{seen}\n{explorer.told()}"


def test_no_reboot_tries_a_candidate_that_has_no_permission() -> None:
    explorer = Explorer(model=FleetModel())
    explorer.explore(DEPTH - 2)
    seen = explorer.summary(DEPTH - 2)
    print(seen)
    assert not explorer.broken, f"{seen}\n{explorer.told()}"


def test_no_accident_on_probation_breaks_a_law() -> None:
    explorer = Explorer(model=ProbationModel())
    explorer.explore(DEPTH - 1)
    seen = explorer.summary(DEPTH - 1)
    print(seen)
    for decision in explorer.model.shelf.decisions:
        assert parse(Decision, json.loads(json.dumps(plain(decision)))) == decision
    assert not explorer.broken, f"{seen}\n{explorer.told()}"


# --- a wrong law is found out -------------------------------------------------------------------

NEAR: Final = 4
LAW: Final = (
    machine,
    booting,
    arming,
    retry_after_cni_change,
    drill,
    ending,
    marks,
    armed,
    turn,
    cordon,
    guard,
    probation,
)
MUTANTS: Final = {mutant.name: mutant for module in LAW for mutant in mutants_of(module)}
CONDEMNED_ONCE: Final = "isinstance(once, Choice) and is_condemned(trial, once.boot_set)"
CURES: Final = (
    "retry_after_cni_change._helps: "
    "programs not in failed.programs and 0 < len(failed.programs) < MAX_CURES"
)
WRONG: Final = {
    Family.LIFE: {
        "a human's choice of the known-good condemns the candidate": (
            "booting._once_is_gone: event.instead == PICKED -> False"
        ),
        "whatever a human picks is on trial": (
            "booting._booted_armed: not _is_armed(trial, event, running) -> False"
        ),
        "a candidate that was armed is taken for a human's choice": (
            "booting._booted_armed: not _is_armed(trial, event, running) -> True"
        ),
        "the failure of a one-shot that still waits is held against it": (
            "booting._booted_past: _still_waits(trial, event) and untold -> False"
        ),
        "a one-shot is set anew under what may have consumed it": (
            "arming._with_right_once: candidate and trial.running is None -> False"
        ),
        "a condemned boot set is tried again": (
            "arming._seen_at_rest: trial.hold or is_condemned(trial, wanted.boot_set) -> "
            "trial.hold"
        ),
        "what this host cannot try is tried": (
            "arming._seen_at_rest: _is_refused(trial, wanted) -> False"
        ),
        "a verdict on another boot counts": "ending.judged: event.boot != trial.boot -> False",
        "the generation before the known-good is given up while a trial is on": (
            "ending.boot_partition_full: not policy.armed or trial.phase not in AT_REST or "
            "before is None -> not policy.armed or before is None"
        ),
        "what runs, or the record still names, is given up": (
            "ending.boot_partition_full: before.fingerprint != event.fingerprint or "
            "before in needed -> before.fingerprint != event.fingerprint"
        ),
        "a candidate on trial that went down goes on": (
            "booting._booted_trial: candidate and running.boot_set.fingerprint == "
            "candidate.boot_set.fingerprint -> True"
        ),
    },
    Family.OTHERS: {
        "a stray one-shot to a condemned boot set is left alone": (
            f"arming._with_right_once: {CONDEMNED_ONCE} -> False"
        ),
        "a default that somebody else set is left alone": (
            "machine._damaged: not policy.armed or good is None or (not trial.pinned) or "
            "(not event.why) -> True"
        ),
        "a change is armed over somebody's one-shot": (
            "arming._seen_at_rest: (once := _foreign_one_shot(trial, event)) -> False"
        ),
        "a candidate stays armed beside somebody's one-shot": (
            "arming._seen_armed: (once := _foreign_one_shot(trial, event)) -> False"
        ),
        "our own one-shot is taken for somebody's": (
            "arming._foreign_one_shot: as_wanted or is_ours(trial, once) or is_condemned(trial, "
            "once.boot_set) -> as_wanted or is_condemned(trial, once.boot_set)"
        ),
        "observe mode takes somebody's one-shot back": (
            "arming._given_back: () if _foreign_one_shot(trial, event) else (ForgetOnce(),) -> "
            "(ForgetOnce(),)"
        ),
        "somebody's one-shot is taken for ours": (
            "booting._still_waits: event.once_pending and (not isinstance(once, Choice) or "
            "is_ours(trial, once)) -> event.once_pending"
        ),
    },
    Family.WISHES: {
        "the word go-alone is for each candidate from then on": (
            "machine._checked: after.alone if needs_no_permission(after) else None -> after.alone"
        ),
    },
    Family.CNI: {
        "a boot set is tried twice with the same programs": (
            f"{CURES} -> 0 < len(failed.programs) < MAX_CURES"
        ),
        "it is forgotten for which programs a boot set was cured": (
            "retry_after_cni_change.with_failure: "
            "(*before, *failed.programs) -> (*failed.programs,)"
        ),
        "what fails for another reason is cured": (f"{CURES} -> programs not in failed.programs"),
    },
    Family.FORGETS: {
        "a candidate whose one-shot the firmware has lost is condemned": (
            "booting._once_is_gone: event.unproven -> False"
        ),
    },
    Family.UPDATES: {
        "a candidate whose boot an offline update had is condemned": (
            "booting._once_is_gone: event.needed_by -> False"
        ),
    },
    Family.DRILL: {
        "the boot after it does not end a drill": "booting._booted_known: trial.drill -> False",
        "a drill that is called off still boots": (
            "drill.call_off: (ForgetOnce(),) if has_one_shot else () -> ()"
        ),
    },
    Family.CUT_OFF: {
        "no verdict ends a boot without a network": "ending.judged: is_cut_off(trial) -> False",
        "calling the drill off leaves it without a network": (
            "drill.called_off: is_cut_off(trial) -> False"
        ),
        "any boot after the failure counts as cut off": (
            "drill.is_cut_off_now: event.failed == event.boot -> event.failed != event.boot"
        ),
    },
    Family.UNLEARNED: {
        "a change is tried although there is no contract": (
            "arming._seen_at_rest: _is_refused(trial, wanted) -> False"
        ),
        "a candidate stays armed although the contract is lost": (
            "arming._seen_armed: _is_refused(trial, wanted) -> False"
        ),
    },
    Family.PERSON: {
        "a sound verdict uncordons a node that a person has drained": (
            "cordon.decide_cordon: drained and is_ours(node) -> False"
        ),
    },
    Family.OUTAGE: {
        "a fault that the known-good shares is laid to the change": (
            "ending._compared: common == candidates -> False"
        ),
        "a change with a fault of its own is excused by a shared one": (
            "ending._compared: common == candidates -> True"
        ),
        "a fault of the cluster strands the node": (
            "ending._compared: not verdict.elsewhere -> True"
        ),
        "a node that is broken on both boots gets pods": (
            "ending._compared: not verdict.elsewhere -> False"
        ),
    },
    Family.LOST: {
        "each boot relies on what the last shutdown saw, and not only the first": (
            "marks.why_not_back: set(marked) != {boot} -> False"
        ),
        "no boot relies on it, and a bad candidate stays": (
            "marks.why_not_back: set(marked) != {boot} -> True"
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
def test_a_wrong_law_is_found_out_with_a_story(family: Family, mutant: str) -> None:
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
        "guard.lowered: runs_previous(trial) -> False"
    ),
    "lost: the record does not name what is pinned": (
        "guard.raised: () if probation.guard else (PinKnownGood(earlier),) -> ()"
    ),
    "loop: a node stays on a kernel that crashes in each boot": (
        "probation.after_boot: is_identified and (failure := _failure(trial, event)) -> False"
    ),
    "a power cut alone has failed a change": (
        "probation._failure: not has_failed(probation) -> has_failed(probation)"
    ),
    "a node that crashed as often before blames the change": (
        "probation.has_failed: CRASHES + ALLOWANCE * probation.usual_crashes -> CRASHES"
    ),
}
"""The law -> a mutant that has to break it."""


@pytest.mark.parametrize(("law", "mutant"), ON_PROBATION.items())
def test_wrong_probation_rule_breaks_its_law(law: str, mutant: str) -> None:
    explorer = Explorer(model=ProbationModel())
    with MUTANTS[mutant].alive():
        explorer.explore(NEAR - 2)
    assert law in explorer.broken


class _OneFamilyOfFleet(_OneFamily, FleetModel):
    """The same where reboots need permission."""


REBOOTED: Final = {
    Family.LIFE: {
        "a reboot takes what has no permission": (
            "turn._against_answer: '' if now.answer.permission.is_given else _told(now.answer) -> "
            "''"
        ),
        "a one-shot from before the fleet stays in the loader": (
            "turn.take_turn: Move.TAKE_BACK if once is not None or needed else Move.STAY -> "
            "Move.STAY"
        ),
        "a candidate is condemned because a file is lost": (
            "armed.still_waits: return asks and (claim is None or claim.fingerprint != "
            "fingerprint) -> return ()"
        ),
        "a candidate that never came up is tried again": (
            "armed.still_waits: asks and (claim is None or claim.fingerprint != fingerprint) -> "
            "asks"
        ),
        "what is only half decided is tried": (
            "turn._why_not: any((isinstance(action, PIN_ACTIONS) for action in "
            "now.decision.todo)) -> False"
        ),
    },
    Family.OTHERS: {
        "somebody's one-shot is overwritten": (
            "turn.take_turn: once is not None and (not boots_ours(now.decision.trial, once)) "
            "-> False"
        ),
    },
}


@pytest.mark.parametrize(("family", "mutant"), _rows(REBOOTED))
def test_a_wrong_law_for_reboots_that_need_permission_is_found_out(
    family: Family, mutant: str
) -> None:
    explorer = Explorer(model=_OneFamilyOfFleet(family))
    with MUTANTS[mutant].alive():
        explorer.explore(NEAR - 1, stop_early=True)
    assert explorer.broken


def test_leave_for_one_boot_set_that_is_used_for_another_is_found_out() -> None:
    """It takes boot sets that share a menu entry, which no family has."""
    explorer = Explorer(model=FleetModel())
    name = (
        "turn._other_files: '' if is_same else 'its files have changed since it was armed' -> ''"
    )
    with MUTANTS[name].alive():
        explorer.explore(NEAR - 1, stop_early=True)
    assert explorer.broken


def _unsecured(right: Callable[..., Decision]) -> Callable[..., Decision]:
    def wrong(*given: Any) -> Decision:
        decision = right(*given)
        todo = tuple(action for action in decision.todo if not isinstance(action, Secure))
        return replace(decision, todo=todo)

    return wrong


def test_a_reboot_that_nothing_has_secured_is_found_out(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(ending, "going_back", _unsecured(ending.going_back))
    assert any(law.startswith("unbootable:") for law in _broken())


@pytest.mark.parametrize("held", [True, False])
def test_a_shell_that_forgets_too_much_or_too_little_is_found_out(
    monkeypatch: pytest.MonkeyPatch, *, held: bool
) -> None:
    monkeypatch.setattr(model, "may_be_forgotten", lambda _: held)
    assert _broken(Family.DISK)
