"""Parses the types that an eBPF object declares (Documentation/bpf/btf.rst of the kernel)."""

import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

POINTER, ARRAY, STRUCT, VARIABLE = 2, 3, 4, 14

TYPE: Final = struct.Struct("<III")
"""The layout of a type's header, and of each struct member (name, type, offset)."""
_HEADER: Final = struct.Struct("<HBBIIIII")
_MAGIC: Final = 0xEB9F
_LAST_KIND: Final = 19
# Bytes after a type's header, by kind: a fixed number, and a number per member.
_TRAILING: Final = {
    1: (4, 0), 3: (12, 0), 4: (0, 12), 5: (0, 12), 6: (0, 8), 13: (0, 8), 14: (4, 0),
    15: (0, 12), 17: (4, 0), 19: (0, 12),
}  # fmt: skip
_SIZED: Final = frozenset({1, 4, 5, 6, 15, 16, 19})
"""Kinds whose third number is a size; for all other kinds it is another type."""
_POINTER_SIZE: Final = 8
_MAX_DEPTH: Final = 32


@dataclass(frozen=True, slots=True)
class BtfType:
    """One BTF type: its offset in the file, and its third number (a size or another type)."""

    at: int
    kind: int
    members: int
    third: int
    name_at: int = 0


def parse_btf_types(content: bytes | bytearray, offset: int) -> tuple[list[BtfType], int]:
    """Return the types, of which number 0 is «void», and the offset of the strings.

    Raises `ValueError`, and `struct.error` for a damaged section.
    """
    magic, _, _, header, types_at, size, strings_at, _ = _HEADER.unpack_from(content, offset)
    if magic != _MAGIC:
        raise ValueError("its BTF has an invalid header")
    begin = offset + header
    at, end = begin + types_at, begin + types_at + size
    if end > len(content):
        raise ValueError("its BTF is cut short")
    types = [BtfType(0, 0, 0, 0)]
    while at < end:
        name, info, third = TYPE.unpack_from(content, at)
        kind, members = info >> 24 & 31, info & 0xFFFF
        if not 0 < kind <= _LAST_KIND:
            raise ValueError(f"its BTF has a type of kind {kind}, which is not known")
        types.append(BtfType(at, kind, members, third, name))
        fixed, each = _TRAILING.get(kind, (0, 0))
        at += TYPE.size + fixed + each * members
    return types, begin + strings_at


def iter_struct_members(
    content: bytes | bytearray, type_: BtfType
) -> Iterator[tuple[int, int, int]]:
    """Yield the offset, name offset and type of each struct member."""
    for number in range(type_.members):
        at = type_.at + TYPE.size * (number + 1)
        name, member, _ = TYPE.unpack_from(content, at)
        yield at, name, member


def decode_map_attribute(
    content: bytes | bytearray, types: list[BtfType], pointer: int
) -> int | None:
    """Return the number that a type encodes in a map declaration; None if it encodes none.

    libbpf writes a number as a pointer to an array of that length.
    """
    if pointer >= len(types) or types[pointer].kind != POINTER:
        return None
    array = types[pointer].third
    if array >= len(types) or types[array].kind != ARRAY:
        return None
    return read_array_type_and_length(content, types[array])[1]


def type_size(content: bytes | bytearray, types: list[BtfType], number: int) -> int:
    """Return the size of a type in bytes. Raises `ValueError` for a type without a size."""
    count = 1
    for _ in range(_MAX_DEPTH):
        type_ = types[number]
        if type_.kind in _SIZED:
            return count * type_.third
        if type_.kind == POINTER:
            return count * _POINTER_SIZE
        if type_.kind == ARRAY:
            number, length = read_array_type_and_length(content, type_)
            count *= length
        elif number:
            number = type_.third
        else:
            break
    raise ValueError("its BTF has a value without a size")


def read_array_type_and_length(content: bytes | bytearray, array: BtfType) -> tuple[int, int]:
    """Return the type of an array's elements, and their number."""
    element, _, length = TYPE.unpack_from(content, array.at + TYPE.size)
    return int(element), int(length)
