"""A reboot tries the candidate that waits only with permission; if unsure, the answer is no."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.stalled_trial import GOOD, NEW, OTHER, TRIAL
from tests.unit.features.fleet.rules.answers import GO, NO
from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.rollout.armed_update import is_awaiting_permission
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardUpdate,
    LastTakenTurn,
    OneShotAwaitingTurn,
)
from trialboot.core.rollout.turn_at_shutdown import (
    OneShotAction,
    ShutdownDecision,
    ShutdownFacts,
    decide_trial_at_shutdown,
)
from trialboot.core.status_enums import Phase
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.actions import BootOnce, UpdateNode
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.trial.state_types import Hold

NOW = ShutdownFacts(
    armed=True,
    asks=True,
    waits=True,
    decision=Decision(trial=TRIAL),
    answer=GO,
    once=None,
    against_default="",
    loads=NEW.fingerprint,
)
IDLE = "this reboot boots the known-good 6.1-old, and 6.1-new waits: "
TOLD = UpdateNode(
    DesiredNodeState(cordoned=False, reason="R", message="m", condition="True", boot="b", at="t")
)


def test_candidate_one_shot_is_set_if_fleet_permits():
    taken = ShutdownDecision(
        OneShotAction.TAKE, "this reboot tries 6.1-new: this node tries it first"
    )
    assert decide_trial_at_shutdown(NOW) == taken
    assert decide_trial_at_shutdown(replace(NOW, once=OTHER.id)) == taken, (
        "armed before there was a fleet"
    )
    assert decide_trial_at_shutdown(replace(NOW, asks=False)) == taken, (
        "and now there is none any more"
    )
    assert (
        decide_trial_at_shutdown(replace(NOW, decision=Decision(trial=TRIAL, todo=(TOLD,))))
        == taken
    )


def test_trial_is_postponed_when_offline_update_needs_next_boot() -> None:
    """On any node, and also where it had permission."""
    words = f"{IDLE}an offline update needs this boot"
    waits = ShutdownDecision(OneShotAction.TAKE_BACK, words)
    needed = replace(NOW, needed_by="an offline update")
    assert decide_trial_at_shutdown(needed) == waits
    alone = replace(needed, asks=False, waits=False, answer=None, once=OTHER.id)
    told = words.replace("this reboot boots", "the next boot is")
    assert decide_trial_at_shutdown(alone) == ShutdownDecision(OneShotAction.TAKE_BACK, told)
    assert decide_trial_at_shutdown(replace(alone, once=None)) == ShutdownDecision(
        OneShotAction.TAKE_BACK, told
    ), "taken from us"
    somebodys = decide_trial_at_shutdown(replace(alone, once=EntryId("theirs")))
    assert somebodys.move is OneShotAction.STAY


def test_one_shot_is_cleared_if_operator_sets_hold_just_before_reboot() -> None:
    held = Decision(trial=replace(TRIAL, hold=Hold(at=NEVER, why="freeze")))
    now = replace(NOW, decision=held, asks=False, waits=False, answer=None, once=OTHER.id)
    words = f"{IDLE}the operator holds it".replace("this reboot boots", "the next boot is")
    assert decide_trial_at_shutdown(now) == ShutdownDecision(OneShotAction.TAKE_BACK, words)
    assert decide_trial_at_shutdown(replace(now, once=None)) == ShutdownDecision(
        OneShotAction.STAY
    ), "it was booted already"


def test_one_shot_is_left_alone_if_current_boot_is_unknown_or_host_is_disarmed() -> None:
    alone = replace(NOW, asks=False, waits=False, once=None, needed_by="an offline update")
    assert decide_trial_at_shutdown(replace(alone, learned=False)) == ShutdownDecision(
        OneShotAction.STAY
    )
    assert decide_trial_at_shutdown(replace(alone, armed=False)) == ShutdownDecision(
        OneShotAction.STAY
    )


@pytest.mark.parametrize(
    ("change", "why"),
    [
        ({"answer": NO}, "worker-1 tries it first"),
        (
            {"answer": replace(GO, fingerprint=GOOD.fingerprint)},
            "permission was asked for another one",
        ),
        ({"armed": False}, "trialboot is not armed"),
        ({"armed": Unknown("unknown key: mod")}, "unknown key: mod"),
        (
            {"decision": Decision(trial=TRIAL, todo=(BootOnce(OTHER.id),))},
            "the boot loader is not set as decided yet",
        ),
        ({"loads": GOOD.fingerprint}, "its files have changed since it was armed"),
        (
            {"loads": Unknown("no vmlinuz")},
            "whether its files are still the same is not known: no vmlinuz",
        ),
    ],
)
def test_next_boot_is_known_good_if_any_precondition_for_trial_is_unmet(change, why):
    now = replace(NOW, **change)
    assert decide_trial_at_shutdown(now) == ShutdownDecision(OneShotAction.STAY, IDLE + why)
    assert decide_trial_at_shutdown(replace(now, once=OTHER.id)) == ShutdownDecision(
        OneShotAction.TAKE_BACK, IDLE + why
    )


def test_candidate_waits_when_fleet_gave_no_answer():
    words = (
        "the next boot is the known-good 6.1-old, and 6.1-new waits: nobody has given permission"
    )
    turn = decide_trial_at_shutdown(replace(NOW, answer=None))
    assert turn == ShutdownDecision(OneShotAction.STAY, f"{words} for it")


def test_candidate_waits_when_loader_default_is_not_known_good():
    why = "the boot loader's default, «x», is not the known-good"
    turn = decide_trial_at_shutdown(replace(NOW, against_default=why))
    assert turn == ShutdownDecision(OneShotAction.STAY, f"6.1-new waits: {why}")


def test_foreign_or_unreadable_one_shot_is_left_unchanged():
    turn = decide_trial_at_shutdown(replace(NOW, once=EntryId("old")))
    words = "the next boot is «old», as somebody has set it, and 6.1-new waits"
    assert turn == ShutdownDecision(OneShotAction.STAY, words)
    unread = decide_trial_at_shutdown(replace(NOW, once=Unknown("grubenv: EIO")))
    assert unread == ShutdownDecision(
        OneShotAction.STAY, "what the next boot is cannot be read: grubenv: EIO"
    )


@pytest.mark.parametrize(
    "change",
    [
        {"asks": False, "waits": False, "once": OTHER.id},  # no fleet
        {"waits": False},  # it was booted, and did not come up
        {"decision": Decision(trial=flat_replace(TRIAL, phase=Phase.TRIAL))},
        {"decision": Decision(trial=flat_replace(TRIAL, pinned=False))},
        {"decision": Decision(trial=flat_replace(TRIAL, candidate=None))},
    ],
)
def test_shutdown_leaves_one_shot_alone_if_no_candidate_is_waiting(change):
    assert decide_trial_at_shutdown(replace(NOW, **change)) == ShutdownDecision(OneShotAction.STAY)


# --- does it still wait? ------------------------------------------------------------------------

WAITING = OneShotAwaitingTurn(entry=OTHER.id, fingerprint=NEW.fingerprint)


def claimed(fingerprint):
    candidate = BoardUpdate(parts=("kernel",), node_group="")
    return BoardMembership(
        seen=True, last_turn=LastTakenTurn(fingerprint=fingerprint, update=candidate, at="t")
    )


@pytest.mark.parametrize(
    ("waiting", "membership", "waits"),
    [
        (WAITING, BoardMembership(), True),
        (WAITING, claimed(NEW.fingerprint), True),
        (None, claimed(NEW.fingerprint), False),
        (None, claimed(GOOD.fingerprint), True),
        (None, BoardMembership(seen=True), True),
        (None, BoardMembership(), False),
        (Unknown("half a file"), BoardMembership(seen=True), True),
        (Unknown("half a file"), claimed(NEW.fingerprint), True),
        (Unknown("half a file"), BoardMembership(), True),
        (replace(WAITING, fingerprint=Fingerprint("x")), claimed(NEW.fingerprint), False),
    ],
)
def test_candidate_awaits_permission_until_node_has_claimed_the_trial(waiting, membership, waits):
    assert is_awaiting_permission(TRIAL, waiting, membership, asks=membership.seen) is waits
    on_trial = flat_replace(TRIAL, phase=Phase.TRIAL)
    assert not is_awaiting_permission(on_trial, waiting, membership, asks=membership.seen)


# --- what it is, and since when -----------------------------------------------------------------


def seen(trial, at, name):
    event = replace(trials.seen(trials.target(name), None), at=at)
    return step(trial, event, trials.ARMED).trial


def test_armed_time_is_when_current_candidate_was_first_armed():
    assert trials.STEADY.armed_at == ""
    first = seen(trials.STEADY, "1", "first")
    assert first.armed_at == "1"
    second = seen(seen(first, "2", "second"), "3", "second")
    assert second.armed_at == replace(second, story=()).armed_at == "2"
