"""hold, release, roll-back and bless: what they say, what they ask, and what they call."""

from argparse import ArgumentTypeError
from datetime import datetime, timezone
from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.core.trial.samples import GOOD, NEW, OTHER, SOUND, UNSURE
from tests.unit.report.states import WISH, state, trial
from trialboot.cli.arguments import parse_hold_end as parse_end
from trialboot.cli.operator_requests import hold_end_timestamp
from trialboot.core.basic_host_facts import BootId
from trialboot.core.errors import HostError
from trialboot.core.rollout.board import LastBoardAnswer, Permission
from trialboot.core.status_enums import BoardAnswer, Phase
from trialboot.core.trial.events import Held
from trialboot.core.trial.state_types import Hold
from trialboot.core.verdict import Verdict
from trialboot.daemon.operator_requests import convert_request_to_event
from trialboot.host.host import Host
from trialboot.records.node_object_records import DeliveredNodeState

NOW = datetime(2026, 12, 21, 13, 0, 0, tzinfo=timezone.utc)
HOST = Host(root=Path("/nowhere"), now=lambda: NOW)


def test_confirmation_needs_yes_option_if_there_is_no_terminal(shell: Shell) -> None:
    assert shell.run("hold", "freeze") == 74
    assert shell.asked == []
    assert shell.err == (
        "No update will be tried on this host until «trialboot release»; it boots what it boots "
        "now.\ntrialboot: nothing was done; --yes skips the question\n"
    )


def test_operator_commands_pass_reason_to_daemon(shell: Shell) -> None:
    shell.knows(state(trial(Phase.TRIAL, running=NEW, candidate=NEW, judged=UNSURE)))
    assert shell.run("hold", "--yes", "freeze", "until", "Monday") == 0
    assert shell.run("release", "--yes") == 0
    assert shell.run("roll-back", "--yes", "DNS is slow") == 0
    assert shell.run("bless", "--yes", "I looked") == 0
    assert [words[3:] for words in shell.calls] == [
        ("Hold", "freeze until Monday", ""),
        ("Release",),
        ("RollBack", "DNS is slow"),
        ("Bless", "I looked"),
    ]


def test_reason_is_escaped_and_truncated_to_one_line(shell: Shell) -> None:
    """The bus takes no text that is not UTF-8, and the daemon has 64 MB."""
    assert shell.run("hold", "--yes", "caf\udce9\nis", "closed" * 500_000) == 0
    (call,) = shell.calls
    assert call[4].startswith(r"caf\xe9 is closedclosed")
    assert len(call[4]) < 1100
    hold = convert_request_to_event(
        ("hold", "x" * 2_000_000, ""), "2026-12-21T13:00:00Z", BootId("b")
    )
    assert isinstance(hold, Held)
    assert len(hold.why) < 1100


@pytest.mark.parametrize(
    ("phase", "said"),
    [
        (Phase.TRIAL, "6.1-new will count as failed, and this host reboots into 6.1-good now."),
        (Phase.STEADY, "6.1-new will count as failed, and this host reboots into 6.1-other now."),
    ],
)
def test_roll_back_prompt_names_target_kernel(shell: Shell, phase: Phase, said: str) -> None:
    known = trial(phase, running=NEW, known_good=GOOD.boot_set, previous=OTHER.boot_set)
    shell.knows(state(known))
    assert shell.run("roll-back", "slow") == 74
    assert shell.err.startswith(f"{said}\ntrialboot: nothing was done")


@pytest.mark.parametrize(("phase", "has_turn"), [(Phase.STEADY, False), (Phase.TRIAL, True)])
@pytest.mark.parametrize(("options", "code"), [([], 74), (["--yes"], 0)])
def test_roll_back_warns_of_pods_and_quorum_and_stops_no_program(
    shell: Shell, phase: Phase, options: list[str], code: int, *, has_turn: bool
) -> None:
    asked = LastBoardAnswer(
        at="",
        permission=Permission(answer=BoardAnswer.GO, why=""),
        control_plane=True,
        quorum_waits="the control plane node cp2 is not Ready",
        storage_waits="volume pvc-1 needs this node's replica",
    )
    known = trial(phase, running=NEW, known_good=GOOD.boot_set, previous=OTHER.boot_set)
    node = DeliveredNodeState(desired=WISH, cordoned=False, foreign=False)
    shell.knows(state(known, delivered=node, is_member=True, asked=asked))
    assert shell.run("roll-back", *options, "slow") == code
    assert [words[3] for words in shell.calls] == ["RollBack"] * len(options)
    assert "WARNING: trialboot does not drain this node" in shell.err
    assert ("WARNING: a rollback takes no turn" in shell.err) != has_turn
    assert f"WARNING: {asked.quorum_waits}.\nWARNING: {asked.storage_waits}.\n" in shell.err


@pytest.mark.parametrize(
    ("judged", "told"), [(SOUND, "its verdict is sound"), (None, "it has no verdict yet")]
)
def test_bless_prompt_shows_current_verdict(
    shell: Shell, judged: Verdict | None, told: str
) -> None:
    shell.knows(state(trial(Phase.TRIAL, running=NEW, judged=judged)))
    assert shell.run("bless", "I looked") == 74
    assert shell.err.startswith(f"6.1-new will be the known-good by your decision; {told}.\n")


@pytest.mark.parametrize("yes", [["--yes"], []])
@pytest.mark.parametrize("command", ["hold", "release", "go-alone", "roll-back", "bless"])
def test_command_refused_by_daemon_prints_only_the_refusal(
    shell: Shell, command: str, yes: list[str]
) -> None:
    shell.knows(state(trial(Phase.ARMED, candidate=NEW)))
    shell.refuses = "what runs is not known yet: try again in a moment"
    reason = [] if command == "release" else ["I looked"]
    assert shell.run(command, *yes, *reason) == 74
    assert shell.err == f"trialboot: {shell.refuses}\n"
    assert shell.calls == []


@pytest.mark.parametrize(
    ("text", "end"),
    [
        ("2d", "2026-12-23T13:00:00Z"),
        ("1h30m", "2026-12-21T14:30:00Z"),
        ("1m90s", "2026-12-21T13:02:30Z"),
        ("2026-12-24T06:00:00+01:00", "2026-12-24T05:00:00Z"),
        ("2026-12-24T06:00:00Z", "2026-12-24T06:00:00Z"),
    ],
)
def test_hold_until_option_accepts_duration_or_timestamp(text: str, end: str) -> None:
    assert hold_end_timestamp(HOST, parse_end(text)) == end


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("soon", "neither a duration"),
        ("2d later", "neither a duration"),
        ("0m", "neither a duration"),
        ("2026-12-01T00:00:00Z", "has passed"),
    ],
)
def test_hold_until_option_rejects_invalid_or_past_time(text: str, why: str) -> None:
    with pytest.raises((HostError, ArgumentTypeError), match=why):
        hold_end_timestamp(HOST, parse_end(text))


def test_invalid_hold_end_time_fails_before_calling_daemon(shell: Shell) -> None:
    with pytest.raises(SystemExit) as left:
        shell.run("hold", "--until", "soon", "--yes", "freeze")
    assert left.value.code == 2
    assert "--until: «soon» is neither" in shell.err
    assert shell.run("hold", "--until", "2020-01-01T00:00", "--yes", "freeze") == 74
    assert "--until: 2020-01-01T00:00 has passed" in shell.err
    assert shell.run("hold", "--until", "9999-12-31T23:59-05:00", "--yes", "freeze") == 74
    assert "--until: the time is out of range" in shell.err
    assert shell.calls == []


@pytest.mark.parametrize(
    ("until", "ends"),
    [("", ""), ("2027-01-04T08:00:00Z", "until 01-04 08:00 UTC: ")],
)
def test_status_shows_hold_reason_and_end_time(shell: Shell, until: str, ends: str) -> None:
    held = Hold(at="", why="holidays", until=until)
    shell.knows(state(trial(Phase.STEADY, running=GOOD, hold=held)))
    assert shell.run("status") == 0
    assert f"  hold        {ends}holidays\n" in shell.out


def test_go_alone_prompt_shows_why_fleet_denied_permission(shell: Shell) -> None:
    armed = trial(Phase.ARMED, candidate=NEW)
    shell.knows(state(armed, no_permission="it failed on worker-1", is_member=True))
    assert shell.run("go-alone", "--yes", "a fix", "in a hurry") == 0
    assert shell.err.startswith(
        "The next reboot will try 6.1-new on this host, although it failed on worker-1.\n"
    )
    assert [words[3:] for words in shell.calls] == [("GoAlone", "a fix in a hurry")]


def test_go_alone_fails_without_a_pending_change(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY)))
    assert shell.run("go-alone", "--yes", "now") == 74
    assert "there is nothing to try" in shell.err
    assert shell.calls == []
