"""A boot from our second entry is told from the known-good's, also with the same files."""

import pytest

from trialboot.core.menus.booted_entry import find_booted_candidate_fingerprint, find_booted_entry
from trialboot.core.menus.menu import CANDIDATE, KNOWN_GOOD, Menu, MenuEntry

KERNEL = "/trialboot/f/vmlinuz"


def test_blessed_candidate_is_not_taken_for_the_known_goods_entry():
    ours = MenuEntry(id=KNOWN_GOOD, title="", place=(0,), kernel=KERNEL, arguments="ro")
    menu = Menu(entries=(ours,), default_spec="0")
    assert find_booted_entry(menu, f"BOOT_IMAGE={KERNEL} ro trialboot.candidate=f") == CANDIDATE


@pytest.mark.parametrize(
    ("image", "selected", "found"),
    [("", CANDIDATE, "f"), ("", "other.conf", ""), ("BOOT_IMAGE=/vmlinuz", "", ""), ("", "", "")],
)
def test_inherited_argument_proves_nothing(image, selected, found):
    assert find_booted_candidate_fingerprint(f"{image} trialboot.candidate=f", selected) == found
