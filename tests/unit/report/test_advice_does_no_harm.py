"""Advice that would cost a node its pods, etcd its quorum, or a host its kernel updates."""

from dataclasses import replace

import pytest

from tests.unit.report.shown import following, status
from tests.unit.report.states import (
    AT,
    GOOD,
    NEW,
    PROVEN,
    WHOSE,
    WISH,
    WORSE,
    condemned,
    next_boot,
    state,
    trial,
    unchanged,
)
from trialboot.core.status_enums import Outcome, Phase, RebootRefusal
from trialboot.core.trial.state_types import Probation
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.advice.failure_advice import describe_undo_unless_kernel

IN_SERVICE = DeliveredNodeState(desired=WISH, cordoned=False, foreign=False)
OURS = replace(IN_SERVICE, cordoned=True)
FOREIGN = replace(OURS, foreign=True, whose=WHOSE)
REBOOT = "trialboot may-reboot && systemctl reboot"
ROLL_BACK = "trialboot roll-back REASON"
LOOPING = trial(
    Phase.STEADY, judged=PROVEN, probation=Probation(blessed=GOOD, since=AT, abrupt_ends=3)
)


@pytest.mark.parametrize(
    "made",
    [
        trial(Phase.ARMED, candidate=NEW, judged=PROVEN),
        trial(Phase.STEADY, judged=PROVEN, running=NEW, wants_reboot="it is recalled"),
    ],
)
@pytest.mark.parametrize(
    ("delivered", "label"), [(IN_SERVICE, "After the drain, run:"), (None, "Run:")]
)
def test_reboot_asks_first_and_follows_the_drain_in_a_cluster(made, delivered, label):
    *_, todo, command = status(state(made, delivered=delivered))
    assert command == f"{label} {REBOOT}"
    assert ("drain this node" in todo) == bool(delivered)


def test_rollback_on_probation_follows_the_drain_and_the_nodes_turn():
    assert status(state(LOOPING, next_boot=unchanged(), delivered=IN_SERVICE))[-2:] == [
        (
            "To do: if the update caused it, drain this node and roll back, which reboots at "
            "once. If not, run 'trialboot retry'"
        ),
        f"After the drain, run: trialboot may-reboot && {ROLL_BACK}",
    ]


def test_rollback_does_not_wait_for_an_update_that_is_held_back():
    found = state(LOOPING, next_boot=unchanged(), delivered=IN_SERVICE)
    found["may_reboot"]["refusal"] = RebootRefusal.HELD_BACK
    assert status(found)[-1] == f"After the drain, run: {ROLL_BACK}"


def test_rollback_of_an_undecided_trial_says_that_it_drains_nothing():
    unsure = replace(WORSE, outcome=Outcome.UNSURE)
    made = trial(Phase.TRIAL, running=NEW, candidate=NEW, judged=unsure)
    assert status(state(made, delivered=OURS))[-2].endswith("reboots at once and drains nothing")


@pytest.mark.parametrize(("release", "undo"), [("6.1-good", "undo that update, "), ("6.2", "")])
def test_only_an_update_without_a_new_kernel_is_to_be_undone(release, undo):
    assert describe_undo_unless_kernel(state(trial(Phase.STEADY)), release) == undo


@pytest.mark.parametrize(
    "change",
    [
        {"verdict": None},
        {"due_verdict": {"failing": []}},
        {"broken": "no pod starts"},
        {"wants_reboot": "it is recalled"},
        {"half_installed": [{"what": "libc6 is unpacked", "command": "dpkg --configure -a"}]},
    ],
    ids=lambda change: next(iter(change)),
)
def test_no_uncordon_is_suggested_until_the_node_is_known_to_work(change):
    sound = state(trial(Phase.STEADY, judged=PROVEN), next_boot=unchanged(), delivered=FOREIGN)
    assert "'kubectl uncordon node-a' ends that" in " ".join(status(sound))
    assert "cluster cordoned by kubectl-cordon" in status(sound | change)


@pytest.mark.parametrize(("phase", "judged"), [(Phase.CONDEMNED, None), (Phase.STRANDED, WORSE)])
@pytest.mark.parametrize(("delivered", "is_promised"), [(OURS, True), (FOREIGN, False)])
def test_only_the_end_of_our_own_cordon_is_promised(phase, judged, delivered, is_promised):
    made = trial(phase, candidate=NEW, judged=judged, condemned=condemned("r"))
    assert ("uncordon" in " ".join(status(state(made, delivered=delivered)))) == is_promised


def test_unreadable_record_is_not_given_up_after_a_downgrade():
    *_, todo, command = status(state(trial(Phase.STEADY, report_only="it cannot be read")))
    assert todo.startswith("To do: if you have downgraded trialboot, install the newer release")
    assert command == "To start afresh: trialboot retry"


def test_next_does_not_announce_a_rollback_during_a_trial():
    found = state(trial(Phase.TRIAL, running=NEW, candidate=NEW), next_boot=next_boot())
    assert following(found)[0] == (
        "ON TRIAL: the next boot is 6.1-good, the known-good, unless 6.1-new passes its trial"
    )
