"""A reboot tries the candidate that waits only with permission; in doubt the answer is no."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.stalled_trial import GOOD, NEW, OTHER, TRIAL
from tests.unit.features.fleet.rules.answers import GO, NO
from trialboot.core.boot_set import Fingerprint
from trialboot.core.facts import EntryId, Unknown
from trialboot.core.gate.armed import armed_since, still_waits
from trialboot.core.gate.board import Candidate, Claim, Membership, Waiting
from trialboot.core.gate.turn import GoingDown, Move, Turn, take_turn
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.actions import BootOnce, Tell
from trialboot.core.trial.machine import step
from trialboot.core.trial.node import DesiredState
from trialboot.core.trial.values import Decision, Hold
from trialboot.core.words import Phase

NOW = GoingDown(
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
TOLD = Tell(
    DesiredState(cordoned=False, reason="R", message="m", condition="True", boot="b", at="t")
)


def test_with_permission_the_candidate_gets_its_one_shot():
    taken = Turn(Move.TAKE, "this reboot tries 6.1-new: this node tries it first")
    assert take_turn(NOW) == taken
    assert take_turn(replace(NOW, once=OTHER.id)) == taken, "armed before there was a fleet"
    assert take_turn(replace(NOW, asks=False)) == taken, "and now there is none any more"
    assert take_turn(replace(NOW, decision=Decision(trial=TRIAL, todo=(TOLD,)))) == taken


def test_a_boot_that_somebody_needs_is_no_trial() -> None:
    """On any node, and also where it had permission."""
    words = f"{IDLE}an offline update needs this boot"
    waits = Turn(Move.TAKE_BACK, words)
    needed = replace(NOW, needed_by="an offline update")
    assert take_turn(needed) == waits
    alone = replace(needed, asks=False, waits=False, answer=None, once=OTHER.id)
    told = words.replace("this reboot boots", "the next boot is")
    assert take_turn(alone) == Turn(Move.TAKE_BACK, told)
    assert take_turn(replace(alone, once=None)) == Turn(Move.TAKE_BACK, told), "taken from us"
    somebodys = take_turn(replace(alone, once=EntryId("theirs")))
    assert somebodys.move is Move.STAY


def test_a_reboot_right_after_a_hold_is_no_trial() -> None:
    held = Decision(trial=replace(TRIAL, hold=Hold(at=NEVER, why="freeze")))
    now = replace(NOW, decision=held, asks=False, waits=False, answer=None, once=OTHER.id)
    words = f"{IDLE}the operator holds it".replace("this reboot boots", "the next boot is")
    assert take_turn(now) == Turn(Move.TAKE_BACK, words)
    assert take_turn(replace(now, once=None)) == Turn(Move.STAY), "it was booted already"


def test_a_boot_that_the_trial_has_not_heard_of_may_be_the_candidates_own() -> None:
    alone = replace(NOW, asks=False, waits=False, once=None, needed_by="an offline update")
    assert take_turn(replace(alone, learned=False)) == Turn(Move.STAY)
    assert take_turn(replace(alone, armed=False)) == Turn(Move.STAY)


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
def test_each_doubt_boots_the_known_good(change, why):
    now = replace(NOW, **change)
    assert take_turn(now) == Turn(Move.STAY, IDLE + why)
    assert take_turn(replace(now, once=OTHER.id)) == Turn(Move.TAKE_BACK, IDLE + why)


def test_without_an_answer_the_machine_may_be_switched_off():
    words = (
        "the next boot is the known-good 6.1-old, and 6.1-new waits: nobody has given permission"
    )
    turn = take_turn(replace(NOW, answer=None))
    assert turn == Turn(Move.STAY, f"{words} for it")


def test_where_a_reset_may_boot_something_else_nothing_is_promised():
    why = "the boot loader's default, «x», is not the known-good"
    turn = take_turn(replace(NOW, against_default=why))
    assert turn == Turn(Move.STAY, f"6.1-new waits: {why}")


def test_somebodys_one_shot_is_left_alone():
    turn = take_turn(replace(NOW, once=EntryId("old")))
    words = "the next boot is «old», as somebody has set it, and 6.1-new waits"
    assert turn == Turn(Move.STAY, words)
    unread = take_turn(replace(NOW, once=Unknown("grubenv: EIO")))
    assert unread == Turn(Move.STAY, "what the next boot is cannot be read: grubenv: EIO")


@pytest.mark.parametrize(
    "change",
    [
        {"asks": False, "waits": False, "once": OTHER.id},  # no fleet
        {"waits": False},  # it was booted, and did not come up
        {"decision": Decision(trial=replace(TRIAL, phase=Phase.TRIAL))},
        {"decision": Decision(trial=replace(TRIAL, pinned=False))},
        {"decision": Decision(trial=replace(TRIAL, candidate=None))},
    ],
)
def test_where_nothing_waits_nothing_is_done_or_told(change):
    assert take_turn(replace(NOW, **change)) == Turn(Move.STAY)


# --- does it still wait? ------------------------------------------------------------------------

WAITING = Waiting(entry=OTHER.id, fingerprint=NEW.fingerprint)


def claimed(fingerprint):
    candidate = Candidate(parts=("kernel",), like="")
    return Membership(seen=True, claim=Claim(fingerprint=fingerprint, candidate=candidate, at="t"))


@pytest.mark.parametrize(
    ("waiting", "membership", "waits"),
    [
        (WAITING, Membership(), True),
        (WAITING, claimed(NEW.fingerprint), True),
        (None, claimed(NEW.fingerprint), False),
        (None, claimed(GOOD.fingerprint), True),
        (None, Membership(seen=True), True),
        (None, Membership(), False),
        (Unknown("half a file"), Membership(seen=True), True),
        (Unknown("half a file"), claimed(NEW.fingerprint), True),
        (Unknown("half a file"), Membership(), True),
        (replace(WAITING, fingerprint=Fingerprint("x")), claimed(NEW.fingerprint), False),
    ],
)
def test_a_candidate_waits_until_a_reboot_with_permission_took_it(waiting, membership, waits):
    assert still_waits(TRIAL, waiting, membership, asks=membership.seen) is waits
    on_trial = replace(TRIAL, phase=Phase.TRIAL)
    assert not still_waits(on_trial, waiting, membership, asks=membership.seen)


# --- what it is, and since when -----------------------------------------------------------------


def seen(trial, at, name):
    event = replace(trials.seen(trials.choice(name), None), at=at)
    return step(trial, event, trials.ARMED).trial


def test_a_candidate_is_armed_since_the_law_says_so():
    assert armed_since(trials.STEADY) == ""
    first = seen(trials.STEADY, "1", "first")
    assert armed_since(first) == "1"
    second = seen(seen(first, "2", "second"), "3", "second")
    assert armed_since(second) == "2"
    assert armed_since(replace(second, story=second.story[2:])) == "3", "the earliest still known"
    assert armed_since(replace(second, story=())) == ""
