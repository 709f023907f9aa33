"""Derives a node's reports on packages, and finds the failures that concern a version."""

from collections.abc import Collection, Iterable, Iterator
from typing import Final

from trialboot.core.remembered_pods import digest_text
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import (
    PACKAGES,
    UPGRADE,
    PackageReport,
    PackagesFailed,
    Passed,
    Upgrading,
)
from trialboot.core.rollout.package_results import PackageFacts, PackageFailure, with_retry
from trialboot.core.safe_text import shorten_text
from trialboot.core.trial.state import Trial

_ROOM: Final = 600
"""The bytes of a report for its versions. Nodes that get the same upgrade match on any of them."""
_LONGEST_WHY: Final = 160


def build_package_reports(node: str, facts: PackageFacts, trial: Trial) -> Iterator[PackageReport]:
    """Yield a node's turn for an upgrade, and its failures that no retry has withdrawn."""
    if turn := facts.turn:
        named = _fit(dict.fromkeys((*turn.new, *turn.plan)))
        is_whole = bool(turn.plan) and len(named) == len(turn.plan)
        yield Upgrading(
            node=node, at=turn.at, candidate=UPGRADE, suspects=named, complete=is_whole
        )
    for failure in with_retry(facts.results, trial).failures:
        yield build_report_on_failure(node, failure)


def build_report_on_failure(node: str, failure: PackageFailure) -> PackagesFailed:
    """Return a failure as the board has it. It asks other nodes only what they could excuse."""
    named, is_of_applications = _fit(failure.suspects), failure.is_of_applications
    is_open = bool(failure.losses) and (is_of_applications or not failure.is_certain)
    # A reboot adds nothing to what a run has done at once, and an outage hits several nodes.
    is_over = failure.in_doubt and not failure.followed_boot
    return PackagesFailed(
        node=node,
        at=failure.at,
        candidate=PACKAGES,
        why=shorten_text(failure.why, _LONGEST_WHY),
        suspects=named,
        complete=failure.is_complete and len(named) == len(failure.suspects),
        doubts=int(failure.in_doubt),
        unwell=bool(failure.losses),
        serves=bool(failure.losses) and not failure.stops_work,
        applications=is_of_applications,
        failing=failure.digests if is_open or failure.in_doubt else (),
        blamed=failure.digests
        if is_of_applications and failure.is_certain and not is_over
        else (),
    )


def digest_version(version: str) -> str:
    """Return a package version in a few characters, so that there is room for many."""
    return digest_text(version)[:6]


def _fit(versions: Iterable[str]) -> tuple[str, ...]:
    """Return as many of the first versions as fit, in the order in which the board is read."""
    kept, room = [], _ROOM
    for version in versions:
        room -= len(version) + len('"",')
        kept += [version] if room >= 0 else []
    return tuple(sorted(kept))


def list_package_failures(board: Board) -> list[PackagesFailed]:
    """Return all failures of packages. A Node deleted in its turn is an inconclusive one."""
    return [
        each
        if isinstance(each, PackagesFailed)
        else each.as_kind(PackagesFailed, doubts=1, why="its Node was deleted in its turn")
        for each in board.reports
        if isinstance(each, PackagesFailed)
        or (isinstance(each, Upgrading) and _was_deleted_in_turn(board, each))
    ]


def _was_deleted_in_turn(board: Board, turn: Upgrading) -> bool:
    """Return whether a deletion counts against a turn. After a trial it counts against that."""
    return turn.node in board.nodes.gone and not any(
        isinstance(each, Passed) and each.at > turn.at for each in board.reports_by(turn.node)
    )


def find_failures_by_version(
    board: Board, versions: Iterable[str]
) -> dict[str, list[PackagesFailed]]:
    """Return those of the versions that are suspects, each with its failures."""
    failures = list_package_failures(board)
    found = {version: [x for x in failures if version in x.suspects] for version in versions}
    return {version: some for version, some in found.items() if some}


def is_version_stopped(failures: Collection[PackagesFailed]) -> bool:
    """Return whether these failures of a version stop it: a conclusive one, or any two."""
    return len(failures) > 1 or any(not each.doubts for each in failures)
