"""Turns the daemon's state into plain JSON values, for people and their tools.

The JSON has a format number. Format 1 has all keys that `trialboot(1)` lists.
"""

from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from trialboot import __version__
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.checks.cni_restart import lacks_only_work_of_cni
from trialboot.core.failure_cause import sort_cause_first
from trialboot.core.moment import Moment
from trialboot.core.packages.hung_package_run import find_hung_package_run
from trialboot.core.packages.transaction import (
    Journal,
    Transaction,
    count_changed_packages,
    describe_transaction,
)
from trialboot.core.protection.protection_level import Protection
from trialboot.core.rollout.may_reboot import (
    RebootFacts,
    current_half_installed_packages,
    list_reboot_holds,
)
from trialboot.core.rollout.reboot_holds import classify_reasons_against_reboot, find_hold
from trialboot.core.status_enums import KnownGoodComparison, Phase
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.blame import describe_new_dependency_version
from trialboot.core.trial.checks_of_this_boot import (
    EVERY_CHECK,
    has_upgrade_broken_node,
    is_boot_still_being_judged,
    list_passed_checks,
)
from trialboot.core.trial.execution.observe_mode import ObservedBoot, ObservedBoots, OutcomeIfArmed
from trialboot.core.trial.how_boots_ended import BootEnds
from trialboot.core.trial.queries.next_reboot import (
    is_arming_due,
    why_change_held_back,
    will_next_boot_set_differ,
)
from trialboot.core.trial.queries.pending_update import PendingUpdate
from trialboot.core.trial.queries.wait_reasons import (
    WaitReason,
    find_wait_reason_of_stranded_node,
)
from trialboot.core.trial.queries.wait_sentences import describe_reason_against_reboot
from trialboot.core.trial.state import (
    Trial,
    desired_loader_state,
    is_exempt_from_permission,
    is_network_drill_active,
)
from trialboot.core.trial.state_machine.drill import CUT_OFF
from trialboot.core.trial.state_machine.failure_list import (
    find_blame_ended_by_new_dependency,
    is_failed_update_minus_its_firmware,
)
from trialboot.core.trial.state_machine.second_trial import first_inconclusive_failure
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.next_boot_change import Change
from trialboot.core.update.suspects import BootSetDifferences
from trialboot.core.verdict import (
    CheckAnswer,
    Verdict,
    does_work_fail,
    had_nothing_to_check,
    list_known_losses,
)
from trialboot.package_rollout.failures.package_results import PackageFailure
from trialboot.package_rollout.stops.skipped_upgrade import SkippedUpgrade
from trialboot.package_rollout.stops.waiting_packages import NOTHING_WAITS, WaitingPackages
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report.state.state_json_types import (
    BoardNewsJson,
    BootSetJson,
    BootSetWithEntryJson,
    ChangeJson,
    DrillJson,
    HungPackageRunJson,
    KeptEntryJson,
    LossesJson,
    MayRebootJson,
    NextBootJson,
    ObservedBootJson,
    ObservedJson,
    ProtectionJson,
    SecondTrialJson,
    StateJson,
    TransactionJson,
    VerdictJson,
)
from trialboot.report.state_file import FORMAT, to_json_without_type_tags
from trialboot.report.to_json.blocked_drain_json import blocked_drain_to_json
from trialboot.report.to_json.board_answer_json import fleet_answer_to_json
from trialboot.report.to_json.changed_packages_json import (
    changed_packages_to_json,
    package_failures_to_json,
    waiting_packages_to_json,
)
from trialboot.report.to_json.failure_json import failure_to_json
from trialboot.report.to_json.probation_and_crashes_json import (
    crashes_to_json,
    probation_to_json,
    rolls_back_after_reset_in_soak,
)
from trialboot.report.to_json.skipped_upgrade_json import skipped_upgrade_to_json
from trialboot.report.to_json.update_origin_json import (
    differences_to_json,
    find_blamed_differences,
)

MAX_TRANSACTIONS: Final = 10

_PHASES: Final[Mapping[Phase, str]] = {
    Phase.STEADY: "no trial runs",
    Phase.ARMED: "the next boot is a trial",
    Phase.TRIAL: "this boot is on trial",
    Phase.CONDEMNED: "the update did not work; the known-good has to be checked",
    Phase.RECOVERED: "back on the known-good; what failed is not tried again",
}
_NOT_TO_BLAME: Final = "back on the known-good; the update is neither kept nor to blame"
_COMPARED: Final[Mapping[tuple[Phase, KnownGoodComparison | None], str]] = {
    (
        Phase.CONDEMNED,
        KnownGoodComparison.DOUBTED,
    ): "the fault may lie elsewhere; the known-good will show",
    (
        Phase.STRANDED,
        KnownGoodComparison.NODE,
    ): "the known-good has the same fault: this node needs a human",
    (Phase.RECOVERED, KnownGoodComparison.NODE): _NOT_TO_BLAME,
    (Phase.RECOVERED, KnownGoodComparison.ELSEWHERE): _NOT_TO_BLAME,
    (Phase.RECOVERED, KnownGoodComparison.OVER): _NOT_TO_BLAME,
}
"""The meanings that replace those of `_PHASES`, by the comparison of the last failed trial."""


@dataclass(frozen=True, slots=True, kw_only=True)
class StateFileInputs(RebootFacts):
    """What the state file is made from."""

    verifying: bool = False
    """This boot is being verified: the verdict of `trial`, if it has one, is an older one."""
    failing_so_far: tuple[str, ...] | None = None
    """What fails while a boot or a package run lacks its verdict; None if none is due."""
    boot_duration: float | None = None
    """Seconds from power-on to the first verdict on this boot."""
    away: float | None = None
    """Seconds for which the trial that ended in this boot kept the node out of service."""
    desires_cordon: bool = False
    delivered: DeliveredNodeState | None = None
    node_seen_at: Timestamp = NEVER
    """When the Node object was last seen; empty if the daemon has not checked yet."""
    waiting: bool = False
    """The API server has not accepted the desired state yet."""
    trouble: tuple[str, ...] = ()
    counters: Mapping[str, int] = field(default_factory=dict)
    being_kept: bool = False
    """The known-good is not in the boot store yet."""
    transactions: tuple[Transaction, ...] = ()
    """Package transactions, newest last."""
    uptime: float = 0.0
    package_failures: tuple[PackageFailure, ...] = ()
    last_sound_start: Timestamp = NEVER
    """Since when package changes may have caused a fault; empty if that is not known."""
    foreseen_settings: tuple[Change, ...] = ()
    """The changes of settings that `next` showed in the last sound boot."""
    failed_differences: BootSetDifferences | None = None
    """What the history says that the last failed boot set changed."""
    losses: LossesJson | None = None
    """What the operator has accepted or could accept, by `accepted_losses_json`."""
    board_news: BoardNewsJson | None = None
    are_new_pods_untested: bool = False
    ends: BootEnds | None = None
    probation_seconds: float = 0.0
    behind: PendingUpdate | None = None
    observed: ObservedBoots | None = None
    second_trial_at: Timestamp = NEVER
    """When the last failed boot set is armed again; empty if its failure is final."""
    skipped_upgrade: SkippedUpgrade | None = None
    waiting_packages: WaitingPackages = NOTHING_WAITS


def build_state_json(view: StateFileInputs) -> StateJson:
    """Return the whole state as plain JSON values."""
    trial = view.trial
    takes_turns = view.is_member and view.mode == "armed"
    waiting = view.waiting_packages if takes_turns else NOTHING_WAITS
    drain = view.delivered.drain_in_boot(trial.boot) if view.delivered else None
    is_due = trial.judged is None or view.failing_so_far is not None
    return {
        "format": FORMAT,
        "version": __version__,
        "at": view.at,
        "mode": view.mode,
        "phase": str(trial.phase),
        "meaning": _describe_phase(view),
        "boot": trial.boot,
        "boot_duration_seconds": view.boot_duration,
        "out_of_service_seconds": view.away,
        "report_only": trial.report_only,
        "trouble": list(view.trouble),
        "pinned": trial.pinned and not view.being_kept,
        "known_good": _boot_set_to_json(trial.known_good),
        "kept_entry": _known_good_booted_flags_to_json(view),
        "previous": _boot_set_to_json(trial.previous),
        "probation": probation_to_json(trial, view.probation_seconds),
        "crashes": crashes_to_json(view.ends),
        "wants_reboot": trial.wants_reboot,
        "returns_after_reset": rolls_back_after_reset_in_soak(trial, view.ends),
        "hold": to_json_without_type_tags(trial.hold) if trial.hold else None,
        "drill": _drill_to_json(view),
        "drilled": to_json_without_type_tags(trial.drilled) if trial.drilled else None,
        "running": _boot_target_to_json(trial.running),
        "candidate": _boot_target_to_json(trial.candidate),
        "failed_before": _why_candidate_failed_before(trial),
        "retried_with": _describe_what_earned_new_trial(trial),
        "condemned": [failure_to_json(item, trial, view.next_boot) for item in trial.condemned],
        "delayed_handback": _why_handback_is_delayed(view),
        "rest_waits": _does_rest_of_last_failure_wait(view),
        "second_trial": _second_trial_to_json(view),
        "behind": to_json_without_type_tags(view.behind),
        "observed": _observed_to_json(view),
        **differences_to_json(
            find_blamed_differences(trial, view.next_boot, view.failed_differences),
            view.transactions,
        ),
        "losses": view.losses,
        "other_packages": changed_packages_to_json(
            trial,
            view.transactions,
            view.last_sound_start,
            view.at,
            view.foreseen_settings,
            failures=view.package_failures,
        ),
        "package_failures": [
            *package_failures_to_json(
                trial,
                view.transactions,
                view.last_sound_start,
                view.package_failures,
                Moment(at=view.at, boot=trial.boot, uptime=view.uptime),
            )
        ],
        "refused": to_json_without_type_tags(trial.refused) if trial.refused else None,
        "verdict": _verdict_to_json(trial.judged),
        "awaits_verdict": is_boot_still_being_judged(trial),
        "due_verdict": {"failing": list(view.failing_so_far or ())} if is_due else None,
        "new_pods_untested": view.are_new_pods_untested,
        "broken": trial.broken,
        "broken_by_upgrade": has_upgrade_broken_node(trial),
        "was_sound": EVERY_CHECK in list_passed_checks(trial),
        "verifying": view.verifying,
        "next": _next_boot_to_json(view),
        "may_reboot": reboot_holds_to_json(list_reboot_holds(replace(view, drain=drain))),
        "half_installed": [
            to_json_without_type_tags(row)
            for row in current_half_installed_packages(view.next_boot, view.outdated)
        ],
        "hung_package_run": _hung_package_run_to_json(view),
        "transactions": [
            _package_transaction_to_json(item) for item in view.transactions[-MAX_TRANSACTIONS:]
        ],
        "story": [to_json_without_type_tags(moment) for moment in trial.story],
        "cluster": {
            # The decision is stored first: kured's init container must not slip in between.
            "cordon_wished": view.desires_cordon or trial.cordon,
            "cordon_overruled": bool(
                view.delivered and view.delivered.is_overruled_in_boot(trial.boot)
            ),
            "cordoned": view.delivered.cordoned if view.delivered else None,
            "foreign_cordon": view.delivered.foreign if view.delivered else None,
            "whose_cordon": view.delivered.whose if view.delivered else "",
            "lacks_room": bool(view.delivered and view.delivered.lacks_room),
            "blocked_drain": blocked_drain_to_json(view.delivered, trial.boot),
            "seen_at": view.node_seen_at,
            "waiting": view.waiting,
        },
        "board_news": view.board_news,
        "fleet": fleet_answer_to_json(
            view.asked,
            is_member=view.is_member,
            is_exempt=is_exempt_from_permission(trial) or bool(trial.wants_reboot),
        ),
        "skipped_upgrade": skipped_upgrade_to_json(view.skipped_upgrade if takes_turns else None),
        "waiting_packages": waiting_packages_to_json(waiting),
        "counters": dict(view.counters),
    }


def reboot_holds_to_json(reasons: Sequence[WaitReason]) -> MayRebootJson:
    """Return the answer that follows from the reasons against a reboot."""
    for_all = [reason for reason in reasons if find_hold(reason).refusal]
    return {
        "answer": not for_all,
        "reasons": [*dict.fromkeys(map(describe_reason_against_reboot, for_all))],
        "refusal": str(classify_reasons_against_reboot(for_all)),
        "holds": {find_hold(x).name: describe_reason_against_reboot(x) for x in for_all[::-1]},
        "drain_waits": [describe_reason_against_reboot(x) for x in reasons if x not in for_all],
    }


def _why_handback_is_delayed(view: StateFileInputs) -> str:
    delay = view.trial.delayed_handback
    return delay.why if delay and view.mode == "observe" else ""


def _describe_phase(view: StateFileInputs) -> str:
    trial = view.trial
    if view.mode == "observe" and trial.pinned:
        stays = "observing; the known-good stays the boot loader's default"
        given = "the boot loader is being given back to this host"
        return stays if trial.delayed_handback else given
    if trial.phase is Phase.ARMED:
        if view.unfinished:
            return "a trial is being armed; the boot loader is not set yet"
        if why_change_held_back(trial, view.next_boot, no_permission=view.no_permission):
            return "an update waits for this node's turn"
    if trial.phase is Phase.RECOVERED and _second_trial_to_json(view):
        return "back on the known-good; the update gets a second trial"
    control = trial.condemned[-1].control if trial.condemned else None
    meaning = (
        describe_reason_against_reboot(find_wait_reason_of_stranded_node(trial))
        if trial.phase is Phase.STRANDED
        else _PHASES[trial.phase]
    )
    return _COMPARED.get((trial.phase, control), meaning)


def _known_good_booted_flags_to_json(view: StateFileInputs) -> KeptEntryJson | None:
    """Return whether our menu entry has booted what it holds now, and anything at all."""
    good = desired_loader_state(view.trial).default
    if good is None or view.being_kept or view.next_boot is None:
        return None
    boots = view.next_boot.kept_boots
    return {"booted": good.fingerprint in boots, "ever_booted": bool(boots)}


def _drill_to_json(view: StateFileInputs) -> DrillJson | None:
    """Return the pending drill; it is ready once the boot loader is set for it."""
    drill = view.trial.drill
    if drill is None:
        return None
    cut_off = is_network_drill_active(view.trial)
    waits = f"the next boot ends in a {drill.failure.display_name} on purpose"
    return {
        "failure": str(drill.failure),
        "at": drill.at,
        "ready": drill.entry is not None and not view.unfinished,
        "cut_off": cut_off,
        "text": CUT_OFF if cut_off else waits,
    }


def _why_candidate_failed_before(trial: Trial) -> str:
    """Return why the candidate has failed here before; empty if it has not."""
    wanted = trial.candidate.boot_set.fingerprint if trial.candidate else None
    blamed = (failed for failed in trial.forgiven if not (failed.is_shared or failed.in_doubt))
    return next((failed.why for failed in blamed if failed.fingerprint == wanted), "")


def _describe_what_earned_new_trial(trial: Trial) -> str:
    is_due = trial.phase in {Phase.ARMED, Phase.TRIAL}
    earlier = (
        find_blame_ended_by_new_dependency(trial, trial.candidate)
        if is_due and trial.candidate
        else None
    )
    return describe_new_dependency_version(earlier.ended_by) if earlier else ""


def _does_rest_of_last_failure_wait(view: StateFileInputs) -> bool:
    trial = view.trial
    wanted = trial.candidate or (view.next_boot.wanted if view.next_boot else None)
    waits = trial.is_of_armed_host and trial.phase in {Phase.ARMED, Phase.STEADY}
    return (
        waits
        and isinstance(wanted, BootSetWithEntry)
        and is_failed_update_minus_its_firmware(trial, wanted)
    )


def _second_trial_to_json(view: StateFileInputs) -> SecondTrialJson | None:
    """Return the second trial that is to come or runs; it has no `at` once it is armed."""
    trial, at = view.trial, None
    inconclusive = (
        first_inconclusive_failure(trial, trial.candidate.boot_set.fingerprint)
        if trial.candidate
        else None
    )
    if trial.phase not in {Phase.ARMED, Phase.TRIAL}:
        at = view.second_trial_at if view.mode == "armed" else NEVER
        wanted = view.next_boot.wanted if view.next_boot else None
        inconclusive = trial.condemned[-1] if at and trial.condemned else None
        if (
            inconclusive
            and isinstance(wanted, BootSetWithEntry)
            and wanted.boot_set.fingerprint != inconclusive.fingerprint
        ):
            return None  # the update was removed or replaced
    if inconclusive is None:
        return None
    cause = sort_cause_first(inconclusive.reasons or [inconclusive.why])[0]
    return {"release": inconclusive.release, "at": at, "why": cause}


def _observed_to_json(view: StateFileInputs) -> ObservedJson:
    observed = view.observed or ObservedBoots()
    results = [boot.result for boot in observed.boots]
    last = observed.boots[-1] if observed.boots else None
    return {
        "counts": {str(result): results.count(result) for result in OutcomeIfArmed},
        "good": _boot_set_to_json(observed.good),
        "entry": observed.entry,
        "last": observed_boot_to_json(last, view.transactions) if last else None,
    }


def observed_boot_to_json(boot: ObservedBoot, runs: Journal) -> ObservedBootJson:
    """Return a changed boot of observe mode, with the package run that brought it."""
    release, changed = boot.target.boot_set.release, differences_to_json(boot.differences, runs)
    return {
        "boot": boot.boot,
        "at": boot.at,
        "release": release,
        "fingerprint": boot.target.boot_set.fingerprint,
        "good": {"release": boot.good.release, "fingerprint": boot.good.fingerprint},
        "result": str(boot.result),
        "why": boot.why,
        "reasons": list(boot.reasons),
        "in_doubt": boot.in_doubt,
        "brought": changed["brought"],
        "differences": None if boot.result is OutcomeIfArmed.KEEP else changed["differences"],
    }


def _hung_package_run_to_json(view: StateFileInputs) -> HungPackageRunJson | None:
    """Return the run with its age in whole hours, so that the state rarely changes."""
    run = find_hung_package_run(view.transactions, view.uptime)
    if run is None:
        return None
    hours = int(view.uptime - run.opened_at) // 3600
    return {"manager": run.manager, "pid": run.leader.pid or None, "hours": hours}


def _package_transaction_to_json(item: Transaction) -> TransactionJson:
    return {
        "time": item.time,
        "manager": item.manager,
        "state": str(item.state),
        "why": item.why,
        "command": item.command,
        "user": item.user,
        "changed": count_changed_packages(item),
        "text": describe_transaction(item),
    }


def _boot_set_to_json(boot_set: BootSet | None) -> BootSetJson | None:
    if boot_set is None:
        return None
    return {"release": boot_set.release, "fingerprint": boot_set.fingerprint}


def _boot_target_to_json(target: BootSetWithEntry | None) -> BootSetWithEntryJson | None:
    if target is None:
        return None
    return {
        "release": target.boot_set.release,
        "fingerprint": target.boot_set.fingerprint,
        "entry": target.entry,
        "summary": target.summary,
    }


def _verdict_to_json(verdict: Verdict | None) -> VerdictJson | None:
    if verdict is None:
        return None
    return {
        "outcome": str(verdict.outcome),
        "reasons": list(verdict.reasons),
        "elsewhere": verdict.elsewhere,
        "only_cni": lacks_only_work_of_cni(verdict),
        "work_fails": does_work_fail(verdict),
        "mere_loss": verdict.is_mere_loss,
        "known_losses": list(list_known_losses(verdict)),
        "notes": list(verdict.notes),
        "evidence": list(verdict.evidence),
        "headroom": [to_json_without_type_tags(size) for size in verdict.headroom],
        "checks": {check.name: str(check.answer) for check in verdict.checks},
        "undecided": {
            check.name: list(check.reasons)
            for check in verdict.checks
            if check.answer is CheckAnswer.NO_VERDICT and not had_nothing_to_check(check)
        },
        "idle": [check.name for check in verdict.checks if had_nothing_to_check(check)],
    }


def _next_boot_to_json(view: StateFileInputs) -> NextBootJson | None:
    trial, next_boot, no_permission = view.trial, view.next_boot, view.no_permission
    if next_boot is None:
        return None
    # One unreadable file may leave several parts unknown; each reason is listed once.
    parts = (next_boot.running, next_boot.wanted, next_boot.changes, next_boot.next_entry)
    return {
        "at": next_boot.taken_at,
        "outdated": view.outdated,
        "awaits_package_run": bool(view.package_run),
        "sentence": next_boot.sentence,
        "loads": None if isinstance(next_boot.next_entry, Unknown) else next_boot.next_entry,
        "once": next_boot.once_pending,
        "trial": trial.phase is Phase.ARMED and not no_permission,
        "held_back": why_change_held_back(
            trial, next_boot, no_permission=no_permission, is_current=not view.outdated
        ),
        "boots_another": will_next_boot_set_differ(
            trial, next_boot, no_permission=no_permission, is_current=not view.outdated
        ),
        "wanted": _boot_target_to_json(next_boot.wanted)
        if isinstance(next_boot.wanted, BootSetWithEntry)
        else None,
        "unknown": list(dict.fromkeys(part.why for part in parts if isinstance(part, Unknown))),
        "changes": (
            None
            if isinstance(next_boot.changes, Unknown)
            else [_change_to_json(c) for c in next_boot.changes]
        ),
        "changes_unknown": next_boot.changes.why if isinstance(next_boot.changes, Unknown) else "",
        "arming_due": not view.outdated and is_arming_due(trial, next_boot),
        "baseline_wait": next_boot.baseline_wait,
        "protection": _protection_to_json(next_boot.protection),
        "evidence": list(next_boot.evidence),
        "boot_shortfall_bytes": (
            None if isinstance(next_boot.boot_shortfall, Unknown) else next_boot.boot_shortfall
        ),
        "damage": list(next_boot.damage),
        "not_seen": list(next_boot.not_seen),
        "rehearsed": next_boot.rehearsed,
        "failed_firmware": next_boot.failed_firmware,
        "firmware_command": next_boot.firmware_command,
        "held_firmware": list(next_boot.held_firmware),
        "cni": next_boot.cni,
    }


def _change_to_json(change: Change) -> ChangeJson:
    """Return a change without its module, which is only for internal decisions."""
    return {
        "kind": str(change.kind),
        "area": str(change.area),
        "subject": change.subject,
        "before": change.before,
        "after": change.after,
        "risk": str(change.risk),
        "why": change.why,
        "unlisted": change.unlisted,
    }


def _protection_to_json(protection: Protection | Unknown) -> ProtectionJson:
    if isinstance(protection, Unknown):
        return {"level": "unknown", "reasons": [protection.why], "this_boot_only": [], "notes": []}
    return {
        "level": str(protection.level),
        "reasons": list(protection.reasons),
        "this_boot_only": list(protection.this_boot_only),
        "notes": list(protection.notes),
    }
