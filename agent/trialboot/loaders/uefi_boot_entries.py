"""Reads the entries of UEFI's own boot menu, and BootCurrent, BootNext and BootOrder.

All functions raise `OSError`. Without UEFI there are no entries.
"""

from collections.abc import Iterator
from typing import NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import (
    LoadOption,
    is_trialboot_load_option,
    parse_boot_number,
    parse_boot_order,
    parse_boot_variable_name,
    parse_load_option,
)
from trialboot.host.boot import efi_variables
from trialboot.host.host import Host


class FirmwareEntry(NamedTuple):
    """An entry of the firmware's menu."""

    number: int
    option: LoadOption

    def __str__(self) -> str:
        return f"Boot{self.number:04X} «{self.option.description}»"


def read_load_options(host: Host) -> dict[int, LoadOption | Unknown]:
    """Return what each entry starts, by its number."""
    options = (
        (parse_boot_variable_name(name), each)
        for name, each in efi_variables.read_boot_options(host).items()
    )
    return {number: option for number, option in options if number is not None}


def read_boot_entry_number(host: Host, variable: str) -> int | Unknown | None:
    """Return the entry that BootNext or BootCurrent names; None without the variable."""
    value = efi_variables.read(host, variable)
    return None if value is None else parse_boot_number(value)


def read_boot_order_numbers(host: Host) -> tuple[int, ...] | Unknown:
    """Return BootOrder. A number may appear twice, and may have no entry."""
    return parse_boot_order(efi_variables.read(host, "BootOrder") or b"")


def read_current_boot_entry(host: Host) -> FirmwareEntry | None:
    """Return the entry of this boot; None if it is ours or no longer exists."""
    number = read_boot_entry_number(host, "BootCurrent")
    return _read_entry_unless_ours(host, number) if isinstance(number, int) else None


def read_boot_order_entries(host: Host) -> Iterator[FirmwareEntry]:
    """Yield the entries of the boot order, except ours."""
    numbers = read_boot_order_numbers(host)
    for number in () if isinstance(numbers, Unknown) else dict.fromkeys(numbers):
        entry = _read_entry_unless_ours(host, number)
        if entry:
            yield entry


def _read_entry_unless_ours(host: Host, number: int) -> FirmwareEntry | None:
    names = dict.fromkeys((f"Boot{number:04X}", f"Boot{number:04x}"))
    values = (efi_variables.read(host, name) for name in names)
    option = parse_load_option(next((value for value in values if value is not None), b""))
    if isinstance(option, Unknown) or is_trialboot_load_option(option):
        return None
    return FirmwareEntry(number, option)
