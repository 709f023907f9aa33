"""Tests when the scheduler starts a worker, and which results it passes on."""

from pathlib import Path

import pytest

from tests.unit.core.trial.samples import NEW, STEADY, seen
from tests.unit.daemon.desk import Desk
from trialboot.daemon.event_loop import DueTime
from trialboot.daemon.scheduler import AGAIN, EXCLUSIVE_LIMIT, Worker


class WorkerDesk(Desk):
    def begins(self) -> None:
        super().begins()
        self.results: list[str] = []
        self.unit = self.scheduler.add_worker(Worker("a", DueTime(self.host), self.results.append))
        self.unit.due.mark()


@pytest.fixture
def desk(tmp_path: Path) -> WorkerDesk:
    return WorkerDesk(tmp_path)


def test_worker_that_must_wait_stays_due_and_lets_the_daemon_sleep(desk) -> None:
    desk.unit.must_wait = lambda: desk.clock.seconds < 100
    assert desk.scheduler.seconds_until_due() > 1000
    desk.later(99)
    desk.later(101)
    assert desk.starts == [100]


def test_refused_start_is_reported_and_retried(desk) -> None:
    desk.refuses_jobs = True
    desk.turn()
    assert desk.publisher.trouble_lines == ("a: systemd does not answer",)
    desk.refuses_jobs = False
    desk.later(AGAIN)
    assert (desk.starts, desk.publisher.trouble_lines) == ([AGAIN], ())


def test_result_of_a_job_that_was_already_running_is_discarded(desk) -> None:
    desk.job = "/foreign"
    desk.scheduler.run_due_work()
    desk.end("failed")
    desk.turn()
    assert desk.results == ["done"]


def test_signal_that_arrives_just_after_the_check_for_its_job_counts(desk) -> None:
    desk.scheduler.run_due_work()
    job, desk.job = desk.job, ""
    desk.later(AGAIN)
    desk.scheduler.record_job_result(job, "done")
    assert (desk.later(AGAIN), desk.results) == (0, ["done"])


def test_worker_runs_again_if_its_result_cannot_be_handled(desk) -> None:
    desk.unit.on_end = lambda _result: desk.host.read_text("/missing")
    desk.turn()
    assert "tried again in 60 s" in desk.publisher.trouble_lines[0]
    assert desk.later(AGAIN) == 1


def test_disk_error_in_a_task_is_reported_and_the_task_runs_again(desk, tmp_path: Path) -> None:
    read: list[str] = []
    desk.scheduler.add_task(lambda: read.append((tmp_path / "file").read_text())).mark()
    desk.turn()
    (trouble,) = desk.publisher.trouble_lines
    assert "No such file or directory" in trouble
    (tmp_path / "file").write_text("there")
    desk.later(AGAIN)
    assert (read, desk.publisher.trouble_lines) == (["there"], ())


def test_hanging_pin_worker_holds_up_the_others_only_until_its_limit(start) -> None:
    rig = start(STEADY)
    del rig.bus.workers["pin"]
    rig.process(seen(NEW))
    rig.snapshots.due.mark()
    assert (rig.later(EXCLUSIVE_LIMIT - AGAIN), rig.later(AGAIN)) == (["pin"], ["snapshot"])
    assert "timed out after 900 s" in rig.troubles["decision"]


def test_masked_pin_worker_fails_the_decision_and_holds_up_nothing(start) -> None:
    rig = start(STEADY)
    rig.bus.masked = {"pin"}
    rig.snapshots.due.mark()
    rig.process(seen(NEW))
    assert (rig.later(), "is masked" in rig.troubles["decision"]) == (["snapshot"], True)
