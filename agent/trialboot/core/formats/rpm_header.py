"""Parses headers of rpm packages, as rpm's database stores them: names, versions and files.

The format is that of rpm's lib/header.c and of its manual, «RPM V4 Package format»: two counts, an
index of (tag, type, offset, count), then the store that the offsets point into; big-endian.
"""

import re
import struct
from collections.abc import Collection, Mapping
from typing import Final

from trialboot.core.basic_host_facts import Package, Unknown

_COUNTS: Final = struct.Struct(">II")
_ENTRY: Final = struct.Struct(">IIII")
_NUMBER: Final = struct.Struct(">I")

_NAME, _VERSION, _RELEASE, _EPOCH, _ARCHITECTURE, _SOURCE = 1000, 1001, 1002, 1003, 1022, 1044
_WANTED: Final = frozenset({_NAME, _VERSION, _RELEASE, _EPOCH, _ARCHITECTURE, _SOURCE})
_FOLDER_NUMBERS, _FILE_NAMES, _FOLDERS = 1116, 1117, 1118
_SOURCE_FILE: Final = re.compile(r"(.+)-([^-]+-[^-]+)\.(?:no)?src\.rpm")
_INT32, _STRING = 4, 6

_MAX_ENTRIES: Final = 65_535
"""rpm's own limit (header.c, HEADER_TAGS_MAX)."""
_MAX_STRING_BYTES: Final = 1024
"""In bytes, for a name, version, release or architecture. The longest known names: about 100."""


def parse_header(raw: bytes) -> Package | Unknown:
    """Return the package that a header describes.

    The version is `[EPOCH:]VERSION-RELEASE`, without an epoch of 0. The architecture is empty only
    for `gpg-pubkey`, a key that rpm keeps among its packages. A source's version has no epoch.
    """
    tags = _parse_package_tags(raw)
    if isinstance(tags, Unknown):
        return tags
    name, version, release = tags.get(_NAME, ""), tags.get(_VERSION, ""), tags.get(_RELEASE, "")
    if not (name and version and release):
        return Unknown("an rpm header has no name, version or release")
    epoch = tags.get(_EPOCH, "0")
    source = _SOURCE_FILE.fullmatch(tags.get(_SOURCE, ""))
    return Package(
        name=name,
        architecture=tags.get(_ARCHITECTURE, ""),
        version=f"{version}-{release}" if epoch == "0" else f"{epoch}:{version}-{release}",
        source=source[1] if source else "",
        source_version=source[2] if source else "",
    )


def parse_file_paths(raw: bytes) -> list[bytes]:
    """Return the paths of a package's files, as far as its header can be read."""
    found = _find_entries(raw, (_FOLDER_NUMBERS, _FILE_NAMES, _FOLDERS))
    if isinstance(found, Unknown):
        return []
    store, entries = found
    values = {tag: (bytes(store[offset:]), count) for tag, _, offset, count in entries}
    numbers, _ = values.get(_FOLDER_NUMBERS, (b"", 0))
    names, folders = (_split_strings(*values.get(x, (b"", 0))) for x in (_FILE_NAMES, _FOLDERS))
    places = _NUMBER.iter_unpack(numbers[: len(numbers) - len(numbers) % _NUMBER.size])
    pairs = zip(places, names, strict=False)
    return [folders[place] + name for (place,), name in pairs if place < len(folders)]


def _split_strings(data: bytes, count: int) -> list[bytes]:
    return data.split(b"\0", count)[:-1]


def _find_entries(
    raw: bytes, wanted: Collection[int]
) -> tuple[memoryview, list[tuple[int, int, int, int]]] | Unknown:
    """Return a header's store, and the entries of its index that have one of these tags."""
    if len(raw) < _COUNTS.size:
        return Unknown("an rpm header is cut off")
    entries, length = _COUNTS.unpack_from(raw)
    start = _COUNTS.size + entries * _ENTRY.size
    if entries > _MAX_ENTRIES or len(raw) < start + length:
        return Unknown("an rpm header is truncated or invalid")
    index = _ENTRY.iter_unpack(raw[_COUNTS.size : start])
    return memoryview(raw)[start : start + length], [x for x in index if x[0] in wanted]


def _parse_package_tags(raw: bytes) -> Mapping[int, str] | Unknown:
    found = _find_entries(raw, _WANTED)
    if isinstance(found, Unknown):
        return found
    store, entries = found
    tags: dict[int, str] = {}
    for tag, kind, offset, count in entries:
        value = _parse_tag_value(store, kind, offset, count)
        if value is None:
            return Unknown(f"an rpm header's tag {tag} cannot be read")
        tags[tag] = value
    return tags


def _parse_tag_value(store: memoryview, kind: int, offset: int, count: int) -> str | None:
    """Return the value of an entry as text; None unless it is one number or one string."""
    if count != 1:
        return None
    if kind == _INT32:
        field = store[offset : offset + _NUMBER.size]
        return str(_NUMBER.unpack(field)[0]) if len(field) == _NUMBER.size else None
    text, end, _ = bytes(store[offset : offset + _MAX_STRING_BYTES]).partition(b"\0")
    if kind != _STRING or not end:
        return None
    return text.decode(errors="replace")
