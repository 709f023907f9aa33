"""Opens sockets for readers, and distinguishes a local refusal from a silent peer."""

import os
import socket

from trialboot.core.errors import HostError

_IPV6: str = "/proc/net/if_inet6"
"""Missing on a kernel without IPv6, where no process can reach anything over IPv6."""


def open_socket(
    family: socket.AddressFamily, kind: int = socket.SOCK_DGRAM, protocol: int = 0
) -> socket.socket:
    """Open a non-blocking socket. Raises `HostError` if this process may not open it.

    The sandbox of a service refuses each family that `RestrictAddressFamilies=` does not name.
    That says nothing about the peer, so a reader must not report it as no answer.
    """
    try:
        return socket.socket(family, kind | socket.SOCK_NONBLOCK, protocol)
    except OSError as error:
        if family is socket.AF_INET6 and not os.path.exists(_IPV6):  # noqa: PTH110  no Path
            raise
        raise HostError(f"this process may open no socket of {family.name}: {error}") from error
