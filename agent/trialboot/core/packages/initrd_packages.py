"""Holds the one list of the packages that go into an initrd.

These are the packages with a hook, and the others of their sources, whose programs and libraries
the hook copies. Firmware, microcode and modules need no hook, so they are known by their names.
Libraries of other sources, such as libc, are left out: their upgrade rebuilds no initrd.
"""

import re
from collections.abc import Collection, Iterable
from typing import Final

from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.package_changes import PackageChange, is_kernel_package
from trialboot.core.packages.package_contents import PackageContents

FIRMWARE_PACKAGES: Final = "firmware-.*|.*-firmware(-.*)?|wireless-regdb"
MICROCODE_PACKAGES: Final = ".*-microcode|microcode_ctl|.*ucode-.*"
MODULE_PACKAGES: Final = ".*-dkms(-.*)?|a?kmod-.*"
_WITHOUT_HOOK: Final = re.compile(
    f"{FIRMWARE_PACKAGES}|{MICROCODE_PACKAGES}|{MODULE_PACKAGES}"
    "|initramfs-tools.*|dracut.*|mkinitcpio.*"
)


def goes_into_initrd(name: str, by_hooks: Collection[str]) -> bool:
    """Return whether a package goes into an initrd. `by_hooks` are those that hooks put there."""
    return name in by_hooks or bool(_WITHOUT_HOOK.fullmatch(name))


def list_initrd_versions(
    installed: Collection[Package], contents: Iterable[PackageContents]
) -> list[str]:
    """Return the sources from which an initrd is built, each with its version.

    So two nodes have the same list even if only one of them has another tool of such a source.
    """
    present = {*installed}
    sources = _list_sources(x for x in _select_with_hook(contents) if x in present)
    by_hooks = {x.name for x in installed if (x.source or x.name) in sources}
    inside = (x for x in installed if goes_into_initrd(x.name, by_hooks))
    return sorted({f"{x.source or x.name} {x.version}" for x in inside})


def list_changes_by_hooks(
    changes: Iterable[PackageChange], contents: Iterable[PackageContents]
) -> tuple[str, ...]:
    """Return the changed packages that hooks put into an initrd.

    One without its own hook counts only if it is upgraded. To install systemd-resolved changes
    nothing that udev's hook copies, and the advice to remove it would do harm.
    """
    hooks = _select_with_hook(contents)
    names, sources = {each.name for each in hooks}, _list_sources(hooks)
    inside = (
        row.name
        for row in changes
        if row.name in names or (row.before and row.after and (row.source or row.name) in sources)
    )
    return tuple(sorted({*inside}))


def _select_with_hook(contents: Iterable[PackageContents]) -> list[Package]:
    """Leave out kernels: each has its own initrd, and nodes keep different old ones."""
    found = (each.package for each in contents if each.has_initrd_hook)
    return [each for each in found if not is_kernel_package(each.name)]


def _list_sources(packages: Iterable[Package]) -> set[str]:
    return {each.source or each.name for each in packages}
