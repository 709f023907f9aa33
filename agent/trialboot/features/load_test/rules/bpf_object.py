"""Patches compiled eBPF objects of Cilium so that libbpf can load them.

Cilium's own loader supports a pinning mode that libbpf does not (16: replace the pinned map), and
accepts static functions as programs. The patch changes only flags and references in place: the
file keeps its length and its instructions. Formats: elf(5); Documentation/bpf/btf.rst of the
kernel.
"""

import struct
from collections.abc import Iterator
from itertools import chain
from typing import Final

from trialboot.core.formats.elf import HEADER, SECTION
from trialboot.features.load_test.rules import bpf_elf
from trialboot.features.load_test.rules.btf import (
    STRUCT,
    BtfType,
    decode_map_attribute,
    iter_struct_members,
    parse_btf_types,
)

_PROGRAM_SECTIONS: Final = ("tc/", "xdp/")
"""Prefixes of the sections whose static functions are programs."""

_GLOBAL_FUNCTION: Final = 0x12
_SIZE_AT: Final = 32  # offset of sh_size in a section header
_PIN_BY_NAME: Final = 1
_KNOWN_PINNING: Final = (0, _PIN_BY_NAME)


def patch_object_for_libbpf(raw: bytes) -> bytes:
    """Return the object, of the same length, in a form that libbpf accepts.

    Raises `ValueError` for anything but a complete little-endian ELF64 eBPF object.
    """
    content = bytearray(raw)
    try:
        sections = bpf_elf.read_sections(content)
        _drop_initial_map_values(content, sections)
        for section in sections:
            if section.name == ".BTF":
                _replace_unsupported_map_pinning(content, section)
            if section.kind == bpf_elf.SYMBOLS:
                _make_programs_global(content, sections, bpf_elf.read_symbols(content, section))
    except (struct.error, IndexError, OverflowError) as error:
        raise ValueError(f"it is cut short or damaged: {error}") from error
    return bytes(content)


def _make_programs_global(
    content: bytearray, sections: list[bpf_elf.Section], symbols: list[bpf_elf.Symbol]
) -> None:
    """Make static functions in program sections global: libbpf accepts only those as programs."""
    for symbol in symbols:
        is_function = symbol.kind == bpf_elf.FUNCTION and symbol.section < len(sections)
        if is_function and sections[symbol.section].name.startswith(_PROGRAM_SECTIONS):
            content[symbol.at + 4] = _GLOBAL_FUNCTION


def _drop_initial_map_values(content: bytearray, sections: list[bpf_elf.Section]) -> None:
    """Drop the initial contents of maps: tail calls to programs that may not be loaded.

    The verifier ignores them, and libbpf cannot load an object unless all of them are loaded.
    """
    table = HEADER.unpack_from(content)[6]
    for number, section in enumerate(sections):
        if section.kind == bpf_elf.RELOCATIONS and section.name == ".rel.maps":
            struct.pack_into("<Q", content, table + number * SECTION.size + _SIZE_AT, 0)


def _replace_unsupported_map_pinning(content: bytearray, section: bpf_elf.Section) -> None:
    """Replace each pinning mode that libbpf does not support with pinning by name."""
    types, strings = parse_btf_types(content, section.offset)
    members = dict(_find_pinning_struct_members(content, types, strings))
    kinds = {at: decode_map_attribute(content, types, pointer) for at, pointer in members.items()}
    unknown = [at for at, kind in kinds.items() if kind not in (None, *_KNOWN_PINNING)]
    if not unknown:
        return
    known = chain(
        (pointer for at, pointer in members.items() if kinds[at] == _PIN_BY_NAME),
        (
            p
            for p in range(len(types))
            if decode_map_attribute(content, types, p) in _KNOWN_PINNING
        ),
    )
    replacement = next(known, None)
    if replacement is None:
        raise ValueError("its maps are pinned in a way that libbpf does not know")
    for at in unknown:
        struct.pack_into("<I", content, at + 4, replacement)


def _find_pinning_struct_members(
    content: bytearray, types: list[BtfType], strings: int
) -> Iterator[tuple[int, int]]:
    """Yield the offset and type of each struct member named `pinning`."""
    word = b"pinning\0"
    for type_ in types:
        if type_.kind == STRUCT:
            for at, name, pointer in iter_struct_members(content, type_):
                if content[strings + name : strings + name + len(word)] == word:
                    yield at, pointer
