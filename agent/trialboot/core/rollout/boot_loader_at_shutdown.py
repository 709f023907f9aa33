"""Decides what a shutdown corrects in the boot loader, and what it records for the next boot.

Whether the reboot tries the update is decided in `turn_at_shutdown.py`.
"""

from dataclasses import replace

from trialboot.core.basic_host_facts import BootId, EntryId, Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.menu import (
    Menu,
    MenuEntry,
    resolve_next_boot_entry,
    resolve_one_shot_entry_id,
    without_one_shot,
)
from trialboot.core.rollout.armed_update import find_armed_update_if_pinned
from trialboot.core.rollout.board import LastBoardAnswer
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import BootOnce, ForgetOnce, PinKnownGood
from trialboot.core.trial.execution.known_good_pinning import has_unpin_action
from trialboot.core.trial.execution.stuck_trial import why_reset_may_not_boot_known_good
from trialboot.core.trial.queries.boot_marker_evidence import (
    PredictedBoot,
    count_missed_default_boots,
)
from trialboot.core.trial.state import (
    Decision,
    Trial,
    desired_loader_state,
    is_previous_known_good_running,
    one_shot_for_probation,
    with_probation,
)
from trialboot.core.trial.state_types import BootSetWithEntry


def is_unreadable_loader_an_error(decision: Decision, *, asks: bool, waits: bool) -> bool:
    """Return whether an unreadable boot loader is an error: an update needs permission."""
    return find_armed_update_if_pinned(decision) is not None and (asks or waits)


def why_default_may_boot_something_else(menu: Menu, good: BootSet | None) -> str:
    """Return why this kept boot set may not boot after the one-shot; empty if it does."""
    return why_reset_may_not_boot_known_good(without_one_shot(menu), "", good)


def must_restore_default(trial: Trial, menu: Menu, *, armed: bool | Unknown) -> bool:
    """Return whether our entry must become the default again. Never if the mode is unknown.

    A package or a person may have changed the default since the last snapshot, to an entry that
    has not proven itself and would boot again after each panic.
    """
    is_ours = armed is True and trial.pinned and trial.known_good is not None
    return is_ours and bool(
        why_default_may_boot_something_else(menu, desired_loader_state(trial).default)
    )


def find_probation_one_shot_entry(trial: Trial, menu: Menu) -> MenuEntry | None:
    """Return the entry that the one-shot of a probation boots; None if it is not set."""
    guard = one_shot_for_probation(trial)
    if guard is None or resolve_one_shot_entry_id(menu) != guard.entry:
        return None
    return _find_entry(menu, guard.entry)


def does_probation_one_shot_load_known_good(trial: Trial, loads: BootSet | Unknown) -> bool:
    """Return whether that entry still loads the known-good.

    If not, the one-shot would boot an update that is not armed: without a trial or permission.
    """
    guard = one_shot_for_probation(trial)
    return guard is not None and loads == guard.boot_set


def decision_for_present_known_good(
    decision: Decision, menu: Menu, boot: BootId, *, armed: bool | Unknown
) -> Decision | None:
    """Return the decision by which the known-good replaces the previous one as default; or None.

    Our entry still names the previous one if a guard has lost its one-shot, or if the daemon was
    stopped before it could move the default. That stays so if the previous one runs, or may run,
    because then the present one may no longer come up.
    """
    trial, good, previous = decision.trial, decision.trial.known_good, decision.trial.previous
    is_ours = armed is True and not has_unpin_action(decision.todo)
    if not (is_ours and good and previous):
        return None
    if menu.known_good != previous.fingerprint or find_probation_one_shot_entry(trial, menu):
        return None
    if _running_entry_id(trial, boot) is None or is_previous_known_good_running(trial):
        return None
    if not one_shot_for_probation(trial):
        return decision
    # What is left of setting the guard would set it again in the next boot.
    rest = (x for x in decision.todo if not isinstance(x, BootOnce | PinKnownGood))
    unguarded = with_probation(trial, trial.probation and replace(trial.probation, guard=None))
    return Decision(trial=unguarded, todo=(PinKnownGood(good), *rest))


def is_ended_guard_still_set(decision: Decision, menu: Menu) -> bool:
    """Return whether the daemon has ended a guard, but was stopped before its one-shot was gone.

    Such a one-shot may boot an update without a trial.
    """
    trial = decision.trial
    is_behind = trial.previous is not None and menu.known_good == trial.previous.fingerprint
    return is_behind and decision.todo[:1] == (ForgetOnce(),) and not one_shot_for_probation(trial)


def find_boot_entry_if_permitted(
    menu: Menu, armed: BootSetWithEntry, answer: LastBoardAnswer | None
) -> MenuEntry | Unknown:
    """Return the update's entry if this reboot has permission; only then is it hashed."""
    entry = _find_entry(menu, armed.entry)
    if entry is None:
        return Unknown(f"the boot menu has no entry «{armed.entry}» any more")
    return entry if answer and answer.permission.is_granted else Unknown("not looked at")


def _find_entry(menu: Menu, name: EntryId) -> MenuEntry | None:
    return next((entry for entry in menu.entries if entry.id == name), None)


def should_keep_expected_boot_record(
    trial: Trial, boot: BootId, before: PredictedBoot | None
) -> bool:
    """Return whether the prediction that led to this boot stays on disk.

    It stays until the trial knows what runs, because it shows whether an armed update was
    started.
    """
    is_entry_unknown = _running_entry_id(trial, boot) is None
    return before is not None and is_entry_unknown and trial.phase is Phase.ARMED


def predict_next_entry(
    menu: Menu, trial: Trial, boot: BootId, before: PredictedBoot | None
) -> PredictedBoot | None:
    """Return which entry should boot next; None if that is not known."""
    following = resolve_next_boot_entry(menu)
    if isinstance(following, Unknown):
        return None
    missed = count_missed_default_boots(before, _running_entry_id(trial, boot))
    return PredictedBoot(boot=boot, entry=following.entry.id, once=bool(menu.once), missed=missed)


def _running_entry_id(trial: Trial, boot: BootId) -> EntryId | None:
    return trial.running.entry if trial.running and trial.boot == boot else None
