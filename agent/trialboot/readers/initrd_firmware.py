"""Reads the firmware files inside initrds, as the kernel would unpack them."""

import hashlib
import json
import os
import re
import stat
from collections.abc import Collection, Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass
from typing import BinaryIO, Final, TypeAlias

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats import cpio_archive
from trialboot.core.formats.compressed_initrd import MAX_UNPACKED_INITRD
from trialboot.core.record_codec import parse_record, to_shallow_json
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.host.file_systems.hashes import Cache
from trialboot.host.host import Host
from trialboot.host.kernel.decompress import iter_unpacked

Initrd: TypeAlias = tuple[str, int, int | None]
"""A path, with the offset and size of the initrd in it. Without a size it fills the file."""

_FIRMWARE: Final = re.compile(r"(?:\.?/)?(?:usr/)?lib/firmware/(.+)")
_MODULE: Final = re.compile(r".*lib/modules/.*/([^/]+)\.ko(?:\.\w+)?")
_PIECE: Final = 1 << 18
_MAX_MEMBERS: Final = 200_000
_MAX_PADDING: Final = 16 << 20
_ALIGNMENT: Final = 4
_NO_ARCHIVE: Final = re.compile(rb"(?s)(?!BZh)[\t\n -~]+|\x1f\x8b[^\x08].*")
"""Bytes that no kernel takes files from: text such as a bootconfig, or gzip without deflate."""
_CACHED: Final = "firmware in:"
_MAX_CACHED: Final = 4
"""The known-good, the one before it, the host's own entry, and one to spare."""


@dataclass(frozen=True, slots=True)
class InitrdContents:
    """The firmware in a boot's initrds, and the names of the modules there."""

    firmware: HashedFileTree
    modules: frozenset[str]
    unread: str = ""
    """Why an initrd cannot be read; or empty. `firmware` then has only what comes after it."""


def read_initrd_contents(
    host: Host, initrds: Sequence[Initrd], identity: str, cache: Cache
) -> InitrdContents | Unknown:
    """Return what a boot's initrds contain. It is cached by their `identity`, even a refusal."""
    key = f"{_CACHED}{identity}"
    with suppress(KeyError, ValueError):
        return parse_record(InitrdContents, json.loads(cache[key]))
    try:
        found = _hash_firmware(host, initrds)
    except OSError as error:
        return Unknown(str(error))
    for old in [each for each in cache if each.startswith(_CACHED)][: 1 - _MAX_CACHED]:
        del cache[old]
    cache[key] = json.dumps(found, default=to_shallow_json)
    return found


def _hash_firmware(host: Host, initrds: Iterable[Initrd]) -> InitrdContents:
    modules: set[str] = set()
    files: dict[str, tuple[str, str]] = {}
    unread = ""
    for initrd in initrds:
        try:
            for names, member, pieces in _iter_files(host, [initrd]):
                modules.update(name.replace("-", "_") for name in _select(_MODULE, names))
                if paths := _select(_FIRMWARE, names):
                    files |= dict.fromkeys(paths, _hash_member(member, pieces))
        except HostError as error:  # noqa: PERF203  an entry has a few initrds
            files, unread = {}, str(error)
    tree = HashedFileTree(
        files=tuple(sorted((path, digest) for path, (digest, _) in files.items())),
        links=tuple(sorted((path, target) for path, (_, target) in files.items() if target)),
    )
    return InitrdContents(tree, frozenset(modules), unread)


def _hash_member(member: cpio_archive.CpioMember, pieces: Iterator[bytes]) -> tuple[str, str]:
    """Return a file's hash as in `hash_tree`, and its target if it is a link."""
    is_link = stat.S_ISLNK(member.mode)
    target = b"".join(pieces).rstrip(b"\0") if is_link else b""
    digest = hashlib.sha256(b"-> " + target if is_link else b"")
    for piece in pieces:
        digest.update(piece)
    return digest.hexdigest(), os.fsdecode(target)


def read_firmware_files(
    host: Host, initrds: Iterable[Initrd], wanted: Collection[str], most: int
) -> dict[str, bytes]:
    """Return some firmware files, up to `most` bytes in all. Raises `OSError`, `HostError`."""
    found: dict[str, bytes] = {}
    for paths, member, pieces in _iter_files(host, initrds) if wanted else ():
        if names := [path for path in _select(_FIRMWARE, paths) if path in wanted]:
            if member.size + sum(map(len, found.values())) > most:
                raise HostError(f"it is larger than {most >> 20} MiB")
            found |= dict.fromkeys(names, b"".join(pieces))
    return found


def _select(pattern: re.Pattern[str], paths: Iterable[str]) -> list[str]:
    return [found[1] for found in map(pattern.fullmatch, paths) if found]


@dataclass(slots=True)
class _Limits:
    """What may still be read of one initrd, in all its archives."""

    size: int = MAX_UNPACKED_INITRD
    members: int = _MAX_MEMBERS
    padding: int = _MAX_PADDING

    def take(self, *, size: int, members: int = 0, padding: int = 0) -> None:
        """Count what is about to be read. Raises `HostError` beyond a limit."""
        self.size -= size
        self.members -= members
        self.padding -= padding
        if self.size < 0:
            raise HostError(f"it unpacks to more than {MAX_UNPACKED_INITRD >> 30} GiB")
        if self.members < 0:
            raise HostError(f"it has more than {_MAX_MEMBERS} files")
        if self.padding < 0:
            raise HostError(f"it has more than {_MAX_PADDING >> 20} MiB of padding")


class _Stream:
    """Pieces of bytes, read by count."""

    def __init__(self, pieces: Iterator[bytes], limits: _Limits, position: int = 0) -> None:
        self._pieces = filter(None, pieces)
        self._piece, self._at = b"", 0
        self.limits, self.position = limits, position

    def iter_until(self, end: int) -> Iterator[bytes]:
        """Yield the bytes up to a position, or up to the end of the stream."""
        while self.position < end and self._fill():
            piece = self._piece[self._at : self._at + end - self.position]
            self._at += len(piece)
            self.position += len(piece)
            yield piece

    def read(self, count: int) -> bytes:
        """Return the next bytes."""
        return b"".join(self.iter_until(self.position + count))

    def skip_to(self, end: int) -> None:
        """Drop the bytes up to a position."""
        for _ in self.iter_until(end):
            pass

    def peek_after_zeros(self) -> bytes:
        """Drop padding, and return the next byte; empty at the end."""
        while self._fill() and not self._piece[self._at]:
            rest = self._piece[self._at :]
            zeros = len(rest) - len(rest.lstrip(b"\0"))
            self.limits.take(size=zeros, padding=zeros)
            self.read(zeros)
        return self._piece[self._at : self._at + 1]

    def _fill(self) -> bool:
        if self._at == len(self._piece):
            self._piece, self._at = next(self._pieces, b""), 0
        return bool(self._piece)


_Found: TypeAlias = tuple[list[str], cpio_archive.CpioMember, Iterator[bytes]]
"""The paths of one file, its header, and its content."""


def _iter_files(host: Host, initrds: Iterable[Initrd]) -> Iterator[_Found]:
    """Yield the files of all archives, plain or compressed, in the order of unpacking."""
    for path, start, size in initrds:
        with host.path(path).open("rb") as file:
            end = os.fstat(file.fileno()).st_size if size is None else start + size
            at, limits = file.seek(start), _Limits()
            while at < end:
                plain = _Stream(_iter_plain(file, end), limits, at - start)
                yield from _iter_archives(plain)
                at = file.seek(start + plain.position)
                if at == end or _NO_ARCHIVE.fullmatch(
                    os.pread(file.fileno(), min(8, end - at), at)
                ):
                    break
                unpacked = _Stream(iter_unpacked(file, end), limits)
                yield from _iter_archives(unpacked)
                if unpacked.peek_after_zeros():
                    raise HostError("it contains something else than cpio archives")
                at = file.tell()


def _iter_plain(file: BinaryIO, end: int) -> Iterator[bytes]:
    while piece := file.read(min(_PIECE, end - file.tell())):
        yield piece


def _iter_archives(stream: _Stream) -> Iterator[_Found]:
    """Yield the files up to the first bytes that are no archive."""
    hard_links: dict[int, list[str]] = {}
    while stream.peek_after_zeros() == b"0":
        at = stream.position
        member = cpio_archive.parse_member_header(stream.read(cpio_archive.HEADER), at)
        if not isinstance(member, cpio_archive.CpioMember) or at % _ALIGNMENT:
            raise HostError("one of its archives is damaged")
        stream.limits.take(size=member.next_offset - at, members=1)
        name = cpio_archive.decode_member_name(stream.read(member.content_at - member.name_at))
        paths = [name]
        is_file = stat.S_ISREG(member.mode)
        if name == cpio_archive.TRAILER:
            hard_links.clear()
        elif is_file and member.links > 1:
            # cpio stores the content with the last of its names.
            paths = hard_links.setdefault(member.inode, [])
            paths.append(name)
            is_file = member.size > 0
        if is_file or (stat.S_ISLNK(member.mode) and member.size <= cpio_archive.NAME_LIMIT):
            yield paths, member, stream.iter_until(member.content_at + member.size)
        stream.skip_to(member.next_offset)
