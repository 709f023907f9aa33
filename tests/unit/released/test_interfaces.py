"""What people and programs rely on keeps working; new interfaces come beside it.

`interfaces.json` was written by `interfaces.py` at the commits of the releases 0.1.0 (cad2b0d),
0.2.0 (2d4cdc1), 0.3.0 (5eb7a6a), 0.4.0 (f932b250), 0.5.0 (ef50121f), 0.6.0 (8e04f22d),
0.7.0 (8b15449b), 0.8.0 (770540ae), 0.9.0 (8c3faa94), 0.10.0 (87c180a8) and 0.11.0 (b1c99ec3).
A line leaves it only with an upgrade step, and that of a record only with a tested migration.
What a later release adds is added when that release is made.
"""

import importlib.util
import json
from pathlib import Path
from typing import Final

import pytest

from tests.unit.released import samples
from tests.unit.released.interfaces import collect, never_filled

RELEASED: Final = json.loads((Path(__file__).parent / "interfaces.json").read_text())
TODAY: Final = collect()


@pytest.mark.parametrize("name", RELEASED)
def test_no_released_interface_is_gone(name):
    assert [row for row in RELEASED[name] if row not in TODAY[name]] == []


def test_what_units_start_is_there():
    for row in RELEASED["entry points"]:
        module = (
            row.removeprefix("-m ") if row.startswith("-m ") else row.split('"')[1].split(":")[0]
        )
        assert importlib.util.find_spec(module), row


def test_each_key_of_the_state_has_a_sample():
    assert never_filled(samples.states()) == []


def test_a_key_without_any_sample_is_told() -> None:
    states = [{"a": None, "b": {"c": None}, "d": None}, {"a": 1, "b": None, "d": {"e": 2}}]
    assert never_filled(states) == ["b", "b.c"]
