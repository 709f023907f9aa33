"""A compressed file that was cut short, as a full disk leaves it."""

import pytest

from tests.unit.core.formats.compressed_files import PACKED, cut


@pytest.mark.parametrize("content", PACKED.values(), ids=PACKED)
def test_a_whole_file_is_not_cut(content: bytes) -> None:
    assert not cut(content)
    assert not cut(content + b"\0" * 512)
    assert not cut(content + b"\0" * 4 + b"070701" + b"another archive" * 200_000)


@pytest.mark.parametrize("content", PACKED.values(), ids=PACKED)
def test_a_part_of_it_is(content: bytes) -> None:
    # lz4 has no end: only a cut within a block can be seen.
    for length in (len(content) // 2, len(content) - 1, 12):
        assert cut(content[:length]), length


def test_bytes_that_look_like_the_end_of_xz_do_not_end_it() -> None:
    flags = PACKED["xz"][6:8]
    assert cut(PACKED["xz"][:200] + flags + b"YZ" + bytes(100))


@pytest.mark.parametrize("content", [b"", b"070701", b"\x1f\x8bno gzip at all", bytes(200)])
def test_what_is_not_known_is_not_called_cut(content: bytes) -> None:
    assert not cut(content)
