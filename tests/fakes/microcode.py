"""Microcode files in the vendors' formats, without any code in them."""

import struct

XEON, OTHER_XEON, EPYC = 0x50657, 0x606A6, 0xA00F11


def cpuinfo(vendor="GenuineIntel", family=6, model=85, stepping=7):
    return (
        f"processor\t: 0\nvendor_id\t: {vendor}\ncpu family\t: {family}\nmodel\t\t: {model}\n"
        f"model name\t: a processor\nstepping\t: {stepping}\nmicrocode\t: 0x1\n"
    )


def intel(signature, revision, *further, size=976):
    """Return one update. The oldest ones give their size as 0."""
    table = b"".join(struct.pack("<I8x", each) for each in further)
    rest = bytes(size or 2000) + (struct.pack("<I16x", len(further)) + table if further else b"")
    total = size and 48 + len(rest)
    return struct.pack("<9I12x", 1, revision, 0, signature, 0, 1, 1, size, total) + rest


def amd(revisions):
    """Return one container with a patch for each signature."""
    table = b"".join(struct.pack("<I8xH2x", each, n) for n, each in enumerate(revisions, 1))
    patches = (
        struct.pack("<II4xI16xH38x", 1, 64, revision, n)
        for n, revision in enumerate(revisions.values(), 1)
    )
    return (
        b"DMA\0" + struct.pack("<II", 0, len(table) + 16) + table + bytes(16) + b"".join(patches)
    )
