"""Draws well-typed records that no node would write, with empty tuples, texts and times.

Hypothesis can draw any record too, but slowly, and its texts hardly ever equal one another. Here
each type has a few values only, so that a fingerprint often matches another one.
"""

from collections.abc import Mapping
from dataclasses import MISSING, fields, is_dataclass
from enum import Enum
from functools import cache
from random import Random
from types import NoneType, UnionType
from typing import Any, Final, Union, get_args, get_origin, get_type_hints

from trialboot.core.record_codec import convert_dataclass
from trialboot.core.rollout.board_entries import Entry, Failed, Proven, Soaking, Trying
from trialboot.core.timestamp import NEVER, Timestamp
from trialboot.core.trial.state import Trial
from trialboot.core.trial.stored_trial import StoredTrial

_VALUES: Final[Mapping[Any, tuple[Any, ...]]] = {
    NoneType: (None,),
    bool: (False, True),
    int: (0, 1, 3),
    float: (0.0, 100.0),
    str: ("", "", "a", " "),
    Timestamp: (NEVER, "2026-01-01T00:00:00Z", "2026-01-02T00:00:00Z"),
}
_types_of_fields = cache(get_type_hints)


def draw_odd_value(kind: Any, random: Random) -> Any:
    """Return a value of a type. Half of the fields that have a default keep it."""
    if kind in _VALUES:
        return random.choice(_VALUES[kind])
    if kind is Trial:
        return convert_dataclass(draw_odd_value(StoredTrial, random), Trial)
    if kind is Entry:
        kind = random.choice((Trying, Soaking, Proven, Failed))
    if get_origin(kind):
        return _draw_generic(get_origin(kind), get_args(kind), random)
    if hasattr(kind, "__supertype__"):
        return draw_odd_value(kind.__supertype__, random)
    if issubclass(kind, Enum):
        return random.choice([*kind])
    types = _types_of_fields(kind)
    names = [*types]
    if is_dataclass(kind):
        given = (field for field in fields(kind) if field.init)
        names = [x.name for x in given if x.default is MISSING or random.getrandbits(1)]
    return kind(**{name: draw_odd_value(types[name], random) for name in names})


def _draw_generic(origin: Any, types: tuple[Any, ...], random: Random) -> Any:
    if origin in {Union, UnionType}:
        return draw_odd_value(random.choice(types), random)
    if origin is tuple and ... not in types:
        return tuple(draw_odd_value(each, random) for each in types)
    items = [draw_odd_value(types[0], random) for _ in range(random.randrange(3))]
    if issubclass(origin, Mapping):
        return {key: draw_odd_value(types[1], random) for key in items}
    return origin(items)
