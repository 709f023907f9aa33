"""What happens in a trial is queued for the operator's programs, until each has heard it."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.trial.flat import flat_replace, flat_trial
from tests.unit.core.trial.samples import GOOD, NEW
from tests.unit.daemon.desk import Desk
from tests.unit.features.notify.queued import waiting
from tests.unit.report.states import observed
from trialboot.core.errors import HostError
from trialboot.core.status_enums import Phase
from trialboot.core.trial.actions import Action, PinKnownGood
from trialboot.core.trial.execution.observe_mode import ObservedBoots, OutcomeIfArmed
from trialboot.core.trial.state import Decision, Trial
from trialboot.daemon.notifications import (
    FIRST_PAUSE,
    LONGEST_PAUSE,
    NotificationScheduler,
)
from trialboot.features.notify.queue import BESIDE, FOLDER
from trialboot.records import duration_and_counter_records

STEADY = flat_trial(known_good=GOOD.boot_set, pinned=True)
TRIAL = flat_replace(STEADY, phase=Phase.TRIAL, candidate=NEW)
BLESSED = flat_replace(STEADY, known_good=NEW.boot_set)


class NoticeDesk(Desk):
    """A host on which one program wants to be told."""

    worker = "notify"

    def __init__(self, root: Path) -> None:
        self.trial = flat_replace(STEADY, phase=Phase.ARMED, candidate=NEW)
        super().__init__(root)
        self.program = self.write("/etc/trialboot/notify.d/10-a", "#!/bin/sh\n")
        self.program.chmod(0o755)

    def begins(self) -> None:
        self.notices = NotificationScheduler(super().begins(), Decision(trial=self.trial))

    def work(self) -> None:
        for file in self.host.path(FOLDER).glob("*.json"):
            file.unlink()

    def learns(self, trial: Trial, *todo: Action) -> None:
        self.trial = trial
        self.notices.queue_new_events(Decision(trial=trial, todo=todo), ())


@pytest.fixture
def desk(tmp_path: Path) -> NoticeDesk:
    return NoticeDesk(tmp_path)


def test_event_is_queued_and_delivered_once(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.learns(TRIAL)
    assert waiting(desk.host) == ["trial-began"]
    assert desk.later(2 * FIRST_PAUSE) == 1
    assert waiting(desk.host) == []


def test_failed_delivery_is_reported_and_retried(desk: NoticeDesk) -> None:
    desk.error = HostError("10-a said «no route» (exit 7)")
    desk.learns(TRIAL)
    desk.later(1)
    assert desk.publisher.trouble_lines == ("notify: 10-a said «no route» (exit 7)",)
    desk.error = None
    assert desk.later(FIRST_PAUSE - 1) == 0
    assert desk.later(1) == 1
    assert desk.publisher.trouble_lines == ()


def test_delivery_is_retried_even_if_worker_exit_was_missed(desk: NoticeDesk) -> None:
    desk.error, desk.loses_signals = HostError("no route"), True
    desk.learns(TRIAL)
    assert desk.later(1) == 1
    desk.error = None
    assert desk.later(LONGEST_PAUSE) == 1
    assert waiting(desk.host) == []


def test_events_undelivered_before_rollback_are_retried_after_reboot(desk: NoticeDesk) -> None:
    desk.error = HostError("it ran into its time limit")
    desk.learns(TRIAL)
    desk.learns(flat_replace(TRIAL, phase=Phase.CONDEMNED))
    desk.turn()
    assert len(desk.starts) == 1
    assert waiting(desk.host) == ["trial-began", "trial-failed"]
    desk.begins()
    desk.turn()
    assert len(desk.starts) == 2


def test_empty_queue_starts_no_worker(desk: NoticeDesk) -> None:
    desk.turn()
    assert desk.starts == []


def test_event_missed_because_daemon_crashed_is_queued_after_restart(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.trial = BLESSED
    desk.begins()
    desk.learns(BLESSED)
    assert waiting(desk.host) == ["trial-began", "blessed"]


def test_blessed_event_is_queued_only_after_known_good_is_pinned(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.learns(BLESSED, PinKnownGood(NEW.boot_set))
    assert waiting(desk.host) == ["trial-began"]
    desk.learns(BLESSED)
    assert waiting(desk.host) == ["trial-began", "blessed"]


def test_newly_added_notifier_program_receives_no_past_events(desk: NoticeDesk) -> None:
    desk.program.chmod(0o644)
    desk.learns(TRIAL)
    desk.program.chmod(0o755)
    desk.learns(replace(TRIAL, allowed=("f",)))
    assert waiting(desk.host) == []
    assert desk.later(FIRST_PAUSE) == 0


def test_unwritable_queue_is_reported_and_event_is_queued_later(desk: NoticeDesk) -> None:
    for folder in (FOLDER, BESIDE):
        desk.write(folder, "")
    desk.learns(TRIAL)
    (trouble,) = desk.publisher.trouble_lines
    assert trouble.startswith("notices: a notification cannot be stored: ")
    desk.turn()
    assert desk.starts == []
    for folder in (FOLDER, BESIDE):
        desk.host.path(folder).unlink()
    desk.learns(TRIAL)
    assert (waiting(desk.host), desk.publisher.trouble_lines) == (["trial-began"], ())


def test_event_queued_during_worker_exit_is_delivered_without_error(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.scheduler.run_due_work()
    desk.end("done")
    assert desk.publisher.trouble_lines == ()
    assert desk.later(FIRST_PAUSE) == 1


def test_already_reported_damage_is_not_reported_again_after_restart(desk: NoticeDesk) -> None:
    desk.notices.queue_new_events(Decision(trial=desk.trial), ("vmlinuz differs",))
    desk.begins()
    desk.notices.queue_new_events(Decision(trial=TRIAL), None)
    desk.notices.queue_new_events(Decision(trial=TRIAL), ("vmlinuz differs",))
    assert waiting(desk.host) == ["known-good-damaged", "trial-began"]


def test_observed_result_is_queued_once_also_over_a_restart(desk: NoticeDesk) -> None:
    for result, queued in ((OutcomeIfArmed.PENDING, []), (OutcomeIfArmed.KEEP, ["would-keep"])):
        duration_and_counter_records.OBSERVED.save(
            desk.host, ObservedBoots(boots=(observed(result),))
        )
        desk.learns(desk.trial)
        desk.begins()
        desk.learns(desk.trial)
        assert waiting(desk.host) == queued
