"""Builds the commands that put changed packages back, and that hold them.

trialboot only prints them. tests/system/test_undo_advice.py runs them. Nothing but plain
downgrades is advised: if apt removes a package that has replaced another one, the files of both
are lost, although its simulation succeeds.
"""

import shlex
from collections.abc import Sequence
from typing import Final

from trialboot.core.packages.package_changes import RPM_ARCHITECTURES, PackageChange
from trialboot.core.packages.suspect_packages import ChangedPackages

MAX_UNDONE: Final = 50
"""So many old versions are not all in a repository any more."""
_NATIVE: Final = ({"amd64"}, {"arm64"})


def why_no_undo_command(changed: ChangedPackages) -> str:
    """Return why no command safely puts all packages back; empty if one does."""
    rows = changed.rows
    if changed.why_incomplete:
        return "the list of changes is incomplete"
    for row in rows:
        if not (row.before and row.after):
            return f"{row.name} was {'removed' if row.before else 'newly installed'}"
    return f"more than {MAX_UNDONE} packages have changed" if len(rows) > MAX_UNDONE else ""


def build_undo_command(changed: ChangedPackages) -> str:
    """Return the command that puts all previous versions back; empty if none is safe."""
    rows = changed.rows
    if not rows or why_no_undo_command(changed):
        return ""
    if _is_rpm(rows):  # «install» goes to an older version as well as to a newer one
        names = (f"{row.name}-{row.before}.{row.architecture}" for row in rows)
        return shlex.join(["dnf", "install", *names])
    # Without --no-remove, apt would offer to remove whatever needs the new versions.
    versions = (f"{_name_for_apt(row, rows)}={row.before}" for row in rows)
    return shlex.join(["apt-get", "install", "--allow-downgrades", "--no-remove", *versions])


def build_hold_command(changed: ChangedPackages) -> str:
    """Return the command that keeps the likely causes at whatever version a host has; or empty."""
    rows = [row for each in changed.likely for row in each.packages if row.before and row.after]
    if not rows:
        return ""
    if _is_rpm(rows):
        return shlex.join(["dnf", "versionlock", "add", *dict.fromkeys(row.name for row in rows)])
    return shlex.join(["apt-mark", "hold", *(_name_for_apt(row, rows) for row in rows)])


def _is_rpm(rows: Sequence[PackageChange]) -> bool:
    return any(row.architecture in RPM_ARCHITECTURES for row in rows)


def _name_for_apt(row: PackageChange, rows: Sequence[PackageChange]) -> str:
    is_plain = row.architecture == "all" or {x.architecture for x in rows} - {"all"} in _NATIVE
    return row.name if is_plain else f"{row.name}:{row.architecture}"
