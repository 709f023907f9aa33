"""The firmware and modules inside initrds, in each form that their generators write."""

import bz2
import gzip
import lzma
import os
import stat
from functools import partial

import pytest

from tests.fakes.folder import folder_host, write
from tests.fakes.initrds import LZOP, lz4
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.errors import HostError
from trialboot.core.formats.compressed_initrd import find_padding_after_initrd
from trialboot.core.formats.cpio_archive import END, build_archive, pack_member
from trialboot.core.update.with_known_good_firmware import build_firmware_initrd
from trialboot.host.file_systems.hashes import hash_tree
from trialboot.readers.initrd_firmware import read_firmware_files, read_initrd_contents

LARGE = os.urandom(1000) * 600
EARLY = build_archive({"kernel/x86/microcode/GenuineIntel.bin": (0o644, b"1")}) + bytes(512)
FILE = stat.S_IFREG | 0o644
WHOLE = [("/initrd", 0, None)]


def hard_link(name, content):
    member = pack_member(7, f"usr/lib/firmware/{name}", FILE, content)
    return member[:38] + b"00000002" + member[46:]


MAIN = b"".join(
    (
        pack_member(1, "usr/lib/modules/6.1/kernel/my-nic.ko.xz", FILE, LARGE),
        pack_member(2, "usr/lib/firmware/nic", stat.S_IFDIR, b""),
        pack_member(3, "./lib/firmware/nic/old", FILE, b"old"),
        pack_member(4, "usr/lib/firmware/link", stat.S_IFLNK, b"nic/old"),
        hard_link("one", b""),
        hard_link("two", LARGE),
        END,
    )
)


def zstd(plain):
    """Return a frame of raw blocks, with a window of 128 KiB (RFC 8878)."""
    blocks = (plain[at : at + 2**17] for at in range(0, len(plain), 2**17))
    body = b"".join((len(block) << 3).to_bytes(3, "little") + block for block in blocks)
    return b"\x28\xb5\x2f\xfd\x00\x38" + body + b"\x01\0\0"


PACKS = [bytes, gzip.compress, lzma.compress, zstd, lz4, bz2.compress]
PACKS.append(partial(lzma.compress, format=lzma.FORMAT_ALONE))


def read(root, content, initrds=WHOLE):
    (root / "initrd").write_bytes(content)
    return read_initrd_contents(folder_host(root), initrds, "1", {})


@pytest.mark.parametrize("pack", PACKS)
def test_tree_is_the_one_that_the_kernel_unpacks(tmp_path, pack):
    main = EARLY + pack(MAIN)
    gap = find_padding_after_initrd(lambda count, at: main[at : at + count])
    assert bool(gap) is (pack is lz4)
    found = read(tmp_path, main + gap + build_firmware_initrd({"nic/old": b"new"}) + bytes(9))
    write(tmp_path, "tree/nic/old", "new")
    for name in ("one", "two"):
        (tmp_path / "tree" / name).write_bytes(LARGE)
    (tmp_path / "tree/link").symlink_to("nic/old")
    tree, host = hash_tree(tmp_path / "tree"), folder_host(tmp_path)
    assert (found.firmware.files, found.firmware.links) == (tree.files, tree.links)
    assert found.modules == {"my_nic"}
    assert read_firmware_files(host, WHOLE, ["one"], 2**20) == {"one": LARGE}
    with pytest.raises(HostError, match="larger than"):
        read_firmware_files(host, WHOLE, ["one"], 9)


@pytest.mark.parametrize("pack", [zstd, lz4])
def test_only_the_section_of_a_unified_image_is_read(tmp_path, pack):
    section = pack(MAIN)
    found = read(tmp_path, b"MZ" + section + b"\xffkernel", [("/initrd", 2, len(section))])
    assert (found.modules, found.unread) == ({"my_nic"}, "")


@pytest.mark.parametrize("size", range(4))
def test_plain_archive_after_a_compressed_one_is_aligned_from_the_files_start(tmp_path, size):
    first = zstd(END + bytes(size))
    padding = bytes(-len(first) % 4)
    assert read(tmp_path, first + padding + MAIN) == read(tmp_path, MAIN)
    assert read(tmp_path, first + padding + b"\0" + MAIN).unread


def test_bootconfig_after_the_archives_hides_nothing(tmp_path):
    trailer = b"kernel.quiet\n\0\0\0" + bytes(8) + b"#BOOTCONFIG\n"
    assert read(tmp_path, gzip.compress(MAIN) + trailer) == read(tmp_path, MAIN)


DAMAGED = [
    *(pack(MAIN)[:-19] for pack in PACKS[1:]),
    *(magic + b"\xff" * 200 for magic in (b"\x1f\x8b\x08", b"\xfd7", b"\x28\xb5", b"BZh", b"07")),
    b"\x02\x21\xff\xff",
    lz4(MAIN) + gzip.compress(END),  # the kernel takes the second header for a length, too
    gzip.compress(b"no archive"),
    MAIN + LZOP,
]


@pytest.mark.parametrize("content", DAMAGED, ids=range(len(DAMAGED)))
def test_only_what_follows_a_damaged_or_foreign_initrd_is_known(tmp_path, content):
    (tmp_path / "last").write_bytes(build_firmware_initrd({"a": b"1"}))
    found = read(tmp_path, content, [*WHOLE, ("/last", 0, None)])
    assert found.unread
    assert [path for path, _ in found.firmware.files] == ["a"]


def test_missing_initrd_is_unknown(tmp_path):
    assert isinstance(read_initrd_contents(folder_host(tmp_path), WHOLE, "1", {}), Unknown)


def zstd_of_zeros(head, size):
    """Return a frame with a raw block, and then blocks that each repeat a zero 128 Ki times."""
    repeated = (2**17 << 3 | 2).to_bytes(3, "little") + b"\0"
    return zstd(head)[:-3] + repeated * (size >> 17) + b"\x01\0\0"


HUGE = pack_member(1, "a", FILE, b"")
HUGE = HUGE[:54] + b"%08X" % (3 << 30) + HUGE[62:]


@pytest.mark.parametrize(
    ("make", "why"),
    [
        (lambda: zstd_of_zeros(END, 8 << 30), "16 MiB of padding"),
        (lambda: zstd_of_zeros(HUGE, 3 << 30), "unpacks to more than 2 GiB"),
        (lambda: zstd(END * 100_001) * 2, "more than 200000 files"),
    ],
)
def test_initrd_beyond_a_limit_is_refused_once(tmp_path, make, why):
    (tmp_path / "initrd").write_bytes(make())
    host, cache = folder_host(tmp_path), {}
    assert why in read_initrd_contents(host, WHOLE, "1", cache).unread
    (tmp_path / "initrd").unlink()
    assert why in read_initrd_contents(host, WHOLE, "1", cache).unread


def test_the_last_few_initrds_are_not_unpacked_again(tmp_path):
    found, host, cache = read(tmp_path, MAIN), folder_host(tmp_path), {"another file": "1"}
    for identity in "123456":
        read_initrd_contents(host, WHOLE, identity, cache)
    (tmp_path / "initrd").unlink()
    assert (read_initrd_contents(host, WHOLE, "3", cache), len(cache)) == (found, 5)
