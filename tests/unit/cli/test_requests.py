"""hold, release, roll-back and bless: what they say, what they ask, and what they call."""

from argparse import ArgumentTypeError
from datetime import datetime, timezone
from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.core.trial.samples import GOOD, NEW, OTHER, SOUND, UNSURE
from tests.unit.report.states import state, trial
from trialboot.cli.arguments import end as parse_end
from trialboot.cli.requests import end_of
from trialboot.core.errors import HostError
from trialboot.core.facts import BootId
from trialboot.core.trial.events import Held
from trialboot.core.trial.values import Hold
from trialboot.core.verify.verdict import Verdict
from trialboot.core.words import Phase
from trialboot.daemon.requests import event_of
from trialboot.host.door import Host

NOW = datetime(2026, 12, 21, 13, 0, 0, tzinfo=timezone.utc)
HOST = Host(root=Path("/nowhere"), now=lambda: NOW)


def test_without_a_terminal_nothing_is_done_unless_yes_is_said(shell: Shell) -> None:
    assert shell.run("hold", "freeze") == 74
    assert shell.asked == []
    assert shell.err == (
        "No change will be tried on this host until «trialboot release»; it boots what it boots "
        "now.\ntrialboot: nothing was done; --yes skips the question\n"
    )


def test_each_word_reaches_the_daemon_with_its_reason(shell: Shell) -> None:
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


def test_any_reason_reaches_the_daemon_as_one_short_line(shell: Shell) -> None:
    """The bus takes no text that is not UTF-8, and the daemon has 64 MB."""
    assert shell.run("hold", "--yes", "caf\udce9\nis", "closed" * 500_000) == 0
    (call,) = shell.calls
    assert call[4].startswith(r"caf\xe9 is closedclosed")
    assert len(call[4]) < 1100
    hold = event_of(("hold", "x" * 2_000_000, ""), "2026-12-21T13:00:00Z", BootId("b"))
    assert isinstance(hold, Held)
    assert len(hold.why) < 1100


@pytest.mark.parametrize(
    ("phase", "said"),
    [
        (Phase.TRIAL, "6.1-new will count as failed, and this host reboots into 6.1-good now."),
        (Phase.STEADY, "6.1-new will count as failed, and this host reboots into 6.1-other now."),
    ],
)
def test_a_rollback_says_where_it_leads(shell: Shell, phase: Phase, said: str) -> None:
    known = trial(phase, running=NEW, known_good=GOOD.boot_set, previous=OTHER.boot_set)
    shell.knows(state(known))
    assert shell.run("roll-back", "slow") == 74
    assert shell.err.startswith(f"{said}\n")


@pytest.mark.parametrize(
    ("judged", "told"), [(SOUND, "its verdict is sound"), (None, "it has no verdict yet")]
)
def test_a_blessing_says_what_the_verdict_was(
    shell: Shell, judged: Verdict | None, told: str
) -> None:
    shell.knows(state(trial(Phase.TRIAL, running=NEW, judged=judged)))
    assert shell.run("bless", "I looked") == 74
    assert shell.err.startswith(f"6.1-new will be the known-good by your decision; {told}.\n")


@pytest.mark.parametrize("yes", [["--yes"], []])
@pytest.mark.parametrize("command", ["hold", "release", "go-alone", "roll-back", "bless"])
def test_a_refused_command_tells_the_refusal_alone(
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
def test_the_end_of_a_hold_is_a_duration_or_a_time(text: str, end: str) -> None:
    assert end_of(HOST, parse_end(text)) == end


@pytest.mark.parametrize(
    ("text", "why"),
    [
        ("soon", "neither a duration"),
        ("2d later", "neither a duration"),
        ("0m", "neither a duration"),
        ("2026-12-01T00:00:00Z", "has passed"),
    ],
)
def test_any_other_end_is_refused(text: str, why: str) -> None:
    with pytest.raises((HostError, ArgumentTypeError), match=why):
        end_of(HOST, parse_end(text))


def test_a_wrong_end_is_told_before_anything_is_done(shell: Shell) -> None:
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
def test_a_hold_is_told_by_status(shell: Shell, until: str, ends: str) -> None:
    held = Hold(at="", why="holidays", until=until)
    shell.knows(state(trial(Phase.STEADY, running=GOOD, hold=held)))
    assert shell.run("status") == 0
    assert f"  hold        {ends}holidays\n" in shell.out


def test_who_lets_a_node_go_alone_reads_what_speaks_against_it(shell: Shell) -> None:
    armed = trial(Phase.ARMED, candidate=NEW)
    shell.knows(state(armed, no_permission="it failed on worker-1", is_member=True))
    assert shell.run("go-alone", "--yes", "a fix", "in a hurry") == 0
    assert shell.err.startswith(
        "The next reboot will try 6.1-new on this host, although it failed on worker-1.\n"
    )
    assert [words[3:] for words in shell.calls] == [("GoAlone", "a fix in a hurry")]


def test_without_a_change_nothing_goes_alone(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY)))
    assert shell.run("go-alone", "--yes", "now") == 74
    assert "there is nothing to try" in shell.err
    assert shell.calls == []
