"""Returns the boot loader of this host, if trialboot can write it."""

from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.menu import GRUB, GRUB_BLS, KNOWN_GOOD, SYSTEMD_BOOT, Menu
from trialboot.host.host import Host
from trialboot.loaders.boot_files import ENTRIES, GRUB_CFG, OTHER_GRUB_ENVIRONMENT
from trialboot.loaders.grub import Grub
from trialboot.loaders.grub_bls import GrubBls
from trialboot.loaders.interface import Loader
from trialboot.loaders.menu_files import read_menu
from trialboot.loaders.systemd_boot import SystemdBoot
from trialboot.loaders.systemd_boot_files import read_loader_info

_LOADERS: Final[Mapping[str, Callable[[Host], Loader]]] = MappingProxyType(
    {GRUB: Grub, GRUB_BLS: GrubBls, SYSTEMD_BOOT: SystemdBoot}
)

NO_ENTRY: Final = "the boot menu has no entry: is its partition mounted?"
"""The reason for an empty menu: systemd-boot is detected by its variables, even without files."""


def can_trialboot_write_loader(menu: Menu) -> bool:
    """Return whether trialboot writes the loader of a menu; others are only read."""
    return menu.loader in _LOADERS


def loader_for_menu(host: Host, menu: Menu | Unknown) -> Loader | Unknown:
    """Return the loader that this menu belongs to."""
    if isinstance(menu, Unknown):
        return menu
    if not can_trialboot_write_loader(menu):
        message = (
            f"the boot loader is {menu.loader}: its menu is read and not controlled yet, "
            "so this host stays in observe mode"
        )
        return Unknown(f"{message}; {menu.untried}" if menu.untried else message)
    return _LOADERS[menu.loader](host)


def read_writable_loader_and_menu(host: Host) -> tuple[Loader, Menu] | Unknown:
    """Return the boot loader of this host, if trialboot writes it, and its menu as it is now."""
    menu = read_menu(host)
    if isinstance(menu, Unknown):
        return menu
    if not menu.entries:
        return Unknown(NO_ENTRY)
    loader = loader_for_menu(host, menu)
    return loader if isinstance(loader, Unknown) else (loader, menu)


def find_loader_even_if_menu_unreadable(host: Host, menu: Menu | Unknown) -> Loader | Unknown:
    """Return the loader that may have an entry of ours, even if its menu is not understood.

    A host must not be stuck on its known-good because somebody added a line that we cannot parse.
    """
    if isinstance(menu, Menu):
        return loader_for_menu(host, menu)
    info = read_loader_info(host)
    if isinstance(info, str) and info.startswith(SYSTEMD_BOOT):
        return SystemdBoot(host)
    if host.exists(f"/boot/{ENTRIES}/{KNOWN_GOOD}.conf"):
        return GrubBls(host)
    if host.exists(GRUB_CFG):
        return Grub(host)
    return GrubBls(host) if host.exists(OTHER_GRUB_ENVIRONMENT) else menu
