"""Reads an initrd: the microcode at its start, and whether it is older than its sources."""

import hashlib
import os
import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import partial
from typing import Final

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats import microcode
from trialboot.core.formats.compressed_initrd import is_compressed_stream_truncated
from trialboot.core.formats.cpio_archive import (
    HEADER,
    TRAILER,
    CpioMember,
    decode_member_name,
    parse_member_header,
)
from trialboot.host.file_systems.bind_mounts import MODULES
from trialboot.host.file_systems.hashes import Cache, file_cache_key
from trialboot.host.host import Host

_BYTES_LIMIT: Final = 64 * 1024 * 1024
_MEMBER_LIMIT: Final = 100_000
_CUT: Final = "cut short"
_CHUNK: Final = 64 * 1024
_ALIGNMENT: Final = 4
_LISTS: Final = "/var/lib/dpkg/info"
_IN_INITRD: Final = re.compile(
    r"(firmware-|linux-firmware|initramfs-tools|dracut).*\.list|.*-microcode\.list"
)
"""The lists of packages whose files go into an initrd."""
_CONFIGURATION: Final = ("/etc/modprobe.d", "/etc/initramfs-tools", "/etc/dracut.conf.d")
_REASONS: Final = 3


def read_microcode_hashes(
    host: Host, path: str, start: int = 0
) -> tuple[tuple[str, str], ...] | Unknown:
    """Return name and SHA-256 of each microcode file in the uncompressed archives at the start.

    Several archives may follow one another. Reading ends at the first bytes that are not an
    archive. `start` is the offset of the initrd in a unified image.
    """
    try:
        with host.path(path).open("rb") as file:
            return tuple(_EarlyCpioReader(file.fileno(), start).hash_microcode_files().items())
    except OSError as error:
        return Unknown(f"{path}: {error.strerror}")
    except HostError as error:
        return Unknown(f"{path}: {error}")


def read_microcode_file(host: Host, initrds: Iterable[tuple[str, int]], name: str) -> bytes:
    """Return the first microcode file of a name in some initrds, each given with its offset.

    Raises `OSError` and `HostError`.
    """
    for path, start in initrds:
        with host.path(path).open("rb") as file:
            reader = _EarlyCpioReader(file.fileno(), start)
            if content := reader.read_member(f"{microcode.FOLDER}{name}"):
                return content
    return microcode.NO_UPDATE


def why_initrd_damaged(host: Host, path: str, cache: Cache) -> str | Unknown:
    """Return `empty` or `cut short` for an initrd as a full /boot leaves it; otherwise "".

    The result is cached, because checking a gzip initrd means unpacking it.
    """
    try:
        with host.path(path).open("rb") as file:
            status = os.fstat(file.fileno())
            key = f"initrd:{file_cache_key(status)}"
            if key not in cache:
                cache[key] = _why_empty_or_truncated(file.fileno(), status.st_size)
            return cache[key]
    except OSError as error:
        return Unknown(f"{path}: {error.strerror}")


def _why_empty_or_truncated(descriptor: int, size: int) -> str:
    if not os.pread(descriptor, _CHUNK, 0).strip(b"\0"):  # zeros are left by a power cut
        return "empty"
    archives = _EarlyCpioReader(descriptor)
    try:
        archives.hash_microcode_files()
    except HostError as error:
        return _CUT if _CUT in str(error) else ""
    if archives.end >= size and not archives.has_trailer:
        return _CUT
    return (
        _CUT
        if is_compressed_stream_truncated(partial(os.pread, descriptor), archives.end, size)
        else ""
    )


def find_sources_newer_than_initrd(
    host: Host, path: str, release: str
) -> tuple[str, ...] | Unknown:
    """Describe the sources of an initrd that changed after it was built.

    Neither the change times of firmware files nor the initrd's ctime count: hard links change
    them.
    """
    try:
        made_ns = host.path(path).stat().st_mtime_ns
        newer = list(_describe_newer_initrd_sources(host, release, made_ns))
    except OSError as error:
        return Unknown(f"{error.filename}: {error.strerror}")
    more = [f"{len(newer) - _REASONS} more"] if len(newer) > _REASONS else []
    return (*newer[:_REASONS], *more)


def _describe_newer_initrd_sources(host: Host, release: str, made_ns: int) -> Iterator[str]:
    lists = os.listdir(host.path(_LISTS)) if host.exists(_LISTS) else []  # noqa: PTH208  no Path: thousands of names
    for name in sorted(filter(_IN_INITRD.fullmatch, lists)):
        if host.path(f"{_LISTS}/{name}").stat().st_mtime_ns > made_ns:
            yield f"the package {name.removesuffix('.list')}"
    dependencies = f"{MODULES}/{release}/modules.dep"
    if host.exists(dependencies) and host.path(dependencies).stat().st_mtime_ns > made_ns:
        yield f"the modules of {release}"
    for folder in _CONFIGURATION:
        top = host.path(folder)
        for file in sorted(path for path in top.rglob("*") if path.is_file()):
            if file.stat().st_ctime_ns > made_ns:
                yield f"{folder}/{file.relative_to(top)}"


@dataclass(slots=True)
class _EarlyCpioReader:
    """The uncompressed archives at the start of a file, read piece by piece up to a limit."""

    descriptor: int
    start: int = 0
    bytes_left: int = _BYTES_LIMIT
    end: int = 0
    """The offset after them, where the compressed archive begins."""
    has_trailer: bool = False
    """Whether the last archive is complete: every initrd tool ends an archive with a trailer."""

    def hash_microcode_files(self) -> dict[str, str]:
        """Hash each microcode file; of duplicate names use the first, as the kernel does."""
        hashes: dict[str, str] = {}
        for member in self._iter_cpio_members():
            name = decode_member_name(self._read_within_limit(member.name_at, member.name_size))
            self.has_trailer = name == TRAILER
            vendor_file = name.removeprefix(microcode.FOLDER)
            if vendor_file != name and member.size and vendor_file not in hashes:
                hashes[vendor_file] = self._hash_member(member)
        return hashes

    def read_member(self, wanted: str) -> bytes:
        """Return the content of the first member with this name; empty if there is none."""
        for member in self._iter_cpio_members():
            name = self._read_within_limit(member.name_at, member.name_size)
            if decode_member_name(name) == wanted:
                return self._read_within_limit(member.content_at, member.size)
        return b""

    def _iter_cpio_members(self) -> Iterator[CpioMember]:
        size, at = os.fstat(self.descriptor).st_size, self.start
        for _ in range(_MEMBER_LIMIT):
            header = self._read_within_limit(at, HEADER)
            member = parse_member_header(header, at)
            self.end = at
            if member is None:
                return
            if len(header) < HEADER:
                raise HostError(f"the archive is {_CUT} at byte {size}")
            if isinstance(member, Unknown):
                raise HostError(member.why)
            if member.content_at + member.size > size:
                raise HostError(f"the archive is {_CUT} at byte {size}")
            yield member
            at = self._skip_padding(member.next_offset)
        raise HostError(f"the archive has more than {_MEMBER_LIMIT} members")

    def _skip_padding(self, at: int) -> int:
        """Return the offset after zeros, at a multiple of four bytes: headers begin only there."""
        wanted = _ALIGNMENT
        while True:
            piece = self._read_within_limit(at, wanted)
            zeros = len(piece) - len(piece.lstrip(b"\0"))
            at += zeros - zeros % _ALIGNMENT
            if zeros < wanted:
                return at
            wanted = _CHUNK

    def _hash_member(self, member: CpioMember) -> str:
        digest = hashlib.sha256()
        end = member.content_at + member.size
        for at in range(member.content_at, end, _CHUNK):
            digest.update(self._read_within_limit(at, min(_CHUNK, end - at)))
        return digest.hexdigest()

    def _read_within_limit(self, at: int, count: int) -> bytes:
        self.bytes_left -= count
        if self.bytes_left < 0:
            raise HostError(f"more than {_BYTES_LIMIT} bytes of it would have to be read")
        return os.pread(self.descriptor, count, at)
