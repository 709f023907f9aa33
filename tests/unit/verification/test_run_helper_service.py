"""A worker that another one starts returns a record of this very run, or why there is none."""

from collections.abc import Callable
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import ConfigError, HostError
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.host.records import Record
from trialboot.records.worker_trouble import Trouble, worker_trouble_record
from trialboot.verification.run_helper_service import run_worker_in_own_service

RECORD = Record("/run/trialboot/numbers.json", tuple[int, ...])


def leave(host: Host) -> None:
    records.save(host, RECORD, (1, 2))


def leave_nothing(_host: Host) -> None:
    return


def run(host: Host, work: Callable[[Host], None]) -> tuple[int, ...] | Unknown:
    return run_worker_in_own_service(host, "numbers", work, RECORD, limit=10.0)


def with_systemd(root: Path, work: Callable[[Host], None], result: str) -> Host:
    """Make a host whose systemd does the work as a service of its own."""
    (root / "run/systemd/system").mkdir(parents=True)
    host = Host(root=root, monotonic=lambda: 0.0)

    def call(_name: str, _path: str, _interface: str, member: str, *words: Any) -> Any:
        if member == "StartUnit":
            assert words == ("trialboot-numbers.service", "replace")
            work(host)
        return {"Job": (0, "/"), "Result": result}.get(words[-1], "/unit")

    return replace(host, call=call)


def never(_host: Host) -> None:
    raise AssertionError


def test_sub_worker_runs_as_service_and_its_record_is_returned(tmp_path: Path) -> None:
    host = with_systemd(tmp_path, leave, "success")
    assert run(host, never) == (1, 2)


def test_sub_worker_runs_in_process_without_systemd(tmp_path: Path) -> None:
    assert run(Host(root=tmp_path), leave) == (1, 2)


def test_record_is_used_even_if_service_timed_out(tmp_path: Path) -> None:
    assert run(with_systemd(tmp_path, leave, "timeout"), never) == (1, 2)


def test_stale_record_from_earlier_run_is_ignored(tmp_path: Path) -> None:
    leave(Host(root=tmp_path))
    host = with_systemd(tmp_path, leave_nothing, "oom-kill")
    assert run(host, never) == Unknown(
        "trialboot-numbers.service: no result, it ended with «oom-kill»"
    )


def leave_trouble(host: Host) -> None:
    trouble = Trouble(kind="HostError", why="pods: no rights")
    records.save(host, worker_trouble_record("numbers"), trouble)


def test_error_stored_by_sub_worker_is_returned_as_reason(tmp_path: Path) -> None:
    host = with_systemd(tmp_path, leave_trouble, "exit-code")
    assert run(host, never) == Unknown("trialboot-numbers.service: pods: no rights")


def test_error_from_earlier_run_is_not_reported_again(tmp_path: Path) -> None:
    leave_trouble(Host(root=tmp_path))
    host = with_systemd(tmp_path, leave_nothing, "success")
    assert run(host, never) == Unknown("trialboot-numbers.service: no result")


@pytest.mark.parametrize("error", [HostError("no bus"), ConfigError("wrong key")])
def test_in_process_failure_gives_unknown_with_error_text(
    tmp_path: Path, error: Exception
) -> None:
    def fail(_host: Host) -> None:
        raise error

    assert run(Host(root=tmp_path), fail) == Unknown(str(error))


def test_corrupt_record_gives_unknown(tmp_path: Path) -> None:
    def scribble(host: Host) -> None:
        host.path(RECORD).write_text("{")

    (tmp_path / "run/trialboot").mkdir(parents=True)
    found = run(Host(root=tmp_path), scribble)
    assert isinstance(found, Unknown)
