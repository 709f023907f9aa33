"""Why a worker left no result, as the state tells it, and when the metrics follow the state."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from tests.unit.core.trial.next_boots import NEXT_BOOT
from trialboot.core.trial.state import Trial
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.state_publisher import StatePublisher
from trialboot.host import records
from trialboot.records.worker_trouble import Trouble, worker_trouble_record
from trialboot.report.metrics import render_metrics_page
from trialboot.report.state_file import read_state
from trialboot.report.to_json.state_json import StateFileInputs


def test_metrics_are_rendered_again_only_for_a_state_that_may_change_them(tmp_path: Path) -> None:
    host, later = folder_host(tmp_path), "2026-01-01T00:10:00Z"
    first = StateFileInputs(
        at="2026-01-01T00:00:00Z", mode="armed", trial=Trial(), next_boot=NEXT_BOOT
    )
    next_boot = replace(NEXT_BOOT, taken_at=later)
    same = replace(first, at=later, verifying=True, node_seen_at=later, next_boot=next_boot)
    views = [first, same, replace(same, trouble=("t",))]
    render, requested, pages = DueTime(host), [], []
    publisher = StatePublisher(host, render, lambda: views.pop(0))
    while views:
        render.clear()
        publisher.write_state_file()
        requested.append(render.is_planned)
        pages.append(render_metrics_page(read_state(host), 0.0))
    assert requested == [True, False, True]
    assert pages[0] == pages[1] != pages[2]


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
    view = StateFileInputs(at="2026-01-01T00:00:00Z", mode="armed", trial=Trial(), next_boot=None)
    publisher = StatePublisher(host, DueTime(host), lambda: view)
    assert publisher.add_worker_trouble("snapshot", result, None) == told
    records.save(host, worker_trouble_record("snapshot"), Trouble(kind="x", why="no /boot"))
    assert publisher.add_worker_trouble("snapshot", result, None) == "no /boot"
