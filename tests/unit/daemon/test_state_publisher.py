"""Why a worker left no result, as the state tells it, and when the metrics follow the state."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import STEADY
from tests.unit.daemon.rig import Rig
from trialboot.core.daemon_paths import SPOOL, STATE_FILE
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.rollout.board_entries import Trying
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.trial.state import Trial
from trialboot.core.update.update_on_board import BoardUpdate
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.state_publisher import StatePublisher
from trialboot.host import records
from trialboot.records.worker_trouble import Trouble, worker_trouble_record
from trialboot.report.metrics import render_metrics_page
from trialboot.report.state_file import read_state
from trialboot.report.to_json.state_json import StateFileInputs

AT, LATER = "2026-01-01T00:00:00Z", "2026-01-01T00:10:00Z"
FIRST = StateFileInputs(at=AT, mode="armed", trial=Trial(), next_boot=NEXT_BOOT)
TRYING = Trying(node="b", at=AT, update=BoardUpdate(parts=("kernel",), node_group="g"))
ANSWER = LastBoardAnswer(at=AT, permission=Permission(answer=BoardAnswer.GO, why=""))


def publish(root, *views):
    """Return for each state whether a new metrics page was requested, and that page."""
    host, left = folder_host(root), list(views)
    render, requested, pages = DueTime(host), [], []
    publisher = StatePublisher(host, render, lambda: left.pop(0))
    while left:
        render.clear()
        publisher.write_state_file()
        requested.append(render.is_planned)
        pages.append(render_metrics_page(read_state(host), 0.0))
    return requested, pages


def test_metrics_are_rendered_again_only_for_a_state_that_may_change_them(tmp_path: Path) -> None:
    next_boot = replace(NEXT_BOOT, taken_at=LATER)
    same = replace(FIRST, at=LATER, verifying=True, node_seen_at=LATER, next_boot=next_boot)
    requested, pages = publish(tmp_path, FIRST, same, replace(same, trouble=("t",)))
    assert requested == [True, False, True]
    assert pages[0] == pages[1] != pages[2]


@pytest.mark.parametrize(
    ("answer", "is_shown"),
    [
        (ANSWER, False),
        (replace(ANSWER, spacing=600.0), True),
        (replace(ANSWER, fingerprint="f", entries=(TRYING,)), True),
    ],
)
def test_time_of_a_poll_renders_the_metrics_only_if_they_show_it(tmp_path, answer, is_shown):
    polls = (replace(FIRST, asked=replace(answer, at=at)) for at in (AT, LATER))
    requested, pages = publish(tmp_path, *polls)
    assert requested[1] is (pages[0] != pages[1]) is is_shown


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


def test_state_file_is_written_only_if_more_than_its_time_has_changed(tmp_path):
    publish(tmp_path, FIRST, replace(FIRST, at=LATER))
    assert read_state(folder_host(tmp_path))["at"] == AT


def test_notes_are_deleted_only_when_the_state_shows_their_run(tmp_path):
    rig, seen = Rig(tmp_path, STEADY), []
    rig.begin_package_run()
    rig.snapshots.process_hook_notes()
    rig.scheduler.after_publishing.insert(0, lambda: seen.append(rig.host.exists(STATE_FILE)))
    assert any(rig.host.path(SPOOL).iterdir())
    rig.scheduler.run_due_work()
    assert (seen, any(rig.host.path(SPOOL).iterdir())) == ([True], False)
