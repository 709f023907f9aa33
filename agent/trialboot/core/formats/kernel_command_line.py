"""Reads the arguments of a kernel's command line."""

import re
from typing import Final

from trialboot.core.basic_host_facts import Unknown

OUR_PANIC: Final = "trialboot.panic panic=10"
"""The arguments by which a panic ends in a reset. The first marks the second as ours.

They change nothing in a boot that works, so they are no part of a boot set's identity: adding them
is no update, asks for no reboot, and is never blamed for a failure.
"""
_OUR_PANIC: Final = re.compile(rf"[ \t]?(?<![^\s\"']){re.escape(OUR_PANIC)}(?![^\s\"'])")
# vt.handoff= is a message from Ubuntu's GRUB to Plymouth: some entries have it, some do not.
_IGNORED_PREFIXES: Final = ("BOOT_IMAGE=", "initrd=", "vt.handoff=", "trialboot.")
_ARGUMENT: Final = re.compile(r"""(?:\\["'\\]|"(?:\\.|[^"\\])*"|\S)+""")
"""Matches one argument of a command line, including spaces inside quotes."""


def normalize_command_line(command_line: str) -> str:
    """Return a command line without the arguments by which boot loader and trialboot name places.

    `BOOT_IMAGE=` and `initrd=` name files, `trialboot.*` a kept boot set, `vt.handoff=` a screen.
    They are not part of a boot set's identity, nor is `OUR_PANIC`. All other arguments are, and so
    is their order.
    """
    words = _ARGUMENT.findall(without_our_panic(command_line))
    return " ".join(word for word in words if not word.startswith(_IGNORED_PREFIXES))


def without_our_panic(text: str) -> str:
    """Return a command line, or a file with command lines, without `OUR_PANIC`."""
    return _OUR_PANIC.sub("", text)


def find_removed_arguments(before: str, after: str) -> tuple[str, ...]:
    """Return the arguments of `before` that `after` lacks."""
    kept = _ARGUMENT.findall(after)
    return tuple(word for word in _ARGUMENT.findall(before) if word not in kept)


def without_argument(command_line: str, key: str) -> str:
    """Return a command line without its `key=` arguments."""
    return " ".join(w for w in command_line.split() if not w.startswith(f"{key}="))


def get_argument_value(command_line: str, key: str) -> str | Unknown:
    """Return the value of `key=` on a command line. The last one counts, as in the kernel."""
    values = [w.partition("=")[2] for w in command_line.split() if w.startswith(f"{key}=")]
    return values[-1] if values else Unknown(f"{key}= is not on the command line")


def is_fips_enabled(command_line: str) -> bool:
    """Return whether a command line switches FIPS mode on, as dracut's initrd reads it."""
    words = [word for word in command_line.split() if word.partition("=")[0] == "fips"]
    return bool(words) and words[-1] != "fips=0"
