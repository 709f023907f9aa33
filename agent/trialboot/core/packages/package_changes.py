"""Compares two states of the package database, and finds the packages that a boot is made of."""

import re
from collections.abc import Collection, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Final

from trialboot.core.basic_host_facts import Package
from trialboot.core.grouping import group_by
from trialboot.core.packages.version_text import describe_versions
from trialboot.core.packages.vital_packages import is_c_library, is_vital_package


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PackageChange:
    """One difference of the package database. An empty version means that it is not installed.

    A stored one may lack its source.
    """

    name: str
    architecture: str
    before: str
    after: str
    source: str = field(default="", compare=False)
    """As in `Package`, like the two versions of the source."""
    source_before: str = field(default="", compare=False)
    source_after: str = field(default="", compare=False)


@dataclass(frozen=True, slots=True, kw_only=True)
class SourceChange:
    """The changes of all packages that are built from one source package."""

    name: str
    before: str
    """The version of the source; empty if all these packages are new.

    If the source was only rebuilt, both versions end as those of its packages do: `1.1-3+b6`.
    Otherwise they do not, because a node may have only packages that are never rebuilt.
    """
    after: str
    """Empty if all these packages were removed."""
    packages: tuple[PackageChange, ...]


RPM_ARCHITECTURES: Final = frozenset({"aarch64", "i686", "noarch", "x86_64"})
"""Architecture names that rpm uses and dpkg does not."""
_REBUILD: Final = re.compile(r"\+b\d+$")
_ABSENT: Final = Package(name="", architecture="", version="")


def diff_packages(
    before: tuple[Package, ...], after: tuple[Package, ...]
) -> tuple[PackageChange, ...]:
    """Return what changed between two states of the package database, sorted by name.

    A removed and an added version of one package are one change. If several versions were removed
    or added (dnf installs several kernels), each of them is a change.
    """
    return _pair_versions_into_changes({*before} - {*after}, {*after} - {*before})


def merge_package_changes(
    first: tuple[PackageChange, ...], second: tuple[PackageChange, ...]
) -> tuple[PackageChange, ...]:
    """Merge two consecutive differences into one."""
    gone, came = removed_and_added_versions(first)
    then_gone, then_came = removed_and_added_versions(second)
    return _pair_versions_into_changes(
        (gone - then_came) | (then_gone - came), (came - then_gone) | (then_came - gone)
    )


def merge_many_package_changes(
    differences: Iterable[tuple[PackageChange, ...]],
) -> tuple[PackageChange, ...]:
    """Merge consecutive differences. Each takes time only for the packages that it has."""
    merged: dict[str, list[PackageChange]] = {}
    for rows in differences:
        earlier = tuple(x for name in {row.name for row in rows} for x in merged.pop(name, ()))
        merged |= group_by(merge_package_changes(earlier, rows), lambda row: row.name)
    return tuple(sorted(row for rows in merged.values() for row in rows))


def removed_and_added_versions(
    changes: tuple[PackageChange, ...],
) -> tuple[set[Package], set[Package]]:
    """Return the removed and the added versions."""
    gone = {_make_package(x, x.before, x.source_before) for x in changes if x.before}
    came = {_make_package(x, x.after, x.source_after) for x in changes if x.after}
    return gone, came


def _make_package(row: PackageChange, version: str, source_version: str) -> Package:
    return Package(
        name=row.name,
        architecture=row.architecture,
        version=version,
        source=row.source,
        source_version=source_version,
    )


def _pair_versions_into_changes(
    gone: set[Package], came: set[Package]
) -> tuple[PackageChange, ...]:
    places: dict[tuple[str, str], tuple[list[Package], list[Package]]] = {}
    for side, packages in enumerate((gone, came)):
        for each in packages:
            places.setdefault((each.name, each.architecture), ([], []))[side].append(each)
    rows: list[PackageChange] = []
    for old, new in places.values():
        if len(old) == len(new) == 1:
            rows.append(_make_change(old[0], new[0]))
        else:
            rows += [_make_change(each, _ABSENT) for each in old]
            rows += [_make_change(_ABSENT, each) for each in new]
    return tuple(sorted(rows))


def _make_change(old: Package, new: Package) -> PackageChange:
    latest = old if new is _ABSENT else new
    return PackageChange(
        name=latest.name,
        architecture=latest.architecture,
        before=old.version,
        after=new.version,
        source=latest.source,
        source_before=old.source_version,
        source_after=new.source_version,
    )


def group_by_source(changes: Iterable[PackageChange]) -> tuple[SourceChange, ...]:
    """Return one change for each source package, in the order in which they first appear."""
    groups = group_by(changes, lambda row: row.source or row.name)
    return tuple(_make_source_change(name, rows) for name, rows in groups.items())


def _make_source_change(name: str, rows: Sequence[PackageChange]) -> SourceChange:
    before = next((x.source_before or x.before for x in rows if x.before), "")
    after = next((x.source_after or x.after for x in rows if x.after), "")
    if before == after and (row := next((x for x in rows if x.before and x.after), None)):
        before, after = add_rebuild(before, row.before), add_rebuild(after, row.after)
    return SourceChange(name=name, before=before, after=after, packages=tuple(rows))


def add_rebuild(source_version: str, package_version: str) -> str:
    """Return a source's version with the ending by which Debian marks a rebuilt package."""
    found = _REBUILD.search(package_version.removeprefix(source_version))
    return source_version + (found[0] if found else "")


def describe_package_changes(changes: Sequence[PackageChange], most: int = 4) -> str:
    """Return the first source packages with their versions, and how many more there are."""
    names = [
        describe_versions(x.name, x.before, x.after, [row.name for row in x.packages])
        for x in group_by_source(changes)
    ]
    more = f", and {len(names) - most} more" if len(names) > most else ""
    return ", ".join(names[:most]) + more


# --- which packages matter ----------------------------------------------------------------------

BOOT_PACKAGES: Final = (
    "linux-(image|(main-)?modules|binary|base|firmware)(-.*)?",
    "kernel[0-9.]*(-(core|modules|uki|rt|64k|16k|debug|default|uek|automotive|zfcpdump).*)?",
    "(proxmox|pve)-kernel-.*|xen-hypervisor.*",
    "firmware-.*|.*-firmware(-.*)?|wireless-regdb",
    ".*-microcode|microcode_ctl|ucode-.*",
    "initramfs-tools.*|.*-initramfs|dracut.*|mkinitcpio.*",
    "grub-.*|grub2.*|grubby|shim|shim-.*|systemd-(boot|ukify).*|sdbootutil",
    "u-boot-.*|flash-kernel|refind|extlinux|syslinux.*",
    "dkms|.*-dkms(-.*)?|akmod-.*|kmod-.*",
)
"""Names of the packages that a boot is made of, in Debian, Ubuntu and Fedora: kernels, modules,
firmware, microcode, builders of initrds, boot loaders, DKMS. They are extended regular expressions
with the same meaning in Python and POSIX awk: `make renew` copies them to the hook of dpkg."""
_BOOT_PACKAGES: Final = re.compile(f"^({'|'.join(BOOT_PACKAGES)})$")
_KERNEL_PACKAGES: Final = re.compile(
    r"linux-(image|modules|main-modules|binary|nvidia)(-.*)?|(proxmox|pve)-kernel-.*"
    r"|kernel[\d.]*(-(core|modules|uki).*)?"
)


def has_boot_package(names: Iterable[str]) -> bool:
    """Return whether any of these packages is one of the `BOOT_PACKAGES`.

    An architecture after a name (`linux-image-amd64:amd64`) is ignored.
    """
    return any(_BOOT_PACKAGES.match(name.partition(":")[0]) for name in names)


def is_kernel_package(name: str) -> bool:
    """Return whether a package has a kernel or its modules, or is the metapackage for one."""
    return bool(_KERNEL_PACKAGES.fullmatch(name))


def select_most_relevant_changes(
    changes: tuple[PackageChange, ...], most: int, with_settings: Collection[str] = ()
) -> tuple[PackageChange, ...]:
    """Return up to `most` changes, sorted by name. Boot packages, then vital ones, are kept."""
    by_relevance = sorted(
        changes,
        key=lambda x: (not has_boot_package((x.name,)), not is_vital_change(x, with_settings), x),
    )
    return tuple(sorted(by_relevance[:most]))


def is_vital_change(row: PackageChange, with_settings: Collection[str]) -> bool:
    """Return whether a package is vital: by its name, as the C library, or for a setting."""
    source = row.source or row.name
    is_named = any(is_vital_package(x) or is_c_library(x) for x in (row.name, source))
    return is_named or source in with_settings
