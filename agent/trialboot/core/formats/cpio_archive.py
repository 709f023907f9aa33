"""Reads and writes cpio archives as a kernel unpacks them from an initrd.

Format: Documentation/driver-api/early-userspace/buffer-format.rst of the kernel.
"""

import re
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown

HEADER: Final = 110
"""The size of the header before a member's name, in bytes."""
NAME_LIMIT: Final = 4096
"""PATH_MAX: the kernel accepts no longer names (init/initramfs.c)."""

TRAILER: Final = "TRAILER!!!"
"""The name of an archive's last member."""

_MAGICS: Final = (b"070701", b"070702")
_FIELDS: Final = re.compile(rb"[0-9A-Fa-f]{104}")
_FOLDER: Final = 0o040755
_FILE: Final = 0o100000
_FOREIGN_TOPS: Final = ("usr", "var")


@dataclass(frozen=True, slots=True, kw_only=True)
class CpioMember:
    """The header of one archive member. Positions are in bytes from the start of the initrd."""

    name_at: int
    name_size: int
    """Including the NUL."""
    content_at: int
    size: int
    inode: int
    mode: int
    links: int

    @property
    def next_offset(self) -> int:
        """Offset of the next member, if there is one."""
        return _align_offset(self.content_at + self.size)


def parse_member_header(header: bytes, at: int) -> CpioMember | Unknown | None:
    """Parse the header found at offset `at`; None if it is not the header of a member."""
    if header[:6] not in _MAGICS:
        return None
    if not _FIELDS.fullmatch(header, 6):
        return Unknown(f"the archive is damaged at byte {at}")
    size, name_size = int(header[54:62], 16), int(header[94:102], 16)
    if not 0 < name_size <= NAME_LIMIT:
        return Unknown(f"the archive is damaged at byte {at}: a name of {name_size} bytes")
    name_at = at + HEADER
    content_at = _align_offset(name_at + name_size)
    return CpioMember(
        name_at=name_at,
        name_size=name_size,
        content_at=content_at,
        size=size,
        inode=int(header[6:14], 16),
        mode=int(header[14:22], 16),
        links=int(header[38:46], 16),
    )


def decode_member_name(raw: bytes) -> str:
    """Return a member's name from its bytes, which end with a NUL."""
    return raw.partition(b"\0")[0].decode("utf-8", "surrogateescape")


def build_archive(files: Mapping[str, tuple[int, bytes]]) -> bytes:
    """Pack files (path -> permissions, content) with their folders, reproducibly.

    Folders below usr/ and var/ are not packed: they belong to the initrd before this one. In
    dracut's initrds some of them are links, and the kernel would replace a link by the folder
    (init/initramfs.c, clean_path). The kernel leaves out a file whose folder does not exist.
    """
    members: dict[str, tuple[int, bytes]] = {}
    for path, (permissions, content) in sorted(files.items()):
        parts = path.split("/")
        for depth in range(1, len(parts) if parts[0] not in _FOREIGN_TOPS else 1):
            members.setdefault("/".join(parts[:depth]), (_FOLDER, b""))
        members[path] = (_FILE | permissions, content)
    packed = [pack_member(n, path, *member) for n, (path, member) in enumerate(members.items(), 1)]
    return b"".join([*packed, END])


def pack_member(
    inode: int, path: str, mode: int, content: bytes, device: tuple[int, int] = (0, 0)
) -> bytes:
    """Return one member; `mode` includes the file type, and `device` is major and minor."""
    name = path.encode("utf-8", "surrogateescape") + b"\0"
    links = 2 if mode == _FOLDER else 1
    fields = (inode, mode, 0, 0, links, 0, len(content), 0, 0, *device, len(name), 0)
    header = b"070701" + b"".join(b"%08X" % field for field in fields)
    return _pad_to_alignment(header + name) + _pad_to_alignment(content)


def _align_offset(offset: int) -> int:
    return offset + -offset % 4


def _pad_to_alignment(content: bytes) -> bytes:
    return content + b"\0" * (-len(content) % 4)


END: Final = pack_member(0, TRAILER, 0, b"")
"""The last member of an archive."""
