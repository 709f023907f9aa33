"""Lays out `kubectl trialboot why NODE`: one node's state, its reason, and what to do."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from trialboot.core.rollout.board import Board, Gate, LastBoardAnswer, Permission
from trialboot.core.rollout.board_entries import Failed, PackagesFailed, Undecided
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.text.pod_quotes import drop_quotes
from trialboot.core.timestamp import Timestamp, format_short_time
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.features.fleet.format_board_reports import (
    format_change,
    render_board_error_rows,
    render_reports_table,
)
from trialboot.features.fleet.kubectl.loss_rows import advise_on_harmless_losses
from trialboot.features.fleet.kubectl.second_trial_rows import advise_on_inconclusive_trials
from trialboot.features.fleet.kubectl.status_screen import (
    TONES,
    advise_on_blocked_drain,
    advise_on_cni_upgrade,
    format_stage_details,
)
from trialboot.features.fleet.rules.board.evidence_on_update import list_reports_on_parts
from trialboot.features.fleet.rules.overview.parse_node_objects import ParsedNodeObject
from trialboot.features.fleet.rules.overview.rollout_overview import (
    NodeRolloutStatus,
    RolloutStage,
)
from trialboot.report.layout.screen_layout import Block, Headline, SuggestedCommand, Table
from trialboot.report.rows.waiting_package_rows import join_names
from trialboot.report.to_json.board_answer_json import fleet_answer_to_json

MAX_EVENTS: Final = 5
_ON_THE_NODE: Final = (
    RolloutStage.STRANDED,
    RolloutStage.BROKEN,
    RolloutStage.UNSURE,
    RolloutStage.WORSE,
    RolloutStage.PACKAGE_FAILED,
    RolloutStage.HELD,
    RolloutStage.UNHEALTHY,
    RolloutStage.ROLLING_BACK,
)
_HAS_ITS_OWN_ADVICE: Final = (*_ON_THE_NODE, RolloutStage.SILENT, RolloutStage.GONE)
"""The stages in which a failure of packages adds no command."""


def render_why_screen(
    standing: NodeRolloutStatus,
    board: Board | None,
    events: Sequence[Mapping[str, Any]],
    now: Timestamp,
) -> list[Block]:
    """Return the screen. `events` are trialboot's Event objects for this node."""
    node, stage = standing.node, standing.stage
    detail = format_stage_details(standing, now)
    reports = board.reports_by(node.name) if board else ()
    failures = [x for x in reports if isinstance(x, PackagesFailed) and x.is_unhealthy]
    rows = (
        ("running", node.kernel),
        ("known-good", node.summary.known_good if node.summary else ""),
        ("update", format_change(standing.parts)),
        *(("suspects", join_names(each.suspects, 16)) for each in failures),
        ("Node", "" if stage is RolloutStage.GONE else _describe_node(node)),
        ("condition", node.reason and f"{node.reason}: {node.message}"),
    )
    return [
        Headline(TONES[stage], stage.upper(), f"{node.name}: {detail}" if detail else node.name),
        "",
        Table([row for row in rows if row[1]], most=6),
        *advise_on_cni_upgrade([standing], board),
        "",
        *(_render_update_reports(standing, board, now) if board and standing.parts else ()),
        "",
        *_render_events(events),
        "",
        Table(render_board_error_rows(board.unread if board else ())),
        "",
        *advise_on_inconclusive_trials([standing]),
        *advise_on_harmless_losses([standing]),
        *([*advise_on_blocked_drain([standing])] or [_suggested_command(standing, board)]),
        _suggest_why_on_node(node) if failures and stage not in _HAS_ITS_OWN_ADVICE else "",
    ]


def _suggest_why_on_node(node: ParsedNodeObject) -> Block:
    return SuggestedCommand("trialboot why", f"On {node.name}, run:")


def _describe_node(node: ParsedNodeObject) -> str:
    facts = (
        "Ready" if node.is_ready else "not Ready",
        "cordoned" if node.is_cordoned else "",
        "control plane" if node.is_control_plane else "",
    )
    return ", ".join(filter(None, facts))


def _render_update_reports(
    standing: NodeRolloutStatus, board: Board, now: Timestamp
) -> list[Block]:
    """Return the reports of all nodes on this node's change, as the node itself shows them."""
    summary = standing.node.summary
    asked = LastBoardAnswer(
        at=now,
        permission=Permission(answer=BoardAnswer.WAIT, why=standing.why),
        update=BoardUpdate(parts=standing.parts, node_group=summary.node_group if summary else ""),
        entries=list_reports_on_parts(board, standing.parts),
        soak=board.rules.soak,
    )
    fleet = fleet_answer_to_json(asked)
    return render_reports_table(fleet) if fleet and asked.entries else []


def _render_events(events: Sequence[Mapping[str, Any]]) -> list[Block]:
    found = sorted(
        tuple(str(event.get(key) or "") for key in ("lastTimestamp", "reason", "message"))
        for event in events
    )
    rows = [(format_short_time(at), why, drop_quotes(x)) for at, why, x in found[-MAX_EVENTS:]]
    return [Table(rows, ("TIME", "EVENT", ""), most=3)] if rows else []


def _suggested_command(standing: NodeRolloutStatus, board: Board | None) -> Block:
    node, stage = standing.node, standing.stage
    retry = f"kubectl trialboot retry {node.name}"
    reports = board.reports_by(node.name) if board else ()
    has_left_failure = stage is RolloutStage.UNARMED and any(each.why for each in reports)
    if stage is RolloutStage.GONE or has_left_failure:
        return SuggestedCommand(retry, "If the update was not to blame:")
    if stage is RolloutStage.FAILED and not node.is_retry_requested:
        label = "If the update was not to blame"
        if any(isinstance(each, Failed | Undecided) and each.shared for each in reports):
            label = "No further trial follows by itself. Once the fault is repaired"
        if node.summary:
            return SuggestedCommand(retry, f"{label}:")
        return SuggestedCommand("sudo trialboot retry", f"{label}, on {node.name}:")
    if stage in _ON_THE_NODE:
        return _suggest_why_on_node(node)
    if stage is RolloutStage.WAITING and board and board.rules.gate is Gate.CLOSED:
        return SuggestedCommand("kubectl trialboot resume")
    showing = {
        RolloutStage.SILENT: f"kubectl describe node {node.name}",
        RolloutStage.STALLED: f"kubectl describe node {node.name}",
        RolloutStage.REPAIRED: "kubectl trialboot status",
    }
    return SuggestedCommand(showing[stage]) if stage in showing else ""
