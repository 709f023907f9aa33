"""Builds headers of rpm packages."""

import struct

STRING = 6
NAME, VERSION, RELEASE, EPOCH, ARCHITECTURE, SUMMARY = 1000, 1001, 1002, 1003, 1022, 1004

Entry = tuple[int, int, int, bytes]
KERNEL: tuple[Entry, ...] = (
    (NAME, STRING, 1, b"kernel-core\0"),
    (VERSION, STRING, 1, b"6.12.0\0"),
    (RELEASE, STRING, 1, b"55.el10\0"),
    (SUMMARY, 9, 1, b"The kernel\0"),
    (ARCHITECTURE, STRING, 1, b"x86_64\0"),
)


def header(*entries: Entry, length: int | None = None, count: int | None = None) -> bytes:
    """Put a header together as rpm's headerExport does, without its immutable region."""
    index, store = b"", b""
    for tag, kind, values, raw in entries:
        store += b"\0" * (-len(store) % 4)
        index += struct.pack(">IIII", tag, kind, len(store), values)
        store += raw
    counts = (len(entries) if count is None else count, len(store) if length is None else length)
    return struct.pack(">II", *counts) + index + store


def list_files(folders: list[bytes], files: dict[bytes, int]) -> tuple[Entry, ...]:
    """Return the entries for files, each of which has the number of its folder."""
    return (
        (1116, 4, len(files), struct.pack(f">{len(files)}I", *files.values())),
        (1117, 8, len(files), b"".join(name + b"\0" for name in files)),
        (1118, 8, len(folders), b"".join(name + b"\0" for name in folders)),
    )


def with_entry(entry: Entry) -> bytes:
    return header(*(old for old in KERNEL if old[0] != entry[0]), entry)
