"""Decides whether a rollback waits for programs that hold a shutdown lock of systemd-logind."""

import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

PATIENCE: Final = 900.0
"""The longest time that a rollback waits, in seconds, except for package and firmware updates."""
_NEVER_CUT_OFF: Final = re.compile(
    r"(?:\S*/)?(?:lib)?(?:apt|dpkg|dnf|rpm|packagekit|zypp|fwupd)", re.IGNORECASE
)
"""Matches the start of the names under which package and firmware updates take their locks.

Only the start counts, because systemd-inhibit(1) uses a whole command line as the name.
"""


@dataclass(frozen=True, slots=True, kw_only=True)
class ShutdownLock:
    """A lock against shutdowns, as `systemd-inhibit --list` shows it."""

    who: str
    why: str
    pid: int
    uid: int


def why_reboot_inhibited(locks: Sequence[ShutdownLock], package_run: str, waited: float) -> str:
    """Return what blocks a reboot that has waited for `waited` seconds; empty if nothing does.

    A package or firmware update is never interrupted, because the host might no longer boot.
    `package_run` is the name of the running package manager, or empty.
    """
    if package_run:
        return f"a package run is under way ({package_run})"
    holding = [lock for lock in locks if waited < PATIENCE or _is_lock_held_by_updater(lock)]
    return "; ".join(f"{lock.who} (process {lock.pid}) blocks it: {lock.why}" for lock in holding)


def _is_lock_held_by_updater(lock: ShutdownLock) -> bool:
    """Return whether a lock is that of an update. Anybody can choose such a name."""
    return lock.uid == 0 and _NEVER_CUT_OFF.match(lock.who) is not None
