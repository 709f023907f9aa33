"""Installs our entry on a host with systemd-boot, and reads its variables."""

from tests.unit.boot_hosts import (
    EFIVARS,
    MACHINE,
    NEW,
)
from tests.unit.loaders.machines import of_systemd_boot
from trialboot.core.menus.systemd_boot import LOADER_VENDOR

NEW_ENTRY = f"{MACHINE}-{NEW}.conf"


def install(host, folder="/boot/efi"):
    return of_systemd_boot(host, folder).install()


def variable(host, name):
    """Return a variable's text up to its first NUL; empty if it does not exist."""
    path = host.root / f"{EFIVARS}/{name}-{LOADER_VENDOR}".lstrip("/")
    if not path.exists():
        return ""
    assert path.read_bytes()[:4] == b"\7\0\0\0"
    return path.read_bytes()[4:].decode("utf-16-le").partition("\0")[0]
