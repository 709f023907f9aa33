"""extlinux.conf as U-Boot reads it."""

import pytest
from hypothesis import given
from hypothesis import strategies as st

from tests.unit.answers import known
from trialboot.core.basic_host_facts import Unknown
from trialboot.core.menus.booted_entry import possible_booted_entries
from trialboot.core.menus.extlinux import parse_extlinux
from trialboot.core.menus.menu import Menu, resolve_next_boot_entry, resolve_wanted_entry

# As Debian's u-boot-update writes it.
DEBIAN = """\
## /boot/extlinux/extlinux.conf
##
## IMPORTANT WARNING

default l0
menu title U-Boot menu
prompt 0
timeout 50


label l0
\tmenu label Debian GNU/Linux 13 (trixie) 6.12.117+deb13-arm64
\tlinux /boot/vmlinuz-6.12.117+deb13-arm64
\tinitrd /boot/initrd.img-6.12.117+deb13-arm64
\tfdtdir /usr/lib/linux-image-6.12.117+deb13-arm64/

\tappend root=UUID=a ro quiet

label l0r
\tmenu label Debian GNU/Linux 13 (trixie) 6.12.117+deb13-arm64 (rescue target)
\tlinux /boot/vmlinuz-6.12.117+deb13-arm64
\tinitrd /boot/initrd.img-6.12.117+deb13-arm64
\tappend root=UUID=a ro single

label l1
\tlinux /boot/vmlinuz-6.1.0-40-arm64
\tinitrd /boot/initrd.img-6.1.0-40-arm64
\tappend root=UUID=a ro quiet
"""


def menu_of(text, place="/extlinux"):
    return known(parse_extlinux(text, place))


def boots(text):
    found = known(resolve_next_boot_entry(menu_of(text)))
    return found.entry


def test_debian_menu_defaults_to_first_kernel():
    menu = menu_of(DEBIAN)
    assert [entry.id for entry in menu.entries] == ["l0", "l0r", "l1"]
    entry = boots(DEBIAN)
    assert entry == menu.entries[0]
    assert entry.title == "Debian GNU/Linux 13 (trixie) 6.12.117+deb13-arm64"
    assert entry.kernel == "/boot/vmlinuz-6.12.117+deb13-arm64"
    assert entry.initrds == ("/boot/initrd.img-6.12.117+deb13-arm64",)
    assert entry.arguments == "root=UUID=a ro quiet"
    wanted = known(resolve_wanted_entry(menu))
    assert wanted.entry == entry


def test_cmdline_matches_all_entries_with_same_arguments():
    menu = menu_of(DEBIAN)
    assert possible_booted_entries(menu, "root=UUID=a ro quiet") == ("l0", "l1")
    assert possible_booted_entries(menu, "BOOT_IMAGE=/l initrd=/i root=UUID=a ro single") == (
        "l0r",
    )
    assert isinstance(possible_booted_entries(menu, "root=UUID=b"), Unknown)


@pytest.mark.parametrize(
    ("text", "entry"),
    [
        ("label a\nlinux /a\nlabel b\nlinux /b\n", "a"),
        ("LABEL a\nKERNEL /a\nLABEL b\nMENU DEFAULT\nKERNEL /b\n", "b"),
        ("label a\nlinux /a\nlabel b\nmenu default\nlinux /b\ndefault a\n", "a"),
        ("default a\nontimeout b\nlabel a\nlinux /a\nlabel b\nlinux /b\n", "b"),
        ("default gone\nlabel a\nlinux /a\n", "a"),
    ],
)
def test_default_entry_is_chosen_by_u_boot_rules(text, entry):
    assert boots(text).id == entry


def test_relative_paths_resolve_against_config_directory():
    entry = boots("label a\nlinux ../Image\ninitrd a.img,/b.img\nfdt board.dtb\n")
    assert entry.kernel == "/Image"
    assert entry.initrds == ("/extlinux/a.img", "/b.img")
    assert entry.devicetree == "/extlinux/board.dtb"


def test_include_directive_gives_unknown_and_fit_image_is_uncertain():
    found = parse_extlinux("include /other\nlabel a\nlinux /a\n", "/")
    assert isinstance(found, Unknown)
    (entry,) = menu_of("label a\nlinux /image.fit#conf-1\n").entries
    assert "a part of a FIT image" in entry.uncertainty


@given(st.text(max_size=300))
def test_arbitrary_text_parses_to_menu_or_unknown(text):
    for each in (text, f"label a\n{text}"):
        assert isinstance(parse_extlinux(each, "/"), Menu | Unknown)
