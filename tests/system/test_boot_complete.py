"""The gate of boot-complete.target under a real systemd, for whoever counts boots by it."""

from collections.abc import Iterator
from pathlib import Path

import pytest

from tests.system.nspawn import Machine
from tests.system.ours import judge
from tests.system.packages import Installed
from trialboot.core.status_enums import Outcome

GATE = "trialboot-boot-check.service"
CONFIGURATION = "etc/trialboot/trialboot.toml"


@pytest.fixture
def machine(debian: Installed, tmp_path: Path) -> Iterator[Machine]:
    """An armed machine on which nothing is judged by itself."""
    debian.write(CONFIGURATION, 'mode = "armed"\n')
    debian.run("systemctl", "mask", "trialboot-verify.service")
    with Machine(debian.place, tmp_path) as booted:
        yield booted


def completes(machine: Machine) -> bool:
    """Ask for the target as systemd-bless-boot does, and wait for what becomes of it."""
    code, _ = machine.try_run(("systemctl", "start", "boot-complete.target"), timeout=30)
    return code == 0


@pytest.mark.parametrize("outcome", [Outcome.WORSE, Outcome.UNSURE])
def test_worse_or_unsure_verdict_fails_boot_complete_target(
    machine: Machine, outcome: Outcome
) -> None:
    judge(machine, outcome, "link eth0 is missing")
    assert not completes(machine)
    assert machine.try_run(("systemctl", "is-active", "boot-complete.target"))[1] == "inactive\n"
    said = machine.run(("journalctl", "--no-pager", "--output=cat", f"--unit={GATE}"))
    assert f"this boot is {outcome}: link eth0 is missing" in said
    assert not completes(machine)  # it stays so


def test_boot_complete_target_waits_for_sound_verdict(machine: Machine) -> None:
    machine.run(("systemctl", "start", "--no-block", "boot-complete.target"))
    machine.wait_for(("systemctl", "is-active", GATE), "activating")
    assert machine.try_run(("systemctl", "is-active", "boot-complete.target"))[1] == "inactive\n"
    judge(machine, Outcome.SOUND)
    machine.wait_for(("systemctl", "show", "-PActiveState", "boot-complete.target"), "active\n")


def test_boot_complete_is_reached_in_observe_mode_despite_worse_verdict(
    machine: Machine,
) -> None:
    judge(machine, Outcome.WORSE)
    (machine.place / CONFIGURATION).write_text('mode = "observe"\n')
    assert completes(machine)
