"""Parses compiled eBPF objects in iproute2's format, which Cilium uses up to 1.17.

Their tail calls are in sections `MAP/INDEX`, such as `2/7`, and their maps in a section `maps`,
instead of or in addition to the maps that libbpf knows (`struct bpf_elf_map`, include/bpf_elf.h of
iproute2). Cilium's loader puts constants into the instructions that refer to them (cilium/cilium:
pkg/bpf/collection.go, 1.10 to 1.16); from 1.17 on they are read from memory. Objects for libbpf
are parsed, too, unless they need the kernel's types.
"""

import re
import struct
from dataclasses import dataclass, replace
from typing import Final

from trialboot.core.formats.elf import NO_BITS
from trialboot.features.load_test.rules import bpf_elf, btf

ARRAY: Final = 2  # BPF_MAP_TYPE_ARRAY
READ_ONLY: Final = 1 << 7  # BPF_F_RDONLY_PROG

_OLD_MAPS, _MAPS, _BTF_EXT = "maps", ".maps", ".BTF.ext"
_BTF_EXT_HEADER: Final = struct.Struct("<HBBIIIIIII")  # struct btf_ext_header
_TAIL_CALL: Final = re.compile(r"\d+/(0x[0-9a-f]+|\d+)", re.ASCII)
_CONSTANTS: Final = (".data", ".bss", ".rodata.config")
"""Sections whose values Cilium's loader may put into the instructions."""
_VALUES: Final = (".data", ".bss", ".rodata")
_INSTRUCTION: Final = struct.Struct("<BBhi")
_LOAD_ADDRESS, _CALL = 0x18, 0x85
_LOAD, _STORES = 1, (2, 3)  # BPF_LDX; BPF_ST and BPF_STX
_PSEUDO_CALL: Final = 1  # BPF_PSEUDO_CALL
_DESCRIPTOR: Final = 4  # size in bytes of a value that is a map or a program
_MAP_FIELDS: Final = 9  # 32-bit fields in struct bpf_elf_map
_LARGEST_CONSTANT: Final = 8
_LARGEST_SECTION: Final = 1 << 22  # for data sections: the kernel's own limit for a map value


@dataclass(frozen=True, slots=True, kw_only=True)
class BpfMapSpec:
    """One map for the kernel to create."""

    kind: int
    key: int
    """The size of a key, in bytes."""
    value: int
    """The size of a value, in bytes."""
    entries: int
    flags: int = 0
    inner: "BpfMapSpec | None" = None
    """For a map of maps: the template of the inner maps."""
    content: bytes = b""
    """The initial content of its first value, if any."""


@dataclass(frozen=True, slots=True, kw_only=True)
class MapReference:
    """An instruction that needs the descriptor of a map."""

    at: int
    """Its offset in the program."""
    map: int
    """The number of the map in its object."""
    offset: int | None = None
    """The offset in the map's value; None if it refers to the map itself."""


@dataclass(frozen=True, slots=True, kw_only=True)
class BpfProgramCode:
    """One program with all functions that it calls."""

    name: str
    section: str
    instructions: bytes
    references: tuple[MapReference, ...] = ()


@dataclass(frozen=True, slots=True, kw_only=True)
class ParsedBpfObject:
    """The maps and programs to load."""

    maps: tuple[BpfMapSpec, ...]
    programs: tuple[BpfProgramCode, ...]
    licence: bytes


def is_iproute2_format(raw: bytes) -> bool:
    """Return whether an object is in iproute2's format. Raises `ValueError` if it is invalid."""
    names = {section.name for section in bpf_elf.read_sections(raw)}
    return _OLD_MAPS in names or any(map(_TAIL_CALL.fullmatch, names))


def parse_iproute2_object(raw: bytes) -> ParsedBpfObject:
    """Return the maps and programs of an object. Raises `ValueError` for a damaged one."""
    try:
        return _Parser(raw).parse()
    except (struct.error, IndexError, KeyError, OverflowError, RecursionError) as error:
        raise ValueError(f"it is cut short or damaged: {error!r}") from error


class _Parser:
    def __init__(self, content: bytes) -> None:
        self._content = content
        self._sections = bpf_elf.read_sections(content)
        table = next((one for one in self._sections if one.kind == bpf_elf.SYMBOLS), None)
        if table is None:
            raise ValueError("it has no symbols")
        self._symbols = bpf_elf.read_symbols(content, table)
        self._strings = self._sections[table.link].offset
        self._maps: list[BpfMapSpec] = []
        self._places: dict[tuple[int, int], int] = {}
        """Section and offset of each map -> its number."""
        self._symbol_at: dict[int, dict[int, bpf_elf.Symbol]] = {
            number: {
                one.place: self._symbols[one.symbol]
                for one in bpf_elf.read_relocations(content, rows)
            }
            for rows in self._sections
            if rows.kind == bpf_elf.RELOCATIONS and self._sections[number := rows.info].is_code
        }
        """Section -> offset of an instruction -> what it refers to."""

    def parse(self) -> ParsedBpfObject:
        for number, section in enumerate(self._sections):
            if section.name == _BTF_EXT:
                # Instructions may have to be adapted to the kernel's structs.
                *_, size = _BTF_EXT_HEADER.unpack_from(self._content, section.offset)
                if size:
                    raise ValueError("it needs the types of the kernel")
            elif section.name == _OLD_MAPS:
                self._read_legacy_maps(number, section)
            elif section.name == _MAPS:
                self._read_btf_maps(number)
        self._in_memory = self._find_accessed_data_sections()
        functions = [
            one
            for one in self._symbols
            if one.kind == bpf_elf.FUNCTION and self._sections[one.section].is_code
        ]
        self._functions = {(one.section, one.value): one for one in functions}
        programs = tuple(
            self._join_program_with_its_callees(one)
            for one in functions
            if self._sections[one.section].name != ".text"
        )
        licence = next(
            (self._section_bytes(one) for one in self._sections if one.name == "license"), b""
        )
        return ParsedBpfObject(
            maps=tuple(self._maps), programs=programs, licence=licence.partition(b"\0")[0]
        )

    def _section_bytes(self, section: bpf_elf.Section) -> bytes:
        if section.size > _LARGEST_SECTION:
            raise ValueError(f"{section.name} is too large")
        if section.kind == NO_BITS:
            return bytes(section.size)
        return self._content[section.offset : section.offset + section.size]

    def _symbol_name(self, symbol: bpf_elf.Symbol) -> str:
        return bpf_elf.read_c_string(self._content, self._strings + symbol.name_at)

    # --- maps -----------------------------------------------------------------------------------

    def _register_map(self, place: tuple[int, int], made: BpfMapSpec) -> int:
        self._places[place] = len(self._maps)
        self._maps.append(made)
        return self._places[place]

    def _read_legacy_maps(self, number: int, section: bpf_elf.Section) -> None:
        """Read the maps of `maps`; the section's size determines how many fields each has."""
        places = [
            one.value for one in self._symbols if (one.section, one.kind) == (number, bpf_elf.DATA)
        ]
        width = min(section.size // max(len(places), 1) // 4, _MAP_FIELDS)
        templates: dict[int, BpfMapSpec] = {}
        found = []
        for place in places:
            row = struct.unpack_from(f"<{width}I", self._content, section.offset + place)
            whole = (*row, *[0] * (_MAP_FIELDS - width))
            kind, key, value, entries, flags, own, _, inner, _ = whole
            templates[own] = BpfMapSpec(
                kind=kind, key=key, value=value, entries=entries, flags=flags
            )
            found.append((place, templates[own], inner))
        for place, made, inner in found:
            template = templates.get(inner) if inner else None
            self._register_map((number, place), replace(made, inner=template))

    def _read_btf_maps(self, number: int) -> None:
        """Read the maps of `.maps`, which are described by their types alone."""
        described = next((one for one in self._sections if one.name == ".BTF"), None)
        if described is None:
            raise ValueError("its maps are not described")
        types, strings = btf.parse_btf_types(self._content, described.offset)
        variables = {
            bpf_elf.read_c_string(self._content, strings + one.name_at): one.third
            for one in types
            if one.kind == btf.VARIABLE
        }
        for symbol in self._symbols:
            if (symbol.section, symbol.kind) == (number, bpf_elf.DATA):
                made = self._parse_btf_map(types, strings, variables[self._symbol_name(symbol)])
                self._register_map((number, symbol.value), made)

    def _parse_btf_map(self, types: list[btf.BtfType], strings: int, number: int) -> BpfMapSpec:
        members = {
            bpf_elf.read_c_string(self._content, strings + name): member
            for _, name, member in btf.iter_struct_members(self._content, types[number])
        }

        def attribute(name: str) -> int:
            return btf.decode_map_attribute(self._content, types, members.get(name, 0)) or 0

        def size_of(name: str) -> int:
            if name not in members:
                return attribute(f"{name}_size")
            return btf.type_size(self._content, types, types[members[name]].third)

        inner = None
        if "values" in members:
            element, _ = btf.read_array_type_and_length(self._content, types[members["values"]])
            pointer = types[element]
            if types[pointer.third].kind == btf.STRUCT:  # otherwise they are programs
                inner = self._parse_btf_map(types, strings, pointer.third)
        return BpfMapSpec(
            kind=attribute("type"), key=size_of("key"), value=size_of("value") or _DESCRIPTOR,
            entries=attribute("max_entries"), flags=attribute("map_flags"), inner=inner,
        )  # fmt: skip

    # --- programs -------------------------------------------------------------------------------

    def _find_accessed_data_sections(self) -> set[int]:
        """Return the sections that programs read or write: the others are only constants.

        A constant is encoded as an address, so nothing is ever loaded from that address.
        """
        used = set()
        for code, symbols in self._symbol_at.items():
            offset = self._sections[code].offset
            for place, symbol in symbols.items():
                after = offset + place + 2 * _INSTRUCTION.size
                register = self._content[offset + place + 1] & 15
                operation, registers, _, _ = _INSTRUCTION.unpack_from(self._content, after)
                reads = operation & 7 == _LOAD and registers >> 4 == register
                writes = operation & 7 in _STORES and registers & 15 == register
                if reads or writes:
                    used.add(symbol.section)
        return used

    def _join_program_with_its_callees(self, entry: bpf_elf.Symbol) -> BpfProgramCode:
        """Concatenate a program and all functions that it calls."""
        code = bytearray()
        references: list[MapReference] = []
        placed: dict[tuple[int, int], int] = {}
        calls: list[tuple[int, tuple[int, int]]] = []
        waiting = [(entry.section, entry.value)]
        while waiting:
            where = waiting.pop()
            if where in placed:
                continue
            function = self._functions[where]
            begin = placed[where] = len(code)
            start = self._sections[function.section].offset + function.value
            code += self._content[start : start + function.size]
            symbols = self._symbol_at.get(where[0], {})
            for at in range(begin, len(code), _INSTRUCTION.size):
                place = function.value + at - begin
                operation, registers, _, number = _INSTRUCTION.unpack_from(code, at)
                if operation == _CALL and registers >> 4 == _PSEUDO_CALL:
                    called = self._resolve_call_target((where[0], place), number)
                    calls.append((at, called))
                    waiting.append(called)
                elif operation == _LOAD_ADDRESS and place in symbols:
                    references += self._resolve_relocation(code, at, symbols[place])
        for at, where in calls:
            distance = (placed[where] - at) // _INSTRUCTION.size - 1
            struct.pack_into("<i", code, at + 4, distance)
        return BpfProgramCode(
            name=self._symbol_name(entry),
            section=self._sections[entry.section].name,
            instructions=bytes(code),
            references=tuple(references),
        )

    def _resolve_call_target(self, place: tuple[int, int], number: int) -> tuple[int, int]:
        """Return section and offset of the function that an instruction calls.

        `number` counts instructions from the call's symbol or, without one, from the call itself.
        """
        section, offset = place
        symbol = self._symbol_at.get(section, {}).get(offset)
        if symbol:
            section, offset = symbol.section, symbol.value
        return section, offset + (number + 1) * _INSTRUCTION.size

    def _resolve_relocation(
        self, code: bytearray, at: int, symbol: bpf_elf.Symbol
    ) -> list[MapReference]:
        """Return the reference to a map, or put a constant into the instruction."""
        section = self._sections[symbol.section]
        (number,) = struct.unpack_from("<i", code, at + 4)
        place = symbol.value + number
        if section.name in (_OLD_MAPS, _MAPS):
            return [MapReference(at=at, map=self._places[symbol.section, place])]
        if not section.name.startswith(_VALUES):
            raise ValueError(f"it refers to «{self._symbol_name(symbol) or section.name}»")
        if section.name in _CONSTANTS and symbol.section not in self._in_memory:
            value = self._read_constant(symbol.section, place)
            struct.pack_into("<I", code, at + 4, value & 0xFFFFFFFF)
            struct.pack_into("<I", code, at + 12, value >> 32)
            return []
        where = (symbol.section, -1)
        if where not in self._places:
            flags = READ_ONLY if section.name.startswith(".rodata") else 0
            content = self._section_bytes(section)
            made = BpfMapSpec(
                kind=ARRAY, key=4, value=len(content), entries=1, flags=flags, content=content
            )
            self._register_map(where, made)
        return [MapReference(at=at, map=self._places[where], offset=place)]

    def _read_constant(self, section: int, place: int) -> int:
        """Return the value of the variable at this offset of a section."""
        sizes = (
            one.size
            for one in self._symbols
            if (one.section, one.value, one.kind) == (section, place, bpf_elf.DATA)
        )
        size = min(next(sizes, _LARGEST_CONSTANT), _LARGEST_CONSTANT)
        return int.from_bytes(
            self._section_bytes(self._sections[section])[place : place + size], "little"
        )
