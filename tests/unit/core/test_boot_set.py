"""Two boot sets are the same when their contents are, wherever they lie."""

from dataclasses import fields, replace

import pytest

from tests.unit.core.verify.samples import boot_set
from trialboot.core.boot_set import BootSet, initrd_identity
from trialboot.core.command_line import lost_words, plain_command_line, word_of
from trialboot.core.facts import Unknown
from trialboot.core.file_tree import Tree, tree_identity
from trialboot.core.loaders.kept_boot import KeptBoot
from trialboot.core.record import parse, plain
from trialboot.core.words import shown


@pytest.mark.parametrize("part", [field.name for field in fields(BootSet)])
def test_each_part_is_in_the_fingerprint(part: str) -> None:
    changed: BootSet = replace(boot_set(), **{part: "another"})
    assert changed.fingerprint != boot_set().fingerprint


def test_without_a_device_tree_a_record_is_as_before_there_were_any() -> None:
    """A release that does not know the field refuses it."""
    with_one = replace(boot_set(), devicetree="tree")
    assert "devicetree" not in plain(boot_set())
    assert plain(with_one)["devicetree"] == "tree"
    for each in (boot_set(), with_one):
        assert parse(BootSet, plain(each)) == each


def test_a_boot_entry_names_each_file_by_its_key() -> None:
    kept = KeptBoot(boot_set=boot_set(), kernel="/k", initrds=("/a", "/b"), devicetree="/d")
    assert kept.named_files == (
        ("linux", "/k"), ("initrd", "/a"), ("initrd", "/b"), ("devicetree", "/d"),
    )  # fmt: skip
    assert replace(kept, initrds=(), devicetree="").named_files == (("linux", "/k"),)


def test_a_value_cannot_slip_from_one_part_into_the_next() -> None:
    one = replace(boot_set(), kernel="ab", initrd="c")
    other = replace(boot_set(), kernel="a", initrd="bc")
    assert one.fingerprint != other.fingerprint


def test_a_fingerprint_stays_what_it_was_when_it_went_to_disk() -> None:
    assert shown(boot_set().fingerprint) == "92f1d12e3dc6"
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
def test_another_path_or_content_is_another_tree(files: tuple[tuple[str, str], ...]) -> None:
    tree = Tree(files=(("a", "1"), ("b", "2")))
    assert tree_identity(Tree(files=files)) != tree_identity(tree)


def test_the_time_of_a_change_is_not_part_of_a_tree() -> None:
    files = (("a", "1"),)
    assert tree_identity(Tree(files=files, newest_change=7)) == tree_identity(Tree(files=files))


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
def test_only_words_that_say_where_things_lie_are_dropped(line: str, plain: str) -> None:
    assert plain_command_line(line) == plain_command_line(plain) == plain


def test_the_last_word_of_a_key_wins() -> None:
    assert word_of("root=a panic=1 root=b=c", "root") == "b=c"


def test_an_absent_word_is_unknown_and_not_empty() -> None:
    assert word_of("root=a", "panic") == Unknown("panic= is not on the command line")
    assert word_of("panic=", "panic") == ""


def test_names_and_command_lines_that_are_no_utf_8_have_an_identity() -> None:
    odd = b"caf\xe9".decode("utf-8", "surrogateescape")
    assert tree_identity(Tree(files=((odd, "1"),))) != tree_identity(Tree(files=(("cafe", "1"),)))
    plain = boot_set()
    assert replace(plain, command_line=odd).fingerprint != plain.fingerprint


def test_one_initrd_is_its_own_identity_and_several_have_one_in_their_order() -> None:
    assert [initrd_identity(()), initrd_identity(["a"])] == ["", "a"]
    assert len({initrd_identity(names) for names in ("ab", "ba", "abc", "a")}) == 4


def test_what_is_kept_is_booted_with_words_that_make_no_other_boot_set() -> None:
    whole, words = boot_set(), ("trialboot.boot=f", "trialboot.modules=/m")
    kept = KeptBoot(boot_set=whole, kernel="/k", words=words)
    assert kept.command_line == f"{whole.command_line} trialboot.boot=f trialboot.modules=/m"
    assert plain_command_line(kept.command_line) == whole.command_line


def test_the_words_that_a_command_line_lacks() -> None:
    before = 'ro a=1 "dyndbg=file x.c +p" quiet'
    assert lost_words(before, "quiet ro") == ("a=1", '"dyndbg=file x.c +p"')
    assert lost_words(before, f"{before} more") == ()
