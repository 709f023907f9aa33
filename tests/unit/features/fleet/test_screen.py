"""What `trialboot fleet` says where no whole screen of tests/unit/screens shows it."""

from dataclasses import replace
from itertools import takewhile
from typing import Any

import pytest

from tests.unit.features.fleet.rules.samples import FIRMWARE, KERNEL, altered, at, says
from tests.unit.report.states import NEW, state, trial
from trialboot.core.rollout.board import BoardUpdate, LastBoardAnswer, Permission
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Phase
from trialboot.features.fleet.format_board_reports import format_update_part
from trialboot.features.fleet.screen import render_fleet_screen
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks

FIRST = "worker-1 tries it first"
BOTH = BoardUpdate(parts=(KERNEL, FIRMWARE), node_group="ice")
LAST_ANSWER = LastBoardAnswer(
    at=at(7),
    permission=Permission(answer=BoardAnswer.WAIT, why=FIRST),
    fingerprint=NEW.boot_set.fingerprint,
    update=BOTH,
)
NOT_KNOWN = "NOT KNOWN: the board has not been read since this boot or this update"


def lines(phase: Phase = Phase.ARMED, **view: Any) -> list[str]:
    own = {key: view.pop(key) for key in ("wants_reboot", "alone") if key in view}
    made = trial(phase, candidate=None if phase is Phase.STEADY else NEW, **own)
    return render_blocks(render_fleet_screen(state(made, **view), "4 minutes"), TerminalStyle())


def reports(screen: list[str]) -> list[str]:
    """Return the rows of the table of reports."""
    start = next(number for number, line in enumerate(screen) if line.startswith("  NODE"))
    return [*takewhile(bool, screen[start + 1 :])]


def waiting(*entries: Entry, why: str = FIRST) -> list[str]:
    asked = replace(
        LAST_ANSWER, entries=entries, permission=Permission(answer=BoardAnswer.WAIT, why=why)
    )
    return lines(asked=asked, is_member=True, no_permission=why)


def test_node_is_labelled_as_another_kind_only_if_both_kinds_are_known() -> None:
    entries = (
        says("a", BoardReportKind.SOUND, node_group=""),
        says("b", BoardReportKind.SOUND, node_group="mlx5"),
    )
    asked = replace(LAST_ANSWER, update=replace(BOTH, parts=(KERNEL,)), entries=entries)
    known = lines(asked=asked, is_member=True, no_permission=FIRST)
    assert [line.endswith("another node group") for line in reports(known)] == [False, True]
    unknown = replace(asked, update=BoardUpdate(parts=(KERNEL,), node_group=""))
    assert "another node group" not in "".join(
        lines(asked=unknown, is_member=True, no_permission=FIRST)
    )


def test_screen_of_large_fleet_lists_failures_first_and_summarizes_the_rest() -> None:
    proofs = [says(f"w-{number}", BoardReportKind.SOUND) for number in range(300)]
    found = reports(waiting(*proofs, says("bad", BoardReportKind.WORSE)))
    assert found[0].split()[:2] == ["bad", "failed"]
    assert found[10:] == ["  … and 291 passed"]


@pytest.mark.parametrize(
    ("view", "said"),
    [
        ({}, "NO BOARD: this node tries its updates without the others"),
        ({"mode": "observe"}, "NO BOARD: this node tries no update in observe mode"),
        ({"is_member": True}, NOT_KNOWN),
        # The last answer was about what was armed before.
        ({"is_member": True, "asked": replace(LAST_ANSWER, fingerprint="f" * 64)}, NOT_KNOWN),
    ],
)
def test_headline_explains_a_missing_or_stale_fleet_answer(view: Any, said: str) -> None:
    assert lines(**view)[0] == said


def test_idle_screen_shows_last_tried_candidate() -> None:
    permission = Permission(answer=BoardAnswer.GO, why="no change waits here")
    asked = replace(
        LAST_ANSWER,
        permission=permission,
        fingerprint=None,
        entries=(says("b", BoardReportKind.SOUND),),
    )
    assert lines(Phase.STEADY, asked=asked, is_member=True) == [
        "IDLE: no update waits for its turn here",
        "",
        "  tried last  kernel 2, firmware ice",
        "  asked       4 minutes ago",
        "",
        "  NODE  REPORT  SINCE",
        "  b     passed  01-01 00:00Z  only kernel 2",
    ]
    asked = replace(asked, update=None, entries=())
    assert lines(Phase.STEADY, asked=asked, is_member=True)[2:] == ["  asked  4 minutes ago"]


def test_screen_of_recalled_node_shows_which_node_goes_first() -> None:
    asked = replace(
        LAST_ANSWER, return_turn=Permission(answer=BoardAnswer.WAIT, why="a goes first")
    )
    found = lines(Phase.RECOVERED, asked=asked, is_member=True)
    assert found[0] == "WAITING: this node needs a reboot, but a goes first"


def test_headline_says_what_holds_back_a_change_that_has_permission() -> None:
    asked = replace(
        LAST_ANSWER, permission=Permission(answer=BoardAnswer.GO, why="this node tries it first")
    )
    wait = Permission(answer=BoardAnswer.WAIT, why="a is to be rebooted first")
    found = lines(asked=replace(asked, return_turn=wait), is_member=True, wants_reboot="recalled")
    assert found[0] == "WAITING: a is to be rebooted first"


@pytest.mark.parametrize(
    ("part", "shown"),
    [
        ("kernel 5.15.0-72-generic #79-Ubuntu SMP Wed Apr 19", "kernel 5.15.0-72-generic"),
        ("firmware bnx2x/e2.fw 505c6d608bf4", "firmware bnx2x/e2.fw"),
        ("initrd 6.1.0-56-amd64 505c6d608bf4", "initrd 6.1.0-56-amd64"),
        ("module nvidia 535.86", "module nvidia 535.86"),
        ("no argument quiet", "no argument quiet"),
        ("firmware x13 505c6d608bf4", "13 changes of kind firmware"),
    ],
)
def test_each_part_of_a_change_is_shown_without_its_digest(part: str, shown: str) -> None:
    assert format_update_part(part) == shown


def test_headline_says_cleared_if_operator_lets_node_bypass_the_fleet() -> None:
    reboot = lines(asked=LAST_ANSWER, is_member=True, alone=NEW.boot_set.fingerprint)[0]
    assert reboot == f"CLEARED: by the operator's decision, although {FIRST}"


def test_headline_gives_the_reason_if_board_is_unreachable() -> None:
    away = replace(
        LAST_ANSWER, permission=Permission(answer=BoardAnswer.AWAY, why="no route to host")
    )
    said = lines(asked=away, is_member=True, no_permission="no route to host")
    assert said[0] == "NO ANSWER: no route to host"
    assert "reported" not in "".join(said)


def test_silent_nodes_and_invalid_board_settings_are_shown() -> None:
    entries = tuple(
        altered(says(node, BoardReportKind.SOUND, minute), soaking=True)
        for node, minute in (("a", 0), ("b", 6))
    )
    asked = replace(
        LAST_ANSWER, entries=entries, soak=120.0, mistakes=("colour: no such setting",)
    )
    found = lines(asked=asked, is_member=True, no_permission=FIRST)
    assert [line.partition("01-01")[0].split() for line in reports(found)] == [
        ["a", "not", "reporting"],
        ["b", "soaking"],
    ]
    assert "  mistake  on the board, colour: no such setting" in found


def test_screen_suggests_may_reboot_command_if_reservation_is_required() -> None:
    go = Permission(answer=BoardAnswer.GO, why="this node tries it first")
    found = lines(asked=replace(LAST_ANSWER, permission=go, must_reserve=True), is_member=True)
    assert found[-1] == "Reserve the turn before the reboot: trialboot may-reboot"
