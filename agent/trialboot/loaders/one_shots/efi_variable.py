"""Carries systemd-boot's one-shot: an EFI variable, which the loader deletes when it starts.

The variable also disappears if the firmware loses it, overwrites it, or restores an older copy of
its memory. A second variable, the trace, is therefore written with it: only the firmware can lose
that one.
"""

from typing import Final

from trialboot.core.basic_host_facts import EntryId
from trialboot.core.errors import LoaderError
from trialboot.core.menus.systemd_boot import LOADER_VENDOR, encode_string_variable
from trialboot.host.boot import efi_variables
from trialboot.host.host import Host
from trialboot.loaders.errors import naming

ONE_SHOT: Final = "LoaderEntryOneShot"
_VENDOR: Final = "9d6a2f0c-53e1-4b7e-8c1f-7c02b1f6a3d4"
"""Our own vendor GUID: no boot loader reads its variables."""
_TRACE: Final = "TrialbootOnce"
_REFUSED: Final = "{}: the firmware refused"


def set_one_shot(host: Host, pattern: str, entry: EntryId) -> None:
    """Boot the entry that a pattern names the next time only. Raises `LoaderError`.

    The trace is written last: while it exists, the firmware has kept the one-shot, too.
    """
    set_systemd_boot_variable(host, ONE_SHOT, pattern)
    with naming(_REFUSED.format(_TRACE)):
        efi_variables.write(host, _TRACE, entry.encode(), _VENDOR)


def clear_one_shot(host: Host) -> None:
    """Delete the one-shot, then its trace. Raises `LoaderError`."""
    set_systemd_boot_variable(host, ONE_SHOT, "")
    with naming(_REFUSED.format(_TRACE)):
        efi_variables.remove(host, _TRACE, _VENDOR)


def why_efi_one_shot_may_be_lost(host: Host, entry: EntryId) -> str:
    """Return why the one-shot for an entry may never have been booted. Raises `OSError`."""
    trace = efi_variables.read(host, _TRACE, _VENDOR)
    lost = "the firmware has lost the variable that was to boot it once"
    return "" if trace == entry.encode() else lost


def set_systemd_boot_variable(host: Host, name: str, value: str) -> None:
    """Write one of systemd-boot's variables; an empty one is deleted. Raises `LoaderError`."""
    try:
        with naming(_REFUSED.format(name)):
            if value:
                efi_variables.write(host, name, encode_string_variable(value), LOADER_VENDOR)
            else:
                efi_variables.remove(host, name, LOADER_VENDOR)
    except UnicodeEncodeError as error:
        raise LoaderError(f"{name} cannot hold «{value!r}»: it is not text") from error
