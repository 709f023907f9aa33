"""Defines where the path from the firmware to the host's boot menu may lead instead."""

from dataclasses import dataclass
from typing import NamedTuple


class OtherGrubMenu(NamedTuple):
    """What GRUB reads instead of the menu that the host's own tools write."""

    found: str
    remedy: str
    """How to make GRUB read the host's menu again."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BootOrder:
    """What UEFI firmware has started, and the other GRUBs that it may start.

    An entry is its number and description: `Boot0001 «debian»`.
    """

    started: str
    is_network: bool = False
    """This boot was loaded from a network server."""
    unmounted: str = ""
    """The id of the partition that it was started from, if that is not the mounted ESP."""
    before: str = ""
    """Another GRUB, which comes first in the boot order."""
    server_before: str = ""
    """A network entry that precedes this boot's entry, and got no answer this time."""
    put_first: str = ""
    """The boot order with this boot's entry before all other disks, for efibootmgr."""
    other_esp: str = ""
    """A later entry, with a GRUB on an ESP that is not mounted."""
