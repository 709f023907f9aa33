"""The command line: data on stdout, words on stderr, codes that scripts can rely on."""

import argparse
import inspect
import json
from collections.abc import Callable
from dataclasses import replace
from importlib import import_module
from itertools import chain
from pathlib import Path
from typing import Any, Final

import pytest

import trialboot.cli
from tests.host.conftest import run_inside
from tests.unit.boot_hosts import controlled_fedora, controlled_systemd_boot
from tests.unit.cli.shell import BUS, Shell
from tests.unit.core.checks.samples import baseline
from tests.unit.features.fleet.rules.nodes import CRASHED
from tests.unit.report.states import (
    NEW,
    PROVEN,
    REFUSED,
    condemned,
    next_boot,
    state,
    told,
    trial,
    unchanged,
)
from tests.unit.workers.debian_host import NEW as NEW_RELEASE
from tests.unit.workers.debian_host import OLD as OLD_RELEASE
from tests.unit.workers.debian_host import debian
from trialboot import __version__
from trialboot.cli import commands as cli
from trialboot.cli import commands_without_daemon
from trialboot.core.errors import HostError
from trialboot.core.status_enums import ChangeArea, Outcome, Phase
from trialboot.core.trial.state import Trial
from trialboot.core.update.next_boot_change import Change
from trialboot.host import records
from trialboot.records.baseline_records import BASELINES
from trialboot.records.cluster_view_records import REACHED
from trialboot.report.layout.screen_layout import TerminalStyle, render_blocks
from trialboot.report.screens.next_screen import build_next_boot_screen
from trialboot.report.screens.status_screen import build_status_screen
from trialboot.report.screens.why_screen import build_why_screen
from trialboot.verification.proof import load_reached_targets

# --- reading ------------------------------------------------------------------------------------


@pytest.mark.parametrize("command", ["status", "next", "why"])
@pytest.mark.parametrize("option", [[], ["--json"]])
def test_missing_state_file_exits_74_with_hint(
    shell: Shell, command: str, option: list[str]
) -> None:
    assert shell.run(command, *option) == 74
    assert shell.out == ""
    assert shell.err == (
        "trialboot: /run/trialboot/state.json: No such file or directory; "
        "trialbootd writes it soon after its start («systemctl status trialbootd»)\n"
    )


@pytest.mark.parametrize(("command", "code"), [("status", 3), ("next", 2)], ids=["status", "next"])
def test_exit_code_option_reports_unknown_if_state_file_is_missing(
    shell: Shell, command: str, code: int
) -> None:
    assert shell.run(command, "--exit-code") == code
    assert shell.out.startswith("not known: /run/trialboot/state.json: ")
    assert shell.err == ""
    assert shell.run(command, "--exit-code", "--json") == code
    assert shell.out == ""


@pytest.mark.parametrize(
    ("command", "screen"),
    [
        ("status", build_status_screen),
        ("next", build_next_boot_screen),
        ("why", build_why_screen),
    ],
)
def test_read_only_commands_print_output_without_dbus_calls(
    shell: Shell, command: str, screen: Any
) -> None:
    made = state(trial(Phase.ARMED, candidate=NEW))
    shell.knows(made)
    assert shell.run(command) == 0
    assert shell.out.splitlines() == render_blocks(screen(made).to_blocks(), TerminalStyle())
    assert (shell.err, shell.calls) == ("", [])


def test_status_shows_no_verification_in_progress_if_daemon_is_stopped(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY, judged=PROVEN), verifying=True))
    assert shell.run("status") == 0
    assert "sound: 1 check passed; checking again\n" in shell.out
    (shell.root / "sys/fs/cgroup/system.slice").mkdir(parents=True)
    assert shell.run("status") == 0
    assert "sound: 1 check passed\n" in shell.out


def test_status_short_and_exit_code_options_reflect_state(shell: Shell) -> None:
    shell.knows(state(trial(Phase.RECOVERED, judged=PROVEN, condemned=condemned("r"))))
    assert shell.run("status", "--short") == 0
    assert shell.out == "recovered: 6.1-good, sound; 6.1-new has failed\n"
    assert shell.run("status", "--exit-code") == 1
    (shell.root / "sys/fs/cgroup/system.slice").mkdir(parents=True)
    assert shell.run("status", "--short", "--exit-code") == 3
    assert shell.out.startswith("trialbootd does not run: this is ")


@pytest.mark.parametrize(
    ("command", "keys"),
    [
        ("status", set(state(trial(Phase.STEADY)))),
        ("next", {"format", "phase", "refused", "next"}),
        ("why", {*state(trial(Phase.STEADY)), "failure"}),
    ],
)
def test_json_output_is_single_object_with_format_version(
    shell: Shell, command: str, keys: set[str]
) -> None:
    made = state(trial(Phase.RECOVERED, condemned=condemned("r"), story=told("«é»")))
    shell.knows(made)
    assert shell.run(command, "--json") == 0
    found = json.loads(shell.out)
    assert set(found) == keys
    assert found["format"] == 1
    made["failure"] = made["condemned"][0]
    assert {key: made[key] for key in keys} == found


@pytest.mark.parametrize(
    ("rows", "option", "code"),
    [
        ((), [], 0),
        ((), ["--exit-code"], 0),
        (("a",), [], 0),
        (("a",), ["--exit-code"], 1),
        (("a", "b"), ["--exit-code", "--json"], 1),
    ],
)
def test_next_command_exits_1_on_changes_only_with_exit_code_option(
    shell: Shell, rows: tuple[str, ...], option: list[str], code: int
) -> None:
    changes = tuple(Change(area=ChangeArea.INITRD, subject=s, before="a", after="b") for s in rows)
    phase = Phase.ARMED if changes else Phase.STEADY
    shell.knows(state(trial(phase), next_boot=next_boot(changes=changes)))
    assert shell.run("next", *option) == code


# --- verdicts -----------------------------------------------------------------------------------


def test_each_verdict_has_its_own_exit_code() -> None:
    assert dict(commands_without_daemon.OUTCOME_CODES) == {
        Outcome.SOUND: 0,
        Outcome.WORSE: 1,
        Outcome.UNSURE: 2,
    }


AT_ONCE: Final = "[verify]\ndeadline_seconds = 0\nminimum_settle_seconds = 0\n"


@pytest.mark.host
def test_verify_json_prints_verdict_and_writes_no_state(shell: Shell) -> None:
    shell.configure(AT_ONCE)
    for name in ("proc", "sys"):
        (shell.root / name).symlink_to(f"/{name}")
    code, out = run_inside(lambda: (shell.run("verify", "--json"), shell.out))
    found = json.loads(out)
    # A namespace of its own has no default route: nothing can be told.
    assert (code, found["verdict"]["outcome"], found["format"]) == (2, "unsure", 1)
    assert '"is"' not in out
    assert not (shell.root / "var").exists(), "a look by hand leaves nothing behind"


@pytest.mark.host
def test_run_command_with_once_option_leaves_host_unchanged(shell: Shell) -> None:
    host = debian(shell.root)
    shell.configure(AT_ONCE)
    before = contents(shell.root / "boot")
    code, out = run_inside(lambda: (shell.main(host.host, "run", "--once"), shell.out))
    assert code == 0
    lines = out.splitlines()
    assert lines[0] == "NO CHANGE: the next boot is the same as this boot, as far as can be seen"
    assert "verdict on this boot:" in lines
    assert contents(shell.root / "boot") == before
    assert not (shell.root / "var/lib/trialboot").exists()
    assert not any(words[3] == "Reboot" for words in host.called)


def contents(folder: Path) -> dict[Path, bytes]:
    return {path: path.read_bytes() for path in folder.rglob("*") if path.is_file()}


@pytest.mark.host
def test_run_command_reports_if_running_kernel_cannot_be_read(shell: Shell) -> None:
    host = debian(shell.root)
    (shell.root / "proc/version").unlink()
    shell.configure(AT_ONCE)
    code, out, err = run_inside(
        lambda: (shell.main(host.host, "run", "--once"), shell.out, shell.err)
    )
    assert code == 0
    assert "what the next boot changes is not known: the running kernel cannot be read" in err
    assert "UNKNOWN: the next boot is not known" in out


def test_next_command_with_now_option_reads_host_without_saving_state(shell: Shell) -> None:
    host = debian(shell.root)
    assert shell.main(host.host, "next", "--now", "--exit-code") == 0
    assert shell.out.startswith("NO CHANGE: the next boot is the same as this boot, as far as")
    assert not (shell.root / "var/lib/trialboot").exists()
    host.install_kernel(NEW_RELEASE, "bnx2")
    host.menu(NEW_RELEASE)
    host.boots(OLD_RELEASE, started=0)
    assert shell.main(host.host, "next", "--now", "--exit-code") == 1
    assert "has never booted with its present files" in shell.out
    host.menu(OLD_RELEASE)
    assert shell.main(host.host, "next", "--now", "--exit-code") == 2
    assert "has changed since this boot" in shell.out


# --- may it be rebooted -------------------------------------------------------------------------


def test_may_reboot_exit_code_shows_whether_reboot_is_safe(shell: Shell) -> None:
    shell.daemon = state(trial(Phase.STEADY), next_boot=unchanged())
    assert shell.run("may-reboot") == 0
    assert shell.out == "yes: nothing speaks against a reboot\n"
    shell.daemon = state(trial(Phase.TRIAL), against_reboot=("this boot is on trial",))
    assert shell.run("may-reboot") == 1
    assert shell.out.startswith("no:\n  this boot is on trial\nto do: nothing: a trial that fails")
    assert shell.run("may-reboot", "--json") == 1
    found = json.loads(shell.out)
    assert found == {
        "format": 1,
        "answer": False,
        "reasons": ["this boot is on trial"],
        "refusal": "other",
        "holds": {"next_boot": "this boot is on trial"},
        "drain_waits": [],
    }


def test_may_reboot_fails_if_daemon_is_down_even_with_state_file(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY)))
    shell.broken = HostError("org.trialboot1 Status: nobody has the name")
    assert shell.run("may-reboot") == 74
    assert "whether a reboot is safe is not known" in shell.err


def test_allow_command_overrides_objection_but_not_obstacle(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY)))
    assert shell.run("allow") == 74
    assert "nothing to allow" in shell.err
    shell.knows(state(trial(Phase.STEADY, refused=replace(REFUSED, obstacles=("no one-shot",)))))
    assert shell.run("allow") == 74
    assert "cannot try it, whatever is allowed: no one-shot" in shell.err
    shell.knows(state(trial(Phase.STEADY, refused=REFUSED)))
    assert shell.run("allow") == 0
    assert shell.calls == [(*BUS, "Allow")]


# --- acting -------------------------------------------------------------------------------------


@pytest.mark.parametrize("make", [controlled_fedora, controlled_systemd_boot])
def test_arm_works_on_grub_bls_and_systemd_boot_hosts(
    shell: Shell, make: Callable[[Path], object]
) -> None:
    make(shell.root)
    assert shell.run("arm") == 0
    assert 'mode = "armed"' in shell.file.read_text()


COMMENTED: Final = """\
# my own words
mode = "observe"

# more of them
[verify]
units = ["kubelet.service"]  # and here
"""


@pytest.mark.parametrize(
    ("text", "armed"),
    [
        (None, 'mode = "armed"\n'),
        (COMMENTED, COMMENTED.replace("observe", "armed")),
        # A missing line comes above the first section.
        ('# mode = "armed" arms\n[node]\n', 'mode = "armed"\n# mode = "armed" arms\n[node]\n'),
        ('  mode = "observe"\n', '  mode = "armed"\n'),
        ("mode='observe' # for now\n", 'mode="armed" # for now\n'),
        ('mode = "ARMED" # no such word', 'mode = "armed" # no such word'),
        ("mode = true\n[node]\n", 'mode = "armed"\n[node]\n'),
    ],
)
def test_arm_changes_only_the_mode_line_in_config(
    node: Shell, text: str | None, armed: str
) -> None:
    if text is not None:
        node.configure(text)
    assert node.run("arm") == 0
    assert node.file.read_text() == armed
    assert node.file.stat().st_mode & 0o777 == 0o644
    assert node.run("disarm") == 0
    assert node.file.read_text() == armed.replace('"armed"', '"observe"', 1)


@pytest.mark.parametrize("command", ["arm", "disarm"])
def test_arm_and_disarm_trigger_daemon_config_reload(node: Shell, command: str) -> None:
    assert node.run(command) == 0
    assert node.asked == ["Reload"]
    assert node.out == ""
    assert node.err.startswith("WAITING: this host is armed" if command == "arm" else "disarmed: ")


@pytest.mark.parametrize(
    ("text", "told_why"),
    [
        ('moed = "armed"\n', "unknown key: moed"),
        ("[verify]\nunits = 3\n", "verify.units must be a list of names"),
        ("[verify\n", "Expected"),
        ('[verify]\nsettle_seconds = 1\nmode = "observe"\n', "unknown key: verify.mode"),
    ],
)
def test_arm_rejects_invalid_config_without_writing(node: Shell, text: str, told_why: str) -> None:
    node.configure(text)
    assert node.run("arm") == 78
    assert told_why in node.err
    assert (node.file.read_text(), node.asked) == (text, [])


def test_arm_reports_path_of_unwritable_config(node: Shell) -> None:
    (node.root / "etc/trialboot").write_text("not a folder")
    assert node.run("arm") == 74
    assert node.err.endswith("trialboot.toml: File exists\n")
    assert node.asked == []


@pytest.mark.parametrize("port", ["99999", "-1", "x", "1" * 5000])
def test_invalid_port_is_rejected(shell: Shell, port: str) -> None:
    with pytest.raises(SystemExit):
        shell.run("run", f"--port={port}")
    assert "is not a port from 0 to 65535" in shell.err


@pytest.mark.parametrize(
    ("made", "said"),
    [
        (
            trial(Phase.RECOVERED, condemned=condemned("r")),
            "may be tried again: 6.1-new, which has failed here: r\n",
        ),
        (
            Trial(report_only="not JSON"),
            "trialboot starts afresh on this host; «trialboot status» shows",
        ),
        (CRASHED, "the crashes and resets on probation no longer count\n"),
        (trial(Phase.STEADY), "nothing has failed here: there is nothing to retry\n"),
    ],
)
def test_retry_prints_summary_of_cleared_failures(shell: Shell, made: Trial, said: str) -> None:
    shell.daemon = state(made)
    assert shell.run("retry") == 0
    assert shell.asked == ["Retry"]
    assert shell.out == ""
    assert shell.err.startswith(said)


def test_daemon_refusal_prints_one_line_and_exits_74(shell: Shell) -> None:
    shell.knows(state(trial(Phase.STEADY, refused=REFUSED)))
    shell.broken = HostError("org.trialboot1 Allow: only root may")
    assert shell.run("allow") == 74
    assert shell.err == "trialboot: only root may\n"


def test_keyboard_interrupt_exits_130(shell: Shell) -> None:
    shell.broken = KeyboardInterrupt()
    assert shell.run("retry") == 130


# --- words --------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    "command", [*chain(*cli.GROUPS.values())], ids=lambda command: command.name
)
def test_command_handler_parameters_match_cli_options(command: Any) -> None:
    module, _, name = command.function.rpartition(".")
    function = getattr(import_module(f"trialboot.{module}"), name)
    parser = argparse.ArgumentParser(add_help=False)
    for add in command.options:
        add(parser)
    wanted = set(inspect.signature(function).parameters) - {"host", "environment"}
    assert wanted == {action.dest for action in parser._actions}


@pytest.mark.parametrize("argv", [["explode"], ["status", "--colour"]])
def test_invalid_command_line_prints_usage_on_stderr(shell: Shell, argv: list[str]) -> None:
    with pytest.raises(SystemExit) as left:
        shell.run(*argv)
    assert left.value.code == 2
    assert (shell.out, shell.err.startswith("usage: trialboot")) == ("", True)


def test_control_characters_in_unknown_argument_are_escaped(shell: Shell) -> None:
    with pytest.raises(SystemExit):
        shell.run("status", "--\x1b[2J\udce9")
    assert r"unrecognized arguments: --\x1b[2J\xe9" in shell.err


def test_version_option_prints_package_version(shell: Shell) -> None:
    with pytest.raises(SystemExit) as left:
        shell.run("--version")
    assert (left.value.code, shell.out) == (0, f"trialboot {__version__}\n")


def test_unhandled_exception_exits_70(
    monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    def fail() -> int:
        raise ZeroDivisionError("a\x1b[31m token=b")

    monkeypatch.setattr(cli, "main", fail)
    assert trialboot.cli.main() == 70
    assert capsys.readouterr().err.splitlines()[-1] == r"ZeroDivisionError: a\x1b[31m token=***"


def test_forgetting_the_baseline_also_forgets_which_targets_were_reached(shell: Shell) -> None:
    records.save(shell.host, BASELINES, (baseline(),))
    records.save(shell.host, REACHED, ("gateway",))
    assert shell.run("contract", "--forget") == 0
    assert load_reached_targets(shell.host) == ()
