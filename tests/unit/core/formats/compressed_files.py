"""One text in each compression format, whole and truncated."""

import gzip
import lzma
import subprocess

from tests.programs import require_program
from trialboot.core.formats.compressed_initrd import is_compressed_stream_truncated

TEXT = bytes(range(256)) * 4000 + gzip.compress(b"x" * 1000) * 300


def packed_by(*words: str) -> bytes:
    return subprocess.run(
        [require_program(words[0]), *words[1:]], input=TEXT, capture_output=True, check=True
    ).stdout


PACKED = {
    "gzip": gzip.compress(TEXT),
    "xz": lzma.compress(TEXT),
    "zstd": packed_by("zstd", "-1", "-c"),
    "zstd of a known size": packed_by("zstd", "-3", "-c", f"--stream-size={len(TEXT)}"),
    "zstd without a sum": packed_by("zstd", "-1", "-c", "--no-check"),
    # Frames of blocks that only lz4 itself has to understand.
    "lz4": b"\x02\x21\x4c\x18" + (b"\x00\x10\0\0" + b"packed data" * 372 + b"last") * 3,
    "lz4, one file behind another": (b"\x02\x21\x4c\x18" + b"\x00\x10\0\0" + b"data" * 1024) * 3,
}
EARLY = b"early archive..." * 4


def cut(content: bytes) -> bool:
    whole = EARLY + content
    return is_compressed_stream_truncated(
        lambda length, at: whole[at : at + length], len(EARLY), len(whole)
    )
