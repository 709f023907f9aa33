"""Answers what a reboot would do now: which boot set it loads, and whether that is what runs.

The trial alone does not decide this: somebody else's one-shot boots first, and a host that has
lost the record of its known-good still boots it.
"""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.status_enums import KNOWN_GOOD, Phase
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.queries.wait_reasons import (
    WaitKind,
    WaitReason,
    list_reasons_why_update_waits,
)
from trialboot.core.trial.queries.wait_sentences import describe_why_update_is_held_back
from trialboot.core.trial.state import Trial
from trialboot.core.trial.state_types import BootSetWithEntry
from trialboot.core.update.next_boot_change import ChangeKind

_NOT_ARMED: Final = WaitReason(WaitKind.NOT_ARMED)


def find_held_back_reason(
    trial: Trial, next_boot: NextBoot | None, *, no_permission: str = "", is_current: bool = False
) -> WaitReason | None:
    """Return why the next boot is the known-good instead of the wanted boot set; or None.

    `no_permission` is why the fleet makes an armed candidate wait; empty if it may be tried.
    `is_current` says that the next-boot summary is up to date, so its change should have been
    armed by now.
    """
    good = trial.known_good
    if next_boot is None or good is None or not trial.pinned or _wants_reboot_without_trial(trial):
        return None
    wanted = next_boot.wanted
    if trial.phase is Phase.ARMED:
        if not no_permission:
            return None
        if _is_other_boot_set_armed(trial, wanted):
            return _NOT_ARMED
        return list_reasons_why_update_waits(trial, wanted, no_permission)[0]
    if _has_something_to_hold_back(trial, next_boot, good) and (
        reasons := list_reasons_why_update_waits(trial, wanted)
    ):
        return reasons[0]
    return _NOT_ARMED if is_current and _is_arming_overdue(trial, next_boot, good) else None


def why_change_held_back(
    trial: Trial, next_boot: NextBoot | None, *, no_permission: str = "", is_current: bool = False
) -> str:
    """Return the result of `find_held_back_reason` as a sentence; empty without one."""
    reason = find_held_back_reason(
        trial, next_boot, no_permission=no_permission, is_current=is_current
    )
    return describe_why_update_is_held_back(reason) if reason else ""


def is_arming_due(trial: Trial, next_boot: NextBoot) -> bool:
    """Return whether a change is held back only because it has not been armed yet."""
    return find_held_back_reason(trial, next_boot, is_current=True) == _NOT_ARMED


def _wants_reboot_without_trial(trial: Trial) -> bool:
    """Return whether the node asks for a reboot that tries nothing, and only ends this boot."""
    return bool(trial.wants_reboot) and trial.phase is not Phase.ARMED


def _is_other_boot_set_armed(trial: Trial, wanted: BootSetWithEntry | Unknown) -> bool:
    """Return whether the wanted boot set has yet to replace the armed candidate."""
    if isinstance(wanted, Unknown) or trial.candidate is None:
        return False
    return wanted.boot_set.fingerprint != trial.candidate.boot_set.fingerprint


def _has_something_to_hold_back(trial: Trial, next_boot: NextBoot, good: BootSet) -> bool:
    """Return whether this host may want another boot set, or has not ended its rollback."""
    if isinstance(next_boot.wanted, Unknown):
        return True
    if trial.phase is Phase.CONDEMNED:
        return next_boot.changes != ()
    return next_boot.changes != () and next_boot.wanted.boot_set.fingerprint != good.fingerprint


def _is_arming_overdue(trial: Trial, next_boot: NextBoot, good: BootSet) -> bool:
    """Return whether the known-good boots next although nothing speaks against the change.

    That lasts while the decision to arm cannot be stored. A host that does not know what runs, or
    what would change, arms nothing either, but it may need the reboot to find out.
    """
    wanted, changes = next_boot.wanted, next_boot.changes
    # The next-boot summary still shows the one-shot of a guard that this change has just ended.
    is_pinned = next_boot.next_entry == KNOWN_GOOD or trial.probation is not None
    if trial.running is None or isinstance(changes, Unknown) or not is_pinned:
        return False
    return bool(changes) and isinstance(wanted, BootSetWithEntry) and wanted.boot_set != good


def will_next_boot_set_differ(
    trial: Trial, next_boot: NextBoot | None, *, no_permission: str = "", is_current: bool = False
) -> bool | None:
    """Return whether the next boot loads a different boot set than this one; None if not known."""
    if next_boot is None:
        return None
    if trial.wants_reboot:
        return True
    if trial.report_only and next_boot.next_entry == KNOWN_GOOD:
        # Only the lost record named the known-good, so the answer is known only if it runs now.
        running = next_boot.running
        return (
            False
            if isinstance(running, BootSetWithEntry) and running.entry == KNOWN_GOOD
            else None
        )
    if next_boot.provisional and next_boot.changes == ():
        return None
    good, is_back = trial.known_good, trial.pinned and next_boot.changes == ()
    if good is None or not (
        is_back
        or find_held_back_reason(
            trial, next_boot, no_permission=no_permission, is_current=is_current
        )
    ):
        return None if isinstance(next_boot.changes, Unknown) else bool(next_boot.changes)
    loads = _boot_set_of_foreign_one_shot(next_boot) or good
    return None if trial.running is None else trial.running.boot_set != loads


def is_reboot_of_no_use(trial: Trial, next_boot: NextBoot | None) -> bool:
    """Return whether no trial is due and a reboot boots what runs, so that kured gets a no."""
    return trial.phase is Phase.STEADY and will_next_boot_set_differ(trial, next_boot) is False


def _boot_set_of_foreign_one_shot(next_boot: NextBoot) -> BootSet | None:
    """Return what a one-shot boots that is not for the wanted boot set; None without one."""
    rows = () if isinstance(next_boot.changes, Unknown) else next_boot.changes
    has_one = any(row.kind is ChangeKind.ONE_SHOT for row in rows)
    return (
        next_boot.once.boot_set
        if has_one and isinstance(next_boot.once, BootSetWithEntry)
        else None
    )
