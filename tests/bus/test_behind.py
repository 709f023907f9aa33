"""The daemon keeps the clock of being behind."""

import pytest

from tests.bus.conftest import AT, GOOD, NEW, Machine, next_boot, wait_for
from trialboot.core.trial.queries.pending_update import PendingUpdate, PendingUpdateReason
from trialboot.records import duration_and_counter_records

pytestmark = pytest.mark.bus


def test_observing_node_is_behind_until_its_update_is_removed(machine: Machine) -> None:
    machine.configure('mode = "observe"\n')
    machine.script(snapshot=[next_boot(GOOD, NEW)])
    machine.runs()
    assert duration_and_counter_records.load_pending_update(machine.host) == PendingUpdate(
        since=AT,
        release=NEW.boot_set.release,
        reason=PendingUpdateReason.REBOOT,
        why="it waits for a reboot",
    )
    assert machine.state()["behind"]["since"] == AT
    machine.script(snapshot=[next_boot()])
    machine.ask("Reload")
    wait_for(
        "the end of the wait", lambda: not machine.host.exists(duration_and_counter_records.BEHIND)
    )
