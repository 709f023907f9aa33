"""What the operator has switched off as the manual says is no trouble."""

import pytest

from tests.bus.conftest import KEEP_OBJECTS, Machine

pytestmark = pytest.mark.bus


def test_masked_keep_objects_unit_is_not_reported_as_error(machine: Machine) -> None:
    machine.script(**{"keep-objects": [{"refuse": f"Unit {KEEP_OBJECTS} is masked."}]})
    machine.runs()
    assert machine.starts(KEEP_OBJECTS)
    assert machine.state()["trouble"] == []
