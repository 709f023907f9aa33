"""Which initrds need zeros before the next one."""

import gzip

import pytest

from tests.fakes.initrds import lz4
from trialboot.core.formats.compressed_initrd import find_padding_after_initrd
from trialboot.core.formats.cpio_archive import END, build_archive

EARLY = build_archive({"a": (0o644, b"1" * 5000)}) + bytes(9000)


@pytest.mark.parametrize("early", [b"", EARLY, EARLY * 2], ids=range(3))
@pytest.mark.parametrize(("pack", "zeros"), [(lz4, 4), (gzip.compress, 0), (bytes, 0)])
def test_only_lz4_needs_a_length_of_zero(early, pack, zeros):
    initrd = early + pack(END)
    assert find_padding_after_initrd(lambda count, at: initrd[at : at + count]) == bytes(zeros)
