"""Writes known-good.sh, which records what the known-good entry boots.

The package managers' hook reads it with any loader, to restore the known-good's modules before the
next reboot. /etc/grub.d/09_trialboot generates GRUB's entry from it, if it names a kernel.
"""

import shlex
from collections.abc import Mapping
from typing import Final

from trialboot.core.boot_set import BootSet
from trialboot.core.menus.grub_lexer import quote_command_line
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.host.files import make_folder, remove_durably, remove_folder_if_empty, write_durably
from trialboot.host.host import Host
from trialboot.loaders.boot_files import BOOT_SETS
from trialboot.loaders.errors import raise_if_unknown

KNOWN_GOOD_FILE: Final = f"{BOOT_SETS}/known-good.sh"
_CANDIDATE: Final = b"CANDIDATE_"
_FOR_HOOK: Final = (
    b"# Written by trialboot for the package managers' hook. No KERNEL: not for GRUB.\n"
)
_FOR_GRUB: Final = (
    b"# Written by trialboot for /etc/grub.d/09_trialboot. COMMAND_LINE is quoted for GRUB.\n"
)


def write_known_good_sh_for_package_hook(host: Host, boot_set: BootSet) -> None:
    """Write the file for the hook alone. Raises `OSError`."""
    values = {"RELEASE": boot_set.release, "FINGERPRINT": boot_set.fingerprint}
    path, content = host.path(KNOWN_GOOD_FILE), _FOR_HOOK + _format_shell_variables(values)
    if path.exists() and path.read_bytes() == content:
        return
    make_folder(path.parent)
    write_durably(path, content, mode=0o644)


def remove_known_good_file(host: Host) -> None:
    """Remove the file, and its folder if that is empty then. Raises `OSError`."""
    path = host.path(KNOWN_GOOD_FILE)
    remove_durably(path)
    remove_folder_if_empty(path.parent)


def format_known_good_file_for_grub(kept: KeptBootFiles, before: bytes = b"") -> bytes:
    """Return the file for GRUB's entry: shell variables. The candidate of `before` stays."""
    candidate = (line for line in before.splitlines(keepends=True) if line.startswith(_CANDIDATE))
    return _FOR_GRUB + _format_entry_variables(kept) + b"".join(candidate)


def with_candidate_variables(content: bytes, kept: KeptBootFiles | None) -> bytes:
    """Return the file for GRUB's entry with another kept candidate, or with none."""
    lines = [line for line in content.splitlines(keepends=True) if not line.startswith(_CANDIDATE)]
    lines.append(_format_entry_variables(kept, _CANDIDATE.decode()) if kept else b"")
    return b"".join(sorted(lines, key=lambda line: line.startswith(b"CARRIER")))


def _format_entry_variables(kept: KeptBootFiles, prefix: str = "") -> bytes:
    values = {
        "RELEASE": kept.boot_set.release,
        "FINGERPRINT": kept.boot_set.fingerprint,
        "KERNEL": kept.kernel,
        "INITRDS": " ".join(kept.initrds),
        **({"DEVICETREE": kept.devicetree} if kept.devicetree else {}),
        "COMMAND_LINE": raise_if_unknown(quote_command_line(kept.command_line)),
    }
    return _format_shell_variables({prefix + name: value for name, value in values.items()})


def with_new_carrier_variables(content: bytes, words: Mapping[str, str]) -> bytes:
    """Return the file for GRUB's entry with another carrier of one-shots."""
    kept = (line for line in content.splitlines(keepends=True) if not line.startswith(b"CARRIER"))
    return b"".join(kept) + _format_shell_variables(words)


def _format_shell_variables(values: Mapping[str, str]) -> bytes:
    lines = (f"{name}={shlex.quote(value)}\n" for name, value in values.items())
    return "".join(lines).encode("utf-8", "surrogateescape")
