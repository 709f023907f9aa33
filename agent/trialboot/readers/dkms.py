"""Reads which module packages DKMS has built on this host, and for which kernels."""

import os
from collections.abc import Iterator
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.update.modules_and_devices import Dkms
from trialboot.host.host import Host

_FOLDER: Final = "/var/lib/dkms"


def read_dkms_modules(host: Host) -> tuple[Dkms, ...] | Unknown:
    """Read what DKMS has built, sorted; empty without DKMS.

    A build is the folder `NAME/VERSION/RELEASE/ARCHITECTURE/module/` (dkms(8)); a source that was
    only added, or whose build failed, has none.
    """
    if not host.exists(_FOLDER):
        return ()
    try:
        return tuple(sorted(set(_find_built_modules(os.fspath(host.path(_FOLDER))))))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")


def _find_built_modules(root: str) -> Iterator[Dkms]:
    for name in _list_subfolders(root):
        for version in _list_subfolders(f"{root}/{name}"):
            for release in _list_subfolders(f"{root}/{name}/{version}"):
                architectures = f"{root}/{name}/{version}/{release}"
                if any(
                    "module" in _list_subfolders(f"{architectures}/{a}")
                    for a in _list_subfolders(architectures)
                ):
                    yield Dkms(name=name, version=version, release=release)


def _list_subfolders(path: str) -> list[str]:
    """Return the folders in a folder, without links such as `source` or `kernel-RELEASE-ARCH`."""
    with os.scandir(path) as entries:
        return [entry.name for entry in entries if entry.is_dir(follow_symlinks=False)]
