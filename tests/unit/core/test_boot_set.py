"""Two boot sets are the same when their contents are, wherever they lie."""

from dataclasses import fields, replace

import pytest

from tests.unit.core.checks.samples import boot_set
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.boot_set import BootSet, combine_initrd_hashes
from trialboot.core.formats.kernel_command_line import (
    find_removed_arguments,
    get_argument_value,
    normalize_command_line,
)
from trialboot.core.menus.kept_boot_files import KeptBootFiles
from trialboot.core.status_enums import short_fingerprint
from trialboot.core.update.file_tree import HashedFileTree, hash_file_tree


@pytest.mark.parametrize("part", [field.name for field in fields(BootSet)])
def test_changing_any_part_changes_the_fingerprint(part: str) -> None:
    changed: BootSet = replace(boot_set(), **{part: "another"})
    assert changed.fingerprint != boot_set().fingerprint


def test_each_file_of_kept_boot_set_is_paired_with_its_bls_key() -> None:
    kept = KeptBootFiles(boot_set=boot_set(), kernel="/k", initrds=("/a", "/b"), devicetree="/d")
    assert kept.bls_key_path_pairs == (
        ("linux", "/k"), ("initrd", "/a"), ("initrd", "/b"), ("devicetree", "/d"),
    )  # fmt: skip
    assert replace(kept, initrds=(), devicetree="").bls_key_path_pairs == (("linux", "/k"),)


def test_fingerprints_differ_even_if_concatenated_parts_are_equal() -> None:
    one = replace(boot_set(), kernel="ab", initrd="c")
    other = replace(boot_set(), kernel="a", initrd="bc")
    assert one.fingerprint != other.fingerprint


def test_fingerprint_is_stable_across_trialboot_versions() -> None:
    assert short_fingerprint(boot_set().fingerprint) == "92f1d12e3dc6"
    assert len(boot_set().fingerprint) == 64


@pytest.mark.parametrize(
    "files",
    [
        (),
        (("a", "1"),),
        (("a", "2"), ("b", "2")),
        (("a", "1"), ("c", "2")),
        (("a", "1"), ("b", "2"), ("c", "3")),
    ],
)
def test_file_tree_hash_changes_with_path_or_content(files: tuple[tuple[str, str], ...]) -> None:
    tree = HashedFileTree(files=(("a", "1"), ("b", "2")))
    assert hash_file_tree(HashedFileTree(files=files)) != hash_file_tree(tree)


def test_file_tree_hash_ignores_file_timestamps() -> None:
    files = (("a", "1"),)
    assert hash_file_tree(HashedFileTree(files=files, newest_change=7)) == hash_file_tree(
        HashedFileTree(files=files)
    )


@pytest.mark.parametrize(
    ("line", "plain"),
    [
        ("BOOT_IMAGE=/boot/vmlinuz root=UUID=1 ro", "root=UUID=1 ro"),
        ("initrd=\\initrd.img quiet", "quiet"),
        ("ro vt.handoff=7 quiet", "ro quiet"),
        ("ro trialboot.kept=abc quiet", "ro quiet"),
        ("  ro \t quiet\n", "ro quiet"),
        ('ro  "dyndbg=file a  +p"   initrd="a b" x', 'ro "dyndbg=file a  +p" x'),
        (r'ro a=\"b  c\" odd"  q', r'ro a=\"b c\" odd" q'),
        ("noinitrd rd.initrd=1", "noinitrd rd.initrd=1"),
        ("quiet ro", "quiet ro"),
        ("", ""),
    ],
)
def test_cmdline_normalization_drops_only_loader_and_trialboot_arguments(
    line: str, plain: str
) -> None:
    assert normalize_command_line(line) == normalize_command_line(plain) == plain


def test_last_occurrence_of_kernel_argument_wins() -> None:
    assert get_argument_value("root=a panic=1 root=b=c", "root") == "b=c"


def test_absent_kernel_argument_is_unknown_not_empty() -> None:
    assert get_argument_value("root=a", "panic") == Unknown("panic= is not on the command line")
    assert get_argument_value("panic=", "panic") == ""


def test_non_utf8_names_and_cmdlines_can_be_hashed() -> None:
    odd = b"caf\xe9".decode("utf-8", "surrogateescape")
    assert hash_file_tree(HashedFileTree(files=((odd, "1"),))) != hash_file_tree(
        HashedFileTree(files=(("cafe", "1"),))
    )
    plain = boot_set()
    assert replace(plain, command_line=odd).fingerprint != plain.fingerprint


def test_combined_initrd_hash_depends_on_each_hash_and_their_order() -> None:
    assert [combine_initrd_hashes(()), combine_initrd_hashes(["a"])] == ["", "a"]
    assert len({combine_initrd_hashes(names) for names in ("ab", "ba", "abc", "a")}) == 4


def test_trialboot_arguments_added_to_kept_entry_do_not_change_boot_set() -> None:
    whole, words = boot_set(), ("trialboot.boot=f", "trialboot.modules=/m")
    kept = KeptBootFiles(boot_set=whole, kernel="/k", words=words)
    assert kept.command_line == f"{whole.command_line} trialboot.boot=f trialboot.modules=/m"
    assert normalize_command_line(kept.command_line) == whole.command_line


def test_arguments_removed_from_cmdline_are_listed() -> None:
    before = 'ro a=1 "dyndbg=file x.c +p" quiet'
    assert find_removed_arguments(before, "quiet ro") == ("a=1", '"dyndbg=file x.c +p"')
    assert find_removed_arguments(before, f"{before} more") == ()
