"""The record of this node's applications. The daemon reads it without importing any check."""

from typing import Final

from trialboot.core.daemon_paths import STATE
from trialboot.core.kubernetes.remembered_pods import KnownWorkloads
from trialboot.host.host import Host
from trialboot.host.records import Record

WORK: Final = Record(f"{STATE}/work.json", KnownWorkloads)


def load_known_workloads(host: Host) -> KnownWorkloads:
    """Return the record; an empty one if it is missing or damaged, which excuses nothing."""
    known = WORK.load(host)
    return known if isinstance(known, KnownWorkloads) else KnownWorkloads()
