"""What an installation without a package writes, leaves and takes away."""

from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.facts import Unknown
from trialboot.features.install.rules.layout import (
    Digests,
    both,
    format_list,
    knows_our_actions,
    parse_list,
    plan,
)


def listed(**digests: str) -> Digests:
    return {path: frozenset(each.split()) for path, each in digests.items()}


def test_a_bare_host_gets_all() -> None:
    made = plan({"a": "1", "b": "2"}, {}, {})
    assert (made.write, made.remove, made.left) == (("a", "b"), (), ())
    assert made.listed == listed(a="1", b="2")


def test_what_is_in_place_is_not_written_again() -> None:
    made = plan({"a": "1"}, {"a": "1"}, listed(a="1"))
    assert (made.write, made.remove, made.left) == ((), (), ())


def test_another_version_replaces_what_an_older_one_wrote_and_removes_what_it_has_no_more() -> (
    None
):
    made = plan({"a": "new"}, {"a": "old", "gone": "x"}, listed(a="old", gone="x"))
    assert (made.write, made.remove, made.left) == (("a",), ("gone",), ())
    assert made.listed == listed(a="new")


def test_what_somebody_else_wrote_or_changed_is_left() -> None:
    present = {"theirs": "x", "changed": "y", "old": "z"}
    made = plan({"theirs": "1", "changed": "2"}, present, listed(changed="1", old="1"))
    assert (made.write, made.remove, made.left) == ((), (), ("changed", "old", "theirs"))
    # A removal has to know what we had written there; what never was ours is no matter of it.
    assert made.listed == listed(changed="1", old="1")


def test_a_deleted_file_is_forgotten_where_no_version_wants_it() -> None:
    assert plan({}, {}, listed(gone="1")).listed == {}


def test_after_an_interrupted_installation_both_versions_are_ours() -> None:
    during = both(listed(a="old", b="1"), listed(a="new", c="1"))
    assert during == listed(a="old new", b="1", c="1")
    for found in ("old", "new"):
        assert plan({"a": "newest"}, {"a": found}, during).write == ("a",)


def test_the_deepest_folder_is_removed_first() -> None:
    text = format_list(listed(**{"/a/b/c": "2 1"}), ["/a", "/a/b", "/x"])
    assert text == "1 /a/b/c\n2 /a/b/c\nfolder /a/b\nfolder /a\nfolder /x\n"


_PATHS = st.from_regex(r"/[a-z0-9./-]{1,9}", fullmatch=True)
_DIGESTS = st.frozensets(st.from_regex(r"[0-9a-f]{4}", fullmatch=True), min_size=1)


@given(st.dictionaries(_PATHS, _DIGESTS), st.frozensets(_PATHS))
def test_a_list_reads_as_it_was_written(files: Digests, folders: frozenset[str]) -> None:
    assert parse_list(format_list(files, folders)) == (files, folders)


def test_a_list_reads_files_and_folders() -> None:
    text = "1 /a/b\n2 /a/b\nfolder /a\n"
    assert parse_list(text) == ({"/a/b": frozenset({"1", "2"})}, frozenset({"/a"}))


def test_a_damaged_list_is_not_known() -> None:
    assert parse_list("1 /a\n\0\0\0") == Unknown("«\0\0\0» names no file")


def test_an_older_dnf5_gets_no_file_that_would_stop_it() -> None:
    assert [knows_our_actions(v) for v in ("5.2.10.0", "5.3.0.0", "5.2.9.0", "5.2.6.2", "")] == [
        *(True, True),
        *(False, False, False),
    ]
