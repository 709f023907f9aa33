"""The declared keys of the state are the real ones, also where mypy cannot tell."""

import ast
import types
from pathlib import Path
from typing import Union, get_args, get_origin, get_type_hints, is_typeddict

from tests.unit.released import samples
from trialboot.report.state import state_json_types


def mismatches(value, kind, place="state"):
    """Yield the places at which a JSON value is not of its declared type."""
    origin, inner = get_origin(kind), get_args(kind)
    if origin in {Union, types.UnionType}:
        fits = any(isinstance(value, each) for each in inner[1:])  # None, or a plain type
        yield from () if fits else mismatches(value, inner[0], place)
    elif is_typeddict(kind):
        hints = get_type_hints(kind)
        yield from (f"{place}.{key}" for key in sorted(hints.keys() ^ value.keys()))
        for key in hints.keys() & value.keys():
            yield from mismatches(value[key], hints[key], f"{place}.{key}")
    elif origin:
        for item in value.values() if origin is dict else value:
            yield from mismatches(item, inner[-1], f"{place}[]")
    elif not isinstance(value, getattr(kind, "__supertype__", kind)):
        yield place


def test_written_states_have_the_declared_keys_and_types():
    found = {
        place
        for each in samples.states()
        for place in mismatches(each, state_json_types.StateJson)
    }
    assert found == set()


def test_missing_and_extra_keys_and_wrong_types_are_found():
    found = mismatches(
        {"spoken": True, "reasons": [1], "refusal": "", "holds": {}, "drain_waits": []},
        state_json_types.MayRebootJson,
    )
    assert list(found) == ["state.answer", "state.spoken", "state.reasons[]"]


def test_keys_that_are_read_with_get_are_declared():
    """mypy accepts any key in `get`."""
    kinds = filter(is_typeddict, vars(state_json_types).values())
    declared = {key for kind in kinds for key in kind.__annotations__}
    sources = (
        path.read_text() for path in Path(state_json_types.__file__).parents[2].rglob("*.py")
    )
    read = set()
    for source in (text for text in sources if "report.state.state_json_types" in text):
        for node in ast.walk(ast.parse(source)):
            match node:
                case ast.Call(ast.Attribute(attr="get"), [ast.Constant(str(key)), *_]):
                    read.add(key)
    assert read - declared == {"proof", "reboots"}  # the names of a check and of a counter
