"""What the operator's programs are told: which event follows from which decision."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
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
from trialboot.core.basic_host_facts import BootId
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Keep, PinKnownGood, Reboot
from trialboot.core.trial.events import FALLBACK, Blessed, RolledBack
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Drill, DrillFault
from trialboot.features.notify.rules.events import derive_notifications, has_unresolved_problem
from trialboot.features.notify.rules.notification import (
    NotifiedEvent,
    StateBehindNotifications,
    format_notification_line,
    must_still_keep_or_pin_boot_set,
    notification_to_json,
)

FAILED = replace(condemned(NEW), why="no eBPF", reasons=("no eBPF on eth0", "no eBPF on lxc*"))
FORGOTTEN = replace(BACK, condemned=(FAILED,), boot=LATER)
PROVEN = flat_replace(FORGOTTEN, phase=Phase.RECOVERED)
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
    f"{HAS_FAILED} the node rolls back to 6.1-good: verdict worse: {WHY}": Case(
        TRYING, judged(WORSE), "trial-failed"
    ),
    f"{HAS_FAILED} there is no known-good to roll back to: verdict worse: {WHY}": Case(
        flat_replace(TRYING, known_good=None), judged(WORSE), "trial-failed"
    ),
    "the node has recovered on 6.1-good, after 6.1-new failed: no eBPF": Case(
        FORGOTTEN, judged(SOUND, LATER), "recovered"
    ),
    f"stranded: the known-good fails too: {WHY}. {NEEDS}": Case(BACK, judged(WORSE), "stranded"),
    f"stranded: the rollback did not stick: {NOT_BACK}. {NEEDS}": Case(
        LEAVING, booted(NEW), "stranded"
    ),
    f"6.1-other is the known-good again, because {DAMAGED}": Case(
        flat_replace(LEAVING, previous=OTHER.boot_set), UNKEPT, "known-good-damaged"
    ),
    f"the node is worse than it was: {WHY}": Case(STEADY, judged(WORSE), "network-worse"),
    "6.1-good is the known-good now": Case(FRESH, judged(SOUND), "blessed"),
    "6.1-other is the known-good now": Case(
        replace(STEADY, running=OTHER), Blessed(at=AT, boot=HERE, why="seen"), "blessed"
    ),
    f"6.1-good has failed, and the node rolls back to 6.1-other: {BY_HAND}": Case(
        flat_replace(STEADY, previous=OTHER.boot_set),
        RolledBack(at=AT, boot=HERE, why="slow"),
        "trial-failed",
    ),
}


@pytest.mark.parametrize("text", TOLD)
def test_each_decision_produces_expected_event_and_text(text):
    before, event, name = TOLD[text]
    after = step(before, event, ARMED).trial
    (told,) = derive_notifications(
        StateBehindNotifications(trial=before), StateBehindNotifications(trial=after), AT
    )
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
def test_repeated_or_uneventful_step_produces_no_notification(before, event, policy):
    after = step(before, event, policy).trial
    assert (
        derive_notifications(
            StateBehindNotifications(trial=before), StateBehindNotifications(trial=after), AT
        )
        == ()
    )


def test_blessed_event_is_not_sent_if_boot_set_cannot_be_saved_to_boot_store():
    decision = step(TRYING, judged(SOUND), ARMED)
    assert must_still_keep_or_pin_boot_set(decision)
    after = step(decision.trial, UNKEPT, ARMED)
    assert not must_still_keep_or_pin_boot_set(after)
    assert after.trial.phase is Phase.STEADY
    assert (
        derive_notifications(
            StateBehindNotifications(trial=TRYING), StateBehindNotifications(trial=after.trial), AT
        )
        == ()
    )


@pytest.mark.parametrize(
    ("action", "is_unkept"),
    [
        (Keep(NEW.boot_set, NEW.entry), True),
        (PinKnownGood(NEW.boot_set), True),
        (Reboot("worse", HERE), False),
    ],
)
def test_pending_action_to_keep_or_pin_a_boot_set_is_detected(action, is_unkept):
    assert must_still_keep_or_pin_boot_set(Decision(trial=TRYING, todo=(action,))) is is_unkept


def test_rollback_to_damaged_known_good_sends_failed_and_stranded_events():
    """One call of the boot store lies between the verdict and this end; nobody asks before it."""
    condemned = step(TRYING, judged(WORSE), ARMED).trial
    after = step(condemned, UNKEPT, ARMED).trial
    found = derive_notifications(
        StateBehindNotifications(trial=TRYING), StateBehindNotifications(trial=after), AT
    )
    assert [each.event for each in found] == [NotifiedEvent.TRIAL_FAILED, NotifiedEvent.STRANDED]
    assert found[0].text.startswith(
        "6.1-new has failed, and the node cannot roll back to 6.1-good: verdict"
    )


def test_damaged_known_good_triggers_only_one_notification():
    whole, damaged = (
        StateBehindNotifications(trial=STEADY),
        StateBehindNotifications(trial=STEADY, damage=("vmlinuz differs", "more")),
    )
    (told,) = derive_notifications(whole, damaged, AT)
    assert told.text == "the known-good 6.1-good is damaged on disk: vmlinuz differs"
    assert (told.event, told.reasons) == ("known-good-damaged", ("vmlinuz differs", "more"))
    assert derive_notifications(damaged, replace(damaged, damage=("more",)), AT) == ()
    assert derive_notifications(damaged, whole, AT) == ()


def tell_all(*states):
    """Return the events of states that follow one another."""
    known, names = states[0], []
    for state in states[1:]:
        told = derive_notifications(known, state := replace(state, alarmed=known.alarmed), AT)
        names += [each.event for each in told]
        known = replace(state, alarmed=has_unresolved_problem(known, state, told))
    return names


def test_resolved_event_is_sent_once_all_problems_are_gone():
    well = StateBehindNotifications(trial=replace(STEADY, judged=SOUND))
    worse = StateBehindNotifications(
        trial=replace(STEADY, judged=WORSE), damage=("vmlinuz differs",)
    )
    rebooted = StateBehindNotifications(trial=replace(STEADY, judged=None))
    bad = ["known-good-damaged", "network-worse"]
    damaged = replace(well, damage=worse.damage)
    assert tell_all(well, worse, damaged, well, well) == [*bad, "resolved"]
    assert tell_all(well, worse, rebooted, well) == [*bad, "resolved"]
    (told,) = derive_notifications(replace(well, alarmed=True), well, AT)
    assert told.text == "all is well again: the node is sound, and 6.1-good is intact"
    unpinned = replace(well, trial=flat_replace(well.trial, pinned=False))
    (told,) = derive_notifications(replace(well, alarmed=True), unpinned, AT)
    assert told.text == "all is well again: the node is sound"


def test_recovered_event_is_not_followed_by_resolved_event():
    going, back = (
        StateBehindNotifications(trial=replace(trial, judged=WORSE))
        for trial in (TRYING, FORGOTTEN)
    )
    recovered = StateBehindNotifications(trial=replace(PROVEN, judged=SOUND))
    assert tell_all(going, back, recovered, recovered) == ["trial-failed", "recovered"]


def test_worse_verdict_during_network_drill_produces_no_notification():
    drill = Drill(failure=DrillFault.NETWORK, at=AT, boot=BootId("before"), cut_off=HERE)
    cut_off = StateBehindNotifications(trial=flat_replace(STEADY, drill=drill))
    worse = replace(cut_off, trial=replace(cut_off.trial, judged=WORSE))
    assert derive_notifications(cut_off, worse, AT) == ()


def test_unknown_boot_sets_get_generic_text_and_null_fields():
    bare = flat_trial(phase=Phase.CONDEMNED)
    (failed,) = derive_notifications(
        StateBehindNotifications(trial=flat_trial(phase=Phase.ARMED)),
        StateBehindNotifications(trial=bare),
        AT,
    )
    assert failed.text == (
        "a boot set has failed, and there is no known-good to roll back to: the trial ended"
    )
    assert failed.reasons == ()
    after = StateBehindNotifications(trial=flat_replace(bare, phase=Phase.RECOVERED))
    (recovered,) = derive_notifications(StateBehindNotifications(trial=bare), after, AT)
    assert recovered.text.startswith("the node has recovered on the known-good, after")
    assert notification_to_json(recovered, "node7")["kernel"] is None
    assert notification_to_json(recovered, "node7")["candidate"] is None


def test_notification_json_contains_all_fields():
    (told,) = derive_notifications(
        StateBehindNotifications(trial=FORGOTTEN), StateBehindNotifications(trial=PROVEN), AT
    )
    line = "node7: the node has recovered on 6.1-good, after 6.1-new failed: no eBPF"
    assert notification_to_json(told, "node7") == {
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


def test_failure_without_verdict_uses_its_summary_as_only_reason():
    never = replace(PROVEN, condemned=(replace(FAILED, reasons=()),))
    (told,) = derive_notifications(
        StateBehindNotifications(trial=FORGOTTEN), StateBehindNotifications(trial=never), AT
    )
    assert told.reasons == ("no eBPF",)


def test_notification_line_has_no_newlines_or_control_characters():
    (told,) = derive_notifications(
        StateBehindNotifications(trial=STEADY),
        StateBehindNotifications(trial=STEADY, damage=("a\n\x1b[0m",)),
        AT,
    )
    assert (
        format_notification_line(told, "node7")
        == "node7: the known-good 6.1-good is damaged on disk: a \\x1b[0m"
    )
