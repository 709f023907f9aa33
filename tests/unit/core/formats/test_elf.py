"""ELF files as far as a module is asked: sections, modinfo, build-id; damaged and hostile ones."""

import struct

import pytest

from tests.fakes.module_files import elf64, note
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats import elf

FILE = elf64({".text": b"code", ".modinfo": b"license=GPL\0", ".note": b"n"})
OFFSET_OF_TABLE, WIDTH, COUNT, NAMES_AT = 40, 58, 60, 62
NO_TABLE = "it is cut short: the table of its sections is not whole"
NO_NAMES = "it is cut short: the names of its sections are not whole"


def piece_of(raw: bytes) -> elf.Piece:
    """Read as pread(2) does, and refuse what would make it ask for too much."""

    def piece(length: int, offset: int) -> bytes:
        assert 0 <= length <= len(raw) or offset == 0
        return raw[offset : offset + length]

    return piece


def sections(raw: bytes, *wanted: str) -> dict[str, bytes] | Unknown:
    return elf.read_sections(piece_of(raw), len(raw), wanted)


def changed(at: int, kind: str, value: int) -> bytes:
    raw = bytearray(FILE)
    struct.pack_into(kind, raw, at, value)
    return bytes(raw)


def row(number: int, field: int) -> int:
    """Give the place of one field of one section's row."""
    (table,) = struct.unpack_from("<Q", FILE, OFFSET_OF_TABLE)
    return int(table) + 64 * number + (0, 4, 8, 16, 24, 32)[field]


def test_only_requested_sections_are_returned() -> None:
    assert sections(FILE, ".modinfo", ".note", ".bss") == {
        ".modinfo": b"license=GPL\0",
        ".note": b"n",
    }
    assert sections(FILE) == {}


def test_file_reads_are_limited_to_headers_and_requested_sections() -> None:
    asked: list[tuple[int, int]] = []

    def piece(length: int, offset: int) -> bytes:
        asked.append((length, offset))
        return FILE[offset : offset + length]

    elf.read_sections(piece, len(FILE), (".modinfo",))
    assert [length for length, _ in asked] == [
        64,
        64 * 5,
        len(b"\0.text\0.modinfo\0.note\0.shstrtab\0"),
        12,
    ]


def test_first_section_wins_when_names_are_duplicated() -> None:
    raw = elf64({".modinfo": b"first", ".modinfx": b"second"}).replace(b".modinfx", b".modinfo")
    assert sections(raw, ".modinfo") == {".modinfo": b"first"}


def test_nobits_section_is_omitted() -> None:
    assert sections(changed(row(2, 1), "<I", 8), ".modinfo") == {}


@pytest.mark.parametrize(
    ("raw", "why"),
    [
        (b"", "it is not a little-endian ELF64 file"),
        (FILE[:63], "it is not a little-endian ELF64 file"),
        (b"\xfd7zXZ" + b"\0" * 99, "it is not a little-endian ELF64 file"),
        (changed(4, "B", 1), "it is not a little-endian ELF64 file"),
        (changed(5, "B", 2), "it is not a little-endian ELF64 file"),
        (changed(WIDTH, "<H", 40), "its sections are described by 40 bytes, not 64"),
        (changed(COUNT, "<H", 6), NO_TABLE),
        (changed(OFFSET_OF_TABLE, "<Q", 1 << 63), NO_TABLE),
        (FILE[:-1], NO_TABLE),
        (changed(COUNT, "<H", 0), "its sections have no names"),
        (changed(NAMES_AT, "<H", 5), "its sections have no names"),
        (changed(row(4, 4), "<Q", 1 << 40), NO_NAMES),
        (changed(row(2, 5), "<Q", 1 << 40), "it is cut short: .modinfo is not whole"),
        (changed(row(2, 4), "<Q", (1 << 64) - 1), "it is cut short: .modinfo is not whole"),
    ],
)  # fmt: skip
def test_malformed_file_gives_unknown_with_reason(raw: bytes, why: str) -> None:
    assert sections(raw, ".modinfo") == Unknown(why)


def test_file_truncated_during_read_gives_unknown() -> None:
    def piece(length: int, offset: int) -> bytes:
        return FILE[:100][offset : offset + length]

    assert elf.read_sections(piece, len(FILE), (".modinfo",)) == Unknown(NO_TABLE)


def test_oversized_section_is_rejected_without_being_read() -> None:
    asked: list[int] = []

    def piece(length: int, offset: int) -> bytes:
        asked.append(length)
        return changed(row(2, 5), "<Q", 1 << 30)[offset : offset + length]

    found = elf.read_sections(piece, 1 << 40, (".modinfo",))
    assert found == Unknown("it is cut short: .modinfo is not whole")
    assert max(asked) <= 1 << 22


def test_modinfo_preserves_order_of_repeated_values() -> None:
    assert elf.parse_modinfo(b"\0firmware=b\0firmware=a=1\0\0noise\0name=\xff\0version=") == {
        "firmware": ("b", "a=1"),
        "name": ("\ufffd",),
        "version": ("",),
    }


def test_module_parameters_are_listed_once_with_or_without_description() -> None:
    modinfo = b"parm=b:text: more\0parmtype=b:int\0parmtype=a:bool\0"  # codespell:ignore parm
    words = elf.parse_modinfo(modinfo)
    assert elf.parse_module_parameters(words) == ("a", "b")
    assert elf.parse_module_parameters({}) == ()


@pytest.mark.parametrize(
    ("notes", "answer"),
    [
        (b"", ""),
        (note(b"\x01\xab"), "01ab"),
        (note(b"x", owner=b"Linux\0") + note(b"\x02"), "02"),
        (note(b"x", kind=1) + note(b"\x03"), "03"),
        (note(b"x", owner=b"Xen\0"), ""),
        (note(b""), ""),
    ],
)
def test_build_id_is_parsed_from_elf_notes(notes: bytes, answer: str) -> None:
    assert elf.parse_build_id(notes) == answer


@pytest.mark.parametrize("kept", [1, 11, 12, 15, 16, 35])
def test_truncated_note_gives_unknown_build_id(kept: int) -> None:
    assert elf.parse_build_id(note(b"i" * 20)[:kept]) == Unknown("its notes are cut short")


def test_needed_libraries_are_parsed_from_dynamic_section() -> None:
    strings = b"\0libc.so.6\0libelf.so.1\0"
    entries = ((1, 1), (5, 0), (1, 11), (0, 0))
    dynamic = b"".join(struct.pack("<QQ", *entry) for entry in entries)
    assert elf.parse_needed_libraries(dynamic, strings) == ("libc.so.6", "libelf.so.1")
    assert elf.parse_needed_libraries(dynamic[:20], strings) == ("libc.so.6",)
    assert elf.parse_needed_libraries(b"", b"") == ()
