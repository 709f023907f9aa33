"""When the node worker is started: until all is delivered, and to look whether it holds."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.daemon.desk import Desk
from tests.unit.features.fleet.rules.nodes import BLESSED, NOT_SURE, WAITING
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.facts import BootId
from trialboot.core.trial.node import DesiredState
from trialboot.core.trial.reboot_cordon import AFTER_BOOT
from trialboot.core.trial.values import Trial
from trialboot.daemon.node_object import DAILY, FIRST_PAUSE, LIMIT, LONGEST_RUN, SOON, NodeObject
from trialboot.writers import store
from trialboot.writers.store import RETRY_REQUEST

HOUR = 3600
AT = "2026-01-01T00:00:00Z"
CORDON = DesiredState(
    cordoned=True, reason="Stranded", message="m", condition="False", boot="b", at=AT
)
FREE = DesiredState(
    cordoned=False, reason="BootProven", message="m", condition="True", boot="b", at=AT
)


class NodeDesk(Desk):
    worker, longest_run = "node", LIMIT

    def begins(self) -> None:
        self.enabled = self.ready = True
        self.cordoned = False
        """By somebody else."""
        self.node = NodeObject(super().begins(), lambda: self.enabled)
        self.end = self.node.end

    def boots(self, uptime: float) -> None:
        self.write("/proc/uptime", f"{uptime:.2f} 0.00\n")

    def work(self) -> None:
        desired = store.load_desired(self.host)
        delivered = store.Delivered(
            desired=desired,
            cordoned=desired.cordoned or self.cordoned,
            foreign=self.cordoned,
            ready=self.ready,
        )
        store.save_delivered(self.host, delivered)


@pytest.fixture
def desk(tmp_path: Path) -> NodeDesk:
    return NodeDesk(tmp_path)


@pytest.mark.parametrize("uptime", [10, 90000])
def test_a_desires_cordon_is_looked_at_all_the_time(desk: NodeDesk, uptime: float) -> None:
    """Somebody may drain the node, or take the cordon off."""
    desk.boots(uptime)
    desk.node.tell(CORDON)
    assert desk.later(1) == 1
    assert desk.later(4 * SOON) == 4


def test_the_looks_go_on_after_a_restart_and_become_rare_with_the_desired_state(
    desk: NodeDesk,
) -> None:
    desk.node.tell(CORDON)
    desk.later(1)
    desk.begins()
    desk.node.start()
    assert desk.later(2 * SOON) == 2
    desk.node.tell(FREE)
    assert desk.later(1) == 1
    assert desk.later(2 * HOUR) == 0


def test_a_look_whose_end_is_missed_is_repeated(desk: NodeDesk) -> None:
    """While systemd starts itself anew (daemon-reexec), it is not heard on the bus."""
    desk.end = lambda _result: None
    desk.node.tell(CORDON)
    assert desk.later(1) == 1
    desk.end = desk.node.end
    assert desk.later(LONGEST_RUN + 3 * SOON) == 4


def test_a_node_that_is_to_be_free_is_looked_at_once_a_day(desk: NodeDesk) -> None:
    """A restored etcd brings an old cordon back, and a new registration loses the condition."""
    assert desk.node.seen_at == ""
    desk.node.tell(FREE)
    assert desk.later(1) == 1
    assert desk.node.seen_at == desk.host.moment()
    assert desk.later(DAILY - HOUR) == 0
    assert desk.later(DAILY) == 1


def test_labels_follow_the_trial_but_not_its_verdicts(desk: NodeDesk) -> None:
    desk.node.tell(FREE)
    desk.node.relabel(BLESSED, None)
    assert desk.later(HOUR) == 1
    desk.node.relabel(NOT_SURE, None)
    assert desk.later(HOUR) == 0
    desk.node.relabel(WAITING, None)
    assert desk.later(HOUR) == 1


def test_change_while_the_worker_runs_reaches_the_labels(desk: NodeDesk) -> None:
    """systemd merges the second start into the job that has read the old trial."""
    desk.end = lambda _result: None
    desk.node.tell(FREE)
    desk.later(1)
    desk.node.relabel(WAITING, None)
    desk.later(1)
    desk.end = desk.node.end
    desk.node.end("done")
    assert desk.later(HOUR) == 1


def test_request_for_a_retry_is_taken_once(desk: NodeDesk) -> None:
    store.save(desk.host, RETRY_REQUEST, AT)
    assert [desk.node.take_retry_request() for _ in range(2)] == [True, False]


def test_a_cordon_of_somebody_else_is_looked_at_until_it_is_gone(desk: NodeDesk) -> None:
    desk.cordoned = True
    desk.node.tell(FREE)
    assert desk.later(2 * SOON + 1) == 3
    desk.boots(AFTER_BOOT)
    assert desk.later(2 * HOUR) == 2
    desk.cordoned = False
    assert desk.later(2 * HOUR) == 1


def test_a_node_that_is_not_ready_yet_is_looked_at_until_it_is(desk: NodeDesk) -> None:
    """Nothing is learned from a node that the cluster calls not ready."""
    desk.ready = False
    desk.node.tell(FREE)
    assert desk.later(2 * SOON + 1) == 3
    desk.ready = True
    assert desk.later(2 * HOUR) == 1


def test_a_desired_state_of_another_boot_is_not_delivered(desk: NodeDesk) -> None:
    store.save_desired(desk.host, replace(FREE, boot="a"))
    desk.node.start()
    assert desk.later(2 * DAILY) == 0


def test_a_boot_has_a_desired_state_of_its_own_once_it_is_known_what_runs(desk: NodeDesk) -> None:
    store.save_desired(desk.host, replace(CORDON, reason="TrialAhead", boot="a"))
    steady = Trial(boot=BootId("b"))
    desk.node.begin(steady, AT)
    assert desk.later(1) == 1
    desired = store.load_delivered(desk.host).desired
    assert (desired.boot, desired.cordoned, desired.condition) == ("b", False, "Unknown")
    desk.node.begin(steady, AT)
    assert desk.later(HOUR) == 0, "it is told once"


def test_a_node_that_never_told_the_cluster_anything_begins_with_nothing(desk: NodeDesk) -> None:
    desk.node.begin(Trial(boot=BootId("b")), AT)
    assert desk.later(HOUR) == 0


def test_a_candidate_is_cordoned_within_seconds_after_an_outage(desk: NodeDesk) -> None:
    """As soon as the API server is back, it sends pods to a node that is not cordoned."""
    desk.error = ClusterAwayError("it did not answer")
    desk.node.tell(CORDON)
    desk.later(600)
    desk.error = None
    assert desk.later(FIRST_PAUSE) == 1
    assert store.is_delivered(desk.host)


def test_a_look_that_fails_is_repeated_soon_and_told(desk: NodeDesk) -> None:
    desk.boots(90000)
    desk.node.tell(CORDON)
    desk.later(1)
    desk.error = ClusterAwayError("it did not answer")
    desk.later(HOUR)
    assert desk.publisher.trouble == ("node: it did not answer",)
    assert desk.later(60) == 1
    desk.error = None
    assert desk.later(60) == 1
    assert desk.publisher.trouble == ()


def test_a_refusal_that_lasts_is_told_once_and_asked_about_once_an_hour(
    desk: NodeDesk, caplog: pytest.LogCaptureFixture
) -> None:
    desk.error = RefusedError("403: forbidden")
    desk.node.tell(CORDON)
    assert desk.later(2 * HOUR) <= 12
    assert desk.later(10 * HOUR) == 10
    assert caplog.messages == ["node: 403: forbidden"]


def test_each_verdict_that_says_the_same_is_no_reason_to_ask_again(desk: NodeDesk) -> None:
    desk.error = RefusedError("403: forbidden")
    desk.node.tell(FREE)
    desk.later(3 * HOUR)
    asked = 0
    for _ in range(30):
        desk.node.tell(FREE)
        asked += desk.later(600)
    assert asked == 5
    desk.node.tell(CORDON)
    assert desk.later(1) == 1, "a cordon is news"


def test_a_cordon_is_looked_at_although_the_condition_is_refused(desk: NodeDesk) -> None:
    """Else nobody sees in time that the node is drained, or that the cordon is gone."""
    desk.node.tell(CORDON)
    desk.later(1)
    desk.error = RefusedError("condition BootProven: 403: forbidden")
    desk.later(HOUR)
    assert desk.later(4 * SOON) == 4


def test_a_short_refusal_costs_a_trial_seconds(desk: NodeDesk) -> None:
    """An API server that starts refuses what it allows a moment later."""
    desk.error = RefusedError("403: forbidden")
    desk.node.tell(CORDON)
    desk.later(10)
    desk.error = None
    assert desk.later(10) == 1
    assert store.is_delivered(desk.host)


def test_a_desired_state_that_changes_while_the_worker_runs_is_delivered_and_no_trouble(
    desk: NodeDesk, caplog: pytest.LogCaptureFixture
) -> None:
    desk.node.tell(CORDON)
    desk.later(1)
    store.save_desired(desk.host, FREE)
    desk.node.end("done")
    assert caplog.messages == []
    assert desk.later(10) == 1
    assert store.is_delivered(desk.host)


def test_what_is_delivered_before_a_reboot_is_looked_at_if_that_does_not_come(
    desk: NodeDesk,
) -> None:
    desk.node.tell(CORDON)
    desk.loop.take_due()  # the reboot comes before the next turn of the loop
    desk.node.hurry()
    assert len(desk.starts) == 1
    desk.node.hurry()
    assert len(desk.starts) == 1, "all is delivered"
    assert desk.later(2 * SOON) == 2


def test_a_systemd_that_does_not_answer_holds_no_reboot_up(desk: NodeDesk) -> None:
    desk.node.tell(CORDON)
    desk.refuses_jobs = True
    desk.node.hurry()
    assert desk.publisher.trouble == ("node: systemd does not answer",)
    assert desk.later(2 * SOON) == 0
    desk.refuses_jobs = False
    assert desk.later(SOON) == 1


def test_a_cluster_that_is_left_is_asked_no_more_and_is_no_trouble(desk: NodeDesk) -> None:
    desk.error = ClusterAwayError("it did not answer")
    desk.node.tell(CORDON)
    desk.later(10)
    desk.enabled = False
    assert desk.later(HOUR) == 0
    assert desk.publisher.trouble == ()
