"""A compressed firmware file is known by its content, if the kernel could unpack it."""

import hashlib
import lzma

import pytest

from trialboot.host.host import Host
from trialboot.readers.firmware_files import hash_unpacked_firmware

CONTENT = hashlib.sha256(b"abc").hexdigest()
XZ = lzma.compress(b"abc", check=lzma.CHECK_CRC32)
# Frames of RFC 8878 with one raw block: the first states its size, the second a window.
ZSTD = b"\x28\xb5\x2f\xfd\x20\x03\x19\0\0abc"
PIPED_ZSTD = b"\x28\xb5\x2f\xfd\0\x58\x19\0\0abc"
FILES = {
    "good.xz": (XZ, CONTENT),
    "good.zst": (ZSTD, CONTENT),
    "crc64.xz": (lzma.compress(b"abc"), "stored"),
    "without-size.zst": (PIPED_ZSTD, "stored"),
    "misnamed.zst": (XZ, "stored"),
    "truncated.xz": (XZ[:-9], "stored"),
    "two-frames.zst": (ZSTD * 2, "stored"),
    "empty.zst": (b"", "stored"),
}


@pytest.mark.parametrize("name", FILES)
def test_file_is_unpacked_once_or_keeps_its_own_hash(tmp_path, name):
    (packed, expected), host, cache = FILES[name], Host(root=tmp_path), {}
    (tmp_path / name).write_bytes(packed)
    assert hash_unpacked_firmware(host, f"/{name}", "stored", cache) == expected
    assert hash_unpacked_firmware(host, "/missing", "stored", cache) == expected


def test_file_beyond_the_limit_is_refused_once(tmp_path):
    zeros = (2**17 << 3 | 2).to_bytes(3, "little") + b"\0"
    header = b"\x28\xb5\x2f\xfd\xc0\x38" + (8 << 30).to_bytes(8, "little")
    (tmp_path / "large.zst").write_bytes(header + zeros * 2**16 + b"\x01\0\0")
    host, cache = Host(root=tmp_path), {}
    for path in ("/large.zst", "/missing"):
        assert "more than 256 MiB" in hash_unpacked_firmware(host, path, "stored", cache).why
