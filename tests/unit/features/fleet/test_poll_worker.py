"""The look at the board: what it asks, what it writes there, and what it leaves on the host."""

from collections.abc import Sequence
from dataclasses import replace
from datetime import timedelta
from pathlib import Path

import pytest

from tests.fakes.apiserver import ApiServer
from tests.fakes.folder import NOON, folder_host, write
from tests.fakes.lockserver import LockServer
from tests.fakes.pki import PKI
from tests.unit.core.trial import samples as trials
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.features.fleet.member_host import (
    MINE,
    WAITING,
    armed_host,
    configure,
    remembers,
)
from tests.unit.features.fleet.rules.own_entries import BLESSED
from tests.unit.features.fleet.rules.samples import NEW, says
from trialboot.core import daemon_paths
from trialboot.core.errors import ClusterAwayError, HostError, RefusedError
from trialboot.core.rollout.armed_update import find_fleet_refusal
from trialboot.core.rollout.board import BoardMembership, LastBoardAnswer, LastTakenTurn
from trialboot.core.status_enums import BoardAnswer, BoardReportKind
from trialboot.core.trial.state import Trial
from trialboot.features.fleet.rules.board.board_format import parse_board, serialize_entry
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.stored_board_answers import POLL_STATE, read_last_fleet_answer
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.records import fleet_records, next_and_past_boot_records
from trialboot.workers import ask_fleet as ask_worker
from trialboot.workers import fleet as poll_worker
from trialboot.writers import reboot_required_file

pytestmark = pytest.mark.usefixtures("compared")


@pytest.fixture
def host(tmp_path: Path, keys: PKI, server: ApiServer) -> Host:
    return armed_host(tmp_path, keys, server)


def had_leave(host: Host) -> None:
    claim = LastTakenTurn(
        fingerprint=trials.NEW.boot_set.fingerprint, update=NEW, at="2026-01-01T00:10:00Z"
    )
    records.save(
        host,
        fleet_records.MEMBERSHIP,
        replace(fleet_records.load_fleet_membership(host), seen=True, last_turn=claim),
    )


def asked(host: Host) -> LastBoardAnswer:
    found = records.load(host, fleet_records.LAST_ANSWER, LastBoardAnswer)
    assert isinstance(found, LastBoardAnswer)
    return found


def sent(server: ApiServer) -> list[str]:
    """Return the requests that were not about the Node object."""
    methods = [request.method for request in server.log if "/nodes/" not in request.path]
    server.log.clear()
    return methods


def said(server: ApiServer) -> BoardReportKind | None:
    entry = parse_board(server.board, "").entry_for_node("node-a")
    return entry.kind if entry else None


def has_called(host: Host, server: ApiServer) -> bool:
    """Return whether the node requests its reboot. An offer to go first is no request."""
    entry = parse_board(server.board, "").entry_for_node("node-a")
    return looked(host).requests_reboot or (entry is not None and not entry.is_offer)


# --- is there a board? --------------------------------------------------------------------------


def read_fleet_refusal(host, trial):
    seen = fleet_records.load_fleet_membership(host).seen
    return find_fleet_refusal(trial, read_last_fleet_answer(host), seen=seen)


def test_node_needs_no_permission_if_board_rbac_was_never_applied(
    host: Host, server: ApiServer
) -> None:
    server.cluster.has_role = False
    poll_worker.work(host)
    assert sent(server) == ["GET"]
    assert asked(host).permission.answer is BoardAnswer.OFF
    assert asked(host).fingerprint == trials.NEW.boot_set.fingerprint
    membership = fleet_records.load_fleet_membership(host)
    assert (membership.seen, membership.polled_at) == (False, asked(host).at)
    assert read_fleet_refusal(host, WAITING) == ""


def test_missing_kubelet_credential_is_an_error_only_for_fleet_member(
    host: Host, server: ApiServer
) -> None:
    host.path("/etc/kubernetes/kubelet.conf").unlink()
    poll_worker.work(host)
    assert sent(server) == []
    assert not fleet_records.load_fleet_membership(host).seen
    had_leave(host)
    with pytest.raises(Exception, match="no kubelet credential found"):
        poll_worker.work(host)
    assert asked(host).permission.answer is BoardAnswer.AWAY


def test_idle_poll_sends_one_get_and_checks_server_version_only_first_time(
    host: Host, server: ApiServer
) -> None:
    remembers(host, trials.STEADY)
    poll_worker.work(host)
    assert [request.path for request in server.log][1:] == ["/api/v1/nodes/node-a", "/version"]
    assert fleet_records.load_fleet_membership(host).has_policies is True
    server.log.clear()
    poll_worker.work(host)
    assert sent(server) == ["GET"]
    assert asked(host).fingerprint is None


def test_unreachable_api_server_denies_permission_once_board_was_seen(
    host: Host, server: ApiServer
) -> None:
    server.refuse_connections()
    with pytest.raises(ClusterAwayError):
        poll_worker.work(host)
    assert read_fleet_refusal(host, WAITING) == ""
    server.accept_connections()
    poll_worker.work(host)
    polled_at = fleet_records.load_fleet_membership(host).polled_at
    server.refuse_connections()
    with pytest.raises(ClusterAwayError):
        poll_worker.work(host)
    assert "did not answer" in read_fleet_refusal(host, WAITING)
    assert fleet_records.load_fleet_membership(host).polled_at == polled_at


def test_lost_read_access_denies_permission_and_raises_error(
    host: Host, server: ApiServer
) -> None:
    poll_worker.work(host)
    server.cluster.has_role = False
    with pytest.raises(RefusedError, match="no right to read"):
        poll_worker.work(host)
    assert fleet_records.load_fleet_membership(host).seen
    assert "no right to read" in read_fleet_refusal(host, WAITING)


def test_disabling_node_integration_ends_membership_without_requests(
    host: Host, server: ApiServer
) -> None:
    poll_worker.work(host)
    sent(server)
    configure(host, "node.enabled = false")
    poll_worker.work(host)
    assert sent(server) == []
    assert not fleet_records.load_fleet_membership(host).seen


def test_corrupt_membership_record_is_moved_aside(host: Host) -> None:
    write(host.root, fleet_records.MEMBERSHIP, "half")
    poll_worker.work(host)
    assert fleet_records.load_fleet_membership(host).polled_at == asked(host).at
    assert len(list(host.path(daemon_paths.STATE).glob("fleet.json.unreadable-*"))) == 1


def test_forbidden_version_request_does_not_fail_the_poll(host: Host, server: ApiServer) -> None:
    server.add_board()
    had_leave(host)
    remembers(host, BLESSED)
    server.fail_next(403, path="/version")
    poll_worker.work(host)
    membership = fleet_records.load_fleet_membership(host)
    assert (membership.polled_at, membership.has_policies) == (asked(host).at, None)
    assert isinstance(records.load(host, POLL_STATE, PollState), PollState)


# --- the answer, and the entry ------------------------------------------------------------------


def test_waiting_node_learns_whom_it_waits_for_and_stores_only_related_board_entries(
    host: Host, server: ApiServer
) -> None:
    first, other = (
        says("worker-1", BoardReportKind.TRYING),
        says("worker-2", BoardReportKind.SOUND, 0, "kernel 1"),
    )
    server.add_board({f"node.{entry.node}": serialize_entry(entry) for entry in (first, other)})
    server.add_node("worker-1")
    poll_worker.work(host)
    assert sent(server) == ["GET", "GET"]
    assert read_fleet_refusal(host, WAITING).startswith("worker-1 is not reporting")
    assert (asked(host).update, asked(host).entries) == (NEW, (first,))


def test_boot_set_changed_since_arming_gets_no_permission(host: Host) -> None:
    records.save(
        host,
        next_and_past_boot_records.NEXT_BOOT,
        replace(NEXT_BOOT, wanted=trials.OTHER, parts=NEW.parts),
    )
    poll_worker.work(host)
    assert "was not read since it was armed" in read_fleet_refusal(host, WAITING)


@pytest.mark.parametrize(
    ("trial", "word"),
    [
        (BLESSED, BoardReportKind.SOUND),
        (trials.BACK, BoardReportKind.WORSE),
        (trials.STEADY, None),
    ],
)
def test_board_entry_changes_from_trying_to_the_trial_result(
    host: Host, server: ApiServer, trial: Trial, word: BoardReportKind | None
) -> None:
    server.add_board({MINE: serialize_entry(says("node-a", BoardReportKind.TRYING))})
    had_leave(host)
    remembers(host, trial)
    poll_worker.work(host)
    assert sent(server)[:2] == ["GET", "PATCH"]
    assert said(server) is word
    poll_worker.work(host)
    assert "PATCH" not in sent(server)


def test_board_entry_still_says_trying_while_trial_record_is_from_previous_boot(
    host: Host, server: ApiServer
) -> None:
    server.add_board({MINE: serialize_entry(says("node-a", BoardReportKind.TRYING))})
    had_leave(host)
    write(host.root, "/proc/sys/kernel/random/boot_id", f"{trials.LATER}\n")
    poll_worker.work(host)
    assert said(server) is BoardReportKind.TRYING


def test_board_is_awaited_if_it_is_deleted_during_write_retry(
    host: Host, server: ApiServer
) -> None:
    had_leave(host)
    remembers(host, BLESSED)
    server.fail_next(409, method="PATCH")
    with pytest.raises(ClusterAwayError, match="the board is deleted"):
        poll_worker.work(replace(host, sleep=lambda _seconds: server.remove_board()))
    assert fleet_records.load_fleet_membership(host).seen


# --- calling for the reboot ---------------------------------------------------------------------


def looked(host: Host) -> PollState:
    found = records.load(host, POLL_STATE, PollState)
    assert isinstance(found, PollState)
    return found


def test_reboot_is_requested_if_candidate_was_armed_in_earlier_boot(
    host: Host, server: ApiServer
) -> None:
    poll_worker.work(host)
    assert (said(server), looked(host).requests_reboot) == (BoardReportKind.NEXT, True)


def test_no_reboot_is_requested_if_reboot_required_flag_exists(
    host: Host, server: ApiServer
) -> None:
    write(host.root, reboot_required_file.FLAG, "*** System restart required ***\n")
    poll_worker.work(host)
    assert not has_called(host, server)


def test_clock_years_ahead_does_not_cause_reboot_request(host: Host, server: ApiServer) -> None:
    remembers(host, flat_replace(WAITING, armed_at="2026-01-01T11:00:00Z"))
    server.date = "Thu, 01 Jan 2026 12:00:00 GMT"
    ahead = replace(host, now=lambda: NOON + timedelta(days=4000))
    poll_worker.work(ahead)
    assert not has_called(host, server)


def test_no_reboot_is_requested_if_candidate_was_armed_in_this_boot(
    host: Host, server: ApiServer
) -> None:
    remembers(host, flat_replace(WAITING, armed_at=host.timestamp()))
    poll_worker.work(host)
    assert not has_called(host, server)


# --- a whole trial ------------------------------------------------------------------------------


def goes_down(host: Host) -> Host:
    """Give the host with a systemd that is told to reboot."""

    def run(argv: Sequence[str], **_: object) -> str:
        assert argv[0] == "systemctl"
        return "12 reboot.target start waiting\n"

    return folder_host(host.path("/"), run=run)


def test_first_node_writes_board_entry_three_times_per_trial(
    host: Host, server: ApiServer
) -> None:
    configure(host, "")
    records.save(host, fleet_records.MEMBERSHIP, BoardMembership(seen=True, has_policies=True))
    remembers(host, flat_replace(WAITING, armed_at=host.timestamp()))
    poll_worker.work(host)
    ask_worker.work(goes_down(host))
    assert said(server) is BoardReportKind.TRYING
    remembers(host, BLESSED)
    poll_worker.work(host)
    assert said(server) is BoardReportKind.SOUND
    assert [x.method for x in server.log if "/configmaps/" in x.path] == ["GET", "PATCH"] * 3


# --- FleetLock ----------------------------------------------------------------------------------


def test_fleetlock_slot_is_released_after_sound_boot_without_using_board(
    host: Host, server: ApiServer
) -> None:
    with LockServer() as lock:
        configure(host, f'[fleet]\nlock = "{lock.url}"')
        lock.holders["default"].add("somebody")
        poll_worker.work(host)  # this boot has no verdict
        assert records.load(host, POLL_STATE, PollState) is None
        ask_worker.work(goes_down(host))
        lock.holders["default"].clear()
        ask_worker.work(goes_down(host))
        assert len(lock.holders["default"]) == 1
        remembers(host, BLESSED)
        poll_worker.work(host)
        assert lock.holders["default"] == set()
    assert looked(host) == PollState(boot=trials.HERE)
    assert [x for x in server.log if "/configmaps/" in x.path] == []


def test_slot_release_fails_without_machine_id(host: Host) -> None:
    configure(host, '[fleet]\nlock = "http://127.0.0.1:1"')
    remembers(host, BLESSED)
    host.path("/etc/machine-id").unlink()
    with pytest.raises(HostError, match="no slot is given back: /etc/machine-id"):
        poll_worker.work(host)
