"""Compares the applications that fail under an update with how they fare without it.

A node with the update lists the digests of its failing applications on the board. The nodes that
have run the same revisions without the update, the control group, answer with an
`ApplicationComparisonReport`. So no node reads another's pods, and a healthy cluster writes
nothing.

What a node saw on an update that is blamed for an application excuses nothing: two kernels with
one bug must not excuse each other.
"""

from collections.abc import Iterator
from dataclasses import replace
from hashlib import sha256
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.core.remembered_pods import list_application_results
from trialboot.core.rollout.board import Board
from trialboot.core.rollout.board_entries import (
    CONTROL,
    ApplicationComparisonReport,
    Entry,
    Passed,
    Soaking,
)
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.update_on_board import BoardUpdate
from trialboot.features.fleet.rules.board_entry import OwnNodeFacts
from trialboot.features.fleet.rules.evidence_on_update import (
    DAY,
    RECENT_DAYS,
    find_kernel_release,
    is_entry_about_any_part,
    list_blamed_applications,
    list_suspected_applications,
    reports_for_change_parts,
)
from trialboot.features.fleet.rules.soak import FailingApplication, SoakObservation

MAX_FAILING: Final = 16
MAX_ANSWERS: Final = 32
"""The most digests in a list of a soak's or a comparison's report: entries are small."""
PAST_LASTS: Final = RECENT_DAYS * DAY
"""Seconds on an update after which a node's time before it is no control: too much has changed."""
_MAX_NAMES: Final = 3


def compare_with_nodes_without_update(
    board: Board, candidate: BoardUpdate, seen: SoakObservation, *, is_past_stale: bool = False
) -> SoakObservation:
    """Return an observation with what its failing applications say about the update.

    One that has worked without the update is blamed on it. If its failure has another possible
    cause, it only keeps the node at risk. So does one that has worked only on nodes that are no
    control, and never here. One that has worked nowhere says nothing. With `is_past_stale`, what
    only this node remembers is too old to blame the update.
    """
    if not seen.failing:
        return seen
    worked, broken = _collect_answers(board)
    # The node that gave an answer may have forgotten it since, or be gone.
    known = {
        d
        for e in board.reports
        if is_entry_about_any_part(e, candidate.parts)
        for d in list_blamed_applications(e)
    }
    update = _digest_update(candidate)
    confirmed = [
        one for one in seen.failing if one.digest in known or one.digest + update in worked
    ]
    regressed = [one for one in seen.failing if one.worked_before or one in confirmed]
    # Their order must not depend on `broken`, or an answer would displace its own question.
    asked = sorted(seen.failing, key=lambda one: not (one.is_suspected or one in regressed))
    suspected = [one for one in asked if one.is_suspected and one.digest + update not in broken]
    unexplained = (e for e in asked if not (e.has_other_cause or e.digest + update in broken))
    only_here = [one for one in unexplained if one.digest in worked]
    worse = [one for one in seen.failing if one in (*suspected, *regressed, *only_here)]
    blamed = [
        one
        for one in (confirmed if is_past_stale else regressed)
        if not (one.has_other_cause or one.digest + update in broken)
    ]
    return replace(
        seen,
        trouble=seen.trouble or _describe_failures(blamed),
        risk=_describe_failures(worse),
        failing=tuple(replace(one, is_suspected=one in suspected) for one in asked[:MAX_FAILING]),
        blamed=tuple(sorted(one.digest for one in blamed[:MAX_FAILING])),
    )


def withdraw_excuses_of_blamed_applications(
    board: Board, this: OwnNodeFacts, seen: SoakObservation
) -> SoakObservation:
    """Return an observation in which no earlier failure hides a blamed application.

    If the board blames the update before this one for it, the earlier failure says nothing at all.
    If it blames this update, or did in the first trial, the earlier failure only shows another
    possible cause, so the node stays at risk until the application works.
    """
    if not (seen.failing or seen.failed_before):
        return seen
    trial = this.trial
    void = _list_blamed_on(board, this, trial.previous)
    reports = _select_reports_on(board, this, trial.previous, trial.known_good)
    reports += reports_for_change_parts(board, this.claim.candidate.parts) if this.claim else ()
    suspected = {digest for each in reports for digest in list_suspected_applications(each)}
    again = (
        replace(one, has_other_cause=one.has_other_cause or one.digest not in void)
        for one in seen.failed_before
        if one.digest in suspected
    )
    failing = (replace(e, is_suspected=e.digest in suspected) for e in (*seen.failing, *again))
    return replace(seen, failing=tuple(failing))


def _select_reports_on(board: Board, this: OwnNodeFacts, *sets: BootSet | None) -> list[Entry]:
    """Return the reports of all nodes on the updates that have led to this node's boot sets."""
    digits = {short_fingerprint(one.fingerprint) for one in sets if one}
    kernels = {one.release for one in sets if one}
    own = (each for each in board.reports_by(this.node) if each.boot_set in digits)
    parts = {part for each in own for part in each.candidate.parts}
    return [
        each
        for each in board.reports
        if list_suspected_applications(each)
        and (find_kernel_release(each.candidate) in kernels or parts >= {*each.candidate.parts})
    ]


def _list_blamed_on(board: Board, this: OwnNodeFacts, *sets: BootSet | None) -> set[str]:
    reports = _select_reports_on(board, this, *sets)
    return {digest for each in reports for digest in list_blamed_applications(each)}


def is_last_update_long_settled(board: Board, this: OwnNodeFacts, now: Timestamp) -> bool:
    """Return whether a node is past the first soak of its last update, and got that long ago."""
    claim, good = this.claim, this.trial.known_good
    if not (claim and good) or good.fingerprint != claim.fingerprint:
        return False
    soaks = any(isinstance(e, Soaking) and not e.since for e in board.reports_by(this.node))
    return not soaks and seconds_between(claim.at, now) >= PAST_LASTS


def build_comparison_report(
    board: Board, this: OwnNodeFacts, now: Timestamp
) -> ApplicationComparisonReport | None:
    """Return this node's answers, except those that others have given; None without any."""
    results = dict(_list_answers(board, this, now))
    if not results:
        return None
    given_worked, given_broken = _collect_answers(board.with_entry(this.node, None))
    worked = sorted({key for key, works in results.items() if works} - given_worked)
    broken = sorted({key for key, works in results.items() if not works} - given_broken)
    worked.sort(key=len, reverse=True)  # if room is short, the answers of a control come first
    report = ApplicationComparisonReport(
        node=this.node,
        at=next((e.at for e in board.reports_by(this.node) if is_comparison_report(e)), now),
        candidate=CONTROL,
        worked=tuple(sorted(worked[:MAX_ANSWERS])),
        broken=tuple(broken[:MAX_ANSWERS]),
    )
    return report if worked or broken else None


def is_comparison_report(report: Entry) -> bool:
    """Return whether a report holds a node's answers, and is about no update of its own."""
    return isinstance(report, ApplicationComparisonReport)


def _list_answers(board: Board, this: OwnNodeFacts, now: Timestamp) -> Iterator[tuple[str, bool]]:
    """Yield the key of each question that this node can answer, and whether it has worked.

    A node that is no control only says that an application has worked, under a key without update.
    """
    for report in board.reports_by_others(this.node):
        if isinstance(report, Passed) and report.failing:
            results = _list_results_without(board, this, report, now)
            known = list_application_results(this.work.earlier)
            known |= list_application_results(this.work.usual)
            update = _digest_update(report.candidate)
            yield from ((one + update, results[one]) for one in report.failing if one in results)
            yield from ((e, True) for e in report.failing if e not in results and known.get(e))


def _list_results_without(
    board: Board, this: OwnNodeFacts, report: Entry, now: Timestamp
) -> dict[str, bool]:
    """Return how applications fared here at a time when the node surely lacked an update."""
    work, trial = this.work, this.trial
    running = trial.running.boot_set if trial.running else None
    if this.claim and is_entry_about_any_part(report, this.claim.candidate.parts):
        past, is_stale = (
            work.before(this.claim.fingerprint),
            is_last_update_long_settled(board, this, now),
        )
        has_it = trial.known_good and trial.known_good.fingerprint == this.claim.fingerprint
        void = _list_blamed_on(board, this, trial.previous if has_it else trial.known_good)
        return {
            one: works
            for one, works in list_application_results(past).items()
            if not (is_stale if works else one in void)
        }
    void = _list_blamed_on(board, this, running, trial.known_good)
    present = list_application_results(work.usual).items()
    results = {one: works for one, works in present if works or one not in void}
    kernel = find_kernel_release(report.candidate)
    boot_sets = (running, trial.known_good, trial.previous)
    if kernel and running and all(one.release != kernel for one in boot_sets if one):
        return {
            one: True for one, works in list_application_results(work.earlier).items() if works
        } | results
    awaits_it = isinstance(this.wanted, BoardUpdate) and is_entry_about_any_part(
        report, this.wanted.parts
    )
    return results if awaits_it else {}


def _collect_answers(board: Board) -> tuple[set[str], set[str]]:
    """Return the keys that any node reports as `worked`, and as `broken`."""
    reports = [each for each in board.reports if isinstance(each, ApplicationComparisonReport)]
    return {key for e in reports for key in e.worked}, {key for e in reports for key in e.broken}


def _digest_update(candidate: BoardUpdate) -> str:
    return sha256("\n".join(sorted(candidate.parts)).encode(errors="replace")).hexdigest()[:4]


def _describe_failures(applications: list[FailingApplication]) -> str:
    """Name the first applications. A count would change the node's entry with each further one."""
    unmounted = [one for one in applications if one.awaits_volume]
    names = ", ".join([*{one.name: None for one in unmounted or applications}][:_MAX_NAMES])
    if unmounted:
        return f"pods with volumes do not start: {names}"
    if applications and all(one.is_crash for one in applications):
        return f"applications have crashed that were steady without the update: {names}"
    return names and f"applications are not ready, or keep restarting: {names}"
