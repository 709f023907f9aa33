"""What a shutdown corrects in the boot loader, and what it records for the next boot."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.pinned_trials import (
    CANDIDATE,
    GUARDED,
    OLDER,
    ONCE_NEW,
    ONCE_OLD,
    ONCE_UNKNOWN,
    OTHER_DEFAULT,
    STEADY,
)
from tests.unit.core.trial.stalled_trial import GOOD, MENU, NEW, OLD, OTHER, OWN, TRIAL
from tests.unit.features.fleet.rules.answers import GO, NO
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.rollout import boot_loader_at_shutdown
from trialboot.core.trial.actions import BootOnce, ForgetOnce, PinKnownGood, Unpin
from trialboot.core.trial.queries.boot_marker_evidence import PredictedBoot
from trialboot.core.trial.state import Decision, one_shot_for_probation, with_probation
from trialboot.core.trial.state_types import BootSetWithEntry

NOW = BootId("now")
BEFORE = PredictedBoot(boot=BootId("before"), entry=KNOWN_GOOD, once=False)
WITHOUT_NEW = replace(ONCE_NEW, entries=(OWN, OLD))


@pytest.mark.parametrize(
    ("trial", "asks", "waits", "needs"),
    [
        (TRIAL, True, False, True),
        (TRIAL, False, True, True),
        (TRIAL, False, False, False),
        (STEADY, True, True, False),
    ],
)
def test_boot_loader_must_be_readable_only_if_candidate_needs_permission(
    trial, asks, waits, needs
):
    assert (
        boot_loader_at_shutdown.is_unreadable_loader_an_error(
            Decision(trial=trial), asks=asks, waits=waits
        )
        is needs
    )


@pytest.mark.parametrize(
    ("menu", "why"),
    [(ONCE_NEW, ""), (OTHER_DEFAULT, "the boot loader's default, «new», is not the known-good")],
)
def test_one_shot_is_ignored_when_checking_that_default_is_known_good(menu, why):
    assert boot_loader_at_shutdown.why_default_may_boot_something_else(menu, GOOD) == why


@pytest.mark.parametrize(
    ("trial", "menu", "armed", "restores"),
    [
        (STEADY, OTHER_DEFAULT, True, True),
        (STEADY, OTHER_DEFAULT, False, False),
        (STEADY, OTHER_DEFAULT, Unknown("a syntax error"), False),
        (flat_replace(STEADY, pinned=False), OTHER_DEFAULT, True, False),
        (flat_replace(STEADY, known_good=None), OTHER_DEFAULT, True, False),
        (TRIAL, ONCE_NEW, True, False),
        (GUARDED, ONCE_NEW, True, False),
        (GUARDED, OTHER_DEFAULT, True, True),
    ],
)
def test_changed_default_is_restored_only_if_host_is_armed_and_pinned(
    trial, menu, armed, restores
):
    assert boot_loader_at_shutdown.must_restore_default(trial, menu, armed=armed) is restores


@pytest.mark.parametrize(
    ("trial", "menu", "entry"),
    [
        (GUARDED, ONCE_NEW, OTHER),
        (GUARDED, MENU, None),
        (GUARDED, ONCE_OLD, None),
        (GUARDED, WITHOUT_NEW, None),
        (TRIAL, ONCE_NEW, None),
    ],
)
def test_guard_entry_is_returned_only_while_guard_one_shot_is_set(trial, menu, entry):
    assert boot_loader_at_shutdown.find_probation_one_shot_entry(trial, menu) == entry


@pytest.mark.parametrize(
    ("trial", "loads", "intact"),
    [
        (GUARDED, NEW, True),
        (GUARDED, replace(NEW, initrd="rebuilt"), False),
        (GUARDED, Unknown("no kernel"), False),
        (STEADY, GOOD, False),
    ],
)
def test_guard_is_intact_only_if_its_entry_still_loads_known_good(trial, loads, intact):
    assert boot_loader_at_shutdown.does_probation_one_shot_load_known_good(trial, loads) is intact


@pytest.mark.parametrize(
    ("menu", "answer", "entry"),
    [
        (MENU, GO, OTHER),
        (MENU, NO, Unknown("not looked at")),
        (MENU, None, Unknown("not looked at")),
        (WITHOUT_NEW, GO, Unknown("the boot menu has no entry «new» any more")),
    ],
)
def test_candidate_entry_is_returned_only_with_fleet_permission(menu, answer, entry):
    assert boot_loader_at_shutdown.find_boot_entry_if_permitted(menu, CANDIDATE, answer) == entry


@pytest.mark.parametrize(
    ("trial", "before", "keeps"),
    [
        (replace(TRIAL, boot=NOW), BEFORE, True),
        (replace(TRIAL, boot=BEFORE.boot, running=OLDER), BEFORE, True),
        (replace(TRIAL, boot=NOW, running=OLDER), BEFORE, False),
        (TRIAL, None, False),
        (STEADY, BEFORE, False),
    ],
)
def test_next_boot_prediction_is_kept_until_running_boot_set_is_known(trial, before, keeps):
    assert boot_loader_at_shutdown.should_keep_expected_boot_record(trial, NOW, before) is keeps


@pytest.mark.parametrize(
    ("menu", "trial", "predicted"),
    [
        (ONCE_NEW, TRIAL, PredictedBoot(boot=NOW, entry=OTHER.id, once=True)),
        (MENU, STEADY, PredictedBoot(boot=NOW, entry=KNOWN_GOOD, once=False)),
        (
            MENU,
            replace(STEADY, boot=NOW, running=OLDER),
            PredictedBoot(boot=NOW, entry=KNOWN_GOOD, once=False, missed=1),
        ),
        (ONCE_UNKNOWN, TRIAL, None),
    ],
)
def test_boot_prediction_has_next_entry_and_count_of_unexpected_boots(menu, trial, predicted):
    assert boot_loader_at_shutdown.predict_next_entry(menu, trial, NOW, BEFORE) == predicted


# --- never the previous known-good ---------------------------------------------------------------

PROBATION = replace(GUARDED, boot=NOW, running=one_shot_for_probation(GUARDED))
UNGUARDED = with_probation(PROBATION, replace(GUARDED.probation, guard=None))
BEHIND = replace(MENU, known_good=GUARDED.previous.fingerprint)
BEHIND_GUARD = replace(ONCE_NEW, known_good=GUARDED.previous.fingerprint)
PRESENT = PinKnownGood(GUARDED.known_good)
PREVIOUS = BootSetWithEntry(entry=KNOWN_GOOD, boot_set=GUARDED.previous)


def pinning(trial=PROBATION, todo=(), menu=BEHIND, *, armed=True):
    return boot_loader_at_shutdown.decision_for_present_known_good(
        Decision(trial=trial, todo=todo), menu, NOW, armed=armed
    )


def test_guard_without_its_one_shot_ends_and_is_not_set_again():
    todo = (BootOnce(OTHER.id), PinKnownGood(GUARDED.previous), ForgetOnce(spent=True))
    assert pinning(todo=todo) == Decision(trial=UNGUARDED, todo=(PRESENT, todo[2]))


def test_default_that_the_daemon_has_not_moved_yet_needs_no_new_decision():
    todo = (PRESENT, BootOnce(OTHER.id))
    assert pinning(UNGUARDED, todo) == Decision(trial=UNGUARDED, todo=todo)


@pytest.mark.parametrize(
    "change",
    [
        {"armed": False},
        {"armed": Unknown("unreadable")},
        {"todo": (Unpin(),)},
        {"trial": STEADY},
        {"menu": BEHIND_GUARD},
        {"menu": replace(MENU, known_good=GUARDED.known_good.fingerprint)},
        {"trial": replace(PROBATION, running=PREVIOUS)},
        {"trial": replace(PROBATION, running=None)},
        {"trial": replace(PROBATION, boot=BootId("before"))},
    ],
)
def test_default_stays_unless_the_previous_known_good_would_replace_what_runs(change):
    assert pinning(**change) is None


@pytest.mark.parametrize(
    ("trial", "todo", "menu", "is_set"),
    [
        (UNGUARDED, (ForgetOnce(), PRESENT), BEHIND_GUARD, True),
        (UNGUARDED, (PRESENT,), BEHIND_GUARD, False),
        (UNGUARDED, (ForgetOnce(),), replace(ONCE_NEW, known_good=None), False),
        (PROBATION, (ForgetOnce(), Unpin()), BEHIND_GUARD, False),
        (STEADY, (ForgetOnce(),), BEHIND_GUARD, False),
    ],
)
def test_one_shot_of_an_ended_guard_is_recognised_by_its_pending_deletion(
    trial, todo, menu, is_set
):
    decision = Decision(trial=trial, todo=todo)
    assert boot_loader_at_shutdown.is_ended_guard_still_set(decision, menu) is is_set
