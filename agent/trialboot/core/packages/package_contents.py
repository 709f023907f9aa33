"""Finds in a package's list of files what it does to a node: settings, services, initrd hooks."""

import re
from collections.abc import Collection, Iterable
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Package
from trialboot.core.packages.package_changes import (
    PackageChange,
    has_boot_package,
    removed_and_added_versions,
)

_SETTING: Final = re.compile(
    rb"^(?:/etc/sysctl\.conf|/(?:etc|usr/lib|lib)/"
    rb"(?:(?:sysctl|modprobe|modules-load)\.d/[^/\n]+\.conf|udev/rules\.d/[^/\n]+\.rules))$",
    re.MULTILINE,
)
_SERVICE: Final = re.compile(
    rb"^(?:/(?:etc|usr/lib|lib)/systemd/system/([^/\n]+)\.service|/etc/init\.d/([^/\n]+))$",
    re.MULTILINE,
)
_INITRD_HOOK: Final = re.compile(
    rb"^(?:/(?:etc|usr/share)/initramfs-tools/(?:hooks|scripts/[^/\n]+|[a-z-]+\.d)/"
    rb"|/(?:etc|usr/lib/dracut)/dracut\.conf\.d/|/usr/lib/dracut/modules\.d/"
    rb"|(?:/usr)?/s?bin/"
    rb"(?:udevadm|systemctl|kmod|mdadm|lvm|dmsetup|cryptsetup|multipath|iscsid|busybox)$)",
    re.MULTILINE,
)
"""A file for initramfs-tools or dracut, or a program whose hook comes with dracut itself."""


@dataclass(frozen=True, slots=True, kw_only=True, order=True)
class PackageContents:
    """What one version of a package ships."""

    package: Package
    has_settings: bool = False
    """It has a setting for sysctl, udev or modprobe."""
    has_initrd_hook: bool = False
    services: tuple[str, ...] = ()
    """The names of its unit files."""


def parse_package_contents(package: Package, chunks: Iterable[bytes]) -> PackageContents | None:
    """Search a package's paths, one on each line; None if it ships none of these things."""
    has_settings = has_initrd_hook = False
    services: set[bytes] = set()
    for paths in chunks:
        has_settings = has_settings or bool(_SETTING.search(paths))
        has_initrd_hook = has_initrd_hook or bool(_INITRD_HOOK.search(paths))
        services.update(unit or script for unit, script in _SERVICE.findall(paths))
    found = PackageContents(
        package=package,
        has_settings=has_settings,
        has_initrd_hook=has_initrd_hook,
        services=tuple(sorted(f"{x.decode(errors='replace')}.service" for x in services)),
    )
    return None if found == PackageContents(package=package) else found


def list_sources_with_settings(
    changes: Iterable[PackageChange], contents: Collection[PackageContents]
) -> tuple[str, ...]:
    """Return the sources of the changes whose old or new version has a setting.

    A kernel's own settings do not count, or they would make each tool of its source vital.
    """
    found = (x.package for x in _select_changed(changes, contents) if x.has_settings)
    return tuple(sorted({x.source or x.name for x in found if not has_boot_package((x.name,))}))


def list_shipped_services(
    changes: Collection[PackageChange], contents: Collection[PackageContents]
) -> tuple[tuple[str, str], ...]:
    """Return each service that a changed source ships, with that source.

    The unit file and the program may be in two packages, as with nginx-common and nginx.
    """
    changed = {row.source or row.name for row in changes}
    shipped = ((name, x.package.source or x.package.name) for x in contents for name in x.services)
    return tuple(sorted({(name, source) for name, source in shipped if source in changed}))


def _select_changed(
    changes: Iterable[PackageChange], contents: Collection[PackageContents]
) -> list[PackageContents]:
    gone, came = removed_and_added_versions(tuple(changes))
    return [each for each in contents if each.package in gone or each.package in came]
