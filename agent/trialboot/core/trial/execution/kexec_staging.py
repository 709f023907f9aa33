"""Decides whether kexec starts the candidate at a shutdown, or the reboot is an ordinary one.

If unsure, the reboot is ordinary: it boots the known-good, which is the boot loader's default,
and the one-shot stays pending.
"""

from dataclasses import dataclass

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.menus.menu import (
    KEXEC,
    Menu,
    MenuEntry,
    resolve_next_boot_entry,
    without_one_shot,
)
from trialboot.core.status_enums import Phase
from trialboot.core.trial.execution.stuck_trial import why_reset_may_not_boot_known_good
from trialboot.core.trial.state import Trial, desired_loader_state, one_shot_for_probation


@dataclass(frozen=True, slots=True, kw_only=True)
class KexecFacts:
    """The facts that decide what kexec starts when the machine goes down."""

    rebooting: bool | Unknown
    """The machine reboots: it is not switched off, and no other kexec was requested."""
    armed: bool | Unknown
    """The operator's mode."""
    against: tuple[str, ...]
    """Why kexec must not start anything on this host."""
    taken: bool
    """Somebody else has staged a kernel already."""
    trial: Trial | Unknown | None
    """The record; None if there is no file."""
    menu: Menu | Unknown
    """GRUB's menu; its one-shot is what kexec starts."""
    boot_next: str | Unknown
    """What the firmware would start once after a reset; or empty."""


def select_kexec_entry(now: KexecFacts) -> MenuEntry | Unknown:
    """Return the entry that kexec must start, or why the reboot must be an ordinary one."""
    why = _why_no_kexec(now)
    if why:
        return Unknown(why)
    if not isinstance(now.trial, Trial):
        return now.trial or Unknown("there is no record")
    if isinstance(now.menu, Unknown):
        return now.menu
    if now.menu.carrier is None or now.menu.carrier.kind != KEXEC:
        return Unknown("one-shots are not taken from kexec here")
    trial = now.trial
    ours = trial.candidate if trial.phase is Phase.ARMED else one_shot_for_probation(trial)
    if ours is None or not trial.pinned:
        return Unknown("no candidate is armed")
    why = why_reset_may_not_boot_known_good(
        without_one_shot(now.menu), now.boot_next, desired_loader_state(trial).default
    )
    return Unknown(why) if why else _next_entry_if_it_is_ours(now.menu, ours.entry)


def _why_no_kexec(now: KexecFacts) -> str:
    for fact in (now.rebooting, now.armed):
        if isinstance(fact, Unknown):
            return fact.why
    if not now.rebooting:
        return "the machine does not reboot"
    if not now.armed:
        return "trialboot is not armed"
    if now.taken:
        return "somebody else has a kernel staged"
    return "; ".join(now.against)


def _next_entry_if_it_is_ours(menu: Menu, armed: EntryId) -> MenuEntry | Unknown:
    following = resolve_next_boot_entry(menu)
    if isinstance(following, Unknown):
        return following
    if following.entry.id != armed:
        return Unknown(f"«{following.entry.id}» is to be booted once, and «{armed}» is armed")
    return following.entry
