"""Decides whether an automatic reboot may happen, after `SecureRollback`.

A failed write (a full or read-only /boot, a broken environment block) does not prevent the reboot
if the files on disk lead to the known-good as it was kept: the default was set and read back when
the trial was armed, and the loader itself has deleted the one-shot. If they lead elsewhere, lead
to an edited entry, or are not understood, there is no reboot, and the daemon tries again.
"""

from collections.abc import Iterable

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet
from trialboot.core.menus.menu import KNOWN_GOOD, Menu, resolve_next_boot_entry


def why_rollback_waits(work: str | Unknown) -> str:
    """Return why a reset must wait for other work; empty if it is certain that there is none."""
    if not work:
        return ""
    why = work.why if isinstance(work, Unknown) else f"{work} must not be cut off"
    return f"the reboot into the known-good waits: {why}"


def why_reboot_may_not_load_known_good(menu: Menu, good: BootSet, faults: Iterable[str]) -> str:
    """Return why a restart may not boot this kept boot set; empty if it does.

    `faults` are the missing files and the edits of our menu entry. Empty texts do not count.
    """
    reached = resolve_next_boot_entry(menu)
    if isinstance(reached, Unknown):
        return format_uncertain_rollback_message(reached.why)
    if reached.entry.id != KNOWN_GOOD or menu.known_good != good.fingerprint:
        return f"a restart would end on «{reached.entry.id}»: {reached.why}"
    return next((format_uncertain_rollback_message(fault) for fault in faults if fault), "")


def format_uncertain_rollback_message(why: str) -> str:
    """Return the message that it is not certain what a restart boots."""
    return f"a restart may not end on the known-good: {why}"
