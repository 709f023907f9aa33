"""What an installation without a package writes, leaves and takes away."""

from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.basic_host_facts import Unknown
from trialboot.features.install.rules.file_destinations import (
    Digests,
    format_installed_files_list,
    is_dnf5_plugin_version_supported,
    merge_file_digests,
    parse_installed_files_list,
    plan_file_changes,
)


def listed(**digests: str) -> Digests:
    return {path: frozenset(each.split()) for path, each in digests.items()}


def test_fresh_install_writes_all_files() -> None:
    made = plan_file_changes({"a": "1", "b": "2"}, {}, {})
    assert (made.write, made.remove, made.left) == (("a", "b"), (), ())
    assert made.listed == listed(a="1", b="2")


def test_up_to_date_file_is_not_rewritten() -> None:
    made = plan_file_changes({"a": "1"}, {"a": "1"}, listed(a="1"))
    assert (made.write, made.remove, made.left) == ((), (), ())


def test_upgrade_replaces_installed_files_and_removes_obsolete_files() -> None:
    made = plan_file_changes({"a": "new"}, {"a": "old", "gone": "x"}, listed(a="old", gone="x"))
    assert (made.write, made.remove, made.left) == (("a",), ("gone",), ())
    assert made.listed == listed(a="new")


def test_foreign_or_modified_files_are_left_untouched() -> None:
    present = {"theirs": "x", "changed": "y", "old": "z"}
    made = plan_file_changes(
        {"theirs": "1", "changed": "2"}, present, listed(changed="1", old="1")
    )
    assert (made.write, made.remove, made.left) == ((), (), ("changed", "old", "theirs"))
    # A removal has to know what we had written there; what never was ours is no matter of it.
    assert made.listed == listed(changed="1", old="1")


def test_deleted_obsolete_file_is_dropped_from_file_list() -> None:
    assert plan_file_changes({}, {}, listed(gone="1")).listed == {}


def test_files_left_by_interrupted_install_can_be_overwritten() -> None:
    during = merge_file_digests(listed(a="old", b="1"), listed(a="new", c="1"))
    assert during == listed(a="old new", b="1", c="1")
    for found in ("old", "new"):
        assert plan_file_changes({"a": "newest"}, {"a": found}, during).write == ("a",)


def test_subdirectories_come_before_their_parents_in_installed_files_list() -> None:
    text = format_installed_files_list(listed(**{"/a/b/c": "2 1"}), ["/a", "/a/b", "/x"])
    assert text == "1 /a/b/c\n2 /a/b/c\nfolder /a/b\nfolder /a\nfolder /x\n"


_PATHS = st.from_regex(r"/[a-z0-9./-]{1,9}", fullmatch=True)
_DIGESTS = st.frozensets(st.from_regex(r"[0-9a-f]{4}", fullmatch=True), min_size=1)


@given(st.dictionaries(_PATHS, _DIGESTS), st.frozensets(_PATHS))
def test_file_list_survives_format_and_parse(files: Digests, folders: frozenset[str]) -> None:
    assert parse_installed_files_list(format_installed_files_list(files, folders)) == (
        files,
        folders,
    )


def test_file_list_is_parsed_into_digests_and_directories() -> None:
    text = "1 /a/b\n2 /a/b\nfolder /a\n"
    assert parse_installed_files_list(text) == ({"/a/b": frozenset({"1", "2"})}, frozenset({"/a"}))


def test_corrupt_file_list_is_parsed_as_unknown() -> None:
    assert parse_installed_files_list("1 /a\n\0\0\0") == Unknown("«\0\0\0» names no file")


def test_dnf5_actions_plugin_must_be_version_5_2_10_or_newer() -> None:
    assert [
        is_dnf5_plugin_version_supported(v)
        for v in ("5.2.10.0", "5.3.0.0", "5.2.9.0", "5.2.6.2", "")
    ] == [
        *(True, True),
        *(False, False, False),
    ]
