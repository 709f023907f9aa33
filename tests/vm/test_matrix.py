"""The matrix faults x hosts: whatever the candidate does, the host comes back whole, and once.

``pytest -m vm tests/vm/test_matrix.py -k lvm-panic-early`` runs one cell.
"""

from __future__ import annotations

from pathlib import Path

import pytest

from tests.vm.image import Image
from tests.vm.matrix import CELLS, Cell
from tests.vm.node import Say

pytestmark = [pytest.mark.vm, pytest.mark.long]


@pytest.mark.parametrize("cell", CELLS, ids=lambda cell: f"{cell.host.name}-{cell.fault.name}")
def test_host_ends_up_on_known_good_after_each_fault(
    image: Image, package: Path, tmp_path: Path, say: Say, cell: Cell
) -> None:
    cell.play(image, package, tmp_path / "node", say)
