"""Decides whether the board recalls this node's known-good, and in which order nodes go back.

Reboots that try nothing take turns as a change does, but without a soak: 1, 1, 2, 4, 8, then all.
A node reports them under a part of their own, which concerns no candidate.
"""

from dataclasses import replace
from typing import Final

from trialboot.core.gate.board import (
    ENOUGH,
    Board,
    Candidate,
    Claim,
    Entry,
    Gate,
    Permission,
    Recall,
    Rules,
)
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.probation import why_cannot_recall_now
from trialboot.core.trial.state import Trial
from trialboot.core.words import Answer, Outcome, Said
from trialboot.features.fleet.rules.decision import find_recalled_change_part
from trialboot.features.fleet.rules.evidence import count_distinct_nodes
from trialboot.features.fleet.rules.quorum import why_quorum_waits
from trialboot.features.fleet.rules.settings import matches_recall
from trialboot.features.fleet.rules.waits import FleetWait

TURN_LASTS: Final = 26 * 3600.0
"""Seconds for which the others wait for a node's return: it may be rebooted only at night."""
RETURN_COUNTS: Final = 7 * 86400.0
"""Seconds for which a finished return lets more nodes go at once."""
_RETURN: Final = "return to "


def find_recall_of_known_good(rules: Rules, trial: Trial, claim: Claim | None) -> Recall | None:
    """Return the recall that applies to the known-good; None if none does."""
    good = trial.known_good
    if good is None:
        return None
    tried = claim.candidate.parts if claim and claim.fingerprint == good.fingerprint else ()
    part = find_recalled_change_part(rules, (f"kernel {good.release}", *tried))
    return Recall(fingerprint=good.fingerprint, part=part) if part else None


def why_recall_impossible(trial: Trial, recall: Recall) -> str:
    """Return why a recall cannot take this node off the recalled part; empty if it can."""
    if trial.previous and matches_recall(recall.part, f"kernel {trial.previous.release}"):
        return (
            "the known-good before it has the same kernel"
            if recall.part == f"kernel {trial.previous.release}"
            else "the known-good before it is recalled too"
        )
    return why_cannot_recall_now(trial, recall.fingerprint)


def is_report_on_non_trial_reboot(report: Entry) -> bool:
    """Return whether a report is about a reboot that tries nothing."""
    return any(part.startswith(_RETURN) for part in report.candidate.parts)


def own_report_on_non_trial_reboot(
    board: Board, node: str, trial: Trial, now: Timestamp
) -> Entry | None:
    """Return a node's report on its return, without taking a new turn; None if it has none.

    The turn lasts until the boot after it is sound.
    """
    own = next(
        (each for each in board.reports_by(node) if is_report_on_non_trial_reboot(each)), None
    )
    if own is None or not _is_report_unexpired(own, now):
        return None
    is_sound = trial.judged is not None and trial.judged.outcome is Outcome.SOUND
    if own.said is Said.NEXT and is_sound and trial.running and not trial.wants_reboot:
        return replace(own, said=Said.SOUND, at=now)
    return own


def decide_non_trial_reboot_permission(
    board: Board, node: str, trial: Trial, now: Timestamp, *, control_plane: bool = False
) -> tuple[Permission | None, Entry | None]:
    """Return whether a node may have the reboot that it wants, and a new report that says so."""
    if not trial.wants_reboot or trial.known_good is None:
        return None, None
    if control_plane and (why := why_quorum_waits(board, node)):
        return Permission(answer=Answer.WAIT, why=why), None
    target = Candidate(parts=(f"{_RETURN}{trial.known_good.release}",), like="")
    return _decide_return_turn(board, node, target, now, control_plane=control_plane)


def _decide_return_turn(
    board: Board, node: str, target: Candidate, now: Timestamp, *, control_plane: bool
) -> tuple[Permission, Entry | None]:
    go = Permission(answer=Answer.GO, why="it is this node's turn to reboot")
    own = next(
        (
            e
            for e in board.reports_by(node)
            if is_report_on_non_trial_reboot(e) and e.said is Said.NEXT
        ),
        None,
    )
    if own and _is_report_unexpired(own, now):
        return go, None
    others = [
        e
        for e in board.reports_by_others(node)
        if is_report_on_non_trial_reboot(e) and _is_report_unexpired(e, now)
    ]
    going = [each for each in others if each.said is Said.NEXT]
    back = count_distinct_nodes(
        e for e in others if e.said is Said.SOUND and e.candidate == target
    )
    all_may = back >= ENOUGH or board.rules.gate is Gate.OPEN
    if all_may and not control_plane:  # a control plane node's request must be able to expire
        return go, None
    if not all_may and count_distinct_nodes(going) >= max(1, back):
        return FleetWait.REQUESTED.answer(going[0].node), None
    if own:
        return FleetWait.TURN_UNUSED.answer(), None
    return go, Entry(node=node, said=Said.NEXT, at=now, candidate=target)


def _is_report_unexpired(report: Entry, now: Timestamp) -> bool:
    lasts = TURN_LASTS if report.said is Said.NEXT else RETURN_COUNTS
    return seconds_between(report.at, now) < lasts
