"""Keeps the record of the boot sets that this host has booted from the known-good's entry.

A boot set proves itself from the host's own entry. Its kept entry has other paths and a second
initrd, so it is not known to boot until it has.
"""

from contextlib import suppress
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import StoreError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.update.host_snapshot import BootedSet
from trialboot.host.host import Host
from trialboot.records.snapshot_records import KEPT_BOOTS

_MOST: Final = 3
"""As many as the boot store keeps."""


def read_known_good_boot_history(
    host: Host, booted: BootedSet | Unknown, *, remember: bool
) -> tuple[Fingerprint, ...]:
    """Return the last boot sets that came up from our entry, this boot included, newest last.

    They are stored if `remember` is set. A damaged record is started again.
    """
    stored = KEPT_BOOTS.load(host)
    before = stored if isinstance(stored, tuple) else ()
    if isinstance(booted, Unknown) or booted.entry != KNOWN_GOOD:
        return before
    runs = booted.detail.boot_set.fingerprint
    boots = (*(each for each in before if each != runs), runs)[-_MOST:]
    if remember and boots != before:
        with suppress(StoreError):  # on a full disk this boot still counts while it runs
            if isinstance(stored, Unknown):
                KEPT_BOOTS.set_aside(host)
            KEPT_BOOTS.save(host, boots)
    return boots
