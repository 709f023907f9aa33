"""Decides which actions the pin worker performs, what stays kept, and what a failure means.

The rules for one-shots are in `core/rollout/one_shot_permission.py`, the check before an automatic
reboot is in `rollback_check.py`.
"""

from collections.abc import Iterable
from itertools import takewhile

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import BootStoreError, LoaderError, TrialbootError
from trialboot.core.menus.menu import (
    CANDIDATE,
    KNOWN_GOOD,
    Menu,
    MenuEntry,
    kept_candidate_fingerprint,
    resolve_next_boot_entry,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import (
    PIN_ACTIONS,
    Action,
    ForgetOnce,
    Keep,
    Repair,
    SecureRollback,
    Unpin,
)
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Decision, Trial, desired_loader_state
from trialboot.core.trial.state_types import AT_REST, BootSetWithEntry
from trialboot.core.update.firmware_substitution import FirmwareSubstitution


def next_pin_worker_batch(decision: Decision) -> tuple[Action, ...]:
    """Return the actions of one run of the pin worker: all before the first of the daemon's."""
    return tuple(takewhile(lambda action: isinstance(action, PIN_ACTIONS), decision.todo))


def has_unpin_action(actions: Iterable[Action]) -> bool:
    """Return whether these actions give the boot loader back to the host."""
    return any(isinstance(action, Unpin) for action in actions)


def decision_if_known_good_is_default(record: Decision | Unknown | None) -> Decision | None:
    """Return the stored decision if it shows that the boot loader's default is ours."""
    return record if isinstance(record, Decision) and record.trial.pinned else None


def is_menu_empty(menu: Menu | Unknown) -> bool:
    """Return whether a menu was read and has no entry, as if its partition is not mounted."""
    return isinstance(menu, Menu) and not menu.entries


def next_entry_if_it_is_known_good(menu: Menu) -> MenuEntry | None:
    """Return the known-good's entry if it is certain that the boot loader starts it next."""
    found = resolve_next_boot_entry(menu)
    return None if isinstance(found, Unknown) or found.entry.id != KNOWN_GOOD else found.entry


def boot_set_for_candidate_entry(trial: Trial) -> Fingerprint | None:
    """Return the boot set that our second entry must have for the one-shot; or None."""
    once = desired_loader_state(trial).one_shot
    return once.boot_set.fingerprint if once and once.entry == CANDIDATE else None


def is_candidate_entry_obsolete(trial: Trial, menu: Menu) -> bool:
    """Return whether to delete our second entry. No menu is rewritten for that in a rollback."""
    good = trial.known_good.fingerprint if trial.known_good else None
    needed = {"", good, boot_set_for_candidate_entry(trial)}
    is_free = trial.phase in AT_REST and not menu.once.startswith(CANDIDATE)
    return is_free and kept_candidate_fingerprint(menu) not in needed


def find_firmware_substitution(
    next_boot: NextBoot | Unknown | None, target: BootSetWithEntry
) -> FirmwareSubstitution | None:
    """Return how to make a boot set that no entry of the host loads. The boot store checks it."""
    is_made = target.entry == CANDIDATE
    return next_boot.substitution if is_made and isinstance(next_boot, NextBoot) else None


# --- the boot store -------------------------------------------------------------------------


def boot_sets_to_keep(trial: Trial) -> set[Fingerprint]:
    """Return what stays in the boot store: the known-good, the one before it and the candidate."""
    candidate = trial.candidate.boot_set if trial.candidate else None
    return {each.fingerprint for each in (trial.known_good, trial.previous, candidate) if each}


def sort_known_good_first(kept: Iterable[Fingerprint], trial: Trial) -> list[Fingerprint]:
    """Return the order in which boot sets get space that may be enough for only one."""
    good = trial.known_good.fingerprint if trial.known_good else None
    return sorted(kept, key=lambda fingerprint: fingerprint != good)


def boot_set_to_evict(
    kept: Iterable[Fingerprint], keeping: Fingerprint, menu: Menu
) -> Fingerprint | None:
    """Return a boot set to delete to make room for `keeping`; never the one of our menu entry."""
    return next((each for each in kept if each not in {keeping, menu.known_good}), None)


# --- failures -------------------------------------------------------------------------------


def unmounted_partition_error(action: Action, lost: str) -> TrialbootError | None:
    """Return the error for an action that needs the boot loader's files, which are not mounted.

    Only what a restart does by itself is possible: ending the one-shot and booting the known-good.
    `lost` says which partition is missing.
    """
    if isinstance(action, SecureRollback | ForgetOnce):
        return None
    if isinstance(action, Keep):
        return BootStoreError(f"{lost}: nothing can be kept for the boot loader")
    return LoaderError(f"{lost}: the boot loader's files are there")


def may_restore_host_default(trial: Trial, failed: Action) -> bool:
    """Return whether the host may get its default back after the boot store has refused an action.

    That is the last resort for a known-good that cannot be repaired: a boot without a trial is
    better than a menu that waits for input. But during or after a failed trial, the host's own
    default is what is tried, or what has failed.
    """
    return isinstance(failed, Repair) and trial.phase is Phase.STEADY and not trial.condemned


def make_one_shot_cleanup_action(trial: Trial) -> ForgetOnce:
    """Return what becomes of the one-shot then: only a drill has one of ours, and others stay."""
    return ForgetOnce(spent=trial.drill is None)
