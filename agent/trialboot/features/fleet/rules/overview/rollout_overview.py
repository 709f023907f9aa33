"""Derives where each node stands in a rollout, from the Node objects and the board.

A waiting node publishes only what it wants to try. Its answer is computed here, by the rule that
the node applies itself, so it is as current as the board.
"""

from collections.abc import Callable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from trialboot.core.python_compat import TextEnum
from trialboot.core.rollout.board import (
    Board,
    BoardSettings,
    NodeObjectFacts,
    is_soak_confirmation_overdue,
)
from trialboot.core.rollout.board_entries import (
    ANY_UPDATE,
    Broken,
    Entry,
    PackageReport,
    Rebooting,
    RebootRequested,
    Rejected,
    Soaking,
    Stalled,
    Undecided,
    Upgrading,
)
from trialboot.core.status_enums import BoardAnswer, BoardReportKind, Phase
from trialboot.core.timestamp import NEVER, Timestamp, add_seconds, seconds_between
from trialboot.core.trial.desired_node_state import TRIAL_BEGINS
from trialboot.core.trial.execution.reboot_cordon import AHEAD, OBSERVING
from trialboot.core.update.part import kernel_part_without_build
from trialboot.features.fleet.rules.application_comparison import is_comparison_report
from trialboot.features.fleet.rules.board.board_format import NOTE_PREFIX
from trialboot.features.fleet.rules.board.board_settings import find_recalled_part
from trialboot.features.fleet.rules.board.evidence_on_update import (
    is_confirmed_success,
    is_entry_about_any_part,
    is_unexpired_reboot_request,
)
from trialboot.features.fleet.rules.overview.node_summary import NodeSummary
from trialboot.features.fleet.rules.overview.parse_node_objects import ParsedNodeObject
from trialboot.features.fleet.rules.overview.predicted_answers import PredictedAnswers
from trialboot.features.fleet.rules.soaks.bad_soak import BAD_SOAK_LASTS
from trialboot.features.fleet.rules.soaks.soak import describe_soak_trouble
from trialboot.features.fleet.rules.trials.recall import is_report_on_non_trial_reboot
from trialboot.features.fleet.rules.trials.turn_decision import is_named_as_canary
from trialboot.features.fleet.rules.turns.at_risk import OVERDUE
from trialboot.features.fleet.rules.turns.broken_nodes import is_report_on_boot_without_trial
from trialboot.features.fleet.rules.turns.budget import find_nodes_at_risk, is_reboot_overdue
from trialboot.features.fleet.rules.turns.etcd_quorum import is_control_plane_turn


class RolloutStage(TextEnum):
    """Where a node stands, the most urgent first."""

    STRANDED = "stranded"
    BROKEN = "broken"
    """A boot has broken it, and there is no update to roll back."""
    SILENT = "not reporting"
    GONE = "gone"
    """Its Node was deleted before it had a result, which counts as inconclusive."""
    UNSURE = "unsure"
    STALLED = "stalled"
    """It cannot confirm its soak."""
    UNHEALTHY = "unhealthy"
    """Its work fails since its trial, and it has not rolled back yet."""
    ROLLING_BACK = "rolling back"
    """It has given up an update that is not recalled, and waits for its reboot."""
    FAILED = "failed"
    WORSE = "worse"
    """Its last verdict is worse, with no update to blame."""
    PACKAGE_FAILED = "package failed"
    """It still lacks what it has lost with a package run."""
    IN_DOUBT = "inconclusive"
    """Its trial has failed without proof, and will be repeated."""
    TRYING = "trying"
    SOAKING = "soaking"
    UPGRADING = "upgrading"
    """It has its turn for an upgrade of packages."""
    CHECKING = "being checked"
    RECALLED = "recalled"
    BLOCKED = "blocked"
    """Its change has failed on another node, or is recalled."""
    CLEARED = "cleared"
    """Its next reboot tries its update."""
    WAITING = "waiting"
    HELD = "held"
    """Its change is not armed, for a reason on the node."""
    REPAIRED = "repaired"
    """It has recovered from a package run whose failure still stands."""
    STEADY = "steady"
    UNARMED = "not armed"


@dataclass(frozen=True, slots=True, kw_only=True)
class NodeRolloutStatus:
    """A node's stage, with the update that it is about and the reason."""

    node: ParsedNodeObject
    stage: RolloutStage
    parts: tuple[str, ...] = ()
    why: str = ""
    since: Timestamp = NEVER
    find_end: Callable[[], Timestamp] = field(default=lambda: NEVER, compare=False, repr=False)
    """Returns `until`. That takes time, and most screens show it only for a few nodes."""
    is_queued: bool = False
    """As in `Permission`."""

    @property
    def until(self) -> Timestamp:
        """The earliest end of a soak or of a wait; empty if that is not known."""
        return self.find_end()


_BY_REASON: Final = {
    "Stranded": RolloutStage.STRANDED,
    "KnownGoodDamaged": RolloutStage.STRANDED,
    "TrialUnsure": RolloutStage.UNSURE,
    "TrialFailed": RolloutStage.FAILED,
    TRIAL_BEGINS: RolloutStage.TRYING,
    AHEAD: RolloutStage.TRYING,
}
"""The reasons of the Node's condition that name a stage. All releases write them."""
WORSE_REASONS: Final = frozenset({"NetworkWorse", "FaultElsewhere", "RecoveredUnsure"})
WAITING_STAGES: Final = (
    RolloutStage.CLEARED,
    RolloutStage.WAITING,
    RolloutStage.BLOCKED,
    RolloutStage.HELD,
)
_NOT_BACK: Final = "it has not rolled back yet"
_NODE_DELETED: Final = "its Node is deleted: an inconclusive failure, if nodes may read Nodes"


def derive_node_statuses(
    nodes: Sequence[ParsedNodeObject], board: Board | None, now: Timestamp
) -> list[NodeRolloutStatus]:
    """Return each node's standing by name, and that of deleted nodes whose update still waits."""
    board = board and with_node_facts(board, nodes)
    found = [_derive_node_status(node, board, now) for node in nodes]
    found = [*_with_permissions(found, board, now)]
    wanted = frozenset(x for each in found if each.stage in WAITING_STAGES for x in each.parts)
    for name in board.nodes.gone if board else ():
        reported = board.reports_by(name) if board else ()
        turns = (e for e in reported if e.is_under_way or isinstance(e, Soaking))
        if report := next((e for e in turns if is_entry_about_any_part(e, wanted)), None):
            gone, parts = ParsedNodeObject(name=name), report.update.parts
            found.append(
                NodeRolloutStatus(
                    node=gone, stage=RolloutStage.GONE, parts=parts, why=_NODE_DELETED
                )
            )
    return sorted(found, key=lambda each: each.node.name)


def with_node_facts(board: Board, nodes: Sequence[ParsedNodeObject]) -> Board:
    """Return the board with what the Node objects show."""
    servers = [node for node in nodes if node.is_control_plane]
    authors = frozenset(e.node for e in board.entries if not e.node.startswith(NOTE_PREFIX))
    facts = NodeObjectFacts(
        servers=frozenset(node.name for node in servers),
        unready=tuple(node.name for node in servers if not node.is_ready),
        gone=authors - {node.name for node in nodes},
        down=authors & {node.name for node in nodes if not node.is_ready},
        count=len(nodes),
    )
    return replace(board, nodes=facts)


def _with_permissions(
    found: Sequence[NodeRolloutStatus], board: Board | None, now: Timestamp
) -> Iterator[NodeRolloutStatus]:
    """Yield the standings, with the board's answer for each waiting node, in any order."""
    alike: dict[object, list[tuple[NodeRolloutStatus, NodeSummary]]] = {}
    at_risk = find_nodes_at_risk(board, ANY_UPDATE, now) if board else {}
    for each in found:
        node, summary = each.node, each.node.summary
        if each.stage is not RolloutStage.WAITING or summary is None:
            yield each
        elif summary.held or summary.phase is not Phase.ARMED:
            yield replace(each, stage=RolloutStage.HELD, why=summary.held or "it is not armed yet")
        elif board is None or summary.alone:
            yield replace(each, stage=RolloutStage.CLEARED, why="the board has no say")
        elif not summary.parts:
            yield replace(each, why="what it changes is not known yet")
        else:
            key = node.name if node.name in at_risk else _identify_question(node, summary, board)
            alike.setdefault(key, []).append((each, summary))
    if board:
        for group in alike.values():
            answers = PredictedAnswers(board, [(x.node, summary) for x, summary in group], now)
            yield from (_with_answer(each, summary.since, answers) for each, summary in group)


def _identify_question(node: ParsedNodeObject, summary: NodeSummary, board: Board) -> object:
    """Return a value that is equal for nodes which get the same answers.

    A worker's request for a reboot matters only to servers, and to nodes that request one too.
    """
    own = (x for x in board.reports_by(node.name) if not isinstance(x, RebootRequested))
    if node.is_control_plane or any(is_entry_about_any_part(x, summary.parts) for x in own):
        return node.name
    return summary.update, summary.late, is_named_as_canary(board.rules, node.name)


def _with_answer(
    found: NodeRolloutStatus, since: Timestamp, answers: PredictedAnswers
) -> NodeRolloutStatus:
    permission = answers.answer_now(since)
    if permission.is_granted:
        why = "it may take the next turn" if permission.must_report_turn else permission.why
        return replace(found, stage=RolloutStage.CLEARED, why=why)
    if permission.answer is BoardAnswer.FAILED:
        return replace(found, stage=RolloutStage.BLOCKED, why=permission.why)
    find_end = partial(answers.find_end_of_wait, since)
    return replace(found, why=permission.why, find_end=find_end, is_queued=permission.is_queued)


def find_unmatched_settings(found: Sequence[NodeRolloutStatus], board: Board) -> Iterator[str]:
    """Yield a sentence for each item of `first` and `recall` that matches nothing."""
    nodes = [each.node for each in found if each.stage is not RolloutStage.GONE]
    for pattern in board.rules.first:
        if not any(
            is_named_as_canary(BoardSettings(first=(pattern,)), node.name) for node in nodes
        ):
            yield f"first: «{pattern}» matches no node"
    parts = {part for each in board.reports for part in each.update.parts}
    parts |= {part for each in found for part in each.parts}
    parts |= {part for node in nodes if node.summary for part in node.summary.parts}
    parts |= {kernel_part_without_build(node.kernel) for node in nodes}
    for recall in board.rules.recall:
        if not find_recalled_part(BoardSettings(recall=(recall,)), parts):
            yield f"recall: «{recall}» matches no update that a node runs or waits for"


def is_report_about_update(report: Entry) -> bool:
    """Return whether a report is on a trial, and not on a reboot, packages or a comparison."""
    others = (
        is_report_on_non_trial_reboot,
        is_control_plane_turn,
        is_comparison_report,
        is_report_on_boot_without_trial,
    )
    return not (isinstance(report, PackageReport) or any(is_other(report) for is_other in others))


def _derive_node_status(
    node: ParsedNodeObject, board: Board | None, now: Timestamp
) -> NodeRolloutStatus:
    own = board.reports_by(node.name) if board else ()
    reports = sorted(filter(is_report_about_update, own), key=lambda each: each.at, reverse=True)
    if node.summary and node.summary.returns and node.reason not in _BY_REASON:
        return _status_of_returning_node(node, node.summary, board)
    stages = (
        *_status_if_on_trial(node, reports, now),
        *_status_if_broken(node, own, now),
        *_status_if_soaking(node, reports, board.rules if board else BoardSettings(), now),
        *_status_if_upgrading(node, own, now),
    )
    if stages:
        return stages[0]
    if node.summary:
        found = _status_from_summary(node, node.summary, board)
        is_due = node.summary.checking or any(isinstance(each, Rebooting) for each in own)
        is_steady = found.stage is RolloutStage.STEADY
        return replace(found, stage=RolloutStage.CHECKING) if is_due and is_steady else found
    return _status_from_reports(node, reports, now)


def _status_if_broken(
    node: ParsedNodeObject, reports: Sequence[Entry], now: Timestamp
) -> Iterator[NodeRolloutStatus]:
    """Yield the standing of a node that a reboot has broken, or that is not back from one."""
    for report in filter(is_report_on_boot_without_trial, reports):
        found = NodeRolloutStatus(
            node=node, stage=RolloutStage.BROKEN, why=report.why, since=report.at
        )
        if isinstance(report, Broken):
            yield found
        elif not node.is_ready and is_reboot_overdue(report, now):
            yield replace(found, stage=RolloutStage.SILENT, why="it is not back from a reboot")


def _status_if_upgrading(
    node: ParsedNodeObject, reports: Sequence[Entry], now: Timestamp
) -> Iterator[NodeRolloutStatus]:
    for report in (each for each in reports if isinstance(each, Upgrading)):
        found = NodeRolloutStatus(node=node, stage=RolloutStage.UPGRADING, since=report.at)
        if not node.is_ready and is_reboot_overdue(report, now):
            yield replace(found, stage=RolloutStage.SILENT, why="it is not back from its upgrade")
        elif node.reason not in WORSE_REASONS and not _does_failure_come_first(
            node, report, reports
        ):
            yield found


def _does_failure_come_first(
    node: ParsedNodeObject, turn: Entry, reports: Sequence[Entry]
) -> bool:
    """Return whether a failed trial says more about a node than its turn to upgrade.

    It does if it came in that turn, which outlasts the rollback, or if a second trial follows.
    """
    summary = node.summary
    if not summary or not summary.failure or summary.waits:
        return False
    failures = (x for x in filter(is_report_about_update, reports) if isinstance(x, Rejected))
    return summary.in_doubt or any(each.at > turn.at for each in failures)


def _status_of_returning_node(
    node: ParsedNodeObject, summary: NodeSummary, board: Board | None
) -> NodeRolloutStatus:
    """Return the standing of a node that asks for a reboot into its previous known-good."""
    running = (kernel_part_without_build(node.kernel),)
    parts = running if summary.waits else summary.parts or running  # a fix may wait already
    is_recalled = board and find_recalled_part(board.rules, (*parts, *running))
    what = "its drain or reboot has not finished" if node.is_cordoned else "it needs a reboot"
    return NodeRolloutStatus(
        node=node,
        stage=RolloutStage.RECALLED if is_recalled else RolloutStage.ROLLING_BACK,
        parts=parts,
        why=f"{what}: {summary.returns}",
    )


def _status_if_on_trial(
    node: ParsedNodeObject, reports: Sequence[Entry], now: Timestamp
) -> Iterator[NodeRolloutStatus]:
    """Yield the standing of a node that has its turn, is on trial, or has just failed it."""
    turn = next((each for each in reports if each.is_under_way), None)
    stage, summary = _BY_REASON.get(node.reason), node.summary
    has_open_turn = turn is not None and not (summary and summary.failure)
    if stage is None and not has_open_turn:
        return
    if stage is RolloutStage.FAILED and summary and summary.in_doubt:
        stage = RolloutStage.IN_DOUBT
    about = turn or next((each for each in reports if each.kind is BoardReportKind.WORSE), None)
    parts = about.update.parts if about and (turn or stage is not RolloutStage.TRYING) else ()
    found = NodeRolloutStatus(
        node=node,
        stage=stage or RolloutStage.TRYING,
        parts=(summary and summary.parts) or parts,
        why=node.message
        if stage not in {None, RolloutStage.TRYING}
        else _describe_rollout_turn(turn, stage),
        since=turn.at if turn else NEVER,
    )
    is_overdue = not node.is_ready and seconds_between(found.since, now) >= OVERDUE
    if found.stage is RolloutStage.TRYING and is_overdue:
        found = replace(found, stage=RolloutStage.SILENT, why="it is not back from its trial")
    yield found


def _describe_rollout_turn(turn: Entry | None, stage: RolloutStage | None) -> str:
    return (turn and turn.why) or ("" if stage else "it has its turn")


def _status_if_soaking(
    node: ParsedNodeObject, reports: Sequence[Entry], rules: BoardSettings, now: Timestamp
) -> Iterator[NodeRolloutStatus]:
    """Yield the standing of a node whose success does not count yet."""
    for report in reports:
        trouble = describe_soak_trouble(report)
        if report.kind is not BoardReportKind.SOUND or (
            is_confirmed_success(report, rules, now) and not trouble
        ):
            continue
        soak = NodeRolloutStatus(node=node, stage=RolloutStage.SOAKING, parts=report.update.parts)
        end = add_seconds(report.at, rules.soak)
        goes_back = isinstance(report, Stalled) and not report.relapsed
        patience = BAD_SOAK_LASTS + OVERDUE if goes_back else 0
        if not node.is_ready or is_soak_confirmation_overdue(report, rules.soak, now):
            yield replace(
                soak,
                stage=RolloutStage.SILENT,
                why="it has not confirmed its soak",
                since=min(end, now),
            )
        elif find_recalled_part(rules, soak.parts):
            yield replace(soak, stage=RolloutStage.RECALLED, why=_NOT_BACK)
        elif (
            isinstance(report, Soaking)
            and report.why
            and seconds_between(report.at, now) >= rules.soak + patience
        ):
            yield replace(soak, stage=RolloutStage.STALLED, why=report.why)
        elif trouble:
            yield replace(soak, stage=RolloutStage.UNHEALTHY, why=trouble)
        elif report.why:
            yield replace(soak, why=report.why)
        else:
            yield replace(soak, find_end=partial(add_seconds, report.at, rules.soak))


def _status_from_summary(
    node: ParsedNodeObject, summary: NodeSummary, board: Board | None
) -> NodeRolloutStatus:
    """Return the standing of a node at rest."""
    release = (kernel_part_without_build(summary.release),) if summary.release else ()
    found = NodeRolloutStatus(node=node, stage=RolloutStage.STEADY, parts=summary.parts or release)
    good = (kernel_part_without_build(summary.known_good),)
    recalled = find_recalled_part(board.rules, good) if board else ""
    if summary.failure and not summary.waits:
        is_recalled = board is not None and find_recalled_part(board.rules, found.parts)
        if is_recalled:
            return replace(found, why="it has rolled back from a recalled update")
        stage = RolloutStage.IN_DOUBT if summary.in_doubt else RolloutStage.FAILED
        return replace(found, stage=stage, why=summary.failure)
    if recalled:
        return replace(found, stage=RolloutStage.RECALLED, parts=(recalled,), why=_NOT_BACK)
    if node.reason in WORSE_REASONS:
        return replace(found, stage=RolloutStage.WORSE, why=node.message)
    return replace(found, stage=RolloutStage.WAITING) if summary.waits else found


def _status_from_reports(
    node: ParsedNodeObject, reports: Sequence[Entry], now: Timestamp
) -> NodeRolloutStatus:
    """Return the standing of a node without a summary, from its newest report."""
    found = NodeRolloutStatus(node=node, stage=RolloutStage.STEADY)
    if node.reason in {"", OBSERVING}:
        return replace(found, stage=RolloutStage.UNARMED)
    if node.reason in WORSE_REASONS:
        return replace(found, stage=RolloutStage.WORSE, why=node.message)
    for last in reports[:1]:
        about = replace(found, parts=last.update.parts)
        if isinstance(last, Rejected | Undecided):
            return replace(about, stage=RolloutStage.FAILED, why=last.why)
        if is_unexpired_reboot_request(last, now):
            return replace(about, stage=RolloutStage.CLEARED, why="it has requested its reboot")
    return found
