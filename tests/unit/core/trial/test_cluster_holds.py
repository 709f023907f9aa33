"""Other nodes, the API server and a blocked drain hold a reboot of any purpose."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import AT, GOOD, NEW, STEADY, WAITING
from trialboot.core.kubernetes.drain_blockers import DRAIN_PAUSE, Drain, DrainBlocker
from trialboot.core.rollout.board import LastBoardAnswer, PackageWait, Permission
from trialboot.core.rollout.may_reboot import RebootFacts, list_cluster_holds, list_reboot_holds
from trialboot.core.rollout.reboot_holds import classify_reasons_against_reboot, find_hold
from trialboot.core.status_enums import BoardAnswer, RebootRefusal
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.queries.next_reboot import is_reboot_of_no_use

SAME = replace(NEXT_BOOT, wanted=GOOD, next_entry=GOOD.entry, changes=())
YES = Permission(answer=BoardAnswer.GO, why="go")
GO = LastBoardAnswer(at=AT, permission=YES, fingerprint=NEW.boot_set.fingerprint, return_turn=YES)
AWAY = replace(GO, permission=Permission(answer=BoardAnswer.AWAY, why="down"))
RETURNING = flat_replace(STEADY, wants_reboot="recalled")


def holds(trial=STEADY, **facts):
    next_boot = NEXT_BOOT if trial.candidate else SAME
    facts = {"at": AT, "mode": "armed", "is_member": True, "asked": GO, **facts}
    found = list_reboot_holds(RebootFacts(trial=trial, next_boot=next_boot, **facts))
    return [(find_hold(reason).name, reason.detail) for reason in found]


@pytest.mark.parametrize("trial", [STEADY, WAITING, RETURNING])
def test_broken_nodes_and_absent_servers_hold_any_reboot(trial):
    assert holds(trial) == []
    asked = replace(GO, reboot_waits="full", quorum_waits="s2")
    assert holds(trial, asked=asked) == [("broken_nodes", "full"), ("control_plane", "s2")]


def test_only_a_reboot_that_nothing_needs_waits_for_the_api_server():
    assert holds(asked=AWAY) == [("board_away", "down")]
    assert holds(asked=AWAY, mode="observe") == []
    assert holds(replace(STEADY, broken="no runc"), asked=AWAY) == []
    assert holds(RETURNING, asked=AWAY) == []
    assert holds(WAITING, asked=AWAY) == [("rollout", "down")]
    assert holds(asked=replace(AWAY, quorum_waits="s2")) == [("control_plane", "s2")]


def test_fleetlock_server_holds_a_candidate_as_a_board_does():
    assert holds(WAITING, asked=AWAY, is_member=False) == []
    assert holds(WAITING, asked=AWAY, is_member=False, needs_slot=True) == [("rollout", "down")]


@pytest.mark.parametrize(
    ("blockers", "age", "is_held"),
    [((DrainBlocker(),), 60, True), ((DrainBlocker(),), DRAIN_PAUSE, False), ((), 60, False)],
)
def test_blocked_drain_holds_kured_for_an_hour(blockers, age, is_held):
    drain = Drain(blockers=blockers, kured_at=add_seconds(AT, -age))
    assert holds(WAITING, drain=drain) == [("drain_blocked", "")] * is_held


def test_only_an_old_yes_for_a_trial_holds_kured():
    later = add_seconds(AT, 100)
    assert holds(WAITING, at=later) == [("old_answer", "")]
    assert holds(WAITING, at=later, asked=replace(GO, spacing=600)) == []
    assert holds(WAITING, at=later, asked=AWAY) == [("rollout", "down")]
    assert holds(STEADY, at=later) == []


def test_reboot_is_of_no_use_only_if_it_is_known_to_change_nothing():
    assert is_reboot_of_no_use(STEADY, SAME)
    assert not is_reboot_of_no_use(STEADY, None)
    assert not is_reboot_of_no_use(STEADY, NEXT_BOOT)
    assert not is_reboot_of_no_use(RETURNING, SAME)
    assert not is_reboot_of_no_use(WAITING, SAME)


@pytest.mark.parametrize(
    "waits",
    [
        {"reboot_waits": "full"},
        {"quorum_waits": "s2"},
        {"storage_waits": "the last replica"},
        {"package_wait": PackageWait("it has failed", "systemd")},
        {"permission": AWAY.permission},
    ],
)
def test_hold_of_the_cluster_also_keeps_back_a_reboot_for_libc(waits):
    """kured would reboot for it if only the update were held back."""
    found = list_cluster_holds(STEADY, replace(GO, **waits))
    assert classify_reasons_against_reboot(found) is RebootRefusal.TURN


def test_refusal_without_a_reason_still_holds():
    silent = replace(GO, permission=Permission(answer=BoardAnswer.WAIT, why=""))
    assert holds(WAITING, asked=silent) == [("rollout", "no reason is known")]
