"""What `trialboot fleet` says where no whole screen of tests/unit/screens shows it."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.core.fleet.samples import FIRMWARE, KERNEL, at, says
from tests.unit.report.test_state import GOOD_SHOWN, NEW, state, trial
from trialboot.core.fleet.board import Asked, Candidate, Entry, Permission
from trialboot.core.words import Answer, Phase, Said
from trialboot.report.fleetscreen import fleet_lines, shown_part

FIRST = "worker-1 tries it first"
BOTH = Candidate(parts=(KERNEL, FIRMWARE), like="ice")
ASKED = Asked(
    at=at(7),
    permission=Permission(answer=Answer.WAIT, why=FIRST),
    fingerprint=NEW.boot_set.fingerprint,
    candidate=BOTH,
)
WAITS = f"The next boot stays on the known-good {GOOD_SHOWN}, and 6.1-new waits: "
END = "Asked 4 minutes ago; each reboot asks again."


def lines(phase: Phase = Phase.ARMED, **view: Any) -> list[str]:
    return fleet_lines(state(trial(phase, candidate=NEW), **view), "4 minutes")


def waiting(*entries: Entry, why: str = FIRST) -> list[str]:
    asked = replace(ASKED, entries=entries, permission=Permission(answer=Answer.WAIT, why=why))
    return lines(asked=asked, is_member=True, no_permission=why)


def test_a_node_that_does_not_know_its_kind_is_of_no_other_one() -> None:
    entries = (says("a", Said.SOUND, like=""), says("b", Said.SOUND, like="mlx5"))
    asked = replace(ASKED, candidate=replace(BOTH, parts=(KERNEL,)), entries=entries)
    known = lines(asked=asked, is_member=True, no_permission=FIRST)
    assert [line.endswith("another kind of node") for line in known[1:3]] == [False, True]
    unknown = replace(asked, candidate=Candidate(parts=(KERNEL,), like=""))
    assert "another kind" not in "".join(lines(asked=unknown, is_member=True, no_permission=FIRST))


def test_a_large_fleet_has_the_worst_first_and_a_count_of_the_rest() -> None:
    proofs = [says(f"w-{number}", Said.SOUND) for number in range(300)]
    found = waiting(*proofs, says("bad", Said.WORSE))
    assert found[1].startswith("  failed   bad ")
    assert found[11] == "  … and more: 291 proven"
    assert len(found) == 15


@pytest.mark.parametrize(
    ("view", "said"),
    [
        ({}, ["This node has no rollout board: it tries its changes without the others."]),
        (
            {"mode": "observe"},
            ["This node has no rollout board: it tries no change in observe mode."],
        ),
        ({"is_member": True}, ["The fleet has not been asked in this boot."]),
        ({"is_member": True, "no_permission": "not asked yet"}, [f"{WAITS}not asked yet."]),
        # The last answer was about what was armed before.
        (
            {
                "is_member": True,
                "no_permission": "not asked yet",
                "asked": replace(ASKED, fingerprint="f" * 64),
            },
            [f"{WAITS}not asked yet."],
        ),
    ],
)
def test_without_an_answer_nothing_is_made_up(view: Any, said: list[str]) -> None:
    assert lines(**view) == said


def test_an_older_state_file_has_no_answer() -> None:
    made = state(trial(Phase.STEADY))
    del made["fleet"]
    assert fleet_lines(made, "")[0].startswith("This node has no rollout board")


def test_at_rest_the_last_candidate_is_told() -> None:
    permission = Permission(answer=Answer.GO, why="no change waits here")
    asked = replace(
        ASKED, permission=permission, fingerprint=None, entries=(says("b", Said.SOUND),)
    )
    assert lines(Phase.STEADY, asked=asked, is_member=True) == [
        "No change waits here.",
        "Tried here last: kernel 2, firmware ice",
        "  proven   b  01-01 00:00Z  only kernel 2",
        "Asked 4 minutes ago.",
    ]
    asked = replace(asked, candidate=None, entries=())
    assert lines(Phase.STEADY, asked=asked, is_member=True) == [
        "No change waits here.",
        "Asked 4 minutes ago.",
    ]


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
def test_a_part_is_told_without_its_digest(part: str, shown: str) -> None:
    assert shown_part(part) == shown


def test_a_node_that_goes_alone_is_told_by_whose_word() -> None:
    reboot = lines(asked=ASKED, is_member=True)[-2]
    assert reboot == f"A reboot tries it, by the operator's decision, although {FIRST}."


def test_a_fleet_that_was_not_reached_is_not_silent() -> None:
    away = replace(ASKED, permission=Permission(answer=Answer.AWAY, why="no route to host"))
    said = lines(asked=away, is_member=True, no_permission="no route to host")
    assert said[:2] == ["kernel 2, firmware ice", f"{WAITS}no route to host."]


def test_silent_node_and_mistakes_on_the_board_are_named() -> None:
    entries = tuple(
        replace(says(node, Said.SOUND, minute), soaking=True)
        for node, minute in (("a", 0), ("b", 6))
    )
    asked = replace(ASKED, entries=entries, soak=120.0, mistakes=("colour: no such setting",))
    found = lines(asked=asked, is_member=True, no_permission=FIRST)
    assert [line.split()[:2] for line in found[1:3]] == [["silent", "a"], ["soaking", "b"]]
    assert found[-2] == "Mistake on the board: colour: no such setting"


def test_node_that_must_reserve_its_turn_says_how() -> None:
    go = Permission(answer=Answer.GO, why="this node tries it first")
    found = lines(asked=replace(ASKED, permission=go, must_reserve=True), is_member=True)
    assert found[-2].startswith("Run «trialboot may-reboot» before the reboot")
