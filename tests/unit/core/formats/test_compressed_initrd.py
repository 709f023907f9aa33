"""A compressed file that was cut short, as a full disk leaves it."""

import pytest

from tests.unit.core.formats.compressed_files import PACKED, TEXT, cut
from trialboot.core.formats.compressed_initrd import _is_gzip_truncated


@pytest.mark.parametrize("content", PACKED.values(), ids=PACKED)
def test_complete_compressed_file_is_not_reported_as_truncated(content: bytes) -> None:
    assert not cut(content)
    assert not cut(content + b"\0" * 512)
    assert not cut(content + b"\0" * 4 + b"070701" + b"another archive" * 200_000)


@pytest.mark.parametrize("content", PACKED.values(), ids=PACKED)
def test_truncated_file_is_detected(content: bytes) -> None:
    # lz4 has no end: only a cut within a block can be seen.
    for length in (len(content) // 2, len(content) - 1, 12):
        assert cut(content[:length]), length


def test_truncated_xz_is_detected_despite_false_footer_magic() -> None:
    flags = PACKED["xz"][6:8]
    assert cut(PACKED["xz"][:200] + flags + b"YZ" + bytes(100))


@pytest.mark.parametrize("content", [b"", b"070701", b"\x1f\x8bno gzip at all", bytes(200)])
def test_unrecognized_format_is_not_reported_as_truncated(content: bytes) -> None:
    assert not cut(content)


@pytest.mark.parametrize(("room", "is_told"), [(len(TEXT), True), (len(TEXT) // 2, False)])
def test_gzip_is_unpacked_only_up_to_a_limit(room: int, *, is_told: bool) -> None:
    short = PACKED["gzip"][:-4]
    assert (
        _is_gzip_truncated(lambda count, at: short[at : at + count], 0, len(short), room)
        is is_told
    )
