"""Lists the firmware and microcode that the board stops, so that kernels can go without them."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from trialboot.core.gate.board import ENOUGH, Board
from trialboot.core.gate.entries import Entry, Failed, Proven
from trialboot.core.nextboot.firmware_parts import select_firmware_parts
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.held_firmware import FirmwareFailure
from trialboot.features.fleet.rules.budget import is_silent
from trialboot.features.fleet.rules.evidence import (
    count_distinct_nodes,
    find_kernel_release,
    is_final_failure,
    is_only_firmware,
    is_same_cohort,
    reports_for_change_parts,
    select_living_successes,
)
from trialboot.features.fleet.rules.settings import find_recalled_change_part


def list_firmware_failures(board: Board, node: str, now: Timestamp) -> tuple[FirmwareFailure, ...]:
    """Return the failures and silences of other nodes that had such parts, and recalled parts."""
    named = {
        part
        for report in board.reports
        if board.rules.recall or not isinstance(report, Proven)
        for part in report.candidate.parts
    }
    parts = sorted(select_firmware_parts(named))
    recalls = (
        FirmwareFailure(parts=(part,), is_proven=True, release="", node="the operator's word")
        for part in parts
        if find_recalled_change_part(board.rules, (part,))
    )
    reports = reports_for_change_parts(board, parts)
    troubles = (
        each
        for each in reports
        if (not each.shared if isinstance(each, Failed) else is_silent(board, each, now))
    )
    others = (each for each in troubles if each.node != node and each.candidate.parts)
    return (*(_describe_failure(board, each, reports, now) for each in others), *recalls)


def _describe_failure(
    board: Board, report: Entry, reports: Sequence[Entry], now: Timestamp
) -> FirmwareFailure:
    failure = FirmwareFailure(
        parts=select_firmware_parts(report.candidate.parts),
        is_proven=is_final_failure(report) and is_only_firmware(report.candidate),
        release=find_kernel_release(report.candidate),
        contents=report.contents if isinstance(report, Failed) else (),
    )
    same = [each for each in reports if {*failure.parts} <= {*each.candidate.parts}]
    cohorts = _find_cleared_cohorts(board, report, same, now)
    return replace(failure, node=report.node, works_on=tuple(sorted(cohorts)))


def _find_cleared_cohorts(
    board: Board, report: Entry, same: Sequence[Entry], now: Timestamp
) -> Iterator[str]:
    """Yield the cohorts whose successes with the same firmware outweigh a report."""
    successes = [each for each in select_living_successes(board, same, now) if not each.idle]
    is_rare = count_distinct_nodes(filter(is_final_failure, same)) < board.rules.failures
    for like, candidate in {each.candidate.like: each.candidate for each in successes}.items():
        count = count_distinct_nodes(each for each in successes if each.candidate.like == like)
        if not is_same_cohort(report, candidate) or (is_rare and count >= ENOUGH):
            yield like
