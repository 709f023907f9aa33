"""Tests when the state says that a verdict is due, and what it names as failing."""

from dataclasses import replace

import pytest

from tests.fakes.folder import write
from tests.unit.core.trial.samples import HERE, LATER, SOUND, STEADY, judged
from tests.unit.daemon.rig import Rig
from trialboot.core.daemon_paths import SPOOL
from trialboot.core.packages.package_run_journal import SILENT
from trialboot.core.trial.execution.verdict_timing import SHORTEST_PAUSE
from trialboot.daemon.due_verdict import LOOK_AGAIN
from trialboot.records import verdict_records
from trialboot.report.state.verification_progress import (
    VerifyProgress,
    write_verification_progress,
)

DUE = {"failing": []}


def begin_verification(rig: Rig) -> None:
    rig.judging.verifications.request()
    rig.later(10)
    assert "verify" in rig.bus.running


def end_verification(rig: Rig) -> None:
    verdict_records.JUDGEMENT.save(rig.host, judged(SOUND))
    rig.bus.end("verify")
    rig.settle()


def run_apt(rig: Rig, *events: str) -> None:
    for event in events:
        if event == "begin":
            rig.begin_package_run()
        else:
            note = f"event=end\nup=95.00\nboot={HERE}\npid=901\nchain=777:apt-get\nend\n"
            write(rig.root, f"{SPOOL}/2-end.ev", note)
        rig.snapshots.process_hook_notes()


@pytest.fixture
def rig(start) -> Rig:
    made: Rig = start(STEADY)
    begin_verification(made)
    assert made.state["due_verdict"] == DUE
    end_verification(made)
    assert made.state["due_verdict"] is None
    return made


def test_verdict_of_the_previous_boot_does_not_count(start) -> None:
    rig = start(replace(STEADY, boot=LATER, judged=SOUND))
    rig.settle()
    assert rig.state["due_verdict"] == DUE


def test_routine_verification_makes_no_verdict_due(rig: Rig) -> None:
    begin_verification(rig)
    rig.later(LOOK_AGAIN)
    assert (rig.state["verifying"], rig.state["due_verdict"]) == (True, None)


def test_verdict_is_due_from_the_start_of_a_package_run(rig: Rig) -> None:
    run_apt(rig, "begin")
    rig.scheduler.run_due_work()
    assert rig.state["due_verdict"] == DUE
    run_apt(rig, "end")
    begin_verification(rig)
    assert (rig.state["due_verdict"], verdict_records.DUE_VERDICT.load(rig.host)) == (DUE, ())
    end_verification(rig)
    assert (rig.state["due_verdict"], verdict_records.DUE_VERDICT.load(rig.host)) == (None, None)


def test_verification_from_before_a_package_run_does_not_judge_it(rig: Rig) -> None:
    begin_verification(rig)
    run_apt(rig, "begin", "end")
    end_verification(rig)
    assert rig.state["due_verdict"] == DUE


def test_first_verdict_of_a_boot_does_not_judge_a_run_that_was_open(start) -> None:
    rig = start(STEADY)
    run_apt(rig, "begin")
    begin_verification(rig)
    end_verification(rig)
    assert rig.state["verdict"]
    assert rig.state["due_verdict"] == DUE


def test_verification_is_repeated_while_apt_keeps_its_lock_but_not_for_ever(rig: Rig) -> None:
    run_apt(rig, "begin", "end")
    lock = write(rig.root, "/var/lib/dpkg/lock-frontend", "")
    lock.unlink()
    lock.symlink_to(lock.name)  # a lock that cannot be checked counts as held
    begin_verification(rig)
    end_verification(rig)
    assert rig.state["due_verdict"] == DUE
    rig.later()
    rig.set_uptime(95 + SILENT)
    assert rig.starts_after(SHORTEST_PAUSE, "verify")
    end_verification(rig)
    assert rig.state["due_verdict"] is None


@pytest.mark.parametrize(("uptime", "failing"), [(100, []), (120, ["no peer answers"])])
def test_failing_checks_are_named_unless_the_boot_is_young(
    rig: Rig, uptime: int, failing: list[str]
) -> None:
    run_apt(rig, "begin", "end")
    begin_verification(rig)
    rig.set_uptime(uptime)
    for reason in ("no peer answers", "no peer answers, 2 times"):
        checks = {"proof": ("fail", reason), "links": ("pass", "")}
        write_verification_progress(rig.host, VerifyProgress(50, 600, checks))
        rig.later(LOOK_AGAIN)
        assert rig.state["due_verdict"] == {"failing": failing}
