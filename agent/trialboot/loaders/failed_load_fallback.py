"""Reads what a host boots if systemd-boot cannot load a candidate (missing or rejected file).

systemd-boot then returns to the firmware (src/boot/boot.c of https://github.com/systemd/systemd),
which continues with BootOrder. The one-shot is already deleted, so if systemd-boot is started
again, it boots the known-good.
"""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import LoaderError
from trialboot.core.menus.efi import LoadOption, find_fallback_load_option
from trialboot.core.menus.systemd_boot import is_reboot_on_error_enabled, supports_reboot_on_error
from trialboot.host.host import Host
from trialboot.loaders.boot_files import path_exists, read_bytes_with_size_limit
from trialboot.loaders.errors import raise_if_unknown
from trialboot.loaders.systemd_boot_files import ESP_OR_BOOT, read_loader_conf, read_loader_info
from trialboot.loaders.uefi_boot_entries import (
    read_boot_entry_number,
    read_boot_order_numbers,
    read_load_options,
)

_PROGRAM_LIMIT: Final = 4 << 20
"""The maximum size of a boot loader, in bytes; systemd-boot is 160 KiB."""
_CASE: Final = "if systemd-boot cannot load a candidate, the firmware"
_BY_SETTING: Final = "write «reboot-on-error yes» into loader.conf"
_BY_ORDER: Final = "put a second entry of systemd-boot behind the first one, with efibootmgr"


def firmware_fallback_warnings(host: Host) -> tuple[str, ...]:
    """Return a warning and a remedy if something other than the known-good may boot then."""
    info, settings = read_loader_info(host), read_loader_conf(host)
    can_reboot = isinstance(info, str) and supports_reboot_on_error(info)
    if can_reboot and isinstance(settings, str) and is_reboot_on_error_enabled(settings):
        return ()
    why = _describe_firmware_fallback(host)
    return (f"{_CASE} {why}: {_BY_SETTING if can_reboot else _BY_ORDER}",) if why else ()


def _describe_firmware_fallback(host: Host) -> str:
    """Return what the firmware does next; empty if it starts the same systemd-boot again."""
    try:
        order, current = (
            raise_if_unknown(read_boot_order_numbers(host)),
            read_boot_entry_number(host, "BootCurrent"),
        )
        options = read_load_options(host)
        loader = None if isinstance(current, Unknown) else current
        following = raise_if_unknown(find_fallback_load_option(order, options, loader))
    except OSError as error:
        return f"may go on with what is not known ({error.strerror})"
    except LoaderError as error:
        return f"may go on with what is not known ({error})"
    if following is None:
        return "may have nothing else to start"
    first = options.get(order[0] if loader is None else loader)
    if isinstance(first, LoadOption) and _do_options_start_same_efi_program(
        host, first, following
    ):
        return ""
    return f"may go on with «{following.description}»"


def _do_options_start_same_efi_program(host: Host, first: LoadOption, second: LoadOption) -> bool:
    """Return whether two options start the same program from the same partition.

    `bootctl install` also copies systemd-boot to EFI/BOOT.
    """
    if not first.partition or first.partition != second.partition or not second.file:
        return False
    program = _read_efi_program_from_esp(host, first.file)
    return bool(program) and program == _read_efi_program_from_esp(host, second.file)


def _read_efi_program_from_esp(host: Host, file: str) -> bytes | Unknown:
    """Return the content of a file of the ESP; empty if it is not there."""
    places = [f"{folder}{file}" for folder in ESP_OR_BOOT]
    place = next((place for place in places if path_exists(host, place)), places[-1])
    return read_bytes_with_size_limit(host.path(place), place, limit=_PROGRAM_LIMIT)
