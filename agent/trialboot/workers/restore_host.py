"""Undoes what nobody would look after once the package is removed or downgraded."""

from trialboot.core.errors import LoaderError
from trialboot.core.menus.menu import Menu
from trialboot.core.trial.execution import package_removal
from trialboot.core.trial.state import Decision
from trialboot.host.host import Host
from trialboot.loaders.detection import (
    can_trialboot_write_loader,
    find_loader_even_if_menu_unreadable,
)
from trialboot.loaders.errors import raise_if_unknown
from trialboot.loaders.known_good_file import KNOWN_GOOD_FILE
from trialboot.loaders.menu_files import read_menu
from trialboot.records import trial_records
from trialboot.records.handback_records import is_handback_forced
from trialboot.workers import pin, service
from trialboot.writers import apt_protection


def restore_host_configuration(host: Host) -> None:
    """Delete our one-shot, our menu entry, our default and our apt configuration."""
    try:
        _restore_boot_loader(host)
        service.save_if_possible(lambda: _schedule_pin_for_next_install(host))
    except LoaderError:
        if _was_ever_armed(host):
            raise
    finally:
        apt_protection.unprotect_kernel_packages(host)


def prepare_boot_loader_for_downgrade(host: Host, decision: Decision) -> None:
    """End the guard of a probation, and delete our one-shot.

    An older release sets aside a record that it cannot read, and then only reports. Our one-shot
    would boot an update that nothing rolls back, and a guard would end in the previous known-good.
    A release that can read the record sets both again.
    """
    menu = read_menu(host)
    loader = raise_if_unknown(find_loader_even_if_menu_unreadable(host, menu))
    if unguarded := package_removal.decision_without_probation_one_shot(decision):
        trial_records.save_decision(host, unguarded)
        pin.perform_action(host, loader, unguarded.todo[-1], {})
    if not package_removal.is_foreign_one_shot(menu, decision):
        loader.clear_one_shot()


def _schedule_pin_for_next_install(host: Host) -> None:
    """Record that a reinstalled trialboot must first make the known-good the default again."""
    record, is_forced = trial_records.read_decision(host), is_handback_forced(host)
    if decision := package_removal.decision_for_reinstall(record, is_forced=is_forced):
        trial_records.save_decision(host, decision)


def _restore_boot_loader(host: Host) -> None:
    menu = read_menu(host)
    if isinstance(menu, Menu) and not can_trialboot_write_loader(menu):
        return  # we have only read this loader
    loader = raise_if_unknown(find_loader_even_if_menu_unreadable(host, menu))
    try:
        if not package_removal.is_foreign_one_shot(menu, trial_records.read_decision(host)):
            loader.clear_one_shot()
    finally:
        loader.remove()  # even if the one-shot cannot be deleted


def _was_ever_armed(host: Host) -> bool:
    """Return whether this host was ever armed; if not, its loader contains nothing of ours."""
    return package_removal.may_have_pinned_known_good(
        trial_records.read_decision(host)
    ) or host.exists(KNOWN_GOOD_FILE)
