"""Screens, report and metrics tell the same story of one node."""

import io
from pathlib import Path

import pytest

from tests.unit.core.trial.faults import worse_by
from tests.unit.core.trial.incident import worse
from tests.unit.scenarios.node import NEW, OLD
from tests.unit.screens.life import BEGIN, Life
from tests.unit.screens.reader import as_nobody
from tests.unit.screens.steady_nodes import observed_update, rolled_back, steady_with_a_known_good
from tests.unit.screens.transcripts import run
from tests.unit.screens.verdicts import SOUND
from trialboot.cli import commands_without_daemon, doctor, drill, rehearse  # noqa: F401  nobody may not load them
from trialboot.core.trial.events import Held
from trialboot.report.metrics import render_metrics_page


def piped(node: Life, command: str) -> str:
    return run(node, command, io.StringIO()).partition("\n")[2]


def samples(node: Life, *names: str) -> dict[str, float]:
    lines = render_metrics_page(node.state(), 0).decode().replace("trialboot_", "").splitlines()
    rows = (line.rpartition(" ") for line in lines if line.startswith(names))
    return {name: float(value) for name, _, value in rows}


@pytest.mark.parametrize("armed", [True, False])
def test_every_output_leads_with_the_same_cause(root: Path, armed: bool) -> None:
    node = (rolled_back if armed else observed_update)(root, worse())
    node.write("/proc/sys/kernel/hostname", "n1\n")
    commands = ("why", "status", "history", "report", *(() if armed else ("doctor",)))
    outputs = {command: piped(node, command) for command in commands}
    outputs["login"] = node.host.read_text("/run/trialboot/motd").replace("\ntrialboot:  ", "")
    for name, text in outputs.items():
        assert "the kernel refused a program" in text.partition("testcni.service")[0], name
        assert ("would have rolled back" in text) is not armed, name
    assert "The update came with apt-get dist-upgrade, by ann" in outputs["report"]


def test_doctor_is_not_ready_until_a_broken_node_works_again(root: Path) -> None:
    node = observed_update(root, worse())
    assert piped(node, "doctor").startswith("NOT READY TO ARM: this boot fails its checks\n")
    node.menu(OLD)
    node.restart()
    assert piped(node, "doctor").startswith("WAITING: ")
    node.judge(SOUND)
    assert piped(node, "doctor").startswith("READY TO ARM: ")
    assert samples(node, "observed_boots") == {
        'observed_boots{result="pending"}': 0,
        'observed_boots{result="kept"}': 0,
        'observed_boots{result="rolled-back"}': 1,
        'observed_boots{result="not-tried"}': 0,
    }
    node.menu(NEW)
    node.observe_changes()
    assert piped(node, "status").startswith(f"NEEDS YOU: the next boot loads {NEW}, which has")


def test_later_fault_is_not_blamed_on_a_change_that_worked(root: Path) -> None:
    node = observed_update(root, SOUND)
    node.judge(worse())
    said = piped(node, "why")
    assert said.startswith("NEEDS YOU: this node is worse than on its last sound boot\n")
    assert OLD not in said


def test_metrics_follow_an_inconclusive_failure_to_its_second_trial(root: Path) -> None:
    node = rolled_back(root, worse_by("no other node answers", elsewhere=True))
    names = ("update_pending", "second_trial", "reboot_pending", 'boot_set_info{release="6.12')
    found = samples(node, *names)
    since = found.pop("update_pending_since_timestamp_seconds")
    assert since == BEGIN.timestamp() + 850
    found.pop(f'boot_set_info{{release="{NEW}",state="candidate"}}', None)
    assert found == {
        f'boot_set_info{{release="{NEW}",state="in_doubt"}}': 1,
        'update_pending_info{reason="doubt"}': 1,
        "second_trial_pending": 1,
        "reboot_pending": 0,
    }
    node.clock += 7200
    node.observe_changes()
    assert samples(node, *names) == {
        f'boot_set_info{{release="{NEW}",state="candidate"}}': 1,
        "update_pending_since_timestamp_seconds": since,
        'update_pending_info{reason="reboot"}': 1,
        "second_trial_pending": 1,
        "reboot_pending": 1,
    }
    node.restart()
    node.judge(SOUND)
    assert samples(node, *names) == {"second_trial_pending": 0, "reboot_pending": 0}


def test_no_next_trial_is_promised_during_a_hold(root: Path) -> None:
    node = rolled_back(root, worse())
    node.happens(Held(at=node.host.timestamp(), why="migration"))
    assert "To do: no update is tried during the hold; " in piped(node, "status")


def test_next_exits_2_if_the_menu_is_cut_off(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.write("/boot/grub/grub.cfg", "true; fi\n" + node.grub.menu()[-300:])
    said = piped(node, "next --now --exit-code").splitlines()
    assert (said[0], said[-1]) == ("UNKNOWN: the next boot is not known", "[ends with 2]")


@pytest.mark.parametrize(
    "command", ["run --once", "rehearse", "drill", "contract --forget", "doctor --set panic"]
)
def test_command_that_needs_root_says_so_at_once(root: Path, command: str) -> None:
    with as_nobody():
        said = piped(Life(root), command)
    assert said == "trialboot: only root may do that: run it with sudo\n[ends with 74]\n"
