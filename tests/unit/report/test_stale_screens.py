"""Screens say nothing false in the moments between two steps of the daemon."""

from dataclasses import replace

import pytest

from tests.unit.report import shown
from tests.unit.report.states import AT, NEW, PROVEN, condemned, next_boot, state, told, trial
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind, BootEnds
from trialboot.core.verdict import Check, CheckAnswer
from trialboot.report.advice.headline_and_advice import choose_most_urgent_status
from trialboot.report.advice.status_with_advice import WATCH


def test_snapshot_from_before_a_blessing_shows_no_change_without_a_trial():
    story = told("blessed: 6.1-new has passed")
    kept = trial(Phase.STEADY, known_good=NEW.boot_set, running=NEW, judged=PROVEN, story=story)
    stale = state(kept, stale=True)
    assert "next boot the same as this boot" in shown.status(stale)
    assert not any("→" in line for line in shown.following(stale))
    assert shown.why(stale)[0].startswith("OK: 6.1-new passed its trial")


def test_why_tells_of_a_known_loss_right_after_a_blessing():
    route = "route: default via 10.0.0.1 dev eth0 table 254"
    lacking = Check(name="routes", answer=CheckAnswer.PASS, known_losses=(route,))
    judged, story = replace(PROVEN, checks=(lacking,)), told("blessed: 6.1-new has passed")
    kept = trial(Phase.STEADY, known_good=NEW.boot_set, running=NEW, judged=judged, story=story)
    losses = {"accepted": [], "offered": [route], "frees_update": False}
    screen = " ".join(shown.why(state(kept, stale=True) | {"losses": losses}))
    assert not screen.startswith("OK")
    assert route in screen


def test_update_is_not_called_held_back_before_the_board_was_asked():
    asked = LastBoardAnswer(
        at=AT, permission=Permission(answer=BoardAnswer.GO, why="no change waits here")
    )
    armed = trial(Phase.ARMED, candidate=NEW)
    lines = shown.following(state(armed, asked=asked, is_member=True, no_permission="not asked"))
    assert lines[0] == "WAITING: the next boot is 6.1-new if it is this node's turn"
    assert not any("held back" in line for line in lines)


@pytest.mark.parametrize("mode", ["observe", "armed"])
def test_watch_goes_on_until_the_baseline_is_learned(mode):
    sound = trial(Phase.STEADY, judged=PROVEN, pinned=mode == "armed")
    for wait in ("there is none yet", ""):
        seen = next_boot(changes=(), baseline_wait=wait)
        situation = choose_most_urgent_status(state(sound, mode=mode, next_boot=seen))
        assert (situation.command == WATCH) is bool(wait)


@pytest.mark.parametrize("how", BootEndKind)
def test_only_a_reset_without_a_trace_excuses_a_pending_rollback(how):
    failed = replace(condemned("it went down")[0], recalled=True)
    returning = trial(Phase.STEADY, running=NEW, condemned=(failed,), wants_reboot="w")
    end = BootEnd(boot="0", found_in=returning.boot, at=AT, release="6.1-new", how=how)
    found = state(returning, ends=BootEnds(boot=returning.boot, ends=(end,)))
    assert found["returns_after_reset"] is (how is BootEndKind.UNKNOWN)
