"""Decides whether the pin worker sets a one-shot at once, lets it wait, or leaves another's."""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.menus.menu import Menu, ResolvedEntry, resolve_next_boot_entry
from trialboot.core.rollout.board import BoardMembership, OneShotAwaitingTurn
from trialboot.core.status_enums import Phase
from trialboot.core.trial.next_boot_summary import NextBoot
from trialboot.core.trial.state import Trial, one_shot_for_probation
from trialboot.core.trial.state_types import BootSetWithEntry


@dataclass(frozen=True, slots=True, kw_only=True)
class FleetSettings:
    """The settings that decide whether a node asks others."""

    has_lock: bool
    """A FleetLock server is configured."""
    node_enabled: bool
    """trialboot may use the API server, which has the rollout board."""


def reboot_needs_permission(
    membership: BoardMembership, settings: FleetSettings | Unknown
) -> bool:
    """Return whether a reboot needs permission: a board was seen, or a lock is set."""
    if isinstance(settings, Unknown):
        return membership.seen
    return settings.has_lock or (membership.seen and settings.node_enabled)


def find_new_foreign_one_shot(
    menu: Menu, next_boot: NextBoot | Unknown | None, trial: Trial
) -> EntryId | None:
    """Return the entry that somebody has set to boot once since the snapshot; ours then waits.

    A boot set is kept between the snapshot and this check, which may take a minute. A one-shot
    that the snapshot has seen is not new: the decision has taken it into account.
    """
    if not isinstance(next_boot, NextBoot) or isinstance(next_boot.once, Unknown):
        return None
    once = resolve_next_boot_entry(menu)
    if not menu.once or not isinstance(once, ResolvedEntry):
        return None
    guard = one_shot_for_probation(trial)
    ours = (next_boot.once, trial.candidate, trial.replaced, trial.drill, guard)
    return None if once.entry.id in {each.entry for each in ours if each} else once.entry.id


def defer_one_shot_until_turn(trial: Trial, *, asks: bool) -> OneShotAwaitingTurn | None:
    """Return the record to store instead of a one-shot; None if the boot loader gets it at once.

    Only an update needs permission. The one-shot of a drill or a guard boots the known-good.
    """
    return make_deferred_one_shot(trial.candidate) if trial.candidate and asks else None


def make_deferred_one_shot(armed: BootSetWithEntry) -> OneShotAwaitingTurn:
    """Return the record that an update waits for a reboot with permission."""
    return OneShotAwaitingTurn(entry=armed.entry, fingerprint=armed.boot_set.fingerprint)


def should_keep_deferred_one_shot(trial: Trial) -> bool:
    """Return whether that record stays. Only an armed update can wait."""
    return trial.phase is Phase.ARMED


def may_clean_up_consumed_one_shot(menu: Menu) -> bool:
    """Return whether the remains of a consumed one-shot may go. A pending one is not ours."""
    return not menu.once
