"""A reboot asks for the candidate that waits, and no answer is a no. With leave it cordons."""

from dataclasses import replace

import pytest

from tests.fakes.folder import folder_host, write
from tests.fakes.kube_longhorn import API, run_longhorn_on
from tests.fakes.lockserver import LockServer
from tests.unit.cluster.desired_states import condition_of
from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.features.fleet.member_host import MINE, armed_host, configure
from tests.unit.features.fleet.member_host import WAITING as ARMED
from tests.unit.features.fleet.rules.samples import NEW, says
from trialboot.core import daemon_paths
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, OneShotAwaitingTurn
from trialboot.core.rollout.board_entries import Rebooting
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Phase
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.queries.downtime import Downtime
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Hold
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.host import records
from trialboot.records import (
    duration_and_counter_records,
    fleet_records,
    next_and_past_boot_records,
    trial_records,
)
from trialboot.snapshot.update_awaiting_turn import is_candidate_waiting
from trialboot.workers import ask_fleet as ask_worker

pytestmark = pytest.mark.usefixtures("compared")

REBOOT = "  412 reboot.target start waiting\n"


class Down:
    """A host that goes down, and what it is told."""

    def __init__(self, host, jobs=REBOOT):
        self.jobs = jobs
        self.host = folder_host(host.root, run=self._run)

    def _run(self, argv, **_):
        assert argv == ["systemctl", "list-jobs", "--no-legend", "reboot.target"]
        if not self.jobs:
            raise HostError("«systemctl» exited with 1")
        return self.jobs

    def asks(self):
        ask_worker.work(self.host)
        return self.answer()

    def answer(self):
        found = records.load(self.host, fleet_records.PERMISSION, LastBoardAnswer)
        assert not isinstance(found, Unknown)
        return found


@pytest.fixture
def down(tmp_path, keys, server):
    """An armed node that has seen the board, and goes down for a reboot."""
    host = armed_host(tmp_path, keys, server)
    configure(host)
    records.save(host, fleet_records.MEMBERSHIP, BoardMembership(seen=True))
    return Down(host)


def sent(server):
    """Return the requests to the board."""
    return [request.method for request in server.log if "/configmaps/" in request.path]


def is_cordoned(server):
    return server.nodes["node-a"]["spec"].get("unschedulable", False)


def said(server):
    return parse_board(server.board, "").entry_for_node("node-a")


def test_shutdown_does_not_depend_on_longhorn(down, server):
    """It could not stop the reboot, but only make it miss the update."""
    run_longhorn_on(down.host)
    assert down.asks().permission.answer is BoardAnswer.GO
    assert API not in str(server.log)


def test_first_node_announces_its_trial_then_gets_permission_and_is_cordoned(down, server):
    asked = down.asks()
    assert asked.permission.answer is BoardAnswer.GO
    assert asked.fingerprint == ARMED.candidate.boot_set.fingerprint
    assert (said(server).kind, said(server).update) == (BoardReportKind.TRYING, NEW)
    assert sent(server) == ["GET", "PATCH"]
    claim = fleet_records.load_fleet_membership(down.host).last_turn
    assert (claim.fingerprint, claim.update) == (asked.fingerprint, NEW)
    assert isinstance(
        records.load(down.host, fleet_records.WAITING, OneShotAwaitingTurn), OneShotAwaitingTurn
    )
    assert records.load(down.host, fleet_records.LAST_ANSWER, LastBoardAnswer) == asked
    assert is_cordoned(server)


def test_earlier_failure_of_this_node_stays_on_board(down, server):
    failed = replace(says("node-a", BoardReportKind.WORSE, 0, "kernel 1"), why="no route")
    server.add_board({MINE: serialize_entry(failed)})
    assert down.asks().permission.is_granted
    assert [each.kind for each in said(server).all_reports] == [
        BoardReportKind.TRYING,
        BoardReportKind.WORSE,
    ]
    assert failed in said(server).all_reports


def test_second_node_waits_and_reports_only_its_reboot(down, server):
    server.add_board({"node.worker-1": serialize_entry(says("worker-1", BoardReportKind.TRYING))})
    server.add_node("worker-1")
    asked = down.asks()
    assert asked.permission.answer is BoardAnswer.WAIT
    assert "worker-1" in asked.permission.why
    assert [entry.node for entry in asked.entries] == ["worker-1"]
    assert isinstance(said(server), Rebooting)
    assert fleet_records.load_fleet_membership(down.host).last_turn is None
    assert is_candidate_waiting(down.host, ARMED)
    assert not is_cordoned(server), "it boots the known-good"


@pytest.fixture
def alone(down):
    """The same node, whose operator has said go-alone."""
    fingerprint = ARMED.candidate.boot_set.fingerprint
    trial_records.save_decision(down.host, Decision(trial=flat_replace(ARMED, alone=fingerprint)))
    return down


@pytest.mark.parametrize("others", [BoardReportKind.TRYING, BoardReportKind.WORSE])
def test_go_alone_exemption_overrides_denial_and_trial_is_still_announced(alone, server, others):
    server.add_board({"node.worker-1": serialize_entry(says("worker-1", others))})
    server.add_node("worker-1")
    asked = alone.asks()
    assert asked.permission.answer is BoardAnswer.GO
    assert "by the operator's decision, although" in asked.permission.why
    assert "worker-1" in asked.permission.why
    assert said(server).kind is BoardReportKind.TRYING
    assert fleet_records.load_fleet_membership(alone.host).last_turn.update == NEW


def test_go_alone_exemption_grants_permission_even_if_api_server_is_down(alone, server):
    server.refuse_connections()
    asked = alone.asks()
    assert asked.permission.answer is BoardAnswer.GO
    assert fleet_records.load_fleet_membership(alone.host).last_turn.update == NEW


def test_go_alone_exemption_grants_no_permission_if_next_boot_is_missing(alone):
    """Without what it changes nothing can be claimed, and a failure would not count."""
    alone.host.path(next_and_past_boot_records.NEXT_BOOT).unlink()
    assert alone.asks().permission.answer is BoardAnswer.WAIT


def test_write_conflict_is_retried_until_timeout(down, server):
    server.fail_next(409, method="PATCH", path="configmaps")
    assert down.asks().permission.answer is BoardAnswer.GO
    assert sent(server) == ["GET", "PATCH"] * 2
    server.change_board({MINE: None})
    server.fail_next(409, method="PATCH", times=99, path="configmaps")
    before = down.host.monotonic()
    assert down.asks().permission.answer is BoardAnswer.AWAY
    assert 10 < down.host.monotonic() - before <= 20


@pytest.mark.parametrize("status", [0, 401, 403, 503])
def test_api_server_error_denies_permission(down, server, status):
    if status:
        server.fail_next(status, times=9)
    else:
        server.refuse_connections()
    assert down.asks().permission.answer is BoardAnswer.AWAY
    assert fleet_records.load_fleet_membership(down.host) == BoardMembership(seen=True)


def test_board_that_is_missing_at_shutdown_gives_no_permission(down, server):
    server.remove_board()
    assert down.asks().permission.answer is BoardAnswer.AWAY
    assert fleet_records.load_fleet_membership(down.host).seen
    assert is_candidate_waiting(down.host, ARMED)


def test_node_with_waiting_candidate_sends_no_request_after_board_is_deleted(down, server):
    candidate = ARMED.candidate
    records.save(down.host, fleet_records.MEMBERSHIP, BoardMembership())
    waiting = OneShotAwaitingTurn(
        entry=candidate.entry, fingerprint=candidate.boot_set.fingerprint
    )
    records.save(down.host, fleet_records.WAITING, waiting)
    assert down.asks().permission.answer is BoardAnswer.OFF
    assert sent(server) == []


@pytest.fixture
def single(down):
    """The same node in a cluster without a board: the boot loader has the one-shot already."""
    records.save(down.host, fleet_records.MEMBERSHIP, BoardMembership())
    return down


def test_node_without_board_is_cordoned_without_requesting_permission(single, server, capsys):
    server.date = "Tue, 22 Dec 2026 12:00:00 GMT"
    assert single.asks() is None
    assert capsys.readouterr().err == ""
    assert (
        records.load(single.host, duration_and_counter_records.ABSENCE, Downtime).since
        == "2026-12-22T12:00:00Z"
    )
    assert sent(server) == []
    assert records.load(single.host, fleet_records.WAITING, OneShotAwaitingTurn) is None
    assert is_cordoned(server)
    condition = condition_of(server)
    assert (condition["status"], condition["reason"]) == ("Unknown", "TrialAhead")


NO_TRIAL: dict[str, object] = {
    "observe mode": 'mode = "observe"',
    "no cluster": 'mode = "armed"\nnode.enabled = false',
    "the trial is on": flat_replace(ARMED, phase=Phase.TRIAL),
    "nothing is pinned": flat_replace(ARMED, pinned=False),
}
PLAIN_REBOOTS = {
    "it rests": trials.STEADY,
    "there is no candidate": flat_replace(ARMED, candidate=None),
    "it was held a moment ago": replace(ARMED, hold=Hold(at=NEVER, why="freeze")),
}


@pytest.mark.parametrize("seen", [True, False], ids=["with a board", "without"])
@pytest.mark.parametrize("trial", PLAIN_REBOOTS.values(), ids=PLAIN_REBOOTS)
def test_plain_reboot_is_only_reported(down, server, trial, seen):
    records.save(down.host, fleet_records.MEMBERSHIP, BoardMembership(seen=seen))
    trial_records.save_decision(down.host, Decision(trial=trial))
    assert (down.asks(), sent(server)) == (None, ["GET", "PATCH"] * seen)
    assert isinstance(said(server), Rebooting) is seen
    assert not is_cordoned(server)


def test_plain_reboot_goes_on_without_the_api_server(down, server, capsys):
    trial_records.save_decision(down.host, Decision(trial=trials.STEADY))
    server.refuse_connections()
    assert down.asks() is None
    assert "this reboot is not on the rollout board" in capsys.readouterr().err


@pytest.mark.parametrize("seen", [True, False], ids=["with a board", "without"])
@pytest.mark.parametrize("why", NO_TRIAL.values(), ids=NO_TRIAL)
def test_reboot_without_trial_sends_no_board_request_and_does_not_cordon(down, server, why, seen):
    records.save(down.host, fleet_records.MEMBERSHIP, BoardMembership(seen=seen))
    if isinstance(why, str):
        write(down.host.root, "/etc/trialboot/trialboot.toml", why)
    else:
        trial_records.save_decision(down.host, Decision(trial=why))
    assert (down.asks(), sent(server)) == (None, [])
    assert not is_cordoned(server)


def test_node_is_not_cordoned_for_candidate_armed_in_earlier_boot(single, server):
    single.host.path("/proc/sys/kernel/random/boot_id").write_text("another\n")
    assert single.asks() is None
    assert not is_cordoned(server)


def test_unreachable_api_server_postpones_cordon_without_failing(single, server, capsys):
    server.refuse_connections()
    assert single.asks() is None
    assert "the node is cordoned once it runs again: " in capsys.readouterr().err


def test_cordon_set_by_someone_else_gets_no_ownership_annotation(single, server):
    server.cordon_as("kubectl-cordon")
    single.asks()
    assert "trialboot.io/cordoned" not in server.nodes["node-a"]["metadata"]["annotations"]


@pytest.mark.parametrize("jobs", ["  9 poweroff.target start waiting\n", "no jobs\n"])
def test_non_reboot_shutdown_sends_no_request_and_clears_old_answer(down, server, jobs):
    assert down.asks()
    server.log.clear()
    down.jobs = jobs
    assert (down.asks(), sent(server)) == (None, [])


def test_no_permission_is_requested_if_systemctl_list_jobs_fails(down, server):
    down.jobs = ""
    with pytest.raises(HostError, match="no permission is asked for: «systemctl» exited with 1"):
        down.asks()
    assert (down.answer(), sent(server)) == (None, [])


@pytest.mark.parametrize("change", ["gone", "unread", "another"])
def test_candidate_missing_from_next_boot_waits_without_requesting_permission(
    down, server, change
):
    if change == "gone":
        down.host.path(next_and_past_boot_records.NEXT_BOOT).unlink()
    else:
        wanted = trials.OTHER if change == "another" else NEXT_BOOT.wanted
        parts = NEW.parts if change == "another" else ()
        records.save(
            down.host,
            next_and_past_boot_records.NEXT_BOOT,
            replace(NEXT_BOOT, wanted=wanted, parts=parts),
        )
    asked = down.asks()
    assert asked.permission.answer is BoardAnswer.WAIT
    assert "what it changes was not read" in asked.permission.why
    assert isinstance(said(server), Rebooting)


def test_node_waits_if_granted_permission_cannot_be_stored(down):
    """Else a candidate that fails would count as one that was never tried."""
    down.host.path(f"{daemon_paths.STATE}/.fleet.json.draft").mkdir()
    asked = down.asks()
    assert asked.permission.answer is BoardAnswer.WAIT
    assert "fleet.json cannot be written" in asked.permission.why
    assert is_candidate_waiting(down.host, ARMED)


def test_permission_is_not_requested_again_after_turn_was_used(down):
    assert down.asks()
    records.remove(down.host, fleet_records.WAITING)  # as `take_turn` does
    assert down.asks() is None


def test_retry_gives_permission_at_next_reboot_even_before_board_is_polled(down, server):
    """Also before the next look at the board."""
    server.add_board({MINE: serialize_entry(says("node-a", BoardReportKind.WORSE))})
    assert down.asks().permission.answer is BoardAnswer.FAILED
    forgiven = replace(ARMED, forgiven_at="2026-01-01T01:00:00Z")
    trial_records.save_decision(down.host, Decision(trial=forgiven))
    assert down.asks().permission.answer is BoardAnswer.GO


def test_configured_fleetlock_server_is_used_instead_of_board(down, server):
    machine = down.host.path("/etc/machine-id")
    machine.unlink()
    with LockServer() as lock:
        configure(down.host, f'[fleet]\nlock = "{lock.url}"')
        assert "/etc/machine-id" in down.asks().permission.why
        machine.write_text(f"{'5' * 32}\n")
        assert down.asks().permission.answer is BoardAnswer.GO
        records.save(down.host, fleet_records.MEMBERSHIP, BoardMembership())
        lock.holders["default"] = {"somebody"}
        assert not down.asks().permission.is_granted
        alone = flat_replace(ARMED, alone=ARMED.candidate.boot_set.fingerprint)
        trial_records.save_decision(down.host, Decision(trial=alone))
        assert down.asks().permission.is_granted
    assert sent(server) == []
