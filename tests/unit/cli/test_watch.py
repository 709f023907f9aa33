"""Tests `status --watch`, and the progress of commands that take minutes."""

import re
import tempfile
from collections.abc import Sequence
from contextlib import redirect_stderr, redirect_stdout
from dataclasses import replace
from io import StringIO
from pathlib import Path

import pytest

from tests.unit.cli.shell import Shell
from tests.unit.report.states import (
    AT,
    GOOD,
    NEW,
    PROVEN,
    WAITING,
    WORSE,
    awaiting_baseline,
    next_boot,
    state,
    trial,
)
from tests.unit.screens.reader import Terminal, as_nobody
from trialboot.cli import commands
from trialboot.cli.terminal import open_progress_line
from trialboot.core.daemon_paths import SPOOL
from trialboot.core.status_enums import Phase
from trialboot.core.trial.state_types import Probation
from trialboot.report.state.verification_progress import (
    FILE,
    VerifyProgress,
    write_verification_progress,
)

ON_TRIAL = state(trial(Phase.TRIAL, running=NEW, candidate=NEW), verifying=True)
BLESSED = state(trial(Phase.STEADY, running=NEW, known_good=NEW.boot_set, judged=PROVEN))


@pytest.fixture
def node(shell: Shell) -> Shell:
    """Return a node whose trial ends after three seconds."""
    shell.knows(ON_TRIAL)
    write_verification_progress(
        shell.host, VerifyProgress(134, 600, {"links": ("fail", "eth0 is down")})
    )
    shell.becomes = [ON_TRIAL, ON_TRIAL, BLESSED]
    return shell


def test_watch_redraws_terminal_until_verdict(
    node: Shell, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setenv("TERM", "xterm")
    monkeypatch.setenv("NO_COLOR", "1")
    with redirect_stdout(Terminal()) as screen:
        assert commands.main(["status", "--watch"], node.host) == 0
    first, *frames = screen.getvalue().split("\x1b[H\x1b[J")
    assert [first, *(frame.partition(",")[0].partition("\n")[0] for frame in frames)] == [
        "",
        "FAILING: 6.1-new rolls back within 7:46",
        "FAILING: 6.1-new rolls back within 7:45",
        "FAILING: 6.1-new rolls back within 7:44",
        "OK: 6.1-new is sound",
    ]
    assert "--watch" not in screen.getvalue()


def test_watch_in_pipe_does_not_reprint_when_only_countdown_changes(node: Shell) -> None:
    assert node.run("status", "--watch") == 0
    assert (node.out.count("FAILING: "), node.out.count("OK: ")) == (1, 1)
    assert "\x1b" not in node.out


def test_watch_with_short_option_prints_only_final_state(node: Shell) -> None:
    assert node.run("status", "--watch", "--short", "--exit-code") == 0
    assert node.out == "steady: 6.1-new, sound\n"


def test_watch_waits_for_the_first_state_file(shell: Shell) -> None:
    shell.becomes = [BLESSED]
    assert shell.run("status", "--watch") == 0
    assert shell.out.startswith("WAITING: trialbootd is starting\n\nOK: ")


def test_watch_does_not_wait_for_a_dead_daemon(node: Shell) -> None:
    (node.root / "sys/fs/cgroup/system.slice").mkdir(parents=True)
    assert node.run("status", "--watch", "--exit-code") == 3
    assert node.out.startswith("NEEDS YOU: trialbootd does not run")
    assert "FAILING" not in node.out


def test_progress_file_in_old_format_is_ignored(node: Shell) -> None:
    node.write(FILE, "70 s of 600 s: passing, settling\n")
    assert node.run("status") == 0
    assert node.out.startswith("ON TRIAL: 6.1-new is being checked\n")


@pytest.mark.parametrize(
    ("stream", "shown"),
    [
        (Terminal(), "\r\x1b[K0:01  a\r\x1b[K0:02  a\r\x1b[K0:03  b\\x1b\r\x1b[K"),
        (StringIO(), "0:01  a\n0:03  b\\x1b\n"),
    ],
)
def test_progress_line_is_redrawn_on_terminal_but_appended_in_pipe(
    monkeypatch: pytest.MonkeyPatch, stream: StringIO, shown: str
) -> None:
    monkeypatch.setenv("TERM", "xterm")
    with redirect_stderr(stream), open_progress_line() as show:
        for clock, text in (("0:01", "a"), ("0:02", "a"), ("0:03", "b\x1b")):
            show(clock, text)
    assert stream.getvalue() == shown


UNKEPT = state(trial(Phase.STEADY, known_good=None, pinned=False, judged=PROVEN))


def test_watch_goes_on_until_the_first_known_good_is_kept(shell: Shell) -> None:
    shell.knows(UNKEPT)
    shell.becomes = [awaiting_baseline(replace(WAITING, judged=PROVEN)), BLESSED]
    assert shell.run("status", "--watch") == 0
    assert re.findall(r"(?m)^[A-Z]+(?=: )", shell.out) == ["WAITING", "WAITING", "OK"]


@pytest.mark.parametrize(("options", "seconds"), [((), 900), (("--short",), 0)])
def test_watch_ends_if_no_known_good_comes(
    shell: Shell, options: tuple[str, ...], seconds: int
) -> None:
    shell.knows(UNKEPT)
    began = shell.clock.monotonic()
    assert shell.run("status", "--watch", *options) == 0
    assert shell.clock.monotonic() - began == seconds


def test_next_waits_until_an_update_on_probation_is_armed(shell: Shell) -> None:
    ending = trial(Phase.STEADY, probation=Probation(blessed=GOOD, since=AT))
    shell.knows(state(ending, next_boot=next_boot(next_entry=NEW.entry, once_pending=True)))
    shell.becomes = [state(trial(Phase.ARMED, candidate=NEW))]
    assert shell.run("next") == 0
    assert shell.out.startswith("TRIAL: the next boot is 6.1-new, once, as a trial\n")


def test_status_names_the_unit_that_delays_the_daemon(tmp_path: Path) -> None:
    class Starting(Shell):
        def _run(self, argv: Sequence[str], **_: object) -> str:
            return "7\n" if argv[-1] in {"trialbootd.service", "k3s-agent.service"} else "\n"

    shell = Starting(tmp_path)
    (tmp_path / "sys/fs/cgroup/system.slice").mkdir(parents=True)
    assert shell.run("status") == 74
    assert shell.err.startswith("trialboot: trialbootd waits for k3s-agent.service, which has ")


def test_watch_waits_for_the_verdict_on_a_package_run(shell: Shell) -> None:
    due = {**BLESSED, "due_verdict": {"failing": []}}
    shell.knows(due)
    shell.becomes = [due, state(trial(Phase.STEADY, judged=WORSE))]
    assert shell.run("status", "--short", "--exit-code") == 0, "monitoring raises no alarm"
    assert shell.run("status", "--watch", "--short", "--exit-code") == 2


def test_watch_waits_a_minute_for_notes_that_the_daemon_has_not_read(shell: Shell) -> None:
    shell.knows(BLESSED)
    shell.write(f"{SPOOL}/1-end.ev", "")
    began = shell.clock.monotonic()
    assert shell.run("status", "--watch", "--short") == 0
    assert shell.clock.monotonic() - began == 60


def test_watch_works_for_a_user_who_may_not_see_the_notes() -> None:
    with tempfile.TemporaryDirectory() as name:  # only root may enter pytest's folders
        shell = Shell(Path(name))
        shell.knows(BLESSED)
        shell.write(f"{SPOOL}/1-end.ev", "")
        assert shell.run("status", "--short") == 0  # loads the modules, which only root may read
        Path(name).chmod(0o755)
        shell.host.path(SPOOL).parent.chmod(0o700)
        with as_nobody():
            assert shell.run("status", "--watch", "--short") == 0
