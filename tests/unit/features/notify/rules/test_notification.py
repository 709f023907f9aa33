"""What the operator's programs are told: which event follows from which decision."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.samples import (
    ARMED,
    AT,
    BACK,
    FRESH,
    GOOD,
    HERE,
    LATER,
    LEAVING,
    NEW,
    OBSERVE,
    OTHER,
    RECOVERED,
    RETRY,
    STEADY,
    STRANDED,
    TRYING,
    UNKEPT,
    WAITING,
    Case,
    booted,
    condemned,
    judged,
    seen,
)
from tests.unit.features.notify.rules.verdicts import SOUND, UNSURE, WORSE
from trialboot.core.facts import BootId
from trialboot.core.trial.actions import Keep, PinKnownGood, Reboot
from trialboot.core.trial.events import FALLBACK, Blessed, RolledBack
from trialboot.core.trial.machine import step
from trialboot.core.trial.values import Decision, Drill, Failure, Trial
from trialboot.core.words import Phase
from trialboot.features.notify.rules.events import is_alarmed, notifications
from trialboot.features.notify.rules.notification import (
    Known,
    NotifiedEvent,
    document_of,
    is_open,
    line_of,
)

FAILED = replace(condemned(NEW), why="no eBPF", reasons=("no eBPF on eth0", "no eBPF on lxc*"))
FORGOTTEN = replace(BACK, condemned=(FAILED,), boot=LATER)
PROVEN = replace(FORGOTTEN, phase=Phase.RECOVERED)
THIRD_BOOT = booted(GOOD, BootId("third"))
HAS_FAILED = "6.1-new has failed, and"
BY_HAND = "rolled back by the operator: slow"
WHY = "no route (and 1 more)"
UNLOADED = "6.1-new could not be loaded by the boot loader"
NOT_BACK = "6.1-new runs, not the known-good; no further reboot will be made"
NEEDS = "The node stays cordoned and needs a person"
DAMAGED = f"the known-good 6.1-good is damaged: {UNKEPT.why}"
TOLD = {
    "the trial of 6.1-new has begun": Case(WAITING, booted(NEW), "trial-began"),
    f"{HAS_FAILED} the node is back on 6.1-good: {UNLOADED}": Case(
        WAITING, booted(GOOD, instead=FALLBACK), "trial-failed"
    ),
    f"it is not known whether 6.1-new is good, and the node stays cordoned: {WHY}": Case(
        TRYING, judged(UNSURE), "trial-unsure"
    ),
    "6.1-new is the known-good now": Case(TRYING, judged(SOUND), "blessed"),
    f"{HAS_FAILED} the node goes back to 6.1-good: verdict worse: {WHY}": Case(
        TRYING, judged(WORSE), "trial-failed"
    ),
    f"{HAS_FAILED} there is no known-good to go back to: verdict worse: {WHY}": Case(
        replace(TRYING, known_good=None), judged(WORSE), "trial-failed"
    ),
    "the node has recovered on 6.1-good, after 6.1-new failed: no eBPF": Case(
        FORGOTTEN, judged(SOUND, LATER), "recovered"
    ),
    f"stranded: the known-good fails too: {WHY}. {NEEDS}": Case(BACK, judged(WORSE), "stranded"),
    f"stranded: the rollback did not stick: {NOT_BACK}. {NEEDS}": Case(
        LEAVING, booted(NEW), "stranded"
    ),
    f"6.1-other is the known-good again, because {DAMAGED}": Case(
        replace(LEAVING, previous=OTHER.boot_set), UNKEPT, "known-good-damaged"
    ),
    f"the node is worse than it was: {WHY}": Case(STEADY, judged(WORSE), "network-worse"),
    "6.1-good is the known-good now": Case(FRESH, judged(SOUND), "blessed"),
    "6.1-other is the known-good now": Case(
        replace(STEADY, running=OTHER), Blessed(at=AT, boot=HERE, why="seen"), "blessed"
    ),
    f"6.1-good has failed, and the node goes back to 6.1-other: {BY_HAND}": Case(
        replace(STEADY, previous=OTHER.boot_set),
        RolledBack(at=AT, boot=HERE, why="slow"),
        "trial-failed",
    ),
}


@pytest.mark.parametrize("text", TOLD)
def test_a_decision_is_told(text):
    before, event, name = TOLD[text]
    after = step(before, event, ARMED).trial
    (told,) = notifications(Known(trial=before), Known(trial=after), AT)
    assert (told.event, told.text) == (name, text)


@pytest.mark.parametrize(
    ("before", "event", "policy"),
    [
        (replace(TRYING, judged=UNSURE), judged(UNSURE), ARMED),
        (replace(STEADY, judged=WORSE), judged(WORSE), ARMED),
        (STEADY, judged(SOUND), ARMED),
        (STEADY, judged(UNSURE), ARMED),
        (STEADY, seen(NEW), ARMED),
        (TRYING, booted(NEW), OBSERVE),
        (WAITING, UNKEPT, ARMED),
        (replace(STRANDED, judged=WORSE), RETRY, ARMED),
        (STRANDED, THIRD_BOOT, ARMED),
        (RECOVERED, THIRD_BOOT, ARMED),
    ],
)
def test_what_is_known_or_changes_nothing_is_not_told(before, event, policy):
    after = step(before, event, policy).trial
    assert notifications(Known(trial=before), Known(trial=after), AT) == ()


def test_a_blessed_boot_set_that_could_not_be_kept_is_not_told_as_blessed():
    decision = step(TRYING, judged(SOUND), ARMED)
    assert is_open(decision)
    after = step(decision.trial, UNKEPT, ARMED)
    assert not is_open(after)
    assert after.trial.phase is Phase.STEADY
    assert notifications(Known(trial=TRYING), Known(trial=after.trial), AT) == ()


@pytest.mark.parametrize(
    ("action", "is_unkept"),
    [
        (Keep(NEW.boot_set, NEW.entry), True),
        (PinKnownGood(NEW.boot_set), True),
        (Reboot("worse", HERE), False),
    ],
)
def test_what_is_to_be_kept_or_pinned_is_open(action, is_unkept):
    assert is_open(Decision(trial=TRYING, todo=(action,))) is is_unkept


def test_a_rollback_without_a_whole_known_good_is_told_from_its_beginning():
    """One call of the vault lies between the verdict and this end, and nobody asks before it."""
    condemned = step(TRYING, judged(WORSE), ARMED).trial
    after = step(condemned, UNKEPT, ARMED).trial
    found = notifications(Known(trial=TRYING), Known(trial=after), AT)
    assert [each.event for each in found] == [NotifiedEvent.TRIAL_FAILED, NotifiedEvent.STRANDED]
    assert found[0].text.startswith(
        "6.1-new has failed, and the node cannot go back to 6.1-good: verdict"
    )


def test_damage_is_told_once():
    whole, damaged = Known(trial=STEADY), Known(trial=STEADY, damage=("vmlinuz differs", "more"))
    (told,) = notifications(whole, damaged, AT)
    assert told.text == "the known-good 6.1-good is damaged on disk: vmlinuz differs"
    assert (told.event, told.reasons) == ("known-good-damaged", ("vmlinuz differs", "more"))
    assert notifications(damaged, replace(damaged, damage=("more",)), AT) == ()
    assert notifications(damaged, whole, AT) == ()


def tell_all(*states):
    """Return the events of states that follow one another."""
    known, names = states[0], []
    for state in states[1:]:
        told = notifications(known, state := replace(state, alarmed=known.alarmed), AT)
        names += [each.event for each in told]
        known = replace(state, alarmed=is_alarmed(known, state, told))
    return names


def test_the_end_of_what_was_bad_is_told_once_all_is_well():
    well = Known(trial=replace(STEADY, judged=SOUND))
    worse = Known(trial=replace(STEADY, judged=WORSE), damage=("vmlinuz differs",))
    rebooted = Known(trial=replace(STEADY, judged=None))
    bad = ["known-good-damaged", "network-worse"]
    damaged = replace(well, damage=worse.damage)
    assert tell_all(well, worse, damaged, well, well) == [*bad, "resolved"]
    assert tell_all(well, worse, rebooted, well) == [*bad, "resolved"]
    (told,) = notifications(replace(well, alarmed=True), well, AT)
    assert told.text == "all is well again: the node is sound, and 6.1-good is intact"
    unpinned = replace(well, trial=replace(well.trial, pinned=False))
    (told,) = notifications(replace(well, alarmed=True), unpinned, AT)
    assert told.text == "all is well again: the node is sound"


def test_what_has_an_event_for_its_end_needs_no_other():
    going, back = (Known(trial=replace(trial, judged=WORSE)) for trial in (TRYING, FORGOTTEN))
    recovered = Known(trial=replace(PROVEN, judged=SOUND))
    assert tell_all(going, back, recovered, recovered) == ["trial-failed", "recovered"]


def test_a_drill_without_a_network_is_no_worse_one():
    drill = Drill(failure=Failure.NETWORK, at=AT, boot=BootId("before"), cut_off=HERE)
    cut_off = Known(trial=replace(STEADY, drill=drill))
    worse = replace(cut_off, trial=replace(cut_off.trial, judged=WORSE))
    assert notifications(cut_off, worse, AT) == ()


def test_what_is_not_known_has_words_of_its_own():
    bare = Trial(phase=Phase.CONDEMNED)
    (failed,) = notifications(Known(trial=Trial(phase=Phase.ARMED)), Known(trial=bare), AT)
    assert failed.text == (
        "a boot set has failed, and there is no known-good to go back to: the trial ended"
    )
    assert failed.reasons == ()
    after = Known(trial=replace(bare, phase=Phase.RECOVERED))
    (recovered,) = notifications(Known(trial=bare), after, AT)
    assert recovered.text.startswith("the node has recovered on the known-good, after")
    assert document_of(recovered, "node7")["kernel"] is None
    assert document_of(recovered, "node7")["candidate"] is None


def test_a_program_reads_all_that_is_known():
    (told,) = notifications(Known(trial=FORGOTTEN), Known(trial=PROVEN), AT)
    line = "node7: the node has recovered on 6.1-good, after 6.1-new failed: no eBPF"
    assert document_of(told, "node7") == {
        "format": 1,
        "event": "recovered",
        "host": "node7",
        "line": line,
        "kernel": "6.1-good",
        "candidate": "6.1-new",
        "reasons": ["no eBPF on eth0", "no eBPF on lxc*"],
        "time": AT,
        "boot": LATER,
    }


def test_a_condemned_boot_set_without_a_verdict_has_one_reason():
    never = replace(PROVEN, condemned=(replace(FAILED, reasons=()),))
    (told,) = notifications(Known(trial=FORGOTTEN), Known(trial=never), AT)
    assert told.reasons == ("no eBPF",)


def test_a_line_is_one_line_that_can_be_printed():
    (told,) = notifications(Known(trial=STEADY), Known(trial=STEADY, damage=("a\n\x1b[0m",)), AT)
    assert (
        line_of(told, "node7") == "node7: the known-good 6.1-good is damaged on disk: a \\x1b[0m"
    )
