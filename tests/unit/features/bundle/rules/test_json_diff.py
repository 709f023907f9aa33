"""A JSON value is rebuilt from its edits to an earlier one."""

from copy import deepcopy
from itertools import product
from typing import Any

import pytest

from trialboot.features.bundle.rules.json_diff import apply_edits, list_edits


def test_edits_turn_any_value_into_any_other() -> None:
    values: list[Any] = [None, "a", [], [1], [1, 1], [1, 2, 1], [2, 1], {"a": [1]}, {"a": []}, {}]
    for old, new in product(values, repeat=2):
        assert apply_edits(deepcopy(old), list(list_edits(old, new))) == new


def test_one_new_route_is_one_small_edit() -> None:
    old, new = {"routes": tuple(range(99))}, {"routes": [*range(50), "new", *range(50, 99)]}
    assert list(list_edits(old, new)) == [[["routes", [50, 50]], ["new"]]]


@pytest.mark.parametrize("edits", [1, [[["a", "b"], 1]], [[[7], 1]]])
def test_edit_that_does_not_fit_is_refused(edits: object) -> None:
    with pytest.raises(ValueError, match="does not fit"):
        apply_edits([], edits)
