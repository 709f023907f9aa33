"""The whole daemon tells the operator's programs what happens, and delays no rollback by it."""

import pytest

from tests.bus.conftest import Machine, next_boot, wait_for
from tests.bus.trial_steps import EARNED, on_trial
from tests.unit.features.notify.queued import waiting
from trialboot.core.status_enums import Outcome
from trialboot.core.trial.state import Decision
from trialboot.daemon.notifications import NOTIFY
from trialboot.daemon.rollback_reboot import NOTIFY_LIMIT

pytestmark = pytest.mark.bus


@pytest.fixture
def node(machine: Machine) -> Machine:
    """Give a host on which one program wants to be told."""
    machine.write("/etc/trialboot/notify.d/10-a", "#!/bin/sh\n")
    (machine.root / "etc/trialboot/notify.d/10-a").chmod(0o755)
    return machine


def test_notifiers_run_before_rollback_reboot(node: Machine) -> None:
    on_trial(node, Outcome.WORSE)
    node.start()
    wait_for("the reboot", node.reboots)
    assert waiting(node.host) == ["trial-began", "trial-failed"]
    names = [call.get("unit", call["call"]) for call in node.calls()]
    assert NOTIFY in names[: names.index("Reboot")]


def test_hanging_notifier_delays_rollback_only_briefly(node: Machine) -> None:
    on_trial(node, Outcome.WORSE)
    node.script(notify=[{"delay": 3600.0}])
    node.start()
    wait_for("the wait for the programs", lambda: len(waiting(node.host)) == 2)
    node.write("/ahead", str(NOTIFY_LIMIT))
    wait_for("the reboot", node.reboots)


def test_damaged_known_good_triggers_one_notification(node: Machine) -> None:
    node.remembers(Decision(trial=EARNED))
    node.script(snapshot=[next_boot(damage=("vmlinuz differs",)), next_boot(damage=("vmlinuz",))])
    node.runs()
    assert waiting(node.host) == ["known-good-damaged"]
    assert len(node.starts(NOTIFY)) == 1


def test_notify_worker_does_not_start_without_notifiers(machine: Machine) -> None:
    on_trial(machine, Outcome.SOUND)
    machine.runs()
    assert machine.starts(NOTIFY) == []
