"""Builds the firmware tree and the extra initrds of a candidate with the known-good's firmware.

The bytes are part of the candidate's fingerprint, so they must be the same in each release.
"""

import stat
import struct
import zlib
from collections.abc import Collection, Iterator, Mapping
from typing import Final

from trialboot.core.formats import microcode
from trialboot.core.formats.cpio_archive import END, pack_member
from trialboot.core.update.file_tree import HashedFileTree
from trialboot.core.update.firmware_lookup import NOWHERE, FirmwareFiles

_FOLDER, _FILE, _LINK = stat.S_IFDIR | 0o755, stat.S_IFREG | 0o644, stat.S_IFLNK | 0o777
_GZIP_HEADER: Final = b"\x1f\x8b\x08\0\0\0\0\0\0\x03"
_BLOCK: Final = 0xFFFF
_ALIGNMENT: Final = 512


def substitute_files(
    own: HashedFileTree, kept: HashedFileTree, paths: Collection[str]
) -> HashedFileTree:
    """Return a tree with these paths as the `kept` one has them, or lacks them."""

    def merge(
        new: tuple[tuple[str, str], ...], old: tuple[tuple[str, str], ...]
    ) -> tuple[tuple[str, str], ...]:
        staying = (pair for pair in new if pair[0] not in paths)
        return tuple(sorted((*staying, *(pair for pair in old if pair[0] in paths))))

    return HashedFileTree(files=merge(own.files, kept.files), links=merge(own.links, kept.links))


def find_path_that_changed_type(
    own: HashedFileTree, kept: HashedFileTree, paths: Collection[str]
) -> str:
    """Return one of these paths or their parents that is a folder in only one tree; or empty."""
    files = {path for tree in (own, kept) for path, _ in tree.files}
    both = files.intersection(folder for path in files for folder in _parents(path))
    return next((each for path in paths for each in (*_parents(path), path) if each in both), "")


def find_linked_paths(tree: HashedFileTree, paths: Collection[str]) -> tuple[str, ...]:
    """Return the other paths on each chain of links through one of these.

    An initrd has only the files that its drivers need, and may have a copy in place of a link.
    """
    index = FirmwareFiles(tree, "", ("",))
    chains = (index.follow_links(link) for link, _ in tree.links)
    linked = {path for chain in chains if not {*chain}.isdisjoint(paths) for path in chain}
    return tuple(sorted(linked.difference(paths)))


def build_firmware_initrd(files: Mapping[str, bytes | str | None]) -> bytes:
    """Pack contents and links that replace those of earlier initrds; None hides a file.

    /lib is left as it is, because it is a link in most initrds.
    """
    members: dict[str, tuple[int, bytes]] = {}
    for path, content in sorted(files.items()):
        name = f"firmware/{path}"
        members |= dict.fromkeys(_parents(name), (_FOLDER, b""))
        if isinstance(content, bytes):
            members[name] = (_FILE, content)
        else:
            members[name] = (_LINK, (content or NOWHERE).encode("utf-8", "surrogateescape"))
    packed = (pack_member(n, f"lib/{name}", *members[name]) for n, name in enumerate(members, 1))
    return _wrap_in_gzip(b"".join((*packed, END)))


def build_microcode_initrd(files: Mapping[str, bytes]) -> bytes:
    """Pack vendors' files to go before all other initrds: the kernel takes the first it finds."""
    archives = (
        # With this one folder the content begins at a multiple of 16 bytes, which Intel demands.
        pack_member(1, "kernel/x86", _FOLDER, b"")
        + pack_member(2, f"{microcode.FOLDER}{name}", _FILE, content)
        + END
        for name, content in sorted(files.items())
    )
    return b"".join(archive + bytes(-len(archive) % _ALIGNMENT) for archive in archives)


def _parents(path: str) -> Iterator[str]:
    names = path.split("/")
    return ("/".join(names[:depth]) for depth in range(1, len(names)))


def _wrap_in_gzip(plain: bytes) -> bytes:
    """Return a gzip stream of stored blocks (RFC 1951, 3.2.4), which no version of zlib changes.

    The kernel finds it at any offset, and a plain archive only at a multiple of four bytes.
    """
    pieces = [_GZIP_HEADER]
    for at in range(0, len(plain), _BLOCK):
        block, is_last = plain[at : at + _BLOCK], at + _BLOCK >= len(plain)
        pieces += [struct.pack("<?HH", is_last, len(block), len(block) ^ _BLOCK), block]
    return b"".join((*pieces, struct.pack("<II", zlib.crc32(plain), len(plain))))
