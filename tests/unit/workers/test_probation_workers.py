"""What a shutdown and a removal do to a boot loader that guards a probation."""

from pathlib import Path
from typing import Any

import pytest

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import SIMPLE
from tests.unit.workers.fleet_host import armed_node
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.state import Decision
from trialboot.core.trial.state_types import Probation
from trialboot.loaders.menu_files import read_menu
from trialboot.records import trial_records
from trialboot.workers import take_turn, uninstall


@pytest.fixture
def node(tmp_path: Path) -> Any:
    """A node whose default is the previous known-good, with a one-shot for the new one."""
    made = armed_node(tmp_path)
    armed = made.arm(seen=False)
    new = armed.candidate
    trial = flat_trial(
        known_good=new.boot_set,
        previous=armed.known_good,
        pinned=True,
        probation=Probation(blessed=new, since=NEVER, guard=new.entry),
    )
    trial_records.save_decision(made.host, Decision(trial=trial))
    return made


def test_shutdown_preserves_one_shot_of_probation_guard(
    node: Any, capsys: pytest.CaptureFixture[str]
) -> None:
    take_turn.work(node.host)
    assert (node.boots(), capsys.readouterr().out) == (SIMPLE, "")


def test_shutdown_clears_probation_one_shot_if_its_boot_files_changed(node: Any) -> None:
    node.node.write("/boot/initrd.img-6.12.117-amd64", "another one")
    take_turn.work(node.host)
    assert node.boots() == KNOWN_GOOD


def test_uninstall_deletes_one_shot_of_probation_guard(node: Any) -> None:
    assert read_menu(node.host).once == SIMPLE
    uninstall.work(node.host)
    assert not read_menu(node.host).once
