"""Longhorn is read when a turn depends on it, and to end a hold that is shown."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.nodes import CLAIM
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.replicated_volumes import Replica, ReplicaState, ReplicatedVolume
from trialboot.core.rollout.board import BoardSettings, Budget, Gate
from trialboot.core.rollout.board_entries import UPGRADE, Soaking, Upgrading
from trialboot.core.timestamp import add_seconds
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.storage_reads import (
    HOLD_LASTS,
    READING_LASTS,
    WAITING_RATE,
    VolumeReading,
    must_read_volumes,
    with_reading,
)
from trialboot.features.fleet.rules.soaks.soak import WATCH_LASTS
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    UpgradeRequest,
)
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn

NOW = at(60)
FREE = replace(board(), rules=BoardSettings(budget=Budget(2)))
PAUSED = replace(FREE, rules=replace(FREE.rules, gate=Gate.CLOSED))
OPEN = replace(FREE, rules=replace(FREE.rules, gate=Gate.OPEN))
IN_SOAK = FREE.with_entry("a", Soaking(node="a", at=NOW, update=NEW))
B_UPGRADES = FREE.with_entry("b", Upgrading(node="b", at=NOW, update=UPGRADE))

IDLE = OwnNodeFacts(node="a", trial=replace(trials.STEADY, judged=trials.SOUND), last_turn=None)
WATCHING = replace(IDLE, last_turn=CLAIM)
ARMED = replace(IDLE, trial=trials.WAITING, wanted=NEW)
RECALLED = replace(IDLE, trial=flat_replace(IDLE.trial, wants_reboot="recalled"))
ASKING = replace(IDLE, packages=PackageFacts(request=UpgradeRequest(at=NOW, plan=("pam@2",))))
UPGRADING = replace(IDLE, packages=PackageFacts(turn=UpgradeTurn(at=NOW, plan=("pam@2",))))

_OWN, _LOST = Replica(node="a"), Replica(node="b", state=ReplicaState.LOST)
_VOLUME = ReplicatedVolume(name="db", wanted=2, replicas=(_OWN, Replica(node="b")))
WHOLE = VolumeReading(at=NOW, volumes=(_VOLUME,), received=100 * WAITING_RATE)
DEGRADED = replace(WHOLE, volumes=(replace(_VOLUME, replicas=(_OWN, _LOST)),))
FAILED = VolumeReading(at=NOW, volumes=Unknown("500"), has_failed=True)


def reads(this, on=FREE, last=WHOLE, age=0, *, is_asked=False):
    last = last and replace(last, at=add_seconds(NOW, -age))
    return must_read_volumes(on, this, last, is_asked=is_asked, clock=NOW, now=NOW)


@pytest.mark.parametrize(
    ("this", "on"),
    [
        pytest.param(IDLE, FREE, id="at rest"),
        pytest.param(
            replace(IDLE, last_turn=replace(CLAIM, at=add_seconds(NOW, -WATCH_LASTS))),
            FREE,
            id="at rest again",
        ),
        pytest.param(ARMED, FREE, id="its turn for a trial"),
        pytest.param(ASKING, FREE, id="its turn for an upgrade"),
        pytest.param(replace(RECALLED, last_turn=CLAIM), PAUSED, id="a rollback"),
    ],
)
def test_poll_that_may_give_a_yes_reads_unless_the_gate_is_open(this, on):
    assert reads(this, on)
    assert not reads(this, OPEN, None, is_asked=True)


@pytest.mark.parametrize(
    ("this", "on"),
    [
        pytest.param(IDLE, IN_SOAK, id="a soak"),
        pytest.param(WATCHING, FREE, id="the days after a trial"),
        pytest.param(WATCHING, B_UPGRADES, id="the same, beside the turn of another node"),
        pytest.param(ARMED, PAUSED, id="a trial that waits"),
        pytest.param(ASKING, PAUSED, id="an upgrade that waits"),
        pytest.param(UPGRADING, FREE, id="an upgrade under way"),
    ],
)
def test_other_polls_read_only_for_a_command_or_twice_a_day(this, on):
    assert not reads(this, on, age=READING_LASTS - 1)
    assert reads(this, on, age=HOLD_LASTS, is_asked=True)
    assert reads(this, on, age=READING_LASTS)
    assert reads(this, on, age=-1)
    assert reads(this, on, None)


@pytest.mark.parametrize("trial", [trials.TRYING, trials.BACK])
def test_trial_neither_reads_nor_shows_a_reading(trial):
    this = replace(IDLE, trial=trial)
    assert not reads(this, last=None, is_asked=True)
    assert with_reading(FREE, this, DEGRADED, is_new=False) == replace(
        this, is_storage_unread=True
    )


@pytest.mark.parametrize("last", [DEGRADED, FAILED])
def test_hold_that_is_shown_is_checked_every_few_minutes(last):
    assert not reads(WATCHING, last=last, age=HOLD_LASTS - 1)
    assert reads(WATCHING, last=last, age=HOLD_LASTS)


@pytest.mark.parametrize("this", [IDLE, ARMED, ASKING])
def test_node_that_waits_for_storage_pauses_by_the_size_of_its_reading(this):
    assert [reads(this, last=DEGRADED, age=x, is_asked=True) for x in (99, 100)] == [False, True]
    assert reads(this, last=replace(DEGRADED, received=10**9), age=HOLD_LASTS)


def test_rollback_that_waits_for_storage_does_not_pause():
    assert reads(RECALLED, last=DEGRADED)


def test_only_a_new_reading_or_an_open_gate_counts_as_read():
    assert not with_reading(FREE, IDLE, WHOLE, is_new=True).is_storage_unread
    assert with_reading(FREE, IDLE, WHOLE, is_new=False).is_storage_unread
    assert with_reading(FREE, IDLE, None, is_new=False).is_storage_unread
    assert with_reading(OPEN, IDLE, FAILED, is_new=False) == IDLE
