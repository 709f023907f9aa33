"""Calls a loader as a snapshot does: with the menu as it is on disk now."""

from tests.unit.answers import known
from trialboot.core.facts import Unknown
from trialboot.core.loaders.menu import next_entry
from trialboot.loaders.menu_files import read_menu, to_host_path


def against(loader, entry):
    menu = read_menu(loader.host)
    return (menu.why,) if isinstance(menu, Unknown) else loader.why_cannot_boot_once(menu, entry)


def protection_of(loader):
    menu = known(read_menu(loader.host))
    return loader.protection(menu)


def boots(loader):
    """Return what would boot now; fail if its files are missing."""
    entry = next_entry(loader.state()).entry
    assert all(isinstance(to_host_path(loader.host, file), str) for file in entry.files)
    return entry
