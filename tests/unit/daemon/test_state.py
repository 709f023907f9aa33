"""Why a worker left no result, as the state tells it."""

from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from trialboot.core.trial.state import Trial
from trialboot.daemon.loop import Loop
from trialboot.daemon.state import StatePublisher
from trialboot.report.state import StateSources
from trialboot.writers import store
from trialboot.writers.worker_trouble import Trouble, worker_trouble_record


@pytest.mark.parametrize(
    ("result", "systemd", "told"),
    [
        ("failed", "timeout", "it ran into its time limit: this host is too slow for it, or busy"),
        ("failed", "exit-code", "the worker ended: failed"),
        ("canceled", "timeout", "the worker ended: canceled"),
    ],
)
def test_worker_timeout_or_failure_is_reported_with_its_cause(
    tmp_path: Path, result: str, systemd: str, told: str
) -> None:
    def call(*words: Any, **_: Any) -> Any:
        return systemd if words[-1] == "Result" else "/unit"

    host = folder_host(tmp_path, call=call)
    view = StateSources(at="2026-01-01T00:00:00Z", mode="armed", trial=Trial(), outlook=None)
    publisher = StatePublisher(host, Loop(host).create_timer(print), lambda: view)
    assert publisher.add_worker_trouble("snapshot", result, None) == told
    store.save(host, worker_trouble_record("snapshot"), Trouble(kind="x", why="no /boot"))
    assert publisher.add_worker_trouble("snapshot", result, None) == "no /boot"
