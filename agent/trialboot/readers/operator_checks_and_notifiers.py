"""Lists the operator's own checks and notifiers, and why some of them must not be run."""

import os
import stat
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from typing import Final

from trialboot.core.checks.operator_checks import OperatorCheckLevel, sanitize_output
from trialboot.core.errors import HostError
from trialboot.host.file_systems.root_only_files import why_program_cannot_run
from trialboot.host.host import Host

CHECKS: Final = "/etc/trialboot/checks.d"
NOTIFIERS: Final = "/etc/trialboot/notify.d"


@dataclass(frozen=True, slots=True, kw_only=True)
class OperatorProgram:
    """One file in a folder of programs."""

    name: str
    path: Path
    refusal: str = ""
    """Why it must not be run; empty if it may be."""


@dataclass(frozen=True, slots=True, kw_only=True)
class CheckProgram(OperatorProgram):
    """A check, whose name includes its folder and has `?` for unprintable characters."""

    level: OperatorCheckLevel


def list_check_programs(host: Host) -> tuple[CheckProgram, ...]:
    """List the checks, the required ones first. Raises `HostError`."""
    return tuple(
        CheckProgram(
            name=f"{level}.d/" + sanitize_output(os.fsencode(path.name)).replace("\n", "?"),
            level=level,
            path=path,
            refusal=why_program_cannot_run(host, path),
        )
        for level in OperatorCheckLevel
        for path in _list_visible_files(host, f"{CHECKS}/{level}.d")
    )


def list_notifier_programs(host: Host) -> tuple[OperatorProgram, ...]:
    """List the executable files; other files are their configuration. Raises `HostError`."""
    return tuple(
        OperatorProgram(name=path.name, path=path, refusal=why_program_cannot_run(host, path))
        for path in _list_visible_files(host, NOTIFIERS, _is_executable)
    )


def _list_visible_files(
    host: Host, folder: str, is_wanted: Callable[[Path], bool] = lambda _: True
) -> list[Path]:
    """Return a folder's entries sorted by name, without `.hidden` files. Raises `HostError`."""
    try:
        paths = [path for path in host.path(folder).iterdir() if not path.name.startswith(".")]
        return sorted(filter(is_wanted, paths), key=lambda path: os.fsencode(path.name))
    except FileNotFoundError:
        return []
    except OSError as error:
        raise HostError(f"{folder}: {error.strerror}") from error


def _is_executable(path: Path) -> bool:
    return path.is_file() and bool(path.stat().st_mode & stat.S_IXUSR)
