"""Reads what crashes have left: logs of pstore and kdump, and the status of watchdogs."""

from collections.abc import Iterable, Iterator
from contextlib import suppress
from hashlib import sha256
from math import inf
from pathlib import Path
from typing import Final

from trialboot.core.basic_host_facts import CrashRecorders
from trialboot.core.formats.kdump_and_pstore_settings import (
    does_pstore_discard_logs,
    find_setting_that_redirects_kdump,
)
from trialboot.core.formats.panic_log import PANIC, crashed_kernel_release, extract_panic_lines
from trialboot.core.trial.how_boots_ended import CrashLog
from trialboot.host.file_systems.size_limited_reads import read_proc_or_sysfs_value, read_tail
from trialboot.host.host import Host

_PSTORE: Final = ("/var/lib/systemd/pstore", "/sys/fs/pstore")
_KDUMP: Final = "/var/crash"
_KDUMP_LOGS: Final = ("*/dmesg.[0-9]*", "*/vmcore-dmesg.txt", "*/dmesg.txt")
"""As named by Debian's kdump-tools, by Fedora's kexec-tools and by SUSE's kdump."""
_JOINED: Final = "dmesg.txt"
"""The file in which systemd-pstore joins the parts of a log.

It identifies no crash: some versions write it only once, and others append to it at each boot.
"""
_KDUMP_SETTINGS: Final = ("/etc/default/kdump-tools", "/etc/kdump.conf", "/etc/sysconfig/kdump")
_SYSTEMD_SETTINGS: Final = (
    "/usr/lib/systemd",
    "/usr/local/lib/systemd",
    "/run/systemd",
    "/etc/systemd",
)
"""The folder that takes precedence comes last."""
_MAX_LOGS: Final = 64
_MAX_FILES: Final = 1024
"""In EFI variables one log has dozens of parts."""
_MAX_BYTES: Final = 128 << 10
_CARD_RESET: Final = 0x20
"""WDIOF_CARDRESET of linux/watchdog.h: the watchdog caused the last reset."""


def read_crash_logs(host: Host, *, until: float = inf) -> tuple[CrashLog, ...]:
    """Return the newest logs of crashes, the oldest first. Unreadable files are no evidence.

    pstore also saves an oops that the kernel survives, so only a part with a panic counts. Files
    that were written after `until`, in seconds since the epoch, are left out.
    """
    of_kdump = {path for name in _KDUMP_LOGS for path in _glob_or_empty(host, _KDUMP, name)}
    of_pstore = {path for folder in _PSTORE for path in _glob_or_empty(host, folder, "**/dmesg*")}
    joined = {path.with_name(_JOINED) for path in of_pstore if path.name != _JOINED}
    dumps = []
    for time, path in sorted(map(_mtime_sort_key, of_kdump | (of_pstore - joined)))[-_MAX_FILES:]:
        raw = _read_or_empty(path) if time <= until else b""
        if raw and (path in of_kdump or PANIC.encode() in raw):
            log = _with_other_parts(raw, _read_or_empty(path.with_name(_JOINED)))
            dumps.append(
                CrashLog(
                    identity=_identify(raw),
                    release=crashed_kernel_release(log),
                    lines=extract_panic_lines(log),
                )
            )
    return tuple(dumps[-_MAX_LOGS:])


def _identify(log: bytes) -> str:
    """Identify a log by its content: systemd-pstore may archive the same one at each boot."""
    return sha256(log).hexdigest()[:16]


def _with_other_parts(part: bytes, joined: bytes) -> str:
    """Return the joined log if it has this part and no other panic; otherwise the part."""
    lines = joined.splitlines()
    panics = {line for line in lines if PANIC.encode() in line and b"---[ end" not in line}
    is_same = part in joined and len(panics) == 1
    return (joined if is_same else part).decode(errors="replace")


def was_reset_by_watchdog(host: Host) -> bool:
    """Return whether a watchdog's driver reports that it caused the last reset."""
    return any(status & _CARD_RESET for status in _read_watchdog_boot_statuses(host))


def read_crash_capture_support(host: Host) -> CrashRecorders:
    """Return what would keep evidence of the next crash where `read_crash_logs` finds it."""
    backend = _read_sysfs_or_empty(host.path("/sys/module/pstore/parameters/backend"))
    backend = "" if backend == "(null)" else backend
    is_loaded = _read_sysfs_or_empty(host.path("/sys/kernel/kexec_crash_loaded")) == "1"
    # A panic starts the crash kernel before it writes to pstore, unless this option is set.
    option = host.path("/sys/module/kernel/parameters/crash_kexec_post_notifiers")
    if is_loaded and _read_sysfs_or_empty(option) != "Y":
        backend = ""
    diversion = find_setting_that_redirects_kdump(_join_files(map(host.path, _KDUMP_SETTINGS)))
    lost = (
        f"kdump's setting {diversion} keeps it out of {_KDUMP}" if is_loaded and diversion else ""
    )
    if backend and does_pstore_discard_logs(_read_pstore_settings(host)):
        backend, lost = "", "pstore.conf has Storage=journal"
    return CrashRecorders(
        pstore=backend,
        kdump=is_loaded and not diversion,
        watchdog=any(True for _ in _read_watchdog_boot_statuses(host)),
        lost=lost,
    )


def _read_pstore_settings(host: Host) -> str:
    """Return pstore.conf and its drop-ins, in the order in which systemd reads them."""
    main, dropins = (
        {path.name: path for at in _SYSTEMD_SETTINGS for path in _glob_or_empty(host, at, pattern)}
        for pattern in ("pstore.conf", "pstore.conf.d/*.conf")
    )
    return _join_files([*main.values(), *(dropins[name] for name in sorted(dropins))])


def _join_files(paths: Iterable[Path]) -> str:
    return b"\n".join(map(_read_or_empty, paths)).decode(errors="replace")


def _read_or_empty(path: Path) -> bytes:
    try:
        return read_tail(path, _MAX_BYTES)
    except OSError:
        return b""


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
