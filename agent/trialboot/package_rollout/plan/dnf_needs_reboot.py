"""Decides whether packages on a host with dnf call for a reboot.

No rpm package creates /run/reboot-required. «dnf needs-restarting --reboothint» instead looks for
certain packages that were installed since the boot. The journal of transactions shows the same,
without dnf's start-up and without trusting the clock, so a wrong clock causes no loop of reboots.
"""

from collections.abc import Iterable
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.packages.package_changes import has_boot_package
from trialboot.core.packages.transaction import NO_MANAGER, NO_REPORT, Journal

CORE_PACKAGES: Final = frozenset({"glibc", "systemd", "dbus", "dbus-broker", "dbus-daemon"})
"""dnf 4's own list, without the packages that a boot set is made of."""
_FIRST_LOOK: Final = 300.0
"""The uptime below which a change that no hook has reported was made before this boot."""


def do_new_packages_need_reboot(journal: Journal, boot: str, added: Iterable[str]) -> bool:
    """Return whether a core package, or one that the operator has added, is new in this boot."""
    names = CORE_PACKAGES | {name for name in added if not has_boot_package((name,))}
    return any(
        change.name in names and change.after
        for run in journal
        if run.boot == boot and not isinstance(run.changes, Unknown)
        if run.manager != NO_MANAGER
        if run.manager != NO_REPORT or run.opened_at >= _FIRST_LOOK
        for change in run.changes
    )
