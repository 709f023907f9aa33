"""Neither `disarm` nor a removal lets a host boot what has failed, unless that is forced."""

import io
import sys
from pathlib import Path

import pytest

from tests.unit.core.trial.faults import worse_by
from tests.unit.scenarios.node import ICE, NEW, OLD
from tests.unit.screens.life import Life
from tests.unit.screens.reader import Terminal
from tests.unit.screens.steady_nodes import (
    armed_with_the_rest_of_a_failed_update,
    rolled_back,
    steady_with_a_known_good,
)
from tests.unit.screens.transcripts import run
from tests.unit.screens.verdicts import SOUND
from trialboot.config import Mode, read_mode
from trialboot.core.errors import RemovalRefusedError
from trialboot.core.status_enums import BoardReportKind
from trialboot.records.fleet_records import LAST_ANSWER
from trialboot.report.disarm_warning import read_why_own_default_is_bad
from trialboot.workers import uninstall
from trialboot.workers.check_removal import check_removal

BROKEN = worse_by("eth0 is down")
WHY = f"this host's own default loads {NEW}, which has failed here: eth0 is down"
FORCE = "trialboot disarm --force"


def say(node: Life, command: str) -> str:
    return " ".join(run(node, command, io.StringIO()).split())


def boots_kept_files(node: Life) -> bool:
    return "trialboot" in node.next_load().kernel


def test_disarmed_host_stays_on_its_known_good_until_its_own_default_has_changed(
    root: Path,
) -> None:
    node = rolled_back(root, BROKEN)
    said = say(node, "disarm")
    assert f"the known-good stays the boot loader's default, because {WHY}" in said
    assert FORCE in said
    node.disarm()
    node.restart()
    node.judge(SOUND)
    assert node.running_release() == OLD
    status = say(node, "status --exit-code")
    for words in (f"ATTENTION: observing, but {OLD} stays the default", FORCE, "[ends with 1]"):
        assert words in status
    assert "its known-good stays the default" in node.host.read_text("/run/trialboot/motd")
    node.menu(OLD)
    node.observe_changes()
    assert not boots_kept_files(node)
    assert node.state()["delayed_handback"] == ""


def test_host_that_is_disarmed_before_its_rollback_is_told_to_reboot(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.upgrade(NEW)
    node.observe_changes()
    node.restart()
    node.judge(BROKEN)
    node.going_down = False
    node.disarm()
    assert f"NEEDS YOU: {NEW} has failed, and still runs" in say(node, "status")
    assert node.release_of(node.next_load()) == OLD


def test_failed_firmware_stays_out_also_with_the_old_kernel(root: Path) -> None:
    node = armed_with_the_rest_of_a_failed_update(root)
    node.disarm()
    node.menu(OLD)
    node.observe_changes()
    assert boots_kept_files(node)
    node.install_firmware({ICE: "fixed ice"})
    node.observe_changes()
    assert not boots_kept_files(node)


def test_firmware_that_a_passed_kernel_has_left_behind_stays_out(root: Path) -> None:
    node = armed_with_the_rest_of_a_failed_update(root)
    node.restart()
    node.judge(SOUND)
    node.disarm()
    assert "which was in a boot that failed" in node.state()["delayed_handback"]
    assert boots_kept_files(node)
    assert node.release_of(node.next_load()) == NEW


def test_kernel_that_has_failed_on_another_node_stays_out(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.join()
    node.upgrade(NEW)
    node.observe_changes()
    LAST_ANSWER.save(node.host, node.asked())
    assert check_removal(node.host) == 0
    node.hears("worker-1", BoardReportKind.WORSE, why="eth0 is down")
    LAST_ANSWER.save(node.host, node.asked())
    assert check_removal(node.host) == 3
    node.disarm()
    assert node.release_of(node.next_load()) == OLD


def test_forced_disarm_asks_a_person_and_warns_a_script(
    root: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    node = rolled_back(root, BROKEN)
    for command, stdin, mode in (
        ("disarm --force", Terminal("n\n"), Mode.ARMED),
        ("disarm --force", Terminal("y\n"), Mode.OBSERVE),
        ("disarm --force --yes", Terminal(), Mode.OBSERVE),
        ("disarm --force", io.StringIO(), Mode.OBSERVE),
    ):
        node.arm()
        monkeypatch.setattr(sys, "stdin", stdin)
        said = " ".join(run(node, command).split())
        assert f"WARNING: {WHY}" in said
        assert (read_mode(node.host), "[ends with" in said) == (mode, mode is Mode.ARMED)
    node.disarm()
    assert node.release_of(node.next_load()) == NEW


def test_removal_is_refused_until_it_is_forced(
    root: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    node = rolled_back(root, BROKEN)
    with pytest.raises(RemovalRefusedError, match=FORCE):
        uninstall.work(node.host)
    assert node.release_of(node.next_load()) == OLD
    say(node, "disarm --force --yes")
    uninstall.work(node.host)
    assert node.release_of(node.next_load()) == NEW
    assert capsys.readouterr().err.splitlines()[0] == f"trialboot: WARNING: {WHY}"
    node.mode = "observe"
    node.start_daemon()
    assert not node.decision.trial.pinned


def test_force_ends_with_arming_and_with_a_plain_disarm(root: Path) -> None:
    node = rolled_back(root, BROKEN)
    say(node, "disarm --force --yes")
    assert check_removal(node.host) == 0
    node.arm()
    assert check_removal(node.host) == 3
    say(node, "disarm")
    assert check_removal(node.host) == 3


def test_refusal_lasts_as_long_as_the_failed_kernel_may_be_the_default(root: Path) -> None:
    node = rolled_back(root, BROKEN)
    node.remove("/run/trialboot/outlook.json")
    assert read_why_own_default_is_bad(node.host) == WHY.replace("loads", "may load")
    node.write(f"/boot/initrd.img-{NEW}", "rebuilt")
    node.observe_changes()
    assert read_why_own_default_is_bad(node.host) == WHY
    node.menu(OLD)
    node.observe_changes()
    assert read_why_own_default_is_bad(node.host) == ""


def test_kernel_that_a_pre_check_refused_stays_out(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.install_kernel(NEW, without={"ice"})
    node.menu(NEW)
    node.observe_changes()
    assert f"{NEW}, which failed a pre-check: " in say(node, "disarm")
    node.disarm()
    assert node.release_of(node.next_load()) == OLD
