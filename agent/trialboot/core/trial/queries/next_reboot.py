"""Answers what a reboot would do now: which boot set it loads, and whether that is what runs.

The trial alone does not decide this: somebody else's one-shot boots first, and a host that has
lost the record of its known-good still boots it.
"""

from collections.abc import Mapping
from types import MappingProxyType
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.core.facts import Unknown
from trialboot.core.nextboot.change import Kind
from trialboot.core.nextboot.sentence import format_truncated_name_list
from trialboot.core.trial.blame import find_failure, list_suspects
from trialboot.core.trial.outlook import Outlook
from trialboot.core.trial.state import Trial
from trialboot.core.trial.values import Choice
from trialboot.core.words import KNOWN_GOOD, Control, Phase

_NOT_ARMED: Final = "it is not armed yet"
_PHASES: Final[Mapping[Phase, str]] = MappingProxyType(
    {
        Phase.TRIAL: "this boot is on trial, and has not passed",
        Phase.STRANDED: "nothing else is tried until somebody has looked at this node",
    }
)


def why_change_held_back(
    trial: Trial, outlook: Outlook | None, *, no_permission: str = "", is_current: bool = False
) -> str:
    """Return why the next boot is the known-good instead of the wanted boot set; or empty.

    `no_permission` is why the fleet makes an armed candidate wait; empty if it may be tried.
    `is_current` says that the outlook is up to date, so its change should have been armed by now.
    """
    good = trial.known_good
    if outlook is None or good is None or not trial.pinned or _wants_reboot_without_trial(trial):
        return ""
    if trial.phase is Phase.ARMED:
        return _why_change_waits_for_fleet(trial, outlook, no_permission)
    why = _why_change_not_armed(trial, outlook, good)
    if why:
        return why
    if trial.phase is Phase.CONDEMNED:
        return "the known-good has to be checked first" if outlook.changes else ""
    return _NOT_ARMED if is_current and _is_arming_overdue(trial, outlook, good) else ""


def is_arming_due(trial: Trial, outlook: Outlook) -> bool:
    """Return whether a change is held back only because it has not been armed yet."""
    is_held_back = bool(why_change_held_back(trial, outlook, is_current=True))
    return is_held_back and not why_change_held_back(trial, outlook)


def _wants_reboot_without_trial(trial: Trial) -> bool:
    """Return whether the node asks for a reboot that tries nothing, and only ends this boot."""
    return bool(trial.wants_reboot) and trial.phase is not Phase.ARMED


def _why_change_waits_for_fleet(trial: Trial, outlook: Outlook, no_permission: str) -> str:
    """Return why the fleet makes a change wait. The wanted boot set may not be armed yet."""
    wanted, candidate = outlook.wanted, trial.candidate
    if isinstance(wanted, Unknown) or candidate is None or not no_permission:
        return no_permission
    is_armed = wanted.boot_set.fingerprint == candidate.boot_set.fingerprint
    return no_permission if is_armed else _NOT_ARMED


def _why_change_not_armed(trial: Trial, outlook: Outlook, good: BootSet) -> str:
    """Return why nothing is armed, although this host wants another boot set; or empty."""
    if isinstance(outlook.wanted, Unknown):
        return "what this host itself would boot is not known"
    if outlook.changes == () or outlook.wanted.boot_set.fingerprint == good.fingerprint:
        return ""
    if trial.hold:
        until = f" until {trial.hold.until}" if trial.hold.until else ""
        return f"the operator holds it{until} ({trial.hold.why})"
    if trial.refused:
        why = "this host cannot try" if trial.refused.obstacles else "a pre-check refuses"
        return f"{why} {trial.refused.release}"
    return _PHASES.get(trial.phase) or _why_boot_set_not_retried(trial, outlook.wanted)


def _is_arming_overdue(trial: Trial, outlook: Outlook, good: BootSet) -> bool:
    """Return whether the known-good boots next although nothing speaks against the change.

    That lasts while the decision to arm cannot be stored. A host that does not know what runs, or
    what would change, arms nothing either, but it may need the reboot to find out.
    """
    wanted, changes = outlook.wanted, outlook.changes
    # The outlook still shows the one-shot of a guard that this change has just ended.
    is_pinned = outlook.next_entry == KNOWN_GOOD or trial.probation is not None
    if trial.running is None or isinstance(changes, Unknown) or not is_pinned:
        return False
    return bool(changes) and isinstance(wanted, Choice) and wanted.boot_set != good


def _why_boot_set_not_retried(trial: Trial, choice: Choice) -> str:
    """Return why a boot set gets no further trial by itself; empty if it has had none."""
    failed, wanted = find_failure(trial.condemned, choice), choice.boot_set
    if failed is None:
        return ""
    if failed.release != wanted.release:
        suspects = format_truncated_name_list(sorted(list_suspects(failed)))
        return f"{wanted.release} would boot with what has failed here: {suspects}"
    if failed.recalled and not failed.in_soak:
        return f"{wanted.release} is recalled and is not booted again"
    if failed.in_doubt:
        return f"{wanted.release} gets a second trial after a pause"
    if failed.is_shared or failed.control is Control.DOUBTED:
        return f"{wanted.release} did not pass here, and is not booted again by itself"
    return f"{wanted.release} has failed here and is not booted again"


def will_next_boot_set_differ(
    trial: Trial, outlook: Outlook | None, *, no_permission: str = "", is_current: bool = False
) -> bool | None:
    """Return whether the next boot loads a different boot set than this one; None if not known."""
    if outlook is None:
        return None
    if trial.wants_reboot:
        return True
    if trial.report_only and outlook.next_entry == KNOWN_GOOD:
        # Only the lost record named the known-good, so the answer is known only if it runs now.
        running = outlook.running
        return False if isinstance(running, Choice) and running.entry == KNOWN_GOOD else None
    good, is_back = trial.known_good, trial.pinned and outlook.changes == ()
    if good is None or not (
        is_back
        or why_change_held_back(trial, outlook, no_permission=no_permission, is_current=is_current)
    ):
        return None if isinstance(outlook.changes, Unknown) else bool(outlook.changes)
    loads = _boot_set_of_foreign_one_shot(outlook) or good
    return None if trial.running is None else trial.running.boot_set != loads


def _boot_set_of_foreign_one_shot(outlook: Outlook) -> BootSet | None:
    """Return what a one-shot boots that is not for the wanted boot set; None without one."""
    rows = () if isinstance(outlook.changes, Unknown) else outlook.changes
    has_one = any(row.kind is Kind.ONE_SHOT for row in rows)
    return outlook.once.boot_set if has_one and isinstance(outlook.once, Choice) else None
