"""Keeps the record of the modules that this node's work has used in the last days."""

from contextlib import suppress

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import StoreError
from trialboot.core.update.host_snapshot import Snapshot
from trialboot.core.update.used_modules import update_used_modules
from trialboot.host.host import Host
from trialboot.records.snapshot_records import USED_MODULES


def read_used_modules(host: Host, taken: Snapshot, *, remember: bool) -> tuple[str, ...]:
    """Return the modules that are or lately were in use, and store them if `remember` is set.

    Data that cannot be read causes no objection, so a damaged record is started again.
    """
    stored = USED_MODULES.load(host)
    loaded = () if isinstance(taken.modules, Unknown) else taken.modules
    used = update_used_modules(
        stored if isinstance(stored, tuple) else (), loaded, host.now().date()
    )
    if remember and used != (stored or ()):
        with suppress(StoreError):  # on a full disk the modules in use now still count
            if isinstance(stored, Unknown):
                USED_MODULES.set_aside(host)
            USED_MODULES.save(host, used)
    return tuple(one.name for one in used)
