"""Derives this node's entry on the board from its trial.

The entry holds the new reports and the earlier ones that are still valid. A failure stays valid
until the operator withdraws it.
"""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.rollout.armed_update import find_armed_update, wanted_update_as_named_on_board
from trialboot.core.rollout.board import ENOUGH, Board, BoardUpdate, Gate, LastTakenTurn
from trialboot.core.rollout.board_entries import (
    ApplicationComparisonReport,
    Entry,
    Failed,
    Passed,
    Proven,
    RebootRequested,
    RehearsalFailed,
    Rejected,
    Stalled,
    Trying,
    Undecided,
    list_reports,
)
from trialboot.core.status_enums import BoardReportKind, Outcome, Phase, short_fingerprint
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.order_of_events import has_come_after
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_machine.probation import why_crashes_pause_rollout
from trialboot.core.trial.state_machine.second_trial import open_inconclusive_failures
from trialboot.core.update.pre_checks import pre_check_failure_for_change
from trialboot.features.fleet.rules.board.evidence_on_update import (
    RECENT_DAYS,
    count_days_with_update,
    count_distinct_nodes,
    do_all_applications_fail,
    find_kernel_part,
    gather_evidence,
    is_confirmed_success,
    is_firmware_due_for_own_trial,
    is_unexpired_reboot_request,
    list_blamed_applications,
)
from trialboot.features.fleet.rules.board.reported_suspects import (
    is_report_withdrawn,
    is_retried_without_firmware,
)
from trialboot.features.fleet.rules.entries.merge_reports import merge_reports_into_entry
from trialboot.features.fleet.rules.own_node_facts import OwnNodeFacts
from trialboot.features.fleet.rules.packages.package_reports import build_package_reports
from trialboot.features.fleet.rules.soaks.soak import (
    finalize_success_report,
    find_resumed_success,
    reset_success_age_after_crash,
    watch_without_rollback,
)
from trialboot.features.fleet.rules.trials.recall import (
    is_report_on_non_trial_reboot,
    own_report_on_non_trial_reboot,
)
from trialboot.features.fleet.rules.trials.trial_report import (
    build_failure_report,
    build_trial_result_report,
    build_trial_started_report,
)
from trialboot.features.fleet.rules.turns.broken_nodes import build_boot_reports
from trialboot.features.fleet.rules.turns.etcd_quorum import new_control_plane_turn

CROWDED: Final = 450_000
"""The size of a board, in bytes, above which nodes drop all successes that they can spare."""


def build_own_entry(board: Board, this: OwnNodeFacts, *, now: Timestamp) -> Entry | None:
    """Return a node's complete entry; None if it has nothing to report.

    Reports that are already on the board stay unchanged. A node that has lost the record of its
    trial withdraws nothing.
    """
    trial, node = this.trial, this.node
    if trial.report_only:
        return board.entry_for_node(node)
    wanted = this.wanted if trial.phase is Phase.ARMED else None
    waits = None if isinstance(wanted, Unknown) else wanted
    own = [
        # Such a failure stays whole, so that other nodes keep its firmware out of their kernel.
        each
        if waits and is_firmware_due_for_own_trial(board, each, waits)
        else _narrow_failure_to_allow_update(each, waits, trial)
        for each in board.reports_by(node)
        if not is_report_on_non_trial_reboot(each)
    ]
    result, reserved = None, _build_reservation_report(this, waits)
    if this.last_turn:
        result = build_trial_result_report(
            board,
            own,
            trial,
            this.last_turn,
            now,
            seen=this.observed,
            second_trial=this.second_trial,
        )
    if result and reserved and result.boot_set == reserved.boot_set:
        result = None
    if isinstance(result, Passed):
        result = reset_success_age_after_crash(result, this.reset)
    elif isinstance(result, Failed):  # the trial's record does not have the digests
        before = (list_blamed_applications(e) for e in own if e.boot_set == result.boot_set)
        result = replace(result, blamed=next(before, ()))
    due = (
        reserved or _pending_reboot_request(own, trial, now),
        result and _narrow_failure_to_allow_update(result, waits, trial),
        this.refused,
    )
    named = (replace(entry, node=node) for entry in due if entry)
    new = list(_drop_redundant_reports(board, this, own, named, now))
    reboots = (
        own_report_on_non_trial_reboot(board, node, trial, now),
        *build_boot_reports(board, node, trial, now),
        *build_package_reports(board, node, this.packages, trial),
        *this.forgotten_reports,
    )
    kept = list(select_still_valid_reports(own, new, board, _without_spent_retry(this), now))
    resumed = find_resumed_success(own, trial, this.last_turn)
    if resumed and board.rules.soak:
        watched = watch_without_rollback(resumed, this.observed)
        kept = [watched if each == finalize_success_report(resumed) else each for each in kept]
    return merge_reports_into_entry(*new, *kept, *reboots)


def _without_spent_retry(this: OwnNodeFacts) -> Trial:
    """Return the trial without a retry from before the last turn, which has done its work."""
    trial, turn = this.trial, this.last_turn
    is_spent = turn and not has_come_after(turn, trial.forgiven_at)
    return replace(trial, forgiven_at=NEVER) if is_spent else trial


def _build_reservation_report(this: OwnNodeFacts, waits: BoardUpdate | None) -> Entry | None:
    """Return the report of a node that has reserved its turn; None without a reservation."""
    armed = find_armed_update(this.trial)
    if not (this.reserved and waits and armed):
        return None
    fingerprint = armed.boot_set.fingerprint
    return build_trial_started_report(
        this.trial, LastTakenTurn(fingerprint=fingerprint, update=waits, at=this.reserved)
    )


def build_entry_for_permitted_trial(
    board: Board, this: OwnNodeFacts, turn: LastTakenTurn
) -> Entry | None:
    """Return a node's entry once it has permission for an update, with its earlier reports.

    The result of its last turn may not be on the board yet.
    """
    node, trial = this.node, this.trial
    told = build_own_entry(board, this, now=turn.at)
    before = (e for e in list_reports(told) if not is_report_on_non_trial_reboot(e))
    entry = replace(build_trial_started_report(trial, turn), node=node)
    return merge_reports_into_entry(
        entry,
        new_control_plane_turn(node, trial, turn.at) if this.is_control_plane else None,
        *(e for e in board.reports_by(node) if isinstance(e, ApplicationComparisonReport)),
        *build_package_reports(board, node, this.packages, trial),
        *this.forgotten_reports,
        *select_still_valid_reports(before, (entry,), board, _without_spent_retry(this), turn.at),
    )


def _drop_redundant_reports(
    board: Board, this: OwnNodeFacts, own: Sequence[Entry], due: Iterable[Entry], now: Timestamp
) -> Iterator[Entry]:
    """Yield the due reports: existing ones with their old time, and new ones only if needed."""
    for entry in due:
        about = (entry.kind, entry.update)
        before = next((each for each in own if (each.kind, each.update) == about), None)
        if isinstance(entry, Passed):
            if _is_success_needed(board, this, entry, before, now):
                yield entry
        elif before and not _says_more(entry, before):
            yield replace(entry, at=before.at, why=before.why)
        elif before or not _is_redundant_report(board, entry):
            yield entry


def _says_more(new: Entry, before: Entry) -> bool:
    """Return whether a report has a later failure or more of a result than the one before it."""
    is_later = isinstance(new, Failed) and isinstance(before, Failed) and before.at < new.at
    return is_later or _measure_result(before) < _measure_result(new)


def _measure_result(report: Entry) -> tuple[bool, bool]:
    return isinstance(report, Failed | Undecided) and report.shared, bool(report.why)


def _is_success_needed(
    board: Board, this: OwnNodeFacts, entry: Passed, before: Entry | None, now: Timestamp
) -> bool:
    """Return whether a success belongs on the board. One that has left it does not soak again."""
    if before:
        is_recent = count_days_with_update(entry, now) < RECENT_DAYS and board.size <= CROWDED
        is_spare = isinstance(entry, Proven) and _is_spare_success(board, entry, now)
        return is_recent or bool(this.is_control_plane) or not is_spare
    known = list_reports(this.last)
    has_soaked = any(isinstance(e, Proven) and e.boot_set == entry.boot_set for e in known)
    return not has_soaked or not _is_spare_success(board, entry.as_kind(Proven), now)


def _is_spare_success(board: Board, own: Proven, now: Timestamp) -> bool:
    """Return whether `ENOUGH` older successes of the node group say all that this one says."""
    has_warning = own.inconclusive_at or own.is_unhealthy or do_all_applications_fail(own)
    if has_warning or len(board.entries) < ENOUGH:
        return False
    proven = gather_evidence(board, own.node, own.update, now).proven
    older = (e for e in proven if e.at <= own.at and e.days >= min(own.days, RECENT_DAYS))
    return count_distinct_nodes(each for each in older if not each.idle) >= ENOUGH


def _pending_reboot_request(own: Iterable[Entry], trial: Trial, now: Timestamp) -> Entry | None:
    """Return the node's reboot request, as long as its update waits; None without one."""
    call = next((each for each in own if isinstance(each, RebootRequested)), None)
    lasts = call and trial.phase is Phase.ARMED and is_unexpired_reboot_request(call, now)
    return call if lasts else None


def _is_redundant_report(board: Board, entry: Entry) -> bool:
    """Return whether enough other nodes have reported the same, or nobody has to wait for it."""
    if isinstance(entry, Failed):
        failures = (e for e in board.reports_by_others(entry.node) if isinstance(e, Failed))
        told = (e for e in failures if e.inconclusive_count == entry.inconclusive_count)
        parts, node_group = {*entry.update.parts}, entry.update.node_group
        same = (
            e for e in told if e.update.node_group == node_group and parts <= {*e.update.parts}
        )
        is_settled = not (entry.is_unhealthy or entry.retries)
        return is_settled and count_distinct_nodes(same) >= max(ENOUGH, board.rules.failures)
    if isinstance(entry, Trying) and (entry.why or entry.inconclusive_at):
        return False
    return board.rules.gate is Gate.OPEN and entry.kind is BoardReportKind.TRYING


# --- the report of a rehearsal ------------------------------------------------------------------


def build_rehearsal_refusal_report(trial: Trial, next_boot: NextBoot | None) -> Entry | None:
    """Return the report of a rehearsal's refusal, without the node's name; None without one.

    A boot set that the operator has allowed does not count as refused.
    """
    if trial.refused is None or next_boot is None or isinstance(next_boot.wanted, Unknown):
        return None
    update, rows = wanted_update_as_named_on_board(next_boot), next_boot.changes
    is_same = next_boot.wanted.boot_set.fingerprint == trial.refused.fingerprint
    if update is None or isinstance(rows, Unknown) or not is_same:
        return None
    why = next(filter(None, map(pre_check_failure_for_change, rows)), "")
    at = trial.refused.at
    digits = short_fingerprint(trial.refused.fingerprint)
    entry = RehearsalFailed(node="", at=at, update=update, why=why, boot_set=digits)
    return entry if why else None


# --- reports that stay valid --------------------------------------------------------------------


def select_still_valid_reports(
    own: Iterable[Entry], new: Sequence[Entry], board: Board, trial: Trial, now: Timestamp
) -> Iterator[Entry]:
    """Yield the node's earlier reports that are still valid and not replaced by `new` ones."""
    failures = {
        short_fingerprint(failed.fingerprint): failed
        for failed in (*open_inconclusive_failures(trial), *trial.condemned)
    }
    for each in (old for old in own if not any(_supersedes_report(one, old) for one in new)):
        if failed := failures.get(each.boot_set):
            if report := build_failure_report(trial, failed, each):
                yield each if replace(report, at=each.at, why=each.why) == each else report
        elif isinstance(each, Stalled) and each.at > trial.forgiven_at:
            yield _failure_from_stalled_soak(each)
        elif isinstance(each, Proven):
            has_room = board.size <= CROWDED and not _is_spare_success(board, each, now)
            if has_room and is_confirmed_success(each, board.rules, now):
                yield finalize_success_report(each)
        elif isinstance(each, Rejected) and not _is_failure_withdrawn(each, trial):
            yield _without_present_trouble(each)


def _without_present_trouble(report: Rejected) -> Entry:
    """Return the report on a failure that the node itself no longer has a record of."""
    if not isinstance(report, Failed):
        return report
    return replace(report, retries=False, is_unhealthy=False, is_in_service=report.shared)


def _failure_from_stalled_soak(report: Entry) -> Entry:
    """Return the lasting report on an update that the node has left without having recovered.

    Without a kernel it is inconclusive, because such an update comes along with each later one.
    """
    inconclusive_count = 0 if find_kernel_part(report.update) else 1
    return report.as_kind(
        Failed, boot_set="", inconclusive_count=inconclusive_count, is_unhealthy=False
    )


def _supersedes_report(new: Entry, before: Entry) -> bool:
    """Return whether a node's new report replaces an earlier one.

    `trying` does not replace the result of the same update in another boot set, and a rehearsal
    does not replace the result of a boot.
    """
    if new.kind is BoardReportKind.REFUSED and before.kind is not BoardReportKind.REFUSED:
        return False
    if new.boot_set and new.boot_set == before.boot_set:
        return True
    is_result = new.kind not in {BoardReportKind.TRYING, BoardReportKind.NEXT}
    return is_result and new.update == before.update


def _is_failure_withdrawn(bad: Entry, trial: Trial) -> bool:
    """Return whether a failure is withdrawn: forgiven, or its boot set is armed or sound."""
    if (trial.forgiven_at and bad.at <= trial.forgiven_at) or is_report_withdrawn(bad, trial):
        return True
    is_well = trial.outcome is Outcome.SOUND and not why_crashes_pause_rollout(trial)
    well = (find_armed_update(trial), trial.running if is_well else None)
    return bad.boot_set in {short_fingerprint(each.boot_set.fingerprint) for each in well if each}


def _narrow_failure_to_allow_update(bad: Entry, wanted: BoardUpdate | None, trial: Trial) -> Entry:
    """Narrow a failure report so that it does not block the update now armed on the same node.

    Otherwise nodes on which the same update has failed would wait for one another. The same update
    in another boot set, for example with a rebuilt initrd, stays blocked.
    """
    parts = bad.update.parts
    if wanted is None or wanted.parts == parts or not isinstance(bad, Rejected):
        return bad
    if is_retried_without_firmware(bad, wanted, trial):
        return bad
    rest = tuple(sorted({*parts}.difference(wanted.all_parts)))
    if rest:
        return replace(bad, update=replace(bad.update, parts=rest))
    return replace(bad, unless=tuple(part for part in wanted.parts if part not in parts))
