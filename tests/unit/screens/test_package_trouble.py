"""The screens tell of a package run that hangs, and of a /boot that has no room for the next."""

import io
from dataclasses import replace
from pathlib import Path

from tests.unit.core.trial.faults import worse_by
from tests.unit.scenarios.node import NEW
from tests.unit.screens.life import Life
from tests.unit.screens.steady_nodes import rolled_back, steady_with_a_known_good
from tests.unit.screens.transcripts import run
from trialboot.core.basic_host_facts import Unknown
from trialboot.report.state_file import write_state_and_login_message


def show(node: Life, command: str) -> str:
    return " ".join(run(node, command, io.StringIO()).split())


def lack(node: Life, size: int | Unknown) -> None:
    assert node.next_boot
    node.next_boot = replace(node.next_boot, boot_shortfall=size)
    node.publish()


def test_status_says_how_much_room_boot_lacks(root: Path) -> None:
    node = steady_with_a_known_good(root)
    for harmless in (0, Unknown("no permission")):
        lack(node, harmless)
        assert "status OK:" in show(node, "status")
    lack(node, (20 << 20) + 1)
    said = show(node, "status")
    assert "ATTENTION: /boot is running out of room" in said
    assert "may lack 21 MiB" in said
    assert "autoremove" not in said


def test_lack_of_room_does_not_hide_an_update_that_is_ready(root: Path) -> None:
    node = steady_with_a_known_good(root)
    node.upgrade(NEW)
    node.observe_changes()
    lack(node, 20 << 20)
    said = show(node, "status")
    assert "READY:" in said
    assert "may lack 20 MiB" in said


def test_hung_run_is_named_beside_an_earlier_rollback(root: Path) -> None:
    node = rolled_back(root, worse_by("eth0 is down"))
    hung = {"manager": "dpkg", "pid": None, "hours": 7}
    write_state_and_login_message(node.host, {**node.state(), "hung_package_run": hung})
    for command in ("status", "why"):
        said = show(node, command)
        assert "dpkg has been running for 7 hours" in said
        assert said.count("ps -ef --forest") == 1
