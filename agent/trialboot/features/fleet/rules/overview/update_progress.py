"""Counts how far each update has come, from the stages of the nodes and the board."""

from collections.abc import Sequence
from dataclasses import dataclass

from trialboot.core.grouping import group_by
from trialboot.core.rollout.board import Board, BoardSettings
from trialboot.core.rollout.board_entries import Entry, Rejected, Undecided
from trialboot.core.timestamp import Timestamp
from trialboot.features.fleet.rules.board.board_settings import find_recalled_part
from trialboot.features.fleet.rules.board.evidence_on_update import (
    count_inconclusive_failures,
    is_confirmed_success,
)
from trialboot.features.fleet.rules.overview.rollout_overview import (
    WAITING_STAGES,
    NodeRolloutStatus,
    RolloutStage,
    is_report_about_update,
)


@dataclass(frozen=True, slots=True, kw_only=True)
class UpdateProgress:
    """How far one change has come, as the names of nodes."""

    parts: tuple[str, ...]
    is_recalled: bool
    proven: frozenset[str]
    trying: frozenset[str]
    """Including the nodes in their soak."""
    waiting: frozenset[str]
    failed: frozenset[str]


def summarize_updates(
    found: Sequence[NodeRolloutStatus], board: Board | None, now: Timestamp
) -> list[UpdateProgress]:
    """Return the changes that nodes are busy with, and the last finished one; the newest first."""
    board = board or Board(rules=BoardSettings(), entries=(), version="")
    reported = (
        each for x in board.entries for each in x.all_reports if is_report_about_update(each)
    )
    reports = sorted(reported, key=lambda each: each.at, reverse=True)
    own = (each.parts for each in found if each.stage is not RolloutStage.RECALLED)
    changes = dict.fromkeys(filter(None, (*(each.update.parts for each in reports), *own)))
    reports_on = group_by(reports, lambda each: each.update.parts)
    nodes_with = group_by(found, lambda each: each.parts)
    every = [
        _summarize_update(parts, nodes_with[parts], reports_on[parts], board.rules, now)
        for parts in changes
    ]
    done = [each for each in every if not (each.trying or each.waiting or each.failed)]
    # One that was replaced before it had a result has nothing to show.
    last = [each for each in done if each.proven or each.is_recalled][:1]
    hidden = {each.parts for each in done if each not in last}
    return [each for each in every if each.parts not in hidden]


def _summarize_update(
    parts: tuple[str, ...],
    found: Sequence[NodeRolloutStatus],
    reported: Sequence[Entry],
    rules: BoardSettings,
    now: Timestamp,
) -> UpdateProgress:
    """Count the nodes and the reports that have exactly these parts."""
    stages = {each.node.name: each.stage for each in found}
    proven = {each.node for each in reported if is_confirmed_success(each, rules, now)}
    failed = {
        each.node
        for each in reported
        if isinstance(each, Rejected | Undecided) and count_inconclusive_failures(each) != 1
    }
    failed |= {
        name
        for name, stage in stages.items()
        if stage in {RolloutStage.FAILED, RolloutStage.STRANDED, RolloutStage.ROLLING_BACK}
    }
    waiting = {name for name, stage in stages.items() if stage in WAITING_STAGES}
    idle = {RolloutStage.STEADY, RolloutStage.WORSE, RolloutStage.RECALLED, RolloutStage.GONE}
    busy = {name for name, x in stages.items() if x not in {*idle, RolloutStage.CHECKING}}
    return UpdateProgress(
        parts=parts,
        is_recalled=bool(find_recalled_part(rules, parts)),
        proven=frozenset(proven - busy),
        trying=frozenset(busy - waiting - failed),
        waiting=frozenset(waiting),
        failed=frozenset(failed),
    )
