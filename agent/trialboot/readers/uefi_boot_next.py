"""Reads BootNext: what the UEFI firmware will start once instead of the boot loader."""

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.efi import (
    is_trialboot_load_option,
    parse_boot_number,
    parse_load_option,
    parse_load_option_description,
)
from trialboot.host.boot import efi_variables
from trialboot.host.host import Host


def describe_efi_boot_next(host: Host) -> str | Unknown:
    """Return what the firmware will start next time only: `Boot0003 «Windows Boot Manager»`.

    Empty without EFI or BootNext, and if BootNext names the entry that was started this time,
    or our own entry, which is the loader's one-shot.
    """
    try:
        wanted = efi_variables.read(host, "BootNext")
        current = efi_variables.read(host, "BootCurrent")
        if wanted is None:
            return ""
        number = parse_boot_number(wanted)
        if isinstance(number, Unknown):
            return Unknown(f"BootNext: {number.why}")
        if current is not None and parse_boot_number(current) == number:
            return ""
        name = f"Boot{number:04X}"
        option = efi_variables.read(host, name)
    except OSError as error:
        return Unknown(f"EFI variables: {error.strerror}")
    return (
        ""
        if option is not None and is_trialboot_load_option(parse_load_option(option))
        else _describe_boot_option(name, option)
    )


def _describe_boot_option(name: str, option: bytes | None) -> str | Unknown:
    if option is None:
        return Unknown(f"BootNext names {name}, which the firmware does not have")
    description = parse_load_option_description(option)
    if isinstance(description, Unknown):
        return Unknown(f"BootNext names {name}: {description.why}")
    return f"{name} «{description}»" if description else name
