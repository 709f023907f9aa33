"""The fleet's workers against an API server: a soak under load, and a reserved turn."""

from dataclasses import replace
from datetime import timedelta
from pathlib import Path
from typing import Any

import pytest

from tests.fakes import kubelet
from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import NOON, folder_host, write
from tests.fakes.pki import PKI
from tests.fakes.pod_states import add_working_pod
from tests.unit.core.checks.cluster_views import view
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.features.fleet.rules.applications import app, seen
from tests.unit.features.fleet.rules.nodes import BLESSED, CLAIM, WAITING
from tests.unit.features.fleet.rules.samples import NEW, says
from trialboot.cluster.api import ApiClient
from trialboot.cluster.parse_node_and_pods import parse_pods_that_should_run
from trialboot.core.baseline.baseline import Baseline
from trialboot.core.baseline.cluster_items import ExtendedResource
from trialboot.core.errors import ClusterAwayError
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer
from trialboot.core.rollout.board_entries import Entry, Soaking
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.trial.events import Judgement
from trialboot.core.trial.how_boots_ended import BootEnd, BootEndKind, BootEnds
from trialboot.core.trial.order_of_events import has_come_after
from trialboot.core.trial.state import Decision, Trial
from trialboot.features.fleet.poll_access import HostPollAccess
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.turns.etcd_quorum import new_control_plane_turn
from trialboot.features.fleet.stored_board_answers import read_last_fleet_answer, read_reservation
from trialboot.features.fleet.stored_poll_orders import load_poll_orders
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import fleet_records, next_and_past_boot_records, trial_records
from trialboot.records.baseline_records import BASELINES
from trialboot.records.request_records import REBOOT_INTENT
from trialboot.verification.remember_pods import remember_workloads
from trialboot.workers import ask_fleet as ask_worker
from trialboot.workers import fleet as poll_worker

GPU = "nvidia.com/gpu"
NO_NETWORK: dict[str, Any] = dict.fromkeys(
    ("roles", "pods", "pod_roles", "links", "routes", "remote_routes", "rules"), ()
)


class Node:
    """A member of the fleet, whose clock and that of its API server the test sets."""

    def __init__(self, root: Path, keys: PKI, server: ApiServer) -> None:
        self.server, self.root = server, root
        server.add_board()
        server.cluster.report_boot("node-a", BLESSED.boot)
        kubelet.install(root, keys, server.url)
        write(root, "/proc/sys/kernel/random/boot_id", f"{BLESSED.boot}\n")
        self.server_ahead = self.node_ahead = 0
        """The minutes by which each clock is wrong."""
        write(root, "/etc/trialboot/trialboot.toml", 'mode = "armed"\n')
        records.save(
            self.at(0),
            next_and_past_boot_records.NEXT_BOOT,
            replace(NEXT_BOOT, parts=NEW.parts, node_group=NEW.node_group),
        )

    def at(self, minute: int) -> Host:
        now, server_now = (
            NOON + timedelta(minutes=minute + ahead)
            for ahead in (self.node_ahead, self.server_ahead)
        )
        self.server.date = server_now.strftime("%a, %d %b %Y %H:%M:%S GMT")
        write(self.root, "/proc/uptime", f"{5000 + 60 * minute}.00 9.00\n")
        jobs = "  412 reboot.target start waiting\n"
        return folder_host(self.root, now=lambda: now, run=lambda *_, **__: jobs)

    def has(self, trial: Trial, membership: BoardMembership) -> None:
        trial_records.save_decision(self.at(0), Decision(trial=trial))
        records.save(self.at(0), fleet_records.MEMBERSHIP, membership)

    def poll(self, minute: int) -> Entry | None:
        poll_worker.work(self.at(minute))
        return parse_board(self.server.board, "").entry_for_node("node-a")

    def shut_down_without_api_server(self, minute: int) -> BoardAnswer:
        self.server.refuse_connections()
        return self.shut_down(minute)

    def shut_down(self, minute: int) -> BoardAnswer:
        ask_worker.work(self.at(minute))
        asked = records.load(self.at(minute), fleet_records.PERMISSION, LastBoardAnswer)
        assert isinstance(asked, LastBoardAnswer)
        return asked.permission.answer


@pytest.fixture
def soaking(tmp_path: Path, keys: PKI, server: ApiServer) -> Node:
    node = Node(tmp_path / "root", keys, server)
    node.has(BLESSED, BoardMembership(seen=True, last_turn=CLAIM, has_policies=True))
    return node


@pytest.fixture
def worker(tmp_path: Path, keys: PKI, server: ApiServer) -> Node:
    node = Node(tmp_path / "root", keys, server)
    node.has(WAITING, BoardMembership(seen=True))
    return node


@pytest.fixture
def control_plane(worker: Node, server: ApiServer) -> Node:
    server.nodes["node-a"]["metadata"]["labels"] = {"node-role.kubernetes.io/control-plane": ""}
    return worker


def why_unconfirmed(entry: Entry | None) -> str | None:
    assert entry is not None
    return entry.why if isinstance(entry, Soaking) else None


def test_soak_begins_when_the_cordon_is_lifted(soaking: Node) -> None:
    soaking.server.cordon_as("kured")
    assert why_unconfirmed(soaking.poll(0)) == "it is cordoned, and so gets no load"
    soaking.server.uncordon_as("kured")
    assert [why_unconfirmed(soaking.poll(minute)) for minute in (40, 69, 70)] == ["", "", None]


@pytest.mark.parametrize("minutes", [180, -180])
def test_soak_lasts_its_time_by_the_uptime_if_the_clock_steps(soaking: Node, minutes: int) -> None:
    soaking.poll(0)
    soaking.server_ahead = minutes
    assert why_unconfirmed(soaking.poll(6)) == ""
    soaking.server_ahead = soaking.node_ahead = -minutes
    assert [why_unconfirmed(soaking.poll(minute)) for minute in (29, 30)] == ["", None]


def test_pods_are_as_old_as_the_clock_of_their_kubelet_says(soaking: Node) -> None:
    soaking.node_ahead = -180  # the pod starts at minute 0
    add_working_pod(soaking.server.cluster.pods, "web", "node-a", soaking.at(60).timestamp())
    with ApiClient(host := soaking.at(0)) as api:
        access = HostPollAccess(host, api, "node-a", 0)
        assert not access.observe_soak(CLAIM, soak=1800, has_soaked=False, is_new=True).working
    with ApiClient(host := soaking.at(10)) as api:
        access = HostPollAccess(host, api, "node-a", 0)
        assert access.observe_soak(CLAIM, soak=1800, has_soaked=False, is_new=False).working


def test_lost_gpu_blocks_soak_even_after_baseline_is_relearned(soaking: Node) -> None:
    baseline = Baseline(format=1, learned_at=CLAIM.at, boot="", kernel="", **NO_NETWORK)
    with_gpu = replace(baseline, resources=(ExtendedResource(name=GPU, amount=1),))
    records.save(soaking.at(0), BASELINES, (with_gpu,))
    soaking.poll(0)
    records.save(soaking.at(0), BASELINES, (baseline,))
    assert why_unconfirmed(soaking.poll(30)) == f"0 of {GPU} are allocatable, 1 before"
    write(soaking.root, "/etc/trialboot/contract.toml", f'ignore = ["resource: {GPU}"]\n')
    assert why_unconfirmed(soaking.poll(31)) is None


def test_reset_in_the_soak_gives_the_update_up_at_the_first_poll(soaking: Node) -> None:
    begun, release = soaking.poll(0), BLESSED.known_good.release
    soaking.has(replace(BLESSED, boot="next"), BoardMembership(seen=True, last_turn=CLAIM))
    write(soaking.root, "/proc/sys/kernel/random/boot_id", "next\n")
    reset = BootEnd(
        boot="b", found_in="next", at=begun.at, release=release, how=BootEndKind.UNKNOWN
    )
    next_and_past_boot_records.ENDS.save(soaking.at(10), BootEnds(boot="next", ends=(reset,)))
    soaking.poll(10)
    assert "a hang or a power cut" in load_poll_orders(soaking.at(10)).recall.trouble


def test_waiting_node_reports_what_its_verification_has_seen(control_plane: Node) -> None:
    pods, host = view(app("db")), control_plane.at(0)
    sound = Judgement(boot=WAITING.boot, at=host.timestamp(), verdict=BLESSED.judged)
    remember_workloads(host, sound, pods)
    asking = replace(says("other", BoardReportKind.SOUND), failing=seen(pods).working)
    control_plane.server.add_board({"node.other": serialize_entry(asking)})
    (answer,) = control_plane.poll(0).worked
    assert answer.startswith(asking.failing)


def test_parsed_pod_has_application_name_start_time_and_volume_flag() -> None:
    metadata = {
        "namespace": "ns",
        "name": "db-5d8f-x7k2p",
        "labels": {"pod-template-hash": "5d8f"},
        "ownerReferences": [{"kind": "ReplicaSet", "name": "db-5d8f"}],
    }
    items = [
        {
            "metadata": metadata,
            "spec": {"volumes": [{"name": "data", source: {}}]},
            "status": {"startTime": "2026-01-01T12:00:00Z"},
        }
        for source in ("persistentVolumeClaim", "configMap")
    ]
    claim, config = parse_pods_that_should_run({"items": items}, "node-a")
    assert (claim.application, claim.bound_at) == ("ns/db", "2026-01-01T12:00:00Z")
    assert (claim.has_volumes, config.has_volumes) == (True, False)


def reserve(node: Node, minute: int) -> Entry | None:
    """Poll as `may-reboot` asks for it."""
    records.save(node.at(minute), REBOOT_INTENT, node.at(minute).timestamp())
    return node.poll(minute)


def test_polling_alone_reserves_no_turn_for_control_plane_node(
    control_plane: Node,
) -> None:
    assert control_plane.poll(0) is None
    asked = read_last_fleet_answer(control_plane.at(0))
    assert asked is not None
    assert asked.must_reserve
    assert control_plane.shut_down_without_api_server(1) is BoardAnswer.AWAY
    reservation = read_reservation(control_plane.at(1), WAITING)
    assert reservation is not None
    assert reservation.unanswered == 1


@pytest.mark.parametrize(("minute", "answer"), [(59, BoardAnswer.GO), (60, BoardAnswer.AWAY)])
def test_shutdown_uses_reservation_if_api_server_is_down(
    control_plane: Node, minute: int, answer: BoardAnswer
) -> None:
    entry = reserve(control_plane, 0)
    assert entry is not None
    assert entry.kind is BoardReportKind.TRYING
    assert control_plane.poll(10) == entry
    assert control_plane.shut_down_without_api_server(minute) is answer


def test_retry_that_a_wrong_clock_has_dated_in_the_future_voids_no_later_turn(
    control_plane: Node,
) -> None:
    retried = replace(WAITING, forgiven_at="2027-01-01T00:00:00Z")
    control_plane.has(retried, BoardMembership(seen=True))
    reserve(control_plane, 0)
    assert control_plane.shut_down_without_api_server(1) is BoardAnswer.GO
    turn = fleet_records.load_fleet_membership(control_plane.at(1)).last_turn
    assert not has_come_after(turn, retried.forgiven_at)


def fill_budget(node: Node) -> None:
    other = says("other", BoardReportKind.TRYING, 0, "kernel 1")
    entry = serialize_entry(replace(other, at=node.at(0).timestamp()))
    node.server.change_board({"budget": "1", "node.other": entry})


def is_trying(entry: Entry | None) -> bool:
    return entry is not None and entry.is_under_way


def test_yes_to_a_worker_holds_although_the_budget_fills_up(worker: Node) -> None:
    assert not is_trying(worker.poll(0))
    assert is_trying(reserve(worker, 0))
    fill_budget(worker)
    assert worker.shut_down(1) is BoardAnswer.GO


@pytest.mark.parametrize(
    "change",
    [{"gate": "closed"}, {"node.other": serialize_entry(says("other", BoardReportKind.WORSE))}],
)
def test_yes_to_a_worker_ends_with_a_pause_or_a_failure(
    worker: Node, change: dict[str, str]
) -> None:
    reserve(worker, 0)
    worker.server.change_board(change)
    assert worker.shut_down(1) in {BoardAnswer.WAIT, BoardAnswer.FAILED}


def test_worker_gives_an_unused_turn_back_and_its_shutdown_asks_again(worker: Node) -> None:
    reserve(worker, 0)
    assert [is_trying(worker.poll(minute)) for minute in (2, 3)] == [True, False]
    fill_budget(worker)
    assert worker.shut_down(4) is BoardAnswer.WAIT


def test_drained_worker_keeps_its_turn_for_an_hour(worker: Node) -> None:
    reserve(worker, 0)
    worker.server.cordon_as("kubectl")
    assert [is_trying(worker.poll(minute)) for minute in (59, 60)] == [True, False]


def test_worker_reserves_nothing_on_the_board_while_the_gate_is_open(worker: Node) -> None:
    worker.server.change_board({"gate": "open"})
    assert reserve(worker, 0) is None
    assert read_last_fleet_answer(worker.at(0)).reserved_at


def test_reservation_ends_when_operator_closes_the_gate_on_the_board(control_plane: Node) -> None:
    reserve(control_plane, 0)
    control_plane.server.change_board({"gate": "closed"})
    assert control_plane.poll(10) is None
    assert control_plane.shut_down_without_api_server(11) is BoardAnswer.AWAY


def test_idle_server_takes_the_turn_only_while_all_others_are_ready(control_plane: Node) -> None:
    control_plane.has(BLESSED, BoardMembership(seen=True))
    control_plane.server.add_node("etcd-2")
    peer = control_plane.server.nodes["etcd-2"]
    peer["metadata"]["labels"] = {"node-role.kubernetes.io/etcd": "true"}
    peer["status"]["conditions"][0]["status"] = "Unknown"
    assert reserve(control_plane, 0) is None
    peer["status"]["conditions"][0]["status"] = "True"
    assert reserve(control_plane, 1) == new_control_plane_turn(
        "node-a", BLESSED, "2026-01-01T12:01:00Z"
    )
    assert control_plane.poll(4) is None


def test_server_without_an_answer_does_not_assume_that_the_others_are_up(
    control_plane: Node,
) -> None:
    control_plane.poll(0)
    control_plane.at(1).path("/proc/sys/kernel/random/boot_id").write_text("the next boot")
    control_plane.server.refuse_connections()
    with pytest.raises(ClusterAwayError):
        control_plane.poll(1)
    asked = read_last_fleet_answer(control_plane.at(1))
    assert asked is not None
    assert asked.quorum_waits.startswith("whether the other control plane nodes are up")


@pytest.mark.parametrize(
    ("may_read", "answer"), [(True, BoardAnswer.GO), (False, BoardAnswer.WAIT)]
)
def test_turn_of_deleted_node_passes_on_only_with_the_right_to_see_that(
    control_plane: Node, answer: BoardAnswer, *, may_read: bool
) -> None:
    control_plane.server.cluster.may_read_nodes = may_read
    control_plane.server.change_board(
        {"node.gone": serialize_entry(says("gone", BoardReportKind.TRYING))}
    )
    control_plane.poll(0)
    asked = read_last_fleet_answer(control_plane.at(0))
    assert asked is not None
    assert asked.permission.answer is answer


def test_server_keeps_the_turn_for_an_hour_while_it_is_drained(control_plane: Node) -> None:
    control_plane.has(BLESSED, BoardMembership(seen=True))
    turn = reserve(control_plane, 0)
    assert turn is not None
    control_plane.server.cordon_as("kubectl")
    assert [control_plane.poll(minute) for minute in (59, 60)] == [turn, None]
