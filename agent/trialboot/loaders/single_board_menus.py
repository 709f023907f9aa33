"""Reads the menus of boards without UEFI: U-Boot's extlinux.conf, a Raspberry Pi's config.txt."""

import os
from collections.abc import Callable, Mapping
from dataclasses import replace
from typing import Final

from trialboot.core.basic_host_facts import EntryId, Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.extlinux import parse_extlinux
from trialboot.core.menus.menu import Menu, MenuEntry
from trialboot.core.menus.raspberry_pi_config import PiBootFiles, parse_config_txt
from trialboot.host.host import Host
from trialboot.loaders.boot_files import FIRMWARE, path_exists, read_text
from trialboot.loaders.errors import raise_if_unknown, return_unknown_on_loader_error

RASPBERRY_PI: Final = "that of a Raspberry Pi (config.txt)"
EXTLINUX_CONF: Final = ("/boot/extlinux/extlinux.conf", "/extlinux/extlinux.conf")
CONFIG_TXT: Final = ("/boot/firmware/config.txt", "/boot/config.txt")
_MODEL: Final = "/proc/device-tree/model"
_TRYBOOT: Final = "/proc/device-tree/chosen/bootloader/tryboot"
"""Four bytes: 1 if this boot has read tryboot.txt instead."""
_VERSION: Final = "/proc/version"
_U_BOOT: Final = "u-boot"
_STARTED_BY: Final = "/proc/sys/kernel/bootloader_type"
_SYSLINUX: Final = tuple(f"{number}\n" for number in range(0x30, 0x40))
"""The loader ids of SYSLINUX, which reads extlinux.conf as U-Boot does.

See type_of_loader in Documentation/arch/x86/boot.rst.
"""
_LIMIT: Final = 256 * 1024


def uses_single_board_boot_loader(host: Host) -> bool:
    """Return whether there is such a menu, and GRUB cannot have started this kernel.

    Without UEFI, only PCs have GRUB, and their kernels report which loader started them.
    """
    menus = (path_exists(host, path) for paths in _READERS for path in paths)
    started_by = read_text(host.path(_STARTED_BY), _STARTED_BY, limit=_LIMIT)
    return not path_exists(host, FIRMWARE) and started_by in {"", *_SYSLINUX} and any(menus)


@return_unknown_on_loader_error
def read_single_board_boot_menu(host: Host) -> Menu | None:
    """Return the menu of a board; None if the host's files do not indicate one."""
    if path_exists(host, FIRMWARE):
        return None
    for paths, read in _READERS.items():
        path = next((path for path in paths if path_exists(host, path)), "")
        menu = read(host, path) if path else None
        if isinstance(menu, Unknown):
            raise LoaderError(f"{path}: {menu.why}")
        if menu:
            return replace(menu, booted=menu.booted or _find_entry_for_running_kernel(host, menu))
    return None


def _read_text_or_raise(host: Host, path: str) -> str:
    return raise_if_unknown(read_text(host.path(path), path, limit=_LIMIT))


def _find_entry_for_running_kernel(host: Host, menu: Menu) -> str:
    """Return the first entry whose kernel is named after the running release, or empty.

    Entries for several kernels mostly have the same arguments.
    """
    version = read_text(host.path(_VERSION), _VERSION, limit=_LIMIT)
    release = "" if isinstance(version, Unknown) else "".join(version.split(" ")[2:3])
    running = (
        e.id
        for e in menu.entries
        if release and _is_kernel_named_after_release(host, e.kernel, release)
    )
    return next(running, "")


def _is_kernel_named_after_release(host: Host, kernel: str, release: str) -> bool:
    """Return whether a kernel's file or link target (/vmlinuz.old) is named after a release."""
    places = (place for place in (f"/boot{kernel}", kernel) if path_exists(host, place))
    names = (kernel, *(os.path.realpath(host.path(place)) for place in places))
    return any(name.endswith(f"-{release}") for name in names)


def _read_extlinux_menu(host: Host, path: str) -> Menu | Unknown:
    # U-Boot's paths begin at the partition: `menu_path_to_host_path` finds them below /boot, too.
    return parse_extlinux(
        _read_text_or_raise(host, path), path.removeprefix("/boot").rpartition("/")[0]
    )


def _read_raspberry_pi_menu(host: Host, path: str) -> Menu | None:
    """Return None if the firmware starts U-Boot, which then has the menu."""
    boot = parse_config_txt(
        _read_text_or_raise(host, path), _read_text_or_raise(host, _MODEL).rstrip("\0")
    )
    if _U_BOOT in boot.kernels[0] and any(path_exists(host, each) for each in EXTLINUX_CONF):
        return None
    return _build_raspberry_pi_menu(host, path, boot)


def _build_raspberry_pi_menu(host: Host, config: str, boot: PiBootFiles) -> Menu:
    """Return a menu with the one entry that config.txt describes."""
    folder, _, name = config.rpartition("/")
    prefix = boot.prefix if _first_existing_path(host, folder, boot.prefix, boot.kernels) else ""
    kernel = _first_existing_path(host, folder, prefix, boot.kernels)
    found = _first_existing_path(host, folder, prefix, boot.initramfs)
    initrds = (
        [_apply_os_prefix(folder, prefix, each) for each in boot.initramfs]
        if boot.has_own
        else [found]
    )
    arguments = _read_text_or_raise(host, _apply_os_prefix(folder, prefix, boot.command_line))
    entry = MenuEntry(
        id=EntryId(name),
        title=name,
        place=(0,),
        kernel=kernel or _apply_os_prefix(folder, prefix, boot.kernels[0]),
        initrds=tuple(filter(None, initrds)),
        arguments=arguments.partition("\n")[0].strip(),
        uncertainty=boot.uncertainty,
    )
    flag = read_text(host.path(_TRYBOOT), _TRYBOOT, limit=_LIMIT)
    booted = "tryboot.txt" if flag == "\0\0\0\1" else name
    return Menu(
        entries=(entry,),
        default_spec=name,
        loader=RASPBERRY_PI,
        untried="what it boots once (tryboot) is not a file, but an argument of the reboot",
        adds_words=True,
        booted=booted,
    )


def _first_existing_path(host: Host, folder: str, prefix: str, names: tuple[str, ...]) -> str:
    """Return the path of the first of these files that exists; or empty."""
    places = (_apply_os_prefix(folder, prefix, name) for name in names)
    return next((place for place in places if path_exists(host, place)), "")


def _apply_os_prefix(folder: str, prefix: str, name: str) -> str:
    """Return the host's path of a file; a name with a leading slash gets no prefix."""
    return f"{folder}{name}" if name.startswith("/") else f"{folder}/{prefix}{name}"


_READERS: Final[Mapping[tuple[str, ...], Callable[[Host, str], Menu | Unknown | None]]] = {
    CONFIG_TXT: _read_raspberry_pi_menu,
    EXTLINUX_CONF: _read_extlinux_menu,
}
"""The paths of each boot loader's menu, and its reader. The first menu found is used."""
