"""Builds the commands that put changed packages back, and that hold them.

trialboot only prints them. tests/system/test_undo_advice.py and test_package_repair.py run them.
Nothing but plain downgrades is advised: if apt removes a package that has replaced another one,
the files of both are lost, although its simulation succeeds.
"""

import re
import shlex
from collections.abc import Sequence
from typing import Final

from trialboot.core.packages.package_changes import (
    RPM_ARCHITECTURES,
    PackageChange,
    SourceChange,
    is_kernel_package,
)
from trialboot.package_rollout.suspect_packages import ChangedPackages

MAX_UNDONE: Final = 50
"""So many old versions are not all in a repository any more."""
_NATIVE: Final = ({"amd64"}, {"arm64"})


def why_no_undo_command(changed: ChangedPackages) -> str:
    """Return why no command safely puts all packages back; empty if one does."""
    return why_not_downgraded(changed.rows, changed)


def why_not_downgraded(rows: Sequence[PackageChange], changed: ChangedPackages) -> str:
    """Return why no command may put these of all changed packages back; empty if one may."""
    if changed.why_incomplete:
        return "the list of changes is incomplete"
    if why := why_not_only_upgraded(rows):
        return why
    if kernel := next((row.name for row in rows if is_kernel_package(row.name)), ""):
        return f"{kernel} belongs to a kernel"
    return f"more than {MAX_UNDONE} packages have changed" if len(rows) > MAX_UNDONE else ""


def why_not_only_upgraded(rows: Sequence[PackageChange]) -> str:
    """Return which package was removed or newly installed; empty if none was."""
    for row in rows:
        if not (row.before and row.after):
            return f"{row.name} was {'removed' if row.before else 'newly installed'}"
    return ""


def build_undo_command(changed: ChangedPackages) -> str:
    """Return the command that puts all previous versions back; empty if none is safe."""
    rows = changed.rows
    if not rows or why_no_undo_command(changed):
        return ""
    if is_rpm(rows):
        return build_dnf_command(rows)
    return build_apt_command([name_previous_version(row, rows) for row in rows])


def build_dnf_command(rows: Sequence[PackageChange]) -> str:
    """Return dnf's command that installs the previous versions, be they older or newer."""
    names = (f"{row.name}-{row.before}.{row.architecture}" for row in rows)
    return shlex.join(["dnf", "install", *names])


def build_apt_command(arguments: Sequence[str], *, may_downgrade: bool = True) -> str:
    """Return apt's command that installs these versions and files."""
    # Without --no-remove, apt would offer to remove whatever needs the new versions.
    options = ["--allow-downgrades", "--no-remove"] if may_downgrade else ["--no-remove"]
    return shlex.join(["apt-get", "install", *options, *arguments])


def name_previous_version(row: PackageChange, rows: Sequence[PackageChange]) -> str:
    """Return apt's word for a package's previous version, in a command for all `rows`."""
    return f"{_name_for_apt(row, is_native=_is_native(rows))}={row.before}"


def build_source_hold_command(sources: Sequence[SourceChange]) -> str:
    """Return the command that holds all packages of these sources, on any node."""
    changed = ChangedPackages(likely=tuple(sources))
    if is_rpm(changed.rows):
        return build_hold_command(changed)
    escaped = (re.sub(r"[+.]", r"[\g<0>]", source.name) for source in sources)
    patterns = (f"?installed?source-package(^{name}$)" for name in escaped)
    return shlex.join(["apt-mark", "hold", *patterns])


def build_hold_command(changed: ChangedPackages) -> str:
    """Return the command that keeps the likely causes at whatever version a host has; or empty."""
    rows = [row for each in changed.likely for row in each.packages if row.before and row.after]
    if not rows:
        return ""
    if is_rpm(rows):
        return shlex.join(["dnf", "versionlock", "add", *dict.fromkeys(row.name for row in rows)])
    is_native = _is_native(rows)
    return shlex.join(["apt-mark", "hold", *(_name_for_apt(x, is_native=is_native) for x in rows)])


def is_rpm(rows: Sequence[PackageChange]) -> bool:
    """Return whether these are packages of rpm, and not of dpkg."""
    return any(row.architecture in RPM_ARCHITECTURES for row in rows)


def _is_native(rows: Sequence[PackageChange]) -> bool:
    return {row.architecture for row in rows} - {"all"} in _NATIVE


def _name_for_apt(row: PackageChange, *, is_native: bool) -> str:
    return row.name if is_native or row.architecture == "all" else f"{row.name}:{row.architecture}"
