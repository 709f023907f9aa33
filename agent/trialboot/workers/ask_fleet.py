"""trialboot-ask.service, at shutdown: asks whether this reboot may try the armed update.

It runs after the daemon has stopped, while the network still works. trialboot-take.service reads
the answer and sets the one-shot. Without an answer or a reservation the known-good boots, and the
update waits for another reboot. If this reboot tries the update, the node is cordoned now,
because after the reboot pods would be scheduled before trialboot could cordon it. Any other reboot
is only reported on the rollout board, so that the node counts if it never returns.
"""

import sys
from dataclasses import replace
from functools import partial
from typing import Final

from trialboot.cluster.api import ApiClient
from trialboot.cluster.update_node_object import resolve_node_name
from trialboot.config import Config, is_armed, read_config
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import (
    ClusterAwayError,
    ClusterError,
    HostError,
    StoreError,
    TrialbootError,
)
from trialboot.core.rollout.armed_update import find_armed_update_if_pinned
from trialboot.core.rollout.board import (
    Board,
    LastBoardAnswer,
    LastTakenTurn,
    OneShotAwaitingTurn,
    Permission,
)
from trialboot.core.rollout.board_entries import Entry
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.desired_node_state import (
    DesiredNodeState,
    merge_with_previous_desired_state,
)
from trialboot.core.trial.execution.reboot_cordon import desired_state_before_trial
from trialboot.core.trial.order_of_events import list_past_events
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry
from trialboot.features.fleet import fleetlock_client
from trialboot.features.fleet.board_client import read_board, update_entry_with_retries
from trialboot.features.fleet.read_other_nodes import read_node_facts
from trialboot.features.fleet.rules.board.evidence_on_update import list_reports_on_parts
from trialboot.features.fleet.rules.polls.entry_and_permission import build_entry_for_plain_reboot
from trialboot.features.fleet.rules.polls.poll_and_shutdown_decisions import (
    apply_go_alone,
    collect_own_node_facts,
    decide_shutdown,
    decide_shutdown_without_board,
)
from trialboot.features.fleet.rules.polls.poll_times import LocalFleetState
from trialboot.features.fleet.rules.turns.turn_reservation import (
    RESERVED,
    release_reservation,
    reservation_time_if_still_valid,
    why_stop_requesting_reboots,
)
from trialboot.features.fleet.stored_board_answers import (
    RESERVATION,
    read_armed_update_as_named_on_board,
    read_if_node_is_control_plane,
    read_local_fleet_state,
    read_reservation,
)
from trialboot.host.host import Host
from trialboot.host.output import print_error
from trialboot.package_rollout.failures.package_results import list_past_runs
from trialboot.readers import systemd_startup_state
from trialboot.records import fleet_records, node_object_records, trial_records
from trialboot.records.package_result_records import load_package_facts
from trialboot.snapshot.update_awaiting_turn import is_candidate_waiting, needs_fleet_permission
from trialboot.workers import service
from trialboot.workers.node import work as update_node

_SOCKET_SECONDS: Final = 5.0
"""The timeout of each wait for the API server; the unit's own limit is 45 seconds."""
_OFF: Final = Permission(answer=BoardAnswer.OFF, why="this cluster has no board")


class _UnreachedError(ClusterAwayError):
    """The API server has not answered the first request of this shutdown."""


def work(host: Host) -> None:
    """Prepare the trial of an armed update, or report a reboot that tries nothing."""
    fleet_records.PERMISSION.remove(host)
    _prepare_trial(host)
    asked = fleet_records.PERMISSION.load(host)
    if not isinstance(asked, LastBoardAnswer) or asked.permission.answer in {
        BoardAnswer.WAIT,
        BoardAnswer.FAILED,
    }:
        _report_plain_reboot(host)


def _report_plain_reboot(host: Host) -> None:
    """Write on the board that this node goes down. Nothing may delay a rollback."""
    trial, is_member = (
        trial_records.read_trial(host),
        fleet_records.load_fleet_membership(host).seen,
    )
    if not (is_member and trial.pinned and trial.phase in AT_REST and is_armed(host) is True):
        return
    config = read_config(host)
    if (
        config.fleet.lock
        or not config.node.enabled
        or systemd_startup_state.is_rebooting(host) is not True
    ):
        return
    try:
        with ApiClient(host, config.node.kubeconfig or None, timeout=_SOCKET_SECONDS) as api:
            node = resolve_node_name(api, config.node.name or None)
            if board := read_board(api):
                now = api.server_time()
                decide = partial(build_entry_for_plain_reboot, node=node, trial=trial, now=now)
                update_entry_with_retries(api, board, node, decide)
    except ClusterError as error:
        print_error(f"this reboot is not on the rollout board: {error}")


def _prepare_trial(host: Host) -> None:
    """Request permission for the armed update if this host needs it, and store the answer.

    Then cordon the node, if this reboot tries the update.
    """
    decision = trial_records.read_decision(host)
    armed = find_armed_update_if_pinned(decision) if isinstance(decision, Decision) else None
    if armed is None or not isinstance(decision, Decision) or is_armed(host) is not True:
        return
    if decision.trial.hold:
        return  # the next snapshot would have withdrawn it
    waits = is_candidate_waiting(host, decision.trial)
    if not waits and needs_fleet_permission(host):
        return  # it was booted already, or trialboot-take.service withdraws its one-shot
    rebooting = systemd_startup_state.is_rebooting(host)
    if isinstance(rebooting, Unknown):
        raise HostError(f"no permission is asked for: {rebooting.why}")
    if not rebooting:
        return
    if waits:
        asked = _store_answer_for_later_boots(
            host, decision.trial, armed, _request_permission(host, decision.trial, armed)
        )
        fleet_records.PERMISSION.save(host, asked)
        service.save_if_possible(lambda: fleet_records.LAST_ANSWER.save(host, asked))
        if not asked.permission.is_granted:
            return
    _try_cordon_node(host, desired_state_before_trial(decision.trial, armed, host.timestamp()))


def _try_cordon_node(host: Host, desired: DesiredNodeState) -> None:
    """Cordon the node if the API server answers; the trial requests the cordon again anyway."""
    if not read_config(host).node.enabled:
        return
    before = node_object_records.load_desired_state(host)
    try:
        node_object_records.save_desired_state(
            host,
            merge_with_previous_desired_state(
                before if isinstance(before, DesiredNodeState) else None, desired
            ),
        )
        update_node(host, timeout=_SOCKET_SECONDS)
    except TrialbootError as error:
        print_error(f"the node is cordoned once it runs again: {error}")


def _request_permission(host: Host, trial: Trial, armed: BootSetWithEntry) -> LastBoardAnswer:
    config, update = read_config(host), read_armed_update_as_named_on_board(host, armed)
    asked = LastBoardAnswer(
        at=host.timestamp(),
        permission=_OFF,
        fingerprint=armed.boot_set.fingerprint,
        update=None if isinstance(update, Unknown) else update,
    )
    if not needs_fleet_permission(host):
        return asked
    if isinstance(update, Unknown):
        return replace(asked, permission=Permission(answer=BoardAnswer.WAIT, why=update.why))
    if config.fleet.lock:
        return replace(
            asked,
            permission=apply_go_alone(trial, _request_fleetlock_slot(host, config, trial)),
        )
    turn = LastTakenTurn(fingerprint=armed.boot_set.fingerprint, update=update, at=asked.at)
    known = read_local_fleet_state(host, trial, None)
    reservation = known.reservation
    try:
        asked = _request_turn_on_board(host, config, asked, turn, known)
    except (ClusterError, HostError) as error:
        permission, missed = decide_shutdown_without_board(
            known, armed, str(error), asked.at, is_unreached=isinstance(error, _UnreachedError)
        )
        if missed and missed != reservation:
            service.save_if_possible(lambda: RESERVATION.save(host, missed))
        return replace(asked, permission=permission)
    if reservation and not asked.permission.is_granted:
        service.save_if_possible(lambda: RESERVATION.save(host, release_reservation(reservation)))
    return asked


def _request_fleetlock_slot(host: Host, config: Config, trial: Trial) -> Permission:
    """Ask the FleetLock server for a slot; without an answer, rely on a reserved one."""
    reservation = read_reservation(host, trial)
    if why := why_stop_requesting_reboots(reservation):
        return Permission(answer=BoardAnswer.WAIT, why=why)
    permission = fleetlock_client.request_slot_for_this_host(
        host, config.fleet.lock, config.fleet.group
    )
    if permission.answer is BoardAnswer.AWAY and reservation_time_if_still_valid(
        reservation, host.timestamp()
    ):
        return RESERVED
    if reservation and not permission.is_granted:
        service.save_if_possible(lambda: RESERVATION.save(host, release_reservation(reservation)))
    return permission


def _request_turn_on_board(
    host: Host,
    config: Config,
    asked: LastBoardAnswer,
    turn: LastTakenTurn,
    known: LocalFleetState,
) -> LastBoardAnswer:
    """Decide by the board; if the answer is yes, first record this node's trial on it."""
    answers = []
    with ApiClient(host, config.node.kubeconfig or None, timeout=_SOCKET_SECONDS) as api:
        this = collect_own_node_facts(
            resolve_node_name(api, config.node.name or None),
            known,
            asked.at,
            wanted=turn.update,
            is_control_plane=read_if_node_is_control_plane(host),
            late=config.fleet.late_seconds,
            second_trial=config.boot.second_trial,
        )

        def decide(board: Board) -> Entry | None:
            permission, entry = decide_shutdown(board, this, replace(turn, at=api.server_time()))
            answers.append(permission)
            return entry

        try:
            board = read_board(api)
        except ClusterAwayError as error:
            raise _UnreachedError(str(error)) from error
        board = board and replace(board, nodes=read_node_facts(api, board, this))
        settled = update_entry_with_retries(api, board, this.node, decide) if board else None
    if settled is None:  # only the polls can tell whether that lasts
        raise ClusterAwayError("the board is deleted, and may come back")
    return replace(
        asked,
        permission=answers[-1],
        entries=list_reports_on_parts(settled, turn.update.parts),
    )


def _store_answer_for_later_boots(
    host: Host, trial: Trial, armed: BootSetWithEntry, asked: LastBoardAnswer
) -> LastBoardAnswer:
    """Store what the answer means for later boots. If that fails, there is no permission.

    The update is stored as waiting before the turn is stored, because a permitted update that
    is neither waiting nor running counts as failed.
    """
    membership = fleet_records.load_fleet_membership(host)
    if asked.permission.is_granted and asked.update:
        turn = LastTakenTurn(
            fingerprint=armed.boot_set.fingerprint,
            update=asked.update,
            at=asked.at,
            follows=(*list_past_events(trial), *list_past_runs(load_package_facts(host).results)),
        )
        membership = replace(membership, last_turn=turn)
    try:
        if asked.permission.is_granted:
            waiting = OneShotAwaitingTurn(
                entry=armed.entry, fingerprint=armed.boot_set.fingerprint
            )
            fleet_records.WAITING.save(host, waiting)
            fleet_records.MEMBERSHIP.save_on_disk(host, membership)
    except StoreError as error:
        return replace(asked, permission=Permission(answer=BoardAnswer.WAIT, why=str(error)))
    return asked


if __name__ == "__main__":
    sys.exit(service.run_worker_main("ask-fleet", work))
