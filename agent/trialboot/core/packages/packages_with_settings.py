"""Finds the changed packages that install a setting for sysctl, udev or modprobe."""

import re
from collections.abc import Collection, Iterable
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


def has_setting_file(paths: bytes) -> bool:
    """Return whether any of these paths, one on each line, is a file with such settings."""
    return bool(_SETTING.search(paths))


def list_sources_with_settings(
    changes: Iterable[PackageChange], with_settings: Collection[Package]
) -> tuple[str, ...]:
    """Return the sources of the changes whose old or new version is one of `with_settings`.

    A kernel's own settings do not count, or they would make each tool of its source vital.
    """
    gone, came = removed_and_added_versions(tuple(changes))
    found = (
        x for x in (gone | came).intersection(with_settings) if not has_boot_package((x.name,))
    )
    return tuple(sorted({x.source or x.name for x in found}))
