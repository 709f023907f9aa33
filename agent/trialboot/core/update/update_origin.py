"""Finds the package run that installed a boot set, and what to do about it.

No advised command may stop kernel updates, because the fix comes as a kernel update too. So a
kernel's metapackage is never removed or held. tests/system/test_undo_advice.py runs the commands.
"""

import re
from collections.abc import Collection, Sequence
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.packages.initrd_packages import (
    FIRMWARE_PACKAGES,
    MICROCODE_PACKAGES,
    MODULE_PACKAGES,
    goes_into_initrd,
)
from trialboot.core.packages.package_changes import (
    RPM_ARCHITECTURES,
    PackageChange,
    has_boot_package,
    merge_package_changes,
)
from trialboot.core.packages.transaction import Journal, Transaction
from trialboot.core.status_enums import ChangeArea
from trialboot.core.update.suspects import BootSetDifferences, find_suspects, is_new_kernel

_KERNEL_PART: Final = re.compile(
    r"linux-(image|modules|binary|base)\b.*|(proxmox|pve)-kernel-\d.*|kernel([-\d].*)?"
)
"""The boot packages that are released with each kernel, metapackages included."""
_METAPACKAGE: Final = re.compile(
    r"linux-image-(?!unsigned-\d|uc-\d|.*-(dbg|dbgsym|template)$)[a-z].*"
    r"|linux-image-\d+\.\d+-[a-z][a-z0-9-]*(?<!-dbg)|(proxmox|pve)-kernel-\d+\.\d+"
)
_SOURCES: Final = {
    ChangeArea.FIRMWARE: f"{FIRMWARE_PACKAGES}|{MICROCODE_PACKAGES}",
    ChangeArea.MICROCODE: f"{MICROCODE_PACKAGES}|linux-firmware",
    ChangeArea.MODULES: MODULE_PACKAGES,
    ChangeArea.DKMS: MODULE_PACKAGES,
}
"""The packages, besides the kernel's own, that can change each part outside the initrd."""
_WAIT: Final = "nothing: the next kernel is tried when it is installed"


@dataclass(frozen=True, slots=True, kw_only=True)
class BootSetOrigin:
    """The run of a package manager that brought a boot set."""

    run: Transaction
    advice: str = _WAIT
    """What to do. It begins with «nothing» if the next update is enough."""
    undo: str = ""
    """The command that undoes the update; empty if that would stop kernel updates."""
    hold: str = ""
    """The command that prevents the update from being installed again; empty if there is none."""
    needs_action: bool = False
    removes_kernel: bool = False
    """`undo` removes the kernel that has failed."""
    earlier_runs: int = 0
    """How many runs before it changed the same part. `undo` covers them too."""


def find_boot_set_origin(
    journal: Journal, differences: BootSetDifferences
) -> BootSetOrigin | None:
    """Return the last run that brought a suspect difference; None if none is known.

    With a new kernel it is the run that installed the kernel, regardless of later runs. An
    argument has none, nor has a kernel that was built by hand.
    """
    release, suspects = differences.release, find_suspects(differences)
    runs = [run for run in reversed(journal) if run.time <= differences.until]
    areas = {change.area for change in suspects}
    if any(map(is_new_kernel, suspects)):
        areas = {ChangeArea.KERNEL}
        for run in runs:
            rows = _boot_package_changes(run)
            if kernels := [r for r in rows if r.after and _belongs_to_kernel_release(r, release)]:
                return _build_kernel_undo_advice(run, kernels, release)
    found = [
        (run, sources)
        for run in runs
        if run.time >= differences.since and (sources := _select_sources(run, areas, release))
    ]
    if not found:
        return None
    (run, sources), *earlier = found if differences.since else found[:1]
    if any(row.before and row.after and _KERNEL_PART.fullmatch(row.name) for row in sources):
        return BootSetOrigin(run=run)  # replaced in place
    for _, older in earlier:
        sources = merge_package_changes(older, sources)
    if not sources:  # the runs undid one another
        return None
    return replace(_build_generic_undo_advice(run, sources), earlier_runs=len(earlier))


def _select_sources(
    run: Transaction, areas: Collection[ChangeArea], release: str
) -> tuple[PackageChange, ...]:
    """Return the packages of a run that can have changed these parts of a release's boot set."""
    names = "|".join(_SOURCES.get(area, "") for area in areas)
    is_of_kernel = not {ChangeArea.KERNEL, ChangeArea.MODULES}.isdisjoint(areas)
    rows = _boot_package_changes(run)
    # A board's only kernel package has no release in its name.
    is_in_place = ChangeArea.KERNEL in areas and all(
        row.before and row.after and not re.search(r"\d\.\d", row.name)
        for row in rows
        if _KERNEL_PART.fullmatch(row.name)
    )
    return tuple(
        row
        for row in _package_changes_or_empty(run)
        if (row in rows and re.fullmatch(names, row.name))
        or (ChangeArea.INITRD in areas and goes_into_initrd(row.name, run.in_initrd))
        or (is_of_kernel and row in rows and _belongs_to_kernel_release(row, release))
        or (is_in_place and row.name.startswith("linux-image-"))
    )


def is_metapackage(name: str) -> bool:
    """Return whether a dpkg package follows the newest kernel, as linux-image-amd64 does."""
    return bool(_METAPACKAGE.fullmatch(name))


def _package_changes_or_empty(run: Transaction) -> tuple[PackageChange, ...]:
    return run.changes if isinstance(run.changes, tuple) else ()


def _boot_package_changes(run: Transaction) -> list[PackageChange]:
    return [row for row in _package_changes_or_empty(run) if has_boot_package((row.name,))]


def _belongs_to_kernel_release(row: PackageChange, release: str) -> bool:
    if not _KERNEL_PART.fullmatch(row.name):
        return False
    if row.architecture in RPM_ARCHITECTURES:
        # The version may have an epoch, and the release a variant: 1:6.12.0-55, ….aarch64+64k.
        return f"{row.after.rpartition(':')[2]}.{row.architecture}" == release.partition("+")[0]
    return release in row.name


def _build_kernel_undo_advice(
    run: Transaction, kernels: Sequence[PackageChange], release: str
) -> BootSetOrigin:
    """Return the advice for a new kernel, which `kernels` have installed."""
    if kernels[0].architecture in RPM_ARCHITECTURES:
        # `before` is the oldest kernel, which installonly_limit has removed: it stays removed.
        return BootSetOrigin(run=run, undo=_dnf_remove_command(kernels), removes_kernel=True)
    changes = _package_changes_or_empty(run)
    if any(r.after and is_metapackage(r.name) and r not in kernels for r in changes):
        return BootSetOrigin(run=run)
    # It may sort above all later kernels. Unlike apt, dpkg never removes more than it is told.
    undo = f"dpkg --remove {' '.join(r.name for r in changes if r.after and release in r.name)}"
    advice = f"«{undo}» removes this kernel, which came without a metapackage"
    return BootSetOrigin(run=run, advice=advice, needs_action=True, undo=undo, removes_kernel=True)


def _build_generic_undo_advice(run: Transaction, rows: Sequence[PackageChange]) -> BootSetOrigin:
    """Return the advice for firmware, microcode and the like, which later kernels boot with."""
    # A kernel of the same run may need the new versions, and would be removed without them. A new
    # package may have taken over files of an old one, which its removal would delete.
    has_kernel = any(_KERNEL_PART.fullmatch(x.name) for x in (*rows, *_boot_package_changes(run)))
    if has_kernel or len({bool(row.before) for row in rows}) > 1:
        return BootSetOrigin(
            run=run, advice="install a newer version of what failed", needs_action=True
        )
    if rows[0].architecture in RPM_ARCHITECTURES:
        undo, hold = _dnf_undo_command(rows), ""
    else:
        upgraded = " ".join(row.name for row in rows if row.before and row.after)
        undo, hold = _apt_undo_command(rows), upgraded and f"apt-mark hold {upgraded}"
    condition = " if your archive still has that version" if rows[0].before else ""
    advice = f"«{undo}» undoes the update{condition}, or wait for a newer one"
    return BootSetOrigin(run=run, advice=advice, needs_action=True, undo=undo, hold=hold)


def _apt_undo_command(rows: Sequence[PackageChange]) -> str:
    if not rows[0].before:
        # apt would also remove what needs them by now: Ubuntu's kernel metapackages need firmware.
        return f"dpkg --remove {' '.join(row.name for row in rows)}"
    # Without --no-remove, apt would offer to remove a later kernel that needs the new versions.
    versions = " ".join(f"{row.name}={row.before}" for row in rows)
    return f"apt-get install --allow-downgrades --no-remove {versions}"


def _dnf_undo_command(rows: Sequence[PackageChange]) -> str:
    # «install» also downgrades, and unlike «downgrade» it restores a removed package.
    old = " ".join(f"{row.name}-{row.before}" for row in rows if row.before)
    return f"dnf install {old}" if old else _dnf_remove_command(rows)


def _dnf_remove_command(rows: Sequence[PackageChange]) -> str:
    return f"dnf remove {' '.join(f'{row.name}-{row.after}' for row in rows)}"
