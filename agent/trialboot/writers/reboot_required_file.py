"""Writes `/run/reboot-required`, from which unattended-upgrades and kured learn of a due reboot.

Package hooks create this file too, and a reboot deletes it. A file that they created is never
touched.
"""

import os
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.packages.package_changes import has_boot_package
from trialboot.host.files import reraise_oserror_as, write_durably
from trialboot.host.host import Host

FLAG: Final = "/run/reboot-required"
PACKAGES: Final = f"{FLAG}.pkgs"
"""The packages that ask for the reboot, one per line."""
FOR_TRIAL: Final = "*** System restart required: a changed boot waits for its trial ***\n"
FOR_NEW_PODS: Final = "*** System restart required: it tests new pods after an upgrade ***\n"
_PACKAGE: Final = "trialboot\n"


def is_reboot_requested_by_others(host: Host) -> bool:
    """Return whether somebody else asks for a reboot."""
    return _path_or_symlink_exists(host, FLAG) and not _is_own_flag(host)


def is_reboot_requested_beyond_kernel(host: Host) -> bool:
    """Return whether a person, or a package that is no part of a boot set, asks for a reboot."""
    try:
        names = {*host.read_text(PACKAGES).split()} - {_PACKAGE.strip()}
    except HostError:
        names = set()
    if not names:
        return is_reboot_requested_by_others(host)
    return host.exists(FLAG) and not all(has_boot_package((name,)) for name in names)


def set_reboot_required(host: Host, message: str = FOR_TRIAL) -> None:
    """Request a reboot, unless one is already requested. Raises `HostError`."""
    if _path_or_symlink_exists(host, FLAG):
        return
    with reraise_oserror_as(HostError, f"{FLAG} cannot be written"):
        if not _path_or_symlink_exists(host, PACKAGES):
            write_durably(host.path(PACKAGES), _PACKAGE.encode(), mode=0o644)
        write_durably(host.path(FLAG), message.encode(), mode=0o644)


def clear_reboot_required(host: Host) -> None:
    """Withdraw the reboot request if it is ours. Raises `HostError`."""
    if not _is_own_flag(host):
        return
    with reraise_oserror_as(HostError, f"{FLAG} cannot be deleted"):
        host.path(FLAG).unlink(missing_ok=True)
        if _file_content_equals(host, PACKAGES, _PACKAGE):
            host.path(PACKAGES).unlink(missing_ok=True)


def _is_own_flag(host: Host) -> bool:
    return any(_file_content_equals(host, FLAG, text) for text in (FOR_TRIAL, FOR_NEW_PODS))


def _path_or_symlink_exists(host: Host, path: str) -> bool:
    """Return whether anything has this name, even a dangling link."""
    return os.path.lexists(host.path(path))


def _file_content_equals(host: Host, path: str, text: str) -> bool:
    try:
        return host.read_text(path) == text
    except HostError:
        return False
