"""Before a downgrade the boot loader is left so that it is safe without trialboot's record."""

from dataclasses import replace
from pathlib import Path

import pytest

from tests.unit.core.trial.flat import flat_trial
from tests.unit.loaders.host_folder import OLD, SIMPLE
from tests.unit.workers.fleet_host import ArmedNode, armed_node
from trialboot.core.basic_host_facts import EntryId
from trialboot.core.boot_set import Fingerprint
from trialboot.core.errors import BootStoreError
from trialboot.core.menus.menu import KNOWN_GOOD
from trialboot.core.protection.doctor_setting import DoctorSetting
from trialboot.core.timestamp import NEVER
from trialboot.core.trial.state import Decision, Trial, desired_loader_state
from trialboot.core.trial.state_types import Probation
from trialboot.loaders.grub import Grub
from trialboot.records import trial_records
from trialboot.workers import downgrade
from trialboot.writers.doctor_setting_files import drop_in_exists, write_drop_in


@pytest.fixture
def node(tmp_path: Path) -> ArmedNode:
    return armed_node(tmp_path)


def put_on_probation(node: ArmedNode) -> Trial:
    """Make the candidate a guarded known-good that runs; GRUB is already set for that."""
    armed, new = node.arm(seen=False), node.candidate
    probation = Probation(blessed=new, since=NEVER, guard=new.entry)
    trial = flat_trial(
        known_good=new.boot_set,
        previous=armed.known_good,
        pinned=True,
        probation=probation,
        running=new,
    )
    trial_records.save_decision(node.host, Decision(trial=trial))
    return trial


def kept_set_that_boots(node: ArmedNode) -> Fingerprint | None:
    assert node.boots() == KNOWN_GOOD
    return Grub(node.host).state().known_good


def test_waiting_update_does_not_boot_after_a_downgrade(
    node: ArmedNode, capsys: pytest.CaptureFixture[str]
) -> None:
    trial = node.arm(seen=False)
    assert node.boots() == SIMPLE
    downgrade.work(node.host)
    assert kept_set_that_boots(node) == node.boot_set(OLD).fingerprint
    assert trial_records.read_decision(node.host) == Decision(trial=trial)
    assert "may not be able to read this node's record" in capsys.readouterr().err


def test_foreign_one_shot_survives_a_downgrade(node: ArmedNode) -> None:
    node.arm(seen=False)
    Grub(node.host).boot_once(EntryId(OLD))
    downgrade.work(node.host)
    assert node.boots() == OLD


def test_known_good_on_probation_becomes_the_default(node: ArmedNode) -> None:
    put_on_probation(node)
    downgrade.work(node.host)
    new = node.candidate.boot_set
    assert kept_set_that_boots(node) == new.fingerprint
    assert desired_loader_state(trial_records.read_trial(node.host)).default == new


def test_default_stays_if_the_node_has_fallen_back_on_probation(node: ArmedNode) -> None:
    trial, previous = put_on_probation(node), node.boot_set(OLD)
    fallen_back = replace(trial, running=replace(node.candidate, boot_set=previous))
    trial_records.save_decision(node.host, Decision(trial=fallen_back))
    downgrade.work(node.host)
    assert kept_set_that_boots(node) == previous.fingerprint


def test_guard_stays_if_the_known_good_cannot_become_the_default(node: ArmedNode) -> None:
    put_on_probation(node)
    node.host.path(f"/boot/trialboot/{node.candidate.boot_set.fingerprint}/vmlinuz").unlink()
    with pytest.raises(BootStoreError):
        downgrade.work(node.host)
    assert node.boots() == SIMPLE


def test_older_release_does_not_inherit_the_open_metrics_socket(node: ArmedNode) -> None:
    write_drop_in(node.host, DoctorSetting.CLUSTER_METRICS)
    downgrade.work(node.host)
    assert not drop_in_exists(node.host, DoctorSetting.CLUSTER_METRICS)


def test_downgrade_of_an_observing_host_changes_and_prints_nothing(
    node: ArmedNode, capsys: pytest.CaptureFixture[str]
) -> None:
    trial_records.save_decision(node.host, Decision(trial=Trial()))
    Grub(node.host).boot_once(EntryId(OLD))
    downgrade.work(node.host)
    assert (node.boots(), capsys.readouterr().err) == (OLD, "")
