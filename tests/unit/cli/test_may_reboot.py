"""may-reboot --wait: it asks the daemon again until yes, or until the time is over."""

import json
from dataclasses import replace
from pathlib import Path
from typing import Any

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.report.states import AT, NEW, REFUSED, state, trial, unchanged
from trialboot.cli.may_reboot import PAUSE, RESERVE_PATIENCE
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import LastBoardAnswer, PackageWait, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.timestamp import Timestamp
from trialboot.core.trial.queries.wait_reasons import WaitKind, WaitReason
from trialboot.host import records
from trialboot.records.request_records import REBOOT_INTENT

FIRST = "worker-1 tries it first"
AWAY = "org.trialboot1 Status: The name org.trialboot1 was not provided by any .service files"


class Daemon(Shell):
    """Answers no, or not at all, until a time."""

    def __init__(self, *, yes_after: float, says: str = FIRST, more: str = "") -> None:
        super().__init__(Path("/nowhere"))
        self.yes_after = yes_after
        self.says = says
        self.more = more
        self.questions = 0

    def _call(self, *_words: Any, **_options: Any) -> str:
        self.questions += 1
        waits = self.clock.seconds < self.yes_after
        if waits and self.says == AWAY:
            raise HostError(AWAY)
        armed = trial(Phase.ARMED, candidate=NEW)
        why = self.says if waits else ""
        against = tuple(filter(None, (self.more, why)))
        return json.dumps(
            state(armed, no_permission=why, at=self.host.timestamp(), against_reboot=against)
        )


@pytest.mark.parametrize("says", [FIRST, AWAY])
def test_wait_option_polls_until_reboot_is_allowed(says: str) -> None:
    daemon = Daemon(yes_after=95, says=says)
    assert daemon.run("may-reboot", "--wait", "1h") == 0
    assert (daemon.clock.seconds, daemon.questions) == (100, 1 + 100 / PAUSE)
    assert daemon.out.startswith("yes: ")
    assert daemon.err.count("waiting: ") == 1, "a reason is told once"
    assert says.removeprefix("org.trialboot1 Status: ") in daemon.err


@pytest.mark.parametrize(("says", "code"), [(FIRST, 3), (AWAY, 74)])
def test_wait_option_returns_last_answer_on_timeout(says: str, code: int) -> None:
    daemon = Daemon(yes_after=3600, says=says)
    assert daemon.run("may-reboot", "--wait", "1m") == code
    assert daemon.clock.seconds == 60
    assert daemon.out.startswith("no: a reboot would try no update" if code == 3 else "")


def test_without_wait_option_daemon_is_queried_once() -> None:
    daemon = Daemon(yes_after=5)
    assert daemon.run("may-reboot") == 3
    assert (daemon.clock.seconds, daemon.questions) == (0, 1)


def _waits(answer: BoardAnswer = BoardAnswer.WAIT, until: str = "", **more: Any) -> dict[str, Any]:
    """Return the state of a node with an update, and with this answer from the board."""
    permission = Permission(answer=answer, why=FIRST, until=Timestamp(until))
    asked = LastBoardAnswer(at=AT, fingerprint=NEW.boot_set.fingerprint, permission=permission)
    return state(trial(Phase.ARMED, candidate=NEW), asked=replace(asked, **more), is_member=True)


FAILED_PACKAGE = PackageWait("runc@2 has failed on w1", "runc", is_stopped=True)
KINDS_OF_NO = {
    "on trial": (state(trial(Phase.TRIAL, candidate=NEW)), 1, 4),
    "rolling back": (state(trial(Phase.CONDEMNED, candidate=NEW)), 1, 4),
    "stranded": (state(trial(Phase.STRANDED)), 1, 1),
    "another node goes first": (_waits(), 3, 3),
    "the update has failed": (_waits(BoardAnswer.FAILED), 3, 5),
    "a new package has failed": (_waits(package_wait=FAILED_PACKAGE), 3, 5),
    "it may have failed": (_waits(package_wait=replace(FAILED_PACKAGE, is_stopped=False)), 3, 3),
    "one that is not installed has failed": (_waits(upgrade_wait=FAILED_PACKAGE), 3, 3),
    "the update is refused here": (state(trial(Phase.STEADY, refused=REFUSED)), 3, 6),
    "a server waits for a day": (_waits(until="2999-01-01T00:00:00Z"), 3, 7),
    "that day is over": (_waits(until="2001-01-01T00:00:00Z"), 3, 3),
}


@pytest.mark.parametrize(("found", "plain", "detailed"), KINDS_OF_NO.values(), ids=KINDS_OF_NO)
def test_detailed_exit_code_says_whether_to_wait(
    tmp_path: Path, found: dict[str, Any], plain: int, detailed: int
) -> None:
    class Unchanging(Shell):
        def _call(self, *_words: Any, **_options: Any) -> str:
            return json.dumps(found)

    assert Unchanging(tmp_path).run("may-reboot", "--no-reserve") == plain
    assert Unchanging(tmp_path).run("may-reboot", "--no-reserve", "--detailed") == detailed


def test_unsafe_reboot_exits_1_even_while_waiting_for_fleet() -> None:
    daemon = Daemon(yes_after=5, more="a package run is under way (apt)")
    assert daemon.run("may-reboot") == 1


def test_invalid_wait_duration_is_a_usage_error() -> None:
    daemon = Daemon(yes_after=0)
    with pytest.raises(SystemExit) as ended:
        daemon.run("may-reboot", "--wait", "soon")
    assert (ended.value.code, daemon.questions) == (2, 0)
    assert "soon is not a duration" in daemon.err


# --- what the fleet says by now -----------------------------------------------------------------

OLD, TURN = (
    "2026-01-01T11:51:00Z",
    Permission(answer=BoardAnswer.GO, why="this node tries it first"),
)


class Board(Daemon):
    """Another node has begun to try the change; the daemon learns of it when it looks."""

    def __init__(self, asked_at: str) -> None:
        super().__init__(yes_after=0)
        self.asked_at = asked_at
        self.looks = 0

    def _call(self, *words: Any, **_options: Any) -> str:
        if words[3] == "LookAtBoard":
            self.looks += 1
            self.asked_at = "2026-01-01T12:00:00Z"
            return ""
        why = "" if self.asked_at == OLD else FIRST
        permission = replace(TURN, answer=BoardAnswer.WAIT, why=why) if why else TURN
        asked = LastBoardAnswer(
            at=self.asked_at, permission=permission, fingerprint=NEW.boot_set.fingerprint
        )
        armed = trial(Phase.ARMED, candidate=NEW)
        view = {"asked": asked, "is_member": True, "no_permission": why}
        return json.dumps(state(armed, against_reboot=(why,) if why else (), **view))


def test_stale_fleet_permission_triggers_a_new_board_poll() -> None:
    board = Board(OLD)
    assert (board.run("may-reboot"), board.looks) == (3, 1)
    just_now = Board("2026-01-01T11:59:30Z")
    assert (just_now.run("may-reboot"), just_now.looks) == (3, 0)


class ControlPlane(Shell):
    """The daemon of a node that may go, but must reserve its turn first."""

    def __init__(self, root: Path, *, reaches_board: bool) -> None:
        super().__init__(root)
        self.reaches_board = reaches_board
        go = Permission(answer=BoardAnswer.GO, why="this node tries it first")
        self.answer = LastBoardAnswer(
            at=self.host.timestamp(),
            permission=go,
            must_reserve=True,
            fingerprint=NEW.boot_set.fingerprint,
        )

    def _call(self, *words: Any, **_options: Any) -> str:
        if "LookAtBoard" in words and self.reaches_board and self.host.exists(REBOOT_INTENT):
            records.remove(self.host, REBOOT_INTENT)
            self.answer = replace(self.answer, reserved_at=self.host.timestamp())
        armed = trial(Phase.ARMED, candidate=NEW)
        return json.dumps(state(armed, asked=self.answer, is_member=True))


def test_may_reboot_makes_reservation_if_node_needs_one(tmp_path: Path) -> None:
    daemon = ControlPlane(tmp_path, reaches_board=True)
    assert daemon.run("may-reboot") == 0
    assert daemon.answer.reserved_at


def test_may_reboot_exits_1_if_reservation_fails(tmp_path: Path) -> None:
    daemon = ControlPlane(tmp_path, reaches_board=False)
    assert daemon.run("may-reboot") == 1
    assert daemon.clock.seconds == RESERVE_PATIENCE
    assert "could not be reserved" in daemon.out


def test_may_reboot_exits_3_while_node_waits_for_permission_to_roll_back(shell: Shell) -> None:
    wait = Permission(answer=BoardAnswer.WAIT, why="worker-1 is to be rebooted first")
    asked = LastBoardAnswer(at=shell.host.timestamp(), permission=wait, return_turn=wait)
    waiting = state(
        trial(Phase.STEADY),
        asked=asked,
        is_member=True,
        against_reboot=(WaitReason(WaitKind.TURN, wait.why),),
    )
    shell.daemon = waiting
    assert shell.run("may-reboot") == 3


@pytest.mark.parametrize(
    ("command", "was_missed", "reserves"),
    [
        ("may-reboot --no-reserve", True, False),
        ("kured sentinel", False, False),
        ("kured sentinel", True, True),
        ("kured sentinel --no-reserve", True, False),
        ("kured reserve", False, True),
    ],
)
def test_polled_questions_reserve_nothing(
    tmp_path: Path, command: str, *, was_missed: bool, reserves: bool
) -> None:
    daemon = ControlPlane(tmp_path, reaches_board=True)
    daemon.answer = replace(daemon.answer, was_missed=was_missed)
    assert (daemon.run(*command.split()), bool(daemon.answer.reserved_at)) == (0, reserves)


class IdleServer(Shell):
    """The daemon of a control plane node at rest. It has not polled in this boot."""

    waits = ""
    has_change = was_missed = False
    is_server = True
    trial = trial(Phase.STEADY)
    answer: LastBoardAnswer | None = None

    def _call(self, *words: Any, **_options: Any) -> str:
        if "LookAtBoard" in words:
            now, takes = self.host.timestamp(), self.host.exists(REBOOT_INTENT) and not self.waits
            self.answer = LastBoardAnswer(
                at=now,
                permission=TURN,
                control_plane=self.is_server,
                was_missed=self.was_missed,
                must_reserve=True,
                reserved_at=now if takes else "",
                quorum_waits=self.waits,
            )
        made = state(self.trial, asked=self.answer, is_member=True, next_boot=unchanged())
        made["next"]["boots_another"] = self.has_change
        return json.dumps(made)


def test_idle_server_waits_for_another_with_exit_code_3(tmp_path: Path) -> None:
    daemon = IdleServer(tmp_path)
    daemon.waits = "the control plane node s2 is not Ready"
    assert daemon.run("may-reboot", "--json") == 3
    assert json.loads(daemon.out) == {
        "format": 1,
        "answer": False,
        "reasons": [daemon.waits],
        "refusal": "turn",
        "holds": {"control_plane": daemon.waits},
        "drain_waits": [],
    }
    assert not daemon.host.exists(REBOOT_INTENT)
    daemon.waits = ""
    assert daemon.run("may-reboot", "--wait", "2m") == 0


def test_idle_server_stops_taking_the_turn_while_it_is_polled(tmp_path: Path) -> None:
    daemon, taken = IdleServer(tmp_path), []
    for pause in (0, 120, 120, 120, 120, 600):
        daemon.clock.sleep(pause)
        assert daemon.run("may-reboot") == 0
        taken.append(bool(daemon.answer and daemon.answer.reserved_at))
    assert taken == [True, True, True, False, False, True]


@pytest.mark.parametrize(
    ("has_change", "was_missed"), [(False, False), (True, False), (True, True)]
)
def test_polled_worker_reserves_twice_unless_its_trial_needs_more(
    tmp_path, has_change, was_missed
):
    daemon, taken = IdleServer(tmp_path), []
    daemon.is_server, daemon.has_change, daemon.was_missed = False, has_change, was_missed
    for pause in (0, 300, 3600, 86400):
        daemon.clock.sleep(pause)
        assert daemon.run("may-reboot") == 0
        taken.append(bool(daemon.answer.reserved_at))
    assert taken == [True, True, was_missed, True]


def test_server_reads_the_board_anew_after_ten_seconds(tmp_path: Path) -> None:
    daemon = IdleServer(tmp_path)
    assert daemon.run("may-reboot", "--no-reserve") == 0
    for waits, code in (("s2 is being rebooted", 3), ("", 0)):
        daemon.waits = waits
        daemon.clock.sleep(PAUSE)
        assert daemon.run("may-reboot") == code


def test_drained_server_takes_the_turn_as_soon_as_it_is_free(tmp_path: Path) -> None:
    daemon = IdleServer(tmp_path)
    daemon.waits, daemon.has_change = "s2 is being rebooted", True
    assert daemon.run("kured", "sentinel") == 1
    daemon.waits = ""
    assert daemon.run("kured", "reserve") == 0
    assert daemon.clock.seconds == PAUSE + 3


@pytest.mark.parametrize(("options", "polls"), [((), True), (("--no-reserve",), False)])
def test_server_with_an_update_reads_the_board_again_for_the_turn_of_servers(
    tmp_path: Path, options: tuple[str, ...], *, polls: bool
) -> None:
    daemon = IdleServer(tmp_path)
    daemon.trial, daemon.waits = trial(Phase.ARMED, candidate=NEW), "s2 is being rebooted"
    daemon._call("LookAtBoard")
    daemon.waits = ""
    daemon.clock.sleep(PAUSE)
    daemon.run("may-reboot", *options)
    assert bool(daemon.answer.quorum_waits) is not polls


class BesideBrokenNodes(Shell):
    """The daemon of a worker without an update. Others have broken since its last poll."""

    asked_at = OLD
    spacing = 0.0

    def _call(self, *words: Any, **_options: Any) -> str:
        if "LookAtBoard" in words:
            self.asked_at = self.host.timestamp()
        why = "" if self.asked_at == OLD else "the budget is in use by worker-1 (broken)"
        asked = LastBoardAnswer(
            at=self.asked_at, permission=TURN, reboot_waits=why, spacing=self.spacing
        )
        made = state(trial(Phase.STEADY), asked=asked, is_member=True, next_boot=unchanged())
        return json.dumps(made)


@pytest.mark.parametrize(
    ("command", "code"),
    [("may-reboot", 3), ("may-reboot --no-reserve", 3), ("kured reserve --reboot-required", 1)],
)
def test_worker_without_update_polls_and_waits_for_broken_nodes(
    tmp_path: Path, command: str, code: int
) -> None:
    daemon = BesideBrokenNodes(tmp_path)
    daemon.write("/run/reboot-required", "")
    assert daemon.run(*command.split()) == code
    assert "worker-1 (broken)" in daemon.out


@pytest.mark.parametrize(
    ("mode", "broken", "code"), [("armed", "", 3), ("armed", "no runc", 0), ("observe", "", 0)]
)
def test_healthy_worker_waits_for_the_api_server(
    shell: Shell, mode: str, broken: str, code: int
) -> None:
    away = LastBoardAnswer(
        at=shell.host.timestamp(), permission=Permission(answer=BoardAnswer.AWAY, why="down")
    )
    shell.daemon = state(
        trial(Phase.STEADY, broken=broken, pinned=mode == "armed"),
        asked=away,
        is_member=True,
        mode=mode,
        next_boot=unchanged(),
    )
    assert shell.run("may-reboot") == code


@pytest.mark.parametrize(("option", "code"), [((), 3), (("--no-reserve",), 0)])
def test_large_cluster_spaces_its_polls_unless_a_reboot_follows(
    tmp_path: Path, option: tuple[str, ...], code: int
) -> None:
    daemon = BesideBrokenNodes(tmp_path)
    daemon.spacing = 3600
    assert daemon.run("may-reboot", *option) == code
