"""next and status have the daemon look first, and say so where it did not."""

from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.fakes.folder import folder_host
from tests.unit.cli.package_run import PACKAGE_RUN, seen
from tests.unit.cli.shell import Shell
from tests.unit.report.states import NEW as CANDIDATE
from tests.unit.report.states import WHOSE, WISH, next_boot, state, trial
from trialboot.cli import commands
from trialboot.cli.refresh_daemon_state import PATIENCE
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import NOT_LOOKED_AT, BoardAnswer, ChangeArea, Phase
from trialboot.core.update.next_boot_change import Change
from trialboot.records.node_object_records import DeliveredNodeState
from trialboot.report import state_file

CHANGE = Change(area=ChangeArea.KERNEL, subject="release", before="6.1", after="6.2")


def ask(shell: Shell, *becomes: dict[str, Any]) -> tuple[int, float]:
    """Ask with `next --exit-code`, while the daemon writes one state after the other.

    Return the exit code, and for how many seconds it was waited.
    """
    shell.knows(becomes[0])
    shell.becomes = [*becomes[1:]]
    return shell.run("next", "--exit-code"), shell.clock.seconds


def test_next_command_waits_for_refresh_of_outdated_snapshot(shell: Shell) -> None:
    old = seen(outdated=NOT_LOOKED_AT)
    code, waited = ask(shell, old, old, seen(CHANGE))
    assert (code, waited < 1) == (1, True)
    assert "kernel    6.1 → 6.2" in shell.out
    assert "outdated" not in shell.out
    assert shell.err.splitlines() == ["waiting: the next boot is being looked at"]


def test_next_command_waits_for_first_snapshot_after_daemon_start(shell: Shell) -> None:
    started = {**seen(), "next": None}
    code, waited = ask(shell, started, started, seen(CHANGE))
    assert (code, waited < 1) == (1, True)
    assert "kernel    6.1 → 6.2" in shell.out


def test_next_command_reports_outdated_after_60_second_timeout(shell: Shell) -> None:
    code, waited = ask(shell, seen(outdated=NOT_LOOKED_AT))
    assert (code, round(waited)) == (2, 60)
    assert shell.out.startswith("OUTDATED: ")
    assert NOT_LOOKED_AT in shell.out


def test_next_command_reports_outdated_immediately_during_package_run(shell: Shell) -> None:
    assert ask(shell, seen(outdated=PACKAGE_RUN)) == (2, 0)
    assert shell.out.startswith("OUTDATED: ")
    assert PACKAGE_RUN in shell.out


def test_status_marks_next_boot_as_outdated_during_package_run(shell: Shell) -> None:
    shell.knows(seen(outdated=PACKAGE_RUN))
    assert shell.run("status") == 0
    lines = shell.out.splitlines()
    first = next(number for number, line in enumerate(lines) if "next boot  " in line)
    assert lines[first + 1].strip() == f"not up to date: {PACKAGE_RUN}"


def test_next_command_refreshes_stale_fleet_permission(tmp_path: Path) -> None:
    """Who reboots nodes asks this first, and no more often than once an hour."""
    clock, armed = folder_host(tmp_path), trial(Phase.ARMED, candidate=CANDIDATE)

    def answer(at: str, *, go: bool) -> None:
        permission = Permission(
            answer=BoardAnswer.GO if go else BoardAnswer.WAIT, why="another node tries it first"
        )
        asked = LastBoardAnswer(
            at=at, permission=permission, fingerprint=CANDIDATE.boot_set.fingerprint
        )
        found = state(armed, next_boot=next_boot(changes=(CHANGE,)), is_member=True, asked=asked)
        state_file.write_state_and_login_message(clock, found)

    def call(*words: object, **_options: object) -> None:
        assert words[3] == "LookAtBoard"
        answer("2026-01-01T12:00:01Z", go=True)

    answer("2026-01-01T11:50:00Z", go=False)
    assert commands.main(["next", "--exit-code"], folder_host(tmp_path, call=call)) == 1


# --- status: when the Node object was seen -------------------------------------------------------


OLD, NEW = "2026-01-01T11:50:00Z", "2026-01-01T12:00:01Z"  # the folder's clock begins at noon
CORDONED = DeliveredNodeState(desired=WISH, cordoned=True, foreign=True, whose=WHOSE)
FREE = replace(CORDONED, cordoned=False, foreign=False, whose="")


class Desk(Shell):
    """A daemon that looks when it is asked, unless its API server is away."""

    def __init__(self, root: Path, seen_at: str, *, waiting: bool = False) -> None:
        super().__init__(root)
        self.answers = True
        self.sees(CORDONED, seen_at, waiting=waiting)

    def sees(self, delivered: DeliveredNodeState, seen_at: str, *, waiting: bool = False) -> None:
        view = {"delivered": delivered, "node_seen_at": seen_at, "waiting": waiting}
        self.knows(state(trial(Phase.STEADY), **view))

    def _call(self, *words: object, **_options: object) -> None:
        super()._call(*words)
        if self.answers:
            self.sees(FREE, NEW)

    def status(self, *options: str) -> float:
        """Run the command; return for how many seconds it has waited."""
        began = self.clock.seconds
        assert self.run("status", *options) == 0
        return self.clock.seconds - began


def test_status_refreshes_stale_cordon_state(tmp_path: Path) -> None:
    desk = Desk(tmp_path, OLD)
    assert desk.status() < 1
    assert desk.asked == ["LookAtNode"]
    assert "cluster     not cordoned" in desk.out


def test_status_polls_board_once_whether_or_not_a_change_is_armed(tmp_path: Path) -> None:
    desk = Desk(tmp_path, "")
    asked = LastBoardAnswer(
        at=OLD, permission=Permission(answer=BoardAnswer.GO, why="this node tries it first")
    )
    view = {"asked": asked, "is_member": True}
    armed = trial(Phase.ARMED, candidate=CANDIDATE)
    for made in (armed, trial(Phase.STEADY)):
        desk.calls.clear()
        desk.knows(state(made, **view))
        desk.status()
        assert desk.asked == ["LookAtBoard"]


def test_status_shows_cached_node_state_after_api_server_timeout(tmp_path: Path) -> None:
    desk = Desk(tmp_path, OLD)
    desk.answers = False
    assert PATIENCE <= desk.status() < PATIENCE + 1
    assert "cordoned by kubectl-cordon" in desk.out
    assert "seen 01-01 11:50 UTC" in desk.out


def test_status_shows_cached_node_state_if_dbus_call_is_denied(tmp_path: Path) -> None:
    desk = Desk(tmp_path, OLD)
    desk.broken = HostError("Rejected send message")
    assert desk.status() == 0
    assert "seen 01-01 11:50 UTC" in desk.out


@pytest.mark.parametrize(
    ("seen_at", "waiting", "options"),
    [
        ("2026-01-01T11:59:30Z", False, ()),
        ("", False, ()),
        (OLD, True, ()),
        (OLD, False, ("--json",)),
        (OLD, False, ("--short",)),
    ],
    ids=["seen just now", "no cluster", "the daemon tries already", "for a program", "short"],
)
def test_status_skips_node_refresh_when_not_needed(
    tmp_path: Path, seen_at: str, options: tuple[str, ...], *, waiting: bool
) -> None:
    desk = Desk(tmp_path, seen_at, waiting=waiting)
    assert (desk.status(*options), desk.asked) == (0, [])
