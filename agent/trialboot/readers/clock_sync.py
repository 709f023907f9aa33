"""Reads whether this host's clock is synchronised, by any time service."""

from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.host.host import Host

_TIMEDATE: Final = "org.freedesktop.timedate1"
_SECONDS: Final = 5.0


def is_ntp_synchronised(host: Host) -> bool | Unknown:
    """Return systemd's NTPSynchronized, which is based on the kernel's error estimate."""
    place = (_TIMEDATE, "/org/freedesktop/timedate1", "org.freedesktop.DBus.Properties", "Get")
    try:
        return bool(host.call(*place, _TIMEDATE, "NTPSynchronized", timeout=_SECONDS))
    except HostError as error:
        return Unknown(str(error))
