"""Decides whether a node may reboot now. Commands, screens and metrics all use this answer.

If the known-good would boot and leave the update waiting, that counts as one reason against a
reboot, whatever holds the update back: see `find_held_back_reason`. The setting
`may_reboot.without_change` waives that reason for an update that is held or has failed. A node
that a boot has broken may always reboot, because its fix may need that.
"""

from collections.abc import Iterator
from dataclasses import dataclass, replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.kubernetes.drain_blockers import Drain, must_pause_after_blocked_drain
from trialboot.core.packages.half_installed import (
    InterruptedInstallation,
    list_half_installed_packages,
)
from trialboot.core.rollout.armed_update import find_fleet_refusal
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.rollout.board_answer_age import has_permission_expired
from trialboot.core.status_enums import BoardAnswer, ChangeArea, ChangeRisk, Outcome, Phase
from trialboot.core.timestamp import Timestamp, seconds_between
from trialboot.core.trial.blame import find_stopping_failure
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.next_reboot import find_held_back_reason
from trialboot.core.trial.queries.wait_reasons import (
    WaitKind,
    WaitReason,
    find_wait_reason_of_phase,
    sort_wait_reasons,
)
from trialboot.core.trial.queries.wait_sentences import describe_reason_against_reboot
from trialboot.core.trial.state import (
    Trial,
    is_exempt_from_permission,
    is_known_good,
    is_network_drill_active,
    list_reasons_not_to_try,
    summarize_verdict_reasons,
)
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry


@dataclass(frozen=True, slots=True, kw_only=True)
class RebootFacts:
    """All that decides whether a node may reboot."""

    at: Timestamp
    mode: str
    trial: Trial
    next_boot: NextBoot | None
    package_run: str = ""
    """The name of the running package manager, or empty."""
    stale: bool = False
    """Something has changed since the next-boot summary was taken."""
    unfinished: bool = False
    """Actions of the last decision are not performed yet."""
    has_unstored_records: bool = False
    """The disk is full or read-only, and some records are only in memory."""
    without_change: bool = False
    """The setting of that name."""
    asked: LastBoardAnswer | None = None
    """The fleet's last answer in this boot; None if there is none."""
    is_member: bool = False
    """This node asks the fleet's board before it tries an update."""
    needs_slot: bool = False
    """It asks a FleetLock server before it reboots."""
    drain: Drain | None = None
    """The drain of this node in this boot."""

    @property
    def no_permission(self) -> str:
        """Why the fleet makes the update or the wanted reboot wait; empty if it does not."""
        return find_fleet_refusal(self.trial, self.asked, seen=self.is_member or self.needs_slot)

    @property
    def outdated(self) -> str:
        """Why the next-boot summary may lack the latest change; empty if it is up to date."""
        return next(map(describe_reason_against_reboot, _unseen_change_obstacles(self)), "")


def list_reboot_holds(facts: RebootFacts) -> tuple[WaitReason, ...]:
    """Return the reasons against a reboot, in their order. Missing information is a reason."""
    trial, next_boot, refusal = facts.trial, facts.next_boot, facts.no_permission
    is_armed = facts.mode == "armed"
    half_installed = current_half_installed_packages(next_boot, facts.outdated)
    return sort_wait_reasons(
        (
            *_unseen_change_obstacles(facts),
            *((WaitReason(WaitKind.UNSTORED),) if is_armed and facts.has_unstored_records else ()),
            *((WaitReason(WaitKind.LOADER_NOT_SET),) if facts.unfinished else ()),
            *(
                WaitReason(WaitKind.HALF_INSTALLED, f"{row.what}: «{row.command}» first")
                for row in half_installed
            ),
            *_phase_obstacles(trial),
            *_verdict_obstacles(trial),
            *(_unprotected_boot_obstacles(trial, next_boot) if is_armed else ()),
            *_next_boot_obstacles(facts),
            *((WaitReason(WaitKind.TURN, refusal),) if trial.wants_reboot and refusal else ()),
            *(list_cluster_holds(trial, facts.asked, is_armed=is_armed) if facts.asked else ()),
            *_drain_obstacles(facts),
        )
    )


def current_half_installed_packages(
    next_boot: NextBoot | None, outdated: str
) -> tuple[InterruptedInstallation, ...]:
    """Return the half-installed packages; none if `next_boot` is missing or `outdated`."""
    return (
        () if next_boot is None or outdated else list_half_installed_packages(next_boot.condition)
    )


def _unseen_change_obstacles(facts: RebootFacts) -> Iterator[WaitReason]:
    if facts.package_run:
        yield WaitReason(WaitKind.PACKAGE_RUN, facts.package_run)
    elif facts.stale:
        yield WaitReason(WaitKind.OUTDATED)


def _phase_obstacles(trial: Trial) -> Iterator[WaitReason]:
    if trial.drill:
        kind = WaitKind.DRILL_RUNS if is_network_drill_active(trial) else WaitKind.DRILL_WAITS
        yield WaitReason(kind, trial.drill.failure.display_name)
    is_waived = trial.phase is Phase.STRANDED and _may_reboot_for_fix(trial)
    if (reason := find_wait_reason_of_phase(trial)) and not is_waived:
        yield reason


def list_cluster_holds(
    trial: Trial, asked: LastBoardAnswer, *, is_armed: bool = True
) -> Iterator[WaitReason]:
    """Yield what holds a reboot of any purpose, by a poll's answer or by a shutdown's."""
    is_needed = trial.phase is Phase.ARMED or trial.broken or trial.wants_reboot
    if asked.reboot_waits:
        yield WaitReason(WaitKind.BROKEN_NODES, asked.reboot_waits)
    if asked.quorum_waits:
        yield WaitReason(WaitKind.CONTROL_PLANE, asked.quorum_waits)
    elif asked.permission.answer is BoardAnswer.AWAY and is_armed and not is_needed:
        yield WaitReason(WaitKind.BOARD_AWAY, asked.permission.why)
    if asked.storage_waits:
        yield WaitReason(WaitKind.STORAGE, asked.storage_waits)
    if asked.package_wait:
        yield WaitReason(WaitKind.PACKAGES, asked.package_wait.why)


def is_reboot_due_for_new_pods(trial: Trial, asked: LastBoardAnswer | None) -> bool:
    """Return whether a node asks for the reboot that tests new pods, and the cluster allows it."""
    is_free = trial.phase in AT_REST and not trial.hold
    if not (asked and asked.tests_new_pods and is_free):
        return False
    return not any(list_cluster_holds(trial, asked))


def _drain_obstacles(facts: RebootFacts) -> Iterator[WaitReason]:
    """Yield the reasons for which kured would drain this node in vain."""
    drain = facts.drain
    if drain and drain.blockers and must_pause_after_blocked_drain(drain.kured_at, facts.at):
        yield WaitReason(WaitKind.DRAIN_BLOCKED)
    asked = facts.asked if facts.trial.phase is Phase.ARMED else None
    if asked and asked.permission.answer is BoardAnswer.GO:
        age = seconds_between(asked.at, facts.at)
        if has_permission_expired(spacing=asked.spacing, age=age):
            yield WaitReason(WaitKind.OLD_ANSWER)


def _may_reboot_for_fix(trial: Trial) -> bool:
    """Return whether a node is broken on its known-good, so that it has nothing to lose."""
    return bool(trial.broken) and trial.running is not None and is_known_good(trial, trial.running)


def _verdict_obstacles(trial: Trial) -> Iterator[WaitReason]:
    """Yield a reason if the known-good cannot be judged: neither could the update."""
    verdict = trial.judged if trial.phase is Phase.ARMED else None
    if verdict and verdict.outcome is Outcome.UNSURE and not is_exempt_from_permission(trial):
        yield WaitReason(WaitKind.NO_VERDICT, summarize_verdict_reasons(verdict))


def _unprotected_boot_obstacles(trial: Trial, next_boot: NextBoot | None) -> Iterator[WaitReason]:
    """Yield a reason if the next boot has never run, is no trial, and so has no fallback."""
    if next_boot is None or isinstance(next_boot.wanted, Unknown) or trial.report_only:
        return
    is_untried = next_boot.provisional and trial.phase is Phase.STEADY
    if not is_untried and (trial.pinned or next_boot.changes == ()):
        return
    if not trial.pinned and trial.running is not None and trial.judged is None:
        yield WaitReason(WaitKind.NO_BOOT_PASSED)
    else:
        why = next_boot.provisional if trial.pinned else "no known-good is kept"
        yield WaitReason(WaitKind.NO_FALLBACK, why)


def _next_boot_obstacles(facts: RebootFacts) -> Iterator[WaitReason]:
    trial, next_boot = facts.trial, facts.next_boot
    if next_boot is None:
        yield WaitReason(WaitKind.NO_SNAPSHOT)
        return
    held_back = find_held_back_reason(
        trial, next_boot, no_permission=facts.no_permission, is_current=not facts.outdated
    )
    if held_back and not isinstance(next_boot.next_entry, Unknown):
        is_waived = facts.without_change and _is_update_on_hold_or_failed(trial, next_boot)
        # In the other phases, `_phase_obstacles` has a reason.
        if trial.phase in AT_REST and not (is_waived or _may_reboot_for_fix(trial)):
            yield held_back
    elif isinstance(next_boot.wanted, Unknown):
        yield WaitReason(WaitKind.NEXT_BOOT_UNKNOWN, next_boot.wanted.why)
    else:
        obstacles = next_boot.wanted.obstacles if trial.pinned else ()
        unfit = list_reasons_not_to_try(trial, replace(next_boot.wanted, obstacles=obstacles))
        yield from (WaitReason(WaitKind.NEXT_BOOT_UNFIT, why) for why in unfit)
        if not trial.pinned:
            yield from _failed_boot_set_obstacles(trial, next_boot.wanted)
    yield from (WaitReason(WaitKind.KNOWN_GOOD_DAMAGED, why) for why in next_boot.damage)
    if not isinstance(next_boot.changes, Unknown):
        # Something other than the wanted boot set may boot.
        dangers = (row for row in next_boot.changes if row.risk is ChangeRisk.DANGER)
        yield from (
            WaitReason(WaitKind.LOADER_DANGER, f"{row.subject}: {row.after}: {row.why}")
            for row in dangers
            if row.area is ChangeArea.LOADER
        )


def _is_update_on_hold_or_failed(trial: Trial, next_boot: NextBoot) -> bool:
    """Return whether an update that is held back is known, not refused, and not armed."""
    wanted = next_boot.wanted
    if trial.phase is Phase.ARMED or isinstance(wanted, Unknown):
        return False
    return not list_reasons_not_to_try(trial, wanted)


def _failed_boot_set_obstacles(trial: Trial, wanted: BootSetWithEntry) -> Iterator[WaitReason]:
    """Yield a reason if the wanted boot set failed here. Without a pin it would boot again."""
    if failed := find_stopping_failure(trial.condemned, wanted):
        yield WaitReason(WaitKind.NEXT_BOOT_FAILED, failed.why, failed.release)
