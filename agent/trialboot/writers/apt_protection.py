"""Configures apt to keep the packages of the known-good's kernel when it removes unused ones.

unattended-upgrades removes only what apt calls removable. An operator can still remove a kernel by
name: the boot store is there for that.
"""

import re
from collections.abc import Iterable, Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from trialboot.core.errors import HostError
from trialboot.host.files import remove_durably, reraise_oserror_as, write_durably
from trialboot.host.host import Host

FOLDER: Final = "/etc/apt/apt.conf.d"
FILE: Final = f"{FOLDER}/02trialboot-known-good"
"""apt reads it at each start, and ignores drafts, whose names begin with a dot (apt.conf(5))."""
_RELEASE: Final = re.compile(r"[A-Za-z0-9][A-Za-z0-9.+~_-]{0,99}", re.ASCII)
"""A kernel release in the name of a Debian package. It comes from a kernel image, so it must have
no character with a meaning in apt.conf(5), or in regex(7) once dots and plus signs are escaped."""
_SIGNED: Final = "(-(un)?signed)?"
"""The suffixes that Debian and Proxmox add after the release in kernel package names."""
_PACKAGE_LISTS: Final = "/var/lib/dpkg/info"
"""One list of files for each package."""
_PACKAGE: Final = re.compile(r"[a-z0-9][a-z0-9+.-]*", re.ASCII)


def protect_kernel_packages(host: Host, release: str) -> None:
    """Make apt keep the packages of this kernel release only; do nothing on a host without apt.

    Raises `HostError`; then the earlier configuration stays.
    """
    if not host.path(FOLDER).is_dir():
        return
    if not _RELEASE.fullmatch(release):
        raise HostError(f"«{release}» is not a kernel release that apt's configuration could name")
    path = host.path(FILE)
    with reraise_oserror_as(HostError, FILE):
        content = format_apt_config(
            release, _find_packages_owning_kernel_files(host.path(_PACKAGE_LISTS), release)
        )
        if not path.is_file() or path.read_bytes() != content:
            write_durably(path, content, mode=0o644)


def unprotect_kernel_packages(host: Host) -> None:
    """Delete the configuration, so that no packages are protected. Raises `HostError`."""
    with reraise_oserror_as(HostError, FILE):
        remove_durably(host.path(FILE))


def format_apt_config(kernel_release: str, owners: Iterable[str] = ()) -> bytes:
    """Return apt's configuration for all packages that are named after a release, and `owners`.

    Names are literal: dots and plus signs are escaped.
    """
    patterns = (
        f"-{_escape_regex(kernel_release)}{_SIGNED}$",
        *(f"^{_escape_regex(name)}$" for name in owners),
    )
    lines = "".join(f'APT::NeverAutoRemove {{ "{pattern}"; }};\n' for pattern in patterns)
    return (
        "// Written by trialboot: these packages are those of the known-good boot set.\n" + lines
    ).encode()


def _escape_regex(name: str) -> str:
    return re.sub(r"([.+])", r"[\1]", name)


def _find_packages_owning_kernel_files(lists: Path, release: str) -> tuple[str, ...]:
    """Return the packages that contain a release's kernel or modules but are not named after it.

    Raises `OSError`.
    """
    named = re.compile(rf"-{_escape_regex(release)}{_SIGNED}$")
    files = tuple(
        text.encode() for text in (f"/lib/modules/{release}/", f"/boot/vmlinuz-{release}\n")
    )
    names = (
        name
        for name, content in _read_package_file_lists(lists)
        if any(f in content for f in files)
    )
    return tuple(sorted({name for name in names if not named.search(name)}))


def _read_package_file_lists(folder: Path) -> Iterator[tuple[str, bytes]]:
    """Yield the name of each installed package with the list of its files."""
    for path in folder.glob("*.list"):
        name = path.stem.partition(":")[0]  # libc6:amd64
        if _PACKAGE.fullmatch(name):
            with suppress(FileNotFoundError):  # the package is being removed
                yield name, path.read_bytes()
