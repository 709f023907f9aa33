"""A reboot or upgrade waits for a volume that needs the node, also if two nodes ask at once."""

from dataclasses import replace

import pytest

from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.samples import HERE, SOUND, STEADY, WAITING
from tests.unit.features.fleet.rules.nodes import CLAIM
from tests.unit.features.fleet.rules.samples import NEW, at, board
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.replicated_volumes import Replica, ReplicaState, ReplicatedVolume
from trialboot.core.rollout.board import BoardSettings, Budget, Gate, NodeObjectFacts
from trialboot.core.rollout.board_entries import (
    REBOOT,
    UPGRADE,
    Broken,
    Failed,
    Rebooting,
    Trying,
    Upgrading,
)
from trialboot.core.rollout.may_reboot import list_cluster_holds
from trialboot.core.timestamp import add_seconds
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.packages.package_reports import build_package_reports
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    decide_poll,
    decide_shutdown,
)
from trialboot.features.fleet.rules.polls.reboot_reservations import must_reserve_turn
from trialboot.features.fleet.rules.turns.storage import UPGRADE_LASTS
from trialboot.package_rollout.failures.package_results import (
    PackageFacts,
    PackageFailure,
    PackageResults,
    UpgradeRequest,
)
from trialboot.package_rollout.turn.upgrade_turn import UpgradeTurn

EMPTY = replace(board(), rules=BoardSettings(budget=Budget(2)))
HEALTHY = replace(STEADY, judged=SOUND)
RECALLED = flat_replace(HEALTHY, wants_reboot="recalled")
ALONE = flat_replace(WAITING, alone=WAITING.candidate.boot_set.fingerprint)
WHOLE = ReplicatedVolume(name="shop/db", wanted=2, replicas=(Replica(node="a"), Replica(node="b")))
DEGRADED = replace(WHOLE, replicas=(Replica(node="a"), Replica(node="b", state=ReplicaState.LOST)))
BROKEN = replace(HEALTHY, broken="no runc", cordon=True)
EVERY_REBOOT = pytest.mark.parametrize("trial", [HEALTHY, WAITING, RECALLED, ALONE])


def poll(trial, volume, *, node="a", on=EMPTY, renews=True, **more):
    volumes = volume if isinstance(volume, Unknown) else (volume,)
    this = OwnNodeFacts(
        node=node, trial=trial, last_turn=None, wanted=NEW, volumes=volumes, **more
    )
    return decide_poll(on, this, None, renews=renews, boot=HERE, clock=at(1), now=at(1))


@EVERY_REBOOT
@pytest.mark.parametrize("is_server", [False, True])
def test_last_replica_waits_and_keeps_no_turn(trial, is_server):
    found = poll(trial, DEGRADED, is_control_plane=is_server, needs_reboot_request=True)
    assert "the last good replica of Longhorn's volume shop/db" in found.asked.storage_waits
    assert any(list_cluster_holds(trial, found.asked))
    assert (found.entry, found.reservation, found.asked.reserved_at) == (None, None, "")
    assert not found.poll_state.requests_reboot


def test_play_sees_the_wait_as_the_answer_of_the_board():
    assert not poll(WAITING, DEGRADED).asked.permission.is_granted
    assert not poll(RECALLED, DEGRADED).asked.return_turn.is_granted
    assert poll(HEALTHY, DEGRADED).asked.permission.is_granted


@EVERY_REBOOT
def test_node_that_lacks_the_replica_is_not_held(trial):
    assert not poll(trial, DEGRADED, node="b").asked.storage_waits


def test_open_gate_overrules_the_wait():
    opened = replace(EMPTY, rules=BoardSettings(gate=Gate.OPEN))
    assert not poll(HEALTHY, DEGRADED, on=opened).asked.storage_waits


def test_node_that_may_not_read_longhorn_says_so_and_is_not_held():
    found = poll(HEALTHY, Unknown("no right"))
    assert (found.asked.storage_waits, found.asked.storage_unknown) == ("", "no right")
    assert found.entry is None


@EVERY_REBOOT
def test_yes_for_one_replica_holds_the_other_before_longhorn_sees_it(trial):
    first = poll(trial, WHOLE)
    assert (first.asked.reserved_at, first.asked.storage_waits) == (at(1), "")
    assert poll(
        HEALTHY, WHOLE, node="b", on=EMPTY.with_entry("a", first.entry)
    ).asked.storage_waits


def test_only_one_of_two_broken_nodes_gets_a_yes():
    first = EMPTY.with_entry("a", poll(BROKEN, WHOLE).entry)
    later = EMPTY.with_entry("a", poll(BROKEN, WHOLE, on=first, renews=False).entry)
    assert poll(BROKEN, WHOLE, node="b", on=later).asked.storage_waits


@pytest.mark.parametrize(
    ("trial", "other"),
    [
        pytest.param(WAITING, Failed, id="for libc, beside a failed update"),
        pytest.param(replace(WAITING, broken="no runc"), Trying, id="for a fix, before its turn"),
    ],
)
def test_reboot_without_the_waiting_update_is_announced(trial, other):
    on = EMPTY.with_entry("c", other(node="c", at=at(0), update=NEW))
    found = poll(trial, WHOLE, on=on)
    assert not found.asked.permission.is_granted
    assert (type(found.entry), found.asked.reserved_at) == (Rebooting, at(1))
    unseen = poll(trial, Unknown("no right"), on=on)
    assert (unseen.entry, unseen.asked.reserved_at) == (None, at(1))


def test_rollback_that_awaits_its_turn_is_not_announced():
    on = EMPTY.with_entry("c", poll(RECALLED, WHOLE, node="c", renews=False).entry)
    assert poll(RECALLED, WHOLE, on=on).entry is None


def test_mere_question_holds_no_other_node():
    assert poll(HEALTHY, WHOLE, renews=False).entry is None


def test_refused_node_announces_no_reboot():
    closed = replace(EMPTY, rules=BoardSettings(gate=Gate.CLOSED))
    assert poll(WAITING, WHOLE, on=closed).entry is None
    assert isinstance(poll(ALONE, WHOLE, on=closed).entry, Rebooting)
    full = EMPTY
    for name in "xy":
        full = full.with_entry(name, Broken(node=name, at=at(0), update=REBOOT, why="no runc"))
    assert poll(HEALTHY, WHOLE, on=full).entry is None


def test_node_that_is_up_with_a_fault_does_not_count_as_leaving():
    faulty = Trying(node="b", at=at(0), update=NEW, why="its applications fail")
    assert not poll(RECALLED, WHOLE, on=EMPTY.with_entry("b", faulty)).asked.storage_waits


def test_only_a_worker_with_replicas_reserves_each_reboot():
    this = OwnNodeFacts(node="a", trial=HEALTHY, last_turn=None)
    for volumes, must in (((WHOLE,), True), ((), False), (Unknown("no right"), False)):
        found = replace(this, volumes=volumes)
        assert must_reserve_turn(EMPTY, found, is_armed=True, now=at(1)) is must


@pytest.mark.parametrize("trial", [WAITING, RECALLED])
def test_shutdown_is_refused_its_turn_for_the_last_replica(trial):
    this = OwnNodeFacts(node="a", trial=trial, last_turn=None, wanted=NEW, volumes=(DEGRADED,))
    permission, entry = decide_shutdown(EMPTY, this, CLAIM)
    assert (permission.is_granted, entry) == (False, None)
    assert "shop/db" in permission.why


def test_server_that_waits_for_another_announces_no_reboot():
    nodes = NodeObjectFacts(servers=frozenset("ac"))
    first = poll(HEALTHY, WHOLE, node="c", is_control_plane=True, on=replace(EMPTY, nodes=nodes))
    busy = replace(EMPTY, nodes=nodes).with_entry("c", first.entry)
    found = poll(HEALTHY, WHOLE, is_control_plane=True, on=busy)
    assert found.asked.quorum_waits
    assert (found.entry, found.asked.reserved_at) == (None, "")


def test_last_reading_reserves_no_reboot():
    found = poll(HEALTHY, WHOLE, is_storage_unread=True)
    assert (found.entry, found.asked.reserved_at) == (None, "")
    assert found.asked.is_storage_unread


@pytest.mark.parametrize(
    ("trial", "is_held"), [(HEALTHY, True), (WAITING, True), (RECALLED, False), (BROKEN, False)]
)
def test_error_of_longhorn_holds_any_reboot_but_a_repair(trial, is_held):
    found = poll(trial, Unknown("500"), is_storage_failing=True)
    assert found.asked.storage_waits.endswith("needs this node is not known: 500") is is_held


# --- upgrades -----------------------------------------------------------------------------------

ASKS = PackageFacts(request=UpgradeRequest(at=at(1), plan=("systemd@2",)))
TURN_OF_B = Upgrading(node="b", at=at(0), update=UPGRADE, suspects=("systemd@2",))


def upgrade(volume, trial=HEALTHY, packages=ASKS, **more):
    return poll(trial, volume, renews=False, packages=packages, **more)


@pytest.mark.parametrize("trial", [HEALTHY, replace(WAITING, judged=SOUND), RECALLED])
@pytest.mark.parametrize(
    ("volume", "more", "why"),
    [
        (DEGRADED, {}, "the last good replica"),
        (Unknown("500"), {"is_storage_failing": True}, "is not known: 500"),
        (WHOLE, {"is_storage_unread": True}, "have not been read"),
    ],
)
def test_upgrade_waits_for_storage_without_a_turn(trial, volume, more, why):
    found = upgrade(volume, trial, **more)
    wait = found.asked.upgrade_wait
    assert why in wait.why
    assert (wait.package, wait.is_stopped, found.orders.grant) == ("systemd", False, None)


def test_upgrade_needs_no_right_to_read_longhorn():
    assert upgrade(Unknown("no right")).orders.grant


def test_open_gate_overrules_an_error_for_reboot_and_upgrade():
    opened = replace(EMPTY, rules=BoardSettings(gate=Gate.OPEN))
    asked = upgrade(Unknown("500"), is_storage_failing=True, on=opened).asked
    assert (asked.storage_waits, asked.upgrade_wait) == ("", None)


def test_upgrade_that_nobody_awaits_any_more_shows_only_a_real_hold():
    left = PackageFacts(request=replace(ASKS.request, at=add_seconds(at(1), -3600)))
    assert upgrade(DEGRADED, packages=left, is_storage_unread=True).asked.upgrade_wait
    found = upgrade(WHOLE, packages=left, is_storage_unread=True)
    assert (found.asked.upgrade_wait, found.orders.grant) == (None, None)


def test_earlier_turn_does_not_cover_a_volume_that_has_lost_a_replica_since():
    packages = replace(ASKS, turn=UpgradeTurn(at=at(0), plan=("systemd@2",)))
    assert upgrade(DEGRADED, packages=packages).asked.upgrade_wait
    assert not upgrade(WHOLE, packages=packages).asked.upgrade_wait


def test_broken_node_may_install_its_fix_with_the_last_replica():
    assert upgrade(DEGRADED, BROKEN).orders.grant
    assert upgrade(Unknown("500"), BROKEN, is_storage_failing=True).orders.grant


@pytest.mark.parametrize(
    ("suspect", "losses", "may"),
    [("systemd@1", ("route",), True), ("systemd@1", (), False), ("pam@1", ("route",), False)],
)
def test_node_with_a_loss_may_replace_its_suspect_with_the_last_replica(suspect, losses, may):
    failure = PackageFailure(at=at(0), why="no route", suspects=(suspect,), losses=losses)
    packages = replace(ASKS, results=PackageResults(failures=(failure,)))
    assert bool(upgrade(DEGRADED, packages=packages).orders.grant) is may


def test_turn_for_an_upgrade_holds_the_upgrade_and_the_reboot_of_the_other_replica():
    on = EMPTY.with_entry("b", upgrade(WHOLE, node="b").entry)
    asked = upgrade(WHOLE, on=on).asked
    assert asked.upgrade_wait.why == asked.storage_waits
    assert asked.storage_waits == (
        "this node has a good replica of Longhorn's volume shop/db: "
        "another is on b, where a reboot or an upgrade is under way"
    )
    assert not upgrade(WHOLE, node="c", on=on).asked.storage_waits


def test_reserved_reboot_holds_the_upgrade_of_the_other_replica():
    on = EMPTY.with_entry("b", poll(HEALTHY, WHOLE, node="b").entry)
    assert upgrade(WHOLE, on=on).asked.upgrade_wait


def test_lost_replica_is_named_rather_than_the_turn_that_has_cost_it():
    asked = upgrade(DEGRADED, on=EMPTY.with_entry("b", TURN_OF_B)).asked
    assert asked.storage_waits.endswith("another is missing on b")


@pytest.mark.parametrize(("age", "is_held"), [(UPGRADE_LASTS - 1, True), (UPGRADE_LASTS, False)])
def test_turn_that_never_ends_stops_holding_a_whole_volume(age, is_held):
    on = EMPTY.with_entry("b", replace(TURN_OF_B, at=add_seconds(at(1), -age)))
    assert bool(upgrade(WHOLE, on=on).asked.storage_waits) is is_held


@pytest.mark.parametrize(("earlier", "is_held"), [((), False), ((at(9),), True)])
def test_upgrade_that_has_failed_leaves_the_answer_to_longhorn(earlier, is_held):
    failure = PackageFailure(at=at(9), why="no routes", suspects=("sed@2",))
    facts = PackageFacts(
        results=PackageResults(failures=(failure,)),
        turn=UpgradeTurn(at=TURN_OF_B.at, plan=("sed@2",), earlier_failures=earlier),
    )
    on = replace(EMPTY, entries=tuple(build_package_reports(EMPTY, "b", facts, HEALTHY)))
    assert bool(poll(RECALLED, WHOLE, on=on).asked.storage_waits) is is_held
