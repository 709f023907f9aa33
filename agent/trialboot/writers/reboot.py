"""Reboots the host, normally through logind: it respects inhibitors and the shutdown order.

Before systemd 257, logind lets root bypass all locks unless it is asked to check them; since then
it blocks root too, unless it is asked to skip them (org.freedesktop.login1(5)). systemd 257 asks
polkit before it skips a lock, even for root, and takes a missing polkit for a refusal. systemd
itself knows no locks, so a rollback that has waited long enough asks it for the same shutdown.

systemd itself starts a staged kernel only if the call asks for it, and ours do not. But the init
scripts of kexec-tools may stage the newest kernel at each shutdown, and start what is staged: in
Debian 12 until 1:2.0.25-3+deb12u1. They would undo a rollback, so each reboot of ours masks them.
The masks are in /run and end with the boot.
"""

import os
from contextlib import suppress
from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.text.secret_masking import mask_secrets
from trialboot.core.trial.execution.shutdown_inhibitors import ShutdownLock
from trialboot.host.host import Host
from trialboot.host.systemd import MANAGER

_LOGIND: Final = "org.freedesktop.login1"
_LOGIND_MANAGER: Final = (_LOGIND, "/org/freedesktop/login1", f"{_LOGIND}.Manager")
_CHECK: Final = 1
_SKIP: Final = 1 << 4
_BLOCKING: Final = ("block", "block-weak")
_KEXEC_SCRIPTS: Final = ("kexec-load", "kexec")
"""Below /etc/init.d: the first stages a kernel, the second starts it instead of a reboot."""


def list_shutdown_inhibitors(host: Host) -> tuple[ShutdownLock, ...]:
    """Return the locks that block a shutdown. Raises `HostError`."""
    listed = host.call(*_LOGIND_MANAGER, "ListInhibitors")
    return tuple(
        ShutdownLock(
            who=mask_secrets(str(who)), why=mask_secrets(str(why)), pid=int(pid), uid=int(uid)
        )
        for what, who, why, mode, uid, pid in listed
        if "shutdown" in str(what).split(":") and mode in _BLOCKING
    )


def request_reboot_from_logind(host: Host, *, past_locks: bool = False) -> None:
    """Request a reboot through the boot loader from logind.

    With `past_locks`, ask systemd if logind refuses. Raises `HostError` with the last refusal.
    """
    mask_kexec_units(host)
    if not past_locks:
        host.call(*_LOGIND_MANAGER, "RebootWithFlags", _CHECK, signature="t")
        return
    # logind comes first, because only it gives the kubelet time to end the pods. An older logind
    # does not know the flag, and lets root bypass all locks.
    for flags in (_SKIP, 0):
        with suppress(HostError):
            host.call(*_LOGIND_MANAGER, "RebootWithFlags", flags, signature="t")
            return
    host.call(*MANAGER, "StartUnit", "reboot.target", "replace-irreversibly", signature="ss")


def mask_kexec_units(host: Host) -> None:
    """Make the next reboot use the boot loader, even if kexec-tools would start a kernel.

    Raises `HostError`.
    """
    # A script that cannot be accessed counts as absent, because it cannot be run either.
    scripts = [
        name
        for name in _KEXEC_SCRIPTS
        if os.path.exists(host.path(f"/etc/init.d/{name}"))  # noqa: PTH110  Path.exists raises one
    ]
    if not scripts:
        return
    units = [f"{name}.service" for name in scripts]
    host.call(*MANAGER, "MaskUnitFiles", units, True, True, signature="asbb")
    host.call(*MANAGER, "Reload")


def reboot_without_logind(host: Host) -> None:
    """Make systemd kill all processes, unmount and reboot at once. Raises `HostError`.

    For a boot that has not come up: logind and the bus may not run yet, and a job that hangs would
    block an orderly shutdown. No service is stopped, so no script can start a kernel by kexec.
    """
    host.run(["systemctl", "--force", "reboot"])
