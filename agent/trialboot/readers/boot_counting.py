"""Reads who relies on boot-complete.target."""

from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.host import Host

_COUNTED: Final = (
    "/sys/firmware/efi/efivars/LoaderBootCountPath-4a67b082-0a4c-41cf-b6c7-440b29bb8c4f"
)
"""The variable that a boot loader sets if it counts the tries of this boot's entry."""
_RECORDFAIL: Final = "/usr/lib/systemd/system/grub2-common.service"


def is_boot_counting_active(host: Host) -> bool:
    """Return whether the boot loader counts this boot as a try."""
    return host.exists(_COUNTED)


def is_recordfail_tied_to_boot_complete(host: Host) -> bool:
    """Return whether GRUB's service that clears `recordfail` requires boot-complete.target."""
    try:
        lines = host.read_text(_RECORDFAIL).splitlines()
    except HostError:
        return False
    return any(line.startswith("Requires=") and "boot-complete.target" in line for line in lines)
