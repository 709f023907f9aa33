"""GRUB's blscfg: the order of its entries, their variables, and what it makes of each file."""

import itertools

import pytest
from hypothesis import given
from hypothesis import strategies as st

from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.bls import EntryFile
from trialboot.core.menus.blscfg import (
    build_blscfg_entries,
    pad_options_to_avoid_grub_bug,
    version_sort_key,
)
from trialboot.core.menus.menu import MenuEntry

MACHINE = "6a9857a393724b7a981ebb5b8495b9ea"


def made(*lines, **variables):
    text = "\n".join(("linux /vmlinuz", *lines))
    (entry,) = build_blscfg_entries([EntryFile(name="a-1-2.conf", text=text)], variables)
    return entry


KERNELS = [
    f"{MACHINE}-{version}"
    for version in (
        "0-rescue",
        "5.14.0~rc1-1.el9.x86_64",
        "5.14.0-1.el9.x86_64",
        "5.14.0+debug-1.el9.x86_64",
        "5.14.0.1-1.el9.x86_64",
        "5.14.2-1.el9.x86_64",
        "5.14.10-1.el9.x86_64",
        "5.14.10-70.13.1.el9_0.x86_64",
        "5.14.10-570.12.1.el9_6.x86_64",
        "6.1.0-1.el9.x86_64",
    )
]


@pytest.mark.parametrize(("left", "right"), list(itertools.combinations(KERNELS, 2)))
def test_newer_kernels_are_listed_first(left, right):
    assert version_sort_key(left) < version_sort_key(right)
    files = [EntryFile(name=f"{name}.conf", text="linux /l\n") for name in (left, right)]
    found = build_blscfg_entries(files, {})
    assert [(e.id, e.place) for e in found] == [(right, (0,)), (left, (1,))]


@pytest.mark.parametrize(
    ("left", "right", "order"),
    [
        ("a", "a", 0),
        ("a-1", "a-01", 0),
        ("a.b", "a_b", 0),
        ("a-", "a", 0),
        ("1", "a", 1),
        ("a", "b", -1),
        ("a+b", "a", 1),
        ("a+b", "ab", -1),
        ("a~", "a", -1),
        ("a~b", "a+b", -1),
        ("name", "name-1", -1),
        ("name-2", "name-1-1", 1),
        ("9" * 5000, "1" + "0" * 5000, -1),
    ],
)
def test_version_sort_key_matches_rpm_version_order(left, right, order):
    one, two = version_sort_key(left), version_sort_key(right)
    assert (one > two) - (one < two) == order


def test_entry_file_is_converted_to_menu_entry():
    entry = made(
        "title Fedora Linux (6.11) 42",
        "options root=UUID=x ro 'dyndbg=file x.c +p'",
        "initrd /early.img",
        "initrd /initramfs.img $tuned_initrd",
        "id anything",
        "grub_users $grub_users",
        tuned_initrd="(${root})/tuned.img",
    )
    assert entry == MenuEntry(
        id=entry.id,
        title="Fedora Linux (6.11) 42",
        place=(0,),
        kernel="/vmlinuz",
        initrds=("/early.img", "/initramfs.img", "/tuned.img"),
        arguments='root=UUID=x ro "dyndbg=file x.c +p"',
        unrestricted=True,
    )
    assert entry.id == "a-1-2"


def test_parser_keeps_first_value_of_repeated_key_and_stops_at_empty_line():
    entry = made("options a", "options b", "title t", "", "initrd /i")
    assert (entry.arguments, entry.title, entry.initrds) == ("a", "t", ())


def test_comments_indents_and_tabs_are_parsed_as_in_grub():
    entry = made("# options x", " \ttitle  t u", "options\ta\r", "\rinitrd /i")
    assert (entry.title, entry.arguments, entry.initrds) == ("t u", "a", ("/i",))
    assert made("options\ta b").arguments == ""  # the key is «options<tab>a» to GRUB


def test_title_defaults_to_kernel_path():
    assert made().title == "/vmlinuz"


@pytest.mark.parametrize(
    ("options", "variables", "arguments"),
    [
        ("$kernelopts", {"kernelopts": "root=a ro"}, "root=a ro"),
        ("$kernelopts $tuned_params", {"kernelopts": "root=a"}, "root=a"),
        ("$kernelopts $tuned_params x", {"kernelopts": "a", "tuned_params": "b c"}, "a b c x"),
        ("a=$kernelopts/b", {"kernelopts": "c"}, "a=c /b"),
        ("root=a $tuned_params", {}, "root=a"),
    ],
)
def test_variables_in_options_are_expanded(options, variables, arguments):
    entry = made(f"options {options}", **variables)
    assert (entry.arguments, entry.uncertainty) == (arguments, "")


def test_default_kernelopts_apply_to_entry_without_options():
    assert made(default_kernelopts="root=a quiet").arguments == "root=a quiet"
    assert made("options b", default_kernelopts="a").arguments == "b"


def test_early_initrds_are_loaded_first_from_directory_of_main_initrd():
    entry = made("initrd /sub/initramfs.img", early_initrd="ucode.img acpi.img")
    assert entry.initrds == ("/sub/ucode.img", "/sub/acpi.img", "/sub/initramfs.img")
    assert made(early_initrd="ucode.img").initrds == ("/ucode.img",)


@pytest.mark.parametrize(
    ("line", "variables", "uncertainty"),
    [
        ("options $kernelopts", {}, "«$kernelopts» is set nowhere"),
        ("options ${kernelopts}", {"kernelopts": "a"}, "versions of GRUB differ over «$»"),
        (r"options a=\$b", {"b": "c"}, "versions of GRUB differ over"),
        ("options $a", {"a": "${b}"}, "«$b» is set nowhere"),
        ("options $a", {"a": "${a}"}, "depends on the boot"),
        ("options a; b", {}, "for several commands"),
        ("options $a $a", {}, "«$a» is set nowhere"),
        ("options a {b}", {}, "for several commands"),
        ("initrd $mystery", {}, "«$mystery» is set nowhere"),
    ],
)
def test_entry_with_unpredictable_expansion_is_marked_uncertain(line, variables, uncertainty):
    assert uncertainty in made(line, **variables).uncertainty


def test_files_with_equal_sort_keys_give_one_uncertain_entry():
    files = [EntryFile(name=name, text="linux /l\n") for name in ("a-1.conf", "a-01.conf")]
    (entry,) = build_blscfg_entries(files, {})
    assert "«a-01»" in entry.uncertainty


def test_entry_file_is_skipped_if_hidden_or_misnamed_or_without_kernel():
    nothing = [
        EntryFile(name=".a.conf", text="linux /l\n"),
        EntryFile(name=".conf", text="linux /l\n"),
        EntryFile(name="a.CONF", text="linux /l\n"),
        EntryFile(name="b.conf", text="title t\n"),
        EntryFile(name="b-01.conf", text=""),
        EntryFile(name="b-1.conf", text=""),
    ]
    assert build_blscfg_entries(nothing, {}) == ()


def test_unreadable_file_keeps_its_menu_position_with_reason():
    files = [
        EntryFile(name="a-2.conf", text=Unknown("too large")),
        EntryFile(name="a-1.conf", text="linux /l\n"),
    ]
    first, second = build_blscfg_entries(files, {})
    assert (first.id, first.uncertainty, second.id) == ("a-2", "too large", "a-1")


def test_greater_than_sign_in_entry_id_is_escaped_by_doubling():
    (entry,) = build_blscfg_entries([EntryFile(name="a>b.conf", text="linux /l\n")], {})
    assert entry.id == "a>>b"


TEXTS = st.text(max_size=200) | st.text("linuxoptsrd $\\{}'\"\t\n;#/", max_size=200)


@given(st.dictionaries(st.text(max_size=8), TEXTS, max_size=4), TEXTS)
def test_arbitrary_files_give_consecutively_numbered_entries(files, value):
    given_files = [EntryFile(name=f"{n}.conf", text=f"linux {t}") for n, t in files.items()]
    found = build_blscfg_entries(given_files, {"kernelopts": value, "early_initrd": value})
    assert [entry.place for entry in found] == [(n,) for n in range(len(found))]


def test_options_are_padded_only_if_their_length_triggers_grub_bug() -> None:
    assert pad_options_to_avoid_grub_bug("/k", "ro a=1") == "ro  a=1"
    assert pad_options_to_avoid_grub_bug("/k", "ro a=12") == "ro a=12"
