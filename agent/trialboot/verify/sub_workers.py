"""Starts a worker's service from another worker, and reads the result."""

from collections.abc import Callable
from typing import TypeVar

from trialboot.core.errors import TrialbootError
from trialboot.core.facts import Unknown
from trialboot.host import systemd
from trialboot.host.door import Host
from trialboot.host.records import Record
from trialboot.writers.worker_trouble import Trouble, clear_worker_trouble, worker_trouble_record

_T = TypeVar("_T")


def run_sub_worker(
    host: Host,
    worker: str,
    work: Callable[[Host], None],
    record: Record[_T],
    *,
    limit: float,
    instance: str = "",
) -> _T | Unknown:
    """Start a worker in a service with a sandbox of its own; return the record that it stored.

    The service is `trialboot-WORKER.service`, or `trialboot-WORKER@INSTANCE.service`. It calls
    `work`; without systemd (`trialboot run` in a container) that is done in this process. `limit`
    is the maximum wait in seconds; the service's own limit is a little shorter.
    """
    host.path(record).unlink(missing_ok=True)
    clear_worker_trouble(host, worker)  # the worker does so itself, if it is started at all
    unit = f"trialboot-{worker}{instance and f'@{instance}'}.service"
    ended = "success"
    try:
        if systemd.is_booted_with_systemd(host):
            ended = systemd.run_oneshot_service(host, unit, limit)
        else:
            work(host)
    except TrialbootError as error:
        return Unknown(str(error))
    found = record.load(host)
    if found is not None:
        return found
    trouble = worker_trouble_record(worker).load(host)
    # systemd forgets at once how an instance ended, and then reports «success».
    why = "no result" if ended == "success" else f"no result, it ended with «{ended}»"
    return Unknown(f"{unit}: {trouble.why if isinstance(trouble, Trouble) else why}")
