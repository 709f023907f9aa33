"""Starts a worker's service from another worker, and reads the result."""

from collections.abc import Callable
from functools import partial
from typing import TypeVar

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import TrialbootError
from trialboot.host import systemd
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.records.worker_trouble import Trouble, clear_worker_trouble, worker_trouble_record

_T = TypeVar("_T")


def run_worker_in_own_service(
    host: Host,
    worker: str,
    work: Callable[[Host], None],
    record: Record[_T],
    *,
    limit: float,
    may_stay: bool = False,
) -> _T | Unknown:
    """Run a worker as `start_worker_in_own_service` does, and return the record that it stored."""
    return start_worker_in_own_service(
        host, worker, work, record, limit=limit, may_stay=may_stay
    )()


def start_worker_in_own_service(
    host: Host,
    worker: str,
    work: Callable[[Host], None],
    record: Record[_T],
    *,
    limit: float,
    instance: str = "",
    may_stay: bool = False,
) -> Callable[[], _T | Unknown]:
    """Start a worker in a service with its own sandbox; return a function that awaits its record.

    The service is `trialboot-WORKER.service`, or `trialboot-WORKER@INSTANCE.service`. It calls
    `work`; without systemd (`trialboot run` in a container) that is done in this process. `limit`
    is the maximum wait in seconds. A service that `may_stay` is not awaited beyond its record, and
    takes the deletion of that record as the next request.
    """
    host.path(record).unlink(missing_ok=True)
    clear_worker_trouble(host, worker)  # the worker does so itself, if it is started at all
    unit = f"trialboot-{worker}{instance and f'@{instance}'}.service"
    try:
        if not systemd.is_booted_with_systemd(host):
            work(host)
            return partial(_read_result, host, worker, unit, record, lambda: "success")
        await_end = (
            partial(_await_record, host, unit, record, limit)
            if may_stay
            else systemd.start_oneshot_service(host, unit, limit)
        )
    except TrialbootError as error:
        return partial(Unknown, str(error))
    return partial(_read_result, host, worker, unit, record, await_end)


def _read_result(
    host: Host, worker: str, unit: str, record: Record[_T], await_end: Callable[[], str]
) -> _T | Unknown:
    """Wait for a service, and return its record, or why it has stored none."""
    try:
        ended = await_end()
    except TrialbootError as error:
        return Unknown(str(error))
    found = record.load(host)
    if found is not None:
        return found
    trouble = worker_trouble_record(worker).load(host)
    # systemd forgets at once how an instance ended, and then reports «success».
    why = "no result" if ended == "success" else f"no result, it ended with «{ended}»"
    return Unknown(f"{unit}: {trouble.why if isinstance(trouble, Trouble) else why}")


def _await_record(host: Host, unit: str, record: str, limit: float) -> str:
    """Start a service unless it runs, and wait for its record or its end; return its result."""
    is_stored = partial(host.exists, record)
    ended = systemd.run_oneshot_service(host, unit, limit, has_answered=is_stored)
    if ended == "success" and not is_stored():  # it was already leaving when it was asked
        return systemd.run_oneshot_service(host, unit, limit, has_answered=is_stored)
    return ended
