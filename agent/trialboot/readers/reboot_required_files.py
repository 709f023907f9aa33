"""Reads hints about the next boot that are shown with its changes; no decision depends on them.

The hints are the packages that ask for a reboot, and the files that would give a new kernel the
known-good's own kernel parameters.

Hooks of update-notifier and unattended-upgrades write `/run/reboot-required`. It may be missing
after a change (linux-firmware does not write it) and does not say which kernel will boot; dnf has
nothing like it.
"""

import os
from collections.abc import Iterator
from typing import Final

from trialboot.host.host import Host
from trialboot.loaders.copied_kernel_arguments import collect_inherited_argument_warnings

_FLAGS: Final = ("/run/reboot-required", "/var/run/reboot-required")
_MAX_BYTES: Final = 64 << 10


def describe_reboot_flags_and_stray_args(host: Host) -> tuple[str, ...]:
    """Return a sentence per file that asks for a reboot or has the known-good's parameters."""
    return (*_describe_reboot_required_files(host), *collect_inherited_argument_warnings(host))


def _describe_reboot_required_files(host: Host) -> Iterator[str]:
    """Yield a sentence for each file that asks for a reboot, with the packages that wrote it."""
    seen: list[os.stat_result] = []
    for flag in _FLAGS:
        try:
            status = host.path(flag).stat()
        except FileNotFoundError:
            continue
        except OSError as error:
            yield f"{flag} cannot be examined: {error.strerror}"
            continue
        # /var/run is a link to /run nearly everywhere.
        if not any(os.path.samestat(status, other) for other in seen):
            yield f"{flag} is there{_format_packages_needing_reboot(host, flag)}"
        seen.append(status)


def parse_reboot_required_packages(text: str) -> tuple[str, ...]:
    """Return the packages in `reboot-required.pkgs`, each once, in their order."""
    lines = ("".join(letter for letter in line if letter.isprintable()) for line in text.split())
    return tuple(dict.fromkeys(line for line in lines if line))


def _format_packages_needing_reboot(host: Host, flag: str) -> str:
    try:
        with host.path(f"{flag}.pkgs").open("rb") as file:
            names = parse_reboot_required_packages(file.read(_MAX_BYTES).decode(errors="replace"))
    except FileNotFoundError:
        return ""
    except OSError as error:
        return f"; which packages ask for it cannot be read: {error.strerror}"
    return f": {', '.join(names)}" if names else ""
