"""When the commands have the board read again before they answer, and when they reserve."""

import os
from dataclasses import replace

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.core.trial.flat import flat_replace
from tests.unit.core.trial.next_boots import NEXT_BOOT
from tests.unit.core.trial.samples import NEW, STEADY, WAITING, condemned
from tests.unit.report.states import state
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.rollout.may_reboot_polls import POLLED_AFTER, MayRebootPolls
from trialboot.core.status_enums import BoardAnswer
from trialboot.core.timestamp import add_seconds
from trialboot.core.trial.queries.pending_update import PendingUpdate, PendingUpdateReason
from trialboot.records.may_reboot_records import QUESTIONS
from trialboot.records.request_records import REBOOT_INTENT, REBOOT_QUESTION

YES = Permission(answer=BoardAnswer.GO, why="go")
WAIT = Permission(answer=BoardAnswer.WAIT, why="w1 goes first")
BROKEN = replace(STEADY, broken="no runc")
ALONE = flat_replace(WAITING, alone=NEW.boot_set.fingerprint)
UNWELL = flat_replace(STEADY, wants_reboot="its soak stays bad")
RECALLED = replace(UNWELL, condemned=(replace(condemned(NEW), recalled=True),))
ASK, LOOK = "may-reboot", "may-reboot --no-reserve"
SENTINEL, RESERVE = "kured sentinel --no-reserve", "kured reserve"
SERVER, FULL = {"control_plane": True}, {"reboot_waits": "w1 is broken"}
SCARCE = {"must_reserve": True}
MISSED = {**SCARCE, "was_missed": True}


class Member(Shell):
    """A node whose last poll has some age, or is missing. Each new poll has the same result."""

    refuses_polls = False

    def __init__(self, root, trial, age, **answer):
        super().__init__(root)
        self.trial, self.facts, self.polls = trial, {}, []
        self.has_polled = age is not None
        self.answer = LastBoardAnswer(
            at=self.ago(age or 0),
            fingerprint=NEW.boot_set.fingerprint,
            **{"permission": YES, "return_turn": YES, **answer},
        )

    def ago(self, seconds):
        return add_seconds(self.host.timestamp(), -seconds)

    def _call(self, *words, **options):
        now = self.host.timestamp()
        if "LookAtBoard" in words:
            if self.refuses_polls:
                raise HostError("access denied")
            reserves = self.answer.must_reserve and self.host.exists(REBOOT_INTENT)
            self.polls.append("reserve" if reserves else "read")
            self.answer = replace(self.answer, at=now, reserved_at=now if reserves else "")
            self.has_polled = True
        seen = NEXT_BOOT if self.trial.candidate else replace(NEXT_BOOT, changes=())
        facts = {"next_boot": seen, "asked": self.answer if self.has_polled else None}
        self.daemon = state(self.trial, at=now, is_member=True, **facts | self.facts)
        return super()._call(*words, **options)

    def list_polls_of(self, command):
        self.run(*command.split())
        return " ".join(self.polls)


@pytest.mark.parametrize(
    ("command", "trial", "age", "answer", "polls"),
    [
        (ASK, STEADY, None, {}, "read"),
        (ASK, ALONE, None, {}, ""),
        (ASK, STEADY, 59, {}, ""),
        (ASK, STEADY, 60, {}, "read"),
        (ASK, STEADY, -60, {}, "read"),
        (ASK, BROKEN, 600, {}, ""),
        (ASK, BROKEN, 60, {"storage_waits": "the last replica"}, "read"),
        (LOOK, STEADY, 60, {**FULL, "spacing": 600}, "read"),
        (ASK, STEADY, 9, SERVER, ""),
        (ASK, STEADY, 10, SERVER, "read"),
        (ASK, STEADY, -60, {**SERVER, "spacing": 600}, "read"),
        (LOOK, STEADY, 10, {**SERVER, "quorum_waits": "s2"}, "read"),
        (ASK, WAITING, 9, {**SERVER, "quorum_waits": "s2"}, ""),
        (ASK, WAITING, 10, {**SERVER, "permission": WAIT}, ""),
        (ASK, STEADY, 0, SCARCE, "reserve"),
        (LOOK, STEADY, 0, SCARCE, ""),
        (ASK, STEADY, 10, {**SCARCE, **SERVER, **FULL}, "read"),
        (ASK, ALONE, 0, SCARCE, ""),
        (ASK, RECALLED, 0, SCARCE, ""),
        (ASK, RECALLED, 0, {**SCARCE, "has_replicas": True}, "reserve"),
        (RESERVE, WAITING, 0, SCARCE, "reserve"),
        (SENTINEL, WAITING, 0, MISSED, ""),
        ("kured sentinel", WAITING, 0, SCARCE, ""),
        ("kured sentinel", WAITING, 0, MISSED, "reserve"),
        (SENTINEL, STEADY, 600, FULL, ""),
        (SENTINEL, WAITING, 60, {"permission": WAIT}, "read"),
        (SENTINEL, UNWELL, 60, {"return_turn": WAIT, "spacing": 600}, "read"),
        (SENTINEL, RECALLED, 60, {"return_turn": WAIT, "spacing": 600}, ""),
    ],
)
def test_command_polls_as_its_answer_needs(tmp_path, *, command, trial, age, answer, polls):
    assert Member(tmp_path, trial, age, **answer).list_polls_of(command) == polls


@pytest.mark.parametrize("age", [None, 600])
def test_unsafe_reboot_needs_no_poll(tmp_path, age):
    member = Member(tmp_path, STEADY, age)
    member.facts = {"package_run": "apt"}
    assert member.list_polls_of(ASK) == ""


@pytest.mark.parametrize(("age", "polls"), [(59, ""), (60, "reserve")])
def test_old_reservation_is_renewed(tmp_path, age, polls):
    member = Member(tmp_path, WAITING, 0, **SCARCE)
    member.answer = replace(member.answer, reserved_at=member.ago(age))
    assert member.list_polls_of(ASK) == polls


@pytest.mark.parametrize(
    ("trial", "answer", "polls"),
    [
        (STEADY, SCARCE, ""),
        (STEADY, {**SCARCE, **SERVER}, ""),
        (WAITING, SCARCE, ""),
        (WAITING, {**SCARCE, **SERVER}, "reserve"),
        (WAITING, MISSED, "reserve"),
    ],
)
def test_repeated_question_reserves_only_if_a_trial_needs_that(tmp_path, trial, answer, polls):
    member = Member(tmp_path, trial, 0, **answer)
    series = MayRebootPolls(first_yes=member.ago(POLLED_AFTER + 60), last=member.ago(60))
    QUESTIONS.save(member.host, series)
    assert member.list_polls_of(ASK) == polls


@pytest.mark.parametrize("command", [ASK, LOOK, SENTINEL, RESERVE])
def test_root_gets_no_yes_from_polls_that_have_not_read_longhorn(tmp_path, monkeypatch, command):
    monkeypatch.setattr(os, "geteuid", lambda: 0)
    member = Member(tmp_path, WAITING, 0, is_storage_unread=True)
    assert member.run(*command.split()) == 1
    assert member.host.exists(REBOOT_QUESTION)


@pytest.mark.parametrize("command", [LOOK, SENTINEL])
@pytest.mark.parametrize(("answer", "is_noted"), [({}, False), ({"storage_waits": "db"}, True)])
def test_only_a_wait_for_storage_has_longhorn_read_again(tmp_path, command, answer, is_noted):
    member = Member(tmp_path, WAITING, 60, permission=WAIT, **answer)
    assert member.list_polls_of(command) == "read"
    assert member.host.exists(REBOOT_QUESTION) is is_noted


def test_mere_question_leaves_the_request_of_another_caller_alone(tmp_path):
    member = Member(tmp_path, WAITING, 0)
    REBOOT_INTENT.save(member.host, member.ago(0))
    member.list_polls_of(LOOK)
    assert member.host.exists(REBOOT_INTENT)


def test_reboot_for_libc_beside_a_failed_update_is_reserved(tmp_path):
    failed = replace(WAIT, answer=BoardAnswer.FAILED)
    member = Member(tmp_path, WAITING, 0, permission=failed, has_replicas=True, **SCARCE)
    member.write("/run/reboot-required", "")
    assert (member.run("kured", "reserve", "--reboot-required"), member.polls) == (0, ["reserve"])


def test_sentinel_polls_less_often_in_a_long_wait_and_names_its_reason(tmp_path):
    member = Member(tmp_path, WAITING, 120, permission=WAIT, **FULL)
    reason = PendingUpdateReason.REBOOT
    behind = PendingUpdate(since=member.ago(3600), release="", reason=reason, why="")
    member.facts = {"behind": behind}
    assert member.list_polls_of(SENTINEL) == ""
    assert "w1 is broken" in member.out


@pytest.mark.parametrize(("user", "answer", "code"), [(0, {}, 1), (0, FULL, 3), (1000, {}, 0)])
def test_root_gets_no_yes_without_its_poll(tmp_path, monkeypatch, user, answer, code):
    monkeypatch.setattr(os, "geteuid", lambda: user)
    member = Member(tmp_path, STEADY, 600, **answer)
    member.refuses_polls = True
    assert member.run("may-reboot") == code
