"""No command gives the boot loader back to a bad kernel without a word."""

import io
import sys
from pathlib import Path

import pytest

from tests.unit.core.trial.faults import worse_by
from tests.unit.scenarios.node import NEW, OLD
from tests.unit.screens.reader import Terminal
from tests.unit.screens.steady_nodes import rolled_back, steady_with_a_known_good
from tests.unit.screens.transcripts import run
from trialboot.config import Mode, read_mode
from trialboot.core.status_enums import BoardReportKind
from trialboot.report.disarm_warning import read_warning_before_disarm
from trialboot.workers import uninstall

BROKEN = worse_by("eth0 is down")
WARNING = f"WARNING: the next boot will load {NEW}, which has failed here: eth0 is down"


def test_disarm_asks_a_person_and_warns_a_script(
    root: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = rolled_back(root, BROKEN)
    for command, stdin, mode in (
        ("disarm", Terminal("n\n"), Mode.ARMED),
        ("disarm", Terminal("y\n"), Mode.OBSERVE),
        ("disarm --yes", Terminal(), Mode.OBSERVE),
        ("disarm", io.StringIO(), Mode.OBSERVE),
    ):
        node.arm()
        monkeypatch.setattr(sys, "stdin", stdin)
        said = " ".join(run(node, command).split())
        assert WARNING in said
        assert (read_mode(node.host), "[ends with" in said) == (mode, mode is Mode.ARMED)


def test_removal_warns_of_the_kernel_that_then_boots(
    root: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    node = rolled_back(root, BROKEN)
    uninstall.work(node.host)
    assert node.release_of(node.next_load()) == NEW
    assert capsys.readouterr().err.splitlines()[0] == f"trialboot: {WARNING}"


def test_warning_lasts_as_long_as_the_failed_kernel_may_be_the_default(root: Path) -> None:
    node = rolled_back(root, BROKEN)
    node.remove("/run/trialboot/state.json")
    assert read_warning_before_disarm(node.host)[0] == WARNING.replace("will", "may")
    node.write(f"/boot/initrd.img-{NEW}", "rebuilt")
    node.observe_changes()
    assert read_warning_before_disarm(node.host)[0] == WARNING
    node.menu(OLD)
    node.observe_changes()
    assert read_warning_before_disarm(node.host) == []


def test_warning_names_a_kernel_that_a_pre_check_refused(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.install_kernel(NEW, without={"ice"})
    node.menu(NEW)
    node.observe_changes()
    assert f"{NEW}, which failed a pre-check: " in read_warning_before_disarm(node.host)[0]


def test_warning_names_a_kernel_that_failed_on_another_node(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.join()
    node.upgrade(NEW)
    node.observe_changes()
    assert read_warning_before_disarm(node.host) == []
    node.hears("worker-1", BoardReportKind.WORSE, why="eth0 is down")
    assert f"{NEW}, whose rollout has stopped: " in read_warning_before_disarm(node.host)[0]
