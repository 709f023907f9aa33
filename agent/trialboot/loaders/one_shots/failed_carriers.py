"""Records the carriers that have lost a one-shot, until the boot loader is given back."""

from typing import Final

from trialboot.core.errors import HostError
from trialboot.core.menus.menu import OneShotCarrier
from trialboot.host.files import remove_durably, write_durably
from trialboot.host.host import Host
from trialboot.loaders.boot_files import BOOT_SETS
from trialboot.loaders.errors import naming

LOST_BY: Final = f"{BOOT_SETS}/carriers.lost"
"""One `KIND:FOLDER` per line; the latest loss is last."""


def read_failed_carriers(host: Host) -> tuple[OneShotCarrier, ...]:
    """Return the carriers that have lost a one-shot, the latest last.

    They only change the order of preference, so a file that cannot be read names none.
    """
    try:
        lines = host.read_text(LOST_BY).splitlines()
    except HostError:
        return ()
    parts = (line.partition(":") for line in lines)
    return tuple(OneShotCarrier(kind, folder) for kind, _, folder in parts)


def record_failed_carrier(host: Host, carrier: OneShotCarrier) -> None:
    """Record a carrier as the latest that has lost a one-shot. Raises `LoaderError`."""
    earlier = (each for each in read_failed_carriers(host) if each != carrier)
    text = "".join(f"{each.kind}:{each.folder}\n" for each in (*earlier, carrier))
    with naming(LOST_BY):
        write_durably(host.path(LOST_BY), text.encode("utf-8", "surrogateescape"), mode=0o644)


def clear_failed_carriers(host: Host) -> None:
    """Delete the record. Raises `LoaderError`."""
    with naming(LOST_BY):
        remove_durably(host.path(LOST_BY))
