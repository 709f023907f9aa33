"""Decides what a removal or a downgrade undoes, and what it leaves for a later installation."""

from dataclasses import replace

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import KNOWN_GOOD, Menu, resolve_one_shot_entry_id
from trialboot.core.trial.actions import BootOnce, ForgetOnce, PinKnownGood, Repair
from trialboot.core.trial.execution.known_good_pinning import (
    decision_if_known_good_is_default,
    has_unpin_action,
)
from trialboot.core.trial.state import (
    Decision,
    desired_loader_state,
    is_previous_known_good_running,
    one_shot_for_probation,
    with_boot_loader_given_back,
    with_probation,
    without_candidate,
)


def is_foreign_one_shot(menu: Menu | Unknown, record: Decision | Unknown | None) -> bool:
    """Return whether somebody else has set the one-shot, as far as that is known."""
    if not isinstance(record, Decision):
        return False
    trial = record.trial
    begun = (action for action in record.todo if isinstance(action, BootOnce))
    ones = (trial.candidate, trial.replaced, trial.drill, one_shot_for_probation(trial), *begun)
    ours = {each.entry for each in ones if each}
    if isinstance(menu, Unknown):  # then its one-shot is unknown, too
        return not ours and not any(isinstance(action, ForgetOnce) for action in record.todo)
    once = resolve_one_shot_entry_id(menu)
    return isinstance(once, str) and once not in {KNOWN_GOOD, *ours}


def decision_for_reinstall(
    record: Decision | Unknown | None, *, is_forced: bool = False
) -> Decision | None:
    """Return a decision that first makes the known-good the default again; None if none is needed.

    The record stays, with its failed boot sets: the host's own default may be one of them. After
    a forced handback, the host keeps its boot loader until it is armed again.
    """
    decision = decision_if_known_good_is_default(record)
    if decision is None:
        return None
    if is_forced:
        return Decision(trial=with_boot_loader_given_back(without_candidate(decision.trial)))
    good = desired_loader_state(decision.trial).default
    if good is None or Repair(good) in decision.todo:
        return None
    return replace(decision, todo=(Repair(good), *decision.todo))


def decision_without_probation_one_shot(decision: Decision) -> Decision | None:
    """Return a decision whose last action makes a known-good on probation the default.

    None if the default stays: there is no guard, or the host gets its own default back, or the
    previous known-good runs, because then the new one may no longer come up.
    """
    trial, probation = decision.trial, decision.trial.probation
    if probation is None or not probation.guard:
        return None
    if has_unpin_action(decision.todo) or is_previous_known_good_running(trial):
        return None
    return Decision(
        trial=with_probation(trial, replace(probation, guard=None)),
        todo=(*decision.todo, PinKnownGood(probation.blessed.boot_set)),
    )


def may_have_pinned_known_good(record: Decision | Unknown | None) -> bool:
    """Return whether the record has a known-good, or cannot be read."""
    known = record.trial.known_good if isinstance(record, Decision) else record
    return known is not None
