"""Tests single rows of `trialboot status`. Whole screens are in tests/unit/screens."""

from dataclasses import replace
from typing import Any

import pytest

from tests.unit.report.shown import status
from tests.unit.report.states import (
    AT,
    GOOD,
    GOOD_SHOWN,
    NEW,
    PROVEN,
    WHOSE,
    WISH,
    condemned,
    next_boot,
    state,
    trial,
)
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, Outcome, Phase
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.verdict import Verdict
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.state.verification_progress import VerifyProgress

OURS = DeliveredNodeState(desired=WISH, cordoned=True, foreign=False)
ON_TRIAL = state(trial(Phase.TRIAL, running=NEW, candidate=NEW), delivered=OURS)


@pytest.mark.parametrize(
    ("other", "line"),
    [
        (
            {"waiting": True, "delivered": replace(OURS, cordoned=False)},
            "waiting for the API server to confirm the state of this boot",
        ),
        (
            {"waiting": True, "delivered": OURS},
            "waiting for the API server to confirm the uncordon",
        ),
        ({"delivered": replace(OURS, foreign=True, whose="cordoned by ann")}, "cordoned by ann"),
        ({"delivered": replace(OURS, foreign=True)}, "cordoned by somebody else; left alone"),
        ({"delivered": replace(OURS, cordoned=False)}, "not cordoned"),
    ],
)
def test_cluster_row_shows_cordon_state(other: dict[str, Any], line: str) -> None:
    assert f"cluster {line}" in status(state(trial(Phase.STEADY), **other))


def test_host_that_has_seen_no_cluster_waits_for_no_api_server() -> None:
    assert "API server" not in " ".join(status(state(trial(Phase.STEADY), waiting=True)))


def test_foreign_cordon_is_shown_with_last_seen_time() -> None:
    foreign = replace(OURS, foreign=True, whose=WHOSE)
    found = state(trial(Phase.STEADY), delivered=foreign, node_seen_at="2026-12-22T12:05:10Z")
    assert "seen 12-22 12:05 UTC" in status(found)


def test_status_says_which_boot_will_become_the_first_known_good() -> None:
    fresh = trial(Phase.STEADY, known_good=None, pinned=False)
    this = "known-good none yet: this boot becomes it when its checks next pass"
    assert this in status(state(fresh))
    following = "known-good none yet: the next boot becomes it if its checks pass"
    assert following in status(state(replace(fresh, running=None)))


def test_unpinned_known_good_is_labelled_as_not_the_default() -> None:
    assert "known-good 6.1-good, not the boot loader's default" in status(
        state(trial(Phase.STEADY, pinned=False))
    )


def test_two_boot_sets_of_one_release_are_shown_with_fingerprints() -> None:
    twin = replace(NEW, boot_set=replace(NEW.boot_set, release=GOOD.boot_set.release))
    lines = status(state(trial(Phase.TRIAL, running=twin, candidate=twin)))
    assert lines[0] == "ON TRIAL: the changed 6.1-good is being checked"
    assert lines[2] == f"known-good {GOOD_SHOWN}"


def test_status_advises_repair_before_reboot_if_armed_node_has_worse_verdict() -> None:
    judged = Verdict(outcome=Outcome.WORSE, reasons=("testcni.service is inactive",))
    lines = status(state(trial(Phase.ARMED, candidate=NEW, judged=judged)))
    assert lines[0].startswith("NEEDS YOU: ")
    assert (
        "To do: repair it before the reboot: a trial cannot test what is already broken" in lines
    )


def test_status_says_waiting_after_disarm_until_boot_loader_is_restored() -> None:
    found = state(trial(Phase.ARMED, candidate=NEW), mode="observe")
    assert status(found)[0] == "WAITING: the boot loader is being given back to this host"


def test_status_advises_against_reboot_until_boot_loader_is_configured() -> None:
    why = "the boot loader is not set"
    stuck = state(trial(Phase.ARMED, candidate=NEW), unfinished=True, against_reboot=(why,))
    assert status(stuck)[0] == "WAITING: 6.1-new is to be tried"
    assert status(stuck)[-2] == f"To do: no reboot yet: {why}"


@pytest.mark.parametrize(
    ("made", "word"),
    [
        (trial(Phase.STEADY, judged=PROVEN), "ATTENTION"),
        (trial(Phase.CONDEMNED, candidate=NEW, condemned=condemned("r")), "WAITING"),
    ],
)
def test_status_always_shows_advice_if_daemon_has_trouble(made: Any, word: str) -> None:
    lines = status(state(made, trouble=("vault: the disk is full",)))
    assert lines[0].startswith(f"{word}: ")
    assert lines[-3:] == [
        "trouble vault: the disk is full",
        "To do: clear up the trouble, if it does not pass by itself",
        "Run: journalctl -u trialbootd",
    ]


def test_verdict_row_indicates_that_checks_are_running_again() -> None:
    judged = trial(Phase.STEADY, judged=PROVEN)
    assert "verdict sound: 1 check passed" in status(state(judged))
    assert "verdict sound: 1 check passed; checking again" in status(state(judged, verifying=True))


@pytest.mark.parametrize(
    ("answer", "headline"),
    [
        (BoardAnswer.WAIT, "WAITING: 6.1-new waits for this node's turn"),
        (BoardAnswer.FAILED, "ATTENTION: 6.1-new failed on another node"),
        (BoardAnswer.AWAY, "ATTENTION: 6.1-new waits, because the rollout board is not reached"),
    ],
)
def test_headline_reflects_fleet_answer(answer: BoardAnswer, headline: str) -> None:
    permission = Permission(answer=answer, why="w")
    asked = LastBoardAnswer(at=AT, permission=permission, fingerprint=NEW.boot_set.fingerprint)
    waiting = state(trial(Phase.ARMED, candidate=NEW), no_permission="w", asked=asked)
    assert status(waiting)[0] == headline


def test_fleet_answer_about_an_earlier_candidate_is_ignored() -> None:
    permission = Permission(answer=BoardAnswer.FAILED, why="w")
    asked = LastBoardAnswer(at=AT, permission=permission, fingerprint=GOOD.boot_set.fingerprint)
    waiting = state(trial(Phase.ARMED, candidate=NEW), no_permission="w", asked=asked)
    assert status(waiting)[0] == "WAITING: 6.1-new waits for this node's turn"


@pytest.mark.parametrize(
    ("advice", "undo", "end"),
    [
        (
            "nothing: wait",
            "",
            [
                "Nothing to do: the next kernel is tried when it is installed",
                "More: trialboot why",
            ],
        ),
        (
            "«dpkg -r a» undoes it",
            "dpkg -r a",
            ["To do: this command undoes it", "Run: dpkg -r a"],
        ),
    ],
    ids=["kernel", "undo"],
)
def test_status_after_rollback_shows_advice_on_package_run(
    advice: str, undo: str, end: list[str]
) -> None:
    found = state(trial(Phase.RECOVERED, condemned=condemned("r")))
    found["brought"] = {"undo": undo, "advice": advice, "needs_action": bool(undo)}
    found["brought"] |= {"removes_kernel": False, "earlier_runs": 0}
    assert status(found)[-2:] == end


def test_status_outside_a_trial_lists_only_pending_checks() -> None:
    progress = VerifyProgress(50, 600, {"links": ("pass", ""), "roles": ("fail", "r")})
    assert "verdict none yet; waiting for ebpf" in status(state(trial(Phase.STEADY)), progress)


@pytest.mark.parametrize(
    ("boots", "rows"),
    [
        ((), ["rollback never tested; 'trialboot drill' tests it, with two reboots"]),
        ((NEW,), ["rollback not tested yet with this known-good"]),
        ((NEW, GOOD), []),
    ],
)
def test_status_warns_if_known_good_entry_was_never_booted(
    boots: tuple[BootSetWithEntry, ...], rows: list[str]
) -> None:
    seen = next_boot(kept_boots=tuple(each.boot_set.fingerprint for each in boots))
    lines = status(state(trial(Phase.STEADY), next_boot=seen))
    assert [line for line in lines if line.startswith("rollback")] == rows


def test_status_advises_reboot_if_stranded_node_runs_failed_boot_set() -> None:
    stranded = state(trial(Phase.STRANDED, running=NEW, candidate=NEW, condemned=condemned()))
    assert stranded["meaning"] == "the known-good has not booted: this node needs a human"
    screen = " ".join(status(stranded))
    assert screen.startswith("NEEDS YOU: the known-good has not booted")
    assert "cordon" not in screen, "this host has no cluster"
    assert "To do: reboot into 6.1-good, unless it is damaged" in screen
