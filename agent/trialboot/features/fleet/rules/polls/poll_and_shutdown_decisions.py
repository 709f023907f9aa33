"""Holds all that the two fleet workers decide between reading the board and writing it."""

from dataclasses import dataclass, replace

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.moment import Moment
from trialboot.core.record_codec import convert_dataclass
from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board import Board, LastBoardAnswer, LastTakenTurn, Permission, Recall
from trialboot.core.rollout.board_entries import Entry, PackageReport, Passed, Soaking
from trialboot.core.rollout.may_reboot import list_cluster_holds
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.trial.order_of_events import has_come_after
from trialboot.core.trial.queries.wait_sentences import describe_reason_against_reboot
from trialboot.core.trial.state import Trial, is_exempt_from_permission
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.application_comparison import (
    compare_with_nodes_without_update,
    is_last_update_long_settled,
    list_applications_explained_by_packages,
    without_hold_of_lone_application,
)
from trialboot.features.fleet.rules.board.board_memory import (
    BoardMemory,
    remember_board,
    with_remembered_reports,
)
from trialboot.features.fleet.rules.board.evidence_on_update import list_reports_on_parts
from trialboot.features.fleet.rules.entries.board_entry import (
    build_entry_for_permitted_trial,
    build_own_entry,
)
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts, find_watched_update
from trialboot.features.fleet.rules.packages.package_reports import build_package_reports
from trialboot.features.fleet.rules.packages.package_soak import follow_packages
from trialboot.features.fleet.rules.packages.package_turns import decide_upgrade
from trialboot.features.fleet.rules.polls.entry_and_permission import (
    build_state_for_next_poll,
    decide_entry_and_permission,
)
from trialboot.features.fleet.rules.polls.poll_orders import PollOrders
from trialboot.features.fleet.rules.polls.poll_state import PollState
from trialboot.features.fleet.rules.polls.poll_times import LocalFleetState
from trialboot.features.fleet.rules.soaks.bad_soak import (
    why_bad_soak_rolls_back,
    why_idle_node_rolls_back_too,
    why_reset_in_soak_rolls_back,
)
from trialboot.features.fleet.rules.soaks.soak import SoakObservation, describe_soak_trouble
from trialboot.features.fleet.rules.trials.recall import find_recall_of_known_good
from trialboot.features.fleet.rules.trials.turn_decision import grant_by_operator_override
from trialboot.features.fleet.rules.turns.turn_reservation import (
    RESERVED,
    TurnReservation,
    count_shutdown_without_board_answer,
    expects_no_fleet_answer_at_shutdown,
    is_second_trial_armed,
    reservation_time_if_still_valid,
    update_reservation,
    why_stop_requesting_reboots,
)
from trialboot.package_rollout.failures.failure_states import APPLICATIONS_FAIL
from trialboot.package_rollout.failures.forgotten_failures import (
    find_unknown_reports,
    keep_forgotten_failures,
)
from trialboot.package_rollout.turn.upgrade_turn import SoakProgress, UpgradeTurn, with_orders


@dataclass(frozen=True, slots=True, kw_only=True)
class PollResult:
    """What one poll writes on the board, and then stores."""

    entry: Entry | None
    asked: LastBoardAnswer
    orders: PollOrders
    poll_state: PollState
    reservation: TurnReservation | None


def collect_own_node_facts(
    node: str,
    known: LocalFleetState,
    clock: Timestamp,
    *,
    wanted: BoardUpdate | Unknown,
    is_control_plane: bool | None,
    late: float = 0.0,
    second_trial: bool = True,
) -> OwnNodeFacts:
    """Return what a node's records mean for the board. `clock` is its own time."""
    return OwnNodeFacts(
        node=node,
        trial=known.trial,
        last_turn=known.membership.last_turn,
        wanted=wanted,
        refused=known.refused,
        since=known.trial.armed_at,
        late=late,
        second_trial=second_trial,
        is_control_plane=is_control_plane,
        reserved=reservation_time_if_still_valid(known.reservation, clock),
        why_no_more_reboots=why_stop_requesting_reboots(known.reservation),
        last=known.last.entry if known.last else None,
        last_poll_boot=known.last.boot if known.last else "",
        forgotten=known.last.forgotten if known.last else None,
        packages=known.packages,
        memory=known.last.board if known.last else BoardMemory(),
    )


def with_board_memory(
    board: Board, this: OwnNodeFacts, now: Moment | None
) -> tuple[Board, OwnNodeFacts]:
    """Return the board with what it has lost, and the facts of a node that has read it.

    A failure that a restore brings back is none that a reboot has erased.
    """
    is_armed = this.trial.is_of_armed_host
    memory = remember_board(this.memory, board, this.node, is_armed=is_armed, now=now)
    boot = "" if memory.awaits_reports else this.last_poll_boot
    board = with_remembered_reports(board, memory, this.node)
    return board, replace(this, memory=memory, last_poll_boot=boot)


def must_request_reboot(
    this: OwnNodeFacts, held: TurnReservation | None, *, was_missed: bool
) -> bool:
    """Return whether an update needs a reboot that no package will ask for."""
    is_futile = expects_no_fleet_answer_at_shutdown(
        held, control_plane=bool(this.is_control_plane)
    )
    return not is_futile and (was_missed or is_second_trial_armed(this.trial))


def must_read_pods_for_soak(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether a poll needs this node's pods, because it soaks or watches an update."""
    after = board.with_entry(this.node, build_own_entry(board, this, now=now))
    successes = _list_successes(after, this.node, find_watched_update(after, this))
    return any(board.rules.soak or isinstance(each, Soaking) for each in successes)


def has_soaked(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether this node has run the watched update in service for the time of a soak."""
    last = _list_successes(board, this.node, find_watched_update(board, this))
    return any(e.boot and seconds_between(e.at, now) >= board.rules.soak for e in last)


def is_soak_new(board: Board, node: str, last_turn: LastTakenTurn | None) -> bool:
    """Return whether a node has yet to report that its last trial has passed."""
    return not _list_successes(board, node, last_turn)


def _list_successes(board: Board, node: str, last_turn: LastTakenTurn | None) -> list[Passed]:
    own = (each for each in board.reports_by(node) if isinstance(each, Passed))
    return [each for each in own if last_turn and each.update == last_turn.update]


def decide_poll(
    board: Board,
    this: OwnNodeFacts,
    held: TurnReservation | None,
    *,
    renews: bool,
    boot: BootId,
    clock: Timestamp,
    now: Timestamp,
) -> PollResult:
    """Decide a poll. With `renews` it reserves the turn. `now` is the API server's time."""
    trial, armed = this.trial, find_armed_update(this.trial)
    interrupted = why_reset_in_soak_rolls_back(
        board, this.node, trial, this.reset, second_trial=this.second_trial
    )
    # After a reset its report stays, so that each poll finds this until the daemon has acted.
    seen = None if interrupted else this.observed
    this = _with_soak_compared(board, _with_forgotten_failures(board, this, boot), seen, now)
    turn = this.packages.turn
    this, finding = follow_packages(board, this, clock=clock, now=now)
    soak = _find_soak_progress(turn, this.packages.turn)
    if finding:  # it counts in this poll's own answers
        this = _with_soak_compared(board, this, seen, now)
        rest = (e for e in board.reports_by(this.node) if not isinstance(e, PackageReport))
        own = build_package_reports(board, this.node, this.packages, trial)
        board = board.with_entry(
            this.node, merge_reports_into_entry(*own, *this.forgotten_reports, *rest)
        )
    grant, upgrade_wait = decide_upgrade(board, this, clock=clock, now=now)
    packages = replace(this.packages, turn=with_orders(turn, soak, grant))
    this = replace(this, packages=packages)
    found = decide_entry_and_permission(board, this, now=now)
    renews = renews and not this.is_storage_unread
    if renews or this.reserved:
        reserved = clock if renews else this.reserved
        is_given = armed and found.permission.is_granted
        this = replace(this, reserved=reserved if is_given else NEVER, is_about_to_reboot=renews)
        found = decide_entry_and_permission(board, this, now=now)
    settled, subject = board.with_entry(this.node, found.entry), _select_subject(this)
    recall = find_recall_of_known_good(board.rules, trial, this.last_turn) or interrupted
    recall = recall or _why_soak_rolls_back(settled, this, now)
    reported = (each.reported for each in (this.observed, this.upgraded) if each)
    of_update = _find_trouble_of_update(settled, this)
    trouble = find_own_soak_trouble(settled, this)
    asked = replace(
        convert_dataclass(found, LastBoardAnswer),
        at=clock,
        fingerprint=armed.boot_set.fingerprint if armed else None,
        update=subject,
        entries=list_reports_on_parts(settled, subject.parts) if subject else (),
        soak=board.rules.soak,
        mistakes=board.unread,
        reserved_at=clock if found.reserved_at else this.reserved,
        control_plane=bool(this.is_control_plane),
        storage_unknown=this.volumes.why if isinstance(this.volumes, Unknown) else "",
        is_storage_unread=this.is_storage_unread,
        has_replicas=this.has_replicas,
        upgrade_wait=upgrade_wait,
        upgrade_asked_at=packages.request.at if packages.request else NEVER,
        soak_trouble=trouble,
        is_trouble_of_packages=trouble != of_update,
        failing_applications=next(filter(None, reported), ()),
    )
    return PollResult(
        entry=found.entry,
        asked=asked,
        orders=PollOrders(recall=recall, finding=finding, soak=soak, grant=grant),
        poll_state=build_state_for_next_poll(settled, this, found, boot=boot, now=now),
        reservation=update_reservation(held, trial, this.reserved),
    )


def _find_soak_progress(
    before: UpgradeTurn | None, after: UpgradeTurn | None
) -> SoakProgress | None:
    if before is None or after == before:
        return None
    return SoakProgress(versions=before.new, report=after.soak if after else None)


def _with_forgotten_failures(board: Board, this: OwnNodeFacts, boot: BootId) -> OwnNodeFacts:
    """Add the failures that a boot has erased, and drop those that the node has found again."""
    own = () if this.last_poll_boot in {"", boot} else board.reports_by(this.node)
    reports = (*this.forgotten_reports, *find_unknown_reports(own, this.last))
    failures = this.packages.results.failures
    return replace(this, forgotten=keep_forgotten_failures(reports, failures, this.trial))


def _with_soak_compared(
    board: Board, this: OwnNodeFacts, observed: SoakObservation | None, now: Timestamp
) -> OwnNodeFacts:
    """Add what a node has seen in its soak, with what other nodes say of its failures."""
    watched = find_watched_update(board, this)
    if not (observed and watched):
        return replace(this, observed=observed)
    explained = list_applications_explained_by_packages(board, this, watched, observed)
    is_stale = watched != this.last_turn or is_last_update_long_settled(board, this, now)
    seen = compare_with_nodes_without_update(
        board, this, watched.update, observed, is_past_stale=is_stale, explained=explained
    )
    if has_come_after(watched, this.trial.forgiven_at):  # then they are only reported
        seen = replace(observed, reported=seen.reported, failing=seen.failing)
    return replace(this, observed=without_hold_of_lone_application(seen) if is_stale else seen)


def _why_soak_rolls_back(board: Board, this: OwnNodeFacts, now: Timestamp) -> Recall | None:
    """Return why a node gives its update up, for its own bad soak or for another node's."""
    node, trial = this.node, this.trial
    own = why_bad_soak_rolls_back(board, node, trial, now, second_trial=this.second_trial)
    return own or why_idle_node_rolls_back_too(board, node, trial, this.observed, now)


def find_own_soak_trouble(board: Board, this: OwnNodeFacts) -> str:
    """Return `LastBoardAnswer.soak_trouble`: what holds this node's update, or its packages."""
    failures = (x for x in this.packages.results.failures if x.state in APPLICATIONS_FAIL)
    return _find_trouble_of_update(board, this) or next((each.why for each in failures), "")


def _find_trouble_of_update(board: Board, this: OwnNodeFacts) -> str:
    watched = find_watched_update(board, this)
    tried = watched.update if watched else None
    reports = (each for each in board.reports_by(this.node) if each.update == tried)
    trouble = next(filter(None, map(describe_soak_trouble, reports)), "")
    if trouble and this.observed:  # the board has no names before the soak ends
        return this.observed.trouble or this.observed.risk or trouble
    return trouble


def _select_subject(this: OwnNodeFacts) -> BoardUpdate | None:
    """Return the update to report on: the armed one, the refused one, or the last tried."""
    if find_armed_update(this.trial) is None:
        last = this.refused or this.last_turn
        return last.update if last else None
    return this.wanted if isinstance(this.wanted, BoardUpdate) else None


def decide_shutdown(
    board: Board, this: OwnNodeFacts, turn: LastTakenTurn
) -> tuple[Permission, Entry | None]:
    """Return the answer for a reboot at the turn's time, and the entry to write before it."""
    written = board.entry_for_node(this.node)
    board, this = with_board_memory(board, this, None)
    found = decide_entry_and_permission(board, this, now=turn.at)
    permission, hold = found.permission, next(list_cluster_holds(this.trial, found), None)
    if hold and permission.is_granted:
        permission = Permission(answer=BoardAnswer.WAIT, why=describe_reason_against_reboot(hold))
    permission = apply_go_alone(this.trial, permission)
    if permission.must_report_turn or (this.is_control_plane and permission.is_granted):
        return permission, build_entry_for_permitted_trial(board, this, turn)
    return permission, written


def decide_shutdown_without_board(
    known: LocalFleetState,
    armed: BootSetWithEntry,
    why: str,
    clock: Timestamp,
    *,
    is_unreached: bool,
) -> tuple[Permission, TurnReservation | None]:
    """Return the answer for a reboot that could not use the board, and its reservation."""
    held = known.reservation
    if reservation_time_if_still_valid(held, clock):
        return RESERVED, held
    if is_unreached and known.asked and known.asked.permission.is_granted:
        held = count_shutdown_without_board_answer(held, known.trial, armed, clock)
    return apply_go_alone(known.trial, Permission(answer=BoardAnswer.AWAY, why=why)), held


def apply_go_alone(trial: Trial, permission: Permission) -> Permission:
    """Return the effective answer: the operator's `go-alone` overrules the fleet."""
    is_exempt = is_exempt_from_permission(trial)
    return grant_by_operator_override(permission) if is_exempt else permission
