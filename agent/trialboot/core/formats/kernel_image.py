"""Finds the version banner in a kernel image, in each form in which distributions ship one.

An x86 image contains the offset of its banner. The plain `Image` of other architectures has to be
searched, and may be packed: with gzip as a whole, or inside a self-extracting UEFI program (EFI
zboot). Either may be a section of a UEFI stub.
"""

import re
from typing import Final, NamedTuple

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.formats.pe import parse_headers

HEAD: Final = 0x20000
"""The x86 banner is within this many bytes of the start: a 16-bit offset plus 0x200."""

_BANNER_POINTER: Final = 0x20E
_LONGEST_BANNER: Final = 512
"""In bytes. Release, build, and the builder's name and host are each about 64 at most."""
_BANNER: Final = re.compile(r"[^\s/\0]{1,64}(\s|$)")
_IN_IMAGE: Final = re.compile(
    rb"Linux version ([^\s/\0]{1,64} [^\n\0]{1,400}? #[0-9][^\n\0]{0,99})"
)
"""The text of /proc/version. Newer kernels have it twice, the first time without their build."""

_GZIP: Final = b"\x1f\x8b"
_ZBOOT: Final = b"zimg"
_MAGIC_OF_IMAGE: Final = slice(0x38, 0x3C)
_IMAGES: Final = frozenset({b"ARM\x64", b"RSC\x05"})
"""The magic of a plain image of arm64 and riscv64 (Documentation/arch/*/boot*.rst)."""


class CompressedKernel(NamedTuple):
    """A packed kernel within an image file."""

    form: str
    """`gzip`, or what EFI zboot names: `zstd`, `zstd22`, `xzkern`, `lz4` and others."""
    offset: int
    size: int | None
    """None: up to the end of the file."""


def find_kernel_offset(head: bytes) -> int:
    """Return where the kernel begins in an image: in a stub's section `.linux`, or else at 0.

    A stub that brings its own initrd or arguments does not boot what a menu entry says, and is
    not looked into.
    """
    headers = parse_headers(head)
    sections = headers.sections if headers else {}
    is_wrapped = ".linux" in sections and not sections.keys() & {".initrd", ".cmdline"}
    return sections[".linux"].offset if is_wrapped else 0


def find_compressed_kernel(head: bytes) -> CompressedKernel | None:
    """Return the packed kernel of an image, by its first bytes; None if it is not packed.

    For EFI zboot see `zboot-header.S` in Linux, drivers/firmware/efi/libstub.
    """
    if head.startswith(_GZIP):
        return CompressedKernel("gzip", 0, None)
    if head[:2] != b"MZ" or head[4:8] != _ZBOOT:
        return None
    offset, size = (int.from_bytes(head[at : at + 4], "little") for at in (8, 12))
    return CompressedKernel(
        head[24:56].partition(b"\0")[0].decode("ascii", "replace"), offset, size
    )


def is_uncompressed_kernel(head: bytes) -> bool:
    """Return whether this is an unpacked kernel whose banner has to be searched for."""
    return head[_MAGIC_OF_IMAGE] in _IMAGES


def find_version_banner(image: bytes | memoryview) -> str | Unknown:
    """Search an unpacked kernel for its version banner: `RELEASE (builder) #1 SMP ...`."""
    found = _IN_IMAGE.search(image)
    return found[1].decode(errors="replace") if found else _NO_BANNER


def parse_x86_version_banner(head: bytes) -> str | Unknown:
    """Return the version banner of an x86 kernel image: `RELEASE (builder) #1 SMP ...`.

    x86 boot protocol (Documentation/arch/x86/boot.rst): `HdrS` at 0x202, and at 0x20e the offset,
    minus 0x200, of the NUL-terminated banner.
    """
    if head[0x202:0x206] != b"HdrS":
        return Unknown("it is not a kernel image in a known format")
    start = int.from_bytes(head[_BANNER_POINTER : _BANNER_POINTER + 2], "little") + 0x200
    banner = head[start : start + _LONGEST_BANNER].partition(b"\0")[0].decode(errors="replace")
    return banner.strip() if _BANNER.match(banner) else _NO_BANNER


_NO_BANNER: Final = Unknown("the kernel image has no version banner")
