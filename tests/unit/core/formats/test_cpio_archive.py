"""The reading side of newc: where members lie, and what is no archive."""

import pytest

from trialboot.core.formats.cpio_archive import (
    HEADER,
    CpioMember,
    build_archive,
    decode_member_name,
    parse_member_header,
)


def members(raw: bytes) -> list[tuple[str, bytes]]:
    found, at = [], 0
    while isinstance(member := parse_member_header(raw[at : at + HEADER], at), CpioMember):
        name = decode_member_name(raw[member.name_at : member.name_at + member.name_size])
        found.append((name, raw[member.content_at : member.content_at + member.size]))
        at = member.next_offset
    return found


def test_archive_omits_directory_entries_for_dracut_hook_paths() -> None:
    hooks = ("usr/lib/dracut/hooks/a.sh", "var/lib/dracut/hooks/a.sh")
    files = {**dict.fromkeys(hooks, (0o755, b"x")), "scripts/b": (0o755, b"y")}
    assert members(build_archive(files)) == [
        ("scripts", b""),
        ("scripts/b", b"y"),
        *((hook, b"x") for hook in hooks),
        ("TRAILER!!!", b""),
    ]


def header(
    magic: bytes = b"070701", size: bytes = b"00000001", name: bytes = b"00000002"
) -> bytes:
    zero = b"00000000"
    return magic + zero * 6 + size + zero * 4 + name + zero


def test_member_offsets_are_relative_to_initrd_start() -> None:
    assert parse_member_header(header(magic=b"070702"), 512) == CpioMember(
        name_at=622, name_size=2, content_at=624, size=1, inode=0, mode=0, links=0
    )
    for shortest_and_longest in (b"00000001", b"00001000"):
        assert isinstance(parse_member_header(header(name=shortest_and_longest), 0), CpioMember)


@pytest.mark.parametrize("raw", [b"", b"\0" * HEADER, b"\x28\xb5\x2f\xfd" * 40, b"07070"])
def test_data_without_cpio_magic_yields_no_member(raw: bytes) -> None:
    assert parse_member_header(raw, 0) is None


@pytest.mark.parametrize(
    "raw",
    [
        header()[:-1],
        header(size=b"0000000g"),
        header(size=b"-0000001"),
        header(name=b"00000000"),
        header(name=b"00001001"),
        header(name=b"ffffffff"),
    ],
)
def test_damaged_header_is_reported_with_byte_offset(raw: bytes) -> None:
    assert "byte 512" in parse_member_header(raw, 512).why
