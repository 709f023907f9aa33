"""Implements the plugin's commands. Each returns its screen, or raises `TrialbootError`."""

from collections.abc import Callable, Sequence
from dataclasses import replace
from typing import TypeAlias

from trialboot.core.errors import TrialbootError
from trialboot.core.rollout.board import Board, Gate
from trialboot.core.rollout.board_entries import ControlPlaneTurn, Upgrading
from trialboot.core.status_enums import BoardReportKind
from trialboot.core.update.part import PartKind, kernel_part_without_build, parse_part
from trialboot.features.fleet.format_board_reports import render_board_error_rows
from trialboot.features.fleet.kubectl.access_nodes_and_board import (
    StoredBoard,
    annotate_node,
    patch_board,
    read_events,
    read_nodes,
    read_stored_board,
)
from trialboot.features.fleet.kubectl.explain_blockers import with_explained_blockers
from trialboot.features.fleet.kubectl.package_rows import with_package_failures, with_package_soaks
from trialboot.features.fleet.kubectl.status_headline import (
    format_count,
    format_node_names,
    list_blockers,
)
from trialboot.features.fleet.kubectl.status_screen import MAX_OF_A_STAGE, render_status_screen
from trialboot.features.fleet.kubectl.why_screen import render_why_screen
from trialboot.features.fleet.rules.board.board_format import entry_key
from trialboot.features.fleet.rules.board.board_settings import (
    find_recalled_part,
    parse_board_settings,
    split_recall_setting,
)
from trialboot.features.fleet.rules.overview.node_summary import RETRY_ANNOTATION
from trialboot.features.fleet.rules.overview.parse_node_objects import ParsedNodeObject
from trialboot.features.fleet.rules.overview.rollout_overview import (
    NodeRolloutStatus,
    RolloutStage,
    derive_node_statuses,
    find_unmatched_settings,
    with_node_facts,
)
from trialboot.host.kubernetes.kubectl import Kubectl
from trialboot.report.layout.screen_layout import (
    Block,
    Headline,
    SuggestedCommand,
    Table,
    TextColor,
)

Confirm: TypeAlias = Callable[[Sequence[Block]], None]
"""Shows what will be done, and raises `TrialbootError` unless the user agrees."""


def render_rollout_status(kubectl: Kubectl, *, all_nodes: bool) -> list[Block]:
    """Return the state of the rollout."""
    found, board = _read_statuses_and_board(kubectl)
    shown = [each.node.name for each in found if list_blockers(each)][:MAX_OF_A_STAGE]
    found = [
        with_explained_blockers(kubectl, each) if each.node.name in shown else each
        for each in found
    ]
    return render_status_screen(found, board, kubectl.timestamp(), all_nodes=all_nodes)


def explain_node(kubectl: Kubectl, name: str) -> list[Block]:
    """Return one node's state and its reason."""
    found, board = _read_statuses_and_board(kubectl)
    standing = with_explained_blockers(kubectl, _find_node_status(found, name))
    return render_why_screen(standing, board, read_events(kubectl, name), kubectl.timestamp())


def pause_rollout(kubectl: Kubectl) -> list[Block]:
    """Close the gate."""
    before = _read_board_or_raise(kubectl).board.rules.gate
    board = patch_board(kubectl, {"gate": Gate.CLOSED})
    was = "; the gate was open" if before is Gate.OPEN else ""
    text = f"no trial or automatic upgrade gets a turn, and running ones go on{was}"
    return [
        Headline(TextColor.WARNING, "PAUSED", text),
        Table(render_board_error_rows(board.unread)),
        "",
        SuggestedCommand("kubectl trialboot resume", "To go on:"),
    ]


def resume_rollout(kubectl: Kubectl) -> list[Block]:
    """Make the nodes take turns again."""
    _read_board_or_raise(kubectl)
    board = patch_board(kubectl, {"gate": Gate.ASKS})
    if board.rules.gate is not Gate.ASKS:
        raise TrialbootError(f"a mistake on the board stops all nodes: {'; '.join(board.unread)}")
    return [
        Headline(TextColor.GOOD, "RESUMED", "nodes take turns"),
        Table(render_board_error_rows(board.unread)),
    ]


def request_retry(kubectl: Kubectl, name: str, confirm: Confirm) -> list[Block]:
    """Request `trialboot retry` on a node; of a node that has left, remove the entry."""
    nodes, stored = read_nodes(kubectl), read_stored_board(kubectl)
    board = stored.board if stored else None
    node = next((each for each in nodes if each.name == name), None)
    if stored and entry_key(name) in stored.data and not (node and node.summary):
        confirm([_explain_removal_of_entry(name, node)])
        patch_board(kubectl, {entry_key(name): None}, stored.board.version)
        return [Headline(TextColor.GOOD, "REMOVED", f"no node waits for {name} any more")]
    standing = _find_node_status(derive_node_statuses(nodes, board, kubectl.timestamp()), name)
    summary = standing.node.summary
    if summary is None:
        raise TrialbootError(
            f"{name} has no entry on the rollout board, and is not armed: "
            "run «trialboot retry» there"
        )
    reports = board.reports_by(name) if board else ()
    reasons = dict.fromkeys(filter(None, (summary.failure, *(each.why for each in reports))))
    has_turn = any(isinstance(each, ControlPlaneTurn | Upgrading) for each in reports)
    if not (reasons or has_turn or standing.stage in {RolloutStage.FAILED, RolloutStage.STRANDED}):
        raise TrialbootError(f"nothing has failed on {name}")
    what = f"{name} will withdraw its failures, and each node may try these updates again."
    confirm([what, Table([("reason", reason) for reason in reasons], most=3)])
    annotate_node(kubectl, name, RETRY_ANNOTATION, summary.token)
    text = f"{name} reads this after its next verification, normally within 10 minutes"
    return [Headline(TextColor.GOOD, "REQUESTED", text)]


def _explain_removal_of_entry(name: str, node: ParsedNodeObject | None) -> str:
    """Return the question before an entry is removed whose author cannot be asked to do it."""
    what = "Its entry, with any failure, will be removed."
    if node is None:
        return f"{name} is not in the cluster. {what}"
    return f"{name} does not report as an armed node. {what}"


def recall_update(kubectl: Kubectl, change: str, confirm: Confirm) -> list[Block]:
    """Add an update to the board's recalls."""
    part, stored = _parse_update_part(change), _read_board_or_raise(kubectl)
    if part not in stored.board.rules.recall:
        found = derive_node_statuses(read_nodes(kubectl), stored.board, kubectl.timestamp())
        confirm(_preview_recall(part, found, stored.board))
        _edit_recalls_on_board(kubectl, lambda texts: [*texts, part])
    text = f"no node tries {part}; those that accepted it roll back, and ask for a reboot in turn"
    return [
        Headline(TextColor.WARNING, "RECALLED", text),
        "",
        SuggestedCommand("kubectl trialboot status"),
    ]


def cancel_recall(kubectl: Kubectl, change: str) -> list[Block]:
    """Remove an update from the board's recalls."""
    part = _parse_update_part(change)
    if part not in _read_board_or_raise(kubectl).board.rules.recall:
        raise TrialbootError(f"{part} is not recalled")
    _edit_recalls_on_board(
        kubectl, lambda texts: [text for text in texts if _parse_recall_setting(text) != (part,)]
    )
    text = f"nodes may try {part}; those that rolled back need «kubectl trialboot retry NODE»"
    return [Headline(TextColor.GOOD, "CANCELLED", text)]


def _read_statuses_and_board(kubectl: Kubectl) -> tuple[list[NodeRolloutStatus], Board | None]:
    nodes, stored = read_nodes(kubectl), read_stored_board(kubectl)
    board = stored.board if stored else None
    found = derive_node_statuses(nodes, board, kubectl.timestamp())
    if board:
        board = with_node_facts(board, nodes)
        found = with_package_failures(with_package_soaks(found, board), board, kubectl.timestamp())
        board = replace(board, unread=(*board.unread, *find_unmatched_settings(found, board)))
    return found, board


def _find_node_status(found: Sequence[NodeRolloutStatus], name: str) -> NodeRolloutStatus:
    for standing in found:
        if standing.node.name == name:
            return standing
    raise TrialbootError(f"this cluster has no node «{name}»")


def _read_board_or_raise(kubectl: Kubectl) -> StoredBoard:
    stored = read_stored_board(kubectl)
    if stored is None:
        raise TrialbootError(
            "this cluster has no rollout board: install trialboot's chart, or apply fleet.yaml"
        )
    return stored


def _parse_recall_setting(text: str) -> tuple[str, ...]:
    return parse_board_settings({"recall": text})[0].recall


def _parse_update_part(text: str) -> str:
    """Return one part as the board names it. An invalid one would stop all nodes."""
    parts = _parse_recall_setting(text)
    if len(parts) != 1 or len(split_recall_setting(text)) != 1:
        raise TrialbootError(f"«{text}» is not one update, such as «kernel 6.12.9-amd64»")
    return parts[0]


def _edit_recalls_on_board(kubectl: Kubectl, edit: Callable[[list[str]], list[str]]) -> None:
    """Edit the list of recalls as it is now: nodes may have written while the user was asked."""
    stored = _read_board_or_raise(kubectl)
    texts = edit(split_recall_setting(stored.data.get("recall", "")))
    patch_board(kubectl, {"recall": ", ".join(texts) or None}, stored.board.version)


def _preview_recall(part: str, found: Sequence[NodeRolloutStatus], board: Board) -> list[Block]:
    """Return which nodes a recall concerns, so that a typing error shows."""
    rules = replace(board.rules, recall=(part,))
    having: list[str] = []
    wanting: list[str] = []
    older: list[str] = []
    for each in found:
        node, summary = each.node, each.node.summary
        proven = (e for e in board.reports_by(node.name) if e.kind is BoardReportKind.SOUND)
        last = max(proven, key=lambda e: e.at, default=None)
        kernel = kernel_part_without_build(summary.known_good if summary else node.kernel)
        parts = last.update.parts if last else ()
        others = (one for one in parts if parse_part(one).kind is not PartKind.KERNEL)
        if find_recalled_part(rules, (kernel, *others)):
            (having if summary else older).append(node.name)
        elif find_recalled_part(rules, each.parts):
            (wanting if summary else older).append(node.name)
    rows = {"will roll back": having, "will not try it": wanting, "will ignore this": older}
    table = [
        (what, f"{format_count(len(nodes), 'node')}: {format_node_names(nodes)}")
        for what, nodes in rows.items()
        if nodes
    ]
    return [f"{part} will be recalled.", Table(table) if table else "  No node shows this update."]
