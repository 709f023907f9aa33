"""Objects of iproute2: programs, maps and constants are found, and no bytes at all break it."""

import struct

import pytest

from tests.bpf.objects import build
from tests.fakes.module_files import elf64
from tests.programs import require_program
from trialboot.core.formats import elf
from trialboot.features.load_test.rules import bpf_elf
from trialboot.features.load_test.rules.bpf_elf import read_program_names
from trialboot.features.load_test.rules.iproute2_object import (
    ARRAY,
    READ_ONLY,
    BpfMapSpec,
    BpfProgramCode,
    ParsedBpfObject,
    is_iproute2_format,
    parse_iproute2_object,
)

require_program("clang")

OLD = build("iproute2")
IN_MEMORY = build("iproute2_in_memory")
INNER = BpfMapSpec(kind=ARRAY, key=4, value=16, entries=1)
PROGRAMS = {
    "tail_first": "2/1",
    "tail_second": "2/0x2",
    "cil_from_test": "from-container",
}


def _program(found: ParsedBpfObject, name: str) -> BpfProgramCode:
    return next(one for one in found.programs if one.name == name)


@pytest.mark.parametrize(
    ("name", "is_old"),
    [("iproute2", True), ("iproute2_too_large", True), ("cilium", False), ("set_retval", False)],
)
def test_iproute2_format_is_detected_from_sections(name: str, *, is_old: bool) -> None:
    assert is_iproute2_format(build(name)) is is_old


@pytest.mark.parametrize("name", ["cilium", "iproute2"])
def test_program_names_are_read_from_iproute2_and_libbpf_objects(name: str) -> None:
    """A function that they call is none: `rank` is in `.text`."""
    assert read_program_names(build(name)) == PROGRAMS.keys()


@pytest.mark.parametrize("raw", [b"", OLD[:80], OLD[:2000], elf64({".text": b"code"})])
def test_truncated_or_non_ebpf_file_is_rejected_by_all_parsers(raw: bytes) -> None:
    for read in (is_iproute2_format, parse_iproute2_object, read_program_names):
        with pytest.raises(ValueError, match=r"not a little-endian|cut short|not an eBPF"):
            read(raw)


def test_legacy_and_btf_map_definitions_are_parsed() -> None:
    found = parse_iproute2_object(OLD)
    assert found.licence == b"Dual BSD/GPL"
    assert {one.name: one.section for one in found.programs} == PROGRAMS
    assert set(found.maps) == {
        BpfMapSpec(kind=3, key=4, value=4, entries=8),
        BpfMapSpec(kind=3, key=4, value=4, entries=2),
        INNER,
        BpfMapSpec(kind=12, key=4, value=4, entries=2, inner=INNER),
        BpfMapSpec(kind=1, key=4, value=16, entries=1 << 20),
        BpfMapSpec(kind=ARRAY, key=4, value=8, entries=1, content=bytes(8)),  # .bss
    }


def test_map_references_are_resolved_for_each_program() -> None:
    found = parse_iproute2_object(OLD)
    used = {
        name: [found.maps[one.map].kind for one in _program(found, name).references]
        for name in PROGRAMS
    }
    assert used == {"tail_first": [1, 2, 3, 3], "tail_second": [2, 12, 12], "cil_from_test": [3]}


def test_called_functions_are_appended_to_the_calling_program() -> None:
    """It calls `rank` twice, and that calls `limit`, which is in the same section."""
    second = _program(parse_iproute2_object(OLD), "tail_second").instructions
    calls = [
        at + 8 + number * 8
        for at in range(0, len(second), 8)
        for code, registers, _, number in [struct.unpack_from("<BBhi", second, at)]
        if (code, registers) == (0x85, 0x10)
    ]
    assert len(calls) == 3
    assert len(set(calls)) == 2
    for begin in (*calls, len(second)):
        assert second[begin - 8] == 0x95  # what is before it ends with its exit


def test_constant_is_inlined_up_to_cilium_1_16_and_read_from_map_since_1_17() -> None:
    load = struct.pack("<BBhiBBhi", 0x18, 3, 0, 7, 0, 0, 0, 0)
    assert load in _program(parse_iproute2_object(OLD), "cil_from_test").instructions
    found = parse_iproute2_object(IN_MEMORY)
    program = _program(found, "cil_from_test")
    assert load not in program.instructions
    (config,) = (one for one in program.references if one.offset is not None)
    assert config.offset == 0
    assert found.maps[config.map] == BpfMapSpec(
        kind=ARRAY, key=4, value=4, entries=1, flags=READ_ONLY, content=struct.pack("<I", 7)
    )


# --- damaged objects -----------------------------------------------------------------------------


def _with_section(name: str, at: int, value: int, layout: str = "<I") -> bytes:
    """Change a number in the row of a section (elf(5), Elf64_Shdr)."""
    raw = bytearray(OLD)
    number = next(n for n, one in enumerate(bpf_elf.read_sections(raw)) if one.name == name)
    (table,) = struct.unpack_from("<Q", raw, 0x28)
    struct.pack_into(layout, raw, table + number * elf.SECTION.size + at, value)
    return bytes(raw)


def _with_types_of_the_kernel() -> bytes:
    raw = bytearray(OLD)
    types = next(one for one in bpf_elf.read_sections(raw) if one.name == ".BTF.ext")
    struct.pack_into("<I", raw, types.offset + 28, 1)  # core_relo_len
    return bytes(raw)


@pytest.mark.parametrize(
    ("raw", "why"),
    [
        (_with_types_of_the_kernel(), "it needs the types of the kernel"),
        (_with_section(".symtab", 4, 1), "it has no symbols"),
        (_with_section(".BTF", 0, 0), "its maps are not described"),
        (_with_section("maps", 0, 0), "it refers to «test_calls»"),
        (_with_section(".bss", 32, 1 << 40, "<Q"), ".bss is too large"),
        (_with_section(".symtab", 32, 24, "<Q"), "cut short or damaged"),
    ],
)
def test_unsupported_or_damaged_object_is_rejected_with_reason(raw: bytes, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        parse_iproute2_object(raw)


def test_symbol_table_with_invalid_string_section_is_rejected() -> None:
    with pytest.raises(ValueError, match="cut short or damaged"):
        read_program_names(_with_section(".symtab", 40, 99))
