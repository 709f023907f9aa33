"""When the daemon has the board looked at, and when this host asks for its reboot."""

from dataclasses import replace
from itertools import pairwise
from pathlib import Path
from typing import Any

import pytest

from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.daemon.desk import Desk
from tests.unit.features.fleet.rules.answers import GO, NO
from tests.unit.features.fleet.rules.nodes import RECALLED
from tests.unit.features.fleet.rules.own_entries import BLESSED, CLAIM
from tests.unit.features.fleet.rules.samples import NEW, at
from trialboot.config import Config, FleetConfig, NodeConfig
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, Permission, Recall
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.state import Decision
from trialboot.daemon.board_polling import FleetPollScheduler
from trialboot.features.fleet.rules.polls.poll_orders import PollOrders
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.poll_times import RARELY, SOON
from trialboot.features.fleet.stored_board_answers import POLL_STATE
from trialboot.features.fleet.stored_poll_orders import ORDERS
from trialboot.host import records
from trialboot.records import fleet_records
from trialboot.writers import reboot_required_file

HOUR, DAY = 3600, 86400
FAILED = Permission(answer=BoardAnswer.FAILED, why="it failed on worker-1")


class FleetDesk(Desk):
    """A node whose polls find a board."""

    worker = "fleet"

    def __init__(self, root: Path) -> None:
        self.permission = NO.permission
        self.calls, self.seen = False, True
        self.config = Config()
        self.more: dict[str, Any] = {}
        """Further fields of the worker's answer."""
        self.orders = PollOrders()
        self.recalls: list[tuple[str, ...]] = []
        self.decision = Decision(trial=trials.STEADY)
        self.next_boot = replace(NEXT_BOOT, parts=NEW.parts, node_group=NEW.node_group)
        super().__init__(root)
        self.write("/etc/machine-id", "5" * 32)
        self.write("/proc/uptime", "5000.00 9.00\n")

    def begins(self) -> None:
        self.fleet = FleetPollScheduler(
            super().begins(),
            trials.HERE,
            lambda: (self.decision, self.next_boot, self.config),
            lambda *recall: self.recalls.append(recall),
        )

    def remembers(self, membership: BoardMembership) -> None:
        records.save(self.host, fleet_records.MEMBERSHIP, membership)

    def work(self) -> None:
        now, trial = self.host.timestamp(), self.decision.trial
        waits = trial.candidate.boot_set.fingerprint if trial.candidate else None
        records.save(
            self.host,
            fleet_records.LAST_ANSWER,
            LastBoardAnswer(at=now, permission=self.permission, fingerprint=waits, **self.more),
        )
        records.save(
            self.host, POLL_STATE, PollState(boot=trials.HERE, requests_reboot=self.calls)
        )
        ORDERS.save(self.host, self.orders)
        before = fleet_records.load_fleet_membership(self.host)
        self.remembers(replace(before, seen=self.seen, polled_at=now))

    def later(self, seconds: float) -> list[float]:
        """Let time pass as the daemon does; give the starts since now, in seconds from now."""
        begin, end = self.clock.seconds, self.clock.seconds + seconds
        self.starts.clear()
        self.fleet.reschedule_if_changed()
        while self.clock.seconds < end:
            is_long_wait = seconds > DAY and self.clock.seconds > begin + HOUR
            self.clock.sleep(300 if is_long_wait else 10)
            self.fleet.reschedule_if_changed()
            self.turn()
        return [start - begin for start in self.starts]

    def arms(self) -> None:
        self.decision = Decision(trial=trials.WAITING)


@pytest.fixture
def desk(tmp_path: Path) -> FleetDesk:
    return FleetDesk(tmp_path)


# --- when to look -------------------------------------------------------------------------------


def test_idle_node_polls_once_a_day(desk: FleetDesk) -> None:
    desk.later(DAY)  # it also looks when it was installed
    assert len(desk.later(10 * DAY)) == 10
    desk.begins()
    assert len(desk.later(10 * DAY)) == 10


def test_armed_node_polls_immediately_and_then_every_ten_minutes(desk: FleetDesk) -> None:
    desk.later(DAY)
    desk.arms()
    assert desk.later(HOUR) == [10, *(10 + SOON * n for n in range(1, 6))]
    desk.permission = FAILED
    desk.later(SOON)
    assert len(desk.later(10 * HOUR)) == 10


@pytest.mark.parametrize("seen", [True, False], ids=["member", "no board so far"])
def test_each_operator_request_triggers_a_poll(desk: FleetDesk, *, seen: bool) -> None:
    desk.seen = seen
    desk.later(DAY)
    for _ in range(2):
        desk.fleet.due.mark()  # as LookAtBoard does
        assert desk.later(20) == [10]


def test_operator_request_before_first_snapshot_starts_no_poll(desk: FleetDesk) -> None:
    desk.remembers(BoardMembership(seen=True))
    desk.decision = Decision(trial=replace(trials.STEADY, boot=trials.LATER))
    desk.later(20)
    desk.fleet.due.mark()
    assert desk.later(20) == []


def test_armed_node_without_board_polls_only_daily(desk: FleetDesk) -> None:
    desk.seen, desk.permission = False, Permission(answer=BoardAnswer.OFF, why="no board")
    desk.arms()
    assert len(desk.later(DAY)) <= 2
    assert len(desk.later(10 * DAY)) == 10


def test_trial_result_triggers_immediate_poll(desk: FleetDesk) -> None:
    desk.later(DAY)
    desk.remembers(replace(fleet_records.load_fleet_membership(desk.host), last_turn=CLAIM))
    desk.decision = Decision(trial=BLESSED)
    assert desk.later(20) == [10]


def test_no_poll_until_running_and_next_boot_are_known(desk: FleetDesk) -> None:
    desk.decision = Decision(trial=replace(trials.WAITING, boot=trials.LATER))
    assert desk.later(HOUR) == []
    desk.arms()
    next_boot, desk.next_boot = desk.next_boot, None
    assert desk.later(HOUR) == []
    desk.next_boot = next_boot
    assert desk.later(20) == [10]


def test_disabled_node_integration_prevents_polling(desk: FleetDesk) -> None:
    desk.config = Config(node=NodeConfig(enabled=False))
    desk.arms()
    assert desk.later(3 * DAY) == []
    assert desk.fleet.refusal == ""


def test_disabling_node_integration_triggers_one_final_poll(desk: FleetDesk) -> None:
    desk.arms()
    desk.later(HOUR)
    desk.config, desk.seen = Config(node=NodeConfig(enabled=False)), False
    assert len(desk.later(DAY)) == 1


def test_poll_backs_off_during_outage_and_runs_rarely_if_access_is_denied(desk: FleetDesk) -> None:
    desk.later(DAY)
    desk.arms()
    desk.error = ClusterAwayError("no answer")
    starts = desk.later(2 * HOUR)
    assert [b - a for a, b in pairwise(starts)][:5] == [60, 120, 240, 480, SOON]
    assert desk.publisher.trouble_lines == ("fleet: no answer",)
    desk.error = RefusedError("no right")
    assert len(desk.later(DAY / 2)) < 20
    desk.error = None
    desk.later(RARELY)
    assert desk.publisher.trouble_lines == ()


def test_unreachable_api_server_is_not_reported_if_no_board_was_seen(desk: FleetDesk) -> None:
    desk.error = ClusterAwayError("no answer")
    assert 20 < len(desk.later(DAY)) < 35
    assert desk.publisher.trouble_lines == ()


def test_request_for_a_poll_survives_a_new_decision(desk: FleetDesk) -> None:
    desk.later(DAY)
    desk.fleet.due.mark()
    desk.decision = replace(desk.decision)
    assert desk.later(20) == [10]


def test_invalid_timestamp_in_membership_record_is_reported_without_crashing(
    desk: FleetDesk,
) -> None:
    desk.remembers(BoardMembership(seen=True, polled_at="yesterday"))
    assert desk.later(HOUR / 2) == []
    (trouble,) = desk.publisher.trouble_lines
    assert trouble.startswith("fleet: when to read the rollout board: Invalid isoformat")


def test_fleetlock_slot_is_released_once_per_boot(desk: FleetDesk) -> None:
    desk.config = Config(fleet=FleetConfig(lock="http://127.0.0.1:1"))
    desk.decision = Decision(trial=replace(BLESSED, judged=None))
    assert desk.later(HOUR) == []
    desk.decision = Decision(trial=BLESSED)
    assert desk.later(3 * DAY) == [10]
    desk.arms()
    assert (desk.fleet.last_answer, desk.fleet.refusal) == (None, "")


def test_overdue_candidate_waits_until_fleetlock_server_grants_slot(
    desk: FleetDesk,
) -> None:
    desk.config = Config(fleet=FleetConfig(lock="http://127.0.0.1:1"))
    desk.decision = Decision(trial=flat_replace(trials.WAITING, armed_at=at(0)))
    assert "has not been asked yet" in desk.fleet.refusal
    assert desk.later(20) == [10]
    assert desk.fleet.refusal == NO.permission.why
    desk.permission = GO.permission
    desk.fleet.due.mark()  # as may-reboot does
    assert desk.later(20) == [10]
    assert desk.fleet.refusal == ""
    assert desk.later(DAY) == []


# --- what follows from the answer ---------------------------------------------------------------


def test_denial_reason_is_exposed_until_permission_is_given(desk: FleetDesk) -> None:
    assert desk.fleet.last_answer is None
    desk.arms()
    desk.later(20)
    assert desk.fleet.refusal == "worker-1 tries it first"
    desk.permission = GO.permission
    desk.later(SOON)
    assert desk.fleet.refusal == ""


def test_node_sets_reboot_required_flag_only_while_it_has_its_turn(desk: FleetDesk) -> None:
    flag = desk.host.path(reboot_required_file.FLAG)
    desk.arms()
    desk.calls = True
    desk.later(20)
    assert flag.exists()
    desk.calls = False
    desk.later(SOON)
    assert not flag.exists()
    desk.calls = True
    desk.later(SOON)
    desk.decision = Decision(trial=trials.STEADY)
    desk.fleet.reschedule_if_changed()
    assert not flag.exists()


@pytest.mark.parametrize("then", [{}, {"tests_new_pods": True, "storage_waits": "a replica"}])
def test_flag_for_new_pods_lasts_only_while_that_reboot_is_due(desk: FleetDesk, then) -> None:
    desk.more = {"tests_new_pods": True}
    desk.later(20)
    assert "new pods" in desk.host.read_text(reboot_required_file.FLAG)
    desk.more = then
    desk.later(2 * DAY)
    assert not desk.host.exists(reboot_required_file.FLAG)


def test_node_with_a_full_disk_asks_for_no_reboot(desk: FleetDesk) -> None:
    desk.arms()
    desk.calls = True
    desk.later(20)
    draft = desk.host.path(POLL_STATE).with_name(".looked.json.draft")
    draft.mkdir()
    desk.later(SOON)
    assert not desk.host.exists(reboot_required_file.FLAG)
    draft.rmdir()
    desk.later(SOON)
    assert desk.host.exists(reboot_required_file.FLAG)


def test_reboot_request_from_another_boot_sets_no_flag(desk: FleetDesk) -> None:
    records.save(desk.host, POLL_STATE, PollState(boot=trials.LATER, requests_reboot=True))
    desk.remembers(BoardMembership(seen=True, polled_at=at(719)))
    desk.arms()
    desk.fleet.reschedule_if_changed()
    assert not desk.host.exists(reboot_required_file.FLAG)


def test_unwritable_reboot_required_flag_is_reported(desk: FleetDesk) -> None:
    desk.arms()
    desk.calls = True
    place = desk.host.path("/run")
    desk.later(20)
    place.joinpath("reboot-required").unlink()
    place.joinpath(".reboot-required.draft").mkdir()
    desk.later(SOON)
    (trouble,) = desk.publisher.trouble_lines
    assert trouble.startswith("reboot-required: /run/reboot-required cannot be written")


# --- mistakes and recalls -----------------------------------------------------------------------


def test_invalid_board_setting_is_reported_until_corrected(desk: FleetDesk) -> None:
    desk.arms()
    desk.more = {"mistakes": ("colour: no such setting",)}
    desk.later(20)
    assert list(desk.publisher.trouble_lines) == ["rollout board: colour: no such setting"]
    desk.more = {}
    desk.later(SOON)
    assert not desk.publisher.trouble_lines


def test_recall_is_applied_or_reported_as_impossible(desk: FleetDesk) -> None:
    desk.orders = PollOrders(recall=Recall(fingerprint=CLAIM.fingerprint, part="kernel 2"))
    desk.decision = Decision(trial=flat_replace(BLESSED, previous=None))
    desk.later(20)
    (trouble,) = desk.publisher.trouble_lines
    assert trouble.startswith("recall: kernel 2 is recalled, but this node cannot roll back")
    assert desk.recalls == []
    desk.decision = Decision(trial=BLESSED)
    desk.later(2 * DAY)
    (event,) = desk.recalls[0]
    assert (event.fingerprint, event.why) == (
        CLAIM.fingerprint,
        "the rollout board says «recall: kernel 2»",
    )
    assert not desk.publisher.trouble_lines


@pytest.mark.parametrize(("turn", "is_raised"), [(GO.permission, True), (NO.permission, False)])
def test_recalled_node_sets_reboot_required_only_in_its_turn(
    desk: FleetDesk, turn: Permission, *, is_raised: bool
) -> None:
    desk.remembers(BoardMembership(seen=True))
    desk.decision, desk.more = Decision(trial=RECALLED), {"return_turn": turn}
    desk.later(20)
    assert desk.host.exists(reboot_required_file.FLAG) is is_raised


@pytest.mark.parametrize(("armed_at", "is_raised"), [(719, True), (0, False)])
def test_node_without_a_board_asks_once_for_its_second_trial(
    desk: FleetDesk, armed_at: int, *, is_raised: bool
) -> None:
    desk.host.path("/run").mkdir(exist_ok=True)
    inconclusive = replace(trials.condemned(trials.NEW), in_doubt=True)
    desk.decision = Decision(
        trial=flat_replace(trials.WAITING, forgiven=(inconclusive,), armed_at=at(armed_at))
    )
    desk.fleet.reschedule_if_changed()
    assert desk.host.exists(reboot_required_file.FLAG) is is_raised
