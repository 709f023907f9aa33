"""The daemon writes the history, and a history that fails stops nothing."""

import logging
from dataclasses import replace
from pathlib import Path

import pytest

from tests.fakes.folder import folder_host, write
from tests.unit.core.trial.incident import BACK_BOOT, GOOD_BOOT, OUTLOOK, TRIAL, incident
from tests.unit.core.trial.samples import ARMED, BLESSING, ON_TRIAL, UNKEPT
from trialboot.core.trial.downtime import Absence
from trialboot.core.trial.machine import step
from trialboot.core.trial.values import Decision
from trialboot.features.history.history_file import HISTORY, read_history
from trialboot.features.history.recorder import Historian
from trialboot.features.history.rules.boots import End
from trialboot.host.door import Host
from trialboot.writers import store


@pytest.fixture
def host(tmp_path: Path) -> Host:
    write(tmp_path, "/proc/uptime", "90.50 100.00\n")
    write(tmp_path, "/proc/sys/kernel/osrelease", "6.12.121\n")
    return folder_host(tmp_path)


def test_a_history_is_read_as_it_was_written(host: Host) -> None:
    history = incident().history
    store.save(host, HISTORY, history)
    assert read_history(host) == history


def test_it_records_what_the_trial_has_come_to(host: Host) -> None:
    store.save(host, store.BOOT_DURATION, 73.5)
    Historian(host, BACK_BOOT).record(TRIAL, OUTLOOK)
    history = read_history(host)
    assert isinstance(history, tuple)
    failed, runs = history
    assert (failed.end, runs.end) == (End.CONDEMNED, End.RECOVERED)
    assert (runs.at, runs.seconds) == ("2026-01-01T11:58:29Z", 73.5)


def test_it_adds_how_long_the_node_was_out_of_service(host: Host) -> None:
    """That is known some seconds after the verdict."""
    historian = Historian(host, BACK_BOOT)
    historian.record(TRIAL, OUTLOOK)
    for boot in (GOOD_BOOT, BACK_BOOT):
        absence = Absence(boot=boot, since="2026-01-01T11:50:00Z", seconds=462.0)
        store.save(host, store.ABSENCE, absence)
        historian.record(TRIAL, OUTLOOK)
        history = read_history(host)
        assert isinstance(history, tuple)
        assert history[-1].away == (462.0 if boot == BACK_BOOT else None)


def test_a_kernel_whose_boot_set_is_not_known_has_its_own_name(host: Host) -> None:
    trial = replace(TRIAL, running=None, condemned=())
    Historian(host, BACK_BOOT).record(trial, None)
    (past,) = read_history(host) or ()
    assert past.release == "6.12.121"


def test_it_waits_until_the_trial_knows_this_boot(host: Host) -> None:
    Historian(host, GOOD_BOOT).record(TRIAL, OUTLOOK)
    assert read_history(host) == ()


@pytest.mark.parametrize(
    ("after", "end"),
    [(BLESSING, End.BLESSED), (step(BLESSING.trial, UNKEPT, ARMED), End.NOT_KEPT)],
    ids=["kept", "not kept"],
)
def test_what_a_boot_has_proven_may_be_kept_in_the_next_one(
    host: Host, after: Decision, end: End
) -> None:
    """A pin worker that fails tries again, also after a reboot that comes in between."""
    before = Historian(host, ON_TRIAL.trial.boot)
    before.record(ON_TRIAL.trial, None)
    before.record(BLESSING.trial, None)
    Historian(host, BACK_BOOT).record(after.trial, None)
    (past,) = read_history(host) or ()
    assert past.end is end


def test_it_writes_only_what_is_new(host: Host) -> None:
    historian = Historian(host, BACK_BOOT)
    historian.record(TRIAL, OUTLOOK)
    file = host.path(HISTORY)
    written = file.stat().st_ino
    historian.record(TRIAL, OUTLOOK)
    historian.record(TRIAL, None)
    assert file.stat().st_ino == written


def test_a_history_that_cannot_be_read_is_set_aside_and_begun_anew(
    host: Host, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "trialboot")
    file = write(host.path("/"), HISTORY, "{")
    Historian(host, BACK_BOOT).record(TRIAL, OUTLOOK)
    (aside,) = file.parent.glob("history.json.unreadable-*")
    assert aside.read_text() == "{"
    assert len(read_history(host) or ()) == 2
    assert "a new history is begun" in caplog.text


def test_a_history_that_cannot_be_written_is_told_once_and_made_up_for(
    host: Host, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "trialboot")
    historian = Historian(host, BACK_BOOT)
    folder = write(host.path("/"), store.STATE, "no folder")
    historian.record(TRIAL, OUTLOOK)
    historian.record(TRIAL, OUTLOOK)
    assert [record.message[:35] for record in caplog.records] == [
        "the history is not kept up to date:"
    ]
    folder.unlink()
    historian.record(TRIAL, OUTLOOK)
    assert len(read_history(host) or ()) == 2


def test_a_host_without_proc_stops_no_trial(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO, "trialboot")
    Historian(folder_host(tmp_path), BACK_BOOT).record(TRIAL, None)
    assert "/proc/uptime" in caplog.text
