"""Defines and parses the targets that pods must be able to reach."""

import re
from dataclasses import dataclass
from ipaddress import ip_address
from typing import ClassVar, Final

from trialboot.core.python_compat import TextEnum
from trialboot.core.text.secret_masking import mask_secrets

_WAY: Final = re.compile(r"(tcp|ping)://(?:\[([0-9a-f:.]+)\]|([0-9.]+))(?::([0-9]{1,5}))?")
_MAX_PORT: Final = 65535


class ProbeMethod(TextEnum):
    """How a target is reached."""

    TCP = "tcp"
    """A connection that is accepted or refused: either way packets went there and back."""
    PING = "ping"
    GATEWAY = "gateway"
    """The pod's own gateway: by ping, or by ARP if it answers nothing else."""
    SERVICE = "service"
    """The API server's Service: Kubernetes puts its address into each pod's environment."""
    ECHO = "echo"
    """A ping that only the address itself can answer."""
    CONNECT = "connect"
    """A connection that is accepted. A Service that leads nowhere may refuse it on this node."""
    DNS = "dns"
    """A query over UDP that is answered with a record."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeAddress:
    """One address, and how to reach it."""

    STORED_AS: ClassVar[str] = "Way"

    means: ProbeMethod
    address: str = ""
    """An IPv4 or IPv6 address; a name would need DNS. Empty if it is read from a pod."""
    port: int = 0
    source: str = ""
    """The own address to send from; empty for the one that the route gives."""
    size: int = 0
    """The size of an echo request with its IP header, in bytes; 0 for a small one."""
    name: str = ""
    """The address whose name a DNS query asks for."""
    flow: int = 0
    """Distinguishes ways that are otherwise equal, so that each gets a socket of its own."""


@dataclass(frozen=True, slots=True, kw_only=True)
class ProbeTarget:
    """One target from the configuration. It is reached if any of its ways works."""

    text: str
    ways: tuple[ProbeAddress, ...]


def parse_target(text: str) -> ProbeTarget:
    """Parse a target: one way, or several separated by spaces. Raises `ValueError`.

    `gateway`, `service`, `tcp://ADDRESS:PORT`, `ping://ADDRESS`.
    """
    ways = tuple(_parse_probe(word) for word in text.split())
    if not ways:
        raise ValueError("it is empty")
    return ProbeTarget(text=" ".join(text.split()), ways=ways)


def _parse_probe(word: str) -> ProbeAddress:
    if word in (ProbeMethod.GATEWAY, ProbeMethod.SERVICE):
        return ProbeAddress(means=ProbeMethod(word))
    match = _WAY.fullmatch(word)
    if not match:
        raise ValueError(
            f"{mask_secrets(word)!r} is not «gateway», «service», "
            "«tcp://ADDRESS:PORT» or «ping://ADDRESS»"
        )
    means, bracketed, bare, digits = match.groups()
    address = str(ip_address(bracketed or bare))  # its ValueError is clear enough
    port = int(digits or 0)
    if (means == ProbeMethod.TCP) != (0 < port <= _MAX_PORT):
        raise ValueError(
            f"{mask_secrets(word)!r}: tcp takes a port from 1 to {_MAX_PORT}, ping takes none"
        )
    return ProbeAddress(means=ProbeMethod(means), address=address, port=port)


def parse_api_service_from_environ(environment: bytes) -> ProbeAddress | None:
    """Return the API server's Service from /proc/PID/environ; nothing else in it is kept."""
    variables = dict(entry.partition(b"=")[::2] for entry in environment.split(b"\0"))
    try:
        address = str(ip_address(variables[b"KUBERNETES_SERVICE_HOST"].decode("ascii")))
        port = int(variables.get(b"KUBERNETES_SERVICE_PORT", b"443"))
    except (KeyError, ValueError):
        return None
    return (
        ProbeAddress(means=ProbeMethod.TCP, address=address, port=port)
        if 0 < port <= _MAX_PORT
        else None
    )
