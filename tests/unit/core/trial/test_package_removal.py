"""What a removal or a downgrade undoes, and what it leaves for a later installation."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.pinned_trials import (
    DRILLING,
    GUARDED,
    OLDER,
    ONCE_NEW,
    ONCE_OLD,
    ONCE_UNKNOWN,
    REBOOT,
    STEADY,
)
from tests.unit.core.trial.samples import RECOVERED
from tests.unit.core.trial.stalled_trial import GOOD, MENU, NEW, OLD, TRIAL
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.trial.actions import BootOnce, ForgetOnce, PinKnownGood, Repair, Unpin
from trialboot.core.trial.execution.package_removal import (
    decision_for_reinstall,
    decision_without_probation_one_shot,
    is_foreign_one_shot,
    may_have_pinned_known_good,
)
from trialboot.core.trial.state import Decision, Trial, with_probation

UNREAD = Unknown("not understood")
UNGUARDED = with_probation(GUARDED, replace(GUARDED.probation, guard=None))


@pytest.mark.parametrize(
    ("menu", "trial", "todo", "foreign"),
    [
        (MENU, STEADY, (), False),
        (ONCE_OLD, STEADY, (REBOOT,), True),
        (ONCE_OLD, TRIAL, (), True),
        (ONCE_NEW, TRIAL, (), False),
        (ONCE_OLD, flat_replace(TRIAL, replaced=OLDER), (), False),
        (ONCE_OLD, DRILLING, (), False),
        (ONCE_NEW, GUARDED, (), False),
        (ONCE_OLD, STEADY, (BootOnce(OLD.id),), False),
        (replace(MENU, once=KNOWN_GOOD), STEADY, (), False),
        (ONCE_UNKNOWN, STEADY, (), False),
        (UNREAD, STEADY, (), True),
        (UNREAD, STEADY, (REBOOT, ForgetOnce()), False),
        (UNREAD, TRIAL, (), False),
    ],
)
def test_one_shot_counts_as_foreign_if_our_record_does_not_mention_it(menu, trial, todo, foreign):
    assert is_foreign_one_shot(menu, Decision(trial=trial, todo=todo)) is foreign


@pytest.mark.parametrize("record", [None, UNREAD])
def test_one_shot_is_not_foreign_if_record_is_unavailable(record):
    assert is_foreign_one_shot(ONCE_OLD, record) is False


@pytest.mark.parametrize("trial", [STEADY, GUARDED])
def test_reinstall_repairs_the_default_before_other_actions(trial):
    found = decision_for_reinstall(Decision(trial=trial, todo=(REBOOT,)))
    assert found == Decision(trial=trial, todo=(Repair(GOOD), REBOOT))


@pytest.mark.parametrize(
    "record",
    [
        None,
        UNREAD,
        Decision(trial=flat_trial(known_good=GOOD)),
        Decision(trial=flat_trial()),
        Decision(trial=STEADY, todo=(Repair(GOOD),)),
    ],
)
def test_reinstall_adds_no_repair_if_unpinned_or_already_pending(record):
    assert decision_for_reinstall(record) is None


@pytest.mark.parametrize(
    ("record", "may"),
    [
        (None, False),
        (Decision(trial=Trial()), False),
        (Decision(trial=flat_trial(known_good=GOOD)), True),
        (UNREAD, True),
    ],
)
def test_host_is_assumed_pinned_unless_record_shows_it_is_unpinned(record, may):
    assert may_have_pinned_known_good(record) is may


def test_ending_a_guard_pins_the_known_good_after_what_is_still_to_do():
    found = decision_without_probation_one_shot(
        Decision(trial=GUARDED, todo=(PinKnownGood(GOOD),))
    )
    assert found == Decision(trial=UNGUARDED, todo=(PinKnownGood(GOOD), PinKnownGood(NEW)))


@pytest.mark.parametrize(
    "decision",
    [
        Decision(trial=STEADY),
        Decision(trial=UNGUARDED),
        Decision(trial=GUARDED, todo=(Unpin(),)),
        Decision(trial=replace(GUARDED, running=OLDER)),
    ],
    ids=["no probation", "no guard", "disarmed", "the previous known-good runs"],
)
def test_default_is_moved_only_for_a_guarded_known_good_that_may_stay(decision):
    assert decision_without_probation_one_shot(decision) is None


def test_installation_after_a_forced_removal_leaves_the_boot_loader_alone() -> None:
    decision = decision_for_reinstall(Decision(trial=RECOVERED), is_forced=True)
    assert decision
    assert (decision.trial.pinned, decision.todo) == (False, ())
    assert decision.trial.condemned == RECOVERED.condemned
