"""Sets the firmware's BootNext to an entry that is not ours."""

from pathlib import Path

from tests.unit.loaders.efi_host import Firmware
from trialboot.core.menus.efi import encode_boot_number

_OPTION = b"\1\0\0\0\4\0" + "U\0".encode("utf-16-le") + b"\x7f\xff\4\0"
"""An active EFI_LOAD_OPTION called «U», with an empty device path."""


def set_boot_next(root: Path, *, exists: bool = True) -> None:
    """Set BootNext to `Boot0007 «U»`, or to that number without an entry."""
    firmware = Firmware(root)
    if exists:
        firmware.put("Boot0007", _OPTION)
    firmware.put("BootNext", encode_boot_number(7))
