"""Decides when a node gives an update up because of a soak, and who rolls back first.

The drain of a broken node moves its pods to the emptiest node, which is usually the one that got
the update after it. So a node without load rolls back too, and does so first.
"""

from collections.abc import Callable
from functools import cache, partial
from typing import Final

from trialboot.core.rollout.board import Board, Recall
from trialboot.core.rollout.board_entries import (
    Entry,
    Failed,
    Passed,
    Proven,
    Soaking,
    Stalled,
    Trying,
)
from trialboot.core.status_enums import Outcome, short_fingerprint
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.how_boots_ended import BootEnd
from trialboot.core.trial.state import Trial, usable_previous_known_good
from trialboot.features.fleet.rules.board.board_format import boot_id_on_board
from trialboot.features.fleet.rules.board.evidence_on_update import (
    gather_evidence,
    is_entry_about_any_part,
)
from trialboot.features.fleet.rules.soaks.soak import SoakObservation
from trialboot.features.fleet.rules.turns.budget import budget_size

BAD_SOAK_LASTS: Final = 1800.0
"""Seconds of trouble after which a soaking node goes back; one more soak if that is less."""
FOLLOWER_WAIT: Final = 1200.0
"""Seconds in which a node without load is expected to ask for its rollback: two of its polls."""


def why_bad_soak_rolls_back(
    board: Board, node: str, trial: Trial, now: Timestamp, *, second_trial: bool
) -> Recall | None:
    """Return why a node whose soak stays bad goes back; None if it stays.

    Trouble with what had worked on the update, or a verdict that is only unsure, is too little to
    blame it. Crashes are left to the probation. A worse verdict counts only if it begins during a
    soak, or while the node still waits for its usual applications.
    """
    good, soak, verdict = trial.known_good, board.rules.soak, trial.judged
    if not (good and soak):
        return None
    if verdict is None or verdict.outcome is Outcome.UNSURE:
        return None
    own = _find_report_on_known_good(board, node, trial)
    match own:
        case Stalled(relapsed=False):
            begins, is_first = soak, not own.inconclusive_at
        case Trying() if own.why and verdict.outcome is Outcome.WORSE:
            begins, is_first = 0.0, not own.inconclusive_at
        case Failed() if verdict.outcome is Outcome.WORSE:
            begins, is_first = 0.0, own.inconclusive_count == 1
        case _:
            return None
    if seconds_between(own.at, now) - begins < min(soak, BAD_SOAK_LASTS):
        return None
    in_doubt = is_first and second_trial
    return Recall(fingerprint=good.fingerprint, part="", trouble=own.why, in_doubt=in_doubt)


def why_reset_in_soak_rolls_back(
    board: Board, node: str, trial: Trial, reset: BootEnd | None, *, second_trial: bool
) -> Recall | None:
    """Return why a node that was reset in its soak goes back; None if it was not.

    It gives the update up at once, because it may soon hang again. The first time is inconclusive:
    a power cut looks the same, and an old entry may only mean that the API server was away.
    """
    good, soak = trial.known_good, board.rules.soak
    if not (good and soak and usable_previous_known_good(trial)):
        return None
    if reset is None or reset.is_crash:
        return None
    own = _find_report_on_known_good(board, node, trial)
    if not isinstance(own, Trying | Soaking) or (isinstance(own, Stalled) and own.relapsed):
        return None
    boot = own.boot if isinstance(own, Soaking) else ""
    is_earlier = boot != boot_id_on_board(trial) if boot else own.at < reset.at
    if not is_earlier or reset.release != good.release:
        return None
    why = "the node went down without a shutdown: a hang or a power cut"
    in_doubt = second_trial and not own.inconclusive_at
    return Recall(fingerprint=good.fingerprint, part="", trouble=why, in_doubt=in_doubt)


def why_idle_node_rolls_back_too(
    board: Board, node: str, trial: Trial, seen: SoakObservation | None, now: Timestamp
) -> Recall | None:
    """Return why a node without load goes back with a broken one; None if it stays."""
    good, own = trial.known_good, _find_report_on_known_good(board, node, trial)
    lacks_load = seen and seen.missing_work
    if not (good and own and lacks_load):
        return None
    list_idle = partial(_list_last_idle_nodes, board)
    for other in board.reports_by_others(node):
        if isinstance(other, Failed) and _may_follow(board, own, other, now, list_idle):
            why = f"applications fail on {other.node}, whose drain would move them here"
            return Recall(fingerprint=good.fingerprint, part="", trouble=why, in_doubt=True)
    return None


def find_idle_node_about_to_roll_back(board: Board, own: Failed, now: Timestamp) -> str:
    """Return a node that may be about to ask for its rollback before a broken one; or empty."""
    if seconds_between(own.at, now) >= min(FOLLOWER_WAIT, 2 * board.rules.soak):
        return ""
    list_idle = cache(partial(_list_last_idle_nodes, board))
    for other in board.reports_by_others(own.node):
        has_followed = isinstance(other, Failed) and other.is_unhealthy and not other.blamed
        if has_followed or _may_follow(board, other, own, now, list_idle):
            return other.node
    return ""


def _may_follow(
    board: Board,
    report: Entry,
    broken: Failed,
    now: Timestamp,
    list_idle: Callable[[Failed], list[str]],
) -> bool:
    """Return whether a node goes back with a broken one, provided that it has no load.

    A second trial is not given up for another node's first, or this could repeat.
    """
    has_broken_applications = broken.is_unhealthy and broken.blamed
    if not (has_broken_applications and isinstance(report, Passed)) or report.blamed:
        return False
    is_second_trial = report.inconclusive_at and broken.inconclusive_count == 1
    if is_second_trial or not is_entry_about_any_part(broken, report.update.parts):
        return False
    # A soak that began after the failure had permission in spite of it.
    if seconds_between(broken.at, report.since or report.at) >= FOLLOWER_WAIT:
        return False
    if not (isinstance(report, Soaking) or report.node in list_idle(broken)):
        return False
    against = gather_evidence(board, report.node, report.update, now).against
    return any(each.node == broken.node for each in against)


def _list_last_idle_nodes(board: Board, broken: Failed) -> list[str]:
    """Return the nodes without load that may go back: with the broken one, the budget at most."""
    same = (e for e in board.reports if is_entry_about_any_part(e, broken.update.parts))
    reports = sorted(same, key=lambda each: each.at, reverse=True)
    gone_back = sum(isinstance(each, Failed) and each.at >= broken.at for each in reports)
    idle = [each.node for each in reports if isinstance(each, Proven) and each.lacks_usual_work]
    return idle[: max(0, budget_size(board) - gone_back)]


def _find_report_on_known_good(board: Board, node: str, trial: Trial) -> Entry | None:
    digits = trial.known_good and short_fingerprint(trial.known_good.fingerprint)
    return next((each for each in board.reports_by(node) if each.boot_set == digits), None)
