"""The firmware and modules inside initrds, in each form that their generators write."""

import gzip
import lzma
import os
import stat

import pytest

from tests.fakes.folder import folder_host, write
from trialboot.core.errors import HostError
from trialboot.core.facts import Unknown
from trialboot.core.formats.newc import END, build_archive, pack_member
from trialboot.core.nextboot.substitution import build_firmware_initrd
from trialboot.host.hashes import hash_tree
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


def read(root, content, initrds=WHOLE):
    (root / "initrd").write_bytes(content)
    return read_initrd_contents(folder_host(root), initrds, "1", {})


@pytest.mark.parametrize("pack", [bytes, gzip.compress, lzma.compress, zstd])
def test_tree_is_the_one_that_the_kernel_unpacks(tmp_path, pack):
    found = read(
        tmp_path, EARLY + pack(MAIN) + build_firmware_initrd({"nic/old": b"new"}) + bytes(9)
    )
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


def test_only_the_section_of_a_unified_image_is_read(tmp_path):
    section = zstd(MAIN)
    assert read(tmp_path, b"MZ" + section + b"kernel", [("/initrd", 2, len(section))]).modules


@pytest.mark.parametrize(
    "content",
    [
        *(pack(MAIN)[:-9] for pack in (gzip.compress, lzma.compress, zstd)),
        *(magic + b"\xff" * 200 for magic in (b"\x1f\x8b", b"\xfd7", b"\x28\xb5", b"BZ", b"07")),
        gzip.compress(b"no archive"),
    ],
    ids=range(9),
)
def test_damaged_or_foreign_initrd_is_unknown(tmp_path, content):
    assert isinstance(read(tmp_path, content), Unknown)


def test_the_last_few_initrds_are_not_unpacked_again(tmp_path):
    found, host, cache = read(tmp_path, MAIN), folder_host(tmp_path), {"another file": "1"}
    for identity in "123456":
        read_initrd_contents(host, WHOLE, identity, cache)
    (tmp_path / "initrd").unlink()
    assert (read_initrd_contents(host, WHOLE, "3", cache), len(cache)) == (found, 5)
