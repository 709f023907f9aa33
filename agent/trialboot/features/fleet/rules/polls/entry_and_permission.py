"""Decides what a poll of the board means for this node: its entry, and its permission."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial
from itertools import filterfalse

from trialboot.core.basic_host_facts import BootId, Unknown
from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board import (
    Board,
    BoardUpdate,
    LastBoardAnswer,
    LastTakenTurn,
    NodeObjectFacts,
    Permission,
)
from trialboot.core.rollout.board_entries import (
    ApplicationComparisonReport,
    Entry,
    Passed,
    Proven,
    RebootRequested,
    RollbackRequested,
    Trying,
    list_reports,
)
from trialboot.core.rollout.may_reboot import list_cluster_holds
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.trial.state import Trial, is_exempt_from_permission
from trialboot.features.fleet.rules.application_comparison import (
    build_comparison_report,
    is_comparison_report,
)
from trialboot.features.fleet.rules.board.board_format import NOTE_PREFIX
from trialboot.features.fleet.rules.board.evidence_on_update import gather_evidence
from trialboot.features.fleet.rules.entries.board_entry import build_own_entry
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.packages.package_soak import (
    are_new_pods_awaited,
    is_reboot_wanted_for_new_pods,
    with_notes_on_packages,
)
from trialboot.features.fleet.rules.packages.package_turns import (
    ask_for_reboot,
    must_reserve_for_packages,
)
from trialboot.features.fleet.rules.polls.poll_state import (
    CONTROL_PLANE_ROLE,
    WORKER_ROLE,
    PollState,
    build_entry_ignoring_other_nodes,
)
from trialboot.features.fleet.rules.trials.failed_firmware import list_firmware_failures
from trialboot.features.fleet.rules.trials.recall import (
    decide_non_trial_reboot_permission,
    is_report_on_non_trial_reboot,
)
from trialboot.features.fleet.rules.trials.turn_decision import (
    decide_permission,
    find_worker_waiting_for_same_update,
)
from trialboot.features.fleet.rules.turns.at_risk import OVERDUE
from trialboot.features.fleet.rules.turns.broken_nodes import (
    build_boot_reports,
    is_broken,
    is_report_on_boot_without_trial,
)
from trialboot.features.fleet.rules.turns.budget import find_broken_nodes, is_reboot_overdue
from trialboot.features.fleet.rules.turns.etcd_quorum import (
    is_control_plane_turn,
    keep_control_plane_turn,
    new_control_plane_turn,
)
from trialboot.features.fleet.rules.turns.storage import is_leaving


@dataclass(frozen=True, slots=True, kw_only=True)
class PollDecision(LastBoardAnswer):
    """What follows from the board: the answer, and what the node has to do."""

    at: Timestamp = NEVER
    entry: Entry | None
    """This node's entry. It is written before anything else is done."""
    requests_reboot: bool = False
    """As in `PollState`."""


def without_stale_running_boot_set(trial: Trial, boot: BootId) -> Trial:
    """Return the trial, without `running` and verdict if the trial has not seen this boot yet."""
    return trial if trial.boot == boot else replace(trial, running=None, judged=None, passed=())


def must_list_nodes(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether an answer depends on which Nodes are there and Ready.

    At rest that is rare: only living nodes can clear firmware that has failed, or be broken.
    """
    others = board.reports_by_others(this.node)
    if isinstance(this.wanted, BoardUpdate):
        return any(not isinstance(each, RebootRequested) for each in others)
    at_risk = (e for e in others if not isinstance(e, RebootRequested | Proven))
    is_in_use = not all(map(is_comparison_report, at_risk))
    if this.packages.request or (this.packages.results.unbooted and is_in_use):
        return True
    if any(e.is_proven and e.works_on for e in list_firmware_failures(board, this.node, now)):
        return True
    return any(is_broken(each) or is_reboot_overdue(each, now) for each in others)


def derive_node_facts(
    board: Board, this: OwnNodeFacts, ready: Mapping[str, bool], now: Timestamp
) -> NodeObjectFacts:
    """Return what a list of Nodes says about the board's authors. It may lack the newest Nodes.

    To a worker that repeats no trial (`boot.second_trial`), a deleted node stays silent.
    """
    others = [
        e for e in board.entries if e.node != this.node and not e.node.startswith(NOTE_PREFIX)
    ]
    gone = frozenset(
        entry.node
        for entry in (others if this.second_trial or this.is_control_plane else ())
        if entry.node not in ready
        and (entry.is_blank or seconds_between(entry.at, now) >= OVERDUE)
    )
    down = frozenset(entry.node for entry in others if not ready.get(entry.node)) - gone
    return NodeObjectFacts(gone=gone, down=down, count=len(ready))


def decide_entry_and_permission(
    board: Board, this: OwnNodeFacts, *, now: Timestamp
) -> PollDecision:
    """Return the entry that a node must write, and whether a reboot would try its update."""
    turn_wait, package = ask_for_reboot(board, this, now)
    why = turn_wait.storage or (package.why if package else "")
    if why:  # it asks for nothing, because the node that it waits for may need the turn
        this = replace(this, needs_reboot_request=False, reserved=NEVER, is_undrainable=True)
    notes = with_notes_on_packages(build_comparison_report(board, this, now), board, this, now)
    result = _decide_trial_permission(board, this, notes, now)
    settled, is_server = _with_own_failures(board, this, result.entry), bool(this.is_control_plane)
    turn, report = decide_non_trial_reboot_permission(
        settled, this.node, this.trial, now, control_plane=is_server
    )
    entry = result.entry
    if report:
        entry = _with_report_replaced(entry, report, is_report_on_non_trial_reboot)
    if not notes.is_empty:
        entry = _with_report_replaced(entry, notes, is_comparison_report)
    if this.is_undrainable:  # no other node must wait for its reboot
        entry = _with_report_replaced(
            entry, None, lambda e: isinstance(e, RebootRequested | RollbackRequested)
        )
    result = replace(
        result,
        entry=entry,
        return_turn=turn,
        quorum_waits=turn_wait.servers,
        tests_new_pods=is_reboot_wanted_for_new_pods(board, this, now),
    )
    if turn_wait.budget and find_broken_nodes(board, now) and not _has_turn(this, result):
        result = replace(result, reboot_waits=turn_wait.budget)
    if why:
        result = replace(result, storage_waits=turn_wait.storage, package_wait=package)
        result = _as_refused(result, this, why)
    result = _with_quorum_turn(result, board, this, now) if this.is_control_plane else result
    return _with_reboot_announced(result, board, this, now)


def _as_refused(result: PollDecision, this: OwnNodeFacts, why: str) -> PollDecision:
    """Return a result without the permissions that it had for a trial or a rollback."""
    wait = Permission(answer=BoardAnswer.WAIT, why=why)
    if find_armed_update(this.trial) and result.permission.is_granted:
        result = replace(result, permission=wait)
    turn = result.return_turn
    return replace(result, return_turn=wait) if turn and turn.is_granted else result


def _with_reboot_announced(
    result: PollDecision, board: Board, this: OwnNodeFacts, now: Timestamp
) -> PollDecision:
    """Confirm a reboot that may follow. Report it if the node has replicas or new packages."""
    if not this.is_about_to_reboot or not _may_reboot_follow(result, this.trial):
        return result
    settled = board.with_entry(this.node, result.entry)
    is_told = any(isinstance(e, Trying) and is_leaving(e) for e in settled.reports_by(this.node))
    if not is_told and (this.has_replicas or must_reserve_for_packages(board, this, now)):
        entry = build_entry_for_plain_reboot(settled, this.node, this.trial, now)
        result = replace(result, entry=entry)
    return replace(result, reserved_at=now)


def _may_reboot_follow(result: PollDecision, trial: Trial) -> bool:
    """Return whether the cluster lets a node reboot, with its update or without it.

    A failed update holds no reboot that a package asks for. No update holds a broken node, or the
    test of new pods, for which the other nodes wait.
    """
    if any(list_cluster_holds(trial, result)):
        return False
    if result.return_turn:
        return result.return_turn.is_granted
    awaits_turn = result.permission.answer is BoardAnswer.WAIT and not result.tests_new_pods
    return not awaits_turn or is_exempt_from_permission(trial) or bool(trial.broken)


def _has_turn(this: OwnNodeFacts, result: PollDecision) -> bool:
    """Return whether a node has its turn already, or needs none."""
    turn = result.return_turn or (result.permission if find_armed_update(this.trial) else None)
    is_exempt = is_exempt_from_permission(this.trial) or this.trial.broken
    return bool(is_exempt or (turn and turn.is_granted))


def build_entry_for_plain_reboot(
    board: Board, node: str, trial: Trial, now: Timestamp
) -> Entry | None:
    """Return a node's entry while it goes down for a reboot that is no trial."""
    rest = (each for each in board.reports_by(node) if not is_report_on_boot_without_trial(each))
    reports = build_boot_reports(board, node, trial, now, goes_down=True)
    return merge_reports_into_entry(*reports, *rest)


def _with_own_failures(board: Board, this: OwnNodeFacts, entry: Entry | None) -> Board:
    """Return the board with a node's new reports, but its turn for a rollback as it was."""
    if not this.trial.wants_reboot:
        return board
    turn = next(filter(is_report_on_non_trial_reboot, board.reports_by(this.node)), None)
    entry = _with_report_replaced(entry, turn, is_report_on_non_trial_reboot)
    return board.with_entry(this.node, entry)


def _with_quorum_turn(
    result: PollDecision, board: Board, this: OwnNodeFacts, now: Timestamp
) -> PollDecision:
    """Add the control plane's turn to the entry of a node that takes or keeps it."""
    returns = result.return_turn is not None and result.return_turn.is_granted
    asks_for_reboot = (result.requests_reboot or returns) and not this.is_undrainable
    is_due = asks_for_reboot or bool(this.reserved)
    turn = (
        new_control_plane_turn(this.node, this.trial, now)
        if this.is_about_to_reboot and _may_reboot_follow(result, this.trial)
        else keep_control_plane_turn(board, this.node, this.trial, now, is_due=is_due)
    )
    entry = _with_report_replaced(result.entry, turn, is_control_plane_turn)
    return replace(result, entry=entry)


def _decide_trial_permission(
    board: Board, this: OwnNodeFacts, notes: ApplicationComparisonReport, now: Timestamp
) -> PollDecision:
    node, wanted, entry = this.node, this.wanted, build_own_entry(board, this, now=now)
    if find_armed_update(this.trial) is None:
        permission = Permission(answer=BoardAnswer.GO, why="no change waits here")
        return PollDecision(entry=entry, permission=permission)
    if isinstance(wanted, Unknown):
        permission = Permission(answer=BoardAnswer.WAIT, why=wanted.why)
        return PollDecision(entry=entry, permission=permission)
    # Withdrawn reports must not block this node, but its own volumes do.
    told = _with_report_replaced(entry, notes, is_comparison_report) if notes.unmounted else entry
    settled = board.with_entry(node, told)
    may = partial(
        decide_permission,
        settled,
        node,
        wanted,
        now=now,
        late=this.late,
        since=this.since,
        control_plane=bool(this.is_control_plane),
        reserved=bool(this.reserved),
    )
    permission = may()
    if permission.is_granted and this.why_no_more_reboots:
        permission = Permission(answer=BoardAnswer.WAIT, why=this.why_no_more_reboots)
    result = PollDecision(entry=entry, permission=permission)
    # Nothing rebooted this node in time, so other nodes may request their reboots first.
    had_its_turn = _find_reboot_request(board.entry_for_node(node)) != _find_reboot_request(entry)
    can_request = this.needs_reboot_request and permission.is_granted and not had_its_turn
    if can_request and (turn := may(requests_reboot=True)).is_granted:
        return _with_reboot_request(
            result, this, wanted, now, must_report_turn=turn.must_report_turn
        )
    return _update_offer_to_go_first(result, settled, this, wanted, now)


def _is_reboot_request(report: Entry) -> bool:
    return isinstance(report, RebootRequested)


def _find_reboot_request(entry: Entry | None) -> Entry | None:
    """Return the reboot request in a node's entry; None if there is none."""
    requests = (each for each in list_reports(entry) if isinstance(each, RebootRequested))
    return next((each for each in requests if not each.is_offer), None)


def _with_report_replaced(
    entry: Entry | None, report: Entry | None, replaces: Callable[[Entry], bool]
) -> Entry | None:
    """Return an entry without the reports that `replaces` selects, and with a new one if given."""
    return merge_reports_into_entry(report, *filterfalse(replaces, list_reports(entry)))


def _with_reboot_request(
    result: PollDecision,
    this: OwnNodeFacts,
    wanted: BoardUpdate,
    now: Timestamp,
    *,
    must_report_turn: bool,
) -> PollDecision:
    """Return the result for a node that requests its reboot. Other nodes see that, and wait."""
    entry = result.entry
    if entry and entry.is_under_way:  # the reboot has begun
        return result
    if (
        not must_report_turn and not this.is_control_plane
    ):  # the control plane's turn ends with the request
        return replace(result, requests_reboot=True)
    before = _find_reboot_request(entry)
    request = RebootRequested(
        node=this.node,
        at=before.at if before else now,
        update=wanted,
        control_plane=bool(this.is_control_plane),
    )
    entry = _with_report_replaced(entry, request, _is_reboot_request)
    return replace(result, entry=entry, requests_reboot=True)


def _update_offer_to_go_first(
    result: PollDecision, board: Board, this: OwnNodeFacts, wanted: BoardUpdate, now: Timestamp
) -> PollDecision:
    """Report one worker of each node group as able to go first, so the control plane waits."""
    entry, node = result.entry, this.node
    if _find_reboot_request(entry):
        return result
    proven = gather_evidence(board, node, wanted, now).proven
    own = find_worker_waiting_for_same_update(list_reports(entry), wanted, now)
    is_ready = result.permission.must_report_turn and this.is_control_plane is False
    is_leaving = entry is not None and entry.is_under_way
    other = find_worker_waiting_for_same_update(board.reports_by_others(node), wanted, now)
    report = None
    is_offer_needed = not (proven or other)
    if is_ready and is_offer_needed and not is_leaving:
        report = own or RebootRequested(node=node, at=now, update=wanted, is_offer=True)
    elif not any(map(_is_reboot_request, list_reports(entry))):
        return result
    return replace(result, entry=_with_report_replaced(entry, report, _is_reboot_request))


def build_state_for_next_poll(
    board: Board, this: OwnNodeFacts, result: PollDecision, *, boot: BootId, now: Timestamp
) -> PollState:
    """Return the state to store for the next poll, once this poll's entry is written."""
    role = {True: CONTROL_PLANE_ROLE, False: WORKER_ROLE, None: ""}[this.is_control_plane]
    soak = board.rules.soak
    last = PollState(
        boot=boot,
        entry=result.entry,
        soak=soak,
        requests_reboot=result.requests_reboot,
        role=role,
        forgotten=this.forgotten,
    )
    entry = build_entry_ignoring_other_nodes(last, replace(this, observed=None), now)
    last_turn, written = this.last_turn, list_reports(result.entry)
    if entry and last_turn:
        entry = merge_reports_into_entry(
            *(_backdate_unreported_success(last_turn, each, written) for each in entry.all_reports)
        )
    return replace(
        last,
        entry=entry,
        has_quorum_turn=any(map(is_control_plane_turn, written)),
        awaits_new_pods=are_new_pods_awaited(board, this, now),
    )


def _backdate_unreported_success(
    last_turn: LastTakenTurn, report: Entry, written: Sequence[Entry]
) -> Entry:
    """Date a success that is not on the board from its permission: nobody waits for it."""
    is_new = isinstance(report, Passed) and report not in written
    return report.as_kind(Proven, at=last_turn.at) if is_new else report
