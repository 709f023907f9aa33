"""Whichever service runs the kubelet starts after our tests, and stops after our questions."""

import subprocess
from pathlib import Path

import pytest

from trialboot.core.sample.cni_profiles import KUBELET_UNITS

ROOT = Path(__file__).parents[3]
ORDERS = {
    "trialboot-ask.service": "After",
    "trialboot-before-reboot.service": "After",
    "trialboot-drill.service": "Before",
    "trialboot-load-test.service": "Before",
}


def units_named_by(key: str, file: Path) -> set[str]:
    settings = (line.partition("=") for line in file.read_text().splitlines())
    return {unit for name, _, units in settings if name == key for unit in units.split()}


def generate(folder: Path, *files: str) -> list[Path]:
    """Run the generator on a host with these files among its units; return what it writes."""
    units, made = folder / "units", folder / "made"
    units.mkdir()
    for name in files:
        (units / name).touch()
    subprocess.run(
        [ROOT / "packaging/node/generators/trialboot-k3s", made],
        env={"TRIALBOOT_UNITS": str(units), "PATH": "/usr/bin:/bin"},
        check=True,
    )
    return sorted(made.glob("*/*"))


@pytest.mark.parametrize("ours", ORDERS)
def test_unit_is_ordered_around_each_known_service_of_a_kubelet(ours):
    known = {f"{name}.service" for names in KUBELET_UNITS.values() for name in names}
    assert known <= units_named_by(ORDERS[ours], ROOT / "systemd" / ours)


def test_k3s_service_of_another_name_gets_the_same_order(tmp_path):
    (drop_in,) = generate(tmp_path, "k3s-edge.service", "k3s-edge.service.env")
    assert drop_in.parent.name == "k3s-edge.service.d"
    for theirs, opposite in (("Before", "After"), ("After", "Before")):
        ours = {unit for unit, key in ORDERS.items() if key == opposite}
        assert units_named_by(theirs, drop_in) == ours


@pytest.mark.parametrize("files", [(), ("k3s-backup.service",), ("k3s-removed.service.env",)])
def test_other_units_are_left_alone(tmp_path, files):
    assert generate(tmp_path, *files) == []
