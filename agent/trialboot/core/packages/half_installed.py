"""Names the packages that are only half installed, and the command that finishes them."""

from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from typing import Final

from trialboot.core.packages.transaction import HalfInstalledPackage, PackageDatabaseState

_MAX_NAMES: Final = 3
_CUT_SHORT: Final = "half-installed"
"""dpkg's state for a package whose files match no single version. Configuring cannot fix it."""


@dataclass(frozen=True, slots=True, kw_only=True)
class InterruptedInstallation:
    """Packages whose installation was interrupted or has failed."""

    what: str
    """The packages and their states."""
    command: str
    """The command that completes their installation."""


def list_half_installed_packages(
    condition: PackageDatabaseState,
) -> tuple[InterruptedInstallation, ...]:
    """Return what is only half installed: a row for each command that is needed.

    A part of the condition that could not be read is ignored.
    """
    return tuple(_iter_half_installed_packages(condition))


def _iter_half_installed_packages(
    condition: PackageDatabaseState,
) -> Iterator[InterruptedInstallation]:
    packages = condition.half_done if isinstance(condition.half_done, tuple) else ()
    cut_short = [each for each in packages if each.state == _CUT_SHORT]
    others = [each for each in packages if each.state != _CUT_SHORT]
    to_configure = [_describe_package_states(others)] if others else []
    if isinstance(condition.updates, tuple) and condition.updates:
        # apt installs nothing until this is fixed.
        to_configure.append("dpkg was interrupted while updating its database")
    if to_configure:
        yield InterruptedInstallation(what="; ".join(to_configure), command="dpkg --configure -a")
    if cut_short:
        names = " ".join(each.name for each in cut_short)
        command = f"apt-get install --reinstall {names}"
        yield InterruptedInstallation(what=_describe_package_states(cut_short), command=command)
    if isinstance(condition.unfinished, tuple):
        for run in condition.unfinished:
            # «history redo» does nothing if the files exist, and scripts may not have run.
            yield InterruptedInstallation(what=run, command="dnf reinstall PACKAGE")


def _describe_package_states(packages: Iterable[HalfInstalledPackage]) -> str:
    states = [f"{each.name} is {each.state}" for each in packages]
    more = len(states) - _MAX_NAMES
    return ", ".join(states[:_MAX_NAMES]) + (f" and {more} more" if more > 0 else "")
