"""What the operator has switched off as the manual says is no trouble."""

import pytest

from tests.bus.conftest import KEEP_OBJECTS, Machine

pytestmark = pytest.mark.bus


def test_masking_the_unit_that_keeps_bpf_objects_causes_no_error(machine: Machine) -> None:
    machine.script(**{"keep-objects": [{"refuse": f"Unit {KEEP_OBJECTS} is masked."}]})
    machine.runs()
    assert machine.starts(KEEP_OBJECTS)
    assert machine.state()["trouble"] == []
