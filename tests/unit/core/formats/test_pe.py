"""Headers of UEFI programs: sections, signatures, and where a whole file ends."""

import struct

import pytest

from tests.fakes.boot_programs import uefi_program
from trialboot.core.formats.pe import FileRange, parse_headers, resolve_long_section_names

PLAIN = uefi_program(__text=b"code", __sbatlevel=b"level")


def test_sections_are_found_by_short_and_long_names() -> None:
    headers = parse_headers(PLAIN)
    assert headers.sections == {".text": FileRange(1024, 4), "/4": FileRange(1536, 5)}
    assert headers.texts == 2048
    named = resolve_long_section_names(headers.sections, PLAIN[headers.texts :])
    assert named == {".text": FileRange(1024, 4), ".sbatlevel": FileRange(1536, 5)}


def test_signature_is_located_through_certificate_table() -> None:
    assert [
        (headers.is_signed, headers.signatures, headers.end)
        for signature in (0, 0x5C0)
        if (headers := parse_headers(uefi_program(signature=signature, __text=b"code")))
    ] == [(False, FileRange(0, 0), 1536), (True, FileRange(1540, 0x5C0), 1536)]


def test_signature_is_found_in_32_bit_pe_file() -> None:
    raw = bytearray(uefi_program(__text=b"code"))
    raw[0x58:0x5A], raw[0x58 + 92 : 0x58 + 96] = b"\x0b\x01", struct.pack("<I", 16)
    raw[0x58 + 128 : 0x58 + 136] = struct.pack("<II", 4096, 8)
    headers = parse_headers(bytes(raw))
    assert (headers.is_signed, headers.signatures) == (True, FileRange(4096, 8))


@pytest.mark.parametrize("size", [0, 2, 0x40, 0x44, 0x50])
def test_truncated_headers_parse_as_none(size: int) -> None:
    assert parse_headers(PLAIN[:size]) is None


def test_bare_coff_header_gives_no_sections_and_no_signature() -> None:
    bare = PLAIN[:0x44] + struct.pack("<HHIIIHH", 0x8664, 0, 0, 0, 0, 0, 0)
    headers = parse_headers(bare)
    assert (headers.sections, headers.texts, headers.is_signed, headers.end) == ({}, 0, False, 0)
