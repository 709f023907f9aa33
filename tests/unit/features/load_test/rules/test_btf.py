"""The size of a value is found through all that types are made of."""

import struct

import pytest

from trialboot.features.load_test.rules.btf import BtfType, type_size

INTEGER, POINTER, ARRAY, FORWARD, TYPEDEF, CONSTANT = 1, 2, 3, 7, 8, 10
CONTENT = bytes(12) + struct.pack("<III", 1, 1, 6)
"""Behind the array's own 12 bytes: its elements are of type 1, and there are six."""
TYPES = [
    BtfType(0, 0, 0, 0),
    BtfType(0, INTEGER, 0, 4),
    BtfType(0, POINTER, 0, 1),
    BtfType(0, ARRAY, 0, 0),
    BtfType(0, TYPEDEF, 0, 3),
    BtfType(0, CONSTANT, 0, 5),
    BtfType(0, TYPEDEF, 0, 0),
]


@pytest.mark.parametrize(("number", "size"), [(1, 4), (2, 8), (3, 24), (4, 24)])
def test_size_is_computed_for_integer_pointer_array_and_typedef(number: int, size: int) -> None:
    assert type_size(CONTENT, TYPES, number) == size


@pytest.mark.parametrize("number", [0, 5, 6])
def test_void_and_self_referencing_types_have_no_size(number: int) -> None:
    with pytest.raises(ValueError, match="a value without a size"):
        type_size(CONTENT, TYPES, number)
