"""Unmounts the kept trees that cover the packages' trees, so that their files can be linked."""

from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.regex import regex
from trialboot.host.door import Host
from trialboot.host.mounts import mounts_of

_KEPT: Final = "/trialboot/kept/"
_PLACE: Final = regex(r"\S*/lib/(?:firmware|modules(?:/\S+)?)")
"""The folders over which the second initrd mounts a kept tree."""


def uncover(host: Host) -> bool:
    """Uncover the packages' firmware and modules; return whether that worked.

    link(2) refuses to link from one mount to another, even on the same file system. The pin worker
    has its own mounts (trialboot-pin.service), so nothing changes for the rest of the host.
    """
    mounts = mounts_of(host)
    if isinstance(mounts, Unknown):
        return False
    try:
        for mount in reversed(mounts):
            if _KEPT in mount.root and _PLACE.fullmatch(mount.place):
                host.run(["umount", "--lazy", mount.place])
    except HostError:
        return False
    return True
