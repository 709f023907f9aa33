"""When the node worker is started: until all is delivered, and to look whether it holds."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.daemon.desk import Desk
from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import ClusterAwayError, RefusedError
from trialboot.core.kubernetes.drain_blockers import Drain, DrainBlocker
from trialboot.core.trial.desired_node_state import DesiredNodeState
from trialboot.core.trial.execution.reboot_cordon import AFTER_BOOT
from trialboot.core.trial.state import Trial
from trialboot.daemon.node_object import (
    DAILY,
    FIRST_PAUSE,
    SOON,
    NodeReconciler,
)
from trialboot.daemon.scheduler import AGAIN
from trialboot.records import node_object_records

HOUR = 3600
AT = "2026-01-01T00:00:00Z"
CORDON = DesiredNodeState(
    cordoned=True, reason="Stranded", message="m", condition="False", boot="b", at=AT
)
FREE = DesiredNodeState(
    cordoned=False, reason="BootProven", message="m", condition="True", boot="b", at=AT
)


class NodeDesk(Desk):
    worker = "node"

    def begins(self) -> None:
        self.enabled = self.ready = True
        self.cordoned = False
        """By somebody else."""
        self.drain: Drain | None = None
        self.node = NodeReconciler(super().begins(), lambda: self.enabled)

    def boots(self, uptime: float) -> None:
        self.write("/proc/uptime", f"{uptime:.2f} 0.00\n")

    def work(self) -> None:
        desired = node_object_records.load_desired_state(self.host)
        delivered = node_object_records.DeliveredNodeState(
            desired=desired,
            cordoned=desired.cordoned or self.cordoned,
            foreign=self.cordoned,
            ready=self.ready,
            drain=self.drain,
        )
        node_object_records.save_delivered_state(self.host, delivered)


@pytest.fixture
def desk(tmp_path: Path) -> NodeDesk:
    return NodeDesk(tmp_path)


@pytest.mark.parametrize("uptime", [10, 90000])
def test_node_is_polled_frequently_while_cordon_is_desired(desk: NodeDesk, uptime: float) -> None:
    """Somebody may drain the node, or take the cordon off."""
    desk.boots(uptime)
    desk.node.set_desired_state(CORDON)
    assert desk.later(1) == 1
    assert desk.later(4 * SOON) == 4


def test_polling_resumes_after_daemon_restart_and_slows_after_uncordon(
    desk: NodeDesk,
) -> None:
    desk.node.set_desired_state(CORDON)
    desk.later(1)
    desk.begins()
    desk.turn()
    assert desk.later(2 * SOON) == 2
    desk.node.set_desired_state(FREE)
    assert desk.later(1) == 1
    assert desk.later(2 * HOUR) == 0


def test_polling_continues_if_worker_exit_is_missed(desk: NodeDesk) -> None:
    """While systemd starts itself anew (daemon-reexec), it is not heard on the bus."""
    desk.loses_signals = True
    desk.node.set_desired_state(CORDON)
    assert desk.later(1) == 1
    desk.loses_signals = False
    assert desk.later(AGAIN + 1 + 3 * SOON) == 4


def test_uncordoned_node_is_polled_once_a_day(desk: NodeDesk) -> None:
    """A restored etcd brings an old cordon back, and a new registration loses the condition."""
    assert desk.node.seen_at == ""
    desk.node.set_desired_state(FREE)
    assert desk.later(1) == 1
    assert desk.node.seen_at == desk.host.timestamp()
    assert desk.later(DAILY - HOUR) == 0
    assert desk.later(DAILY) == 1


def test_worker_starts_only_if_the_summary_has_changed(desk: NodeDesk) -> None:
    desk.node.set_desired_state(FREE)
    desk.node.follow_summary("steady")
    assert desk.later(HOUR) == 1
    desk.node.follow_summary("steady")
    assert desk.later(HOUR) == 0
    desk.node.follow_summary("armed")
    assert desk.later(HOUR) == 1


def test_phase_change_during_worker_run_triggers_another_label_update(desk: NodeDesk) -> None:
    """The running worker has read the old trial."""
    desk.node.set_desired_state(FREE)
    desk.scheduler.run_due_work()
    desk.node.follow_summary("armed")
    desk.turn()
    assert desk.later(HOUR) == 1


@pytest.mark.parametrize(
    ("drain", "cordoned", "looks"),
    [(Drain(), False, 12), (Drain(), True, 30), (Drain(blockers=(DrainBlocker(),)), False, 30)],
)
def test_drain_is_watched_long_after_the_boot(
    desk: NodeDesk, drain: Drain, looks: int, *, cordoned: bool
) -> None:
    desk.boots(90000)
    desk.drain, desk.cordoned = drain, cordoned
    desk.node.set_desired_state(FREE)
    desk.later(1)
    assert desk.later(HOUR) == looks


def test_node_cordoned_by_someone_else_is_polled_until_uncordoned(desk: NodeDesk) -> None:
    desk.cordoned = True
    desk.node.set_desired_state(FREE)
    assert desk.later(2 * SOON + 1) == 3
    desk.boots(AFTER_BOOT)
    assert desk.later(2 * HOUR) == 2
    desk.cordoned = False
    assert desk.later(2 * HOUR) == 1


def test_not_ready_node_is_polled_until_ready(desk: NodeDesk) -> None:
    """Nothing is learned from a node that the cluster calls not ready."""
    desk.ready = False
    desk.node.set_desired_state(FREE)
    assert desk.later(2 * SOON + 1) == 3
    desk.ready = True
    assert desk.later(2 * HOUR) == 1


def test_desired_state_from_another_boot_is_not_delivered(desk: NodeDesk) -> None:
    node_object_records.save_desired_state(desk.host, replace(FREE, boot="a"))
    desk.turn()
    assert desk.later(2 * DAILY) == 0


def test_new_boot_replaces_desired_state_of_previous_boot(desk: NodeDesk) -> None:
    node_object_records.save_desired_state(
        desk.host, replace(CORDON, reason="TrialAhead", boot="a")
    )
    steady = Trial(boot=BootId("b"))
    desk.node.init_desired_state(steady, AT)
    assert desk.later(1) == 1
    desired = node_object_records.load_delivered_state(desk.host).desired
    assert (desired.boot, desired.cordoned, desired.condition) == ("b", False, "Unknown")
    desk.node.init_desired_state(steady, AT)
    assert desk.later(HOUR) == 0, "it is told once"


def test_new_boot_without_earlier_desired_state_starts_no_worker(desk: NodeDesk) -> None:
    desk.node.init_desired_state(Trial(boot=BootId("b")), AT)
    assert desk.later(HOUR) == 0


def test_cordon_is_applied_within_seconds_after_api_outage(desk: NodeDesk) -> None:
    """As soon as the API server is back, it sends pods to a node that is not cordoned."""
    desk.error = ClusterAwayError("it did not answer")
    desk.node.set_desired_state(CORDON)
    desk.later(600)
    desk.error = None
    assert desk.later(FIRST_PAUSE) == 1
    assert node_object_records.is_desired_state_delivered(desk.host)


def test_failed_node_poll_is_retried_and_reported(desk: NodeDesk) -> None:
    desk.boots(90000)
    desk.node.set_desired_state(CORDON)
    desk.later(1)
    desk.error = ClusterAwayError("it did not answer")
    desk.later(HOUR)
    assert desk.publisher.trouble_lines == ("node: it did not answer",)
    assert desk.later(60) == 1
    desk.error = None
    assert desk.later(60) == 1
    assert desk.publisher.trouble_lines == ()


def test_persistent_403_is_logged_once_and_retried_hourly(
    desk: NodeDesk, caplog: pytest.LogCaptureFixture
) -> None:
    desk.error = RefusedError("403: forbidden")
    desk.node.set_desired_state(CORDON)
    assert desk.later(2 * HOUR) <= 12
    assert desk.later(10 * HOUR) == 10
    assert caplog.messages == ["node: 403: forbidden"]


def test_unchanged_desired_state_does_not_reset_retry_backoff(desk: NodeDesk) -> None:
    desk.error = RefusedError("403: forbidden")
    desk.node.set_desired_state(FREE)
    desk.later(3 * HOUR)
    asked = 0
    for _ in range(30):
        desk.node.set_desired_state(FREE)
        asked += desk.later(600)
    assert asked == 5
    desk.node.set_desired_state(CORDON)
    assert desk.later(1) == 1, "a cordon is news"


def test_cordoned_node_is_still_polled_if_condition_update_is_forbidden(desk: NodeDesk) -> None:
    """Else nobody sees in time that the node is drained, or that the cordon is gone."""
    desk.node.set_desired_state(CORDON)
    desk.later(1)
    desk.error = RefusedError("condition BootProven: 403: forbidden")
    desk.later(HOUR)
    assert desk.later(4 * SOON) == 4


def test_transient_403_delays_cordon_only_by_seconds(desk: NodeDesk) -> None:
    """An API server that starts refuses what it allows a moment later."""
    desk.error = RefusedError("403: forbidden")
    desk.node.set_desired_state(CORDON)
    desk.later(10)
    desk.error = None
    assert desk.later(10) == 1
    assert node_object_records.is_desired_state_delivered(desk.host)


def test_desired_state_changed_during_worker_run_is_sent_without_error(
    desk: NodeDesk, caplog: pytest.LogCaptureFixture
) -> None:
    desk.node.set_desired_state(CORDON)
    desk.later(1)
    node_object_records.save_desired_state(desk.host, FREE)
    desk.node.worker.on_end("done")
    assert caplog.messages == []
    assert desk.later(10) == 1
    assert node_object_records.is_desired_state_delivered(desk.host)


def test_disabling_node_integration_stops_polling_and_clears_error(desk: NodeDesk) -> None:
    desk.error = ClusterAwayError("it did not answer")
    desk.node.set_desired_state(CORDON)
    desk.later(10)
    desk.enabled = False
    assert desk.later(HOUR) == 0
    assert desk.publisher.trouble_lines == ()


def test_host_without_a_cluster_waits_for_no_api_server(desk: NodeDesk) -> None:
    desk.work = lambda: node_object_records.NO_CLUSTER.save(desk.host, AT)
    desk.node.set_desired_state(FREE)
    assert desk.later(HOUR) == 1
    assert (desk.node.is_delivery_pending, desk.node.seen_at) == (False, "")
