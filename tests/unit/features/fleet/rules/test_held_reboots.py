"""What a node takes on the board, at a poll and at its shutdown, while something holds it."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import HERE, SOUND, STEADY, WAITING
from tests.unit.features.fleet.rules.nodes import CLAIM
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.kubernetes.replicated_volumes import Replica, ReplicaState, ReplicatedVolume
from trialboot.core.rollout.board import (
    BoardMembership,
    BoardSettings,
    Budget,
    Gate,
    NodeObjectFacts,
    PackageWait,
    Permission,
)
from trialboot.core.rollout.board_entries import REBOOT, Broken, Failed, Proven
from trialboot.core.status_enums import BoardAnswer
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    decide_poll,
    decide_shutdown,
)
from trialboot.features.fleet.rules.polls.poll_times import (
    SOON,
    LocalFleetState,
    seconds_until_next_poll,
)

HEALTHY = replace(STEADY, judged=SOUND)
FREE = board(rules=BoardSettings(budget=Budget(1)))
OPEN, CLOSED = (board(rules=BoardSettings(gate=gate)) for gate in (Gate.OPEN, Gate.CLOSED))
FULL = FREE.with_entry("x", Broken(node="x", at=at(0), update=REBOOT, why="no runc"))
SERVER_AWAY = replace(OPEN, nodes=NodeObjectFacts(unready=("s2",)))
REPLICAS = (Replica(node="a"), Replica(node="b", state=ReplicaState.LOST))
DEGRADED = (ReplicatedVolume(name="shop/db", wanted=2, replicas=REPLICAS),)


def node(trial, **more):
    return OwnNodeFacts(node="a", trial=trial, last_turn=None, wanted=NEW, **more)


def poll(on, this, *, renews=True):
    """Poll with a clock that is a minute ahead of the API server's."""
    return decide_poll(on, this, None, renews=renews, boot=HERE, clock=at(2), now=at(1))


@pytest.mark.parametrize(
    ("on", "trial"), [(FULL, HEALTHY), (SERVER_AWAY, HEALTHY), (CLOSED, WAITING)]
)
def test_server_takes_the_control_planes_turn_only_with_a_yes(on, trial):
    held, free = (poll(each, node(trial, is_control_plane=True)) for each in (on, FREE))
    assert (held.entry, held.asked.reserved_at) == (None, "")
    assert (free.poll_state.has_quorum_turn, free.asked.reserved_at) == (True, at(2))


@pytest.mark.parametrize(
    ("trial", "is_held"),
    [
        (HEALTHY, True),
        (WAITING, True),
        (replace(HEALTHY, broken="no runc"), False),
        (flat_replace(WAITING, alone=WAITING.candidate.boot_set.fingerprint), False),
    ],
)
def test_broken_nodes_hold_neither_a_fix_nor_the_operators_decision(trial, is_held):
    assert bool(poll(FULL, node(trial)).asked.reboot_waits) is is_held


def test_hold_ends_a_reservation():
    this = node(WAITING, reserved=at(0), is_control_plane=True, volumes=DEGRADED)
    found = poll(FREE, this, renews=False)
    assert (found.entry, found.asked.reserved_at) == (None, "")


def test_hold_does_not_hide_that_the_update_has_failed():
    failed = FREE.with_entry("x", Failed(node="x", at=at(0), update=NEW))
    this = node(WAITING, volumes=DEGRADED)
    assert poll(failed, this).asked.permission.answer is BoardAnswer.FAILED
    assert decide_shutdown(failed, this, CLAIM)[0].answer is BoardAnswer.FAILED


@pytest.mark.parametrize(
    ("on", "is_server", "is_granted", "writes"),
    [
        (OPEN, False, True, False),
        (OPEN, True, True, True),
        (SERVER_AWAY, False, True, False),
        (SERVER_AWAY, True, False, False),
        (FULL, False, False, False),
    ],
)
def test_shutdown_heeds_the_holds_of_the_cluster(on, is_server, is_granted, writes):
    permission, entry = decide_shutdown(on, node(WAITING, is_control_plane=is_server), CLAIM)
    assert (permission.is_granted, entry is not None) == (is_granted, writes)


def test_node_that_has_passed_its_trial_keeps_its_replica():
    whole = replace(DEGRADED[0], replicas=(Replica(node="a"), Replica(node="b")))
    passed = FREE.with_entry("b", Proven(node="b", at=at(0), update=NEW))
    assert not poll(passed, node(HEALTHY, volumes=(whole,))).asked.storage_waits


@pytest.mark.parametrize(
    "hold",
    [
        {},
        {"reboot_waits": "w1 is broken"},
        {"quorum_waits": "s2 is away"},
        {"storage_waits": "the last replica"},
        {"package_wait": PackageWait("it has failed", "systemd")},
        {"permission": Permission(answer=BoardAnswer.AWAY, why="no route")},
    ],
)
def test_held_node_polls_again_soon(hold):
    found = poll(FREE, node(HEALTHY), renews=False)
    known = LocalFleetState(
        trial=HEALTHY,
        wanted=None,
        membership=BoardMembership(seen=True, polled_at=at(2)),
        asked=replace(found.asked, **hold),
        last=found.poll_state,
        share=0,
    )
    assert (seconds_until_next_poll(known, now=at(2)) == SOON) is bool(hold)
