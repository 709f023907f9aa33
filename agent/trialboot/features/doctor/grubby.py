"""Adds and removes a kernel argument on a host with GRUB's boot entries (Fedora, RHEL).

It does what `grubby --update-kernel=ALL` does, but leaves the known-good's entry alone: grubby
changes one kernel's entries, and the two files that later kernels get their arguments from are
edited here.
"""

import re
from collections.abc import Callable, Iterable
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host

_PROGRAMS: Final = ("/usr/sbin/grubby", "/usr/bin/grubby")
_LINES: Final = {
    "/etc/default/grub": re.compile(
        r"""^GRUB_CMDLINE_LINUX=(?P<quote>["'])(?P<line>.*?)(?P=quote)""", re.MULTILINE
    ),
    "/etc/kernel/cmdline": re.compile(r"\A(?P<line>.*\S)", re.DOTALL),
}
"""Where each file has its command line. The order matters: if /etc/kernel/cmdline is the older
file, 20-grub.install runs grub2-mkconfig."""


def is_grubby_installed(host: Host) -> bool:
    """Return whether this host has grubby."""
    return any(map(host.exists, _PROGRAMS))


def add_kernel_argument(host: Host, argument: str, kernels: Iterable[str]) -> None:
    """Add an argument for these kernel files, and for later kernels. Raises `HostError`."""
    for kernel in kernels:
        host.run(("grubby", f"--update-kernel={kernel}", f"--args={argument}"))
    _edit_cmdline_files(
        host, lambda line: f"{_without_argument(line, argument)} {argument}".lstrip()
    )


def remove_kernel_argument(host: Host, argument: str, kernels: Iterable[str]) -> None:
    """Remove an argument that has exactly this value. Raises `HostError`."""
    _edit_cmdline_files(host, lambda line: _without_argument(line, argument))
    for kernel in kernels:
        host.run(("grubby", f"--update-kernel={kernel}", f"--remove-args={argument}"))


def _without_argument(line: str, argument: str) -> str:
    return re.sub(rf"(?:^|\s){re.escape(argument)}(?!\S)", "", line)


def _edit_cmdline_files(host: Host, edit: Callable[[str], str]) -> None:
    """Change the last command line of each file that has one. Links and modes are preserved."""
    for name, pattern in _LINES.items():
        if not host.exists(name):
            continue
        with reraise_oserror_as(HostError, name):
            path = host.path(name).resolve()
            text = path.read_bytes().decode("utf-8", "surrogateescape")
            for found in [*pattern.finditer(text)][-1:]:
                edited = (
                    text[: found.start("line")] + edit(found["line"]) + text[found.end("line") :]
                )
                content = edited.encode("utf-8", "surrogateescape")
                write_durably(path, content, mode=path.stat().st_mode & 0o777)
