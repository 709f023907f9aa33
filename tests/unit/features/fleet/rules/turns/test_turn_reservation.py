"""A node that gets no answer at shutdown reserves its turn, and reboots in vain come to an end."""

from dataclasses import replace

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, WAITING, waiting_node
from tests.unit.features.fleet.rules.samples import NEW, at, board, says
from trialboot.core.basic_host_facts import BootId
from trialboot.core.rollout.board import BoardSettings, Gate
from trialboot.core.status_enums import IN_VAIN, BoardReportKind, Phase
from trialboot.core.trial.state import with_timeline_entry
from trialboot.core.trial.timeline_tags import TimelineTag
from trialboot.features.fleet.rules.polls.entry_and_permission import decide_entry_and_permission
from trialboot.features.fleet.rules.trials.turn_decision import decide_permission
from trialboot.features.fleet.rules.turns.turn_reservation import (
    count_shutdown_without_board_answer,
    expects_no_fleet_answer_at_shutdown,
    has_reboot_skipped_update,
    release_reservation,
    renew_reservation,
    reservation_for_this_boot,
    reservation_time_if_still_valid,
    why_stop_requesting_reboots,
)

HELD = renew_reservation(None, WAITING, trials.NEW, at(10))
SECOND, THIRD = (replace(WAITING, boot=BootId(name)) for name in ("second", "third"))
RESERVED = waiting_node(reserved=at(10))


def test_reservation_expires_after_an_hour_or_a_reboot() -> None:
    found = [
        reservation_time_if_still_valid(reservation_for_this_boot(HELD, WAITING), at(minute))
        for minute in (9, 10, 69, 70)
    ]
    assert found == ["", at(10), at(10), ""]
    assert not reservation_time_if_still_valid(reservation_for_this_boot(HELD, SECOND), at(11))
    assert not reservation_time_if_still_valid(release_reservation(HELD), at(11))


def test_reservation_ends_on_blessing_or_new_candidate_or_retry() -> None:
    others = (flat_replace(WAITING, candidate=trials.OTHER), replace(WAITING, forgiven_at=at(11)))
    assert [reservation_for_this_boot(HELD, trial) for trial in (BLESSED, *others)] == [
        None,
        None,
        None,
    ]


def test_other_nodes_wait_until_reserved_turn_ends() -> None:
    entry = decide_entry_and_permission(
        board(), replace(RESERVED, last_turn=CLAIM), now=at(10)
    ).entry
    assert entry is not None
    assert [each.kind for each in entry.all_reports] == [BoardReportKind.TRYING]
    assert decide_permission(board(entry), "other", NEW, now=at(50)).why == "me tries it first"
    assert decide_entry_and_permission(board(entry), waiting_node(), now=at(71)).entry is None


def test_reserved_turn_is_revoked_only_by_failure_or_closed_gate() -> None:
    boards = (
        board(says("a", BoardReportKind.TRYING)),
        board(says("a", BoardReportKind.WORSE)),
        board(rules=BoardSettings(gate=Gate.CLOSED)),
    )
    given = [
        decide_entry_and_permission(each, RESERVED, now=at(20)).permission.is_granted
        for each in boards
    ]
    assert given == [True, False, False]


def test_reboot_requests_stop_after_two_reservations_lead_to_no_trial() -> None:
    once = reservation_for_this_boot(HELD, SECOND)
    assert not why_stop_requesting_reboots(once)
    again = renew_reservation(once, SECOND, trials.NEW, at(30))
    assert why_stop_requesting_reboots(reservation_for_this_boot(again, THIRD)) == IN_VAIN
    assert not why_stop_requesting_reboots(
        reservation_for_this_boot(release_reservation(again), THIRD)
    )
    result = decide_entry_and_permission(
        board(), waiting_node(why_no_more_reboots=IN_VAIN, needs_reboot_request=True), now=at(40)
    )
    assert (result.permission.why, result.requests_reboot) == (IN_VAIN, False)


def test_node_stops_expecting_fleet_answer_at_shutdown_after_unanswered_requests() -> None:
    once = count_shutdown_without_board_answer(None, WAITING, trials.NEW, at(10))
    twice = count_shutdown_without_board_answer(once, SECOND, trials.NEW, at(20))
    for control_plane, expected in ((True, [False, True, True]), (False, [False, False, True])):
        found = [
            expects_no_fleet_answer_at_shutdown(each, control_plane=control_plane)
            for each in (None, once, twice)
        ]
        assert found == expected


def test_candidate_still_armed_from_earlier_boot_counts_as_skipped_by_reboot() -> None:
    armed = flat_replace(WAITING, armed_at=at(0))
    assert [has_reboot_skipped_update(armed, at(10), uptime) for uptime in (599, 600)] == [
        True,
        False,
    ]
    assert not has_reboot_skipped_update(flat_replace(armed, phase=Phase.TRIAL), at(10), 5)


def test_boot_that_has_armed_the_candidate_counts_and_not_the_date() -> None:
    armed = with_timeline_entry(
        flat_replace(WAITING, armed_at=at(0)), at(0), "", TimelineTag.ARMED
    )
    assert not has_reboot_skipped_update(armed, at(999), 60)
    assert has_reboot_skipped_update(replace(armed, boot=SECOND.boot), at(0), 60)


def test_renewed_reservation_counts_from_now_and_in_this_boot() -> None:
    renewed = renew_reservation(
        reservation_for_this_boot(HELD, SECOND), SECOND, trials.NEW, at(30)
    )
    assert renewed == replace(HELD, boot=SECOND.boot, at=at(30), missed=1)
    assert reservation_for_this_boot(renewed, trials.TRYING) is None


def test_unanswered_shutdown_is_no_missed_turn() -> None:
    assert count_shutdown_without_board_answer(HELD, WAITING, trials.NEW, at(90)) == replace(
        HELD, at=at(90), is_held=False, unanswered=1
    )
