"""Creates network namespaces and enters them temporarily.

Sockets that are opened inside stay there, and programs that are started inside run there.
"""

import os
from collections.abc import Iterator
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from typing import Final

from trialboot.host.c_library import LIBC, check_libc_result
from trialboot.host.files import open_fd
from trialboot.host.host import Host

_CLONE_NEWNET: Final = 0x40000000
_OWN: Final = "/proc/thread-self/ns/net"  # unshare(2) and setns(2) move only one thread


@dataclass(frozen=True, slots=True)
class Namespace:
    """A network namespace, and a process in it."""

    pid: int
    inode: int
    """Identifies the namespace; the kernel may reuse `pid` for another process."""


def own_network_namespace_inode(host: Host) -> int:
    """Return the inode that identifies this thread's own namespace. Raises `OSError`."""
    return _namespace_inode(host, "thread-self")


def read_process_network_namespace(host: Host, pid: int) -> Namespace:
    """Return a process's namespace; this needs no privilege, whoever owns the process.

    Raises `OSError`, most often because the process has exited.
    """
    return Namespace(pid, _namespace_inode(host, pid))


def _namespace_inode(host: Host, process: int | str) -> int:
    # Reading /proc/PID/ns needs permission to trace the process. This file has a different inode
    # in each network namespace, and is accessible to everybody.
    return host.path(f"/proc/{process}/net/dev").stat().st_ino


@contextmanager
def enter_namespace(host: Host, namespace: Namespace) -> Iterator[None]:
    """Enter a namespace, and leave it at the end. Raises `OSError` if that is not possible."""
    with open_fd(host.path(f"/proc/{namespace.pid}/ns/net")) as other:
        if read_process_network_namespace(host, namespace.pid) != namespace:
            raise ProcessLookupError(f"process {namespace.pid} is not in it any more")
        with _enter_namespace_temporarily(other):
            yield


class NewNamespace:
    """An empty network namespace. It lasts as long as this process. Raises `OSError`."""

    def __init__(self) -> None:
        with open_fd(_OWN) as own:
            check_libc_result(LIBC.unshare(_CLONE_NEWNET), "unshare(2)")
            self._descriptor = os.open(_OWN, os.O_RDONLY | os.O_CLOEXEC)
            _setns(own)
        self.path = f"/proc/{os.getpid()}/fd/{self._descriptor}"
        """The path by which other programs open the namespace."""

    def enter(self) -> AbstractContextManager[None]:
        """Enter the namespace temporarily."""
        return _enter_namespace_temporarily(self._descriptor)


@contextmanager
def _enter_namespace_temporarily(other: int) -> Iterator[None]:
    with open_fd(_OWN) as own:
        _setns(other)
        try:
            yield
        finally:
            _setns(own)


def _setns(descriptor: int) -> None:
    check_libc_result(LIBC.setns(descriptor, _CLONE_NEWNET), "setns(2)")
