"""Derives this node's report on the last update for which it had permission."""

from collections.abc import Iterable
from dataclasses import replace
from typing import Final

from trialboot.core.failure_cause import is_finding_specific_to_node_pool
from trialboot.core.rollout.armed_update import find_armed_update
from trialboot.core.rollout.board import Board, LastTakenTurn
from trialboot.core.rollout.board_entries import (
    Entry,
    Failed,
    Passed,
    Proven,
    Rejected,
    Soaking,
    Trying,
    Undecided,
)
from trialboot.core.status_enums import KnownGoodComparison, Outcome, Phase, short_fingerprint
from trialboot.core.timestamp import NEVER, Timestamp, seconds_between
from trialboot.core.trial.order_of_events import (
    has_come_after,
    is_permission_for_withdrawn_failure,
)
from trialboot.core.trial.state import Trial, summarize_verdict_reasons
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout
from trialboot.core.trial.state_machine.second_trial import (
    does_known_good_still_share_fault,
    first_inconclusive_failure,
)
from trialboot.core.trial.state_types import Failure
from trialboot.core.update.firmware_parts import (
    select_firmware_parts,
    stands_for_many_firmware_files,
)
from trialboot.core.verdict import Verdict
from trialboot.features.fleet.rules.board.evidence_on_update import (
    count_inconclusive_failures,
    find_kernel_release,
    is_confirmed_success,
    list_blamed_applications,
)
from trialboot.features.fleet.rules.board.reported_suspects import limit_report_to_suspects
from trialboot.features.fleet.rules.soaks.soak import (
    SoakObservation,
    advance_soak,
    can_success_still_fail,
    recheck_success,
)

PERMISSION_LASTS: Final = 600.0
"""Seconds from a permission to its boot, after which the reboot counts as called off."""


def build_trial_started_report(trial: Trial, turn: LastTakenTurn) -> Trying:
    """Return the report with which a node takes its turn, without the node's name.

    A first trial whose fault the known-good shared is not held against the update any longer.
    """
    first = first_inconclusive_failure(trial, turn.fingerprint)
    inconclusive = None if first and first.is_shared else first
    return Trying(
        node="",
        at=turn.at,
        update=turn.update,
        boot_set=short_fingerprint(turn.fingerprint),
        inconclusive_count=1 if inconclusive else 0,
        inconclusive_at=inconclusive.at if inconclusive else NEVER,
    )


def build_trial_result_report(
    board: Board,
    own: Iterable[Entry],
    trial: Trial,
    last_turn: LastTakenTurn,
    now: Timestamp,
    *,
    seen: SoakObservation | None,
    second_trial: bool,
) -> Entry | None:
    """Return the report; None if there is no result. `own` are the node's reports so far."""
    entry = build_trial_started_report(trial, last_turn)
    if failed := _find_failure_of_permitted_trial(trial, last_turn):
        return build_failure_report(trial, failed, entry)
    if _is_permitted_trial_in_progress(trial, last_turn, now):
        return entry
    if inconclusive := first_inconclusive_failure(trial, last_turn.fingerprint):
        return build_failure_report(trial, inconclusive, entry)
    if trial.known_good is None or trial.known_good.fingerprint != last_turn.fingerprint:
        return None
    same = (each for each in own if each.boot_set in {"", entry.boot_set})
    before = next((each for each in same if each.update == last_turn.update), None)
    sound = entry.as_kind(
        Soaking, at=now, inconclusive_at=_time_of_earlier_inconclusive_failure(before, trial)
    )
    if crash := why_crashes_pause_rollout(trial):
        return before if _is_final(before) else sound.as_kind(Failed, why=crash, is_unhealthy=True)
    report = _build_soak_report(board, before, trial, last_turn, sound, seen=seen)
    return (
        replace(report, inconclusive_count=0)
        if isinstance(report, Failed) and not second_trial
        else report
    )


def _time_of_earlier_inconclusive_failure(before: Entry | None, trial: Trial) -> Timestamp:
    """Return when a blessed update had failed inconclusively. Only the board remembers that."""
    at = before.inconclusive_at if isinstance(before, Trying | Passed) else NEVER
    is_shared = isinstance(before, Failed) and before.shared
    if before and count_inconclusive_failures(before) and not is_shared:
        at = at or before.at
    return at if at > trial.forgiven_at else NEVER


def build_failure_report(trial: Trial, failed: Failure, entry: Entry) -> Entry | None:
    """Return the report of a failed trial; None if it is recalled, or another one explains it.

    A node that repeats no trial (`boot.second_trial`) reports a fault that may lie elsewhere as
    `trying`, and only while it lasts.
    """
    inconclusive_count = 0
    if first_inconclusive_failure(trial, failed.fingerprint):
        inconclusive_count = 1 if failed.in_doubt else 2
    is_explained = failed.control is KnownGoodComparison.OVER and not inconclusive_count
    if is_explained or (failed.recalled and not failed.in_soak):
        return None
    digits = short_fingerprint(failed.fingerprint)
    about = entry.as_kind(Rejected, at=failed.at, why=failed.why, boot_set=digits)
    is_undecided = failed.control in {KnownGoodComparison.DOUBTED, KnownGoodComparison.ELSEWHERE}
    if is_undecided and not inconclusive_count:
        return about.as_kind(Undecided) if failed.is_shared else about.as_kind(Trying)
    goes_back = trial.phase is Phase.CONDEMNED or is_rolling_back_after_soak(trial, failed)
    report = about.as_kind(
        Failed,
        shared=failed.is_shared,
        is_in_service=failed.is_shared and trial.phase is not Phase.STRANDED,
        inconclusive_count=inconclusive_count,
        blamed=list_blamed_applications(entry),
        local=bool(inconclusive_count)
        and any(map(is_finding_specific_to_node_pool, failed.reasons[:1])),
        retries=failed.in_doubt and _can_retry(trial, failed),
        is_unhealthy=goes_back and failed in trial.condemned[-1:],
    )
    return limit_report_to_suspects(report, failed, trial, is_new=isinstance(entry, Trying))


def is_rolling_back_after_soak(trial: Trial, failed: Failure) -> bool:
    """Return whether a node that has given an update up in its soak has yet to come back."""
    return failed.in_soak and bool(trial.wants_reboot) and trial.probation is None


def _can_retry(trial: Trial, inconclusive: Failure) -> bool:
    """Return whether a node is on its way to the second trial of a boot set."""
    has_moved_on = trial.phase is Phase.STEADY and not (
        inconclusive.in_soak and inconclusive in trial.condemned
    )
    is_barred = trial.hold or trial.refused or trial.phase is Phase.STRANDED
    if is_barred or has_moved_on:
        return False
    if does_known_good_still_share_fault(trial, inconclusive):
        return False
    return (
        trial.candidate is None or trial.candidate.boot_set.fingerprint == inconclusive.fingerprint
    )


def _find_failure_of_permitted_trial(trial: Trial, last_turn: LastTakenTurn) -> Failure | None:
    """Return the failure of the update that had permission; None if it has not failed.

    A package run between the permission and the boot changes the update's fingerprint. So the
    first failure since the permission counts too, unless the update has proven itself. That of
    another update does not: the one before it may fail its probation meanwhile.
    """
    for failed in trial.condemned:
        if failed.fingerprint == last_turn.fingerprint:
            return failed
    proven = (trial.known_good, trial.previous)
    if any(good and good.fingerprint == last_turn.fingerprint for good in proven):
        return None
    later = (failed for failed in trial.condemned if has_come_after(last_turn, failed.at))
    return next((each for each in later if _may_be_failure_of(last_turn, each, trial)), None)


def _may_be_failure_of(last_turn: LastTakenTurn, failed: Failure, trial: Trial) -> bool:
    """Return whether a failure has the permitted kernel and, if that is known, firmware."""
    if release := find_kernel_release(last_turn.update):
        return failed.release == release
    firmware = select_firmware_parts(last_turn.update.parts)
    named = {part for part in firmware if not stands_for_many_firmware_files(part)}
    if failed.blame and named and named.isdisjoint(failed.blame.parts):
        return False
    return trial.known_good is None or failed.release == trial.known_good.release


def _is_permitted_trial_in_progress(
    trial: Trial, last_turn: LastTakenTurn, now: Timestamp
) -> bool:
    """Return whether the update that had permission is running, or its reboot is under way."""
    armed = find_armed_update(trial)
    if armed is None or armed.boot_set.fingerprint != last_turn.fingerprint:
        return trial.phase is Phase.TRIAL
    if is_permission_for_withdrawn_failure(trial, last_turn):
        return False
    inconclusive = first_inconclusive_failure(trial, last_turn.fingerprint)
    if inconclusive and trial.running and has_come_after(last_turn, inconclusive.at):
        return False  # the permission of the first trial is spent too
    return trial.running is None or abs(seconds_between(last_turn.at, now)) < PERMISSION_LASTS


def _build_soak_report(
    board: Board,
    before: Entry | None,
    trial: Trial,
    last_turn: LastTakenTurn,
    sound: Soaking,
    *,
    seen: SoakObservation | None,
) -> Entry | None:
    """Return the report on a blessed update: `sound`, unless the node broke in its soak."""
    now, rules = sound.at, board.rules
    runs = trial.running and trial.running.boot_set.fingerprint == last_turn.fingerprint
    verdict = trial.judged if runs else None
    success = (
        replace(before, inconclusive_at=sound.inconclusive_at)
        if isinstance(before, Passed)
        else None
    )
    broke = before if before and _is_fault_in_soak(before) else None
    is_sound = verdict is not None and verdict.outcome is Outcome.SOUND
    if broke and is_sound:
        broke = None
    elif _is_withdrawn_by_retry(before, trial, last_turn):
        return None
    is_fresh = seconds_between(before.at if before else last_turn.at, now) < rules.soak
    is_watched = success and can_success_still_fail(success, rules, now)
    awaits_load = is_watched and isinstance(success, Proven) and success.lacks_usual_work
    is_in_soak = is_fresh or awaits_load or isinstance(success, Soaking)
    is_excused = _is_mere_loss_after_first_soak(board, success, verdict, now)
    counts = (broke or is_in_soak) and not is_excused
    if verdict and verdict.outcome is Outcome.WORSE and counts:
        return _build_worse_report(broke, verdict, sound)
    if broke:
        return broke
    if isinstance(success, Proven) and is_confirmed_success(success, rules, now):
        return recheck_success(board, success, trial, seen, now)
    return advance_soak(success or sound, trial, seen, rules, now, has_passed=is_excused)


def _is_fault_in_soak(report: Entry) -> bool:
    return isinstance(report, Failed) or (bool(report.why) and not isinstance(report, Passed))


def _is_withdrawn_by_retry(before: Entry | None, trial: Trial, last_turn: LastTakenTurn) -> bool:
    """Return whether `retry` has withdrawn the trouble with an update, even if that lasts."""
    is_earlier_trouble = before is None or (bool(before.why) and before.at <= trial.forgiven_at)
    return has_come_after(last_turn, trial.forgiven_at) and is_earlier_trouble


def _is_mere_loss_after_first_soak(
    board: Board, success: Passed | None, verdict: Verdict | None, now: Timestamp
) -> bool:
    """Return whether a node that has confirmed its success once merely lacks a route or the like.

    Such a node may still wait for its load, or soak again with it.
    """
    if success is None or verdict is None or not verdict.is_mere_loss:
        return False
    return bool(success.since) or is_confirmed_success(success, board.rules, now)


def _build_worse_report(before: Entry | None, verdict: Verdict, sound: Soaking) -> Entry:
    """Return the report of a worse verdict in a soak. Only stronger evidence replaces one."""
    why = summarize_verdict_reasons(verdict)
    if verdict.elsewhere:
        return before or sound.as_kind(Trying, why=why)
    is_inconclusive_again = before and count_inconclusive_failures(before) and verdict.in_doubt
    if before and (_is_final(before) or is_inconclusive_again):
        return before
    inconclusive_count = 1 + bool(sound.inconclusive_at) if verdict.in_doubt else 0
    return sound.as_kind(Failed, why=why, inconclusive_count=inconclusive_count, is_unhealthy=True)


def _is_final(report: Entry | None) -> bool:
    return isinstance(report, Failed) and not report.inconclusive_count
