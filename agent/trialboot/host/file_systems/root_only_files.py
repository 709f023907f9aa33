"""Checks whether a user other than root could change a file that root will read or run.

For a program, also checks whether it can start.
"""

import errno
import os
import stat
from collections.abc import Collection, Iterator
from pathlib import Path
from typing import Final

from trialboot.core.formats.shebang import why_not_executable
from trialboot.host.host import Host

_MAX_LINKS: Final = 40
"""The kernel's own limit on links in a path."""
_HEAD: Final = 256
"""How much of a script's first line the kernel reads, in bytes."""


def find_unsafe_path_component(
    root: Path, file: Path, groups: Collection[int] = ()
) -> Path | None:
    """Return the first folder, link or file in a path that a non-root user could change.

    None if there is none. The check starts at the folder `root`, and members of `groups` are
    trusted like root. If this process does not run as root, its own user is trusted too. Raises
    `OSError` if the file cannot be reached.
    """
    trusted = {0, os.getegid(), *groups}
    return next(
        (
            part
            for part in _iter_traversed_path_components(root, file)
            if _is_writable_by_non_root(part.lstat(), trusted)
        ),
        None,
    )


def _is_writable_by_non_root(status: os.stat_result, groups: Collection[int]) -> bool:
    if status.st_uid not in {0, os.getuid()}:
        return True
    if stat.S_ISLNK(status.st_mode):
        return False  # a link has no mode of its own
    if stat.S_ISDIR(status.st_mode) and status.st_mode & stat.S_ISVTX:
        return False  # sticky, as /tmp: others cannot replace files that are not theirs
    by_group = status.st_mode & stat.S_IWGRP and status.st_gid not in groups
    return bool(by_group or status.st_mode & stat.S_IWOTH)


def _iter_traversed_path_components(root: Path, file: Path) -> Iterator[Path]:
    """Yield each folder and link through which the kernel finds a file, and the file."""
    yield root
    at, ahead, links = root, [*reversed(file.relative_to(root).parts)], 0
    while ahead:
        name = ahead.pop()
        part = at.parent if name == ".." else at / name
        yield part
        if not part.is_symlink():
            at = part
            continue
        links += 1
        if links > _MAX_LINKS:
            raise OSError(errno.ELOOP, os.strerror(errno.ELOOP), str(file))
        target = part.readlink()
        if target.is_absolute():
            at = Path("/")
            yield at
        ahead += [name for name in reversed(target.parts) if name != "/"]


def why_program_cannot_run(host: Host, file: Path) -> str:
    """Return why a program must not or cannot be run; empty if it can."""
    try:
        mode = file.stat().st_mode
        if not stat.S_ISREG(mode):
            return "it is not a file"
        if unsafe := find_unsafe_path_component(host.root, file):
            place = str(unsafe).removeprefix(str(host.root)).lstrip("/")
            return f"users other than root can change {'it' if unsafe == file else f'/{place}'}"
        if not mode & stat.S_IXUSR:
            return "it is not executable"
        with file.open("rb") as program:
            return why_not_executable(program.read(_HEAD))
    except OSError as error:
        return f"it cannot be examined: {error.strerror}"
