"""The table of the machine: each phase, each event, and what is done for it."""

from dataclasses import fields, is_dataclass, replace
from typing import Any

import pytest
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from tests.unit.core.checks.samples import boot_set
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    BACK,
    BLESSED,
    BLIND,
    FRESH,
    GIVEN_BACK,
    GOOD,
    HELD,
    HERE,
    LACKING,
    LATER,
    LEAVING,
    NEW,
    OBSERVE,
    OTHER,
    PIN_AND_TRY,
    RECOVERED,
    REFUSED,
    RETRY,
    SOUND,
    STEADY,
    STRANDED,
    THIRD,
    TOO_LONG,
    TRYING,
    UNKEPT,
    UNSURE,
    WAITING,
    WORSE,
    Case,
    booted,
    condemned,
    judged,
    last_line,
    outcome,
    seen,
    target,
    todo_of,
    words,
)
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.record_codec import convert_dataclass
from trialboot.core.status_enums import Outcome, Phase
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.actions import (
    BootOnce,
    Discard,
    ForgetOnce,
    Reboot,
    SecureRollback,
    UpdateNode,
)
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.events import (
    FALLBACK,
    PICKED,
    Allowed,
    Booted,
    BootPartitionFull,
    Damaged,
    Event,
    Judgement,
    KeepFailed,
    SnapshotTaken,
)
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import LEGAL, IllegalMoveError, step
from trialboot.core.trial.state_types import (
    AT_REST,
    MAX_ALLOWED,
    MAX_TIMELINE,
    BootSetWithEntry,
    UpdateWithoutSpace,
)
from trialboot.core.trial.stored_trial import StoredTrial
from trialboot.core.trial.trial_settings import TrialSettings
from trialboot.core.verdict import Verdict

EAGER = TrialSettings(armed=True, unsure_rolls_back=True)
LENIENT = TrialSettings(armed=True)


HINDERED = replace(NEW, obstacles=("no one-shot reaches it",))


REPLACING = flat_replace(WAITING, candidate=OTHER, replaced=NEW)


def beside(
    once: BootSetWithEntry | Unknown, running: BootSetWithEntry, instead: str = ""
) -> Booted:
    """Tell of a boot after which the loader holds this one-shot."""
    return replace(booted(running, pending=True, instead=instead), once=once)


UNKEPT_LATER = replace(UNKEPT, boot=LATER)
ALLOW = Allowed(at=AT)
CROWDED = BootPartitionFull(
    at=AT, fingerprint=GOOD.boot_set.fingerprint, why="a kernel takes 90 MiB, 3 MiB are free"
)
DAMAGED = Damaged(at=AT, why=("/lib/modules/6.1-good is gone",))


def wish_of(decision: Decision) -> DesiredNodeState:
    (desired,) = (action.desired for action in decision.todo if isinstance(action, UpdateNode))
    return desired


TABLE = {
    # booted
    "trial, it went down, and its one-shot is still set": Case(
        TRYING, beside(NEW, GOOD), "condemned: ForgetOnce, cordon"
    ),
    "trial, it went down, and somebody's one-shot waits": Case(
        TRYING, beside(OTHER, GOOD), "condemned: ForgetOnce spent, cordon"
    ),
    "trial, booted again, and a one-shot waits": Case(TRYING, beside(BLIND, NEW), "trial"),
    "steady, another boot": Case(STEADY, booted(GOOD), "steady"),
    "recovered, another boot": Case(RECOVERED, booted(NEW), "recovered"),
    "stranded, another boot": Case(STRANDED, booted(GOOD), "stranded"),
    "armed, the candidate runs": Case(WAITING, booted(NEW), "trial: cordon"),
    "armed, the same set from another entry": Case(
        WAITING, booted(target("new", entry="twin")), "trial: cordon"
    ),
    "armed, a third one was picked": Case(WAITING, booted(OTHER), "steady: ForgetOnce spent"),
    "armed, a third one was picked, and the one-shot is set": Case(
        WAITING, booted(OTHER, pending=True), "steady: ForgetOnce"
    ),
    "armed, a power cut had what was replaced booted once": Case(
        REPLACING, booted(NEW, pending=True), "trial: ForgetOnce, cordon"
    ),
    "armed, what was replaced was picked": Case(
        REPLACING, booted(NEW), "steady: ForgetOnce spent"
    ),
    "armed, the known-good was picked": Case(
        WAITING, booted(GOOD, instead=PICKED), "steady: ForgetOnce spent"
    ),
    "armed, the known-good was picked, and the one-shot is set": Case(
        WAITING, booted(GOOD, pending=True, instead=PICKED), "armed"
    ),
    "armed, the loader could not load it": Case(
        WAITING, booted(GOOD, instead=FALLBACK), "condemned: ForgetOnce spent, cordon"
    ),
    "armed, the loader could not load it, and the one-shot is set": Case(
        WAITING, booted(GOOD, pending=True, instead=FALLBACK), "condemned: ForgetOnce, cordon"
    ),
    "armed, the loader could not load what was replaced": Case(
        REPLACING, booted(GOOD, pending=True, instead=FALLBACK), "armed"
    ),
    "armed, the known-good again": Case(
        WAITING, booted(GOOD), "condemned: ForgetOnce spent, cordon"
    ),
    "armed, nothing shows that it was started": Case(
        WAITING, replace(booted(GOOD), unproven="the variable is gone"), "steady: ForgetOnce spent"
    ),
    "armed, nothing shows that it was started, again": Case(
        flat_replace(WAITING, once_lost=True),
        replace(booted(GOOD), unproven="the variable is gone"),
        "steady: ForgetOnce spent",
    ),
    "armed, its boot was an offline update": Case(
        WAITING, replace(booted(GOOD), needed_by="an offline update"), "steady: ForgetOnce spent"
    ),
    "on trial, and an offline update ended it": Case(
        TRYING, replace(booted(GOOD), needed_by="an offline update"), "steady: ForgetOnce spent"
    ),
    "on trial, and another one runs after an offline update": Case(
        TRYING,
        replace(booted(OTHER), needed_by="an offline update"),
        "condemned: ForgetOnce spent, cordon",
    ),
    "armed, the one-shot still waits": Case(WAITING, booted(GOOD, pending=True), "armed"),
    "armed, told the same boot again": Case(WAITING, booted(GOOD, HERE), "armed"),
    "armed, what runs is not known": Case(WAITING, booted(BLIND), "armed"),
    "armed, a condemned one was booted instead": Case(
        replace(WAITING, condemned=(condemned(OTHER),)), booted(OTHER), "steady: ForgetOnce spent"
    ),
    "trial, the candidate again": Case(TRYING, booted(NEW), "trial"),
    "trial, it went down": Case(TRYING, booted(GOOD), "condemned: ForgetOnce spent, cordon"),
    "condemned, back": Case(LEAVING, booted(GOOD), "condemned"),
    "condemned, it did not stick": Case(
        LEAVING, booted(NEW), "stranded: ForgetOnce spent, cordon"
    ),
    # held on the known-good, because the host's own next boot is not known
    "held, too long": Case(HELD, TOO_LONG, "steady: ForgetOnce, Unpin, uncordon"),
    "held, but known by now": Case(STEADY, TOO_LONG, "steady"),
    "held, and something is condemned": Case(
        replace(HELD, condemned=(condemned(NEW),)), TOO_LONG, "steady"
    ),
    "held, with a candidate": Case(
        replace(WAITING, next_unknown="no permission"), TOO_LONG, "armed"
    ),
    "held, and somebody's one-shot waits": Case(
        HELD, replace(TOO_LONG, once=OTHER), "steady: Unpin, uncordon"
    ),
    "given back, and sound": Case(
        replace(FRESH, next_unknown="no permission"), judged(SOUND), "steady: uncordon"
    ),
    # seen
    "steady, nothing new": Case(STEADY, seen(GOOD), "steady"),
    "steady, a change": Case(
        STEADY, seen(NEW), "armed: PinKnownGood good, Keep new, BootOnce new"
    ),
    "steady, the change is not known": Case(STEADY, seen(BLIND), "steady"),
    "steady, nothing earned yet": Case(FRESH, seen(NEW), "steady"),
    "steady, known but not pinned": Case(flat_replace(STEADY, pinned=False), seen(NEW), "steady"),
    "armed, the same change": Case(WAITING, seen(NEW), "armed"),
    "armed, the same set at another entry": Case(
        WAITING,
        seen(target("new", entry="moved")),
        "armed: PinKnownGood good, Keep new, BootOnce moved",
    ),
    "armed, another change": Case(
        WAITING, seen(OTHER), "armed: PinKnownGood good, Keep other, BootOnce other"
    ),
    "steady, and it is not known what runs": Case(
        replace(STEADY, running=None), seen(NEW), "steady"
    ),
    "armed, and it is not known what runs": Case(
        replace(WAITING, running=None), seen(OTHER), "armed"
    ),
    "armed, undone": Case(WAITING, seen(GOOD), "steady: ForgetOnce"),
    "armed, back at a condemned one": Case(
        replace(WAITING, condemned=(condemned(OTHER),)), seen(OTHER), "steady: ForgetOnce"
    ),
    "recovered, the condemned one is still wanted": Case(RECOVERED, seen(NEW), "recovered"),
    "recovered, the condemned one is gone": Case(RECOVERED, seen(GOOD), "steady"),
    "trial, a change": Case(TRYING, seen(OTHER), "trial"),
    "condemned, a change": Case(BACK, seen(OTHER), "condemned"),
    "stranded, a change": Case(STRANDED, seen(OTHER), "stranded"),
    # pre-checks
    "steady, a change that lacks a module": Case(STEADY, seen(LACKING), "steady"),
    "armed, and it lacks a module now": Case(WAITING, seen(LACKING), "steady: ForgetOnce"),
    "recovered, a change that lacks a module": Case(
        RECOVERED, seen(target("other", "", "", "ice is missing")), "recovered"
    ),
    "refused, and allowed": Case(
        replace(STEADY, allowed=(REFUSED.fingerprint,)),
        seen(LACKING),
        "armed: PinKnownGood good, Keep new, BootOnce new",
    ),
    "steady, what this host cannot try": Case(STEADY, seen(HINDERED), "steady"),
    "armed, and this host cannot try it now": Case(WAITING, seen(HINDERED), "steady: ForgetOnce"),
    "allowed, and this host cannot try it": Case(
        replace(STEADY, allowed=(REFUSED.fingerprint,)), seen(HINDERED), "steady"
    ),
    "allow, nothing is refused": Case(STEADY, ALLOW, "steady"),
    "allow": Case(replace(STEADY, refused=REFUSED), ALLOW, "steady"),
    # the one-shot
    "steady, a one-shot leads to a condemned one": Case(
        replace(STEADY, condemned=(condemned(NEW),)), seen(GOOD, NEW), "steady: ForgetOnce"
    ),
    "recovered, a new change replaces the one-shot": Case(
        RECOVERED, seen(OTHER, NEW), "armed: PinKnownGood good, Keep other, BootOnce other"
    ),
    "armed, its one-shot is there": Case(WAITING, seen(NEW, NEW), "armed"),
    "armed, its one-shot is gone": Case(
        WAITING, seen(NEW, None), "armed: PinKnownGood good, Keep new, BootOnce new"
    ),
    "armed, the operator boots another once": Case(WAITING, seen(NEW, OTHER), "steady"),
    "armed, the one-shot of what was replaced is there": Case(
        REPLACING, seen(THIRD, NEW), "armed: PinKnownGood good, Keep third, BootOnce third"
    ),
    "steady, a change, the operator boots another once": Case(STEADY, seen(NEW, OTHER), "steady"),
    "steady, a change, the operator boots that once": Case(
        STEADY,
        seen(NEW, target("rebuilt", entry="new")),
        "armed: PinKnownGood good, Keep new, BootOnce new",
    ),
    "armed, somebody has the known-good boot once instead": Case(
        WAITING, seen(NEW, target("kept", entry=KNOWN_GOOD)), "steady"
    ),
    "armed, its one-shot waits, and is known": Case(WAITING, beside(NEW, GOOD), "armed"),
    "armed, what waits is not known": Case(WAITING, beside(BLIND, GOOD), "armed"),
    "armed, the known-good again, and a one-shot to itself waits": Case(
        WAITING, beside(GOOD, GOOD), "condemned: ForgetOnce spent, cordon"
    ),
    "armed, the known-good was picked, and somebody's one-shot waits": Case(
        WAITING, beside(OTHER, GOOD, PICKED), "steady: ForgetOnce spent"
    ),
    "armed, the candidate runs, and somebody's one-shot waits": Case(
        WAITING, beside(OTHER, NEW), "trial: cordon"
    ),
    "armed, its one-shot is gone, and it may be what runs": Case(
        replace(WAITING, running=None), seen(NEW, None), "armed"
    ),
    "armed and undone, a condemned one would boot once": Case(
        replace(WAITING, condemned=(condemned(OTHER),)), seen(GOOD, OTHER), "steady: ForgetOnce"
    ),
    "on trial, a condemned one would boot once": Case(
        replace(TRYING, condemned=(condemned(OTHER),)), seen(NEW, OTHER), "trial: ForgetOnce"
    ),
    "a one-shot while nothing is pinned": Case(
        flat_replace(STEADY, pinned=False, condemned=(condemned(NEW),)), seen(GOOD, NEW), "steady"
    ),
    # a boot by kexec: nobody knows what it loaded
    "kexec, steady": Case(STEADY, booted(BLIND), "steady"),
    "kexec, on trial": Case(TRYING, booted(BLIND), "trial"),
    "kexec, condemned": Case(LEAVING, booted(BLIND), "condemned"),
    "kexec, recovered": Case(RECOVERED, booted(BLIND), "recovered"),
    "kexec, stranded": Case(STRANDED, booted(BLIND), "stranded"),
    # damage
    "steady, the known-good is damaged": Case(STEADY, DAMAGED, "steady: Repair good"),
    "trial, the known-good is damaged": Case(TRYING, DAMAGED, "trial: Repair good"),
    "no damage": Case(STEADY, replace(DAMAGED, why=()), "steady"),
    "damaged, nothing earned yet": Case(FRESH, DAMAGED, "steady"),
    "damaged, not pinned": Case(flat_replace(STEADY, pinned=False), DAMAGED, "steady"),
    # judged
    "the first sound boot": Case(
        FRESH, judged(SOUND), "steady: Keep good, PinKnownGood good, uncordon"
    ),
    "steady and sound": Case(STEADY, judged(SOUND), "steady: uncordon"),
    "steady and worse": Case(STEADY, judged(WORSE), "steady: cordon"),
    "steady and unsure": Case(STEADY, judged(UNSURE), "steady"),
    "sound, and nobody knows what": Case(
        replace(FRESH, running=None), judged(SOUND), "steady: uncordon"
    ),
    "booted by hand beside the known-good": Case(
        replace(STEADY, running=OTHER), judged(SOUND), "steady: uncordon"
    ),
    "armed and sound": Case(WAITING, judged(SOUND), "armed: uncordon"),
    "armed and worse": Case(WAITING, judged(WORSE), "armed: cordon"),
    "recovered and sound": Case(RECOVERED, judged(SOUND), "recovered: uncordon"),
    "recovered and worse": Case(RECOVERED, judged(WORSE), "recovered: cordon"),
    "trial, sound": Case(
        TRYING, judged(SOUND), "steady: Keep new, PinKnownGood new, ForgetOnce spent, uncordon"
    ),
    "trial without a candidate, sound": Case(
        flat_replace(TRYING, candidate=None), judged(SOUND), "trial"
    ),
    "trial, worse": Case(
        TRYING, judged(WORSE), "condemned: cordon, SecureRollback good, Reboot boot-here-now"
    ),
    "trial, unsure": Case(TRYING, judged(UNSURE), "trial: cordon"),
    "trial, the verdict on another boot": Case(TRYING, judged(WORSE, LATER), "trial"),
    "trial of nobody knows what, worse": Case(
        replace(TRYING, running=None), judged(WORSE), "trial"
    ),
    "condemned, the known-good is sound": Case(BACK, judged(SOUND), "recovered: uncordon"),
    "condemned, the known-good fails": Case(
        BACK, judged(WORSE), "stranded: ForgetOnce spent, cordon"
    ),
    "condemned, the known-good is unsure": Case(BACK, judged(UNSURE), "recovered: uncordon"),
    "condemned, it still runs": Case(LEAVING, judged(WORSE), "condemned"),
    "condemned, nobody knows what runs": Case(
        replace(BACK, running=None), judged(SOUND), "condemned"
    ),
    "stranded, the known-good is sound": Case(STRANDED, judged(SOUND), "recovered: uncordon"),
    "stranded, the known-good fails": Case(STRANDED, judged(WORSE), "stranded"),
    "stranded, the known-good is unsure": Case(STRANDED, judged(UNSURE), "stranded"),
    # the boot store
    "unkept, the first one earned": Case(STEADY, UNKEPT, "steady: uncordon"),
    "unkept, the blessed one": Case(BLESSED, UNKEPT, "steady: uncordon"),
    "unkept, the candidate": Case(WAITING, UNKEPT, "steady: ForgetOnce"),
    "unkept, the candidate, and it may run": Case(WAITING, UNKEPT_LATER, "armed: ForgetOnce"),
    "unkept, the candidate, and it does not run": Case(
        flat_replace(WAITING, candidate=None), booted(GOOD), "steady"
    ),
    "unkept, on trial": Case(TRYING, UNKEPT, "trial"),
    "unkept, condemned, and the known-good runs": Case(BACK, UNKEPT, "condemned: cordon"),
    "not secured, and there was one before": Case(
        flat_replace(LEAVING, previous=OTHER.boot_set),
        UNKEPT,
        "condemned: PinKnownGood other, cordon, SecureRollback other, Reboot boot-here-now",
    ),
    "not secured, and there was none before": Case(
        LEAVING, UNKEPT, "stranded: ForgetOnce spent, cordon"
    ),
    "not secured, and the one before is condemned": Case(
        flat_replace(LEAVING, previous=NEW.boot_set), UNKEPT, "stranded: ForgetOnce spent, cordon"
    ),
    "not secured, and the reboot was made": Case(
        flat_replace(LEAVING, previous=OTHER.boot_set), UNKEPT_LATER, "condemned"
    ),
    "unkept, recovered": Case(RECOVERED, UNKEPT, "recovered"),
    "unkept, stranded": Case(STRANDED, UNKEPT, "stranded"),
    # the operator
    "retry, steady": Case(STEADY, RETRY, "steady"),
    "retry, armed": Case(WAITING, RETRY, "armed"),
    "retry, on trial": Case(TRYING, RETRY, "trial"),
    "retry, condemned": Case(BACK, RETRY, "condemned"),
    "retry, recovered": Case(RECOVERED, RETRY, "steady"),
    "retry, stranded": Case(STRANDED, RETRY, "steady"),
}


@pytest.mark.parametrize(("trial", "event", "end"), TABLE.values(), ids=TABLE)
def test_each_phase_and_event_gives_expected_phase_and_actions(
    trial: Trial, event: Event, end: str
) -> None:
    assert outcome(trial, event) == end


OBSERVED = {
    "the one-shot still waits": Case(WAITING, booted(GOOD, pending=True), "armed"),
    "the candidate runs": Case(WAITING, booted(NEW), "steady: ForgetOnce spent"),
    "the candidate went down": Case(TRYING, booted(GOOD), "steady: ForgetOnce spent"),
    "the rollback did not stick": Case(LEAVING, booted(NEW), "steady"),
    "steady, another boot": Case(STEADY, booted(NEW), "steady"),
    "a change": Case(flat_replace(STEADY, pinned=False), seen(NEW), "steady"),
    "pinned, at rest": Case(STEADY, seen(NEW), "steady: ForgetOnce, Unpin, uncordon"),
    "pinned, armed": Case(WAITING, seen(NEW), "steady: ForgetOnce, Unpin, uncordon"),
    "pinned, the operator boots another once": Case(
        STEADY, seen(NEW, OTHER), "steady: Unpin, uncordon"
    ),
    "pinned, on trial": Case(TRYING, seen(NEW), "steady: ForgetOnce, Unpin, uncordon"),
    "pinned, condemned": Case(LEAVING, seen(OTHER), "steady: ForgetOnce, Unpin, uncordon"),
    "condemned, and what failed would boot": Case(LEAVING, seen(NEW), "steady: uncordon"),
    "pinned, recovered": Case(RECOVERED, seen(OTHER), "steady: ForgetOnce, Unpin, uncordon"),
    "recovered, and what failed would boot": Case(RECOVERED, seen(BLIND), "steady: uncordon"),
    "pinned, stranded": Case(STRANDED, seen(OTHER), "steady: ForgetOnce, Unpin, uncordon"),
    "stranded, and what failed would boot": Case(STRANDED, seen(NEW), "steady: uncordon"),
    "cordoned, nothing pinned": Case(replace(FRESH, cordon=True), seen(NEW), "steady: uncordon"),
    "not cordoned, nothing pinned": Case(FRESH, seen(NEW), "steady"),
    "not kept": Case(STEADY, UNKEPT, "steady: uncordon"),
    "the candidate was not kept": Case(WAITING, UNKEPT, "steady: ForgetOnce"),
    "sound": Case(FRESH, judged(SOUND), "steady"),
    "worse": Case(STEADY, judged(WORSE), "steady"),
    "damaged": Case(STEADY, DAMAGED, "steady"),
    "crowded": Case(BLESSED, CROWDED, "steady"),
    "allow": Case(replace(STEADY, refused=REFUSED), ALLOW, "steady"),
}


@pytest.mark.parametrize(("trial", "event", "end"), OBSERVED.values(), ids=OBSERVED)
def test_observe_mode_only_unpins_uncordons_and_deletes_one_shot(
    trial: Trial, event: Event, end: str
) -> None:
    assert outcome(trial, event, OBSERVE) == end


@pytest.mark.parametrize(("trial", "event", "end"), OBSERVED.values(), ids=OBSERVED)
def test_lost_record_forces_observe_mode_despite_armed_policy(
    trial: Trial, event: Event, end: str
) -> None:
    lost = replace(trial, report_only="the record was damaged")
    assert outcome(lost, event, EAGER) == end


def test_retry_resets_list_of_failed_boot_sets_and_the_report_only_flag() -> None:
    lost = replace(RECOVERED, report_only="the record was damaged")
    after = step(lost, RETRY, ARMED).trial
    assert (after.report_only, after.condemned, after.candidate) == ("", (), None)
    assert after.forgiven == RECOVERED.condemned, "what it has failed of is still told"
    assert step(after, RETRY, ARMED).trial.forgiven == RECOVERED.condemned
    nothing = step(WAITING, RETRY, ARMED).trial
    assert nothing == replace(WAITING, forgiven_at=RETRY.at), "nothing was condemned"


def test_pre_check_refusal_is_recorded_once_with_all_objections() -> None:
    decision = step(STEADY, seen(LACKING), ARMED)
    assert decision.trial.refused == REFUSED
    assert last_line(decision) == "a pre-check failed: 6.1-new: ice is missing"
    assert step(decision.trial, seen(LACKING), ARMED) == Decision(trial=decision.trial)
    more = replace(LACKING, objections=("ice is missing", "vxlan is missing"))
    told = step(decision.trial, seen(more), ARMED).trial
    assert told.refused == replace(REFUSED, objections=more.objections)
    assert len(told.story) == 2


def test_obstacle_is_logged_once_and_not_overridden_by_allow() -> None:
    both = replace(HINDERED, objections=LACKING.objections)
    decision = step(STEADY, seen(both), ARMED)
    hindered = decision.trial.refused
    assert hindered == replace(REFUSED, obstacles=HINDERED.obstacles)
    assert last_line(decision) == "this host cannot try it: 6.1-new: no one-shot reaches it"
    assert step(decision.trial, seen(both), ARMED) == Decision(trial=decision.trial)
    allowed = step(decision.trial, ALLOW, ARMED).trial
    still = step(allowed, seen(both), ARMED)
    assert still.trial.refused == replace(REFUSED, objections=(), obstacles=HINDERED.obstacles)
    assert still.todo == ()
    # Nothing is left that the operator could overrule.
    assert step(still.trial, ALLOW, ARMED) == Decision(trial=still.trial)
    assert outcome(still.trial, seen(NEW)) == f"armed: {PIN_AND_TRY}"


def test_failed_pre_check_is_recorded_and_can_be_overruled_in_observe_mode() -> None:
    seen_lacking = step(FRESH, seen(LACKING), OBSERVE)
    assert (seen_lacking.trial.refused, seen_lacking.todo) == (REFUSED, ())
    assert step(seen_lacking.trial, seen(LACKING), OBSERVE) == Decision(trial=seen_lacking.trial)
    assert step(seen_lacking.trial, seen(BLIND), OBSERVE).trial.refused == REFUSED
    allowed = step(seen_lacking.trial, ALLOW, OBSERVE).trial
    assert step(allowed, seen(LACKING), OBSERVE).trial.refused is None
    assert step(seen_lacking.trial, seen(NEW), OBSERVE).trial.refused is None
    assert step(FRESH, seen(HINDERED), OBSERVE).trial.refused is None, "nothing is tried here"


@pytest.mark.parametrize("wanted", [GOOD, NEW])
def test_refusal_is_cleared_if_wanted_boot_set_is_known_good_or_has_failed(
    wanted: BootSetWithEntry,
) -> None:
    refused = replace(STEADY, refused=REFUSED, condemned=(condemned(NEW),))
    assert step(refused, seen(wanted), ARMED).trial.refused is None


def test_allow_applies_only_to_refused_boot_set() -> None:
    decision = step(replace(STEADY, refused=REFUSED), ALLOW, ARMED)
    allowed = decision.trial
    assert (allowed.refused, allowed.allowed) == (None, (REFUSED.fingerprint,))
    assert last_line(decision) == ("allow: the operator wants 6.1-new to be tried anyway")
    assert outcome(allowed, seen(LACKING)) == f"armed: {PIN_AND_TRY}"
    other = target("other", "", "", "ice is missing")
    assert outcome(allowed, seen(other)) == "steady"


def test_list_of_allowed_boot_sets_is_capped() -> None:
    trial = STEADY
    for number in range(MAX_ALLOWED + 3):
        lacking = target(str(number), "", "", "ice is missing")
        trial = step(step(trial, seen(lacking), ARMED).trial, ALLOW, ARMED).trial
    assert len(trial.allowed) == MAX_ALLOWED
    assert trial.allowed[-1] == boot_set(str(MAX_ALLOWED + 2)).fingerprint


def test_deleting_or_restoring_one_shot_is_logged() -> None:
    marked = replace(STEADY, condemned=(condemned(NEW),))
    assert last_line(step(marked, seen(GOOD, NEW), ARMED)) == (
        "a one-shot led to 6.1-new, which has failed here: deleted («trialboot retry» first)"
    )
    gone = step(WAITING, seen(NEW, None), ARMED)
    assert last_line(gone) == "the one-shot for 6.1-new was gone: set again"
    assert gone.trial.candidate == NEW


def test_damaged_known_good_is_replaced_by_previous_known_good_and_reported() -> None:
    decision = step(flat_replace(LEAVING, previous=OTHER.boot_set), UNKEPT, ARMED)
    after = decision.trial
    assert (after.known_good, after.previous) == (OTHER.boot_set, None)
    assert last_line(decision) == (
        "6.1-other is the known-good again, because the known-good 6.1-good is damaged: "
        "needs 90 MiB, /boot has 3 MiB free"
    )
    assert wish_of(decision).reason == "KnownGoodDamaged"
    assert Reboot("bad", HERE) in decision.todo
    # That one is damaged too.
    again = step(after, UNKEPT, ARMED)
    assert again.trial.phase is Phase.STRANDED
    assert last_line(again).endswith("; no further reboot will be made")


def test_damaged_known_good_causes_no_reboot_in_observe_mode() -> None:
    decision = step(flat_replace(LEAVING, previous=OTHER.boot_set), UNKEPT, OBSERVE)
    assert (decision.trial.phase, decision.todo) == (Phase.CONDEMNED, ())
    assert decision.trial.known_good == GOOD.boot_set


def test_failed_trial_without_known_good_does_not_reboot() -> None:
    assert outcome(flat_replace(TRYING, known_good=None), judged(WORSE)) == "condemned: cordon"


def test_arming_waits_until_foreign_one_shot_is_consumed() -> None:
    waiting = step(STEADY, seen(NEW, OTHER), ARMED)
    words = "somebody has set «other» to boot once"
    assert last_line(waiting) == f"not armed yet: 6.1-new: {words}; the update is tried after that"
    refused = waiting.trial.refused
    assert refused
    assert (refused.release, refused.objections) == ("6.1-new", ())
    assert refused.obstacles == (f"{words}; the update is tried after that",)
    assert step(waiting.trial, seen(NEW, OTHER), ARMED) == Decision(trial=waiting.trial)
    there = step(waiting.trial, booted(OTHER), ARMED).trial
    assert (there.phase, there.running) == (Phase.STEADY, OTHER)
    proven = step(there, judged(SOUND, LATER), ARMED).trial
    assert proven.known_good == GOOD.boot_set
    after = step(proven, seen(NEW, None), ARMED)
    assert (after.trial.phase, after.trial.candidate, after.trial.refused) == (
        Phase.ARMED,
        NEW,
        None,
    )


def test_foreign_one_shot_disarms_candidate_without_failing_it() -> None:
    waiting = step(WAITING, seen(NEW, OTHER), ARMED).trial
    told = [moment.text for moment in waiting.story]
    assert told[0] == "no longer armed: somebody has set «other» to boot once"
    # Had it been left armed, it would be condemned where «other» does not come up.
    assert step(waiting, booted(GOOD), ARMED).trial.condemned == ()
    assert step(waiting, seen(NEW, None), ARMED).trial.phase is Phase.ARMED


def test_damage_to_known_good_is_logged_only_once_but_repaired_every_time() -> None:
    once = step(STEADY, DAMAGED, ARMED)
    assert last_line(once) == (
        "the known-good is damaged, and is being repaired: /lib/modules/6.1-good is gone"
    )
    assert step(once.trial, DAMAGED, ARMED) == once


def test_a_verdict_is_remembered_even_in_observe_mode() -> None:
    assert step(STEADY, judged(WORSE), OBSERVE).trial.judged == WORSE
    assert step(STEADY, judged(WORSE, LATER), ARMED).trial.judged is None


def test_new_boot_clears_previous_verdict() -> None:
    told = step(replace(STEADY, judged=SOUND), booted(GOOD), ARMED).trial
    assert (told.judged, told.boot, told.running) == (None, LATER, GOOD)
    blind = step(replace(STEADY, judged=SOUND), booted(BLIND), ARMED).trial
    assert (blind.judged, blind.boot, blind.running) == (None, LATER, None)
    assert blind.story[-1].text == "what this boot loaded is not known: no permission"


def test_repeated_boot_event_with_unknown_boot_set_changes_nothing() -> None:
    once = step(WAITING, booted(BLIND), ARMED).trial
    assert step(once, booted(BLIND), ARMED) == Decision(trial=once)
    assert step(once, booted(NEW), ARMED).trial.phase is Phase.TRIAL


def test_booted_boot_set_becomes_candidate_even_if_another_was_armed() -> None:
    rebuilt = target("other", entry="new")
    assert step(WAITING, booted(rebuilt), ARMED).trial.candidate == rebuilt
    left = step(REPLACING, booted(NEW, pending=True), ARMED).trial
    assert (left.candidate, left.replaced) == (NEW, None)


def test_replaced_candidate_is_remembered_until_new_one_shot_is_set() -> None:
    assert step(WAITING, seen(OTHER), ARMED).trial.replaced == NEW
    assert step(STEADY, seen(OTHER), ARMED).trial.replaced is None
    assert step(REPLACING, booted(GOOD, pending=True), ARMED).trial.replaced is None
    assert step(REPLACING, seen(GOOD), ARMED).trial.replaced is None
    assert step(REPLACING, UNKEPT_LATER, ARMED).trial.replaced is None
    unnamed = step(REPLACING, UNKEPT_LATER, ARMED).trial
    assert outcome(unnamed, booted(OTHER)) == "trial: cordon"


def test_manual_boot_menu_choice_is_logged_and_does_not_fail_candidate() -> None:
    good = step(WAITING, booted(GOOD, instead=PICKED), ARMED)
    assert last_line(good) == "the known-good was picked in the boot menu, not 6.1-new: respected"
    third = step(WAITING, booted(OTHER), ARMED)
    assert last_line(third) == "6.1-other was booted from the menu: respected, and not on trial"
    for decision in (good, third):
        assert (decision.trial.condemned, decision.trial.candidate) == ((), None)
        assert outcome(decision.trial, seen(NEW)) == f"armed: {PIN_AND_TRY}"
    assert outcome(third.trial, judged(WORSE, LATER)) == "steady: cordon"


def test_sound_verdict_makes_candidate_the_known_good() -> None:
    after = step(TRYING, judged(SOUND), ARMED).trial
    assert (after.known_good, after.pinned, after.candidate) == (NEW.boot_set, True, None)
    assert after.story[-1].text == "blessed: 6.1-new has passed and is the known-good"


def test_previous_known_good_is_set_only_by_blessing() -> None:
    assert step(TRYING, judged(SOUND), ARMED).trial.previous == GOOD.boot_set
    # Earned where nothing is pinned: what the record named before is not in the loader.
    unpinned = flat_replace(BLESSED, pinned=False, running=OTHER)
    assert step(unpinned, judged(SOUND), ARMED).trial.previous is None
    for event in (judged(SOUND), judged(WORSE), seen(OTHER), booted(GOOD), RETRY):
        assert step(BLESSED, event, ARMED).trial.previous == GOOD.boot_set


@pytest.mark.parametrize("phase", [Phase.STEADY, Phase.ARMED, Phase.RECOVERED])
def test_previous_known_good_is_deleted_when_boot_partition_is_full(phase: Phase) -> None:
    decision = step(flat_replace(BLESSED, phase=phase), CROWDED, ARMED)
    assert decision.todo == (Discard(GOOD.boot_set),)
    assert decision.trial.previous is None
    assert last_line(decision) == (
        "6.1-good, from before the known-good, is no longer kept: "
        "a kernel takes 90 MiB, 3 MiB are free"
    )
    assert step(decision.trial, CROWDED, ARMED) == Decision(trial=decision.trial)


NEEDED = {
    "there is none": STEADY,
    "a trial is on": flat_replace(BLESSED, phase=Phase.TRIAL),
    "a trial has failed": flat_replace(BLESSED, phase=Phase.CONDEMNED),
    "the node is stranded": flat_replace(BLESSED, phase=Phase.STRANDED),
    "it is the candidate": flat_replace(BLESSED, phase=Phase.ARMED, candidate=GOOD),
    "it is the known-good": flat_replace(BLESSED, known_good=GOOD.boot_set),
    "it runs": replace(BLESSED, running=GOOD),
    "it is another one by now": flat_replace(BLESSED, previous=OTHER.boot_set),
}


@pytest.mark.parametrize("trial", NEEDED.values(), ids=NEEDED)
def test_full_boot_partition_does_not_evict_boot_set_that_is_still_needed(trial: Trial) -> None:
    assert step(trial, CROWDED, ARMED) == Decision(trial=trial)


@pytest.mark.parametrize(
    ("trial", "known_good"),
    [(STEADY, None), (BLESSED, GOOD.boot_set)],
    ids=["the first one earned", "the blessed one"],
)
def test_blessing_is_undone_if_copying_to_boot_store_fails(
    trial: Trial, known_good: BootSet | None
) -> None:
    decision = step(trial, UNKEPT, ARMED)
    after = decision.trial
    assert (after.known_good, after.pinned) == (known_good, known_good is not None)
    assert (after.previous, after.candidate) == (None, None)
    assert last_line(decision) == (
        "could not be kept, so nothing was pinned: needs 90 MiB, /boot has 3 MiB free"
    )


def test_candidate_is_refused_if_copying_to_boot_store_fails_and_is_rearmed_later() -> None:
    decision = step(WAITING, UNKEPT, ARMED)
    after = decision.trial
    assert (after.phase, after.known_good, after.pinned) == (Phase.STEADY, GOOD.boot_set, True)
    assert after.candidate is None
    assert after.refused is not None
    assert after.refused.fingerprint == NEW.boot_set.fingerprint
    assert after.refused.obstacles == (UNKEPT.why,)
    assert decision.todo == (ForgetOnce(),)
    assert last_line(decision) == (
        "the update could not be kept, so it is not tried: needs 90 MiB, /boot has 3 MiB free"
    )
    again = step(after, seen(NEW), ARMED).trial
    assert (again.phase, again.refused) == (Phase.ARMED, None)
    unnamed = step(flat_replace(WAITING, candidate=None), UNKEPT, ARMED).trial
    assert (unnamed.phase, unnamed.refused) == (Phase.STEADY, None)


def test_lack_of_boot_store_space_is_recorded_until_candidate_is_armed() -> None:
    full = replace(UNKEPT, place="/boot/trialboot", enough=90 << 20)
    after = step(WAITING, full, ARMED).trial
    assert after.lack == UpdateWithoutSpace(
        fingerprint=NEW.boot_set.fingerprint,
        why=UNKEPT.why,
        place="/boot/trialboot",
        enough=90 << 20,
    )
    # What the snapshot finds still lacking is an obstacle, and then nothing is written again.
    still = seen(replace(NEW, obstacles=(UNKEPT.why,)))
    assert step(after, still, ARMED) == Decision(trial=after)
    again = step(after, seen(NEW), ARMED).trial
    assert (again.phase, again.lack) == (Phase.ARMED, None)
    assert step(replace(WAITING, lack=after.lack), UNKEPT, ARMED).trial.lack is None


def test_unpinned_recovered_node_does_not_bless_running_boot_set() -> None:
    free = flat_replace(RECOVERED, pinned=False, running=NEW)
    assert step(free, judged(SOUND), ARMED).trial.known_good == GOOD.boot_set


def test_unsure_verdict_rolls_back_when_configured() -> None:
    back = f"condemned: cordon, SecureRollback good, Reboot {HERE}"
    assert outcome(TRYING, judged(UNSURE), EAGER) == back


@pytest.mark.parametrize("trial", [FRESH, STEADY, WAITING, RECOVERED], ids=lambda t: t.phase)
@pytest.mark.parametrize("cordon", [False, True])
def test_fault_of_a_running_node_is_reported_but_cordons_only_if_configured(
    trial: Trial, *, cordon: bool
) -> None:
    before = replace(trial, cordon=cordon, judged=SOUND)
    assert outcome(before, judged(WORSE), ARMED) == f"{trial.phase}: cordon"
    lenient = step(before, judged(WORSE), LENIENT)
    assert (lenient.trial.phase, lenient.trial.cordon) == (trial.phase, False)
    desired = wish_of(lenient)
    assert (desired.cordoned, desired.condition, desired.reason) == (
        False,
        "False",
        "NetworkWorse",
    )
    assert [notice.kind for notice in desired.notices] == ["Warning"]
    assert desired.message == (
        "no update to blame, so no reboot, and no cordon by verify.cordon_at_rest: because worse"
    )


def test_failed_boot_set_is_recorded_once_with_all_reasons() -> None:
    verdict = Verdict(outcome=Outcome.WORSE, reasons=("a is gone", "b is gone"))
    after = step(TRYING, judged(verdict), ARMED).trial
    (mark,) = after.condemned
    assert mark.fingerprint == NEW.boot_set.fingerprint
    assert mark.release == "6.1-new"
    assert mark.why == "verdict worse: a is gone (and 1 more)"
    assert mark.reasons == ("a is gone", "b is gone")
    assert mark.at == AT


def test_failed_boot_set_is_not_recorded_twice() -> None:
    again = replace(TRYING, condemned=(condemned(NEW),))
    assert step(again, booted(GOOD), ARMED).trial.condemned == (condemned(NEW),)


def test_earlier_failed_boot_set_is_kept_when_another_fails() -> None:
    second = replace(TRYING, condemned=(condemned(OTHER),))
    marks = step(second, judged(WORSE), ARMED).trial.condemned
    assert [mark.release for mark in marks] == ["6.1-other", "6.1-new"]


@pytest.mark.parametrize(
    ("trial", "instead", "why"),
    [
        (
            WAITING,
            "",
            "6.1-new was started, and ended before trialboot ran in it: a panic, a hang, ",
        ),
        (WAITING, FALLBACK, "6.1-new could not be loaded by the boot loader"),
        (TRYING, "", "6.1-new went down before its verdict"),
        (flat_replace(TRYING, candidate=None), "", "the candidate went down before its verdict"),
    ],
)
def test_crashed_or_unloadable_candidate_fails_with_specific_reason(
    trial: Trial, instead: str, why: str
) -> None:
    decision = step(trial, booted(GOOD, instead=instead), ARMED)
    assert last_line(decision).startswith(f"failed: {why}")
    marks = decision.trial.condemned
    assert [mark.reasons for mark in marks] == [()] * (1 if trial.candidate else 0)


WISHES: dict[str, tuple[Decision, str, str, str]] = {
    "trial": (step(WAITING, booted(NEW), ARMED), "TrialRunning", "Unknown", "Normal"),
    "unsure": (step(TRYING, judged(UNSURE), ARMED), "TrialUnsure", "Unknown", "Warning"),
    "blessed": (step(TRYING, judged(SOUND), ARMED), "BootProven", "True", "Normal"),
    "condemned": (step(TRYING, judged(WORSE), ARMED), "TrialFailed", "False", "Warning"),
    "recovered": (step(BACK, judged(SOUND), ARMED), "Recovered", "True", "Warning"),
    "stranded": (step(BACK, judged(WORSE), ARMED), "Stranded", "False", "Warning"),
    "worse at rest": (step(STEADY, judged(WORSE), ARMED), "NetworkWorse", "False", "Warning"),
    "sound at rest": (step(STEADY, judged(SOUND), ARMED), "BootProven", "True", ""),
    "not kept": (step(STEADY, UNKEPT, ARMED), "BootUnkept", "True", ""),
    "observed": (step(STEADY, seen(NEW), OBSERVE), "Observing", "Unknown", ""),
    "held": (step(HELD, judged(SOUND), ARMED), "NextBootUnknown", "True", "Warning"),
    "given back": (step(HELD, TOO_LONG, ARMED), "NextBootUnknown", "True", "Warning"),
}


@pytest.mark.parametrize(
    ("decision", "reason", "condition", "notice"), WISHES.values(), ids=WISHES
)
def test_each_outcome_sets_node_condition_reason_and_event(
    decision: Decision, reason: str, condition: str, notice: str
) -> None:
    desired = wish_of(decision)
    assert (desired.reason, desired.condition) == (reason, condition)
    assert (desired.boot, desired.at) == (decision.trial.boot, AT)
    notices = [(n.kind, n.reason, n.message, n.key) for n in desired.notices]
    key = f"{decision.trial.boot[:8]}-{reason.lower()}"
    assert notices == ([(notice, reason, desired.message, key)] if notice else [])


MESSAGES = {
    "first boot of 6.1-new": Case(WAITING, booted(NEW), "TrialRunning"),
    "trial of 6.1-new: the checks could not decide: because unsure": Case(
        TRYING, judged(UNSURE), "TrialUnsure"
    ),
    "trial of 6.1-new: verdict worse: because worse": Case(TRYING, judged(WORSE), "TrialFailed"),
    "back on 6.1-good: trial of 6.1-new: bad": Case(BACK, judged(SOUND), "Recovered"),
    "back on 6.1-good: trial of 6.1-new: the trial ended": Case(
        replace(BACK, condemned=()), judged(SOUND), "Recovered"
    ),
    "no update to blame, so no reboot: because worse": Case(
        replace(STEADY, judged=SOUND), judged(WORSE), "NetworkWorse"
    ),
    "this boot has passed its checks": Case(
        replace(FRESH, running=None), judged(SOUND), "BootProven"
    ),
    f"could not be kept, so nothing was pinned: {UNKEPT.why}": Case(BLESSED, UNKEPT, "BootUnkept"),
    "trial of 6.1-new: the rollback did not stick: 6.1-new runs, not the known-good; no further "
    "reboot will be made": Case(LEAVING, booted(NEW), "Stranded"),
    "6.1-good has passed its checks; what this host itself boots next is not known, so it is "
    "kept: no permission": Case(HELD, judged(SOUND), "NextBootUnknown"),
}


@pytest.mark.parametrize("message", MESSAGES)
def test_each_outcome_sets_expected_node_condition_message(message: str) -> None:
    trial, event, reason = MESSAGES[message]
    desired = wish_of(step(trial, event, ARMED))
    assert (desired.message, desired.reason) == (message, reason)


def test_switch_to_observe_mode_is_reported_in_node_condition_message() -> None:
    desired = wish_of(step(replace(FRESH, cordon=True), seen(NEW), OBSERVE))
    assert desired.message == "observe mode: boot loader and cordon are the host's own again"


def test_timeline_is_reset_on_arming_and_limited_in_length() -> None:
    old = step(RECOVERED, RETRY, ARMED).trial
    armed = step(old, seen(target("new", summary="another kernel")), ARMED).trial
    assert [moment.text.split(" (")[0] for moment in armed.story] == ["armed: another kernel"]
    for _ in range(MAX_TIMELINE + 5):
        armed = step(replace(armed, condemned=RECOVERED.condemned), RETRY, ARMED).trial
    assert len(armed.story) == MAX_TIMELINE


def test_illegal_phase_transition_raises(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("trialboot.core.trial.state_machine.transitions.LEGAL", {})
    with pytest.raises(IllegalMoveError, match=r"^steady to armed$"):
        step(STEADY, seen(NEW), ARMED)


def test_transition_table_covers_all_phases_without_self_loops() -> None:
    assert {before for before, _ in LEGAL} == set(Phase)
    assert {after for _, after in LEGAL} == set(Phase)
    assert all(before is not after for before, after in LEGAL)


def test_persisted_phase_names_are_stable() -> None:
    assert " ".join(Phase) == "steady armed trial condemned recovered stranded"


CHOICES = st.sampled_from([GOOD, NEW, OTHER])
WANTED = CHOICES | st.sampled_from([LACKING, HINDERED]) | st.just(BLIND)
TRIALS = st.builds(
    StoredTrial,
    phase=st.sampled_from(Phase),
    known_good=st.sampled_from([GOOD.boot_set, NEW.boot_set, None]),
    pinned=st.booleans(),
    previous=st.sampled_from([GOOD.boot_set, OTHER.boot_set, None]),
    cordon=st.booleans(),
    candidate=CHOICES | st.none(),
    replaced=CHOICES | st.none(),
    boot=st.sampled_from([HERE, LATER]),
    running=CHOICES | st.none(),
    condemned=st.lists(CHOICES.map(condemned), max_size=2).map(tuple),
    refused=st.sampled_from([None, REFUSED]),
    allowed=st.sampled_from([(), (REFUSED.fingerprint,)]),
    report_only=st.sampled_from(["", "damaged"]),
).map(lambda stored: convert_dataclass(stored, Trial))
"""Trials as they are read from any record, also from one whose fields contradict one another."""
EVENTS = st.one_of(
    st.builds(
        booted,
        CHOICES | st.just(BLIND),
        st.sampled_from([HERE, LATER]),
        pending=st.booleans(),
        instead=st.sampled_from(["", PICKED, FALLBACK]),
    ),
    st.builds(seen, WANTED, WANTED | st.none()),
    st.builds(judged, st.sampled_from([SOUND, WORSE, UNSURE]), st.sampled_from([HERE, LATER])),
    st.just(UNKEPT),
    st.just(RETRY),
    st.just(ALLOW),
    st.just(DAMAGED),
    st.just(CROWDED),
    st.just(TOO_LONG),
)
POLICIES = st.builds(
    TrialSettings,
    armed=st.booleans(),
    unsure_rolls_back=st.booleans(),
    cordon_at_rest=st.booleans(),
)
# What is asked of all trials happens to few of them by chance: these are close to it.
PINNED = TRIALS.map(
    lambda trial: flat_replace(
        trial, known_good=GOOD.boot_set, pinned=True, boot=HERE, condemned=(), report_only=""
    )
)
ON_TRIAL = PINNED.map(
    lambda trial: flat_replace(trial, phase=Phase.TRIAL, candidate=NEW, running=NEW)
)
RESTING = PINNED.map(lambda trial: flat_replace(trial, phase=Phase.STEADY, running=GOOD))
GONE_WRONG = EVENTS | st.sampled_from([judged(WORSE), judged(UNSURE)])
DEEP = settings(max_examples=500, suppress_health_check=[HealthCheck.too_slow])


@DEEP
@given(TRIALS, EVENTS, POLICIES)
def test_any_state_and_event_gives_legal_transition(
    trial: Trial, event: Event, policy: TrialSettings
) -> None:
    after = step(trial, event, policy)
    moved = (trial.phase, after.trial.phase)
    assert moved[0] is moved[1] or moved in LEGAL


@DEEP
@given(TRIALS | ON_TRIAL, GONE_WRONG, POLICIES)
def test_reboot_happens_only_as_rollback_to_verified_known_good(
    trial: Trial, event: Event, policy: TrialSettings
) -> None:
    after = step(trial, event, policy)
    if any(isinstance(action, Reboot) for action in after.todo):
        assert policy.armed
        assert not trial.report_only
        came = trial.phase is Phase.TRIAL or (
            trial.phase is Phase.CONDEMNED and isinstance(event, KeepFailed)
        )
        assert came
        assert after.trial.phase is Phase.CONDEMNED
        assert trial.running is not None
        assert isinstance(after.todo[-2], SecureRollback), "a reboot into what was not checked"
        assert after.todo[-2].boot_set == after.trial.known_good


@DEEP
@given(TRIALS | RESTING, GONE_WRONG, POLICIES)
def test_cordon_at_rest_setting_affects_only_cordoning_after_worse_verdict(
    trial: Trial, event: Event, policy: TrialSettings
) -> None:
    strict = step(trial, event, replace(policy, cordon_at_rest=True))
    lenient = step(trial, event, replace(policy, cordon_at_rest=False))
    if lenient != strict:
        assert isinstance(event, Judgement)
        assert event.verdict == WORSE
        assert trial.phase in AT_REST
        assert (todo_of(strict), todo_of(lenient)) == ("cordon", "uncordon")
        assert replace(lenient.trial, cordon=True) == strict.trial


@DEEP
@given(TRIALS, EVENTS, POLICIES)
def test_observe_mode_never_pins_cordons_or_reboots(
    trial: Trial, event: Event, policy: TrialSettings
) -> None:
    after = step(trial, event, replace(policy, armed=False))
    assert {words(action) for action in after.todo} <= {
        "ForgetOnce spent",
        *GIVEN_BACK.split(", "),
    }


@DEEP
@given(TRIALS | RESTING, WANTED, POLICIES)
def test_boot_set_with_objection_is_tried_only_after_allow(
    trial: Trial, wanted: BootSetWithEntry | Unknown, policy: TrialSettings
) -> None:
    after = step(trial, seen(wanted), policy)
    if any(isinstance(action, BootOnce) for action in after.todo):
        assert wanted != HINDERED
        assert wanted != LACKING or LACKING.boot_set.fingerprint in trial.allowed


@DEEP
@given(TRIALS, EVENTS, POLICIES)
def test_recorded_cordon_flag_matches_last_desired_state(
    trial: Trial, event: Event, policy: TrialSettings
) -> None:
    after = step(trial, event, policy)
    told = [action.desired.cordoned for action in after.todo if isinstance(action, UpdateNode)]
    assert after.trial.cordon is [trial.cordon, *told][-1]


@DEEP
@given(TRIALS, POLICIES)
def test_boot_store_failure_can_only_delete_one_shot_and_uncordon_unless_rolling_back(
    trial: Trial, policy: TrialSettings
) -> None:
    after = step(trial, UNKEPT, policy)
    if trial.phase is not Phase.CONDEMNED:
        assert {words(action) for action in after.todo} <= {"ForgetOnce", "uncordon"}
    assert after.trial.condemned == trial.condemned
    assert after.trial.running == trial.running


@DEEP
@given(TRIALS, EVENTS, POLICIES, st.sampled_from(["", "1970-01-01T00:00:07Z", "9999"]))
def test_decisions_do_not_depend_on_event_time(
    trial: Trial, event: Event, policy: TrialSettings, at: str
) -> None:
    """Times are told and never compared: a clock may jump, or be out of order, as it likes."""
    now = step(trial, event, policy)
    then = step(trial, replace(event, at=at), policy)
    assert (now.trial.phase, todo_of(now)) == (then.trial.phase, todo_of(then))
    assert _without_times(now.trial) == _without_times(then.trial)


def _without_times(value: Any) -> Any:
    """Blank each time in a value, however deep it lies, and the story, which quotes some."""
    if isinstance(value, tuple):
        return tuple(map(_without_times, value))
    if not is_dataclass(value):
        return value
    parts = {
        field.name: NEVER
        if field.type is Timestamp
        else _without_times(getattr(value, field.name))
        for field in fields(value)
        if field.name != "story"
    }
    return type(value)(**parts)


@DEEP
@given(TRIALS, EVENTS, POLICIES)
def test_decisions_do_not_depend_on_last_verdict_or_timeline(
    trial: Trial, event: Event, policy: TrialSettings
) -> None:
    bare = step(trial, event, policy)
    told = step(step(trial, RETRY, policy).trial, event, policy)
    again = step(replace(trial, judged=WORSE, story=told.trial.story), event, policy)
    delay = again.trial.delayed_handback
    if delay != bare.trial.delayed_handback:
        # The one exception: a host that leaves a failing trial keeps its known-good as default.
        assert isinstance(event, SnapshotTaken)
        assert trial.report_only or not policy.armed
        assert trial.phase is Phase.TRIAL
        assert delay.suspect == trial.candidate.boot_set
        assert again.trial.pinned
        bare = step(replace(trial, judged=WORSE), event, policy)
    assert (again.todo, again.trial.phase) == (bare.todo, bare.trial.phase)


# --- one-shots that are lost, and menus that nobody reads ----------------------------------------

LOST = replace(booted(GOOD), unproven="the variable is gone")


def test_losing_one_shot_twice_is_an_obstacle_until_retry() -> None:
    once = step(WAITING, LOST, ARMED).trial
    assert (once.condemned, once.story[-1].text) == (
        (),
        "6.1-new is tried once more, because the variable is gone",
    )
    again = step(once, seen(NEW, None), ARMED)
    assert again.trial.phase is Phase.ARMED
    assert BootOnce(NEW.entry) in again.todo
    lost = step(again.trial, replace(LOST, boot=BootId("third")), ARMED).trial
    assert (lost.phase, lost.condemned) == (Phase.STEADY, ())
    refused = step(lost, seen(OTHER, None), ARMED).trial
    assert refused.phase is Phase.STEADY
    assert refused.refused
    assert refused.refused.obstacles == (
        "this host loses one-shots: the variable is gone («trialboot retry» tries it again)",
    )
    retried = step(refused, RETRY, ARMED).trial
    assert step(retried, seen(OTHER, None), ARMED).trial.phase is Phase.ARMED


def test_lost_one_shot_flag_is_cleared_once_a_one_shot_is_consumed() -> None:
    lost = flat_replace(WAITING, once_lost=True)
    assert not step(lost, booted(NEW), ARMED).trial.once_lost
    assert not step(lost, booted(GOOD), ARMED).trial.once_lost


def test_no_change_is_armed_while_loader_reads_another_menu() -> None:
    """Until a boot follows this host's own menu again."""
    misled = replace(booted(GOOD), misled="the boot loader reads another menu")
    elsewhere = step(STEADY, misled, ARMED).trial
    refused = step(elsewhere, seen(NEW, None), ARMED).trial
    assert refused.phase is Phase.STEADY
    assert refused.refused
    assert refused.refused.obstacles == ("the boot loader reads another menu",)
    back = step(refused, booted(GOOD, BootId("third")), ARMED).trial
    assert step(back, seen(NEW, None), ARMED).trial.phase is Phase.ARMED


def test_wrong_menu_and_lost_one_shots_are_not_obstacles_in_observe_mode() -> None:
    free = flat_replace(STEADY, pinned=False, misled="another menu", loses_once="lost")
    assert step(free, seen(NEW, None), OBSERVE).trial.refused is None
