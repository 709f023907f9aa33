"""Defines knocks: TCP SYNs that a node hands to its own link, as if a client had sent them.

Their sender is the default gateway. Routes, firewalls and reverse path filters treat that address
like the Internet, and an answer to it travels one hop. A reserved address would send the answers
upstream, which some hosters report as abuse.
"""

from dataclasses import dataclass
from typing import Final

FLOWS: Final = 3
"""Flows to a Service at once: each may go to another backend, which may be down."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Knock:
    """An address and port at which clients arrive, and the link on which they do."""

    link: str
    mac: str
    address: str
    port: int = 0
    """0 for an ARP probe, which asks who announces the address."""
    flows: int = 1
    is_owed: bool = False
    """It has answered before. Only then is its silence looked into."""


@dataclass(frozen=True, slots=True, kw_only=True)
class KnockRequest:
    """What the service that knocks has to do."""

    gateway: str
    uplink: str
    knocks: tuple[Knock, ...]


@dataclass(frozen=True, slots=True, kw_only=True)
class KnockResult:
    """What has followed one knock."""

    is_answered: bool = False
    """This node has sent the answer out."""
    backends: tuple[str, ...] = ()
    """The other addresses from which that answer was seen on its way, before any translation."""
    is_excused: bool = False
    """Real clients get answers from this port, or another node announces this address."""
