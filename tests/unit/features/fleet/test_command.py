"""trialboot fleet: it reads the state file, and says how old the answer is."""

import json
from dataclasses import replace

from tests.unit.cli.shell import Shell
from tests.unit.features.fleet.rules.samples import NEW as KERNEL
from tests.unit.report.states import NEW, state, trial
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.host import records
from trialboot.records import fleet_records

NOW = "2026-01-01T12:00:00Z"
FIRST = "worker-1 tries it first"
LAST_ANSWER = LastBoardAnswer(
    at="2026-01-01T11:56:00Z",
    permission=Permission(answer=BoardAnswer.WAIT, why=FIRST),
    fingerprint=NEW.boot_set.fingerprint,
    update=KERNEL,
)


def test_fleet_command_shows_last_answer_and_its_age(shell: Shell) -> None:
    armed = trial(Phase.ARMED, candidate=NEW)
    shell.knows(state(armed, asked=LAST_ANSWER, is_member=True, no_permission=FIRST))
    assert shell.run("fleet") == 0
    assert shell.out.startswith(f"WAITING: {FIRST}\n")
    assert "  asked      4 minutes ago\n" in shell.out
    assert [call[-1] for call in shell.calls] == ["LookAtBoard"]


def test_fleet_command_rereads_board_even_if_last_answer_is_fresh(shell: Shell) -> None:
    armed = trial(Phase.ARMED, candidate=NEW)
    go = Permission(answer=BoardAnswer.GO, why="this node tries it first")
    shell.knows(state(armed, asked=replace(LAST_ANSWER, at="2026-01-01T11:59:50Z", permission=go)))
    shell.becomes = [state(armed, asked=replace(LAST_ANSWER, at=NOW), no_permission=FIRST)]
    assert shell.run("fleet") == 0
    assert FIRST in shell.out
    assert shell.clock.seconds < 1


def test_fleet_command_detects_newly_created_board(shell: Shell) -> None:
    steady, asked = trial(Phase.STEADY), replace(LAST_ANSWER, at=NOW, fingerprint=None)
    shell.knows(state(steady))
    records.save(
        shell.host, fleet_records.LAST_ANSWER, asked
    )  # the daemon has not published it yet
    shell.becomes = [state(steady), state(steady, asked=asked, is_member=True)]
    assert shell.run("fleet", "--json") == 0
    assert json.loads(shell.out)["fleet"]["at"] == NOW


def test_fleet_command_returns_immediately_if_there_is_no_board(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY)))
    off = LastBoardAnswer(at=NOW, permission=Permission(answer=BoardAnswer.OFF, why="no board"))
    records.save(shell.host, fleet_records.LAST_ANSWER, off)
    assert shell.run("fleet") == 0
    assert (shell.asked, shell.clock.seconds) == (["LookAtBoard"], 0)


def test_fleet_json_has_phase_boot_sets_and_board_answer(shell: Shell) -> None:
    made = state(
        trial(Phase.ARMED, candidate=NEW), asked=LAST_ANSWER, is_member=True, no_permission=FIRST
    )
    shell.knows(made)
    assert shell.run("fleet", "--json") == 0
    found = json.loads(shell.out)
    assert (found.pop("format"), found.pop("held_back")) == (1, FIRST)
    assert found == {key: made[key] for key in ("phase", "known_good", "candidate", "fleet")}


def test_fleet_command_shows_configured_fleetlock_server(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY)))
    shell.configure('[fleet]\nlock = "https://locks.example.com"\n')
    assert shell.run("fleet") == 0
    assert shell.out == (
        "FLEETLOCK: each reboot that tries an update asks https://locks.example.com\n"
    )


def test_fleet_command_works_with_invalid_configuration(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY)))
    shell.configure("[fleet\n")
    assert shell.run("fleet") == 0
    assert shell.out.startswith("NO BOARD")
