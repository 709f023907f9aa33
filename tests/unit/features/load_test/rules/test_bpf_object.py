"""The ELF patch: Cilium's traits become what libbpf takes, and no bytes at all break it."""

import struct

import pytest

from tests.bpf.objects import build
from tests.fakes.module_files import elf64
from tests.programs import require_program
from trialboot.features.load_test.rules import bpf_elf, bpf_object, btf
from trialboot.features.load_test.rules.bpf_object import patch_object_for_libbpf

require_program("clang")

CILIUM = build("cilium")
PLAIN = build("set_retval")
MACHINE, KIND = 18, 16


def with_half_word(at: int, value: int) -> bytes:
    raw = bytearray(CILIUM)
    struct.pack_into("<H", raw, at, value)
    return bytes(raw)


def test_object_without_cilium_extensions_is_not_patched() -> None:
    assert patch_object_for_libbpf(PLAIN) == PLAIN


def test_patch_keeps_length_and_changes_only_a_few_bytes() -> None:
    new = patch_object_for_libbpf(CILIUM)
    assert len(new) == len(CILIUM)
    changed = [at for at in range(len(new)) if new[at] != CILIUM[at]]
    # A pinning's type, two symbols made global, two initial values that name a function.
    assert 3 <= len(changed) <= 20


def test_patch_is_idempotent() -> None:
    once = patch_object_for_libbpf(CILIUM)
    assert patch_object_for_libbpf(once) == once


@pytest.mark.parametrize(
    ("raw", "why"),
    [
        (b"", "it is not a little-endian ELF64 file"),
        (b"\x7fELF\x01\x01" + bytes(100), "it is not a little-endian ELF64 file"),
        (b"\x7fELF\x02\x02" + bytes(100), "it is not a little-endian ELF64 file"),
        (with_half_word(MACHINE, 62), "it is not an eBPF object"),
        (with_half_word(KIND, 2), "it is not an eBPF object"),
        (with_half_word(58, 40), "its sections are described by 40 bytes, not 64"),
        (elf64({".text": b"code"}), "it is not an eBPF object"),
        (CILIUM[:-200], "cut short"),
        (CILIUM[:80], "cut short"),
    ],
)
def test_truncated_or_non_ebpf_file_is_rejected(raw: bytes, why: str) -> None:
    with pytest.raises(ValueError, match=why):
        patch_object_for_libbpf(raw)


# --- maps that are pinned otherwise --------------------------------------------------------------

MAGIC = b"\x9f\xeb\x01"
BY_NAME = 1


def btf_of(content: bytearray) -> tuple[list[btf.BtfType], dict[int, int]]:
    """Give the types of an object, and the places of all members called `pinning`."""
    section = next(
        s for s in bpf_elf.read_sections(content) if content[s.offset : s.offset + 3] == MAGIC
    )
    types, strings = btf.parse_btf_types(content, section.offset)
    return types, dict(bpf_object._find_pinning_struct_members(content, types, strings))


def pinnings(content: bytearray) -> list[int | None]:
    types, members = btf_of(content)
    return [btf.decode_map_attribute(content, types, pointer) for pointer in members.values()]


def all_foreign() -> bytearray:
    """Cilium's object, with every map pinned as only Cilium's loader knows."""
    content = bytearray(CILIUM)
    types, members = btf_of(content)
    foreign = next(
        m for m, p in members.items() if btf.decode_map_attribute(content, types, p) not in (0, 1)
    )
    for member in members:
        content[member + 4 : member + 8] = CILIUM[foreign + 4 : foreign + 8]
    return content


def test_cilium_specific_map_pinning_mode_is_replaced_by_the_libbpf_one() -> None:
    assert sorted(map(str, pinnings(bytearray(CILIUM)))) == ["1", "16"]
    assert pinnings(bytearray(patch_object_for_libbpf(CILIUM))) == [BY_NAME, BY_NAME]


def test_map_gets_a_valid_pinning_mode_even_if_no_map_is_pinned_by_name() -> None:
    assert pinnings(bytearray(patch_object_for_libbpf(bytes(all_foreign()))))[0] in (0, 1)


def test_object_is_rejected_if_no_btf_type_encodes_a_valid_pinning_value() -> None:
    content = all_foreign()
    types, _ = btf_of(content)
    for kind in types:
        if kind.kind == btf.ARRAY:
            at = kind.at + btf.TYPE.size + 8
            if content[at : at + 4] in (struct.pack("<I", 0), struct.pack("<I", 1)):
                content[at : at + 4] = struct.pack("<I", 7)
    with pytest.raises(ValueError, match="pinned in a way that libbpf does not know"):
        patch_object_for_libbpf(bytes(content))


def test_map_pinning_mode_is_not_patched_if_it_is_not_a_number() -> None:
    content = bytearray(CILIUM)
    types, members = btf_of(content)
    plain = next(
        number
        for number, kind in enumerate(types)
        if kind.kind == btf.POINTER
        and (kind.third >= len(types) or types[kind.third].kind != btf.ARRAY)
    )
    for member in members:
        content[member + 4 : member + 8] = struct.pack("<I", plain)
    assert pinnings(content) == [None, None]
    assert pinnings(bytearray(patch_object_for_libbpf(bytes(content)))) == [None, None]


def test_btf_with_invalid_magic_is_rejected() -> None:
    broken = bytes(CILIUM).replace(MAGIC, b"\0\0\0")
    with pytest.raises(ValueError, match="has an invalid header"):
        patch_object_for_libbpf(broken)


def test_truncated_btf_is_rejected() -> None:
    content = bytearray(CILIUM)
    # struct btf_header: type_len is its fourth number of 32 bits (include/uapi/linux/btf.h).
    struct.pack_into("<I", content, content.index(MAGIC) + 12, len(content))
    with pytest.raises(ValueError, match="cut short"):
        patch_object_for_libbpf(bytes(content))


def test_unknown_btf_kind_is_rejected() -> None:
    content = bytearray(CILIUM)
    types, _ = btf_of(content)
    content[types[1].at + 7] = 31
    with pytest.raises(ValueError, match="kind 31, which is not known"):
        patch_object_for_libbpf(bytes(content))


# --- sections and initial values -----------------------------------------------------------------


@pytest.mark.parametrize(
    ("offset", "size", "why"),
    [(64, len(CILIUM), "a section is incomplete"), (len(CILIUM) - 9, 9, "cut short or damaged")],
)
def test_truncated_section_is_rejected(offset: int, size: int, why: str) -> None:
    content = bytearray(CILIUM)
    number = next(n for n, s in enumerate(bpf_elf.read_sections(content)) if s.kind == 2)
    # e_shoff, and sh_offset and sh_size of the table of symbols (elf(5)).
    (sections,) = struct.unpack_from("<Q", content, 0x28)
    struct.pack_into("<QQ", content, sections + 64 * number + 0x18, offset, size)
    with pytest.raises(ValueError, match=why):
        patch_object_for_libbpf(bytes(content))


def test_relocation_in_maps_section_is_not_patched_unless_it_points_to_a_function() -> None:
    content = bytearray(CILIUM)
    sections = bpf_elf.read_sections(content)
    table = next(section for section in sections if section.name == ".rel.maps")
    maps = sections[table.info]
    entries = range(table.offset, table.offset + table.size, bpf_elf.RELOCATION.size)
    for at in entries:
        place, _ = bpf_elf.RELOCATION.unpack_from(content, at)
        struct.pack_into("<Q", content, maps.offset + place, 1)
    new = patch_object_for_libbpf(bytes(content))
    assert new[table.offset : table.offset + table.size] == bytes(
        content[table.offset : table.offset + table.size]
    )
