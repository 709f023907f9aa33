"""Boot entries of the specification: read, counted, sorted, and versions compared."""

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.bls import (
    BootEntry,
    EntryFile,
    compare_versions,
    has_no_tries_left,
    parse_entry,
    parse_key_values,
    sort_entries,
    strip_boot_counters,
)

FEDORA = """\
# /boot/loader/entries/6a9857a393724b7a981ebb5b8495b9ea-3.8.0-2.fc19.x86_64.conf
title        "Fedora 19 (Rawhide)"
sort-key     fedora
machine-id   6a9857a393724b7a981ebb5b8495b9ea
version\t3.8.0-2.fc19.x86_64

options      root=UUID=6d3376e4-fc93-4509-95ec-a21d68011da2
  options    quiet
architecture x64
linux        /6a9857a393724b7a981ebb5b8495b9ea/3.8.0-2.fc19.x86_64/linux
initrd       /6a9857a393724b7a981ebb5b8495b9ea/3.8.0-2.fc19.x86_64/initrd
initrd       /6a9857a393724b7a981ebb5b8495b9ea/3.8.0-2.fc19.x86_64/modules
grub_users   $grub_users
lonely
"""


def entry(name, **keys):
    lines = [f"{key.replace('_', '-')} {value}" for key, value in keys.items()]
    found = parse_entry(EntryFile(name=name, text="\n".join(["linux /l", *lines])))
    assert isinstance(found, BootEntry)
    return found


def test_example_entry_from_specification_is_parsed():
    folder = "/6a9857a393724b7a981ebb5b8495b9ea/3.8.0-2.fc19.x86_64"
    assert parse_entry(EntryFile(name="a.conf", text=FEDORA, folder="/efi")) == BootEntry(
        name="a.conf",
        folder="/efi",
        kind="linux",
        image=f"{folder}/linux",
        title="Fedora 19 (Rawhide)",
        version="3.8.0-2.fc19.x86_64",
        machine_id="6a9857a393724b7a981ebb5b8495b9ea",
        sort_key="fedora",
        architecture="x64",
        initrds=(f"{folder}/initrd", f"{folder}/modules"),
        options="root=UUID=6d3376e4-fc93-4509-95ec-a21d68011da2 quiet",
    )


@pytest.mark.parametrize(
    "text", ["", "title a\n", "# linux /a\n", "linux\n", "linux /a\nefi /b\n", "\0\0\0"]
)
def test_entry_without_exactly_one_boot_target_is_ignored(text):
    assert parse_entry(EntryFile(name="a.conf", text=text)) is None


def test_unreadable_entry_file_gives_unknown_with_same_reason():
    refused = Unknown("too large")
    assert parse_entry(EntryFile(name="a.conf", text=refused)) == refused


def test_crlf_is_accepted_and_only_paired_quotes_are_stripped():
    text = "a 'b c'\r\nd \"e'\n f\t\"\n#g h\n i  j  \n"
    assert list(parse_key_values(text)) == [("a", "b c"), ("d", "\"e'"), ("f", '"'), ("i", "j")]


@pytest.mark.parametrize(
    ("name", "bad", "plain"),
    [
        ("a.conf", False, "a.conf"),
        ("a+3.conf", False, "a.conf"),
        ("a+3-2.efi", False, "a.efi"),
        ("a+0.conf", True, "a.conf"),
        ("a+00-03.CONF", True, "a.CONF"),
        ("6.12.0+0deb13-amd64.conf", False, "6.12.0+0deb13-amd64.conf"),
        ("6.12.1+deb13-amd64+0-2.conf", True, "6.12.1+deb13-amd64.conf"),
        ("a+99999999999.conf", False, "a+99999999999.conf"),
    ],
)
def test_boot_counter_is_parsed_from_file_name_suffix(name, bad, plain):
    assert has_no_tries_left(name) is bad
    assert strip_boot_counters(name) == plain


def test_entries_are_sorted_in_bls_specification_order():
    wanted = [
        entry("x.conf", sort_key="a", machine_id="1", version="2"),
        entry("w.conf", sort_key="a", machine_id="1", version="1"),
        entry("v.conf", sort_key="a", machine_id="2", version="3"),
        entry("u.conf", sort_key="b", version="9"),
        entry("t-10.conf", version="1"),
        entry("t-9+2-1.conf"),
        entry("t-9.conf", version="2"),
        entry("s+0-1.conf", sort_key="a"),
        entry("z+0.conf"),
    ]
    for mixed in (wanted[::-1], wanted[4:] + wanted[:4], sorted(wanted, key=lambda e: e.name)):
        assert list(sort_entries(mixed)) == wanted


def test_sort_order_depends_on_whether_ids_include_boot_counters():
    """systemd-boot up to 256 compares `a-6.12+3` with `a-6.12.5`, and 259 `a-6.12`."""
    mixed = [entry(f"a-6.12{end}.conf") for end in ("+2-1", ".5", "+3")]
    for is_counted, ends in ((True, ["+3", "+2-1", ".5"]), (False, [".5", "+3", "+2-1"])):
        found = sort_entries(mixed, is_counted=is_counted)
        assert [e.name for e in found] == [f"a-6.12{end}.conf" for end in ends]


@pytest.mark.parametrize(
    "names",
    [
        ["a+3.conf", "a+03.conf"],
        ["A+1.conf", "a+1.conf"],
        ["a.conf", "A.conf"],
    ],
)
def test_sort_is_stable_for_equal_entries(names):
    assert [e.name for e in sort_entries([entry(name) for name in names])] == names


CHAIN = [
    "122.1",
    "123~rc1-1",
    "123",
    "123-a",
    "123-a.1",
    "123-1",
    "123-1.1",
    "123^post1",
    "123.a-1",
    "123.1-1",
    "123a-1",
    "124-1",
]


@pytest.mark.parametrize(("left", "right"), list(itertools.combinations(range(len(CHAIN)), 2)))
def test_version_order_matches_sorted_list_in_specification(left, right):
    assert compare_versions(CHAIN[left], CHAIN[right]) < 0
    assert compare_versions(CHAIN[right], CHAIN[left]) > 0


@pytest.mark.parametrize(
    ("left", "right", "order"),
    [
        ("11", "11", 0),
        ("systemd-123", "systemd-123", 0),
        ("bar-123", "foo-123", -1),
        ("123a", "123", 1),
        ("123.a", "123", 1),
        ("123.a", "123.b", -1),
        ("123a", "123.a", 1),
        ("11α", "11β", 0),
        ("B", "a", -1),
        ("", "0", -1),
        ("0.", "0", 1),
        ("0.0", "0", 1),
        ("0", "~", 1),
        ("", "~", 1),
        ("1_", "1", 0),
        ("_1", "1", 0),
        ("1_", "1.2", -1),
        ("1_2_3", "1.3.3", 1),
        ("1+", "1", 0),
        ("+1", "1", 0),
        ("1+2+3", "1.3.3", 1),
        ("007", "7", 0),
        ("0", "a", 1),  # as systemd does it; by the letter of UAPI.10 they go on as equal
        ("9" * 5000, "8" * 5000, 1),
    ],
)
def test_version_comparison_matches_specification_examples(left, right, order):
    assert compare_versions(left, right) == order
    assert compare_versions(right, left) == -order


@given(st.text("01a.-~^+_B", max_size=12), st.text("01a.-~^+_B", max_size=12))
def test_version_comparison_is_antisymmetric(left, right):
    assert compare_versions(left, right) == -compare_versions(right, left)
    assert compare_versions(left, left) == 0


@given(st.text(max_size=300), st.text(max_size=60))
def test_arbitrary_text_parses_to_entry_or_none(text, name):
    found = parse_entry(EntryFile(name=name, text=f"linux /a\n{text}"))
    assert found is None or (isinstance(found, BootEntry) and found.kind)
    assert name.startswith(strip_boot_counters(name)[:1])
