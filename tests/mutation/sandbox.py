"""Confines a process, so that wrong code cannot reboot this machine or write to it.

| danger | prevented by |
|---|---|
| reboot(2), kexec, modules, freezing | a user namespace: no capability on the machine |
| /boot, EFI variables, /proc/sysrq-trigger | all mounts are read-only, and locked |
| disks, the watchdog | a /dev of its own; no device opens on any other mount |
| systemd, logind, the system bus | an empty /run, and a network namespace |
| signals to other processes | a PID namespace, and a session of its own |
"""

import ctypes
import fcntl
import os
import signal
import socket
import struct
import tempfile
from pathlib import Path

SCRATCH = Path("/run/scratch")
"""The place for temporary files. It is in memory, and ends with the sandbox."""

_LIBC = ctypes.CDLL(None, use_errno=True)
_NEW_MOUNTS, _NEW_IPC, _NEW_USERS, _NEW_PIDS, _NEW_NETWORK = (1 << n for n in (17, 27, 28, 29, 30))
_BIND, _PRIVATE = 1 << 12, 1 << 18
_MOUNT_SETATTR, _AT_FDCWD, _AT_RECURSIVE = 442, -100, 0x8000
_READ_ONLY, _NO_DEVICES = 1, 4
_SET_PARENT_DEATH_SIGNAL = 1
_SIOCSIFFLAGS, _IFF_UP = 0x8914, 1
_SIZE = b"size=4g"
_DEVICES = ("/dev/null", "/dev/zero", "/dev/full", "/dev/urandom")


def confine() -> None:
    """Continue as process 1 of a sandbox; the caller's process exits with its exit code.

    Raises `OSError` if the kernel refuses any step.
    """
    _become_root_of(_NEW_MOUNTS | _NEW_IPC | _NEW_PIDS | _NEW_NETWORK)
    if child := os.fork():
        os._exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) & 0xFF)
    _check(_LIBC.prctl(_SET_PARENT_DEATH_SIGNAL, signal.SIGKILL), "prctl")
    os.setsid()
    with socket.socket() as any_socket:
        fcntl.ioctl(any_socket, _SIOCSIFFLAGS, struct.pack("16sH22x", b"lo", _IFF_UP))
    _set_attributes("/", propagation=_PRIVATE)
    _mount("proc", "/proc", "proc")
    _set_attributes("/", add=_READ_ONLY | _NO_DEVICES)
    _mount("tmpfs", "/run", "tmpfs", options=_SIZE)
    SCRATCH.mkdir()
    _replace_devices()
    # A second user namespace locks these mounts. It needs a writable /proc for a moment.
    _set_attributes("/proc", remove=_READ_ONLY)
    for dangerous in ("/proc/sys", "/proc/sysrq-trigger"):
        if Path(dangerous).exists():
            _mount(dangerous, dangerous, "", _BIND)
            _set_attributes(dangerous, add=_READ_ONLY)
    _become_root_of(_NEW_MOUNTS)
    _set_attributes("/proc", add=_READ_ONLY)
    os.environ["TMPDIR"] = tempfile.tempdir = str(SCRATCH)
    os.environ.pop("DBUS_SYSTEM_BUS_ADDRESS", None)


def _become_root_of(namespaces: int) -> None:
    user, group = os.getuid(), os.getegid()
    _check(_LIBC.unshare(_NEW_USERS | namespaces), "unshare")
    Path("/proc/self/setgroups").write_text("deny")
    Path("/proc/self/uid_map").write_text(f"0 {user} 1")
    Path("/proc/self/gid_map").write_text(f"0 {group} 1")


def _replace_devices() -> None:
    harmless = {device: os.open(device, os.O_PATH) for device in _DEVICES}
    _mount("tmpfs", "/dev", "tmpfs", options=_SIZE)
    for device, descriptor in harmless.items():
        Path(device).touch()
        _mount(f"/proc/self/fd/{descriptor}", device, "", _BIND)
        _set_attributes(device, remove=_NO_DEVICES)
        os.close(descriptor)
    Path("/dev/fd").symlink_to("/proc/self/fd")
    Path("/dev/shm").mkdir()


def _mount(source: str, place: str, kind: str, flags: int = 0, options: bytes = b"") -> None:
    result = _LIBC.mount(source.encode(), place.encode(), kind.encode(), flags, options)
    _check(result, f"mount {place}")


def _set_attributes(place: str, *, add: int = 0, remove: int = 0, propagation: int = 0) -> None:
    """Change a mount and all mounts below it: mount_setattr(2), since Linux 5.12."""
    wanted = struct.pack("4Q", add, remove, propagation, 0)
    size = ctypes.c_size_t(len(wanted))
    result = _LIBC.syscall(_MOUNT_SETATTR, _AT_FDCWD, place.encode(), _AT_RECURSIVE, wanted, size)
    _check(result, f"mount_setattr {place}")


def _check(result: int, call: str) -> None:
    if result != 0:
        number = ctypes.get_errno()
        raise OSError(number, f"no sandbox for mutants: {call}: {os.strerror(number)}")
