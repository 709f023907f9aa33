"""Calls a loader as a snapshot does: with the menu as it is on disk now."""

from tests.unit.answers import known
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import resolve_next_boot_entry
from trialboot.loaders.menu_files import menu_path_to_host_path, read_menu


def against(loader, entry):
    menu = read_menu(loader.host)
    return (menu.why,) if isinstance(menu, Unknown) else loader.why_cannot_boot_once(menu, entry)


def protection_of(loader):
    menu = known(read_menu(loader.host))
    return loader.assess_host_protection(menu)


def boots(loader):
    """Return what would boot now; fail if its files are missing."""
    entry = resolve_next_boot_entry(loader.state()).entry
    assert all(isinstance(menu_path_to_host_path(loader.host, file), str) for file in entry.files)
    return entry
