"""Reads whether a disk of this host is unlocked by a key that is sealed to a TPM."""

import re
from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.host import Host

_SETTINGS: Final = ("/etc/crypttab", "/proc/cmdline")
_NAMES_TPM: Final = re.compile(r"^[^#\n]*(?:tpm2-device=|keyscript=\S*tpm)", re.MULTILINE)
_TOKEN: Final = re.compile(r"^\s*\d+: (?:systemd-)?tpm2\b|^\d+: sss .*\"tpm2\"", re.MULTILINE)
"""A key in the output of `cryptsetup luksDump`, or of `clevis luks list`."""


def find_key_sealed_to_tpm(host: Host) -> str:
    """Return the file or the disk that names such a key; empty if none is found.

    systemd and Clevis also find their keys in the header of a disk, without a word in crypttab.
    """
    for path in _SETTINGS:
        with suppress(HostError):  # most hosts have no crypttab
            if _NAMES_TPM.search(host.read_text(path)):
                return path
    for disk in _list_unlocked_disks(host):
        for command in (("cryptsetup", "luksDump"), ("clevis", "luks", "list", "-d")):
            with suppress(HostError):  # the program is not installed, or has no key there
                if _TOKEN.search(host.run((*command, disk))):
                    return disk
    return ""


def _list_unlocked_disks(host: Host) -> Iterator[str]:
    for mapping in sorted(host.path("/sys/class/block").glob("dm-*")):
        with suppress(OSError):  # it has just been closed
            if (mapping / "dm/uuid").read_bytes().startswith(b"CRYPT-LUKS"):
                yield from (f"/dev/{disk.name}" for disk in (mapping / "slaves").iterdir())
