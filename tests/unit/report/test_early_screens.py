"""Tests that no screen gives good news too early, and that each warns of other nodes."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.report.states import AT, NEW, PROVEN, WORSE, state, trial, unchanged
from trialboot.core.rollout.board import LastBoardAnswer, PackageWait, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.timestamp import add_seconds
from trialboot.report.login_notice import build_login_notice_lines, build_warning_lines
from trialboot.report.state.verification_progress import (
    VerifyProgress,
    write_verification_progress,
)
from trialboot.report.state_file import NOTICE, write_package_run_notice

SOUND = trial(Phase.STEADY, judged=PROVEN)
GOOD_NEWS = {
    "OK": (SOUND, {"next_boot": unchanged()}),
    "OBSERVING": (
        trial(Phase.STEADY, judged=PROVEN, pinned=False),
        {"next_boot": unchanged(), "mode": "observe"},
    ),
    "READY": (trial(Phase.ARMED, judged=PROVEN, candidate=NEW), {}),
}
ASKED = LastBoardAnswer(at=AT, permission=Permission(answer=BoardAnswer.GO, why=""))


def node(word: str = "OK", **more: Any) -> dict[str, Any]:
    made, inputs = GOOD_NEWS[word]
    return state(made, **inputs, **more)


def news(here: str = "", **more: Any) -> dict[str, Any]:
    failed = {"node": "w1", "why": "no DNS", "versions": ["runc@2"], "in_doubt": False}
    failures = [{**failed, "here": here}] if here else []
    return {"at": AT, "failures": failures, "broken": [], "checking": [], **more}


def show(shell: Shell, made: dict[str, Any], *words: str) -> str:
    shell.knows(made)
    assert shell.run(*words or ("status",)) == 0
    return " ".join(shell.out.split())


def login(made: dict[str, Any]) -> str:
    return " ".join(" ".join(build_login_notice_lines(made)).replace("trialboot:", "").split())


@pytest.fixture
def shell(tmp_path: Path) -> Shell:
    return Shell(tmp_path)


@pytest.mark.parametrize("word", GOOD_NEWS)
def test_good_news_waits_for_the_verdict_on_a_package_run(shell: Shell, word: str) -> None:
    assert show(shell, node(word)).startswith(f"{word}: ")
    due = node(word, failing_so_far=())
    screen = show(shell, due, "status", "--verbose")
    assert screen.startswith("WAITING: this node is being checked running ")
    assert "sound" not in screen
    assert login(due).startswith("This node is being checked: ")
    assert "being checked" in show(shell, due, "status", "--short")


def test_reboot_is_not_advised_before_the_first_verdict_of_a_boot(shell: Shell) -> None:
    made = state(trial(Phase.ARMED, candidate=NEW))
    assert show(shell, made).startswith("WAITING: this node is being checked running ")


@pytest.mark.parametrize(("seconds", "word"), [(60, "WAITING"), (120, "FAILING")])
def test_screens_name_what_fails_so_far(shell: Shell, seconds: int, word: str) -> None:
    made = node(failing_so_far=("no peer answers",), verifying=True)
    checks = {"proof": ("fail", "no peer answers")}
    shell.knows(made)
    write_verification_progress(shell.host, VerifyProgress(seconds, 600, checks))
    screen = show(shell, made)
    assert screen.startswith(f"{word}: this node is being checked")
    assert "waiting for pings so far no peer answers" in screen
    assert "so far fails: no peer answers" in login(made)


def test_known_fault_stays_on_top_while_its_repair_is_checked(shell: Shell) -> None:
    made = state(replace(SOUND, judged=WORSE), failing_so_far=("eBPF a is missing",))
    assert show(shell, made).startswith("NEEDS YOU: ")
    assert "checking again" in shell.out


def test_notice_after_a_kernel_upgrade_keeps_its_room_for_the_next_boot(shell: Shell) -> None:
    made = node("READY", failing_so_far=())
    shell.knows(made)
    write_package_run_notice(shell.host, made)
    assert shell.host.read_text(NOTICE).splitlines() == build_login_notice_lines(node("READY"))


@pytest.mark.parametrize(
    ("word", "here", "headline", "text"),
    [
        ("OK", "unbooted", "ATTENTION", "this node has runc@2"),
        ("OBSERVING", "unbooted", "ATTENTION", "this node has runc@2"),
        ("READY", "unbooted", "ATTENTION", "this node has runc@2"),
        ("OK", "planned", "ATTENTION", "an upgrade would install runc@2"),
        ("READY", "planned", "READY", "an upgrade would install runc@2"),
        ("OK", "possible", "OK", "an upgrade may install runc@2"),
        ("OK", "booted", "OK", "this node has booted with runc@2"),
    ],
)
def test_each_screen_names_a_version_that_has_failed_elsewhere(
    shell: Shell, word: str, here: str, headline: str, text: str
) -> None:
    made = node(word, board_news=news(here))
    assert show(shell, made).startswith(f"{headline}: ")
    notice = " ".join(build_warning_lines(made))
    for screen in (show(shell, made), show(shell, made, "next"), login(made), notice):
        assert text in screen
    assert "which has failed on w1: no DNS" in show(shell, made, "next")
    assert login(made).endswith("more: trialboot status (the board was read 01-01 00:00 UTC)")


def test_long_lists_are_cut_and_a_doubt_is_not_called_a_failure() -> None:
    many = news("unbooted", broken=["a", "b", "c"], checking=["d"])
    many["failures"][0] |= {"versions": ["a@1", "b@1", "c@1"], "in_doubt": True}
    said = login(node(board_news=many))
    assert "has a@1, b@1 and 1 more, which may have failed on w1" in said
    assert "nodes a, b and 1 more are broken; node d is still being checked" in said


def test_old_view_shows_its_age_and_forgets_who_was_being_checked(shell: Shell) -> None:
    now = shell.host.timestamp()
    made = node(board_news=news(checking=["w1"], at=now))
    assert "last read" not in show(shell, made)
    shell.clock.sleep(3 * 3600)
    assert "board last read 3 hours ago" in show(shell, made)
    assert "w1" not in shell.out
    later = {**made, "at": add_seconds(now, 3 * 3600)}
    assert login(later) == ""
    assert "was last read 3 hours ago" in build_warning_lines(later)[0]


def test_login_names_what_holds_the_reboot_unless_packages_have_changed_since() -> None:
    wait = PackageWait("runc@2 has failed on this node", "runc", is_stopped=True)
    held = {"asked": replace(ASKED, package_wait=wait), "is_member": True}
    assert login(node(**held)).startswith(f"No reboot: {wait.why}")
    assert login(node(**held, package_run="apt")) == ""
    assert "No reboot" not in login(node(**held, board_news=news("unbooted")))


@pytest.mark.parametrize("command", ["status", "next"])
@pytest.mark.parametrize(
    ("age", "spacing", "polls"), [(59, 0, 0), (60, 0, 1), (3599, 3600, 0), (3600, 3600, 1)]
)
def test_screens_poll_within_the_shared_rate_and_wait_only_briefly(
    shell: Shell, command: str, age: int, spacing: int, polls: int
) -> None:
    asked = replace(ASKED, at=shell.host.timestamp(), spacing=spacing)
    shell.clock.sleep(age)
    show(shell, node(asked=asked, is_member=True), command)
    assert shell.asked == ["LookAtBoard"] * polls
    assert shell.clock.seconds - age < 1.5
    shell.calls.clear()
    shell.run(command, "--exit-code")
    assert shell.asked == []


@pytest.mark.parametrize("is_untested", [False, True])
def test_status_says_if_no_pod_has_started_since_the_upgrade(
    shell: Shell, is_untested: bool
) -> None:
    screen = show(shell, node(are_new_pods_untested=is_untested))
    assert ("new pods untested: no container has started" in screen) is is_untested


@pytest.mark.parametrize("names", [(), ("shop/web", "shop/db")])
def test_status_names_failing_applications_for_which_no_update_is_blamed(shell, names):
    screen = show(shell, node(asked=replace(ASKED, failing_applications=names)))
    assert ("failing applications that have worked before" in screen) is bool(names)
    assert ", ".join(names) in screen
