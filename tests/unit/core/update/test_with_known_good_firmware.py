"""The names of firmware, and the tree and initrds that bring the known-good's version back."""

import gzip
import hashlib
import stat
from dataclasses import replace

import pytest

from tests.unit.core.update.snapshots import BEFORE, BLIND, USE
from trialboot.core.formats import cpio_archive
from trialboot.core.update import name_changed_firmware, with_known_good_firmware
from trialboot.core.update.compare_boots import list_boot_changes
from trialboot.core.update.file_tree import HashedFileTree


def members(archive):
    found, at = {}, 0
    while member := cpio_archive.parse_member_header(archive[at : at + cpio_archive.HEADER], at):
        name = cpio_archive.decode_member_name(archive[member.name_at :])
        kind = stat.filemode(int(archive[at + 14 : at + 22], 16))[0]
        found[name], at = (kind, archive[member.content_at :][: member.size]), member.next_offset
    del found[cpio_archive.TRAILER]
    return found


def test_only_the_named_paths_are_taken_from_the_kept_tree():
    kept = HashedFileTree(files=(("a", "l1"), ("other", "1"), ("v1", "1")), links=(("a", "v1"),))
    own = HashedFileTree(files=(("a", "l2"), ("other", "2"), ("v2", "2")), links=(("a", "v2"),))
    mixed = with_known_good_firmware.substitute_files(own, kept, {"a", "v1", "v2"})
    assert mixed == replace(kept, files=(("a", "l1"), ("other", "2"), ("v1", "1")))


def test_initrd_gets_the_whole_chain_of_a_changed_link():
    links = (("a", "b"), ("b", "c"), ("x", "y"))
    tree = HashedFileTree(files=tuple((name, "") for name in "abcxy"), links=links)
    assert with_known_good_firmware.find_linked_paths(tree, ["b"]) == ("a", "c")


@pytest.mark.parametrize(("path", "found"), [("a", "a"), ("a/b", "a"), ("c", "")])
def test_link_that_became_a_folder_is_found(path, found):
    trees = HashedFileTree(files=(("a", ""), ("c", ""))), HashedFileTree(files=(("a/b", ""),))
    assert with_known_good_firmware.find_path_that_changed_type(*trees, [path]) == found


def test_firmware_initrd_replaces_files_and_links_and_hides_added_ones():
    large = b"x" * 200_000
    packed = with_known_good_firmware.build_firmware_initrd(
        {"n/v1": large, "n/a": "v1", "n/v2": None}
    )
    assert members(gzip.decompress(packed)) == {
        "lib/firmware": ("d", b""),
        "lib/firmware/n": ("d", b""),
        "lib/firmware/n/a": ("l", b"v1"),
        "lib/firmware/n/v1": ("-", large),
        "lib/firmware/n/v2": ("l", b"/left-behind-by-trialboot"),
    }


def test_microcode_is_aligned_for_the_processor_and_for_the_next_initrd():
    packed = with_known_good_firmware.build_microcode_initrd({"GenuineIntel.bin": b"update"})
    assert members(packed)["kernel/x86/microcode/GenuineIntel.bin"] == ("-", b"update")
    assert (packed.index(b"update") % 16, len(packed) % 16) == (0, 0)


def test_extra_initrds_never_change_because_that_would_cost_each_such_node_a_trial():
    packed = with_known_good_firmware.build_microcode_initrd({"a": b"1"})
    packed += with_known_good_firmware.build_firmware_initrd({"a": b"1", "b": None})
    assert hashlib.sha256(packed).hexdigest()[:12] == "1bf0f9ef5069"


@pytest.mark.parametrize(
    ("files", "revision", "parts", "why"),
    [
        ((("a", "2"),), "cpu 0x2", ["microcode cpu 0x2"], ["for this CPU 0x1 → 0x2"]),
        ((), "cpu gone", ["microcode cpu gone"], ["for this CPU 0x1 → none"]),
        ((("a", "2"),), "cpu 0x1", [], ["not for this CPU"]),
        ((("a", "2"),), "", ["microcode a 2"], [""]),
        ((("a", "1"),), "", [], []),
        (BLIND, "", [], []),
    ],
)
def test_microcode_is_named_by_this_processors_revision(files, revision, parts, why):
    before = replace(BEFORE, microcode=(("a", "1"),), microcode_revision="cpu 0x1")
    after = replace(BEFORE, microcode=files, microcode_revision=revision)
    assert name_changed_firmware.identify_changed_microcode(before, after) == parts
    assert [row.why for row in list_boot_changes(before, after, USE)] == why
