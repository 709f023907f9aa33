"""What happens in a trial is queued for the operator's programs, until each has heard it."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.trial.samples import GOOD, NEW
from tests.unit.daemon.desk import Desk
from tests.unit.features.notify.queued import waiting
from trialboot.core.errors import HostError
from trialboot.core.trial.actions import Action, PinKnownGood
from trialboot.core.trial.values import Decision, Trial
from trialboot.core.words import Phase
from trialboot.features.notify.queue import BESIDE, FOLDER
from trialboot.features.notify.scheduler import BEFORE_REBOOT, FIRST_PAUSE, LONGEST_PAUSE, Notices

STEADY = Trial(known_good=GOOD.boot_set, pinned=True)
TRIAL = replace(STEADY, phase=Phase.TRIAL, candidate=NEW)
BLESSED = replace(STEADY, known_good=NEW.boot_set)


class NoticeDesk(Desk):
    """A host on which one program wants to be told."""

    worker, longest_run = "notify", BEFORE_REBOOT

    def __init__(self, root: Path) -> None:
        self.trial = replace(STEADY, phase=Phase.ARMED, candidate=NEW)
        super().__init__(root)
        self.program = self.write("/etc/trialboot/notify.d/10-a", "#!/bin/sh\n")
        self.program.chmod(0o755)

    def begins(self) -> None:
        self.notices = Notices(super().begins(), Decision(trial=self.trial))
        self.end = self.notices.end

    def work(self) -> None:
        for file in self.host.path(FOLDER).glob("*.json"):
            file.unlink()

    def learns(self, trial: Trial, *todo: Action) -> None:
        self.trial = trial
        self.notices.learn(Decision(trial=trial, todo=todo), ())


@pytest.fixture
def desk(tmp_path: Path) -> NoticeDesk:
    return NoticeDesk(tmp_path)


def test_an_event_is_queued_and_told_once(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.learns(TRIAL)
    assert waiting(desk.host) == ["trial-began"]
    assert desk.later(2 * FIRST_PAUSE) == 1
    assert waiting(desk.host) == []


def test_what_fails_is_a_trouble_and_is_tried_again(desk: NoticeDesk) -> None:
    desk.error = HostError("10-a said «no route» (exit 7)")
    desk.learns(TRIAL)
    desk.later(1)
    assert desk.publisher.trouble == ("notify: 10-a said «no route» (exit 7)",)
    desk.error = None
    assert desk.later(FIRST_PAUSE - 1) == 0
    assert desk.later(1) == 1
    assert desk.publisher.trouble == ()


def test_what_is_left_is_told_although_the_end_of_the_worker_was_missed(desk: NoticeDesk) -> None:
    desk.error, desk.end = HostError("no route"), lambda _result: None
    desk.learns(TRIAL)
    assert desk.later(1) == 1
    desk.error = None
    assert desk.later(LONGEST_PAUSE) == 1
    assert waiting(desk.host) == []


def test_what_a_rollback_does_not_wait_for_follows_after_it(desk: NoticeDesk) -> None:
    desk.error = HostError("it ran into its time limit")
    desk.learns(TRIAL)
    desk.learns(replace(TRIAL, phase=Phase.CONDEMNED))
    desk.notices.hurry()
    assert len(desk.starts) == 1
    assert waiting(desk.host) == ["trial-began", "trial-failed"]
    desk.begins()
    desk.notices.start()
    assert len(desk.starts) == 2


def test_nothing_is_waited_for_where_nothing_is_to_be_told(desk: NoticeDesk) -> None:
    desk.notices.hurry()
    desk.notices.start()
    assert desk.starts == []


def test_what_was_decided_just_before_a_cut_is_told_after_it(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.trial = BLESSED
    desk.begins()
    desk.learns(BLESSED)
    assert waiting(desk.host) == ["trial-began", "blessed"]


def test_a_blessing_is_told_once_its_boot_set_is_pinned(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.learns(BLESSED, PinKnownGood(NEW.boot_set))
    assert waiting(desk.host) == ["trial-began"]
    desk.learns(BLESSED)
    assert waiting(desk.host) == ["trial-began", "blessed"]


def test_who_adds_the_first_program_hears_no_old_news(desk: NoticeDesk) -> None:
    desk.program.chmod(0o644)
    desk.learns(TRIAL)
    desk.program.chmod(0o755)
    desk.learns(replace(TRIAL, allowed=("f",)))
    assert waiting(desk.host) == []
    assert desk.later(FIRST_PAUSE) == 0


def test_a_disk_that_takes_nothing_stops_nothing(desk: NoticeDesk) -> None:
    for folder in (FOLDER, BESIDE):
        desk.write(folder, "")
    desk.learns(TRIAL)
    (trouble,) = desk.publisher.trouble
    assert trouble.startswith("notices: a notification cannot be stored: ")
    desk.notices.hurry()
    assert desk.starts == []
    for folder in (FOLDER, BESIDE):
        desk.host.path(folder).unlink()
    desk.learns(TRIAL)
    assert (waiting(desk.host), desk.publisher.trouble) == (["trial-began"], ())


def test_what_comes_while_the_worker_ends_is_no_trouble(desk: NoticeDesk) -> None:
    desk.learns(TRIAL)
    desk.notices.end("done")
    assert desk.publisher.trouble == ()
    assert desk.later(FIRST_PAUSE) == 1


def test_damage_that_was_not_looked_for_yet_is_the_one_that_was_told(desk: NoticeDesk) -> None:
    desk.notices.learn(Decision(trial=desk.trial), ("vmlinuz differs",))
    desk.begins()
    desk.notices.learn(Decision(trial=TRIAL), None)
    desk.notices.learn(Decision(trial=TRIAL), ("vmlinuz differs",))
    assert waiting(desk.host) == ["known-good-damaged", "trial-began"]
