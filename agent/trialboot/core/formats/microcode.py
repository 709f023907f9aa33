"""Finds one processor's revisions in a vendor's microcode file.

Formats: Intel's Software Developer's Manual, volume 3, "Microcode Update Facilities", and the
kernel's arch/x86/kernel/cpu/microcode/amd.c.
"""

import re
import struct
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Final

from trialboot.core.basic_host_facts import Unknown

FOLDER: Final = "kernel/x86/microcode/"
"""Where the kernel looks in an initrd (Documentation/arch/x86/microcode.rst)."""
NO_UPDATE: Final = bytes(48)
"""A file in which the kernel finds no update."""
_INTEL: Final = "GenuineIntel"
_INTEL_HEADER, _INTEL_DATA, _INTEL_TABLE, _INTEL_SIGNATURE = 48, 2000, 20, 12
_AMD_MAGIC: Final = b"DMA\0"
_LAST_BASE_FAMILY: Final = 15
_CPUINFO: Final = re.compile(
    r"vendor_id\s*: (\w+)\ncpu family\s*: (\d+)\nmodel\s*: (\d+)\n.*\nstepping\s*: (\d+)", re.ASCII
)


@dataclass(frozen=True, slots=True)
class Processor:
    """An x86 processor, as far as microcode differs."""

    vendor: str
    family: int
    model: int
    stepping: int

    @property
    def name(self) -> str:
        """Family, model and stepping, as Intel names its files."""
        return f"{self.family:02x}-{self.model:02x}-{self.stepping:02x}"

    @property
    def signature(self) -> int:
        """The value of EAX for CPUID leaf 1."""
        base = min(self.family, _LAST_BASE_FAMILY)
        extended = (self.family - base) << 20 | self.model >> 4 << 16
        return extended | base << 8 | (self.model & 15) << 4 | self.stepping


def parse_processor(cpuinfo: str) -> Processor | Unknown:
    """Return the first processor of /proc/cpuinfo."""
    found = _CPUINFO.search(cpuinfo)
    if found is None:
        return Unknown("/proc/cpuinfo names no x86 CPU")
    return Processor(found[1], *map(int, found.groups()[1:]))


def find_revisions(content: bytes, processor: Processor) -> tuple[int, ...] | Unknown:
    """Return the revisions for a processor, sorted. Intel may have one for each socket type."""
    if content == NO_UPDATE:
        return ()
    updates = _intel_updates if processor.vendor == _INTEL else _amd_updates
    try:
        return tuple(
            sorted({new for fits, new in updates(content) if fits == processor.signature})
        )
    except (struct.error, ValueError):
        return Unknown("the microcode file is not understood")


def _intel_updates(content: bytes) -> Iterator[tuple[int, int]]:
    """Yield each signature with its revision."""
    at = 0
    while at < len(content):
        version, revision, signature, data, total = struct.unpack_from("<II4xI12xII", content, at)
        table = at + _INTEL_HEADER + (data or _INTEL_DATA)
        at = at + total if data else table
        if version != 1 or not table <= at <= len(content):
            raise ValueError
        yield signature, revision
        for further in range(table + _INTEL_TABLE, at, _INTEL_SIGNATURE):
            yield struct.unpack_from("<I", content, further)[0], revision


def _amd_updates(content: bytes) -> Iterator[tuple[int, int]]:
    """Yield each signature with its revision. Each container begins with a table of signatures."""
    at = 0
    table: list[tuple[int, ...]] = []
    while at < len(content):
        at += len(_AMD_MAGIC) * content.startswith(_AMD_MAGIC, at)
        kind, size = struct.unpack_from("<II", content, at)
        section, at = content[at + 8 : at + 8 + size], at + 8 + size
        if kind > 1 or at > len(content):
            raise ValueError
        if kind == 0:
            table = [*struct.iter_unpack("<I8xH2x", section)]
        else:
            revision, fits = struct.unpack_from("<4xI16xH", section)
            yield from ((signature, revision) for signature, short in table if short == fits)
