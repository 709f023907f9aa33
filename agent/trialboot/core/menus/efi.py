"""Parses and writes EFI's boot variables: load options with device paths, BootOrder, BootNext.

The layouts are those of the UEFI specification 2.10, sections 3.1.3 (load options), 3.3 (the
variables) and 10.3 (device paths). A value with another layout is Unknown: it is not ours, and is
not changed.
"""

import re
import struct
from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final
from uuid import UUID

from trialboot.core.basic_host_facts import Unknown

ACTIVE: Final = 1
"""LOAD_OPTION_ACTIVE: the firmware may start it."""

TRIAL_ENTRY: Final = "trialboot trial"
"""The description of our only entry. It is never in BootOrder."""
TRIAL_FOLDER: Final = "EFI/trialboot"
"""The folder of our entry's files on the ESP."""

_NAME: Final = re.compile(r"Boot([0-9A-Fa-f]{4})")
_NUMBER_COUNT: Final = 0x10000
_NUMBER: Final = struct.Struct("<H")
_OPTION: Final = struct.Struct("<IH")
"""Attributes, FilePathListLength."""
_NODE: Final = struct.Struct("<BBH")
"""Type, subtype and length of a node of a device path."""
_DISK: Final = struct.Struct("<IQQ16sBB")
"""Partition number, start, size, signature, format and signature type of a hard drive node."""
_MEDIA: Final = 0x04
_HARD_DRIVE: Final = 0x01
_FILE: Final = 0x04
_MESSAGING: Final = 0x03
_NETWORK: Final = frozenset({0x0B, 0x0C, 0x0D, 0x18})
"""MAC address, IPv4, IPv6, URI (10.3.4)."""
_END: Final = 0x7F
_WHOLE: Final = 0xFF


@dataclass(frozen=True, slots=True, kw_only=True)
class Partition:
    """A partition in a device path (hard drive media device path, 10.3.5.1)."""

    number: int
    start: int
    """In disk blocks, as is `size`."""
    size: int
    signature: bytes
    """16 bytes: a GPT's GUID, or the four bytes of an MBR and zeros."""
    is_gpt: bool


@dataclass(frozen=True, slots=True, kw_only=True)
class LoadOption:
    """The content of one `Boot####`, as far as it names a file on a partition."""

    description: str
    partition: Partition | None = None
    """None if the path begins at a bus, or names no partition at all."""
    file: str = ""
    """With slashes, from the root of the partition; empty if the firmware chooses the file."""
    attributes: int = ACTIVE
    by_network: bool = False
    """The firmware gets the file from a server."""


def parse_boot_variable_name(name: str) -> int | None:
    """Return the number in the name of a `Boot####`; some firmware uses lower case."""
    match = _NAME.fullmatch(name)
    return int(match[1], 16) if match else None


def parse_boot_number(value: bytes) -> int | Unknown:
    """Parse the u16 of BootNext or BootCurrent, without the attributes before it."""
    return (
        _NUMBER.unpack(value)[0] if len(value) == _NUMBER.size else Unknown("not two bytes long")
    )


def encode_boot_number(number: int) -> bytes:
    """Return the value of BootNext for a number."""
    return _NUMBER.pack(number)


def parse_boot_order(value: bytes) -> tuple[int, ...] | Unknown:
    """Parse BootOrder. A number may appear twice, and may have no entry."""
    if len(value) % _NUMBER.size:
        return Unknown("BootOrder is not made of pairs of bytes")
    return tuple(number for (number,) in _NUMBER.iter_unpack(value))


def encode_boot_order(order: Iterable[int]) -> bytes:
    """Return the value of BootOrder for these numbers."""
    return b"".join(map(_NUMBER.pack, order))


def find_fallback_load_option(
    order: Sequence[int], options: Mapping[int, LoadOption | Unknown], loader: int | None
) -> LoadOption | Unknown | None:
    """Return the option that the firmware starts after a boot loader returns an error (3.1.1).

    That is the next active option of BootOrder; None if nothing follows. `loader` is BootCurrent.
    A loader that is not in BootOrder is treated as its first option.
    """
    started = order.index(loader) if loader in order else 0
    for number in order[started + 1 :]:
        option = options.get(number)
        if isinstance(option, Unknown) or (option and option.attributes & ACTIVE):
            return option
    return None


def lowest_free_boot_number(taken: Iterable[int]) -> int | Unknown:
    """Return the lowest number that is not taken, for the `Boot####` of our entry.

    The numbers in BootOrder are taken even without an entry: a new entry with such a number would
    be in the boot order at once.
    """
    numbers = frozenset(taken)
    free = next((number for number in range(_NUMBER_COUNT) if number not in numbers), None)
    return Unknown("all Boot#### are taken") if free is None else free


def parse_load_option_description(option: bytes) -> str | Unknown:
    """Return the description of a load option, given without the attributes of its variable."""
    described = _parse_description_and_its_end(option)
    return described if isinstance(described, Unknown) else described[0]


def parse_load_option(option: bytes) -> LoadOption | Unknown:
    """Parse a load option, given without the attributes of its variable."""
    described = _parse_description_and_its_end(option)
    if isinstance(described, Unknown):
        return described
    description, at = described
    attributes, length = _OPTION.unpack_from(option)
    path = option[at : at + length]
    if len(path) < length:
        return Unknown("its device path is longer than the option")
    nodes = _split_device_path(path)
    if isinstance(nodes, Unknown):
        return nodes
    partitions = [
        _partition_from_device_path_node(node)
        for kind, node in nodes
        if kind == (_MEDIA, _HARD_DRIVE)
    ]
    files = [
        _file_name_from_device_path_node(node) for kind, node in nodes if kind == (_MEDIA, _FILE)
    ]
    wrong = [part for part in (*partitions, *files) if isinstance(part, Unknown)]
    if wrong or len(partitions) > 1:
        return wrong[0] if wrong else Unknown("its device path names two partitions")
    return LoadOption(
        description=description,
        partition=next((part for part in partitions if isinstance(part, Partition)), None),
        file=_join_file_path(file for file in files if isinstance(file, str)),
        attributes=attributes,
        by_network=any(kind == _MESSAGING and sub in _NETWORK for (kind, sub), _ in nodes),
    )


def encode_load_option(option: LoadOption) -> bytes:
    """Return the bytes of a load option that names a file on a partition; no optional data."""
    path = b"".join(_encode_device_path(option))
    text = f"{option.description}\0".encode("utf-16-le")
    return _OPTION.pack(option.attributes, len(path)) + text + path


def is_trialboot_load_option(option: LoadOption | Unknown) -> bool:
    """Return whether trialboot created an entry: both its description and its file are ours."""
    if isinstance(option, Unknown):
        return False
    in_folder = option.file.lower().startswith(f"/{TRIAL_FOLDER}/".lower())
    return option.description == TRIAL_ENTRY and in_folder


def format_partuuid(partition: Partition) -> str:
    """Return the id of a partition as Linux writes it, such as in /dev/disk/by-partuuid."""
    if partition.is_gpt:
        return str(UUID(bytes_le=partition.signature))
    return f"{int.from_bytes(partition.signature[:4], 'little'):08x}-{partition.number:02x}"


def _parse_description_and_its_end(option: bytes) -> tuple[str, int] | Unknown:
    """Return the description, and the offset at which the device path begins."""
    text = option[_OPTION.size :]
    ends = (at for at in range(0, len(text) - 1, 2) if text[at : at + 2] == b"\0\0")
    end = next(ends, None)
    if end is None:
        return Unknown("the description has no end")
    try:
        description = text[:end].decode("utf-16-le")
    except UnicodeDecodeError:
        return Unknown("the description is not UTF-16")
    if not description.isprintable():
        return Unknown("the description is not plain text")
    return description, _OPTION.size + end + 2


_Node = tuple[tuple[int, int], bytes]


def _split_device_path(path: bytes) -> list[_Node] | Unknown:
    """Split the first device path of a list into its nodes; those after it are alternatives."""
    nodes: list[_Node] = []
    at = 0
    while at + _NODE.size <= len(path):
        kind, subkind, length = _NODE.unpack_from(path, at)
        if length < _NODE.size or at + length > len(path):
            return Unknown("a node of its device path has an invalid length")
        if (kind, subkind) == (_END, _WHOLE):
            return nodes
        nodes.append(((kind, subkind), path[at + _NODE.size : at + length]))
        at += length
    return Unknown("its device path has no end")


def _partition_from_device_path_node(node: bytes) -> Partition | Unknown:
    if len(node) != _DISK.size:
        return Unknown("its device path has an invalid partition node")
    number, start, size, signature, scheme, kind = _DISK.unpack(node)
    if (scheme, kind) not in {(1, 1), (2, 2)}:
        return Unknown("its partition is neither of a GPT nor of an MBR")
    is_gpt = scheme == 2  # noqa: PLR2004  10.3.5.1: 1 is MBR, 2 is GPT
    return Partition(number=number, start=start, size=size, signature=signature, is_gpt=is_gpt)


def _file_name_from_device_path_node(node: bytes) -> str | Unknown:
    try:
        text = node.decode("utf-16-le")
    except UnicodeDecodeError:
        return Unknown("its file name is not UTF-16")
    name, end, rest = text.partition("\0")
    if not end or rest.strip("\0") or not name.isprintable():
        return Unknown("its file name is not plain text")
    return name


def _join_file_path(parts: Iterable[str]) -> str:
    names = [name for part in parts for name in part.replace("\\", "/").split("/") if name]
    return "".join(f"/{name}" for name in names)


def _encode_device_path(option: LoadOption) -> Iterator[bytes]:
    if option.partition:
        part, kind = option.partition, 2 if option.partition.is_gpt else 1
        disk = _DISK.pack(part.number, part.start, part.size, part.signature, kind, kind)
        yield _NODE.pack(_MEDIA, _HARD_DRIVE, _NODE.size + len(disk)) + disk
    if option.file:
        name = (option.file.replace("/", "\\") + "\0").encode("utf-16-le")
        yield _NODE.pack(_MEDIA, _FILE, _NODE.size + len(name)) + name
    yield _NODE.pack(_END, _WHOLE, _NODE.size)
