"""The state of the previous release gets each missing key, and an older one is refused."""

import json
from collections.abc import Iterator
from typing import Any, get_args, get_origin, get_type_hints, is_typeddict

import pytest

from tests.unit.released.lives import each
from tests.unit.report.states import full_state
from trialboot.core.errors import HostError
from trialboot.report.state.migrations import add_missing_state_keys
from trialboot.report.state.state_json_types import StateJson


def missing_keys(kind: Any, value: Any) -> Iterator[str]:
    if is_typeddict(kind) and value is not None:
        for key, inner in get_type_hints(kind).items():
            yield from missing_keys(inner, value[key]) if key in value else [f"{kind}: {key}"]
    else:
        for inner in get_args(kind):
            for item in (value or ()) if get_origin(kind) is list else [value]:
                yield from missing_keys(inner, item)


@each("path", "*/run/trialboot/state.json")
def test_released_state_gets_every_declared_key(path):
    stored = json.loads(path.read_bytes())
    assert list(missing_keys(StateJson, stored)) != []
    assert list(missing_keys(StateJson, add_missing_state_keys(stored))) == []


def test_state_of_this_release_stays_as_it_is():
    assert json.dumps(add_missing_state_keys(full_state())) == json.dumps(full_state())


def test_older_state_is_refused_with_its_remedy():
    older = {**full_state(), "version": "0.10.0"}
    with pytest.raises(HostError, match="systemctl restart trialbootd"):
        add_missing_state_keys(older)
