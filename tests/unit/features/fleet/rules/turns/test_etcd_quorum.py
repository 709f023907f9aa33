"""One control plane node goes down at a time, whatever the reboot is for."""

from dataclasses import replace

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.answers import GO
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, RECALLED, this_node, waiting_node
from tests.unit.features.fleet.rules.own_entries import others
from tests.unit.features.fleet.rules.package_polls import upgrading
from tests.unit.features.fleet.rules.samples import ROOMY, at, board, says
from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.rollout.board import (
    Board,
    BoardMembership,
    BoardSettings,
    Gate,
    NodeObjectFacts,
)
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardReportKind, Phase
from trialboot.core.trial.state import Trial
from trialboot.core.verdict import Check, CheckAnswer
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.entries.board_entry import build_entry_for_permitted_trial
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    build_state_for_next_poll,
    decide_entry_and_permission,
)
from trialboot.features.fleet.rules.polls.poll_times import (
    LocalFleetState,
    seconds_until_next_poll,
)
from trialboot.features.fleet.rules.turns.etcd_quorum import (
    keep_control_plane_turn,
    new_control_plane_turn,
    why_control_plane_node_must_wait,
)

IDLE = this_node(BLESSED, last_turn=None, is_control_plane=True)
WAITING = waiting_node(is_control_plane=True)
GOING = {
    "no change": replace(IDLE, is_about_to_reboot=True),
    "flag": replace(WAITING, needs_reboot_request=True),
    "recall": replace(IDLE, trial=RECALLED),
}
HELD = new_control_plane_turn("me", BLESSED, at(100))
REBOOTED = replace(BLESSED, boot=BootId("next"))
BUSY = "the control plane node me is being rebooted, or not sound yet"


@pytest.mark.parametrize("first", GOING.values(), ids=GOING)
@pytest.mark.parametrize(
    "start",
    [
        board(),
        board(*others(BoardReportKind.SOUND), rules=ROOMY),
        board(rules=BoardSettings(gate=Gate.OPEN)),
    ],
)
def test_second_server_gets_no_yes_and_no_flag(first: OwnNodeFacts, start: Board) -> None:
    entry = decide_entry_and_permission(start, first, now=at(100)).entry
    assert entry is not None
    taken = start.with_entry("me", *parse_board({"node.me": serialize_entry(entry)}, "").entries)
    idle, flag, recall = (
        decide_entry_and_permission(taken, replace(second, node="s2"), now="2026-06-01T00:00:00Z")
        for second in GOING.values()
    )
    assert (idle.entry, idle.quorum_waits) == (None, BUSY)
    assert (flag.entry, flag.requests_reboot, flag.permission.why) == (None, False, BUSY)
    assert (recall.entry, recall.return_turn) == (None, flag.permission)
    assert decide_entry_and_permission(taken, waiting_node("w"), now=at(101)).permission.is_granted


@pytest.mark.parametrize(
    ("trial", "minute", "expected"),
    [
        (BLESSED, 102, HELD),
        (BLESSED, 103, None),
        (replace(BLESSED, running=None, judged=None), 999, HELD),
        (replace(REBOOTED, judged=None), 999, HELD),
        (replace(REBOOTED, judged=trials.WORSE), 999, HELD),
        (flat_replace(REBOOTED, phase=Phase.CONDEMNED), 999, HELD),
        (replace(REBOOTED, judged=trials.WORSE, forgiven_at=at(200)), 999, None),
        (replace(REBOOTED, judged=trials.WORSE, forgiven_at=at(1000)), 999, HELD),
        (replace(REBOOTED, judged=trials.UNSURE), 999, HELD),
        (REBOOTED, 101, None),
        (replace(REBOOTED, running=None), 101, None),
    ],
)
def test_turn_is_given_back_if_unused_or_once_sound(
    trial: Trial, minute: int, expected: Entry | None
) -> None:
    this = replace(IDLE, trial=trial)
    assert decide_entry_and_permission(board(HELD), this, now=at(minute)).entry == expected


def test_shutdown_reservation_and_rollback_hold_the_turn() -> None:
    nodes = (
        replace(WAITING, reserved=at(0)),
        replace(IDLE, trial=flat_replace(BLESSED, phase=Phase.CONDEMNED)),
    )
    entries = [decide_entry_and_permission(board(), each, now=at(50)).entry for each in nodes]
    entries.append(build_entry_for_permitted_trial(board(), WAITING, CLAIM))
    assert [
        why_control_plane_node_must_wait(board().with_entry("me", e), "s2") for e in entries
    ] == [BUSY] * 3


@pytest.mark.parametrize(
    ("nodes", "why"),
    [
        (NodeObjectFacts(unready=("s2",)), ""),
        (NodeObjectFacts(unready=("s3",)), "the control plane node s3 is not Ready"),
        (NodeObjectFacts(servers=frozenset({"me"})), BUSY),
        (NodeObjectFacts(servers=frozenset({"me"}), gone=frozenset({"me"})), ""),
        (
            NodeObjectFacts(servers=Unknown("no right")),
            "me is on trial, and may be a control plane node: no right",
        ),
    ],
)
def test_node_objects_show_servers_that_took_no_turn(nodes: NodeObjectFacts, why: str) -> None:
    assert (
        why_control_plane_node_must_wait(
            replace(board(says("me", BoardReportKind.TRYING)), nodes=nodes), "s2"
        )
        == why
    )


def test_server_polls_each_minute_with_the_turn_and_at_once_after_a_boot() -> None:
    result = decide_entry_and_permission(board(HELD), IDLE, now=at(100))
    last = build_state_for_next_poll(board(HELD), IDLE, result, boot=BLESSED.boot, now=at(100))
    membership = BoardMembership(seen=True, polled_at=at(100))
    known = LocalFleetState(
        trial=BLESSED, wanted=None, membership=membership, asked=GO, last=last, share=0
    )
    assert seconds_until_next_poll(known, now=at(100)) == 60
    assert seconds_until_next_poll(replace(known, asked=None), now=at(100)) == 0


def test_second_reboot_renews_the_turn_of_the_first() -> None:
    renewed = keep_control_plane_turn(board(HELD), "me", REBOOTED, at(200), is_due=True)
    assert renewed == new_control_plane_turn("me", REBOOTED, at(200))


@pytest.mark.parametrize(("draining", "minutes"), [(False, 3), (True, 60)])
def test_unused_turn_lasts_longer_during_a_drain(*, draining: bool, minutes: int) -> None:
    held = new_control_plane_turn("me", BLESSED, at(0))
    found = replace(board(held), nodes=NodeObjectFacts(is_draining=draining))
    kept = [
        keep_control_plane_turn(found, "me", BLESSED, at(minute), is_due=False)
        for minute in (minutes - 1, minutes)
    ]
    assert kept == [held, None]


def test_server_that_waits_for_its_reboot_does_not_write_its_turn_again() -> None:
    assert keep_control_plane_turn(board(HELD), "me", BLESSED, at(200), is_due=True) == HELD


@pytest.mark.parametrize("going", ["flag", "recall"])
def test_turn_of_a_server_that_nobody_reboots_expires_even_with_an_open_gate(going: str) -> None:
    start, this = board(rules=BoardSettings(gate=Gate.OPEN)), GOING[going]
    result = decide_entry_and_permission(start, this, now=at(100))
    assert [each.kind for each in result.entry.all_reports] == [
        BoardReportKind.NEXT,
        BoardReportKind.TRYING,
    ]
    assert build_state_for_next_poll(
        start, this, result, boot=BLESSED.boot, now=at(100)
    ).has_quorum_turn
    assert (
        decide_entry_and_permission(
            start.with_entry("me", result.entry), this, now="2026-01-04T00:00:00Z"
        ).entry
        is None
    )


def lost(name, **more):
    checks = (Check(name=name, answer=CheckAnswer.FAIL),)
    return replace(REBOOTED, judged=replace(trials.WORSE, checks=checks, **more))


LOST_ROUTE = lost("routes", is_bearable=True)


@pytest.mark.parametrize(
    ("trial", "holds_upgrades"),
    [
        (LOST_ROUTE, False),
        (lost("routes"), True),
        (lost("workloads", elsewhere=True), True),
        (lost("cluster", elsewhere=True), True),
        (replace(LOST_ROUTE, broken="it has no network"), True),
        (replace(REBOOTED, judged=trials.UNSURE), True),
        (replace(REBOOTED, judged=None), True),
    ],
)
def test_server_that_works_with_a_loss_holds_reboots_but_no_upgrades(trial, holds_upgrades):
    kept = keep_control_plane_turn(board(HELD), "me", trial, at(900), is_due=False)
    on = parse_board({"node.me": serialize_entry(kept)}, "")
    assert why_control_plane_node_must_wait(on, "s2") == BUSY
    assert bool(why_control_plane_node_must_wait(on, "s2", upgrades=True)) is holds_upgrades


@pytest.mark.parametrize(
    "trial", [replace(REBOOTED, running=None, judged=None), trials.TRYING], ids=["boots", "tries"]
)
def test_server_with_a_loss_holds_upgrades_again_in_its_next_boot(trial):
    before = board(replace(HELD, is_in_service=True))
    assert not keep_control_plane_turn(before, "me", trial, at(900), is_due=False).is_in_service


def test_server_that_merely_lacks_a_route_gives_the_turn_back():
    trial = lost("routes", is_bearable=True, is_mere_loss=True)
    assert keep_control_plane_turn(board(HELD), "me", trial, at(900), is_due=False) is None


def test_server_in_its_turn_to_upgrade_is_not_said_to_reboot():
    on = replace(board(upgrading("me")), nodes=NodeObjectFacts(servers=frozenset({"me"})))
    assert why_control_plane_node_must_wait(on, "s2") == (
        "the control plane node me is in its turn to upgrade, or in its soak"
    )
