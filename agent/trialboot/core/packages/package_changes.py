"""Compares two states of the package database, and finds the packages that a boot is made of."""

import re
from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Package, Unknown


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PackageChange:
    """One difference of the package database. An empty version means that it is not installed."""

    name: str
    architecture: str
    before: str
    after: str


RPM_ARCHITECTURES: Final = frozenset({"aarch64", "i686", "noarch", "x86_64"})
"""Architecture names that rpm uses and dpkg does not."""
Place = tuple[str, str]
Version = tuple[Place, str]


def diff_packages(
    before: tuple[Package, ...], after: tuple[Package, ...]
) -> tuple[PackageChange, ...]:
    """Return what changed between two states of the package database, sorted by name.

    A removed and an added version of one package are one change. If several versions were removed
    or added (dnf installs several kernels), each of them is a change.
    """
    old, new = ({((p.name, p.architecture), p.version) for p in side} for side in (before, after))
    return _pair_versions_into_changes(old - new, new - old)


def merge_package_changes(
    first: tuple[PackageChange, ...] | Unknown, second: tuple[PackageChange, ...] | Unknown
) -> tuple[PackageChange, ...] | Unknown:
    """Merge two consecutive differences into one."""
    if isinstance(first, Unknown):
        return first
    if isinstance(second, Unknown):
        return second
    gone, came = removed_and_added_versions(first)
    then_gone, then_came = removed_and_added_versions(second)
    return _pair_versions_into_changes(
        (gone - then_came) | (then_gone - came), (came - then_gone) | (then_came - gone)
    )


def removed_and_added_versions(
    changes: tuple[PackageChange, ...],
) -> tuple[set[Version], set[Version]]:
    """Return the removed and the added versions."""
    gone = {((each.name, each.architecture), each.before) for each in changes if each.before}
    came = {((each.name, each.architecture), each.after) for each in changes if each.after}
    return gone, came


def _pair_versions_into_changes(
    gone: set[Version], came: set[Version]
) -> tuple[PackageChange, ...]:
    before, after = _group_by_package(gone), _group_by_package(came)
    rows: list[PackageChange] = []
    for place in before.keys() | after.keys():
        old, new = before.get(place, ()), after.get(place, ())
        if len(old) == len(new) == 1:
            rows.append(_make_change(place, old[0], new[0]))
        else:
            rows += [_make_change(place, version, "") for version in old]
            rows += [_make_change(place, "", version) for version in new]
    return tuple(sorted(rows))


def _group_by_package(versions: set[Version]) -> dict[Place, tuple[str, ...]]:
    by_place: dict[Place, tuple[str, ...]] = {}
    for place, version in versions:
        by_place[place] = (*by_place.get(place, ()), version)
    return by_place


def _make_change(place: Place, before: str, after: str) -> PackageChange:
    return PackageChange(name=place[0], architecture=place[1], before=before, after=after)


def describe_package_changes(changes: Sequence[PackageChange], most: int = 4) -> str:
    """Return the first changes with their versions, and how many more there are."""
    more = f", and {len(changes) - most} more" if len(changes) > most else ""
    return ", ".join(map(describe_package_change, changes[:most])) + more


def describe_package_change(change: PackageChange) -> str:
    """Return a package with its old and its new version."""
    if not change.after:
        return f"{change.name} (removed)"
    return f"{change.name} {' → '.join(filter(None, (change.before, change.after)))}"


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


def has_boot_package(names: Iterable[str]) -> bool:
    """Return whether any of these packages is one of the `BOOT_PACKAGES`.

    An architecture after a name (`linux-image-amd64:amd64`) is ignored.
    """
    return any(_BOOT_PACKAGES.match(name.partition(":")[0]) for name in names)


def select_most_relevant_changes(
    changes: tuple[PackageChange, ...], most: int
) -> tuple[PackageChange, ...]:
    """Return up to `most` changes, sorted by name. Changes to boot packages are preferred."""
    by_relevance = sorted(changes, key=lambda each: (not has_boot_package((each.name,)), each))
    return tuple(sorted(by_relevance[:most]))
