"""No request or change is lost, whenever it arrives; and the explorer would notice it."""

import os
import shutil
import subprocess
import sys
from collections import Counter
from collections.abc import Iterator
from pathlib import Path
from random import Random

import pytest

import trialboot
from tests.interleavings.explorer import find_fault, list_interleavings, temporary_checkpoints
from tests.interleavings.faults import FAULTS
from tests.interleavings.stages import STAGES, Checkpoints

pytestmark = pytest.mark.deep


@pytest.fixture(scope="module")
def checkpoints() -> Iterator[Checkpoints]:
    with temporary_checkpoints() as made:
        yield made


def faults_among(checkpoints: Checkpoints, names: list[str]) -> list[str]:
    return [fault for name in names if (fault := find_fault(checkpoints, name))]


def test_seeded_sample_of_interleavings_loses_nothing(checkpoints: Checkpoints) -> None:
    names = [name for stage in STAGES for name in list_interleavings(checkpoints, stage)]
    sample = Random(1).sample(names, 25)  # noqa: S311  no secret
    assert faults_among(checkpoints, [*sample, *(x.found_by for x in FAULTS.values())]) == []


@pytest.mark.long
@pytest.mark.parametrize("stage", STAGES)
def test_no_interleaving_loses_anything(checkpoints: Checkpoints, stage: str) -> None:
    assert faults_among(checkpoints, list_interleavings(checkpoints, stage)) == []


def test_good_update_starts_no_needless_worker(checkpoints: Checkpoints) -> None:
    """Starting Python is most of what a trial costs."""
    upgrade, trial = map(checkpoints.undisturbed, ("upgrade", "good-trial"))
    assert Counter(upgrade.started + trial.started) == {
        "snapshot": 5,
        "pin": 3,
        "verify": 2,
        "keep-objects": 2,
        "node": 6,  # one of them only says that the package run is being checked
        "fleet": 1,
        "notify": 2,
        "protect": 1,  # once in each boot: it may be the first one with a watchdog
        "render": 4,
    }


@pytest.mark.long
@pytest.mark.parametrize("name", FAULTS)
def test_explorer_finds_a_planted_fault(tmp_path: Path, name: str) -> None:
    fault, root = FAULTS[name], Path(__file__).parents[2]
    file = shutil.copytree(Path(trialboot.__file__).parent, tmp_path / "trialboot") / fault.file
    assert file.read_text().count(fault.right) == 1
    file.write_text(file.read_text().replace(fault.right, fault.wrong))
    explored = subprocess.run(
        [sys.executable, "-m", "tests.interleavings.explorer", fault.found_by],
        env={**os.environ, "PYTHONPATH": f"{tmp_path}:{root}"},
        capture_output=True,
        text=True,
        check=False,
    )
    assert explored.stdout.endswith(f"{fault.seen}\n1 of 1 interleavings fail\n"), explored


@pytest.mark.parametrize("name", FAULTS)
def test_fault_can_still_be_planted(name: str) -> None:
    source = Path(trialboot.__file__).parent / FAULTS[name].file
    assert source.read_text().count(FAULTS[name].right) == 1
