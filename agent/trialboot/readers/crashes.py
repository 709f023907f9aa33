"""Reads what crashes have left: logs of pstore and kdump, and the status of watchdogs."""

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final

from trialboot.core.facts import Keepers
from trialboot.core.formats.panic_log import PANIC, crashed_kernel_release, extract_panic_lines
from trialboot.core.sha256 import sha256
from trialboot.core.trial.boot_end import Dump
from trialboot.host.door import Host
from trialboot.host.reading import read_proc_or_sysfs_value, read_tail

_PSTORE: Final = ("/var/lib/systemd/pstore", "/sys/fs/pstore")
_KDUMP: Final = "/var/crash"
_KDUMP_LOGS: Final = ("*/dmesg.[0-9]*", "*/vmcore-dmesg.txt", "*/dmesg.txt")
"""As named by Debian's kdump-tools, by Fedora's kexec-tools and by SUSE's kdump."""
_JOINED: Final = "dmesg.txt"
"""The file in which systemd-pstore joins the parts of a log."""
_MAX_FILES: Final = 64
_MAX_BYTES: Final = 128 << 10
_CARD_RESET: Final = 0x20
"""WDIOF_CARDRESET of linux/watchdog.h: the watchdog caused the last reset."""


def read_crash_logs(host: Host) -> tuple[Dump, ...]:
    """Return the newest logs of crashes, the oldest first. Unreadable files are no evidence.

    pstore also saves an oops that the kernel survives, so its logs count only with a panic.
    """
    of_kdump = {path for name in _KDUMP_LOGS for path in _glob_or_empty(host, _KDUMP, name)}
    of_pstore = {path for folder in _PSTORE for path in _glob_or_empty(host, folder, "**/dmesg*")}
    parts = {path for path in of_pstore if path.with_name(_JOINED) in of_pstore - {path}}
    dumps = []
    for path in sorted(of_kdump | (of_pstore - parts), key=_mtime_sort_key)[-_MAX_FILES:]:
        with suppress(OSError):
            raw = read_tail(path, _MAX_BYTES)
            log = raw.decode(errors="replace")
            if path in of_kdump or PANIC in log:
                # By content: systemd-pstore may archive the same log at each boot.
                identity = sha256(raw)[:16]
                dumps.append(
                    Dump(
                        identity=identity,
                        release=crashed_kernel_release(log),
                        lines=extract_panic_lines(log),
                    )
                )
    return tuple(dumps)


def was_reset_by_watchdog(host: Host) -> bool:
    """Return whether a watchdog's driver reports that it caused the last reset."""
    return any(status & _CARD_RESET for status in _read_watchdog_boot_statuses(host))


def read_crash_capture_support(host: Host) -> Keepers:
    """Return what would keep evidence of the next crash."""
    backend = _read_sysfs_or_empty(host.path("/sys/module/pstore/parameters/backend"))
    return Keepers(
        pstore="" if backend == "(null)" else backend,
        kdump=_read_sysfs_or_empty(host.path("/sys/kernel/kexec_crash_loaded")) == "1",
        watchdog=any(True for _ in _read_watchdog_boot_statuses(host)),
    )


def _read_watchdog_boot_statuses(host: Host) -> Iterator[int]:
    for path in _glob_or_empty(host, "/sys/class/watchdog", "*/bootstatus"):
        with suppress(ValueError):
            yield int(_read_sysfs_or_empty(path))


def _read_sysfs_or_empty(path: Path) -> str:
    try:
        return read_proc_or_sysfs_value(path).decode(errors="replace").strip()
    except OSError:
        return ""


def _glob_or_empty(host: Host, folder: str, pattern: str) -> list[Path]:
    try:
        return list(host.path(folder).glob(pattern))
    except OSError:
        return []


def _mtime_sort_key(path: Path) -> tuple[float, Path]:
    try:
        return path.stat().st_mtime, path
    except OSError:
        return 0.0, path
