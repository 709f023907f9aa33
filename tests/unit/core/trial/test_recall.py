"""What a recall changes on one node."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.probations import (
    AT,
    BLESSED,
    BOOT,
    DISPLACED,
    DRILL,
    GUARDED,
    NEW,
    NEXT,
    OLD,
    POLICY,
    RECALL,
    UNKEPT,
    after,
)
from tests.unit.core.trial.samples import SOUND, condemned, judged, todo_of
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.status_enums import Phase
from trialboot.core.trial.how_boots_ended import BootEndKind
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.next_reboot import (
    why_change_held_back,
    will_next_boot_set_differ,
)
from trialboot.core.trial.state import Decision, Trial, desired_loader_state
from trialboot.core.trial.state_machine.probation import why_cannot_recall_now
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Pinned, SteadyStage

WHY = f"{NEW.boot_set.release} is recalled: it loses data"
OLDER_RECALL = replace(condemned(NEXT), recalled=True)


@pytest.mark.parametrize(
    ("trial", "pin"),
    [
        (GUARDED, Pinned(OLD.boot_set, NEW.boot_set, wants_reboot=WHY)),
        (DISPLACED, Pinned(OLD.boot_set)),
        (replace(BLESSED, running=OLD), Pinned(OLD.boot_set, NEW.boot_set)),
    ],
)
def test_recall_pins_the_previous_known_good_and_keeps_cordon_and_failures(trial, pin):
    trial = step(replace(trial, cordon=True, condemned=(OLDER_RECALL,)), RECALL, POLICY).trial
    recalled = replace(condemned(NEW), why=WHY, at=AT, recalled=True)
    assert (trial.pin, trial.cordon, trial.condemned) == (pin, True, (OLDER_RECALL, recalled))


@pytest.mark.parametrize(
    "trial",
    [
        flat_replace(BLESSED, known_good=NEXT.boot_set),
        replace(BLESSED, stage=SteadyStage(DRILL)),
        replace(BLESSED, running=None),
        replace(BLESSED, report_only="a lost record"),
        Trial(),
    ],
)
def test_recall_leaves_a_node_alone_that_cannot_follow_it(trial):
    assert step(trial, RECALL, POLICY) == Decision(trial=trial)


def test_damaged_fallback_undoes_only_this_recall():
    trial = step(replace(BLESSED, condemned=(OLDER_RECALL,)), RECALL, POLICY).trial
    trial = step(trial, UNKEPT, POLICY).trial
    assert (trial.pin, trial.condemned) == (Pinned(NEW.boot_set), (OLDER_RECALL,))


@pytest.mark.parametrize(
    ("trial", "todo"),
    [
        (GUARDED, "ForgetOnce, uncordon"),
        (flat_replace(BLESSED, probation=None), "PinKnownGood old, uncordon"),
        (
            flat_replace(BLESSED, phase=Phase.ARMED, candidate=NEXT),
            "ForgetOnce, PinKnownGood old, uncordon",
        ),
    ],
)
def test_recall_restores_previous_default_and_requests_one_reboot(trial: Trial, todo: str) -> None:
    decision = step(trial, RECALL, POLICY)
    trial = decision.trial
    assert (todo_of(decision), desired_loader_state(trial).default, trial.cordon) == (
        todo,
        OLD.boot_set,
        False,
    )
    assert trial.condemned[0].recalled
    assert "it loses data" in trial.wants_reboot
    assert step(trial, RECALL, POLICY) == Decision(trial=trial)
    assert not after(trial, BootEndKind.ORDERLY).wants_reboot


@pytest.mark.parametrize(
    ("change", "shown"),
    [
        ({}, ("Unknown", "Recalled")),
        ({"running": OLD}, ("True", "BootProven")),
        ({"wants_reboot": ""}, ("True", "BootProven")),
    ],
)
def test_sound_verdict_does_not_prove_a_boot_that_waits_for_its_rollback(change, shown):
    trial = flat_replace(step(GUARDED, RECALL, POLICY).trial, **change)
    desired = step(trial, judged(SOUND, trial.boot), POLICY).todo[-1].desired
    assert (desired.condition, desired.reason) == shown


def test_reboot_after_a_recall_is_not_held_back() -> None:
    trial = step(GUARDED, RECALL, POLICY).trial
    unread = Unknown("unread")
    next_boot = NextBoot(
        taken_at=AT,
        boot=BOOT,
        running=NEW,
        wanted=NEW,
        next_entry=unread,
        once_pending=False,
        changes=unread,
        sentence="",
        protection=unread,
    )
    assert (
        why_change_held_back(trial, next_boot),
        will_next_boot_set_differ(trial, next_boot),
    ) == (
        "",
        True,
    )
    assert "is recalled" in why_change_held_back(
        after(trial, BootEndKind.ORDERLY, runs=OLD), next_boot
    )


@pytest.mark.parametrize("change", [{"previous": None}, {"phase": Phase.TRIAL}, {"pinned": False}])
def test_recall_is_ignored_if_host_is_on_trial_unpinned_or_lacks_previous_known_good(
    change: dict[str, Any],
) -> None:
    trial = flat_replace(BLESSED, probation=None, **change)
    assert why_cannot_recall_now(trial, RECALL.fingerprint)
    assert step(trial, RECALL, POLICY) == Decision(trial=trial)


def test_recall_is_undone_if_the_previous_known_good_is_damaged() -> None:
    trial = step(step(BLESSED, RECALL, POLICY).trial, UNKEPT, POLICY).trial
    assert (trial.known_good, trial.condemned, trial.wants_reboot) == (NEW.boot_set, (), "")
