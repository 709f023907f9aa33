"""Turns a change of `desired_loader_state` into actions, in an order safe at any power cut.

- A candidate or a blessed boot set is kept before anything in the loader changes.
- Before a one-shot leads away from the known-good, that is checked and pinned again.
- Before the default leaves the known-good, for a guard, the one-shot to it is set.
- Otherwise a one-shot is deleted before the default moves, so that none stays if the pin fails.
- The remains of a used one-shot go last, since they lead to the default anyway.
"""

from dataclasses import replace

from trialboot.core.boot_set import BootSet
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import (
    Action,
    BootOnce,
    ForgetOnce,
    Keep,
    PinKnownGood,
    Reboot,
    SecureRollback,
    Unpin,
)
from trialboot.core.trial.blame import find_stopping_failure
from trialboot.core.trial.events import (
    Blessed,
    Booted,
    Event,
    Judgement,
    KeepFailed,
    NextBootUnknownForLong,
    SnapshotTaken,
)
from trialboot.core.trial.state import (
    Decision,
    Trial,
    desired_loader_state,
    is_failed_boot_set,
    is_network_drill_active,
    is_own_one_shot,
    is_same_entry_or_boot_set,
    one_shot_for_probation,
)
from trialboot.core.trial.state_types import BootSetWithEntry


def with_loader_actions(before: Trial, decision: Decision, event: Event) -> Decision:
    """Add to a handler's decision the actions that bring the boot loader to its new state."""
    after = decision.trial
    default = desired_loader_state(after).default
    rest = tuple(action for action in decision.todo if not isinstance(action, Reboot))
    if default is None:
        if not before.pinned or isinstance(event, KeepFailed):
            return Decision(trial=after, todo=rest)
        forget = () if find_foreign_one_shot(before, event) else (ForgetOnce(),)
        # The record says pinned until `Unpin` has been performed (see `loader_handback`).
        return Decision(trial=replace(after, pin=before.pin), todo=(*forget, Unpin(), *rest))
    if reboots := tuple(action for action in decision.todo if isinstance(action, Reboot)):
        # `SecureRollback` pins too, and deletes any one-shot. But it waits for other work, and is
        # dropped with the reboot if this boot ends meanwhile.
        pin = () if default == desired_loader_state(before).default else (PinKnownGood(default),)
        return Decision(trial=after, todo=(*pin, *rest, SecureRollback(default), *reboots))
    return Decision(trial=after, todo=(*_plan(before, after, event, default), *rest))


def find_foreign_one_shot(trial: Trial, event: Event) -> BootSetWithEntry | None:
    """Return a one-shot that somebody else has set, for example with grub-reboot; or None.

    One that boots what has failed counts as ours, and so does one for what we would arm anyway.
    """
    once = (
        event.once if isinstance(event, Booted | SnapshotTaken | NextBootUnknownForLong) else None
    )
    if not isinstance(once, BootSetWithEntry):
        return None
    wanted = event.wanted if isinstance(event, SnapshotTaken) else None
    as_wanted = isinstance(wanted, BootSetWithEntry) and is_same_entry_or_boot_set(once, wanted)
    as_wanted &= one_shot_for_probation(trial) is None
    ours = (
        as_wanted or is_own_one_shot(trial, once) or find_stopping_failure(trial.condemned, once)
    )
    return None if ours else once


def why_one_shot_is_wrong(trial: Trial, event: Event) -> str:
    """Return how the one-shot that a snapshot shows is corrected; empty if it stays."""
    desired = desired_loader_state(trial).one_shot
    # While it is not known what runs, this boot may be the one that has used the one-shot.
    if not isinstance(event, SnapshotTaken) or (desired and trial.running is None):
        return ""
    once = event.once
    if isinstance(once, BootSetWithEntry) and find_stopping_failure(trial.condemned, once):
        return (
            f"a one-shot led to {once.boot_set.release}, which has failed here: deleted "
            "(«trialboot retry» first)"
        )
    if desired and once is None:
        return f"the one-shot for {desired.boot_set.release} was gone: set again"
    return ""


def _plan(before: Trial, after: Trial, event: Event, default: BootSet) -> tuple[Action, ...]:
    old, once = desired_loader_state(before), desired_loader_state(after).one_shot
    is_wrong = why_one_shot_is_wrong(after, event)
    is_unwanted = _is_one_shot_left_over(before, after, event) or (is_wrong and not once)
    forget = (ForgetOnce(),) if is_unwanted else ()
    is_spent = not forget and _is_one_shot_spent(before, after, event)
    clean_up = (ForgetOnce(spent=True),) if is_spent else ()
    pin = PinKnownGood(default)
    # After a refusal of the boot store, the state returns to the default that the loader still
    # has.
    move = () if default == old.default or isinstance(event, KeepFailed) else (pin,)
    if once and (once != old.one_shot or is_wrong):
        if default != after.known_good:
            return (BootOnce(once.entry), *move)
        keep = () if once.boot_set == default else (Keep(once.boot_set, once.entry),)
        return (pin, *keep, *forget, BootOnce(once.entry))
    if isinstance(event, Judgement | Blessed) and after.running and after.pin != before.pin:
        return (Keep(default, after.running.entry), pin, *forget, *clean_up)
    return (*forget, *move, *clean_up)


def _is_one_shot_left_over(before: Trial, after: Trial, event: Event) -> bool:
    """Return whether the loader may hold a one-shot of ours that the new state does not name."""
    old = desired_loader_state(before).one_shot
    if isinstance(event, Booted):
        # Finishing a decision after a power cut may have set a used one-shot again.
        is_over = _uses_one_shot(before) and (before.stage != after.stage or old is not None)
        is_left = event.once_pending and is_over and not desired_loader_state(after).one_shot
    else:
        is_left = old is not None and not is_own_one_shot(after, old)
    foreign = find_foreign_one_shot(before, event)
    return is_left and (foreign is None or is_failed_boot_set(after, foreign.boot_set))


def _is_one_shot_spent(before: Trial, after: Trial, event: Event) -> bool:
    """Return whether a boot by one-shot is over, or its remains may have undone a rollback."""
    has_booted = isinstance(event, Booted) or before.phase is Phase.TRIAL
    is_over = has_booted and _uses_one_shot(before) and not _uses_one_shot(after)
    return is_over or (after.phase is Phase.STRANDED and before.phase is not Phase.STRANDED)


def _uses_one_shot(trial: Trial) -> bool:
    is_booted_once = trial.phase is Phase.TRIAL or is_network_drill_active(trial)
    return is_booted_once or desired_loader_state(trial).one_shot is not None
