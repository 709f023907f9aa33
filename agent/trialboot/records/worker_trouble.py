"""Stores why a worker failed, for the process that started it."""

from dataclasses import dataclass

from trialboot.core.daemon_paths import RUN
from trialboot.core.errors import StoreError
from trialboot.host.files import reraise_oserror_as
from trialboot.host.host import Host
from trialboot.host.records import Record


@dataclass(frozen=True, slots=True, kw_only=True)
class Trouble:
    """Why a worker failed: the name of the error's class, and its text."""

    kind: str
    why: str
    place: str = ""
    lacks: int = 0
    """`place` and `lacks` are copied from a `BootStoreFullError`."""


def worker_trouble_record(worker: str) -> Record[Trouble]:
    """Return the record in which a worker stores why it failed."""
    return Record(f"{RUN}/{worker}.trouble", Trouble, mode=0o644)


@reraise_oserror_as(StoreError)
def clear_worker_trouble(host: Host, worker: str) -> None:
    """Delete the stored reason why a worker failed, so that it does not explain a later exit."""
    host.path(worker_trouble_record(worker)).unlink(missing_ok=True)
