"""Decides whether a node may try its candidate now.

The seven rules stand in the order of the seven questions in docs/operations/rollout-rules.md.
The first rule that has an answer gives it.
"""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from fnmatch import fnmatchcase
from functools import cached_property

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.board import ENOUGH, Board, BoardSettings, Gate, Permission
from trialboot.core.rollout.board_entries import (
    Entry,
    Failed,
    Passed,
    Proven,
    RebootRequested,
    RehearsalFailed,
    Soaking,
    Stalled,
    Trying,
    Undecided,
)
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board.board_settings import find_recalled_change_part
from trialboot.features.fleet.rules.board.board_without_budget import (
    count_allowed_turns,
    is_budget_unlimited,
)
from trialboot.features.fleet.rules.board.evidence_on_update import (
    ReportsOnUpdate,
    awaits_rollback_for_applications,
    count_distinct_nodes,
    count_inconclusive_failures,
    gather_evidence,
    is_confirmed_success,
    is_entry_about_any_part,
    is_only_firmware,
    is_same_node_group,
    is_unexpired_reboot_request,
    list_tested_parts,
    select_successes_of_healthy_nodes,
)
from trialboot.features.fleet.rules.board.wait_reasons import BoardWaitReason
from trialboot.features.fleet.rules.soaks.bad_soak import BAD_SOAK_LASTS
from trialboot.features.fleet.rules.soaks.failing_volumes import (
    find_node_whose_volumes_hold_drains,
)
from trialboot.features.fleet.rules.trials.failures_that_stop_update import (
    PAUSE,
    find_inconclusive_failures,
    find_reports_that_stop_update,
    will_same_node_retry,
)
from trialboot.features.fleet.rules.trials.new_update_limit import limit_nodes_on_new_update
from trialboot.features.fleet.rules.trials.recall import find_rollbacks_of_broken_nodes
from trialboot.features.fleet.rules.trials.server_majority import wait_for_majority_of_servers
from trialboot.features.fleet.rules.turns.budget import (
    AtRiskReason,
    find_broken_nodes,
    is_node_report_overdue,
)
from trialboot.features.fleet.rules.turns.free_turn import PlaceWait, ask_for_place


@dataclass(frozen=True)
class _Question:
    """The arguments of `decide_permission`, with what the board says about the candidate."""

    board: Board
    node: str
    candidate: BoardUpdate
    now: Timestamp
    late: float
    since: Timestamp
    calls: bool
    control_plane: bool

    @cached_property
    def evidence(self) -> ReportsOnUpdate:
        return gather_evidence(self.board, self.node, self.candidate, self.now, self.late)

    @cached_property
    def doubts(self) -> list[Entry]:
        return find_inconclusive_failures(self.board, self.evidence, self.now)

    @property
    def is_second_trial(self) -> bool:
        return any(inconclusive.node == self.node for inconclusive in self.doubts)

    @property
    def open_inconclusive_failures(self) -> list[Entry]:
        """The inconclusive failures after which the node group has no success under load."""
        last = max((each.at for each in self.evidence.proven if not each.idle), default=NEVER)
        return [each for each in self.doubts if each.at >= last]

    @cached_property
    def place(self) -> PlaceWait:
        others = self.board.reports_by_others(self.node) if self.calls else ()
        first = (each.node for each in others if _has_requested_reboot_first(self, each))
        has_budget = self.board.rules.budget is not None
        return ask_for_place(
            self.board,
            self.node,
            self.now,
            update=self.candidate if has_budget else None,
            is_server=self.control_plane,
            also_at_risk=dict.fromkeys(first if has_budget else (), AtRiskReason.REQUESTED),
        )

    @property
    def failure_limit(self) -> int:
        return self.board.rules.failures if self.evidence.loaded >= ENOUGH else 1


def decide_permission(
    board: Board,
    node: str,
    candidate: BoardUpdate,
    *,
    now: Timestamp,
    late: float = 0.0,
    since: Timestamp = NEVER,
    calls: bool = False,
    control_plane: bool = False,
    reserved: bool = False,
) -> Permission:
    """Answer whether a node may try its candidate, with the reason.

    - `late`: the node follows others with this delay, in seconds. If no success is old enough when
      that time has passed after `since`, it stops waiting for one.
    - `since`: when the candidate was armed on this node.
    - `calls`: the node asks whether to request a reboot, and yields to nodes that did so earlier.
    - `control_plane`: the node lets a worker of its node group go first, and waits for its peers.
    - `reserved`: the node has its turn already. Only a failure or the operator can end that.
    """
    asked = _Question(board, node, candidate, now, late, since, calls, control_plane)
    rules = [_obey_operator, _stop_for_failures, _hold_for_silent_and_unwell_nodes]
    if not reserved:
        rules += [_wait_for_second_trial, _start_singly, _keep_budget, _keep_majority_of_servers]
    answers = (answer for rule in rules for answer in rule(asked))
    permission = next(answers, None) or _grant(asked, reserved=reserved)
    why = asked.place.servers if control_plane and permission.is_granted else ""
    return Permission(answer=BoardAnswer.WAIT, why=why) if why else permission


def _grant(asked: _Question, *, reserved: bool) -> Permission:
    evidence, why = asked.evidence, "this node tries it first"
    if is_budget_unlimited(asked.board.rules, evidence):
        why = f"passed on {evidence.loaded} nodes of this group"
        return Permission(answer=BoardAnswer.GO, why=why)
    if reserved:
        why = "this node has reserved its turn"
    elif evidence.successes:
        why = f"passed on {count_distinct_nodes(evidence.successes)}: this node is next"
    elif asked.doubts:
        why = "this node runs the second trial"
    return Permission(answer=BoardAnswer.GO, why=why, claims=True)


# --- 1. the operator's word comes first ---------------------------------------------------------


def _obey_operator(asked: _Question) -> Iterator[Permission]:
    rules = asked.board.rules
    if part := find_recalled_change_part(rules, asked.candidate.all_parts):
        yield _failed(f"the operator has recalled {part}")
    if isinstance(rules.gate, Unknown):
        yield BoardWaitReason.GATE_UNKNOWN.answer(why=rules.gate.why)
    if rules.gate is Gate.CLOSED:
        yield BoardWaitReason.GATE_CLOSED.answer()
    if rules.gate is Gate.OPEN:
        yield Permission(answer=BoardAnswer.GO, why="the board's gate is open")
    if rules.budget and not rules.budget.amount:
        yield BoardWaitReason.ZERO_BUDGET.answer()


def grant_by_operator_override(permission: Permission) -> Permission:
    """Return the answer for a node that the operator lets go alone: permission in any case.

    If the fleet had refused, the node still reports that it is trying the candidate.
    """
    if permission.is_granted:
        return permission
    why = f"by the operator's decision, although {permission.why}"
    return Permission(answer=BoardAnswer.GO, why=why, claims=True)


# --- 2. a failure stops a change ----------------------------------------------------------------


def _stop_for_failures(asked: _Question) -> Iterator[Permission]:
    for own in asked.board.reports_by(asked.node):
        is_final = isinstance(own, Failed) and own.doubts != 1
        tried = {*own.candidate.parts}
        if is_final and {*asked.candidate.parts} <= tried <= {*asked.candidate.all_parts}:
            yield _failed(f"{_describe_failure(own, 'this node')}; «trialboot retry» forgives it")
    failures = find_reports_that_stop_update(
        asked.board, asked.evidence, asked.candidate, asked.now
    )
    if (count := count_distinct_nodes(failures)) >= asked.failure_limit:
        more = f", and on {count - 1} more" if count > 1 else ""
        yield _failed(f"{_describe_failure(failures[0], failures[0].node)}{more}")


def _failed(why: str) -> Permission:
    return Permission(answer=BoardAnswer.FAILED, why=why)


def _describe_failure(entry: Entry, node: str) -> str:
    match entry:
        case RehearsalFailed():
            what = f"a rehearsal on {node} refused it"
        case Undecided() | Failed(shared=True):
            what = f"its trial on {node} decided nothing"
        case Passed():
            what = f"its first trial was inconclusive on {node}"
        case _:
            what = f"it failed on {node}"
    return f"{what}: {entry.why}" if entry.why else what


# --- 3. a silent or unwell node holds its change ------------------------------------------------


def _hold_for_silent_and_unwell_nodes(asked: _Question) -> Iterator[Permission]:
    others = [each for each in asked.evidence.against if each.node != asked.node]
    stalled = [each for each in others if _is_unwell_in_soak(each)]
    own = asked.board.reports_by(asked.node)
    if any(map(_is_unwell_in_soak, own)):  # it may need the fix
        stalled = [each for each in stalled if not isinstance(each, Proven)]
    elif not any(awaits_rollback_for_applications(asked.board, each) for each in own):
        stalled += asked.evidence.not_back
    if count_distinct_nodes(stalled) >= asked.failure_limit:
        yield _wait_for_node(asked, stalled[0])
    for each in others:
        if is_node_report_overdue(asked.board, each, asked.now):
            yield _wait_for_node(asked, each)
    cures = find_rollbacks_of_broken_nodes(asked.board, asked.node, asked.now)
    if cures and asked.board.rules.budget:
        yield BoardWaitReason.REQUESTED.answer(cures[0].node)
    if node := find_node_whose_volumes_hold_drains(asked.board, asked.now):
        yield BoardWaitReason.VOLUMES.answer(node)


def _is_unwell_in_soak(report: Entry) -> bool:
    """Return whether what fails on a node holds its change."""
    if isinstance(report, Proven):
        return report.unwell and bool(report.why)
    is_soaking = isinstance(report, Soaking) and (report.unwell or bool(report.blamed))
    return is_soaking or isinstance(report, Stalled)


def _wait_for_node(asked: _Question, other: Entry) -> Permission:
    is_overdue = is_node_report_overdue(asked.board, other, asked.now)
    match other:
        case _ if not other.candidate.parts:
            wait = BoardWaitReason.UNREADABLE
        case RebootRequested():
            wait = BoardWaitReason.REQUESTED
        case Trying(why=""):
            wait = BoardWaitReason.NOT_BACK if is_overdue else BoardWaitReason.TRYING
        case Trying():
            wait = BoardWaitReason.FAULT
        case _ if is_overdue:
            wait = BoardWaitReason.SILENT
        case Proven() | Failed() if other.why:
            wait = BoardWaitReason.UNHEALTHY
        case _:
            wait = BoardWaitReason.STALLED if other.why else BoardWaitReason.SOAK
    return wait.answer(other.node, other.why)


# --- 4. an inconclusive failure gets a second trial ---------------------------------------------


def _wait_for_second_trial(asked: _Question) -> Iterator[Permission]:
    doubts = asked.open_inconclusive_failures
    is_outweighed = is_budget_unlimited(asked.board.rules, asked.evidence) and len(doubts) == 1
    for each in () if is_outweighed or asked.is_second_trial else doubts:
        if will_same_node_retry(each, asked.now):
            yield BoardWaitReason.SECOND_TRIAL.answer(each.node, each.why)
        is_recent = each.at and abs(seconds_between(each.at, asked.now)) < PAUSE
        if is_recent and count_inconclusive_failures(each):
            yield BoardWaitReason.PAUSE.answer(each.node, each.why)


# --- 5. a change starts with one node of each node group, and each success lets one more go -----


def _start_singly(asked: _Question) -> Iterator[Permission]:
    board, evidence, candidate = asked.board, asked.evidence, asked.candidate
    if is_budget_unlimited(board.rules, evidence):
        return
    yield from _finish_own_soak(asked)
    times = (asked.since, *(each.at for each in evidence.successes))
    if asked.late and max(seconds_between(at, asked.now) for at in times) < asked.late:
        yield BoardWaitReason.LATE.answer()
    successes = select_successes_of_healthy_nodes(board, evidence.others, asked.now)
    is_in_doubt = bool(asked.open_inconclusive_failures)
    loaded = [each for each in successes if not (each.idle or is_in_doubt)]
    busy = [each for each in evidence.others if _holds_turn(asked, each)]
    for part in candidate.parts:
        trying = [each for each in busy if is_entry_about_any_part(each, (part,))]
        proofs = [each for each in loaded if part in list_tested_parts(each, candidate)]
        alike = [each for each in trying if not proofs or is_same_node_group(each, candidate)]
        if alike and all(each.candidate.like != candidate.like for each in proofs):
            yield _wait_for_node(asked, alike[0])
        turns = count_distinct_nodes(proofs) if board.rules.budget else count_allowed_turns(proofs)
        if evidence.loaded < ENOUGH and count_distinct_nodes(trying) >= max(1, turns):
            yield _wait_for_node(asked, trying[0])
    is_chosen = asked.is_second_trial or is_named_as_canary(board.rules, asked.node)
    if board.rules.first and not (is_chosen or successes):
        yield BoardWaitReason.FIRST.answer(", ".join(board.rules.first))


def _finish_own_soak(asked: _Question) -> Iterator[Permission]:
    """Hold an update that would share the blame of the one that soaks here, or be excused by it.

    That is firmware which was kept apart from a kernel, and any update while a rollback is near.
    """
    longest = asked.board.rules.soak + 2 * BAD_SOAK_LASTS
    for own in (each for each in asked.board.reports_by(asked.node) if isinstance(each, Soaking)):
        may_roll_back = own.blamed and seconds_between(own.at, asked.now) < longest
        if may_roll_back or (is_only_firmware(asked.candidate) and not own.why):
            yield _wait_for_node(asked, own)


def _holds_turn(asked: _Question, other: Entry) -> bool:
    """Return whether another node has yet to show what the change does."""
    board = asked.board
    if other.node in board.nodes.gone:
        return False
    if isinstance(other, Passed):
        return not is_confirmed_success(other, board.rules, asked.now)
    return other.is_under_way or _has_requested_reboot_first(asked, other)


def _has_requested_reboot_first(asked: _Question, other: Entry) -> bool:
    """Return whether this node must not request a reboot because of another node's request."""
    if not (asked.calls and isinstance(other, RebootRequested)) or asked.is_second_trial:
        return False
    is_rival = not other.volunteers and (asked.control_plane or not other.control_plane)
    return is_rival and is_unexpired_reboot_request(other, asked.now)


def is_named_as_canary(rules: BoardSettings, node: str) -> bool:
    """Return whether the setting `first` names a node."""
    return any(fnmatchcase(node, pattern) for pattern in rules.first)


# --- 6. no more nodes are at risk than the budget -----------------------------------------------


def _keep_budget(asked: _Question) -> Iterator[Permission]:
    if why := asked.place.budget:
        is_queued = not find_broken_nodes(asked.board, asked.now)
        yield Permission(answer=BoardAnswer.WAIT, why=why, is_queued=is_queued)
    if asked.board.rules.budget:
        yield from limit_nodes_on_new_update(asked.board, asked.node, asked.candidate, asked.now)


# --- 7. a majority of the control plane goes last -----------------------------------------------


def _keep_majority_of_servers(asked: _Question) -> Iterator[Permission]:
    """Yield a control plane node's wait. `etcd_quorum` also lets them go one at a time."""
    if not asked.control_plane:
        return
    board, evidence = asked.board, asked.evidence
    is_chosen = asked.is_second_trial or is_named_as_canary(board.rules, asked.node)
    worker = find_worker_waiting_for_same_update(evidence.others, asked.candidate, asked.now)
    node_groups = {each.candidate.network_group for each in evidence.successes}
    if worker and not (is_chosen or asked.candidate.network_group in node_groups):
        yield BoardWaitReason.WORKER_FIRST.answer(worker.node)
    yield from wait_for_majority_of_servers(
        board, asked.node, asked.candidate, asked.now, is_chosen=is_chosen
    )


def find_worker_waiting_for_same_update(
    entries: Iterable[Entry], candidate: BoardUpdate, now: Timestamp
) -> Entry | None:
    """Return the entry of a worker with the same network that waits with all these parts."""
    workers = (e for e in entries if isinstance(e, RebootRequested) and not e.control_plane)
    waiting = (e for e in workers if is_unexpired_reboot_request(e, now))
    alike = (e for e in waiting if e.candidate.network_group == candidate.network_group)
    return next((e for e in alike if {*candidate.parts} <= {*e.candidate.parts}), None)
