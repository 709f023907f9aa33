"""Lists the firmware and microcode that the board stops, so that kernels can go without them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.grouping import group_by
from trialboot.core.rollout.board import ENOUGH, Board
from trialboot.core.rollout.board_entries import Entry, Failed, Proven
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.held_back_firmware import FirmwareFailure
from trialboot.core.update.firmware_parts import (
    select_firmware_parts,
    stands_for_many_firmware_files,
)
from trialboot.core.update.part import PartKind, select_parts
from trialboot.features.fleet.rules.board.evidence_on_update import (
    count_distinct_nodes,
    find_kernel_release,
    is_final_failure,
    is_only_firmware,
    is_same_node_group,
    list_reports_on_parts,
    select_successes_of_healthy_nodes,
)
from trialboot.features.fleet.rules.board.reported_suspects import list_suspect_firmware
from trialboot.features.fleet.rules.turns.at_risk import is_node_report_overdue

_OPERATOR: Final = "the operator's word"


def list_firmware_failures(board: Board, node: str, now: Timestamp) -> tuple[FirmwareFailure, ...]:
    """Return the failures and silences of other nodes that had such parts, and recalled parts."""
    unproven = (each for each in board.reports if not isinstance(each, Proven))
    named = {part for each in unproven for part in each.update.parts}
    recalls = (
        FirmwareFailure(parts=(), recall=words, is_proven=True, release="", node=_OPERATOR)
        for words in select_firmware_parts(board.rules.recall)
    )
    reports = list_reports_on_parts(board, select_firmware_parts(named))
    others = (each for each in reports if each.node != node and each.update.parts)
    troubles = [
        each
        for each in others
        if (isinstance(each, Failed) and not each.shared)
        or is_node_report_overdue(board, each, now)
    ]
    # Hundreds of nodes may report the same, and each description takes a pass over the board.
    alike = {_identify_trouble(each): each for each in troubles}
    described = {key: _describe_failure(board, x, reports, now) for key, x in alike.items()}
    return (*(replace(described[_identify_trouble(x)], node=x.node) for x in troubles), *recalls)


def _identify_trouble(report: Entry) -> object:
    """Return all that `_describe_failure` reads of a report, but for its node."""
    return report.update, is_final_failure(report), isinstance(report, Failed) and report.contents


def _describe_failure(
    board: Board, report: Entry, reports: Sequence[Entry], now: Timestamp
) -> FirmwareFailure:
    suspects = list_suspect_firmware(report)
    same = [each for each in reports if {*suspects} <= {*each.update.parts}]
    node_groups = {*_find_cleared_node_groups(board, report, same, now)}
    passed = {x for e in board.reports if isinstance(e, Proven) for x in e.update.parts}
    works_with = (
        (node_group, part)
        for part in filter(stands_for_many_firmware_files, passed)
        for node_group in _find_cleared_node_groups(
            board, report, (*same, *list_reports_on_parts(board, (part,))), now
        )
        if node_group not in node_groups
    )
    return FirmwareFailure(
        parts=suspects,
        is_proven=is_final_failure(report) and is_only_firmware(report.update),
        release=find_kernel_release(report.update),
        contents=report.contents if isinstance(report, Failed) else (),
        node=report.node,
        works_on=tuple(sorted(node_groups)),
        works_with=tuple(sorted(works_with)),
    )


def _find_cleared_node_groups(
    board: Board, report: Entry, same: Sequence[Entry], now: Timestamp
) -> Iterator[str]:
    """Yield the node groups whose successes with the same firmware outweigh a report."""
    has_files = select_parts(report.update.parts, PartKind.FIRMWARE)
    loaded = (each for each in same if each.update.loads_firmware or not has_files)
    successes = [e for e in select_successes_of_healthy_nodes(board, loaded, now) if not e.idle]
    is_rare = count_distinct_nodes(filter(is_final_failure, same)) < board.rules.failures
    for node_group, some in group_by(successes, lambda each: each.update.node_group).items():
        count = count_distinct_nodes(some)
        if not is_same_node_group(report, some[0].update) or (is_rare and count >= ENOUGH):
            yield node_group
