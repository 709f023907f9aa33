"""The daemon writes the history, and a history that fails stops nothing."""

import logging
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.incident import BACK_BOOT, GOOD_BOOT, NEXT_BOOT, TRIAL, incident
from tests.unit.core.trial.samples import (
    ARMED,
    BLESSING,
    ON_TRIAL,
    SOUND,
    STEADY,
    UNKEPT,
    WORSE,
    judged,
)
from trialboot.core import daemon_paths
from trialboot.core.errors import HostError
from trialboot.core.packages.package_changes import PackageChange
from trialboot.core.packages.transaction import Transaction
from trialboot.core.trial.queries.downtime import Downtime
from trialboot.core.trial.state import Decision, Trial
from trialboot.core.trial.state_machine.transitions import step
from trialboot.core.verdict import Check, CheckAnswer
from trialboot.daemon.history import HistoryRecorder, add_changed_packages, add_restarted_services
from trialboot.features.history.history_file import HISTORY, read_history
from trialboot.features.history.rules.boots import BootResult
from trialboot.host import records
from trialboot.host.host import Host
from trialboot.package_rollout.failures.package_results import PackageFailure
from trialboot.records import duration_and_counter_records

LATE = "2030-01-01T00:00:00Z"


@pytest.fixture
def host(tmp_path: Path) -> Host:
    write(tmp_path, "/proc/uptime", "90.50 100.00\n")
    write(tmp_path, "/proc/sys/kernel/osrelease", "6.12.121\n")
    return folder_host(tmp_path)


def test_history_survives_save_and_load(host: Host) -> None:
    history = incident().history
    records.save(host, HISTORY, history)
    assert read_history(host) == history


def test_trial_outcome_and_boot_duration_are_recorded(host: Host) -> None:
    records.save(host, duration_and_counter_records.BOOT_DURATION, 73.5)
    HistoryRecorder(host, BACK_BOOT).record(TRIAL, NEXT_BOOT)
    history = read_history(host)
    assert isinstance(history, tuple)
    failed, runs = history
    assert (failed.end, runs.end) == (BootResult.CONDEMNED, BootResult.RECOVERED)
    assert (runs.at, runs.seconds) == ("2026-01-01T11:58:29Z", 73.5)


def test_time_out_of_service_is_added_to_current_boot(host: Host) -> None:
    """That is known some seconds after the verdict."""
    historian = HistoryRecorder(host, BACK_BOOT)
    historian.record(TRIAL, NEXT_BOOT)
    for boot in (GOOD_BOOT, BACK_BOOT):
        absence = Downtime(boot=boot, since="2026-01-01T11:50:00Z", seconds=462.0)
        records.save(host, duration_and_counter_records.ABSENCE, absence)
        historian.record(TRIAL, NEXT_BOOT)
        history = read_history(host)
        assert isinstance(history, tuple)
        assert history[-1].away == (462.0 if boot == BACK_BOOT else None)


def test_unknown_boot_set_is_recorded_with_running_kernel_release(host: Host) -> None:
    trial = replace(TRIAL, running=None, condemned=())
    HistoryRecorder(host, BACK_BOOT).record(trial, None)
    (past,) = read_history(host) or ()
    assert past.release == "6.12.121"


def test_nothing_is_recorded_while_trial_record_is_from_another_boot(host: Host) -> None:
    HistoryRecorder(host, GOOD_BOOT).record(TRIAL, NEXT_BOOT)
    assert read_history(host) == ()


@pytest.mark.parametrize(
    ("after", "end"),
    [(BLESSING, BootResult.BLESSED), (step(BLESSING.trial, UNKEPT, ARMED), BootResult.NOT_KEPT)],
    ids=["kept", "not kept"],
)
def test_trial_outcome_is_updated_when_blessing_completes_after_reboot(
    host: Host, after: Decision, end: BootResult
) -> None:
    """A pin worker that fails tries again, also after a reboot that comes in between."""
    before = HistoryRecorder(host, ON_TRIAL.trial.boot)
    before.record(ON_TRIAL.trial, None)
    before.record(BLESSING.trial, None)
    HistoryRecorder(host, BACK_BOOT).record(after.trial, None)
    (past,) = read_history(host) or ()
    assert past.end is end


def test_unchanged_history_is_not_rewritten(host: Host) -> None:
    historian = HistoryRecorder(host, BACK_BOOT)
    historian.record(TRIAL, NEXT_BOOT)
    file = host.path(HISTORY)
    written = file.stat().st_ino
    historian.record(TRIAL, NEXT_BOOT)
    historian.record(TRIAL, None)
    assert file.stat().st_ino == written


def test_corrupt_history_is_moved_aside_and_replaced_by_new_history(
    host: Host, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "trialboot")
    file = write(host.path("/"), HISTORY, "{")
    HistoryRecorder(host, BACK_BOOT).record(TRIAL, NEXT_BOOT)
    (aside,) = file.parent.glob("history.json.unreadable-*")
    assert aside.read_text() == "{"
    assert len(read_history(host) or ()) == 2
    assert "a new history is begun" in caplog.text


def test_failed_history_write_is_logged_once_and_retried(
    host: Host, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "trialboot")
    historian = HistoryRecorder(host, BACK_BOOT)
    folder = write(host.path("/"), daemon_paths.STATE, "no folder")
    historian.record(TRIAL, NEXT_BOOT)
    historian.record(TRIAL, NEXT_BOOT)
    assert [record.message[:35] for record in caplog.records] == [
        "the history is not kept up to date:"
    ]
    folder.unlink()
    historian.record(TRIAL, NEXT_BOOT)
    assert len(read_history(host) or ()) == 2


def test_missing_proc_uptime_is_logged_and_not_raised(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "trialboot")
    HistoryRecorder(folder_host(tmp_path), BACK_BOOT).record(TRIAL, None)
    assert "/proc/uptime" in caplog.text


def test_worse_verdict_gets_the_packages_since_the_last_sound_boot(host: Host) -> None:
    runc = PackageChange(name="runc", architecture="amd64", before="1", after="2")
    old, new = (
        Transaction(key=at, manager="apt", boot="b", opened_at=1, time=at, changes=(row,))
        for at, row in (("2020-01-01T00:00:00Z", replace(runc, name="curl")), (LATE, runc))
    )
    worse, sound = (replace(judged(verdict), at=LATE) for verdict in (WORSE, SOUND))
    add = partial(add_changed_packages, host, (old, new), trial=Trial(), failures=())
    assert add(worse) == worse, "no boot is known"
    records.save(host, HISTORY, incident().history)
    assert add(worse).packages == (runc,)
    failure = PackageFailure(at=LATE, why="w", suspects=("curl@2",), losses=("a",))
    assert add(worse, failures=(failure,)).packages == old.changes
    assert add(worse, trial=replace(STEADY, judged=SOUND)).packages == ()
    assert add(sound) == sound


LATE_MICROSECONDS = 1_893_456_000 * 10**6


@pytest.mark.parametrize(
    ("started", "restarted"),
    [
        (LATE_MICROSECONDS, ("systemd-networkd",)),
        (1_577_836_800 * 10**6, ()),
        (0, ()),
        (None, ()),
    ],
    ids=["in the run", "in a run before the last sound boot", "never", "systemd is silent"],
)
def test_worse_verdict_names_a_service_that_a_suspect_run_has_restarted(
    host: Host, started: int | None, restarted: tuple[str, ...]
) -> None:
    def call(*words: str) -> object:
        if started is None:
            raise HostError("no answer")
        return started if words[-1] == "ActiveEnterTimestamp" else "/unit"

    lost = replace(WORSE, checks=(Check(name="rules", answer=CheckAnswer.FAIL),))
    worse = replace(judged(lost), at=LATE)
    runs = tuple(
        Transaction(key=at, manager="apt", boot=worse.boot, opened_at=1, time=at)
        for at in ("2020-01-01T00:00:00Z", LATE)
    )
    records.save(host, HISTORY, incident().history)
    found = add_restarted_services(replace(host, call=call), runs, worse)
    assert found.verdict.restarted == restarted
